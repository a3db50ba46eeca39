use alloc::{sync::Arc, vec::Vec};
use core::fmt;

use bytes::Bytes;
use quorate_machine::NodeId;

use super::members::Members;
use crate::{Dot, DotRange, VClock, delivery::CausalMessage};

/// The sender of a message: a node and its incarnation. A node that has lost its disk starts a new
/// incarnation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Origin {
    /// The node's id.
    pub node: NodeId,
    /// The incarnation number, from 1; 0 if nothing has been received from the node yet.
    pub birth: u64,
}

/// The content of a message.
#[derive(Clone, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Content {
    /// A payload of the application.
    Payload(Bytes),
    /// A membership change that adds the node.
    Admit(NodeId),
    /// A membership change that removes the node.
    Remove(NodeId),
}

/// A broadcast message with its dot and its causal dependencies.
pub type Entry = CausalMessage<Origin, Content>;

/// Maximum encoded size of a clock's entry: three numbers.
pub(super) const CLOCK_ENTRY_BYTES: usize = 30;

pub(super) fn clock_bytes(clock: &VClock<Origin>) -> usize {
    10 + clock.len() * CLOCK_ENTRY_BYTES
}

/// An upper bound of the entry's encoded size.
pub(super) fn entry_bytes(entry: &Entry) -> usize {
    let content = match &entry.payload {
        Content::Payload(bytes) => bytes.len(),
        Content::Admit(_) | Content::Remove(_) => 10,
    };
    CLOCK_ENTRY_BYTES + clock_bytes(&entry.after) + 16 + content
}

/// A snapshot of the application's state at a consistent cut.
#[derive(Clone, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Snapshot {
    /// The messages that the state includes.
    pub cut: VClock<Origin>,
    /// The members at the cut.
    pub members: Members,
    /// The application's state.
    pub state: Bytes,
}

/// Splits the entries into batches of at most `bytes_max`, by the upper bound of their size. An entry that is
/// larger gets a batch of its own.
pub(super) fn batches(
    entries: impl IntoIterator<Item = Arc<Entry>>,
    bytes_max: usize,
) -> Vec<Vec<Arc<Entry>>> {
    let mut batches: Vec<Vec<Arc<Entry>>> = Vec::new();
    let mut budget = 0;
    for entry in entries {
        let bytes = entry_bytes(&entry);
        match batches.last_mut() {
            Some(batch) if bytes <= budget => {
                budget -= bytes;
                batch.push(entry);
            }
            Some(_) | None => {
                budget = bytes_max.saturating_sub(bytes);
                batches.push(Vec::from([entry]));
            }
        }
    }
    batches
}

/// The dot of the origin's latest event in the clock.
pub(super) fn latest(clock: &VClock<Origin>, origin: Origin) -> Option<Dot<Origin>> {
    Dot::new(origin, clock.get(&origin))
}

/// The first and the last dot of a range.
pub(super) fn bounds(range: DotRange<Origin>) -> (Dot<Origin>, Dot<Origin>) {
    let DotRange { actor, first, last } = range;
    (Dot { actor, counter: first }, Dot { actor, counter: last })
}

/// Lowers the origin's counter in the clock to at most `max`.
pub(super) fn limit(clock: &mut VClock<Origin>, origin: Origin, max: u64) {
    if clock.get(&origin) > max {
        clock.retain(|dot| *dot.actor != origin);
        clock.extend(Dot::new(origin, max));
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.node, self.birth)
    }
}

impl fmt::Debug for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
