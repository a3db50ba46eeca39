use alloc::vec::Vec;

use bytes::Bytes;
use quorate_machine::{NodeId, Tag};
use thiserror::Error;

/// A command from the local caller. Each ends in exactly one event with its tag.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Command {
    /// Meets the nodes at these addresses. They are tried until one answers, and again whenever everybody seems gone. Ends at once;
    /// [`Event::Up`] tells who is there.
    Join(Vec<Bytes>),
    /// Publishes a value under a key of this node; `None` takes it back.
    Set {
        /// The key.
        key: Bytes,
        /// The value.
        value: Option<Bytes>,
    },
    /// Tells every member that this node knows, each once. Ends when all have confirmed it but those that this node has taken for gone
    /// meanwhile, or when this node leaves.
    Tell(Bytes),
    /// Says goodbye. Ends when others have heard it, so that the process may end, or after [`Config::probe_every`](crate::Config::probe_every).
    /// If nobody has heard it by then, the others take this node for dead after a while.
    Leave,
}

/// A node that is up.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Member {
    /// Its id.
    pub id: NodeId,
    /// Where it is reached.
    pub address: Bytes,
    /// Tells this process from an earlier one of the same node.
    pub life: u32,
}

/// An event for the local caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A node is up. Comes before anything is sent there.
    Up(Member),
    /// A node that was up is gone, with what it has published.
    Gone {
        /// The node.
        id: NodeId,
        /// Why it is gone.
        why: Why,
    },
    /// A node that is up has published, changed or taken back a value. It may take back a key that it has never published.
    Set {
        /// The node.
        node: NodeId,
        /// The key.
        key: Bytes,
        /// The value.
        value: Option<Bytes>,
    },
    /// A member has told this to everybody.
    Told {
        /// The member that told it.
        from: NodeId,
        /// The message.
        message: Bytes,
    },
    /// For the driver: what this step sends to this id goes to this address. The node there is not up, or its id is not known yet.
    Contact {
        /// The id.
        id: NodeId,
        /// The address.
        address: Bytes,
    },
    /// Another live process uses this node's id, and has done so for longer, or has replaced this one while it was frozen or isolated. This one is silent
    /// from now on: end it, or give it an id of its own.
    Replaced {
        /// Where the other one is reached.
        by: Bytes,
    },
    /// The table is full, so that new nodes are ignored.
    Full,
    /// The command has succeeded.
    Done {
        /// The caller's tag.
        tag: Tag,
    },
    /// The command had no effect.
    Refused {
        /// The caller's tag.
        tag: Tag,
        /// The command, unchanged.
        command: Command,
        /// The reason.
        refusal: Refusal,
    },
}

/// Why a node is gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Why {
    /// It has said goodbye.
    Left,
    /// It does not answer.
    Silent {
        /// The node that got no answer.
        by: NodeId,
    },
    /// Another process has its place. It is up next.
    Restarted,
}

/// Why a command was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Refusal {
    /// A message, or a key with its value, does not fit into one datagram.
    #[error("{bytes} bytes exceed the limit of {max}")]
    TooLarge {
        /// The size in bytes.
        bytes: usize,
        /// The limit in bytes.
        max: usize,
    },
    /// The write would grow this node's state beyond its limit. Removed keys still count, since others must learn of them. A removal, or a value that is no
    /// longer than the one it replaces, is never rejected.
    #[error("this node publishes as much as it may")]
    Full,
    /// Too many messages are on their way to everybody. Retry when some have arrived.
    #[error("too many messages are on their way")]
    Busy,
    /// An address in the list is too long, or there are more than 32.
    #[error("at most 32 addresses of at most 260 bytes can be joined")]
    Addresses,
    /// This node has left, or another one uses its id.
    #[error("this node has left the group")]
    Gone,
}
