use alloc::{boxed::Box, sync::Arc};

use bytes::Bytes;

use super::keys::total_size;
use crate::{
    Few,
    clock::{Clock, Dot},
};

/// The bytes that a delta is charged in addition to its clocks and keys.
const DELTA_OVERHEAD: usize = 256;

/// A message between nodes. Its clocks describe only what the sender has on disk.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Message {
    /// Pushes the sender's new writes to a replica, or its clock for a read repair.
    Tell(Arc<Delta>),
    /// Acknowledges writes.
    Have {
        /// The writes that the sender has on disk.
        seen: Clock,
    },
    /// Requests the receiver's clock, for anti-entropy or a quorum read, or writes that the sender lacks.
    Ask {
        /// The writes that the sender has on disk.
        seen: Clock,
        /// The end of the last chunk received, if the response did not fit into one message. In a request for
        /// a gap, its first write.
        after: Option<Box<Clock>>,
        /// The number of the request. Its highest bits say what is requested.
        round: u64,
    },
    /// The response to [`Message::Ask`].
    Answer {
        /// The `round` of the request. If that was for a gap, it describes the response instead.
        round: u64,
        /// Whether the sender has all writes that it ever acknowledged. If not, its response does not count
        /// towards a read quorum.
        vouches: bool,
        /// What the requester lacks, or no keys if it has requested only the clock.
        changes: Arc<Delta>,
    },
}

/// A delta: the keys that changed between two states of the sender, with their versions in the later state.
///
/// It is large, so messages and records share it through an [`Arc`], which is not part of their encoding.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename = "Changes"))]
pub struct Delta {
    /// The base state, which the receiver must include. `None` for a full state transfer.
    pub since: Option<Clock>,
    /// The sender's later state.
    pub seen: Clock,
    /// Set if the changes do not fit into one message, or if this is a full state and the sender has purged
    /// tombstones. The receiver collects all chunks before it applies them.
    pub part: Option<Box<Chunk>>,
    /// The keys.
    pub keys: Few<Change>,
}

/// Marks one chunk of a delta that takes several messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename = "Part"))]
pub struct Chunk {
    /// The end of this chunk, where the next one begins. `None` for the last chunk.
    pub upto: Option<Clock>,
    /// The tombstones that the sender has purged. If this changes after the first chunk, the transfer
    /// restarts, because the sender no longer knows which of the transferred keys it has deleted since.
    pub purged: Clock,
}

impl Delta {
    /// A delta without keys, whose base state is the sender's whole state.
    pub(crate) fn clock_only(seen: Clock) -> Arc<Self> {
        Arc::new(Self { since: Some(seen.clone()), seen, ..Self::default() })
    }

    /// The approximate size in memory.
    pub(crate) fn bytes(&self) -> usize {
        let origins = self.seen.len() + self.since.as_ref().map_or(0, Clock::len);
        let keys: usize = self.keys.iter().map(|change| total_size(&change.key, &change.versions)).sum();
        size_of::<Dot>() * origins + DELTA_OVERHEAD + keys
    }

    /// Where the next chunk begins, if there is one.
    pub(crate) fn upto(&self) -> Option<&Clock> {
        self.part.as_ref()?.upto.as_ref()
    }
}

/// The sender's state of one key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Change {
    /// The key.
    pub key: Bytes,
    /// All current versions, sorted by dot.
    pub versions: Versions,
}

/// The versions of a key.
pub type Versions = Few<Version>;

/// A value of a key, or a tombstone.
#[doc(alias("sibling", "tombstone"))]
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Version {
    /// The id of the write.
    pub dot: Dot,
    /// The value; `None` for a tombstone.
    pub value: Option<Bytes>,
}

#[cfg(test)]
mod tests {
    use quorate_machine::NodeId;

    use super::{Clock, DELTA_OVERHEAD, Delta, Dot};
    use crate::{Origin, store::inbox::Report};

    /// With thousands of origins, the clocks take more memory than the keys.
    #[test]
    fn deltas_and_reports_are_charged_for_the_origins_of_both_their_clocks() {
        let mut clock = Clock::default();
        for life in 0..3 {
            clock.set(Origin { node: NodeId(1), life }, 1);
        }
        let both_clocks = 2 * 3 * size_of::<Dot>();

        assert_eq!(Delta::clock_only(clock.clone()).bytes(), DELTA_OVERHEAD + both_clocks);

        let report = Report { counted: Some(clock.clone()), ..Report::new(clock) };
        assert_eq!(report.bytes(), size_of::<Report>() + both_clocks);
    }
}
