use alloc::{sync::Arc, vec::Vec};

use bytes::Bytes;
use quorate_machine::{NodeId, Tag};
use thiserror::Error;

use super::entry::{Entry, Origin, Snapshot};
use crate::{Dot, VClock};

/// A command of the application. Each command ends in exactly one event with its tag.
#[derive(Clone, PartialEq, Eq, Hash)]
pub enum Command {
    /// Delivers this payload on every member, after all messages that have been delivered here.
    Broadcast(Bytes),
    /// Adds the node to the group.
    #[doc(alias("add_member", "join"))]
    Admit(NodeId),
    /// Removes the node from the group, until it is added again. A full window or store does not prevent the
    /// removal of a member. But a peer with a full store may be unable to receive it, so submit it there too.
    Remove(NodeId),
    /// Compacts the message store: provides a snapshot of the application's state, so that the messages in it
    /// can be dropped. Compact after [`Event::Stable`], and not only after a number of deliveries: if the
    /// stores are full, few messages are delivered until others are dropped.
    Compact {
        /// The messages that the state includes: `delivered` of the last event that the application has
        /// handled.
        cut: VClock<Origin>,
        /// The state.
        state: Bytes,
    },
}

/// An event for the application. Handle events in the order in which they are emitted.
#[derive(Clone, PartialEq, Eq)]
pub enum Event {
    /// New messages. They and all their causes are on this node's disk. Each message is delivered once to
    /// each instance of the application.
    Delivered {
        /// The application's messages, in causal order.
        entries: Vec<Arc<Entry>>,
        /// The clock of all messages delivered so far, including these.
        delivered: VClock<Origin>,
    },
    /// Replace the application's state with this one.
    Restored {
        /// The state, and what it includes.
        snapshot: Arc<Snapshot>,
    },
    /// The membership: emitted at startup, after a restore, and after each membership change.
    Members {
        /// The members, sorted by id.
        members: Vec<NodeId>,
    },
    /// Every member has these messages on disk. No later broadcast is concurrent with them, but an earlier
    /// one may still be on its way. Neither guarantee holds for a member that loses its disk, or whose
    /// admission this node has not delivered yet, nor for a removed node that still runs.
    Stable {
        /// The clock of the stable messages.
        clock: VClock<Origin>,
    },
    /// The broadcast or membership change is on this node's disk and is being sent. Every member will deliver
    /// it, unless this node is removed first. So before a planned removal, wait until its messages are stable.
    Done {
        /// The tag of the command.
        tag: Tag,
        /// The dot of the message.
        dot: Dot<Origin>,
    },
    /// The snapshot is on this node's disk.
    Compacted {
        /// The tag of the command.
        tag: Tag,
    },
    /// The command was rejected: it had no effect and will have none.
    #[doc(alias = "Rejected")]
    Refused {
        /// The tag of the command.
        tag: Tag,
        /// The command, unchanged.
        command: Command,
        /// The reason.
        refusal: Refusal,
    },
    /// Peers have seen messages from this origin that this node has no record of. Either its disk was rolled
    /// back, or another node uses the same id and incarnation. It rejects all further broadcasts. Restart it
    /// with an empty disk and a new `birth`.
    Impostor {
        /// The latest such message.
        seen: Dot<Origin>,
    },
}

impl Event {
    /// The tag of the command that this event answers, if any.
    pub const fn tag(&self) -> Option<Tag> {
        match self {
            Self::Done { tag, .. } | Self::Compacted { tag } | Self::Refused { tag, .. } => Some(*tag),
            Self::Delivered { .. }
            | Self::Restored { .. }
            | Self::Members { .. }
            | Self::Stable { .. }
            | Self::Impostor { .. } => None,
        }
    }
}

/// Why a command is rejected. The state is unchanged.
#[doc(alias = "Rejection")]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Error)]
#[non_exhaustive]
pub enum Refusal {
    /// This node is not a member, or not yet.
    #[error("this node is not a member")]
    NotMember,
    /// The payload or the state is longer than the limit.
    #[error("{bytes} bytes; at most {max} are allowed")]
    TooLong {
        /// Its length, in bytes.
        bytes: usize,
        /// The maximum.
        max: usize,
    },
    /// Too many messages of this node are not stable yet, because a member is slow or down.
    #[error("{max} messages of this node are not stable yet")]
    Window {
        /// The maximum.
        max: u64,
    },
    /// The store is full. The application must compact, or a member is slow or down.
    #[error("the store is full")]
    Full,
    /// The group has the maximum number of members.
    #[error("there are already {max} members")]
    TooManyMembers {
        /// The maximum.
        max: usize,
    },
    /// The clock has the maximum number of origins.
    #[error("the clock already has {max} origins")]
    TooManyOrigins {
        /// The maximum.
        max: usize,
    },
    /// The cut does not include the last snapshot, includes a message that has not been delivered, or leaves
    /// out a cause of one that it includes.
    #[error("the snapshot's cut does not match the delivered messages")]
    NotACut,
    /// Another snapshot is still being written.
    #[error("another snapshot is being written")]
    Busy,
    /// Another node uses this node's id and incarnation, or this node's disk was rolled back.
    #[error("this node's disk was rolled back, or another node uses its id and incarnation")]
    Impostor,
    /// The node's message counter is exhausted.
    #[error("the counter is at its maximum")]
    Overflow,
}
