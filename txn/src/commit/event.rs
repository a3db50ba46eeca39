use alloc::vec::Vec;

use bytes::Bytes;
use quorate_machine::{NodeId, Tag};
use thiserror::Error;

use super::message::{Outcome, Txn, Vote};

/// A command from the local caller. Each ends in exactly one event with its tag.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Command {
    /// Begins a transaction, in which each of these nodes does its share. This node may be one of them. Ends in [`Event::Decided`];
    /// [`Config::vote_timeout`](super::Config::vote_timeout) says when.
    Begin {
        /// The participants, and what each is to do.
        shares: Vec<(NodeId, Bytes)>,
    },
    /// Answers [`Event::Prepare`].
    Vote {
        /// The transaction.
        txn: Txn,
        /// The answer.
        vote: Vote,
    },
    /// Answers [`Event::Finish`]: the outcome has been put into effect, and survives a crash.
    Done {
        /// The transaction.
        txn: Txn,
    },
}

/// An event for the local caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// Always the first event after a start. These are the transactions for which this node has voted yes, and which are not done here.
    /// Undo whatever else you have prepared: nobody will come back to it.
    Recovered {
        /// Each with this node's share.
        promised: Vec<(Txn, Bytes)>,
    },
    /// Prepare this share, and answer with [`Command::Vote`]. May come again after a crash.
    Prepare {
        /// The transaction.
        txn: Txn,
        /// What this node is to do.
        share: Bytes,
    },
    /// Put this outcome into effect, and answer with [`Command::Done`]. May come again after a crash.
    Finish {
        /// The transaction.
        txn: Txn,
        /// Whether to do the share or to undo its preparation.
        outcome: Outcome,
    },
    /// A transaction that this node has begun is decided.
    Decided {
        /// The caller's tag.
        tag: Tag,
        /// The transaction.
        txn: Txn,
        /// How it ends.
        outcome: Outcome,
    },
    /// A vote or an outcome is noted, but need not be on disk: after a crash, [`Event::Prepare`] or [`Event::Finish`] can come again.
    ///
    /// So remember which outcomes you have put into effect. You may forget one after a restart, if [`Event::Recovered`] does not list it, and once
    /// a transaction is committed for which you have voted yes after that [`Command::Done`].
    Noted {
        /// The caller's tag.
        tag: Tag,
    },
    /// The command had no effect.
    Refused {
        /// The caller's tag.
        tag: Tag,
        /// The command, unchanged.
        command: Command,
        /// The reason.
        refusal: Refusal,
    },
}

/// Why a command was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Error)]
#[non_exhaustive]
pub enum Refusal {
    /// There are no participants, or one is named twice.
    #[error("a transaction needs at least one participant, and each only once")]
    Participants,
    /// A share is too large.
    #[error("a share of {bytes} bytes exceeds the limit of {max}")]
    TooLarge {
        /// The size in bytes.
        bytes: usize,
        /// The limit in bytes.
        max: usize,
    },
    /// Too many transactions are open. Retry when some have ended.
    #[error("too many transactions are open")]
    Busy,
    /// This node does not wait for that answer: it has one, the transaction has ended, or there is none.
    ///
    /// That is no reason to undo a share if an earlier vote of yes was noted, or if [`Event::Recovered`] has listed it: wait for
    /// [`Event::Finish`].
    #[error("nobody waits for that answer")]
    NotAsked,
}
