//! Requests to the leader of a group, and its responses. Each may be lost or duplicated: the sender retries
//! until it sees the effect.

use std::cmp::Reverse;

use bytes::Bytes;
use quorate_txn::commit;
use serde::{Deserialize, Serialize};

use crate::{
    Error,
    export::Export,
    id::{CallId, GroupId},
    replicated_state::{Fetch, Piece},
    small_bytes::SmallBytes,
};

/// The largest call or reply, in bytes.
pub(crate) const BYTES_MAX: usize = 1 << 20;
/// The most keys in a transaction.
pub(crate) const KEYS_MAX: usize = 1024;

/// The position of [`Answer::log_full`].
pub(crate) const LOG_FULL: usize = KEYS_MAX + 1;

/// The encoded reply to one change or query.
pub(crate) type Outcome = Result<SmallBytes, Error>;

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(crate) enum Request {
    Read(Read),
    /// Changes that are all in this shard.
    Write(Share),
    /// Changes in several shards. This one coordinates them.
    Transact(Vec<(GroupId, Share)>),
    /// A message of two-phase commit from another shard.
    Commit(GroupId, commit::Message),
    /// From a shard that is about to quiesce: its transactions below this number are over. If this request is
    /// lost, the shard's next transaction carries the same information.
    Over(GroupId, u64),
    /// For the directory: an encoded edit that reports what a shard has completed.
    Report(Bytes),
    /// From a new shard to the one that it splits from.
    Fetch(Fetch),
    /// The response to [`Request::Fetch`].
    Load(Piece),
    /// From an operator.
    Export(Export),
}

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(crate) struct Read {
    pub(crate) call: CallId,
    pub(crate) key: SmallBytes,
    pub(crate) query: SmallBytes,
}

/// The changes of a call that are in one shard: for a transaction, its branch.
#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(crate) struct Share {
    pub(crate) call: CallId,
    /// The number of the oldest pending call on the same node.
    pub(crate) oldest: u64,
    /// How many times the call was sent before.
    pub(crate) attempt: u32,
    pub(crate) changes: Vec<Change>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Change {
    /// The position in its call.
    pub(crate) index: usize,
    pub(crate) key: SmallBytes,
    pub(crate) encoded: SmallBytes,
}

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(crate) enum Answer {
    /// The outcome at this position of the call.
    Outcome(usize, Outcome),
    /// This attempt had no effect: a key was locked, or is in another shard now.
    Again,
}

impl Answer {
    /// Reports that the call needs a key whose lock may be held for long. This is encoded as an outcome at an
    /// impossible position, because nodes of 0.2.0 send and expect that form.
    pub(crate) const STALE_LOCK: Self = Self::Outcome(KEYS_MAX, Err(Error::Unavailable));

    /// Reports that the shard's log is full and cannot be compacted. Nodes of 0.2.0 cannot decode a new variant, but ignore
    /// an outcome at this position.
    pub(crate) const fn log_full(why: String) -> Self {
        Self::Outcome(LOG_FULL, Err(Error::Invalid(why)))
    }
}

impl Request {
    /// The call that waits for a response.
    pub(crate) fn call(&self) -> Option<CallId> {
        match self {
            Self::Read(Read { call, .. }) | Self::Write(Share { call, .. }) => Some(*call),
            Self::Transact(shares) => shares.first().map(|(_, share)| share.call),
            Self::Export(_)
            | Self::Commit(..)
            | Self::Over(..)
            | Self::Report(_)
            | Self::Fetch(_)
            | Self::Load(_) => None,
        }
    }
}

/// The priority of a transaction in a lock conflict.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank {
    attempt: u32,
    /// Older calls go first. Numbers are compared before nodes, so that no node always wins.
    age: Reverse<(u64, CallId)>,
}

impl Change {
    pub(crate) fn bytes(&self) -> usize {
        self.key.len() + self.encoded.len()
    }
}

impl Share {
    /// The rank rises with each attempt, so no transaction loses forever.
    pub(crate) const fn rank(&self) -> Rank {
        Rank { attempt: self.attempt, age: Reverse((self.call.number, self.call)) }
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &SmallBytes> {
        self.changes.iter().map(|change| &change.key)
    }
}
