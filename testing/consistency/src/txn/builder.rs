//! Builds a history of transactions from invocations and completions.

use alloc::vec::Vec;

use thiserror::Error;

use super::history::{History, NEVER, Operation, Status, Transaction, TxnId};
use crate::history::{Process, Processes, Refused};

/// An event that contradicts the history so far. The builder is unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Malformed {
    /// A process runs only one transaction at a time.
    #[error("process {process} invokes a transaction while its transaction {open} is open")]
    DoubleInvoke {
        /// The process.
        process: u64,
        /// The open transaction.
        open: TxnId,
    },
    /// The process has no open transaction to complete.
    #[error("process {process} has no open transaction")]
    NotInvoked {
        /// The process.
        process: u64,
    },
    /// After a transaction with an unknown outcome, its process cannot be used again, because the transaction
    /// may still commit.
    #[error("process {process} continues after its transaction {crashed}, whose outcome is unknown")]
    ProcessCrashed {
        /// The process.
        process: u64,
        /// The transaction with the unknown outcome.
        crashed: TxnId,
    },
    /// A transaction completes with different operations than it was invoked with.
    #[error("transaction {txn} of process {process} completes with different operations than it began with")]
    OtherOperations {
        /// The process.
        process: u64,
        /// The transaction.
        txn: TxnId,
    },
    /// The history has more than [`History::TRANSACTIONS_MAX`] transactions.
    #[error("there are too many transactions")]
    TooLong,
}

/// Builds a [`History`] event by event.
#[derive(Clone, Debug)]
pub struct HistoryBuilder<O> {
    transactions: Vec<Transaction<O>>,
    processes: Processes,
    /// The number of invocations and completions so far, which is the time of the next one.
    events: u32,
}

impl<O> Default for HistoryBuilder<O> {
    fn default() -> Self {
        Self { transactions: Vec::new(), processes: Processes::default(), events: 0 }
    }
}

impl<O: Operation> HistoryBuilder<O> {
    /// An empty history.
    pub fn new() -> Self {
        Self::default()
    }

    /// Records that a process begins a transaction with these operations. The values of its reads are
    /// placeholders, which are replaced when it commits.
    ///
    /// # Errors
    /// If the process has an open transaction, if the outcome of its last one is
    /// [unknown](Malformed::ProcessCrashed), or if there are too many transactions. The builder is then
    /// unchanged, and the error returns the operations.
    pub fn invoke(&mut self, process: u64, ops: Vec<O>) -> Result<TxnId, Refused<Vec<O>, Malformed>> {
        let id = match self.next_txn(process) {
            Ok(id) => id,
            Err(why) => return Err(Refused { payload: ops, why }),
        };

        let invoked = self.next_time();
        self.transactions.push(Transaction { process, ops, status: Status::Unknown, invoked, ended: NEVER });
        self.processes.set(process, Process::Busy(id.0));
        Ok(id)
    }

    /// Appends an operation to the process's open transaction.
    ///
    /// # Errors
    /// If the process has no open transaction. The builder is then unchanged, and the error returns the
    /// operation.
    pub fn also(&mut self, process: u64, op: O) -> Result<TxnId, Refused<O, Malformed>> {
        let id = match self.open_txn(process) {
            Ok(id) => id,
            Err(why) => return Err(Refused { payload: op, why }),
        };
        self.transactions[id.index()].ops.push(op);
        Ok(id)
    }

    /// Records that the process's transaction committed. The operations must be those of the invocation, now
    /// with the results of the reads, and may be followed by more.
    ///
    /// # Errors
    /// If the process has no open transaction, or one with other operations. The builder is then unchanged,
    /// and the error returns the operations.
    pub fn ok(&mut self, process: u64, ops: Vec<O>) -> Result<TxnId, Refused<Vec<O>, Malformed>> {
        let id = match self.open_txn_with_ops(process, &ops) {
            Ok(id) => id,
            Err(why) => return Err(Refused { payload: ops, why }),
        };
        self.transactions[id.index()].ops = ops;
        self.end(process, id, Status::Committed);
        Ok(id)
    }

    /// Records that the process's transaction aborted.
    ///
    /// # Errors
    /// If the process has no open transaction. The builder is then unchanged.
    pub fn fail(&mut self, process: u64) -> Result<TxnId, Malformed> {
        let id = self.open_txn(process)?;
        self.end(process, id, Status::Aborted);
        Ok(id)
    }

    /// Records that the outcome of the process's transaction is unknown. The process cannot be used again.
    ///
    /// # Errors
    /// If the process has no open transaction. The builder is then unchanged.
    pub fn info(&mut self, process: u64) -> Result<TxnId, Malformed> {
        let id = self.open_txn(process)?;
        self.processes.set(process, Process::Crashed(id.0));
        Ok(id)
    }

    /// Returns the history. Transactions that are still open have an unknown outcome.
    pub fn finish(self) -> History<O> {
        History { transactions: self.transactions, events: self.events, has_real_time: true }
    }

    fn end(&mut self, process: u64, id: TxnId, status: Status) {
        let ended = self.next_time();
        let transaction = &mut self.transactions[id.index()];
        transaction.status = status;
        transaction.ended = ended;
        self.processes.set(process, Process::Idle);
    }

    fn next_time(&mut self) -> u32 {
        let now = self.events;
        self.events += 1;
        now
    }

    /// The number of the next transaction, if this process may begin one.
    fn next_txn(&self, process: u64) -> Result<TxnId, Malformed> {
        match self.processes.get(process) {
            Process::Busy(open) => return Err(Malformed::DoubleInvoke { process, open: TxnId(open) }),
            Process::Crashed(id) => return Err(Malformed::ProcessCrashed { process, crashed: TxnId(id) }),
            Process::Idle => {}
        }

        let id = u32::try_from(self.transactions.len()).unwrap_or(NEVER);
        if id as usize >= History::<O>::TRANSACTIONS_MAX {
            return Err(Malformed::TooLong);
        }
        Ok(TxnId(id))
    }

    /// The open transaction of this process, if it can have these operations.
    fn open_txn_with_ops(&self, process: u64, ops: &[O]) -> Result<TxnId, Malformed> {
        let id = self.open_txn(process)?;
        let invoked = &self.transactions[id.index()].ops;
        let is_same = invoked.iter().zip(ops).all(|(invoked, completed)| invoked.asks_the_same(completed));
        if !is_same || ops.len() < invoked.len() {
            return Err(Malformed::OtherOperations { process, txn: id });
        }
        Ok(id)
    }

    fn open_txn(&self, process: u64) -> Result<TxnId, Malformed> {
        match self.processes.get(process) {
            Process::Busy(open) => Ok(TxnId(open)),
            Process::Crashed(id) => Err(Malformed::ProcessCrashed { process, crashed: TxnId(id) }),
            Process::Idle => Err(Malformed::NotInvoked { process }),
        }
    }
}
