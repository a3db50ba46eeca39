//! A datagram is a tag of 16 bytes, the version, and a message in postcard's format, which begins with the
//! sender's id.
//!
//! The tag is a MAC: the keyed SipHash-2-4 of all that follows it. Without the secret, a datagram can be
//! neither forged nor changed.
//!
//! The response to a datagram with a wrong tag is [`OTHER_SECRET`], so that a process with the wrong secret
//! can report why it cannot join.

use bytes::Bytes;
use quorate_gossip::{Claim, Message};
use quorate_wire::{Codec as _, Postcard};
use siphasher::sip128::SipHasher24;

use crate::address;

/// The maximum size of a datagram in bytes. It passes through common tunnels without fragmentation.
pub(crate) const DATAGRAM_BYTES_MAX: usize = 1_400;
/// The maximum size of the message in a datagram.
pub(crate) const MESSAGE_BYTES_MAX: usize = DATAGRAM_BYTES_MAX - TAG_BYTES - 1;
const TAG_BYTES: usize = 16;

/// Each incompatible change increments it.
const VERSION: u8 = 1;

/// Reports that a datagram had the wrong secret. It is not authenticated, so it is only a hint. It has its
/// own version byte (0) and never gets a response. Older members count it as a wrong version.
pub(crate) const OTHER_SECRET: &[u8] = &[0; TAG_BYTES + 1];

/// The key that signs and verifies datagrams.
pub(crate) struct Key(SipHasher24);

/// Why a datagram is ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DropReason {
    #[error("it is too short or too long")]
    Length,
    #[error("it has an unknown version or protocol")]
    Version,
    #[error("authentication failed: it has another secret, or is corrupt")]
    Tag,
    #[error("it is authentic, but cannot be decoded")]
    Message,
    #[error("its sender reports that it has another secret than this member")]
    OtherSecret,
}

impl Key {
    /// The key is the SipHash-2-4 of the secret's text in UTF-8, with 128 bits, under the key
    /// `quorate-group/v1`.
    pub(crate) fn new(secret: &str) -> Self {
        let derived = SipHasher24::new_with_key(b"quorate-group/v1").hash(secret.as_bytes());
        Self(SipHasher24::new_with_key(&derived.as_bytes()))
    }

    /// Replaces the content of `datagram`. Returns `false` if the message does not fit.
    pub(crate) fn seal(&self, message: &Message, datagram: &mut Vec<u8>) -> bool {
        datagram.clear();
        datagram.extend_from_slice(&[0; TAG_BYTES]);
        datagram.push(VERSION);
        if Postcard::encode(message, datagram).is_err() || datagram.len() > DATAGRAM_BYTES_MAX {
            return false;
        }
        let tag = self.tag(&datagram[TAG_BYTES..]);
        datagram[..TAG_BYTES].copy_from_slice(&tag.to_le_bytes());
        true
    }

    /// Verifies and decodes a datagram. Allocates nothing before the tag is verified.
    pub(crate) fn open(&self, datagram: &[u8]) -> Result<Message, DropReason> {
        if datagram == OTHER_SECRET {
            return Err(DropReason::OtherSecret);
        }
        let Some((tag, rest)) = datagram.split_first_chunk::<TAG_BYTES>() else {
            return Err(DropReason::Length);
        };
        let Some((version, message)) = rest.split_first() else { return Err(DropReason::Length) };
        if datagram.len() > DATAGRAM_BYTES_MAX {
            return Err(DropReason::Length);
        }
        if *version != VERSION {
            return Err(DropReason::Version);
        }
        if self.tag(rest) != u128::from_le_bytes(*tag) {
            return Err(DropReason::Tag);
        }
        let message: Message =
            Postcard::decode(&Bytes::copy_from_slice(message)).map_err(|_| DropReason::Message)?;
        let is_reachable = |claim: &Claim| address::parse(&claim.address).is_some();
        let is_valid = is_reachable(&message.sender) && message.claims.iter().all(is_reachable);
        if is_valid { Ok(message) } else { Err(DropReason::Message) }
    }

    /// Returns the tag as an integer, because integers are compared in constant time.
    fn tag(&self, rest: &[u8]) -> u128 {
        u128::from_le_bytes(self.0.hash(rest).as_bytes())
    }
}

#[cfg(test)]
mod tests;
