use quorate_machine::NodeId;
use thiserror::Error;

use crate::{id::Index, shared::waiting::Waiting};

/// Why a command was rejected. It has changed nothing.
///
/// ```
/// use quorate_raft::Refusal;
///
/// fn is_worth_a_retry(reason: Refusal) -> bool {
///     use Refusal::{Busy, Changing, NoLeader, Superseded, Unconfirmed};
///     matches!(reason, Busy | Changing | NoLeader | Superseded | Unconfirmed)
/// }
/// assert!(!is_worth_a_retry(Refusal::TooLarge { bytes: 9, max: 8 }));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[doc(alias = "RejectReason")]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Refusal {
    /// No leader became known in time.
    #[error("no leader is known")]
    NoLeader,
    /// No leader became known in time, because of a write-ahead log: see [`RaftNode::waiting`](crate::RaftNode::waiting).
    #[error("{0}")]
    Waiting(Waiting),
    /// This node belongs to a cluster, or has just received a message from one, so it creates no new one.
    #[error("the cluster exists already")]
    ClusterExists,
    /// No leader confirmed the read in time.
    #[error("no leader confirmed the read in time")]
    Unconfirmed,
    /// Another leader's entry was committed in the place of the proposal.
    #[error("another leader's entry replaced the proposal")]
    Superseded,
    /// The log is full, too many commands are outstanding, or the link to the leader is too busy to carry the
    /// proposal in time. Or another leadership transfer is in progress, or the leader has rejected a
    /// forwarded proposal or membership change. Retry when some commands have completed.
    #[error(
        "the log is full, too many commands are outstanding, the link to the leader is busy, another \
         leadership transfer is in progress, or the leader has rejected the forwarded command"
    )]
    Busy,
    /// A proposal, a snapshot, one of its chunks, a membership or a member's address exceeds its limit.
    #[error(
        "{bytes} bytes exceed the limit of {max}; the limit for an address is fixed, and the settings \
         are proposal_bytes_max for a proposal, batch_bytes_max for a list, log_bytes_max for the log, and \
         snapshot_part_bytes_max for a snapshot"
    )]
    TooLarge {
        /// The size in bytes.
        bytes: usize,
        /// The limit in bytes.
        max: usize,
    },
    /// The list of proposals or of membership changes is empty.
    #[error("the list of proposals or changes is empty")]
    Empty,
    /// The snapshot covers entries that were not delivered, or is not newer than the previous one, or has no
    /// chunks.
    #[error(
        "a snapshot up to {upto} must be newer than the last one and not beyond the delivered index {delivered}"
    )]
    OutOfRange {
        /// The last index of the snapshot.
        upto: Index,
        /// The last index delivered.
        delivered: Index,
    },
    /// The proposal, or the last chunk of a snapshot, begins with the prefix that marks membership entries.
    #[error("the proposal begins with the prefix that is reserved for membership entries")]
    Reserved,
    /// Another membership change is in progress or has just ended, or the leader is new. Retry shortly.
    #[error("another membership change or an election is in progress; retry shortly")]
    Changing,
    /// Only the leader accepts this command.
    #[doc(alias = "ForwardToLeader")]
    #[error("this node is not the leader")]
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// The campaign was rejected because this node has received a leader's message within an election
    /// timeout. A node that uses leases, or has until its restart, assumes so after its start.
    #[error("a leader may still be alive; transfer its leadership instead")]
    LeaderMayBeAlive,
    /// Only a voter can be asked to lead, and only an initial member to create a cluster.
    #[error("{node} is not a voter")]
    NotAVoter {
        /// The node that was asked.
        node: NodeId,
    },
    /// The node to remove is not in the latest membership that this node knows. Or this node itself is not,
    /// because it has been removed: submit the command to a member.
    #[error("{node} is not a member")]
    NotAMember {
        /// The node to remove, or this node.
        node: NodeId,
    },
    /// A membership change has two edits for one node.
    #[error("the membership change names {node} twice")]
    NamedTwice {
        /// That node.
        node: NodeId,
    },
    /// The node to add was restored from a backup, so it can only create a new cluster.
    #[error(
        "node {} was restored from a backup, so it cannot join an existing cluster: empty its write-ahead log and its \
         state, start it without the backup, and repeat the command",
        node.0
    )]
    Restored {
        /// That node.
        node: NodeId,
    },
    /// The last voter cannot be removed or demoted, and cannot transfer its leadership.
    #[error("no other voter would remain")]
    NoOtherVoter,
    /// The old and the new voters together would be more than [`Voters::MAX`](crate::Voters::MAX).
    #[error("there would be more than {} voters", crate::Voters::MAX)]
    TooManyVoters,
    /// The requested successor has not responded to the leader for an election timeout.
    #[error("{node} does not respond to the leader")]
    Unreachable {
        /// The node that was to lead.
        node: NodeId,
    },
    /// This node has stopped, because its committed entries conflict with its leader's log: see
    /// [`IgnoreReason::Conflict`](crate::IgnoreReason::Conflict). Keep its write-ahead log.
    #[error(
        "this node has stopped, because its log conflicts with its leader's at index {index}; keep its data, which may \
         be the only copy of acknowledged writes"
    )]
    #[non_exhaustive]
    Conflict {
        /// An index at which the logs differ.
        index: Index,
    },
}
