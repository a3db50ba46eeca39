//! Range splits. The new shard starts as an empty group. Once it has a leader, the old shard sets the keys
//! aside, and the new one loads them through its own log. So a majority of one of the two groups has them at
//! all times, despite moves and crashes.
//!
//! 1. The old shard applies a *cut*: its range now ends at the split key.
//! 2. Once no key beyond that end is locked, it moves those keys from its state to [`Outgoing`].
//! 3. The new shard fetches them in chunks ([`Piece`]), and appends each to its log.
//! 4. Once the directory shows that the split is complete, the old shard *releases* its copy.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_replica::Unreadable;
use serde::{Deserialize, Serialize};

use super::{Applied, ReplicatedState, Sessions};
use crate::{
    directory::HASHING,
    id::GroupId,
    state::{decode, encode},
};

/// The keys of a shard. Its first key never changes, so only the end needs a check.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Range {
    /// The first key that is not in this shard.
    end: Option<Bytes>,
    /// A split whose keys are still in the state, because some are locked.
    cutting: Option<SplitTarget>,
    /// The data that is set aside for each new shard.
    outgoing: BTreeMap<GroupId, Outgoing>,
    /// In a new shard: the data that it has loaded so far.
    incoming: Incoming,
    /// In a new shard: whether it has loaded all its data.
    is_loaded: bool,
}

#[derive(Clone, Serialize, Deserialize)]
struct SplitTarget {
    new: GroupId,
    /// The end of the new shard's range.
    end: Option<Bytes>,
}

#[derive(Clone, Serialize, Deserialize)]
struct Outgoing {
    hash: u64,
    /// An encoded [`Handover`].
    bytes: Bytes,
    /// Why it must stay on this node until the cluster is upgraded. No snapshot has it before then.
    #[serde(skip)]
    withheld_for: Option<Unreadable>,
}

/// A prefix of the [`Outgoing`] with this hash.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Incoming {
    hash: u64,
    bytes: Vec<u8>,
}

/// What a new shard starts with.
#[derive(Serialize, Deserialize)]
struct Handover {
    state: Vec<Bytes>,
    sessions: Sessions,
    end: Option<Bytes>,
}

/// A request for the next chunk.
#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(crate) struct Fetch {
    /// The new shard.
    pub(crate) new: GroupId,
    /// Its first key.
    pub(crate) at: Bytes,
    /// The hash and the length of its [`Incoming`] data.
    hash: u64,
    offset: usize,
}

/// A chunk of an encoded [`Handover`].
#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(crate) struct Piece {
    /// The hash of all chunks together. Two replicas may encode the same state as different bytes, so the
    /// chunks of two leaders must not be mixed.
    pub(super) hash: u64,
    pub(super) offset: usize,
    pub(super) bytes: Bytes,
    pub(super) is_last: bool,
}

impl Range {
    pub(crate) const fn end(&self) -> Option<&Bytes> {
        self.end.as_ref()
    }

    pub(super) const fn is_loaded(&self) -> bool {
        self.is_loaded
    }

    /// Sets the range of a shard that starts from a backup.
    pub(crate) fn restore_up_to(&mut self, end: Option<Bytes>) {
        self.end = end;
        self.is_loaded = true;
    }

    pub(crate) fn has(&self, key: &[u8]) -> bool {
        self.end.as_deref().is_none_or(|end| key < end)
    }

    /// The new shards for which data is set aside.
    pub(crate) fn outgoing(&self) -> impl Iterator<Item = GroupId> {
        self.outgoing.keys().copied()
    }

    /// The next request of the shard `new`, whose first key is `at`. `None` once it has loaded everything.
    pub(crate) fn fetch(&self, new: GroupId, at: &Bytes) -> Option<Fetch> {
        if self.is_loaded {
            return None;
        }
        Some(Fetch { new, at: at.clone(), hash: self.incoming.hash, offset: self.incoming.bytes.len() })
    }

    /// The requested chunk, or the first chunk if the earlier ones came from another encoding.
    pub(crate) fn piece(&self, fetch: &Fetch, bytes_max: usize) -> Option<Piece> {
        let Outgoing { hash, bytes: all, .. } = self.outgoing.get(&fetch.new)?;
        let offset = if fetch.hash == *hash { fetch.offset.min(all.len()) } else { 0 };
        let end = all.len().min(offset + bytes_max);
        Some(Piece { hash: *hash, offset, bytes: all.slice(offset..end), is_last: end == all.len() })
    }

    /// Whether this is the chunk that a new shard needs next.
    pub(crate) fn lacks(&self, piece: &Piece) -> bool {
        let Incoming { hash, bytes } = &self.incoming;
        let expected_offset = if piece.hash == *hash { bytes.len() } else { 0 };
        !self.is_loaded && piece.offset == expected_offset
    }

