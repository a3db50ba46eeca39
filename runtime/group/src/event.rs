use std::net::SocketAddr;

use bytes::Bytes;
use quorate_gossip::Why;
use quorate_machine::NodeId;

/// An event about another member. A member gets no membership events about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// A member has joined or is alive again.
    #[doc(alias("MemberUp", "NotifyJoin"))]
    Up {
        /// The member.
        id: NodeId,
        /// Its advertised address.
        address: SocketAddr,
    },
    /// A member has failed, left or restarted. Its published keys are gone too.
    #[doc(alias("MemberDown", "NotifyLeave"))]
    Gone {
        /// The member.
        id: NodeId,
        /// Why it is gone.
        why: Why,
    },
    /// A member has published, changed or deleted a value.
    #[doc(alias = "NotifyUpdate")]
    Set {
        /// The member.
        id: NodeId,
        /// The key.
        key: Bytes,
        /// The value; `None` if the key was deleted.
        value: Option<Bytes>,
    },
    /// A broadcast was received.
    #[doc(alias = "broadcast")]
    Told {
        /// The member that sent it.
        id: NodeId,
        /// The message.
        message: Bytes,
    },
    /// An id conflict: another process has used this member's id for longer, or has replaced this one while
    /// it was frozen. This is the last event. Exit, or start again with a different id.
    Replaced {
        /// The address of the other process.
        by: SocketAddr,
    },
    /// There are more members than `members_max`, so new ones are ignored.
    Full,
}
