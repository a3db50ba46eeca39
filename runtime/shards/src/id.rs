//! The ids of Raft groups, replicas and calls.

use quorate_machine::NodeId;
use serde::{Deserialize, Serialize};

/// The id of a Raft group. Shard ids start at 1.
pub(crate) type GroupId = u32;

/// The group that stores the placement of all shards.
pub(crate) const DIRECTORY: GroupId = 0;
/// The shard with the lowest id. If keys are partitioned by range, it has the lowest keys.
pub(crate) const FIRST_SHARD: GroupId = 1;

/// The id of one replica of a group.
///
/// A shard may leave a node and return later. The new replica knows nothing of the old one's votes, so Raft
/// must treat it as a different member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Member {
    pub(crate) node: NodeId,
    /// The number of the move that created this replica; 0 for an initial member.
    pub(crate) generation: u32,
}

impl Member {
    /// The highest node id. The upper half of a Raft id holds the generation.
    pub(crate) const NODE_MAX: u64 = u32::MAX as u64;

    /// No replica has this id.
    pub(crate) const NONE: Self = Self { node: NodeId(Self::NODE_MAX), generation: u32::MAX };

    pub(crate) const fn founder(node: NodeId) -> Self {
        Self { node, generation: 0 }
    }

    pub(crate) const fn from_raft(id: NodeId) -> Self {
        Self { node: NodeId(id.0 & Self::NODE_MAX), generation: (id.0 >> 32) as u32 }
    }

    pub(crate) fn in_raft(self) -> NodeId {
        NodeId(u64::from(self.generation) << 32 | self.node.0)
    }
}

/// The id of a call. Later calls of a node have higher ids, even after a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct CallId {
    pub(crate) node: NodeId,
    /// How many times that node has started.
    pub(crate) start: u64,
    pub(crate) number: u64,
}
