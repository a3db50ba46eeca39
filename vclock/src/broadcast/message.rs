use alloc::{sync::Arc, vec::Vec};

use super::entry::{Entry, Origin, Snapshot};
use crate::{DotRange, VClock};

/// A message between members.
#[derive(Clone, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Message {
    /// Broadcast messages, from their sender or from any other member that has them.
    Data {
        /// The messages, in any order.
        entries: Vec<Arc<Entry>>,
    },
    /// An anti-entropy digest: what the sender has delivered, and therefore has on disk.
    Digest {
        /// The sender's incarnation number.
        birth: u64,
        /// The clock of the messages that it has delivered.
        delivered: VClock<Origin>,
        /// Whether the sender asks for a digest in return, because the receiver seems to be behind.
        answer: bool,
        /// Messages that the sender lacks and requests from the receiver.
        want: Option<Want>,
    },
    /// A snapshot, because the receiver requested messages that the sender has dropped.
    Snapshot {
        /// The snapshot.
        snapshot: Arc<Snapshot>,
        /// Messages that the receiver's own snapshot includes and this one does not, and others that peers
        /// may still request from the receiver.
        entries: Vec<Arc<Entry>>,
    },
}

/// A repair request for messages that have been missing for a digest interval.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Want {
    /// The missing messages, by origin.
    pub ranges: Vec<DotRange<Origin>>,
    /// The cut of the requester's own snapshot. If the response is a snapshot, it must come with the messages
    /// in this cut that it does not include.
    pub cut: VClock<Origin>,
}
