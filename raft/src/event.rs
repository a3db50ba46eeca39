use alloc::vec::Vec;

use bytes::Bytes;
use quorate_machine::{NodeId, Tag};
use thiserror::Error;

use crate::{
    entry::Entries,
    id::{Index, LogId, Term},
    storage::snapshot::Snapshot,
};

/// A command for the low-level [`Raft`](crate::Raft). Each ends in exactly one event with its tag.
/// Applications use [`node::Command`](crate::node::Command).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Command {
    /// Replicates one proposal. Works on any node: a follower forwards it to the leader.
    Propose(Bytes),
    /// Replicates several proposals in this order, without others between them. They have one outcome. If
    /// that is [`Event::Unknown`], a prefix of them may be committed. The whole list must fit into
    /// `batch_bytes_max`.
    ProposeAll(Vec<Bytes>),
    /// Requests a linearizable read (ReadIndex). Works on any node, and ends in [`Event::Readable`].
    Read,
    /// Log compaction: supplies the application's state as of `upto`, so that the log up to there can be
    /// removed.
    Compact {
        /// The last index that the snapshot includes. It must have been delivered.
        upto: Index,
        /// The snapshot in one or more chunks, each at most `snapshot_part_bytes_max` long. Pass an empty state as
        /// one empty chunk: an empty list is rejected as [`Refusal::OutOfRange`], whose message names only indices.
        parts: Vec<Bytes>,
    },
}

/// An event of the low-level [`Raft`](crate::Raft). Handle events in order. Applications use
/// [`node::Event`](crate::node::Event).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// These entries are committed and on this node's disk: apply them in order. One instance delivers every
    /// entry exactly once, or a snapshot that includes it.
    Committed {
        /// The index of the first entry.
        first: Index,
        /// The entries.
        entries: Entries,
    },
    /// Replace the application's state by this snapshot, which includes everything up to `snapshot.last`.
    Restore {
        /// The new state.
        snapshot: Snapshot,
    },
    /// The proposals with this tag are committed, and an earlier event has delivered the last of them.
    Proposed {
        /// The caller's tag.
        tag: Tag,
        /// The entry of the (last) proposal.
        at: LogId,
    },
    /// Serve the read now: every write that was acknowledged on any node before the read was submitted has
    /// been delivered here.
    Readable {
        /// The caller's tag.
        tag: Tag,
        /// The index that had to be delivered before the read.
        index: Index,
    },
    /// The log up to the snapshot is removed from memory, and the next checkpoint removes it from disk. The
    /// snapshot is on disk, or will be with that checkpoint if the driver [writes
    /// checkpoints](quorate_machine::Durable::expect_checkpoints).
    Compacted {
        /// The caller's tag.
        tag: Tag,
        /// The last entry that the snapshot covers.
        last: LogId,
    },
    /// The command was rejected: it had no effect and never will.
    #[doc(alias = "Rejected")]
    Refused {
        /// The caller's tag.
        tag: Tag,
        /// The command, unchanged.
        command: Command,
        /// The reason.
        refusal: Refusal,
    },
    /// The proposal may or may not be committed, now or later: the leader was lost or did not respond in
    /// time. If you retry, make the operation idempotent.
    Unknown {
        /// The caller's tag.
        tag: Tag,
    },
    /// This node's role, term or leader has changed. For display and routing; no reaction is needed.
    Role {
        /// The role.
        role: Role,
        /// The term.
        term: Term,
        /// The leader of this term, if known.
        leader: Option<NodeId>,
    },
}

impl Event {
    /// The tag of the command that ends with this event, if any.
    pub const fn tag(&self) -> Option<Tag> {
        match self {
            Self::Proposed { tag, .. }
            | Self::Readable { tag, .. }
            | Self::Compacted { tag, .. }
            | Self::Refused { tag, .. }
            | Self::Unknown { tag } => Some(*tag),
            Self::Committed { .. } | Self::Restore { .. } | Self::Role { .. } => None,
        }
    }
}

/// The role of a node in its term (Raft §5.1).
#[doc(alias("StateRole", "ServerState"))]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub enum Role {
    /// Follows the leader, or waits for one.
    Follower,
    /// Asks whether it could win an election, before it raises the term (PreVote).
    PreCandidate,
    /// Asks for votes.
    Candidate,
    /// Appends proposals to the log and replicates them.
    Leader,
}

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
    /// This node was not started with membership changes enabled: see
    /// [`Raft::recover_member`](crate::Raft::recover_member).
    #[error("membership changes are not enabled in this cluster")]
    Fixed,
    /// Another membership change is in progress or has just ended, or the leader is new. Retry shortly.
    #[error("another membership change or an election is in progress; retry shortly")]
    Changing,
    /// A member that would remain is not known to support membership changes: it is down, or runs an older
    /// release.
    #[doc(alias = "Unresponsive")]
    #[error("{node} is down or runs an older version; start or upgrade it, or remove it in the same change")]
    Silent {
        /// The member.
        node: NodeId,
    },
    /// Only the leader accepts this command.
    #[doc(alias = "ForwardToLeader")]
    #[error("this node is not the leader")]
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// The campaign was rejected because this node has received a leader's message within an election
    /// timeout. With lease reads, a node assumes so after each start.
    #[error("a leader may still be alive; transfer its leadership instead")]
    LeaderMayBeAlive,
    /// Only a voter can be asked to lead. One that rejoins cannot campaign until it has caught up.
    #[error("{node} is not a voter, or is still rejoining")]
    NotAVoter {
        /// The node that was to lead.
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
