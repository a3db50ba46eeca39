use core::{fmt, num::ParseIntError, str::FromStr};

/// The id of a node. The driver maps it to an address.
///
/// ```
/// use quorate_machine::NodeId;
///
/// assert_eq!(NodeId(3).to_string(), "n3");
/// assert_eq!("n3".parse(), Ok(NodeId(3)));
/// assert_eq!("3".parse(), Ok(NodeId(3)));
/// ```
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct NodeId(pub u64);

/// The caller's correlation id for a command. Exactly one event carries it. Messages and records never
/// contain tags.
#[doc(alias = "RequestId")]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tag(pub u64);

/// Identifies a record that an [`Outbox`](crate::Outbox) has issued, until it is durable.
///
/// Tickets increase strictly. They have no meaning outside the instance that issued them, so messages and
/// records never contain them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

impl Ticket {
    /// Lower than every ticket that an outbox issues.
    pub const NONE: Self = Self(0);
}

// The opposite conversion is `NodeId(number)`. A `From<u64>` would break `NodeId::from(text.parse()?)`.
impl From<NodeId> for u64 {
    fn from(id: NodeId) -> Self {
        id.0
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0)
    }
}

impl FromStr for NodeId {
    type Err = ParseNodeIdError;

    fn from_str(text: &str) -> Result<Self, ParseNodeIdError> {
        text.strip_prefix('n').unwrap_or(text).parse().map(Self).map_err(ParseNodeIdError)
    }
}

/// The error when a string is not a valid [`NodeId`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid node id, expected a number such as `3` or `n3`: {0}")]
pub struct ParseNodeIdError(ParseIntError);

impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
