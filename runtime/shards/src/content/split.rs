//! How a range splits. The new part begins as an empty group. Once it has a leader, the old part sets the keys aside, and the new one fetches them
//! through its own log. So they are on a majority of one group or the other at all times, whatever moves or crashes meanwhile.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_replica::Unreadable;
use serde::{Deserialize, Serialize};

use super::{Applied, Content};
use crate::{
    directory::HASHING,
    id::GroupId,
    state::{decode, encode},
};

/// Which keys a part has. Its first key never changes, so only the end needs a check.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Range {
    /// The first key that is not in this part.
    end: Option<Bytes>,
    /// A new part whose keys are still in the state, because some are locked, and the end of its range.
    cutting: Option<(GroupId, Option<Bytes>)>,
    /// The encoded keys and sessions for each new part, with their hash.
    outgoing: BTreeMap<GroupId, (u64, Bytes)>,
    /// In a new part: the hash of what it loads, and the bytes so far.
    incoming: (u64, Vec<u8>),
    is_loaded: bool,
}

/// Asks for the next piece.
#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(crate) struct Fetch {
    pub(crate) new: GroupId,
    pub(crate) at: Bytes,
    hash: u64,
    offset: usize,
}

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(crate) struct Piece {
    /// Of all pieces together. Two copies may write the same state as different bytes, so pieces of two leaders must not be mixed.
    hash: u64,
    offset: usize,
    bytes: Bytes,
    is_last: bool,
}

impl Range {
    pub(crate) fn has(&self, key: &Bytes) -> bool {
        self.end.as_ref().is_none_or(|end| key < end)
    }

    /// The new parts for which something is set aside.
    pub(crate) fn outgoing(&self) -> impl Iterator<Item = GroupId> {
        self.outgoing.keys().copied()
    }

    /// The next request of the part `new`, which begins `at` this key. `None` once it has everything.
    pub(crate) fn fetch(&self, new: GroupId, at: &Bytes) -> Option<Fetch> {
        let (hash, bytes) = &self.incoming;
        (!self.is_loaded).then(|| Fetch { new, at: at.clone(), hash: *hash, offset: bytes.len() })
    }

    pub(crate) fn piece(&self, fetch: &Fetch, bytes_max: usize) -> Option<Piece> {
        let (hash, all) = self.outgoing.get(&fetch.new)?;
        let offset = if fetch.hash == *hash { fetch.offset.min(all.len()) } else { 0 };
        let end = all.len().min(offset + bytes_max);
        Some(Piece { hash: *hash, offset, bytes: all.slice(offset..end), is_last: end == all.len() })
    }

    pub(crate) fn lacks(&self, piece: &Piece) -> bool {
        let (hash, bytes) = &self.incoming;
        !self.is_loaded && piece.offset == if piece.hash == *hash { bytes.len() } else { 0 }
    }

    pub(super) fn begin_cut(&mut self, new: GroupId, at: Bytes) {
        if self.has(&at) {
            self.cutting = Some((new, self.end.replace(at)));
        }
    }

    pub(super) fn release(&mut self, new: GroupId) {
        self.outgoing.remove(&new);
    }
}

impl Content {
    /// Transactions end in the part that has voted for them. The sessions go with the keys, since a repeated call will, too.
    pub(super) fn cut_when_unlocked(&mut self) -> Result<(), Unreadable> {
        let Some(at) = &self.range.end else { return Ok(()) };
        if let Some((new, end)) = self.range.cutting.take_if(|_| !self.locks.has_any_from(at)) {
            let bytes = encode(&(self.state.split_off(at)?.snapshot()?, &self.sessions, end));
            self.range.outgoing.insert(new, (HASHING.key(&bytes).get(), bytes));
        }
        Ok(())
    }

    pub(super) fn load(&mut self, piece: &Piece, done: &mut Vec<Applied>) -> Result<(), Unreadable> {
        if !self.range.lacks(piece) {
            return Ok(());
        }
        let (hash, bytes) = &mut self.range.incoming;
        *hash = piece.hash;
        bytes.truncate(piece.offset);
        bytes.extend_from_slice(&piece.bytes);
        if piece.is_last {
            let state: Vec<Bytes>;
            (state, self.sessions, self.range.end) = decode(&std::mem::take(bytes))?;
            self.state.restore(&state)?;
            self.range.is_loaded = true;
        }
        done.push(Applied::Loaded);
        Ok(())
    }
}
