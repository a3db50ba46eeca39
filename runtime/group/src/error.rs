use std::{
    fmt::{self, Debug, Formatter},
    io,
    net::SocketAddr,
};

use quorate_gossip::{ConfigError, Refusal};

use crate::protection::SECRET_BYTES_MIN;

/// Why a member cannot start, or why a command had no effect.
///
/// `{:?}` prints the message too, so that a `main` that returns this error prints a readable line.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// An address is not a host and a port.
    #[error("{address:?} is not an address: write it like 192.0.2.7:9301 or node7.example:9301")]
    Address {
        /// The address as it was given.
        address: String,
    },
    /// The socket cannot be bound, for example because the address is in use.
    #[error("cannot listen on {address}: {source}")]
    Listen {
        /// The address.
        address: String,
        /// The system's error.
        source: io::Error,
    },
    /// The host name in `gossip.address` cannot be resolved.
    #[error("cannot resolve the advertised address {address}: {source}")]
    Unknown {
        /// The address.
        address: String,
        /// The system's error.
        source: io::Error,
    },
    /// The advertised address is a wildcard address such as `0.0.0.0`, or has port 0.
    #[error(
        "others cannot send to {address}: set `gossip.address`, or `advertise` in a file, to one at which they reach \
         this member"
    )]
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
        /// The listen address.
        listen: SocketAddr,
    },
    /// A secret is empty, which would let anyone join.
    #[error("the group's secret is empty")]
    NoSecret,
    /// The configuration file has a secret or a key, instead of the path of its file.
    #[error(
        "a configuration file must not have `{field}`, because its errors can quote it: move each value into a file of \
         its own, and give the path in `{replacement}`"
    )]
    #[non_exhaustive]
    SecretInConfigFile {
        /// The field that has it.
        field: &'static str,
        /// The field to use instead.
        replacement: &'static str,
    },
    /// A member that does not [encrypt](crate::Config::encrypt) would listen on, advertise or send to an address
    /// beyond loopback.
    #[error(
        "{address} is not a loopback address, so the group must be encrypted: call `Config::encrypt`, or set `key_file` \
         in a configuration file"
    )]
    #[non_exhaustive]
    NoEncryption {
        /// The address.
        address: SocketAddr,
    },
    /// A member would use an address beyond loopback, and its secret, or one that it accepts, has fewer than 16 bytes.
    #[error(
        "{address} is not a loopback address, so each secret must have at least {SECRET_BYTES_MIN} bytes: create one \
         with `openssl rand -hex 32`"
    )]
    #[non_exhaustive]
    ShortSecret {
        /// The address.
        address: SocketAddr,
    },
    /// `gossip.id` differs from the id that the [`Config`](crate::Config) was created with.
    #[error("`gossip.id` is {found}, but this is member {id}: change only the other fields of `gossip`")]
    #[non_exhaustive]
    GossipId {
        /// The member that is to be started.
        id: u64,
        /// The id in `gossip`.
        found: u64,
    },
    /// The gossip settings are invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// Messages of `message_bytes_max` do not fit into a datagram.
    #[error("messages of {bytes} bytes do not fit into a datagram, which holds at most {max}")]
    Datagram {
        /// The configured size.
        bytes: usize,
        /// The largest size.
        max: usize,
    },
    /// The command was rejected and had no effect.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// No member has responded in time. This member keeps trying.
    #[error("no member has answered yet; is one running at these addresses?")]
    NobodyAnswered,
    /// Only groups with a different secret or encryption key have responded, or only one side encrypts. This
    /// member keeps trying, in case another address is right.
    #[error("a group with another secret or encryption key has answered")]
    OtherSecret,
    /// The group already has a member with this id, so this one has stopped.
    #[error("another process is a member with this id")]
    IdInUse,
}

impl Debug for Error {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}
