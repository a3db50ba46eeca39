//! Errors about the tokens of a ring.

use alloc::vec::Vec;

use crate::{node::Node, place::AddReason};

/// The node cannot be added with these tokens; the ring is unchanged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the node {:?} cannot be added at {} tokens: {reason}", .node.name(), .tokens.len())]
pub struct PlaceTokensError {
    /// The rejected node.
    pub node: Node,
    /// The rejected tokens.
    pub tokens: Vec<u64>,
    /// The reason.
    pub reason: PlaceTokensReason,
}

/// Why a node cannot be added with explicit tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PlaceTokensReason {
    /// The node itself is rejected, or there are too many tokens.
    #[error(transparent)]
    Node(AddReason),
    /// A ring that is compatible with another system cannot have explicit tokens.
    #[error("a ring that is compatible with another system cannot have explicit tokens")]
    Dialect,
    /// The list of tokens is empty.
    #[error("the list of tokens is empty")]
    None,
    /// A token occurs twice.
    #[error("{token} is listed twice")]
    Twice {
        /// The token.
        token: u64,
    },
}

/// The stored parts do not form a ring.
#[cfg(feature = "serde")]
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum InvalidRing {
    /// A ring with a dialect has explicit tokens.
    #[cfg(feature = "compat")]
    #[error("a ring with the tokens of another system cannot have given ones")]
    Dialect,
    /// An index with tokens has no node.
    #[error("there are tokens for {index}, which is not a node")]
    Unknown { index: crate::NodeIx },
    /// The tokens of a node are empty or not in order.
    #[error("the tokens of {name:?} are empty, or not in ascending order")]
    Unsorted { name: alloc::string::String },
    /// The nodes with explicit tokens are not in order.
    #[error("the nodes with given tokens are not in ascending order")]
    UnsortedNodes,
    /// There are too many tokens.
    #[error(transparent)]
    TooMany(#[from] crate::AddError),
}
