//! What a host must know about the write-ahead log (WAL) of a node.

use quorate_raft::{RaftNode, Stage, WalId};

/// Whether the WAL has an id. That is so unless 0.1.13 or an earlier release has begun it, or 0.2.0 has restored it from a
/// backup on several nodes.
pub fn has_wal_id(raft: &RaftNode) -> bool {
    raft.identity().own.wal != WalId::ZERO
}

/// Whether the node was restored as the only initial member of a cluster that it has not created yet. Its driver submits
/// `NewCluster`, once no member of an existing cluster contacts the node.
pub fn is_restored_alone(raft: &RaftNode) -> bool {
    let identity = raft.identity();
    identity.stage == Stage::Restored && identity.initial.len() == 1
}

/// The id of the cluster to which the WAL belongs, if it belongs to one.
pub fn cluster_of(raft: &RaftNode) -> Option<u64> {
    let identity = raft.identity();
    (identity.stage == Stage::Admitted).then_some(identity.cluster.0)
}

/// Whether the node has yet to receive a membership that names its WAL. Its leader may then be a node that it does not
/// list.
pub fn lacks_members(raft: &RaftNode) -> bool {
    let own = raft.identity().own;
    has_wal_id(raft) && raft.members().wal(own.node) != Some(own.wal) && !raft.knows_own_removal()
}
