//! Whether to believe a peer that knows this node by another data directory.
//!
//! Usually this node has lost its directory, and must stop. But a directory that is left over from an earlier
//! cluster with the same name and members says the same about every node of the current one.

use std::collections::BTreeSet;

use quorate_machine::NodeId;

use crate::{peer_folders::PeerFolders, transport::Notice};

/// What a node knows about its cluster.
pub(super) struct History<'a> {
    pub(super) node: NodeId,
    pub(super) founders: &'a BTreeSet<NodeId>,
    pub(super) folders: &'a PeerFolders,
    /// How many connected peers and this node know each other by other directories.
    pub(super) conflicts: usize,
}

impl History<'_> {
    /// Whether the peer belongs to another cluster, so that it is rejected and this node continues.
    pub(super) fn excludes(&self, peer: NodeId, notice: &Notice) -> bool {
        match self.folders.of(peer) {
            Some(known) => known != notice.folder && !self.is_outvoted(),
            None => self.has_cluster() && !self.is_fellow_founder(peer) && !self.has_common_peer(notice),
        }
    }

    /// Such a peer may have the only data of a cluster whose other initial members have started afresh.
    fn is_fellow_founder(&self, peer: NodeId) -> bool {
        self.founders.contains(&peer) && self.founders.contains(&self.node)
    }

    /// Whether the sender knows a third node by the same directory as this node does.
    fn has_common_peer(&self, notice: &Notice) -> bool {
        notice.status.directories.iter().any(|(node, id)| self.folders.of(*node) == Some(*id))
    }

    /// Whether this node conflicts with most of the peers that it has met. Then it is the leftover.
    fn is_outvoted(&self) -> bool {
        self.conflicts > self.folders.len() / 2
    }

    /// Whether this node has met a member, or has bootstrapped a cluster by itself.
    fn has_cluster(&self) -> bool {
        !self.folders.is_empty() || self.founders.iter().eq([&self.node])
    }
}
