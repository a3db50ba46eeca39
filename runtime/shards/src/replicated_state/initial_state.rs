//! The entry that fixes a shard's state before its first change. Without it, a program with another `S::default()` would replay
//! the log to another result.

use bytes::Bytes;
use quorate_replica::Unreadable;

use super::{Entry, Piece, ReplicatedState};
use crate::request::BYTES_MAX;

const OTHER_DEFAULT: &str = "this program's `Default` is not the state with which the shard began: that was too large for the \
    log, and its checksum differs. Restart this node with the original `Default`, and keep its data directory";

impl Entry {
    /// The checksum of an initial state, as a chunk that 0.2.0 ignores. No split has a chunk that is empty and not the last.
    fn with_checksum(checksum: u64) -> Self {
        Self::Load(Piece { hash: checksum, offset: 1, bytes: Bytes::new(), is_last: false })
    }

    pub(crate) const fn checksum(&self) -> Option<u64> {
        let Self::Load(piece) = self else { return None };
        if piece.bytes.is_empty() && !piece.is_last { Some(piece.hash) } else { None }
    }
}

impl ReplicatedState {
    /// The state if it fits into an entry, and otherwise its checksum. `None` if names cannot store it.
    pub(crate) fn initial_entry(&mut self) -> Option<Entry> {
        // Before the cluster is upgraded, the snapshot of a state with a marked value fails.
        if let Ok(state) = self.state.snapshot()
            && state.iter().map(Bytes::len).sum::<usize>() <= BYTES_MAX
        {
            return Some(Entry::Begin(state));
        }
        self.state.checksum().ok().map(Entry::with_checksum)
    }

    pub(super) fn check_initial_state(&mut self, checksum: u64) -> Result<(), Unreadable> {
        if self.state.checksum()? == checksum { Ok(()) } else { Err(Unreadable::because(OTHER_DEFAULT)) }
    }
}
