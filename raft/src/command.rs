use alloc::vec::Vec;

use bytes::Bytes;
use quorate_machine::NodeId;

use crate::Index;
#[cfg(doc)]
use crate::{Event, Refusal};

/// A request to a [`RaftNode`](crate::RaftNode). Each ends in exactly one [`Event`] with its tag: the one
/// named below, [`Event::Rejected`] or [`Event::Unknown`].
///
/// ```
/// # use std::time::Duration;
/// use quorate_raft::{Builder, Command, Event, Lab, NodeId, RaftNode};
/// # let members = [1, 2, 3].map(|id| (NodeId(id), ""));
/// # let mut lab: Lab<RaftNode> = Lab::new();
/// # for (id, _) in members { lab.start(id, Builder::new(id, members)?)?; }
/// # lab.submit(NodeId(1), Command::NewCluster);
///
/// let write = lab.submit(NodeId(2), Command::Propose("x = 1".into()));
/// lab.run(Duration::from_secs(1));
///
/// let outcome = lab.take_events().into_iter().find(|(_, event)| event.tag() == Some(write));
/// assert!(matches!(outcome, Some((NodeId(2), Event::Proposed { .. }))));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Command {
    /// Creates a new cluster. Submit it **once, to one initial member, when an operator asks for it**, and not at each
    /// start: if all initial members had wrong paths, it would begin a second cluster without the data.
    ///
    /// Ends in [`Event::Done`] once the request is on disk, so a restart keeps it. The cluster starts when all initial
    /// members have met, and [`RaftNode::waiting`](crate::RaftNode::waiting) says which one is missing. A node that
    /// belongs to a cluster, or has just heard from one, rejects it with [`Refusal::ClusterExists`].
    #[doc(alias("initialize", "init", "format", "bootstrap"))]
    NewCluster,
    /// Replicates one proposal, on any node: a follower forwards it to the leader. Ends in
    /// [`Event::Proposed`] once it is committed.
    #[doc(alias = "client_write")]
    Propose(Bytes),
    /// Replicates several proposals in this order, without others between them. They must fit into one
    /// message, and have one outcome. After [`Event::Unknown`], the first ones may be committed without the
    /// rest.
    ProposeAll(Vec<Bytes>),
    /// Requests a linearizable read (ReadIndex), on any node. Ends in [`Event::Readable`].
    #[doc(alias("read_index", "ensure_linearizable"))]
    Read,
    /// Log compaction: replaces the log up to `upto` by a snapshot. Submit it after
    /// [`Event::SnapshotNeeded`], or whenever you like. Ends in [`Event::Compacted`].
    #[doc(alias = "snapshot")]
    Compact {
        /// The last index that was applied to `state`.
        upto: Index,
        /// The application's state, of any size. It is stored and sent in chunks, without being copied.
        state: Bytes,
    },
    /// Like [`Command::Compact`], for a state that is encoded in several buffers. They are the
    /// [`parts`](crate::Snapshot::parts) of the snapshot, on every node.
    CompactChunks {
        /// The last index that was applied to the state.
        upto: Index,
        /// One or more chunks, each at most `snapshot_part_bytes_max` long.
        chunks: Vec<Bytes>,
    },
    /// Changes the membership by joint consensus, on any node. All changes in the list take effect together.
    ///
    /// Ends in [`Event::Proposed`] once the change has begun. New voters then catch up with the log. Until
    /// they have, another command can amend or cancel the change.
    ///
    /// From `Proposed` on, the change has ended as soon as the latest [`Event::Membership`] is no longer
    /// [changing](crate::Members::are_changing). It may have been cancelled, so check the
    /// [voters](crate::Members::target). If the set of voters stays the same, that event arrives **before**
    /// `Proposed`. A further one names the [WAL](crate::Members::wal) of each added node, once that has responded.
    ///
    /// Retry after [`Refusal::Changing`], which means that the leader is new or the previous change is not
    /// committed. A follower reports any rejection by the leader as [`Refusal::Busy`]; if that persists,
    /// submit the change to the leader to learn the reason.
    #[doc(alias("propose_conf_change", "ConfChange", "change_membership", "reconfigure"))]
    ChangeMembership(Vec<Change>),
    /// Transfers leadership to this voter, or with `None` to any that is up to date. Submit it to the leader,
    /// for example before you stop it. Proposals wait meanwhile.
    ///
    /// Ends in [`Event::Done`] when this node follows the new leader. Ends in [`Event::Unknown`] if no successor is
    /// ready within an election timeout, so that this node remains the leader, and at the latest after three.
    /// Until the outcome, another transfer is rejected with [`Refusal::Busy`].
    #[doc(alias("transfer_leader", "TimeoutNow"))]
    TransferLeadership(Option<NodeId>),
    /// Starts an election without waiting for the election timeout, for example in a new cluster. It is
    /// rejected while this node follows a live leader, and pre-vote protects a leader that the others have.
    /// With leases, it is also rejected for an election timeout after a start. In a new cluster, the election waits
    /// until all initial members have met.
    ///
    /// Ends in [`Event::Done`] immediately. [`Event::Role`] reports the winner.
    #[doc(alias = "elect")]
    Campaign,
    /// Sets the highest index that this node acknowledges as a follower, or lifts that limit. A lower acknowledgement is
    /// always safe, and the leader's window then limits what it sends. A restart lifts the limit too.
    ///
    /// Ends in [`Event::Done`] immediately. For `quorate-replica`; not part of the public API.
    #[doc(hidden)]
    LimitAcknowledgements(Option<Index>),
}

/// One edit of the membership, for [`Command::ChangeMembership`].
///
/// ```
/// use quorate_raft::{Change, Command, NodeId};
///
/// // Node 4 catches up while node 2 still votes, and then replaces it.
/// let replace = Command::ChangeMembership(vec![
///     Change::AddVoter { id: NodeId(4), address: "d:7000".into() },
///     Change::Remove { id: NodeId(2) },
/// ]);
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Change {
    /// Adds a voter, promotes a learner, or changes a voter's address.
    AddVoter {
        /// Its id. A member keeps its write-ahead log (WAL): to replace a lost one, remove the node first.
        id: NodeId,
        /// Where to reach it, in at most [`Members::ADDRESS_BYTES_MAX`](crate::Members::ADDRESS_BYTES_MAX)
        /// bytes.
        address: Bytes,
    },
    /// Adds a learner, demotes a voter, or changes a learner's address. A learner receives the log and takes
    /// commands, but never votes.
    #[doc(alias = "non-voter")]
    AddLearner {
        /// Its id. A member keeps its write-ahead log (WAL): to replace a lost one, remove the node first.
        id: NodeId,
        /// Where to reach it.
        address: Bytes,
    },
    /// Removes a voter or a learner. A leader that is removed transfers its leadership.
    Remove {
        /// The member.
        id: NodeId,
    },
}

impl Change {
    pub(crate) const fn id(&self) -> NodeId {
        let (Self::AddVoter { id, .. } | Self::AddLearner { id, .. } | Self::Remove { id }) = self;
        *id
    }
}
