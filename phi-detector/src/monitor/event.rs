use core::time::Duration;

use quorate_machine::{NodeId, Tag};
use thiserror::Error;

use crate::Stamp;

/// Commands from the local caller. Each one leads to one [`Event::Done`] or [`Event::Refused`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Command {
    /// Start to watch a peer, or change its [`Duty`]. The wait for its first heartbeat starts now.
    ///
    /// A peer that is forgotten and watched again may get its heartbeats at another offset. The gap in between is then up
    /// to two intervals long.
    Watch {
        /// The peer.
        peer: NodeId,
        /// What to do for it.
        duty: Duty,
    },
    /// Stop watching a peer. There will be no more events about it.
    #[doc(alias("unwatch", "remove"))]
    Forget {
        /// The peer.
        peer: NodeId,
    },
    /// Record a heartbeat that arrived out of band: a message of another protocol, or one relayed by another
    /// node.
    ///
    /// [`Chen`](crate::model::Chen) does not learn one without a stamp if the peer's other heartbeats have
    /// stamps. It only postpones the suspicion, to one interval plus the margin from now. If no heartbeat
    /// has a stamp, `Chen` needs at most one per interval. With both kinds, the silence that an event reports
    /// may count from the last heartbeat of either kind.
    ///
    /// The other models learn every interval. After a burst of messages, they may therefore suspect a peer whose
    /// heartbeats are punctual. If you report such traffic, use `Chen` or
    /// [`Normal::for_interval`](crate::model::Normal::for_interval).
    Heartbeat {
        /// The peer.
        peer: NodeId,
        /// The stamp of the heartbeat, if it has one. It is trusted: if the peer has not sent this stamp yet,
        /// its real heartbeats are ignored until they pass it.
        stamp: Option<Stamp>,
    },
    /// The whole node was paused until now and received nothing. The part of the pause that the monitor has
    /// [detected itself](super::Config::stall) counts only once.
    Paused {
        /// The length of the pause.
        span: Duration,
    },
}

/// Whether the monitor sends heartbeats to a peer, expects them from it, or both.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Duty {
    /// Send heartbeats to it, and expect heartbeats from it.
    #[default]
    Both,
    /// Only expect heartbeats from it.
    Listen,
    /// Only send heartbeats to it.
    Send,
}

impl Duty {
    pub(super) const fn expects_heartbeats(self) -> bool {
        matches!(self, Self::Both | Self::Listen)
    }

    pub(super) const fn beats(self) -> bool {
        matches!(self, Self::Both | Self::Send)
    }
}

/// Events for the local caller. A peer reaches levels 0, 1 and so on, and is then trusted again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Event {
    /// A peer is suspected: its φ has reached a level.
    #[doc(alias("suspected", "unreachable"))]
    Reached {
        /// The peer.
        peer: NodeId,
        /// The level, counted from 0.
        level: u8,
        /// The length of the silence when φ reached the level, without pauses of this node.
        silence: Duration,
    },
    /// A peer that had reached a level has sent a heartbeat, and is no longer suspected. If the heartbeat is
    /// overdue, as [`Chen`](crate::model::Chen) can tell, lower levels may be reached again immediately.
    #[doc(alias = "reachable")]
    Trusted {
        /// The peer.
        peer: NodeId,
        /// The highest level that it had reached.
        level: u8,
        /// The length of its silence, without pauses of this node.
        silence: Duration,
    },
    /// A peer has restarted. It may have lost its state, and the monitor has discarded what it had learned
    /// about it.
    Restarted {
        /// The peer.
        peer: NodeId,
        /// Its new generation.
        generation: u64,
    },
    /// This node seems to have been paused, because a step came much later than its deadline.
    Stalled {
        /// The delay.
        late: Duration,
    },
    /// A command was executed.
    Done {
        /// The tag of the command.
        tag: Tag,
    },
    /// A command was rejected; nothing has changed.
    #[doc(alias = "Rejected")]
    Refused {
        /// The tag of the command.
        tag: Tag,
        /// The rejected command.
        command: Command,
        /// The reason.
        refusal: Refusal,
    },
}

impl Event {
    /// The tag of the command that this event answers, if any.
    pub const fn tag(&self) -> Option<Tag> {
        match self {
            Self::Done { tag } | Self::Refused { tag, .. } => Some(*tag),
            Self::Reached { .. } | Self::Trusted { .. } | Self::Restarted { .. } | Self::Stalled { .. } => {
                None
            }
        }
    }
}

/// Why a command is rejected.
#[doc(alias = "Rejection")]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Error)]
#[non_exhaustive]
pub enum Refusal {
    /// A node cannot watch itself.
    #[error("a node cannot watch itself")]
    Own,
    /// The maximum number of peers is reached.
    #[error("{max} peers are already watched")]
    TooMany {
        /// The maximum.
        max: usize,
    },
    /// The peer is not watched.
    #[error("{peer} is not watched")]
    NotWatched {
        /// The peer.
        peer: NodeId,
    },
    /// The monitor only sends heartbeats to this peer and expects none.
    #[error("no heartbeats are expected from {peer}")]
    NotListening {
        /// The peer.
        peer: NodeId,
    },
    /// The pause is longer than the node has run.
    #[error("a pause of {span:?} is longer than the {max:?} that the node has run")]
    TooLong {
        /// The rejected length.
        span: Duration,
        /// The time that the node has run, without pauses.
        max: Duration,
    },
}
