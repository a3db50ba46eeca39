//! Session tokens, which a client carries from node to node.
//!
//! A node that is behind a token does a linearizable read instead of waiting until it has caught up. So there
//! is no queue of waiting reads, and an invalid token cannot block a read.

use core::{fmt, str::FromStr};

use quorate_raft::Index;
use thiserror::Error;

/// A session token: how much of the replicated state a client has seen. With it, the client can read locally
/// on any node, and still gets read-your-writes and monotonic reads
/// ([`Replica::state_with`](crate::Replica::state_with)).
///
/// Take it from the node that has replied, after the reply. `Seen::default()` is the token of a new client.
///
/// Its text form is a short alphanumeric string that fits into a cookie, a header or a URL, and stays valid
/// in later releases. Clients should treat it as opaque.
///
/// ```
/// use quorate_replica::Seen;
///
/// let seen: Seen = "s1f".parse()?;
/// assert_eq!(seen.merge(Seen::default()).to_string(), "s1f");
/// assert!("1f".parse::<Seen>().is_err());
/// # Ok::<(), quorate_replica::SeenError>(())
/// ```
#[doc(alias("SessionToken", "read-your-writes"))]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Seen(pub(crate) Index);

impl Seen {
    /// A token that covers both.
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        Self(self.0.max(other.0))
    }
}

impl fmt::Display for Seen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s{:x}", self.0.0)
    }
}

/// The error when a string is not a valid [`Seen`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("invalid session token: expected the letter s and a hexadecimal number, such as s1f")]
pub struct SeenError;

impl FromStr for Seen {
    type Err = SeenError;

    fn from_str(text: &str) -> Result<Self, SeenError> {
        let digits = text.strip_prefix('s').ok_or(SeenError)?;
        if !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
            return Err(SeenError); // the parser below would accept a sign
        }
        u64::from_str_radix(digits, 16).map(|index| Self(Index(index))).map_err(|_| SeenError)
    }
}