    /// Ends the range at `at`, and assigns the rest to the shard `new`. A duplicate has no effect.
    pub(super) fn begin_cut(&mut self, new: GroupId, at: Bytes) {
        if self.has(&at) {
            let end = self.end.replace(at);
            self.cutting = Some(SplitTarget { new, end });
        }
    }

    /// Drops the data that was set aside for a new shard, and returns its size.
    pub(super) fn release(&mut self, new: GroupId) -> usize {
        self.outgoing.remove(&new).map_or(0, |outgoing| outgoing.bytes.len())
    }
}

impl ReplicatedState {
    /// Sets the keys of a split aside once none is locked, because a transaction must end in the shard that
    /// voted for it. The sessions are copied too, since retries will go to the new shard.
    pub(super) fn cut_when_unlocked(&mut self) -> Result<(), Unreadable> {
        let Some(at) = &self.range.end else { return Ok(()) };
        if self.range.cutting.is_none() || self.locks.has_any_from(at) {
            return Ok(());
        }

        if let Some(SplitTarget { new, end }) = self.range.cutting.take() {
            // Every replica must make the cut, whatever its node knows of the cluster version.
            let mut right = self.state.split_off(at)?;
            let (state, withheld_for) = match right.snapshot() {
                Ok(state) => (state, None),
                Err(why) => {
                    right.set_upgraded(true);
                    (right.snapshot()?, Some(why))
                }
            };

            let bytes = encode(&Handover { state, sessions: self.sessions.clone(), end });
            self.range
                .outgoing
                .insert(new, Outgoing { hash: HASHING.key(&bytes).get(), bytes, withheld_for });
        }
        Ok(())
    }

    /// Checks that every node can read the data that is set aside.
    pub(crate) fn check_outgoing(&self) -> Result<(), Unreadable> {
        match self.range.outgoing.values().find_map(|outgoing| outgoing.withheld_for.as_ref()) {
            Some(why) if !self.is_upgraded => Err(why.clone()),
            _ => Ok(()),
        }
    }

    /// Adds a chunk to the incoming data. After the last one, the data becomes this shard's state.
    pub(super) fn load(&mut self, piece: &Piece, results: &mut Vec<Applied>) -> Result<(), Unreadable> {
        if !self.range.lacks(piece) {
            return Ok(());
        }

        let Incoming { hash, bytes } = &mut self.range.incoming;
        *hash = piece.hash;
        bytes.truncate(piece.offset);
        bytes.extend_from_slice(&piece.bytes);

        if piece.is_last {
            let Handover { state, sessions, end } = decode(&std::mem::take(bytes))?;
            self.sessions = sessions;
            self.range.end = end;
            self.state.restore(&state)?;
            self.range.is_loaded = true;
        }
        results.push(Applied::Loaded);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use quorate_machine::NodeId;
    use quorate_txn::commit::{Outcome, Record, Txn};

    use super::*;
    use crate::{
        Encoding, Part, SnapshotReader, SnapshotWriter, StateMachine,
        id::CallId,
        replicated_state::Entry,
        request::{Change, Share},
        state::empty,
    };

    #[derive(Clone, Default)]
    struct Stateless;

    impl StateMachine for Stateless {
        type Command = (Vec<u8>, ());
        type Reply = ();

        fn apply(&mut self, _: Self::Command) {}

        fn snapshot(&mut self, _: &mut SnapshotWriter) {}

        fn restore(&mut self, _: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
            Ok(())
        }
    }

    impl Part for Stateless {
        type Key = Vec<u8>;
        type Change = ();
        type Query = ();
        type Answer = ();

        fn read(&self, _: &Vec<u8>, (): ()) {}

        fn split_off(&mut self, _: &Vec<u8>) -> Option<Self> {
            Some(Self)
        }
    }

    /// No leader proposes such a cut, but stored logs contain it.
    #[test]
    fn a_cut_waits_for_the_locks_in_its_range() -> Result<(), Unreadable> {
        let txn = Txn { node: NodeId(1), number: 1 };
        let call = CallId { node: NodeId(1), start: 1, number: 0 };
        let changes = vec![Change { index: 0, key: b"b".to_vec().into(), encoded: Bytes::new().into() }];
        let mut replicated = ReplicatedState::new(empty::<Stateless>(Encoding::Positions));
        for (entry, outgoing) in [
            (Entry::Lock(txn, Share { call, oldest: 0, attempt: 0, changes }), 0),
            (Entry::Cut(2, "a".into()), 0),
            (Entry::Commit(Record::Finished { txn, outcome: Outcome::Commit }), 1),
        ] {
            replicated.apply(entry, &mut Vec::new())?;
            assert_eq!(replicated.range.outgoing().count(), outgoing);
        }
        Ok(())
    }
}
