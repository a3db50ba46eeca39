use alloc::vec::Vec;

use bytes::Bytes;
use quorate_machine::NodeId;

use crate::{
    claim::{Claim, sized, varint},
    tell::Errand,
};

/// A message between nodes. It fits into one datagram, if integers are encoded as varints, as `postcard` does.
///
/// A driver encodes and decodes it with the feature `serde`, and reads only `sender.node`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Message {
    /// What the sender says of itself. Whoever speaks is up.
    pub sender: Claim,
    /// A checksum of all nodes that the sender takes for alive, and of their versions.
    pub sum: u64,
    /// The content.
    pub body: Body,
    /// News about others.
    pub claims: Vec<Claim>,
}

/// The kinds of message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Body {
    /// Only news.
    News,
    /// Asks for [`Body::Pong`] with the same number.
    Ping(u64),
    /// The answer to a ping, or to [`Body::Relay`] if the target has answered.
    Pong(u64),
    /// Asks the receiver to ping `target`, because the sender gets no answer.
    Relay {
        /// The number for the answer.
        number: u64,
        /// Whom to ping.
        target: NodeId,
    },
    /// The answer to [`Body::Relay`] if the target has not answered. It shows that the sender of the request is reachable itself.
    Silent(u64),
    /// Asks for the nodes that the sender lacks, by comparing one checksum for each part of the table.
    Compare(Vec<u64>),
    /// The answer to [`Body::Compare`]. The nodes are in the message's claims.
    Compared {
        /// Whether to compare again for more.
        more: bool,
    },
    /// Asks for the keys that `node` has changed after version `after`.
    Want {
        /// Whose keys.
        node: NodeId,
        /// What the sender has.
        after: u64,
    },
    /// The answer to [`Body::Want`].
    Keys {
        /// Whose keys.
        node: NodeId,
        /// The process that has published them.
        life: u32,
        /// The changes are complete after this version.
        after: u64,
        /// The changes are complete up to this version.
        upto: u64,
        /// The changes, oldest first. Once tombstones have expired, they follow a range tombstone: an entry without key and value whose
        /// version, the watermark, is at most `after`. No change up to the watermark is current any more.
        entries: Vec<Entry>,
    },
    /// A message for all members. The receiver passes it on to its part of them.
    Tell {
        /// Which message, and for whom.
        errand: Errand,
        /// The message.
        message: Bytes,
    },
    /// The answer to [`Body::Tell`]: all members of that part have the message.
    Told(Errand),
}

/// One change of a published key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Entry {
    /// The version of the change.
    pub at: u64,
    /// The key.
    pub key: Bytes,
    /// The value; `None` if it was taken back.
    pub value: Option<Bytes>,
}

impl Message {
    /// An upper bound of the encoded size in bytes, for an encoding of integers as varints.
    pub fn bytes_bound(&self) -> usize {
        let claims: usize = self.claims.iter().map(Claim::bytes).sum();
        Self::overhead(&self.sender) + self.body.bytes_bound() + claims
    }

    /// What a message takes without its body and claims.
    pub(crate) fn overhead(sender: &Claim) -> usize {
        // The checksum, and the number of claims.
        sender.bytes() + 10 + 3
    }
}

impl Body {
    pub(crate) fn bytes_bound(&self) -> usize {
        1 + match self {
            Self::News => 0,
            Self::Compared { .. } => 1,
            Self::Ping(_) | Self::Pong(_) | Self::Silent(_) => 10,
            Self::Relay { .. } | Self::Want { .. } => 20,
            Self::Compare(sums) => 2 + sums.iter().map(|sum| varint(*sum)).sum::<usize>(),
            Self::Keys { entries, .. } => 38 + entries.iter().map(Entry::bytes).sum::<usize>(),
            Self::Tell { message, .. } => 45 + sized(message),
            Self::Told(_) => 45,
        }
    }
}

impl Entry {
    /// The encoded size in bytes.
    pub(crate) fn bytes(&self) -> usize {
        varint(self.at) + sized(&self.key) + 1 + self.value.as_ref().map_or(0, sized)
    }
}
