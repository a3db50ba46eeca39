use std::{collections::BTreeMap, net::SocketAddr};

use bytes::Bytes;
use quorate_gossip::Summary;

/// A live member in a [snapshot](crate::Member::snapshot).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct MemberState {
    /// Its advertised address.
    pub address: SocketAddr,
    /// Its published keys, with their values.
    pub keys: BTreeMap<Bytes, Bytes>,
}

/// A member's summary of its group, and its datagram counters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct View {
    /// The group.
    pub group: Summary,
    /// Counts of datagrams.
    pub datagrams: Datagrams,
}

/// Datagram counters since the member started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Datagrams {
    /// Sent.
    pub sent: u64,
    /// Not sent, because it was too long, or the operating system rejected it or had a full buffer. The
    /// protocol tolerates loss. This also counts what a member without encryption, or with a short secret, did not
    /// send beyond loopback.
    pub unsent: u64,
    /// Not sent, because the host name could not be resolved.
    pub unknown_host: u64,
    /// Received, authenticated and decoded.
    pub received: u64,
    /// Ignored: too short or too long.
    pub wrong_length: u64,
    /// Ignored: a different protocol version, or a different protocol altogether.
    pub wrong_version: u64,
    /// Ignored: authentication failed, because of a different secret or corruption.
    pub wrong_tag: u64,
    /// Ignored: authentic, but not decodable by this member.
    pub not_decoded: u64,
    /// Hints received that the other side has a different secret or encryption key.
    pub other_secret: u64,
    /// Ignored: encrypted with a key or secret that this member does not have, or corrupt.
    pub not_decrypted: u64,
    /// Ignored: authentic, but this member rejects plaintext.
    pub not_encrypted: u64,
}
