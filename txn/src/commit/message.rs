use alloc::vec::Vec;
use core::{fmt, str::FromStr};

use bytes::Bytes;
use quorate_machine::NodeId;

use crate::id::{self, ParseIdError};

/// The id of a transaction. It is never reused, not even after a crash.
///
/// ```
/// use quorate_txn::{NodeId, commit::Txn};
///
/// let txn = Txn { node: NodeId(1), number: 7 };
/// assert_eq!(txn.to_string(), "n1-7");
/// assert_eq!("n1-7".parse(), Ok(txn));
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Txn {
    /// The node that coordinates it.
    pub node: NodeId,
    /// Its number there. Later ones are higher.
    pub number: u64,
}

impl fmt::Display for Txn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.node, self.number)
    }
}

impl FromStr for Txn {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        let (node, number) = id::split(text).ok_or(ParseIdError::TXN)?;
        Ok(Self { node: node.parse().map_err(|_| ParseIdError::TXN)?, number })
    }
}

/// How a transaction ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Outcome {
    /// Every participant does its share.
    Commit,
    /// Nobody does anything.
    Abort,
}

/// What a participant says to its share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Vote {
    /// It can be done, also after a crash, until the outcome is known.
    Yes,
    /// It cannot be done.
    No,
    /// There is nothing to do, whatever the outcome.
    ReadOnly,
}

/// A message between nodes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Message {
    /// The receiver may forget the transactions that the sender coordinates and that have lower numbers. They
    /// are over everywhere or, [without cooperative termination](super::Commit::disable_cooperative_termination),
    /// on the receiver.
    pub oldest: u64,
    /// Which transaction it is about.
    pub txn: Txn,
    /// The content.
    pub body: Body,
}

/// The kinds of message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Body {
    /// Phase 1: asks for a vote.
    Prepare {
        /// What the receiver is to do.
        share: Bytes,
        /// The nodes that the receiver may ask for the outcome: the other participants, or only the
        /// coordinator. If there are none, the receiver decides alone.
        others: Vec<NodeId>,
    },
    /// The answer to [`Body::Prepare`].
    Voted(Vote),
    /// Phase 2: the outcome.
    Finish(Outcome),
    /// The answer to [`Body::Finish`] with a commit: the share is done, and the receiver may forget it.
    Finished,
    /// A participant that has voted yes asks for the outcome.
    Ask,
    /// The coordinator asks the only participant for its decision, which is an abort if it has not decided yet.
    Withdraw,
}
