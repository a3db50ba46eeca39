use bytes::Bytes;
use quorate_machine::Tag;

use crate::commit::Outcome;

/// A node's state in the transaction, in the order of progress. It is also the record in its log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum State {
    /// It has not voted yes.
    #[default]
    Initial,
    /// It has voted yes.
    Waiting,
    /// Pre-committed: it knows that all have voted yes.
    Prepared,
    /// It has committed.
    Committed,
    /// It has aborted.
    Aborted,
}

impl State {
    /// The outcome, if it is known.
    pub const fn outcome(self) -> Option<Outcome> {
        match self {
            Self::Committed => Some(Outcome::Commit),
            Self::Aborted => Some(Outcome::Abort),
            Self::Initial | Self::Waiting | Self::Prepared => None,
        }
    }
}

/// A message between nodes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Message {
    /// Phase 1: asks for a vote.
    Prepare(Bytes),
    /// The vote.
    Voted(bool),
    /// Phase 2, the pre-commit: all have voted yes.
    #[cfg_attr(feature = "serde", serde(rename = "Agreed"))]
    PreCommit,
    /// The acknowledgement of [`Message::PreCommit`].
    Noted,
    /// Phase 3, or the end of phase 1: the outcome.
    Finish(Outcome),
    /// Asks for the receiver's state.
    Ask {
        /// `true` if the sender is a survivor that terminates the transaction as the new coordinator, and
        /// `false` if it has restarted.
        takes_over: bool,
    },
    /// The response to [`Message::Ask`].
    Knows(State),
}

/// A command from the local caller.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Command {
    /// Begins the transaction. Only one node may do that.
    Begin(Bytes),
    /// Responds to [`Event::Prepare`].
    Vote(bool),
}

/// An event for the local caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// Prepare this payload, and respond with [`Command::Vote`]. If the node restarts in [`State::Initial`],
    /// roll back: no outcome may come.
    Prepare(Bytes),
    /// The transaction has ended on this node. This event comes again after a restart.
    Finish(Outcome),
    /// The command was received. It has no effect if it was not expected.
    Noted {
        /// The caller's tag.
        tag: Tag,
    },
}

impl Event {
    /// The tag of the command that this event responds to, if any.
    pub const fn tag(&self) -> Option<Tag> {
        match self {
            Self::Noted { tag } => Some(*tag),
            Self::Prepare(_) | Self::Finish(_) => None,
        }
    }
}
