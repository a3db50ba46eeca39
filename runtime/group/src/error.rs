use std::{
    fmt::{self, Debug, Formatter},
    io,
    net::SocketAddr,
};

use quorate_gossip::{ConfigError, Refusal};

/// Why a member cannot start, or why a command had no effect.
///
/// `{:?}` prints the message as well, so that a `main` that returns this error ends with a readable line.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// An address is not a host and a port.
    #[error("{address:?} is not an address: write it like 192.0.2.7:9301 or node7.example:9301")]
    Address {
        /// The address as it was given.
        address: String,
    },
    /// The member cannot listen there, for example because the address is in use.
    #[error("cannot listen on {address}: {source}")]
    Listen {
        /// The address.
        address: String,
        /// The system's error.
        source: io::Error,
    },
    /// The name in `gossip.address` is not known here.
    #[error("cannot find {address}, at which others should reach this member: {source}")]
    Unknown {
        /// The address.
        address: String,
        /// The system's error.
        source: io::Error,
    },
    /// The member listens on all addresses of this machine, and others cannot know which one to use.
    #[error("others cannot send to {address}: set `gossip.address` to one at which they reach this member")]
    Unspecified {
        /// The address.
        address: String,
    },
    /// `gossip.address` is an IPv6 address and the member listens on IPv4, or the other way round.
    #[error("cannot advertise {address} while listening on {listen}: the IP versions differ")]
    #[non_exhaustive]
    Family {
        /// The advertised address.
        address: String,
        /// Where the member listens.
        listen: SocketAddr,
    },
    /// A secret is empty, so that anybody could join.
    #[error("the group's secret is empty")]
    NoSecret,
    /// The settings do not fit together.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// Messages of `message_bytes_max` do not fit into a datagram.
    #[error("messages of {bytes} bytes do not fit into a datagram, which has room for {max}")]
    Datagram {
        /// The configured size.
        bytes: usize,
        /// The largest size.
        max: usize,
    },
    /// The command had no effect.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// Nobody has answered in time. The member goes on trying.
    #[error("no member has answered yet; is one running at these addresses?")]
    NobodyAnswered,
    /// Only groups with another secret have answered. The member goes on trying, in case that another address is right.
    #[error("a group with another secret has answered")]
    OtherSecret,
    /// The group has a member with this id already, so this one has ended.
    #[error("another process is a member with this id")]
    IdInUse,
}

impl Debug for Error {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}
