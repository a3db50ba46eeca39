//! Authentication and encryption of datagrams. `docs/guide.md` specifies both formats:
//!
//! ```text
//! SipHash tag  | 1 | message
//! Poly1305 tag | 2 | nonce | encrypted message
//! ```
//!
//! Both tags depend on the secret, so it is needed, and can be rotated, with and without encryption.

use std::io;

use bytes::Bytes;
use chacha20poly1305::{AeadInOut as _, KeyInit as _, XChaCha20Poly1305};
use quorate_gossip::{Message, message::Update};
use quorate_wire::{Codec as _, Postcard};
use siphasher::sip128::SipHasher24;

use crate::{Config, address};

/// The maximum size of a message. A plaintext datagram then has 1,400 bytes, and passes through common
/// tunnels without fragmentation.
pub(crate) const MESSAGE_BYTES_MAX: usize = 1_400 - HEADER_BYTES;
/// The maximum size of an encrypted datagram.
pub(crate) const DATAGRAM_BYTES_MAX: usize = HEADER_BYTES + NONCE_BYTES + MESSAGE_BYTES_MAX;
/// The tag and the version.
const HEADER_BYTES: usize = TAG_BYTES + 1;
const TAG_BYTES: usize = 16;
/// Long enough that random nonces never repeat, although all members share a key.
const NONCE_BYTES: usize = 24;

/// The values of the version byte.
const PLAINTEXT: u8 = 1;
const ENCRYPTED: u8 = 2;

/// Reports that a datagram had the wrong secret or key. It is not authenticated, so it is only a hint. It has
/// its own version byte (0) and never gets a response.
pub(crate) const OTHER_SECRET: &[u8] = &[0; HEADER_BYTES];

type Tag = [u8; TAG_BYTES];

/// The secrets and keys of a member. It has no `Debug`, so that they cannot end up in a log.
pub(crate) struct Keyring {
    /// For sending.
    secret: Secret,
    cipher: Option<XChaCha20Poly1305>,
    /// For receiving. They include those for sending.
    accepted_secrets: Vec<Secret>,
    accepted_ciphers: Vec<XChaCha20Poly1305>,
    accepts_plaintext: bool,
}

/// The hash of a shared secret.
struct Secret([u8; 16]);

/// Why a datagram is ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DropReason {
    #[error("it is too short or too long")]
    Length,
    #[error("it has an unknown version or protocol")]
    Version,
    #[error("authentication failed: it has another secret, or is corrupt")]
    Tag,
    #[error("it is encrypted, and this member has no encryption key")]
    NoKey,
    #[error("decryption failed: it has another encryption key or secret, or is corrupt")]
    Key,
    #[error("it is not encrypted, and this member rejects plaintext")]
    Plaintext,
    #[error("it is authentic, but cannot be decoded")]
    Message,
    #[error("its sender reports that it has another secret or encryption key than this member")]
    OtherSecret,
}

impl Keyring {
    pub(crate) fn new(config: &Config) -> Self {
        let Config { secret, accepted, encryption, .. } = config;
        let cipher = |key: &[u8; 32]| XChaCha20Poly1305::new(key.into());
        Self {
            secret: Secret::new(secret),
            cipher: encryption.key.as_ref().map(cipher),
            accepted_secrets: [secret].into_iter().chain(accepted).map(|text| Secret::new(text)).collect(),
            accepted_ciphers: encryption.key.iter().chain(&encryption.accepted).map(cipher).collect(),
            accepts_plaintext: encryption.key.is_none() || encryption.accepts_plaintext,
        }
    }

