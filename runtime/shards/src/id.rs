//! The names of groups, of their copies, and of calls.

use quorate_machine::NodeId;
use serde::{Deserialize, Serialize};

/// Names a Raft group. Parts count from 1.
pub(crate) type GroupId = u32;

/// The group whose state says where the others are.
pub(crate) const DIRECTORY: GroupId = 0;

/// Names one copy of a group.
///
/// A part may leave a node and return later. The new copy knows nothing of the old one's votes, so Raft must take it for another member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Member {
    pub(crate) node: NodeId,
    /// The number of the group's move that made this copy; 0 for a founder.
    pub(crate) generation: u32,
}

impl Member {
    /// The other half of Raft's id is the generation.
    pub(crate) const NODE_MAX: u64 = u32::MAX as u64;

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

/// Names a call. Later calls of a node have higher ids, also after a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct CallId {
    pub(crate) node: NodeId,
    /// How many times that node has started.
    pub(crate) start: u64,
    pub(crate) number: u64,
}
