//! Requests to the leader of a group, and its answers. Each may be lost or come twice: senders repeat it until they see its effect.

use std::cmp::Reverse;

use bytes::Bytes;
use quorate_txn::commit;
use serde::{Deserialize, Serialize};

use crate::{
    Error,
    content::{Fetch, Piece},
    id::{CallId, GroupId},
};

/// The largest call or reply, in bytes.
pub(crate) const BYTES_MAX: usize = 1 << 20;
/// The most keys in a transaction.
pub(crate) const KEYS_MAX: usize = 1024;

/// The encoded reply to one change or query.
pub(crate) type Outcome = Result<Bytes, Error>;

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(crate) enum Request {
    Read(Read),
    /// Changes that are all in this part.
    Write(Share),
    /// Changes in several parts. This one coordinates them.
    Transact(Vec<(GroupId, Share)>),
    /// A message of two-phase commit from another part.
    Commit(GroupId, commit::Message),
    /// From a part that is about to rest: its transactions below this number are over. If this is lost, its next transaction says so.
    Over(GroupId, u64),
    /// For the directory: an encoded edit that says what a part has completed.
    Report(Bytes),
    /// For a part that splits, from the new one.
    Fetch(Fetch),
    /// For a new part, from the one that splits.
    Load(Piece),
}

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(crate) struct Read {
    pub(crate) call: CallId,
    pub(crate) key: Bytes,
    pub(crate) query: Bytes,
}

/// The changes of a call that are in one part.
#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(crate) struct Share {
    pub(crate) call: CallId,
    /// The number of the oldest call that still waits on the same node.
    pub(crate) oldest: u64,
    /// How many times the call was sent before.
    pub(crate) attempt: u32,
    pub(crate) changes: Vec<Change>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Change {
    /// The position in its call.
    pub(crate) index: usize,
    pub(crate) key: Bytes,
    pub(crate) encoded: Bytes,
}

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(crate) enum Answer {
    /// The outcome at this position of the call.
    Outcome(usize, Outcome),
    /// This attempt had no effect: a key was locked, or is in another part now.
    Again,
}

impl Request {
    /// The call that waits for an answer.
    pub(crate) fn call(&self) -> Option<CallId> {
        match self {
            Self::Read(Read { call, .. }) | Self::Write(Share { call, .. }) => Some(*call),
            Self::Transact(shares) => shares.first().map(|(_, share)| share.call),
            Self::Commit(..) | Self::Over(..) | Self::Report(_) | Self::Fetch(_) | Self::Load(_) => None,
        }
    }
}

impl Share {
    /// Of two transactions that want a key, the one with the higher rank goes first. It rises with each attempt, so none loses for ever.
    pub(crate) const fn rank(&self) -> impl Ord + use<> {
        (self.attempt, Reverse((self.call.number, self.call)))
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &Bytes> {
        self.changes.iter().map(|change| &change.key)
    }
}