    /// Builds a datagram in `buffer`, and returns it.
    pub(crate) fn seal<'a>(&self, message: &Message, buffer: &'a mut Vec<u8>) -> io::Result<&'a [u8]> {
        buffer.clear();
        buffer.resize(TAG_BYTES, 0);

        let tag: Tag = if let Some(cipher) = &self.cipher {
            let mut nonce = [0; NONCE_BYTES];
            getrandom::fill(&mut nonce)
                .map_err(|error| io::Error::other(format!("no random nonce: {error}")))?;
            buffer.push(ENCRYPTED);
            buffer.extend_from_slice(&nonce);
            let body = append(message, buffer)?;
            let tag = cipher.encrypt_inout_detached(&nonce.into(), &self.secret.0, body.into());
            tag.map_err(io::Error::other)?.into()
        } else {
            buffer.push(PLAINTEXT);
            append(message, buffer)?;
            self.secret.tag(&buffer[TAG_BYTES..]).to_le_bytes()
        };

        buffer[..TAG_BYTES].copy_from_slice(&tag);
        Ok(buffer)
    }

    /// Verifies and decodes a datagram. Allocates nothing before the tag is verified.
    pub(crate) fn open(&self, datagram: &[u8]) -> Result<Message, DropReason> {
        if datagram == OTHER_SECRET {
            return Err(DropReason::OtherSecret);
        }
        if datagram.len() > DATAGRAM_BYTES_MAX {
            return Err(DropReason::Length);
        }

        let (tag, rest) = datagram.split_first_chunk().ok_or(DropReason::Length)?;
        match rest {
            [PLAINTEXT, ..] => self.open_plaintext(tag, rest),
            [ENCRYPTED, body @ ..] => self.open_encrypted(tag, body),
            [] => Err(DropReason::Length),
            _ => Err(DropReason::Version),
        }
    }

    /// `signed` is the version and the message.
    fn open_plaintext(&self, tag: &Tag, signed: &[u8]) -> Result<Message, DropReason> {
        let message = &signed[1..];
        if message.len() > MESSAGE_BYTES_MAX {
            return Err(DropReason::Length);
        }

        let tag = u128::from_le_bytes(*tag);
        if !self.accepted_secrets.iter().any(|secret| secret.tag(signed) == tag) {
            return Err(DropReason::Tag);
        }
        if !self.accepts_plaintext {
            return Err(DropReason::Plaintext);
        }
        decode(message)
    }

    fn open_encrypted(&self, tag: &Tag, body: &[u8]) -> Result<Message, DropReason> {
        let (nonce, ciphertext) = body.split_first_chunk::<NONCE_BYTES>().ok_or(DropReason::Length)?;
        if self.accepted_ciphers.is_empty() {
            return Err(DropReason::NoKey);
        }

        let mut buffer = [0; MESSAGE_BYTES_MAX];
        let message = buffer.get_mut(..ciphertext.len()).ok_or(DropReason::Length)?;
        for cipher in &self.accepted_ciphers {
            for secret in &self.accepted_secrets {
                message.copy_from_slice(ciphertext);
                let result =
                    cipher.decrypt_inout_detached(nonce.into(), &secret.0, message.into(), tag.into());
                if result.is_ok() {
                    return decode(message);
                }
            }
        }
        Err(DropReason::Key)
    }
}

impl Secret {
    fn new(text: &str) -> Self {
        Self(SipHasher24::new_with_key(b"quorate-group/v1").hash(text.as_bytes()).as_bytes())
    }

    /// Returns the tag as an integer, because integers are compared in constant time.
    fn tag(&self, signed: &[u8]) -> u128 {
        u128::from_le_bytes(SipHasher24::new_with_key(&self.0).hash(signed).as_bytes())
    }
}

/// Encodes a message at the end of `buffer`, and returns that part.
fn append<'a>(message: &Message, buffer: &'a mut Vec<u8>) -> io::Result<&'a mut [u8]> {
    let start = buffer.len();
    Postcard::encode(message, buffer).map_err(io::Error::other)?;
    if buffer.len() - start > MESSAGE_BYTES_MAX {
        return Err(io::Error::other("the message is too long"));
    }
    Ok(&mut buffer[start..])
}

fn decode(bytes: &[u8]) -> Result<Message, DropReason> {
    let message: Message =
        Postcard::decode(&Bytes::copy_from_slice(bytes)).map_err(|_| DropReason::Message)?;
    let is_reachable = |update: &Update| address::parse(&update.address).is_some();
    let is_valid = is_reachable(&message.sender) && message.updates.iter().all(is_reachable);
    if is_valid { Ok(message) } else { Err(DropReason::Message) }
}

#[cfg(test)]
mod tests;
