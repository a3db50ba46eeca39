use alloc::{sync::Arc, vec::Vec};

use bytes::Bytes;
use quorate_machine::NodeId;

use super::message::Delta;
use crate::{
    Few,
    clock::{Dot, Origin},
};

/// A record for the node's write-ahead log (WAL).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Record {
    /// The node starts a new incarnation, because its disk is empty or was rolled back. This also records a
    /// membership change, with the same origin as before.
    Born {
        /// The origin of its writes from now on.
        origin: Origin,
        /// The other members. Until all of them have responded, this node may lack writes that a majority has
        /// acknowledged.
        missing: Vec<NodeId>,
    },
    /// A local write. Its dot is the next one of this node's origin.
    Write {
        /// The key.
        key: Bytes,
        /// The new value; `None` deletes the key.
        value: Option<Bytes>,
        /// The writes that it replaces.
        replaces: Few<Dot>,
    },
    /// Changes received from another node.
    Learned {
        /// The other node.
        from: NodeId,
        /// Whether they are the response to a request of the running process.
        is_answer: bool,
        /// The changes.
        changes: Arc<Delta>,
    },
    /// Purges the tombstones of one origin, which all nodes have seen.
    Purged {
        /// The dot of the last tombstone to purge.
        upto: Dot,
    },
    /// Which further membership changes are safe. A node records it when a member has joined, and in a checkpoint
    /// during a change.
    Margin {
        /// The member that was added last, unless it is known to count towards read quorums.
        joining: Option<NodeId>,
        /// How many more members can be removed although they have not responded.
        removals: usize,
    },
}
