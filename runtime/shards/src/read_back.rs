//! Checks a snapshot, which is about to become the only copy of the data.
//!
//! [`SnapshotWriter::write`](crate::SnapshotWriter::write) has read each of its values back. Doing so again would block the
//! node for twice as long, so a snapshot is restored only if it also has raw bytes, or the state machine asks for it.

use bytes::Bytes;
use quorate_replica::{Encoding, Unreadable, checks::write_state_as, read_state};

use crate::{Part, request::BYTES_MAX};

/// Each value of a snapshot follows eight bytes, of which these bits are its length.
const LENGTH_MASK: u64 = (1 << 48) - 1;

pub(crate) fn read_back<S: Part>(state: &S, pieces: &[Bytes]) -> Result<(), Unreadable> {
    match state.empty() {
        Some(empty) => restore_into(empty, pieces),
        None if has_raw_bytes(pieces) => restore_into(S::default(), pieces),
        None => Ok(()),
    }
}

/// Checks that `restore` agrees with `snapshot` for the initial state. The cluster's encoding is not known yet, and an old
/// cluster may have a state that only positions can store.
pub(crate) fn check_initial_state<S: Part>() -> Result<(), Unreadable> {
    let check =
        |encoding| restore_into(S::default(), &write_state_as(encoding, &mut S::default(), BYTES_MAX)?);
    check(S::ENCODING).or_else(|why| check(Encoding::Positions).map_err(|_| why))
}

fn restore_into<S: Part>(mut empty: S, pieces: &[Bytes]) -> Result<(), Unreadable> {
    read_state(&mut empty, pieces)
        .map_err(|why| Unreadable::because(format!("its snapshot cannot be read back: {why}")))
}

/// Whether the snapshot is anything but a sequence of values.
fn has_raw_bytes(pieces: &[Bytes]) -> bool {
    let mut length = Vec::new();
    let mut left_in_value = 0;
    for piece in pieces {
        let mut rest = &piece[..];
        while !rest.is_empty() {
            let skipped = rest.len().min(left_in_value);
            left_in_value -= skipped;
            let Some((byte, after)) = rest[skipped..].split_first() else { break };
            rest = after;

            length.push(*byte);
            if let Ok(bytes) = <[u8; 8]>::try_from(&length[..]) {
                left_in_value =
                    usize::try_from(u64::from_le_bytes(bytes) & LENGTH_MASK).unwrap_or(usize::MAX);
                length.clear();
            }
        }
    }
    left_in_value > 0 || !length.is_empty()
}
