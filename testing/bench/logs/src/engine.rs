//! The list of engines, with their names on the command line.

use core::{fmt, str::FromStr};

use crate::{
    Cluster, Framing, Operation,
    cluster::Submitting,
    noraft::Noraft,
    omnipaxos::Omnipaxos,
    quorate_node::QuorateNode,
    quorate_pair::QuoratePair,
    quorate_paxos::QuoratePaxos,
    raft_io::RaftIo,
    tikv::{Tikv, Tuning},
};

/// The engines, and how they are used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Engine {
    /// The `RaftNode` of quorate-raft with one command per proposal or read.
    QuorateNode,
    /// The `RaftNode` of quorate-raft with one command per batch.
    QuorateNodeList,
    /// The `RaftNode` of quorate-raft in a `Pair` with gossip, with one command per proposal or read.
    QuoratePair,
    /// The log of quorate-paxos with one command per proposal or read.
    QuoratePaxos,
    /// The log of quorate-paxos with one command per batch.
    QuoratePaxosList,
    /// raft-rs in its default configuration, with one call per proposal or read.
    RaftRs,
    /// raft-rs in its fastest configuration: `batch_append`, and one message per batch.
    RaftRsTuned,
    /// raft-io with one call per proposal or read.
    RaftIo,
    /// raft-io with one call per batch of reads.
    RaftIoList,
    /// omnipaxos with its own batching.
    Omnipaxos,
    /// noraft, which keeps an index and no payloads.
    Noraft,
}

impl Engine {
    /// All engines.
    pub const ALL: [Self; 11] = [
        Self::QuorateNode,
        Self::QuorateNodeList,
        Self::QuoratePair,
        Self::QuoratePaxos,
        Self::QuoratePaxosList,
        Self::RaftRs,
        Self::RaftRsTuned,
        Self::RaftIo,
        Self::RaftIoList,
        Self::Omnipaxos,
        Self::Noraft,
    ];

    /// A cluster with a leader, for batches of `batch` proposals of `payload_bytes` each.
    pub fn cluster(self, batch: usize, payload_bytes: usize) -> Box<dyn Cluster> {
        match self {
            Self::QuorateNode => Box::new(QuorateNode::new(payload_bytes, Submitting::Singly)),
            Self::QuorateNodeList => Box::new(QuorateNode::new(payload_bytes, Submitting::AsList)),
            Self::QuoratePair => Box::new(QuoratePair::new(payload_bytes, Submitting::Singly)),
            Self::QuoratePaxos => Box::new(QuoratePaxos::new(payload_bytes, Submitting::Singly)),
            Self::QuoratePaxosList => Box::new(QuoratePaxos::new(payload_bytes, Submitting::AsList)),
            Self::RaftRs => Box::new(Tikv::new(payload_bytes, Tuning::Default)),
            Self::RaftRsTuned => Box::new(Tikv::new(payload_bytes, Tuning::Batches)),
            Self::RaftIo => Box::new(RaftIo::new(payload_bytes, Submitting::Singly)),
            Self::RaftIoList => Box::new(RaftIo::new(payload_bytes, Submitting::AsList)),
            Self::Omnipaxos => Box::new(Omnipaxos::new(payload_bytes, batch)),
            Self::Noraft => Box::new(Noraft::new()),
        }
    }

    /// A cluster with a leader that encodes its messages and records. `None` if the engine's driver cannot.
    pub fn encoding_cluster(self, payload_bytes: usize, framing: Framing) -> Option<Box<dyn Cluster>> {
        if self == Self::QuorateNode {
            Some(Box::new(QuorateNode::new(payload_bytes, Submitting::Singly).encoding(framing)))
        } else if self == Self::QuoratePaxos {
            Some(Box::new(QuoratePaxos::new(payload_bytes, Submitting::Singly).encoding(framing)))
        } else if self == Self::QuoratePair {
            Some(Box::new(QuoratePair::new(payload_bytes, Submitting::Singly).encoding(framing)))
        } else if self == Self::RaftRsTuned {
            Some(Box::new(Tikv::new(payload_bytes, Tuning::Batches).encoding(framing)))
        } else {
            None
        }
    }

    /// Whether it has this operation. omnipaxos and noraft have no call for linearizable reads, and raft-io has no
    /// lists of proposals.
    pub const fn supports(self, operation: Operation) -> bool {
        match operation {
            Operation::Writes => !matches!(self, Self::RaftIoList),
            Operation::Reads => !matches!(self, Self::Omnipaxos | Self::Noraft),
        }
    }

    /// Whether it delivers payloads to the application, or only their positions in the log.
    pub const fn carries_payloads(self) -> bool {
        !matches!(self, Self::Noraft)
    }

    /// The name on the command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::QuorateNode => "quorate-node",
            Self::QuorateNodeList => "quorate-node-list",
            Self::QuoratePair => "quorate-pair",
            Self::QuoratePaxos => "quorate-paxos",
            Self::QuoratePaxosList => "quorate-paxos-list",
            Self::RaftRs => "raft-rs",
            Self::RaftRsTuned => "raft-rs-tuned",
            Self::RaftIo => "raft-io",
            Self::RaftIoList => "raft-io-list",
            Self::Omnipaxos => "omnipaxos",
            Self::Noraft => "noraft",
        }
    }
}

impl fmt::Display for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Engine {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let known = || Self::ALL.map(Self::name).join(", ");
        Self::ALL
            .into_iter()
            .find(|engine| engine.name() == name)
            .ok_or_else(|| format!("{name} is none of {}", known()))
    }
}
