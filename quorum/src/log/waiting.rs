//! Why a node takes no part in a cluster, and what an operator can do.

use core::fmt;

use quorate_machine::NodeId;

/// What a node waits for. Its text says what an operator can do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Waiting {
    /// This initial member has an empty write-ahead log (WAL), and has found no cluster. A new one needs the command
    /// `NewCluster`.
    NewCluster,
    /// A new cluster is being created, which needs all initial members.
    #[non_exhaustive]
    InitialMember {
        /// One that has not responded or agreed yet.
        node: NodeId,
    },
    /// A new cluster cannot be created, because its initial members have different lists.
    #[non_exhaustive]
    OtherList {
        /// One whose list differs from this node's.
        node: NodeId,
    },
    /// A new cluster cannot be created, because its initial members were not all restored with the same backup and list.
    #[non_exhaustive]
    OtherBackup {
        /// One that has another backup or list than this node. Or only one of the two has a backup.
        node: NodeId,
    },
    /// This node was restored from a backup, so it can only create a new cluster. But it hears a member of an existing one.
    #[non_exhaustive]
    Restored {
        /// That member. If there are several, this is the one with the lowest id.
        node: NodeId,
    },
    /// A new cluster cannot be completed, because an initial member has changed its WAL or its list meanwhile.
    #[non_exhaustive]
    Interrupted {
        /// A node that expects another cluster than this one does.
        node: NodeId,
    },
    /// This node has a new WAL, and a member must add it.
    Addition,
    /// This node's WAL is empty or has been replaced, and its cluster knows its id with another one.
    Replacement,
    /// This node has an empty WAL, but its cluster exists, and has no membership change that could add it.
    Excluded,
    /// So many voters run without their WALs that the others cannot form a quorum.
    LostMajority,
    /// This node has no leader, and receives messages from another cluster than that of its WAL.
    #[non_exhaustive]
    OtherCluster {
        /// The sender. If there are several, this is the one with the lowest id.
        node: NodeId,
    },
}

impl fmt::Display for Waiting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NewCluster => f.write_str(
                "this node has an empty write-ahead log (WAL), and has found no cluster: if the cluster is new, submit \
                 NewCluster to one initial member, and otherwise check the path of the WAL",
            ),
            Self::InitialMember { node } => write!(
                f,
                "the new cluster waits for node {}: start all initial members, and check that each can reach all others",
                node.0
            ),
            Self::OtherList { node } => write!(
                f,
                "node {} lists other initial members than this node: restart them with the same list",
                node.0
            ),
            Self::OtherBackup { node } => write!(
                f,
                "node {} and this node were not restored with the same backup and the same list of initial members: stop \
                 the one that is wrong, empty its write-ahead log (WAL) and its state, and restore it",
                node.0
            ),
            Self::Restored { node } => write!(
                f,
                "this node was restored from a backup, but node {} belongs to an existing cluster. To join that cluster, \
                 empty this node's write-ahead log (WAL) and its state, and start it without the backup. To replace that \
                 cluster, stop all its nodes, and restore each initial member into an empty WAL",
                node.0
            ),
            Self::Interrupted { node } => write!(
                f,
                "node {} and this node expect different clusters, because a write-ahead log (WAL) or a list of members \
                 has changed during the first start: undo that change, or, if the cluster has never served, first stop all \
                 initial members, then empty their WALs, and create or restore it again",
                node.0
            ),
            Self::Addition => f.write_str(
                "this node has a new write-ahead log (WAL), and is no member of a cluster: add it on a member, or \
                 check the path of the WAL",
            ),
            Self::Replacement => f.write_str(
                "the cluster knows this node with another write-ahead log (WAL): correct the path, or, if that WAL is \
                 lost, remove this node and add it again",
            ),
            Self::Excluded => f.write_str(
                "this node has an empty write-ahead log (WAL), and its cluster cannot replace a node: correct the path, \
                 or, if the WAL is lost, leave this node down, and copy the data to a new cluster",
            ),
            Self::LostMajority => f.write_str(
                "the cluster has no quorum, because too many voters run without their write-ahead logs (WALs): correct \
                 their paths, or, if the WALs are lost, start a new cluster from a remaining WAL or a backup",
            ),
            Self::OtherCluster { node } => write!(
                f,
                "node {} belongs to another cluster than this node: check the addresses, and the paths of both \
                 write-ahead logs (WALs)",
                node.0
            ),
        }
    }
}
