//! The cluster's name, which keeps the gossip of different bootstraps apart. Raft has a cluster id of its own, but
//! gossip has none.

use std::fmt::{self, Display};

use quorate_machine::NodeId;
use serde::{Deserialize, Serialize};

/// Begins each connection and datagram, to distinguish them from those of other programs.
pub(crate) const PROTOCOL: [u8; 11] = *b"discovery 1";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct ClusterName {
    /// The node that has bootstrapped the cluster.
    pub(crate) first_node: NodeId,
    pub(crate) random: u64,
}

impl ClusterName {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (first_node, random) = text.strip_prefix("discovery-")?.split_once('-')?;
        Some(Self { first_node: first_node.parse().ok()?, random: u64::from_str_radix(random, 16).ok()? })
    }

    /// Fails unless this node may exchange messages with a `peer` of that `cluster`.
    pub(crate) fn admit(self, peer: impl Display, cluster: Self) -> Result<(), String> {
        if cluster != self {
            return Err(format!("{peer} belongs to another cluster: it has {cluster}, this node has {self}"));
        }
        Ok(())
    }
}

/// The data directory stores this form.
impl Display for ClusterName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "discovery-{}-{:016x}", self.first_node, self.random)
    }
}
