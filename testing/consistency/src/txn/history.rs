//! Transactions, their operations, and histories of them.

use alloc::vec::Vec;
use core::fmt;

use super::builder::Malformed;
use crate::index::{Idx, IndexVec, to_u32};

/// The id of a transaction in a history. Transactions are numbered in invocation order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TxnId(pub(crate) u32);

impl TxnId {
    /// The index in [`History::transactions`].
    pub const fn index(self) -> usize {
        self.0 as usize
    }
}

impl Idx for TxnId {
    #[inline]
    fn from_u32(index: u32) -> Self {
        Self(index)
    }

    #[inline]
    fn index(self) -> usize {
        self.0 as usize
    }
}

impl fmt::Display for TxnId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "T{}", self.0)
    }
}

/// How a transaction ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Status {
    /// It took effect as a whole.
    Committed,
    /// It certainly had no effect.
    Aborted,
    /// The outcome is unknown. If another transaction read its writes, it has committed.
    Unknown,
}

/// An operation on a list in a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ListOp<K, V> {
    /// Appends a value to the list with this key.
    Append(K, V),
    /// Reads the whole list with this key. Reads of transactions that did not commit are ignored.
    Read(K, Vec<V>),
}

/// An operation on a register in a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum RegisterOp<K, V> {
    /// Writes the register with this key.
    Write(K, V),
    /// Reads the register with this key; `None` is the initial value. Reads of transactions that did not
    /// commit are ignored.
    Read(K, Option<V>),
}

/// An operation in a transaction.
pub trait Operation {
    /// Whether both are the same operation. The results of reads do not count.
    fn asks_the_same(&self, other: &Self) -> bool;
}

impl<K: PartialEq, V: PartialEq> Operation for ListOp<K, V> {
    fn asks_the_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Append(..), Self::Append(..)) => self == other,
            (Self::Read(one, _), Self::Read(other, _)) => one == other,
            (Self::Append(..), Self::Read(..)) | (Self::Read(..), Self::Append(..)) => false,
        }
    }
}

impl<K: PartialEq, V: PartialEq> Operation for RegisterOp<K, V> {
    fn asks_the_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Write(..), Self::Write(..)) => self == other,
            (Self::Read(one, _), Self::Read(other, _)) => one == other,
            (Self::Write(..), Self::Read(..)) | (Self::Read(..), Self::Write(..)) => false,
        }
    }
}

/// An operation on one key.
pub trait OnKey<K> {
    /// The key.
    fn key(&self) -> &K;
}

impl<K, V> OnKey<K> for ListOp<K, V> {
    fn key(&self) -> &K {
        match self {
            Self::Append(key, _) | Self::Read(key, _) => key,
        }
    }
}

impl<K, V> OnKey<K> for RegisterOp<K, V> {
    fn key(&self) -> &K {
        match self {
            Self::Write(key, _) | Self::Read(key, _) => key,
        }
    }
}

/// The end of a transaction that did not end. It is later than all other events.
pub(super) const NEVER: u32 = u32::MAX;

/// A transaction: its process, its operations with their results, and its outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction<O> {
    /// The process. The transactions of one process form a session.
    pub process: u64,
    /// The operations in order.
    pub ops: Vec<O>,
    /// The outcome.
    pub status: Status,
    /// The index of its invocation among all events.
    pub(super) invoked: u32,
    /// The index of its completion, or [`NEVER`].
    pub(super) ended: u32,
}

impl<O> Transaction<O> {
    /// The index of its invocation among all invocations and completions.
    pub const fn invoked(&self) -> usize {
        self.invoked as usize
    }

    /// The index of its completion among all invocations and completions, if it completed.
    pub fn ended(&self) -> Option<usize> {
        (self.ended != NEVER).then_some(self.ended as usize)
    }
}

/// Transactions, ordered by invocation. Use a [`HistoryBuilder`](super::HistoryBuilder) to create a history,
/// or [`History::from_sessions`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct History<O> {
    pub(super) transactions: Vec<Transaction<O>>,
    /// The number of invocations and completions.
    pub(super) events: u32,
    pub(super) has_real_time: bool,
}

impl<O> History<O> {
    /// The largest number of transactions in a history.
    pub const TRANSACTIONS_MAX: usize = 1 << 28;

    /// All transactions, ordered by invocation.
    pub fn transactions(&self) -> &[Transaction<O>] {
        &self.transactions
    }

    /// The ids of all transactions, ordered by invocation.
    pub fn ids(&self) -> impl Iterator<Item = TxnId> + use<O> {
        (0..).map(TxnId).take(self.transactions.len())
    }

    /// The transaction with this id.
    pub fn get(&self, id: TxnId) -> Option<&Transaction<O>> {
        self.transactions.get(id.index())
    }

    /// The same transactions without their operations. A check that takes this outline is not generic over
    /// the operation type, so it is compiled only once.
    pub(super) fn outline(&self) -> History<()> {
        let outline = |txn: &Transaction<O>| Transaction {
            process: txn.process,
            ops: Vec::new(),
            status: txn.status,
            invoked: txn.invoked,
            ended: txn.ended,
        };
        let transactions = self.transactions.iter().map(outline).collect();
        History { transactions, events: self.events, has_real_time: self.has_real_time }
    }

    /// The transaction with an id of this history.
    pub(super) fn txn(&self, id: TxnId) -> &Transaction<O> {
        &self.transactions[id.index()]
    }

    /// The transactions with their ids.
    pub(super) fn enumerate(&self) -> impl Iterator<Item = (TxnId, &Transaction<O>)> {
        (0..).map(TxnId).zip(&self.transactions)
    }

    pub(super) fn is_aborted(&self, id: TxnId) -> bool {
        self.txn(id).status == Status::Aborted
    }

    /// For each transaction, whether the history records its commit.
    pub(super) fn certainly_committed(&self) -> IndexVec<TxnId, bool> {
        self.transactions.iter().map(|txn| txn.status == Status::Committed).collect()
    }

    /// Whether the history has a real-time order between transactions.
    pub const fn has_real_time(&self) -> bool {
        self.has_real_time
    }

    /// The same transactions without real time. Only the order within each session remains.
    #[must_use]
    pub fn without_real_time(mut self) -> Self {
        self.has_real_time = false;
        self
    }

    /// Creates a history of committed transactions. Each session is in order, and the order between sessions
    /// is unknown.
    ///
    /// # Errors
    /// If there are more than [`TRANSACTIONS_MAX`](Self::TRANSACTIONS_MAX).
    pub fn from_sessions(
        sessions: impl IntoIterator<Item = impl IntoIterator<Item = Vec<O>>>,
    ) -> Result<Self, Malformed> {
        let mut transactions = Vec::new();
        for (process, session) in (0..).zip(sessions) {
            for ops in session {
                if transactions.len() >= Self::TRANSACTIONS_MAX {
                    return Err(Malformed::TooLong);
                }

                let time = to_u32(transactions.len() * 2);
                transactions.push(Transaction {
                    process,
                    ops,
                    status: Status::Committed,
                    invoked: time,
                    ended: time + 1,
                });
            }
        }

        let events = to_u32(transactions.len() * 2);
        Ok(Self { transactions, events, has_real_time: false })
    }
}
