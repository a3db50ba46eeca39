//! The interface of all engines.

use core::ops::Range;

use bytes::Bytes;

use crate::{Applied, Served};

/// The number of nodes.
pub const NODES: usize = 3;

/// The number of entries that stay in a compacted log.
pub const KEEP: u64 = 1_024;

/// A cluster of one engine with a leader.
pub trait Cluster {
    /// Gives `count` proposals to the leader, without delivering messages.
    fn propose(&mut self, count: usize);
    /// Gives linearizable reads with these ids to the leader, without delivering messages. An engine that has no
    /// such reads ignores them.
    fn read(&mut self, _ids: Range<u64>) {}
    /// Delivers messages until there are none. Then the leader has applied all proposals, and served all reads.
    fn deliver_all(&mut self);
    /// Notifies the followers of the last commit, if the engine would piggyback it on the next proposals.
    fn settle(&mut self) {}
    /// Compacts every node's log to its last [`KEEP`] entries.
    fn compact(&mut self);
    /// What each node has applied.
    fn applied(&self) -> [Applied; NODES];
    /// The reads that the leader has served since the last call.
    fn take_served(&mut self) -> Served {
        Served::default()
    }
    /// The number of delivered messages.
    fn messages(&self) -> u64;
    /// The number of bytes of all messages and records that were encoded.
    fn encoded_bytes(&self) -> u64 {
        0
    }
}

/// A payload of `len` bytes; its clones share them.
pub(crate) fn payload(len: usize) -> Bytes {
    Bytes::from(vec![7; len])
}

/// How a batch is submitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Submitting {
    /// With one call per proposal or read.
    Singly,
    /// With one call for the whole batch. Its reads share one read index.
    AsList,
}
