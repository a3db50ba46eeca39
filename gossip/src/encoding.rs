//! The bytes of a datagram: the label of the group, and then the message, both in postcard's format.

use alloc::vec::Vec;

use thiserror::Error;

use crate::message::{Message, varint};

/// Why a datagram is not a message of this group. Drop it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Error)]
#[non_exhaustive]
pub enum DecodeError {
    /// It has another label, or none.
    #[error("the datagram does not have the label of this group")]
    OtherGroup,
    /// It is not exactly one message.
    #[error("the datagram is not a gossip message")]
    Malformed,
}

impl Message {
    /// Encodes the message as a datagram of the group with this label.
    ///
    /// The label keeps two groups apart when one reuses an address of the other. It is not a secret, and authenticates
    /// nothing. An empty label takes no bytes, and is for transports that keep groups apart themselves.
    ///
    /// The label and its length precede the message, and do not count towards
    /// [`Config::message_bytes_max`](crate::Config::message_bytes_max).
    ///
    /// ```
    /// # use quorate_gossip::{Builder, Command, DecodeError, Effect, Message, NodeId, Seed, Stepper, Time};
    /// # let now = Time::ZERO;
    /// # let mut node = Stepper::new(Builder::lan(NodeId(2), "10.0.0.2:7946").start(Seed::random(), now).unwrap());
    /// # node.submit(now, Command::Join(vec!["10.0.0.1:7946".into()]));
    /// # node.poll(now);
    /// let Some(Effect::Send { message, .. }) = node.poll(now) else { panic!() };
    /// let datagram = message.to_bytes("shop-staging");
    /// assert_eq!(Message::from_bytes("shop-staging", &datagram), Ok(message));
    /// assert_eq!(Message::from_bytes("shop-production", &datagram), Err(DecodeError::OtherGroup));
    /// ```
    #[doc(alias("encode", "label", "cluster_id"))]
    #[allow(clippy::missing_panics_doc, reason = "a vector takes any string and any message")]
    pub fn to_bytes(&self, label: &str) -> Vec<u8> {
        let label_bytes = varint(label.len() as u64) + label.len();
        let mut datagram = Vec::with_capacity(label_bytes + self.bytes_bound());
        if !label.is_empty() {
            postcard::to_extend(label, &mut datagram).expect("a string can be encoded");
        }
        postcard::to_extend(self, &mut datagram).expect("a message can be encoded");
        datagram
    }

    /// Decodes a datagram that [`to_bytes`](Self::to_bytes) has encoded with the same label.
    ///
    /// # Errors
    /// If the datagram belongs to another group, or is not a message.
    #[doc(alias = "decode")]
    pub fn from_bytes(label: &str, datagram: &[u8]) -> Result<Self, DecodeError> {
        let message = strip_label(label, datagram).ok_or(DecodeError::OtherGroup)?;
        postcard::from_bytes_exact(message).map_err(|_| DecodeError::Malformed)
    }
}

/// The rest of a datagram that begins with this label.
fn strip_label<'a>(label: &str, datagram: &'a [u8]) -> Option<&'a [u8]> {
    if label.is_empty() {
        return Some(datagram);
    }

    let (found, rest) = postcard::take_from_bytes::<&str>(datagram).ok()?;
    if found == label { Some(rest) } else { None }
}
