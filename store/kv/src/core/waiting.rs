//! What a node waits for, with the commands that an operator of the store types.

use core::fmt;

use quorate_machine::NodeId;
use quorate_raft::Waiting as Reason;

/// Why a node has no leader, if the cause is a data directory. `Display` says what an operator can do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Waiting {
    /// The node that waits.
    pub node: NodeId,
    /// What it waits for.
    pub reason: Reason,
}

impl Waiting {
    /// The reason as one word, for programs.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the enum may grow")]
    pub(crate) const fn label(self) -> &'static str {
        match self.reason {
            Reason::NewCluster => "new_cluster",
            Reason::InitialMember { .. } => "initial_member",
            Reason::OtherList { .. } => "other_list",
            Reason::OtherBackup { .. } => "other_dump",
            Reason::Restored { .. } => "restored",
            Reason::Interrupted { .. } => "interrupted",
            Reason::Addition => "addition",
            Reason::Replacement => "replacement",
            Reason::LostMajority => "lost_majority",
            Reason::OtherCluster { .. } => "other_cluster",
            _ => "other",
        }
    }
}

impl fmt::Display for Waiting {
    #[expect(clippy::wildcard_enum_match_arm, reason = "Raft's own text fits the other reasons")]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let own = self.node.0;
        match self.reason {
            Reason::NewCluster => f.write_str(
                "this node has an empty data directory, and has found no cluster: if the cluster is new, run \
                 `quorate init` once, and otherwise check --data",
            ),
            Reason::OtherList { node, .. } => write!(
                f,
                "node {} lists other initial members than this node: restart them with the same --peer options",
                node.0
            ),
            Reason::OtherBackup { node, .. } => write!(
                f,
                "node {} and this node were not restored with the same dump and the same --peer options: stop the one \
                 that is wrong, empty its data directory, and start it with --restore",
                node.0
            ),
            Reason::Restored { node, .. } => write!(
                f,
                "this node was restored from a dump, but node {} belongs to an existing cluster. To join that cluster, \
                 empty this node's data directory, and start it without --restore. To replace that cluster, stop all \
                 its nodes, and restore each initial member into an empty directory",
                node.0
            ),
            Reason::Interrupted { node, .. } => write!(
                f,
                "node {} and this node expect different clusters, because a data directory or --peer has changed during \
                 the first start: undo that change, or, if the cluster has never served, first stop all initial \
                 members, then empty their directories, and repeat the first start, with --restore or `quorate init` as before",
                node.0
            ),
            Reason::Addition => write!(
                f,
                "this node has an empty data directory, and is not a member of a cluster: run \
                 `quorate member add {own} PEER-ADDRESS`, or check --data"
            ),
            Reason::Replacement => write!(
                f,
                "the cluster knows this node with another data directory: correct --data, or, if that directory is lost, \
                 run `quorate member replace-disk {own} PEER-ADDRESS`"
            ),
            Reason::LostMajority => f.write_str(
                "the cluster has no quorum, because too many members run without their data directories: correct their \
                 --data, or, if the directories are lost, see `quorate rescue --help`",
            ),
            Reason::OtherCluster { node, .. } => write!(
                f,
                "node {} belongs to another cluster than this node: check --peer and --data on both",
                node.0
            ),
            other => other.fmt(f),
        }
    }
}
