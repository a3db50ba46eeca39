//! The interface of all engines, the workload, and the check of its results.

use bytes::Bytes;

use crate::Applied;

/// The number of nodes.
pub const NODES: usize = 3;

/// The number of proposals after which every node compacts its log.
const COMPACT_EVERY: u64 = 8_192;

/// The number of entries that stay in a compacted log.
pub const KEEP: u64 = 1_024;

/// A cluster of one engine with a leader.
pub trait Cluster {
    /// Gives `count` proposals to the leader, without delivering messages.
    fn propose(&mut self, count: usize);
    /// Delivers messages until there are none. Then the leader has applied all proposals.
    fn deliver_all(&mut self);
    /// Notifies the followers of the last commit, if the engine would piggyback it on the next proposals.
    fn settle(&mut self) {}
    /// Compacts every node's log to its last [`KEEP`] entries.
    fn compact(&mut self);
    /// What each node has applied.
    fn applied(&self) -> [Applied; NODES];
    /// The number of delivered messages.
    fn messages(&self) -> u64;
}

/// The number of proposals, and the size of their batches.
#[derive(Clone, Copy, Debug)]
pub struct Workload {
    /// The proposals between two calls of [`Cluster::deliver_all`].
    pub batch: usize,
    /// All proposals, rounded up to whole batches.
    pub proposals: u64,
}

impl Workload {
    /// Commits and applies all proposals on all nodes, and returns their number.
    ///
    /// # Panics
    /// If a node has not applied all proposals.
    pub fn run(self, cluster: &mut dyn Cluster) -> u64 {
        let before = cluster.applied()[0].count;

        let mut proposed = 0;
        let mut compact_at = COMPACT_EVERY;
        while proposed < self.proposals {
            cluster.propose(self.batch);
            cluster.deliver_all();
            proposed += self.batch as u64;
            if proposed >= compact_at {
                compact_at += COMPACT_EVERY;
                cluster.compact();
            }
        }
        cluster.settle();

        let [first, others @ ..] = cluster.applied();
        assert_eq!(first.count - before, proposed, "not everything was applied");
        assert!(others.iter().all(|other| *other == first), "the nodes differ");
        proposed
    }
}

/// A payload of `len` bytes; its clones share them.
pub(crate) fn payload(len: usize) -> Bytes {
    Bytes::from(vec![7; len])
}

/// How a batch is proposed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Proposing {
    /// With one call per proposal.
    Singly,
    /// With one call for the whole batch.
    AsList,
}
