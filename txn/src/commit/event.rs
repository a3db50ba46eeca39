use alloc::vec::Vec;

use bytes::Bytes;
use quorate_machine::{NodeId, Tag};
use thiserror::Error;

use super::message::{Outcome, Txn, Vote};

/// A command from the local caller. Each ends in exactly one event with its tag.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Command {
    /// Begins a transaction with these participants, which may include this node. It ends in
    /// [`Event::Decided`]; see [`Config::vote_timeout`](super::Config::vote_timeout) for how long that can
    /// take.
    Begin {
        /// The participants, each with the payload for its branch.
        #[doc(alias = "payloads")]
        shares: Vec<(NodeId, Bytes)>,
    },
    /// Responds to [`Event::Prepare`].
    Vote {
        /// The transaction.
        txn: Txn,
        /// The vote.
        vote: Vote,
    },
    /// Responds to [`Event::Finish`]: the outcome has been applied durably.
    #[doc(alias = "ack")]
    Done {
        /// The transaction.
        txn: Txn,
    },
    /// Stops waiting for a participant that has lost its disk, and so never returns under this id. It ends in
    /// [`Event::Noted`]. Transactions that lack the participant's vote are aborted, and commits count as
    /// acknowledged by it. Without this command its transactions stay open, and other nodes have to remember the
    /// later ones.
    ///
    /// If the lost node was a transaction's only participant, it may have committed what is now reported as
    /// aborted. If the data of its application has survived, look up the outcome there.
    ///
    /// It affects only open transactions, so first stop beginning new ones with that node.
    ///
    /// Submit it on every node that coordinates transactions. Submit it again after
    /// [`Config::vote_timeout`](super::Config::vote_timeout), for the transactions that were being decided,
    /// and after a restart or failover of this node. **Never name a node that can return**: it could abort what
    /// the others commit.
    #[doc(alias("heuristic", "forget_participant", "give_up_on"))]
    GiveUpOn {
        /// The lost participant.
        node: NodeId,
    },
    /// Forgets the ended transactions of a coordinator, if enough have accumulated. It ends in [`Event::Noted`].
    /// Every message of the coordinator does this too, so you need the command only before a long idle period.
    /// It leaves the last few transactions, unless [`Config::forget_at_once`](super::Config::forget_at_once) is set.
    Forget {
        /// The coordinator.
        node: NodeId,
        /// A value that [`Commit::oldest`](super::Commit::oldest) has returned on that node, with the WAL that this
        /// node has met. With a higher one, participants can reach different outcomes.
        below: u64,
    },
    /// Creates the write-ahead log (WAL) of a new node, with a random id. It ends in [`Event::Noted`] once that is durable.
    /// A node that has a WAL rejects it.
    ///
    /// **Submit it only if an operator has said that this node id has never run**, and never just because the WAL is empty.
    /// The node would have forgotten its votes, so [`Event::Recovered`] would make you roll back what others commit.
    #[doc(alias("init", "format", "bootstrap"))]
    CreateWal,
}

/// An event for the local caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The first event after a start, unless the WAL is [empty](Self::EmptyWal). It lists the transactions for which this
    /// node has voted yes, and which it has not finished.
    ///
    /// Roll back everything else that you have prepared, since no outcome will come for it.
    Recovered {
        /// The prepared transactions, each with this node's payload.
        promised: Vec<(Txn, Bytes)>,
    },
    /// The first event after a start with an empty write-ahead log (WAL). The node ignores messages, and rejects commands.
    ///
    /// If the node is new, submit [`Command::CreateWal`], and [`Recovered`](Self::Recovered) follows. Otherwise stop with an
    /// error, and keep what you have prepared: the path of the WAL is wrong, or its disk is lost.
    EmptyWal,
    /// A participant ignores this node's transactions, because it has met another WAL under the same node id. This comes at
    /// most once per start. Transactions with that participant abort, or get no outcome if it is their only one.
    ///
    /// Restart with the WAL that the participant knows. If that is lost, this node needs a new id, and the transactions of the
    /// lost WAL stay in doubt.
    WalRejected {
        /// The participant.
        by: NodeId,
    },
    /// Phase 1: prepare this branch, and respond with [`Command::Vote`]. It may come again after a crash.
    Prepare {
        /// The transaction.
        txn: Txn,
        /// The payload for this node.
        share: Bytes,
    },
    /// Phase 2: apply this outcome, and respond with [`Command::Done`]. It may come again after a crash.
    #[doc(alias = "rollback")]
    Finish {
        /// The transaction.
        txn: Txn,
        /// Whether to commit the branch or to roll it back.
        outcome: Outcome,
    },
    /// A transaction that this node coordinates is decided.
    Decided {
        /// The caller's tag.
        tag: Tag,
        /// The transaction.
        txn: Txn,
        /// The decision.
        outcome: Outcome,
    },
    /// A command other than `Begin` was accepted, but may not be durable: after a crash, [`Event::Prepare`] or
    /// [`Event::Finish`] can come again.
    ///
    /// So remember which outcomes you have applied. You may forget one if [`Event::Recovered`] does not list
    /// it after a restart, or once a transaction has committed for which you voted yes after that
    /// [`Command::Done`].
    Noted {
        /// The caller's tag.
        tag: Tag,
    },
    /// The command was rejected and had no effect.
    Refused {
        /// The caller's tag.
        tag: Tag,
        /// The command, unchanged.
        command: Command,
        /// The reason.
        refusal: Refusal,
    },
}

impl Event {
    /// The tag of the command that this event responds to, if any.
    pub const fn tag(&self) -> Option<Tag> {
        match self {
            Self::Decided { tag, .. } | Self::Noted { tag } | Self::Refused { tag, .. } => Some(*tag),
            Self::Recovered { .. }
            | Self::EmptyWal
            | Self::WalRejected { .. }
            | Self::Prepare { .. }
            | Self::Finish { .. } => None,
        }
    }
}

/// Why a command was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Error)]
#[non_exhaustive]
#[doc(alias = "Rejection")]
pub enum Refusal {
    /// There are no participants, or one is named twice.
    #[error("a transaction needs at least one participant, and no duplicates")]
    Participants,
    /// A participant's payload is too large.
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
    /// This node does not expect that response: it already has one, or the transaction has ended or is
    /// unknown.
    ///
    /// Do not roll back the branch because of this if an earlier vote of yes was accepted, or if
    /// [`Event::Recovered`] has listed it. Wait for [`Event::Finish`].
    #[error("the transaction is not waiting for this response")]
    NotAsked,
    /// [`Command::GiveUpOn`] names this node, which is not lost.
    #[error("a node cannot give up on itself")]
    OwnId,
    /// The node has started with an [empty WAL](Event::EmptyWal).
    #[error("the WAL is empty; correct its path, or submit `CreateWal` if this node id has never run")]
    EmptyWal,
    /// [`Command::CreateWal`] was submitted to a node that has a WAL.
    #[error("the node has a WAL already; submit `CreateWal` only at its first start")]
    WalExists,
}
