//! What a protocol provides.

use std::{fmt::Debug, hash::Hash};

use quorate_machine::{Durable, Machine, NodeId, Tag};
use stateright::Property;

use crate::cluster::Cluster;

/// What Stateright requires of each part of a state.
pub trait Value: Clone + Debug + Hash + PartialEq + Send + Sync + 'static {}

impl<T: Clone + Debug + Hash + PartialEq + Send + Sync + 'static> Value for T {}

/// The clients of a whole cluster, with all that they have seen. The ids of the nodes count from 0.
pub trait App: Value {
    /// The state machine under test.
    type M: Durable<Message: Value, Command: Value, Record: Value, Image: Value, Error: Debug>
        + Machine<Event: Clone + Debug + Send + Sync>
        + Clone
        + Debug
        + Send
        + Sync;

    /// Whether the protocol claims to be safe only if the messages of a lost disk are gone too.
    const FORBIDS_LATE_MESSAGES: bool = true;

    /// The size of the cluster, which is at most 8.
    fn nodes(&self) -> u64;

    /// What the disk of a node holds at its first start.
    fn first_image(&self, _id: NodeId) -> ImageOf<Self> {
        Default::default()
    }

    /// Starts a node from its disk. `nth` counts the node's starts from 0, and continues after a lost disk.
    fn start(&self, id: NodeId, nth: u64, image: ImageOf<Self>) -> Self::M;

    /// The commands of this kind that a client may submit to this node now.
    fn commands(&self, id: NodeId, kind: Kind) -> Vec<CommandOf<Self>>;

    /// Records a command, before the node gets it.
    fn on_submit(&mut self, id: NodeId, tag: Tag, command: &CommandOf<Self>);

    /// Records an event of a node.
    fn on_event(&mut self, id: NodeId, event: EventOf<Self>);

    /// Forgets what the application on this node had in memory.
    fn on_crash(&mut self, _id: NodeId) {}

    /// Whether the protocol claims to be safe if this node loses its disk now.
    fn may_lose_disk(_id: NodeId, _nodes: &[&Self::M]) -> bool {
        true
    }

    /// Whether no work is left. A cluster must get there once the faults end.
    fn is_settled(&self, nodes: &[&Self::M]) -> bool;

    /// What must always hold, and the coverage marks, which a check should sometimes reach.
    fn properties() -> Vec<Property<Cluster<Self>>>;
}

pub(crate) type CommandOf<A> = <<A as App>::M as Machine>::Command;
pub(crate) type EventOf<A> = <<A as App>::M as Machine>::Event;
pub(crate) type ImageOf<A> = <<A as App>::M as Durable>::Image;
pub(crate) type MessageOf<A> = <<A as App>::M as Machine>::Message;
pub(crate) type RecordOf<A> = <<A as App>::M as Machine>::Record;

/// A kind of command. Each has its own [`Budget`](crate::Budget), except for replies.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Kind {
    /// A command that can take effect although it has no result.
    Write,
    /// A command without an effect.
    Read,
    /// A command that the history omits, such as a compaction.
    Chore,
    /// The response to an event.
    Reply,
}

const TAGS_PER_KIND: u64 = 1_000;

impl Kind {
    pub(crate) const fn tag(self, number: u64) -> Tag {
        Tag(TAGS_PER_KIND * self as u64 + number)
    }

    pub(crate) const fn has(self, tag: Tag) -> bool {
        tag.0 / TAGS_PER_KIND == self as u64
    }
}
