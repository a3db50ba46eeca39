//! The result of checking a peer's notice, and what the log says about it.

use quorate_machine::NodeId;

/// What happens to the messages of a connection, as of its latest notice. Only those of an accepted peer are
/// delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trust {
    /// The peer is accepted, until another directory replaces its own.
    Accepted {
        /// The stamp of the peer's directory, if that has replaced a lost one.
        stamp: Option<u64>,
    },
    /// A later notice decides.
    Deferred,
    /// Nothing shows yet that the peer belongs to this cluster.
    Unrelated,
    /// The peer runs another protocol.
    OtherProtocol,
    /// The peer's cluster has another id, or was bootstrapped with other members or other data.
    OtherCluster,
    /// The peer belongs to another restore from the same backup. This is final for its connection.
    OtherRestore,
    /// The peer belongs to another bootstrap with the same members.
    OtherBootstrap,
    /// The peer's directory has been replaced, or has replaced the known one.
    PeerIsOutdated,
    /// The same holds for this node's directory, so this node must stop.
    OwnIsOutdated,
    /// The peer's directory has fewer records than this node has seen in it.
    PeerIsOldCopy,
    /// The peer has seen more records in this node's directory, so this node must stop.
    OwnIsOldCopy,
}

impl Trust {
    /// Whether the peer may have the id of a member, although it belongs to another cluster. Its incarnation must
    /// then not keep that member out.
    pub(crate) fn is_foreign(self) -> bool {
        matches!(self, Self::Unrelated | Self::OtherRestore | Self::OtherBootstrap)
    }

    /// Logs why the messages of `peer` are dropped, if an operator can act on that.
    pub(crate) fn log(self, node: NodeId, peer: NodeId) {
        let node = node.0;
        match self {
            // The last three are logged with their details elsewhere.
            Self::Accepted { .. }
            | Self::Deferred
            | Self::OtherProtocol
            | Self::OwnIsOutdated
            | Self::OwnIsOldCopy => {}
            Self::PeerIsOldCopy => tracing::error!(
                node,
                %peer,
                "rejecting all messages of a peer that has started from an old copy of its data directory, or has lost synced \
                 records: set that directory aside, and replace the peer's disk"
            ),
            Self::Unrelated => tracing::warn!(
                node,
                %peer,
                "dropping the messages of a peer until it is known to belong to this cluster. If that lasts, one of the two nodes has the \
                 data directory of another cluster with the same name, or one that is long outdated"
            ),
            Self::OtherCluster => tracing::error!(
                node,
                %peer,
                "rejecting all messages of a peer that belongs to another cluster of the same name: check the addresses, and the paths of \
                 both data directories. To add a node, start it with a new data directory"
            ),
            Self::OtherRestore => tracing::error!(
                node,
                %peer,
                "rejecting all messages of a peer that belongs to another restore from the same backup: stop the nodes of the earlier restore. \
                 A node that has lost its data directory must not be restored again: start it with an empty one, and replace its disk"
            ),
            Self::OtherBootstrap => tracing::error!(
                node,
                %peer,
                "rejecting all messages of a peer whose data directory belongs to another cluster with the same name and initial members. If \
                 that directory is left over from an earlier installation, set it aside, and start the peer with an empty one"
            ),
            Self::PeerIsOutdated => tracing::error!(
                node,
                %peer,
                "rejecting all messages of a peer that has another data directory than the one that this node knows: votes and writes that \
                 it has acknowledged may be missing. If that holds for all peers, this node's own directory may be left over from an \
                 earlier cluster"
            ),
        }
    }
}
