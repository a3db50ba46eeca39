use std::collections::BTreeSet;

use quorate_machine::NodeId;
use serde::{Deserialize, Serialize};

use crate::{
    group,
    id::{CallId, GroupId},
    request::{Answer, Request},
};

/// A message between nodes: what all groups of one have to say to those of the other at this moment.
#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub struct Message(pub(super) Body);

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(super) enum Body {
    Heartbeat(Heartbeat),
    /// If the link between the two nodes is broken, a third one passes this on.
    Items {
        from: NodeId,
        to: NodeId,
        items: Vec<Item>,
    },
}

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(super) struct Heartbeat {
    /// The nodes whose heartbeats the sender gets.
    pub(super) hears: BTreeSet<NodeId>,
    /// Those of them that also get the sender's.
    pub(super) links: BTreeSet<NodeId>,
    /// The oldest call that may wait on the sender.
    pub(super) oldest: Option<CallId>,
    /// Which of the sender and its links are about to stop, and want to lead nothing.
    pub(super) stopping: BTreeSet<NodeId>,
}

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(super) enum Item {
    /// Between two copies of a group, with their generations.
    Group {
        group: GroupId,
        from: u32,
        to: u32,
        message: group::Message,
    },
    /// For the leader of a group. `hops` counts the nodes that have passed it on.
    Request {
        group: GroupId,
        hops: u8,
        request: Request,
    },
    Answer(CallId, Answer),
}

impl Item {
    /// An upper bound of the encoded size, in bytes.
    pub(super) fn bytes_bound(&self) -> usize {
        if let Self::Group { message: group::Message::Raft(message), .. } = self {
            return message.bytes_bound() + 32;
        }
        postcard::serialize_with_flavor(self, postcard::ser_flavors::Size::default()).unwrap_or(0)
    }
}
