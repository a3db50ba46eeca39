//! What a node with an empty data directory says while it waits.

/// Why a node does not take part in its cluster yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    MissingMembers,
    /// A peer knows this node by another directory, and no peer has shown that the cluster has started.
    ReplacedBeforeStart,
    NoBootstrap,
    /// The node may neither bootstrap nor rejoin.
    NoRejoin,
    NotAdded,
    /// The cluster has started, and nothing shows whether this node is a member.
    NotAdmitted,
    /// The cluster has started, and a peer knows this node by another directory.
    NoLeader,
    OtherList,
    Unwritable,
    Rejoining,
    RejoiningWithoutLeader,
}

impl Reason {
    pub(crate) const fn text(self) -> &'static str {
        match self {
            Self::MissingMembers => {
                "this node has an empty data directory, and waits for a leader, or for all other initial members to confirm that the \
                 cluster is new. If it is a new node of a running cluster, add it to the members"
            }
            Self::ReplacedBeforeStart => {
                "this node has an empty data directory, and a peer knows it by an earlier one, so it waits until the other members have \
                 elected a leader. No connected peer has any data. If the cluster has never started and all its nodes are up, stop them \
                 and empty their directories"
            }
            Self::NoBootstrap => {
                "this node has an empty data directory, and waits for the leader of a running cluster, because `no_bootstrap` \
                 (--no-bootstrap) is set. If it is a new node, add it to the members. If all directories are lost, put them back, or \
                 unset that to start a new cluster"
            }
            Self::NoRejoin => {
                "this node has an empty data directory, and waits because `no_bootstrap` (--no-bootstrap) is set and `rejoin` (--rejoin) \
                 is not. Put its directory back, let it rejoin, or start it as a joining node with a new id. To start a new cluster, \
                 unset `no_bootstrap`"
            }
            Self::NotAdded => "this node has an empty data directory, and waits to be added to the cluster",
            Self::NotAdmitted => {
                "this node has an empty data directory, and its cluster has already started. If it is a new node, it waits to be added to \
                 the members. If it is a member, it waits until the others have elected a leader without it"
            }
            Self::NoLeader => {
                "this node has lost its data directory, and cannot rejoin until the other members have elected a leader without it. \
                 If a majority has lost its data, the cluster stays down: put the lost directories back, or restore it as a new cluster"
            }
            Self::OtherList => {
                "this node has an empty data directory, and lists other nodes than the members of its cluster: correct the list, and \
                 empty the directory again"
            }
            Self::Unwritable => "this node has an empty data directory, and cannot write to it",
            Self::Rejoining => {
                "this node is rejoining with a new data directory: it counts as down until the other members have committed an entry \
                 without it, and it has caught up"
            }
            Self::RejoiningWithoutLeader => {
                "this node is rejoining with a new data directory, and waits until the other members have elected a leader without it. \
                 If a majority has lost its data, the cluster stays down: restore it as a new cluster"
            }
        }
    }
}
