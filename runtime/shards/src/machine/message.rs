use std::collections::BTreeSet;

use quorate_machine::NodeId;
use serde::{Deserialize, Serialize};

use crate::{
    group,
    id::{CallId, GroupId},
    request::{Answer, Request},
};

/// An upper bound of what an [`Item::Group`] adds to its Raft message, in bytes.
const GROUP_OVERHEAD_BYTES: usize = 32;

/// A message between nodes: a heartbeat, or a batch of messages from all groups of the sender.
#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub struct Message(pub(super) Body);

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(super) enum Body {
    Heartbeat(Heartbeat),
    /// If the link between the two nodes is broken, a third node relays this.
    Items {
        from: NodeId,
        to: NodeId,
        items: Vec<Item>,
    },
    /// The response to a heartbeat of a removed node.
    Removed,
}

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(super) struct Heartbeat {
    /// The nodes whose heartbeats the sender receives.
    pub(super) hears: BTreeSet<NodeId>,
    /// Those of them that also receive the sender's heartbeats.
    pub(super) links: BTreeSet<NodeId>,
    /// The oldest request that may be pending on the sender.
    pub(super) oldest: Option<CallId>,
    /// The nodes that should lead no group, because they are about to stop or have a slow disk. Only the
    /// sender and its `links` can be among them.
    pub(super) stopping: BTreeSet<NodeId>,
}

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(super) enum Item {
    /// Between two replicas of a group, with their generations.
    Group {
        group: GroupId,
        from: u32,
        to: u32,
        message: group::Message,
    },
    /// For the leader of a group. `hops` counts the nodes that have forwarded it.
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
            return message.bytes_bound() + GROUP_OVERHEAD_BYTES;
        }
        postcard::serialized_size(self).unwrap_or(0)
    }
}
