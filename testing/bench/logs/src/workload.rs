//! The workloads, and the checks of their results.

use core::{fmt, str::FromStr};

use crate::Cluster;

/// The number of proposals after which every node compacts its log.
const COMPACT_EVERY: u64 = 8_192;

/// What the leader's clients request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Proposals, which all nodes apply.
    Writes,
    /// Linearizable reads, which a quorum confirms. No engine uses a lease.
    Reads,
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Writes => f.write_str("writes"),
            Self::Reads => f.write_str("reads"),
        }
    }
}

impl FromStr for Operation {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        match name {
            "writes" => Ok(Self::Writes),
            "reads" => Ok(Self::Reads),
            _ => Err(format!("{name} is neither writes nor reads")),
        }
    }
}

/// The kind and number of operations, and the size of their batches.
#[derive(Clone, Copy, Debug)]
pub struct Workload {
    /// The kind of all operations.
    pub operation: Operation,
    /// The operations between two calls of [`Cluster::deliver_all`].
    pub batch: usize,
    /// All operations, rounded up to whole batches.
    pub count: u64,
}

impl Workload {
    /// Completes all operations, and returns their number.
    ///
    /// # Panics
    /// If a node has not applied all proposals, or the leader has not served each read correctly.
    pub fn run(self, cluster: &mut dyn Cluster) -> u64 {
        match self.operation {
            Operation::Writes => self.write(cluster),
            Operation::Reads => self.read(cluster),
        }
    }

    fn write(self, cluster: &mut dyn Cluster) -> u64 {
        let before = cluster.applied()[0].count;

        let mut proposed = 0;
        let mut compact_at = COMPACT_EVERY;
        while proposed < self.count {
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

    fn read(self, cluster: &mut dyn Cluster) -> u64 {
        // The reads must see this write.
        cluster.propose(1);
        cluster.deliver_all();
        cluster.settle();
        let messages_before = cluster.messages();

        let batch = self.batch as u64;
        let batches = self.count.div_ceil(batch);
        for number in 0..batches {
            let first = number * batch;
            cluster.read(first..first + batch);
            cluster.deliver_all();
        }

        let count = batches * batch;
        let served = cluster.take_served();
        assert_eq!(served.count, count, "not every read was served");
        assert_eq!(served.id_sum, (0..count).sum(), "a read was served twice");
        assert_eq!(served.wrong, 0, "a read index was wrong");
        assert!(cluster.messages() - messages_before >= 2 * batches, "a batch had no round trip");
        count
    }
}
