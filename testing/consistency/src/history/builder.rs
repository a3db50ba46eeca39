//! Builds a history from invocations and completions, and checks that each process has one operation at a
//! time.

use alloc::{collections::BTreeMap, vec::Vec};

use thiserror::Error;

use super::{Event, History, NEVER, OpId, Operation, Outcome, refused::Refused};
use crate::index::to_u32;

/// An event that contradicts the history so far. The builder is unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Malformed {
    /// A process has only one operation at a time.
    #[error("process {process} invokes an operation while its operation {open} is open")]
    DoubleInvoke {
        /// The process.
        process: u64,
        /// The open operation.
        open: OpId,
    },
    /// The process has no open operation to complete.
    #[error("process {process} has no open operation")]
    NotInvoked {
        /// The process.
        process: u64,
    },
    /// After an operation with an unknown outcome, its process cannot be used again, because the operation
    /// stays open.
    #[error("process {process} continues after its operation {crashed}, whose outcome is unknown")]
    ProcessCrashed {
        /// The process.
        process: u64,
        /// The operation with the unknown outcome.
        crashed: OpId,
    },
    /// An interval ends before it starts.
    #[error("interval {nth} ends before it begins")]
    Backwards {
        /// The index of the interval.
        nth: usize,
    },
    /// The history has more than [`History::OPERATIONS_MAX`] operations.
    #[error("there are too many operations")]
    TooLong,
}

/// The state of a process. The number is that of its open operation or transaction.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Process {
    Idle,
    Busy(u32),
    Crashed(u32),
}

/// The states of all processes. This checks the rules for histories of operations and of transactions.
#[derive(Clone, Debug, Default)]
pub(crate) struct Processes(BTreeMap<u64, Process>);

impl Processes {
    pub(crate) fn get(&self, process: u64) -> Process {
        self.0.get(&process).copied().unwrap_or(Process::Idle)
    }

    pub(crate) fn set(&mut self, process: u64, state: Process) {
        match state {
            Process::Idle => self.0.remove(&process),
            Process::Busy(_) | Process::Crashed(_) => self.0.insert(process, state),
        };
    }

    pub(crate) fn invoke(&mut self, process: u64, id: usize) -> Result<OpId, Malformed> {
        match self.get(process) {
            Process::Busy(open) => return Err(Malformed::DoubleInvoke { process, open: OpId(open) }),
            Process::Crashed(id) => return Err(Malformed::ProcessCrashed { process, crashed: OpId(id) }),
            Process::Idle => {}
        }
        if id >= History::<(), ()>::OPERATIONS_MAX {
            return Err(Malformed::TooLong);
        }

        let id = to_u32(id);
        self.set(process, Process::Busy(id));
        Ok(OpId(id))
    }

    pub(crate) fn end(&mut self, process: u64) -> Result<OpId, Malformed> {
        let id = self.open_operation(process)?;
        self.set(process, Process::Idle);
        Ok(id)
    }

    pub(crate) fn crash(&mut self, process: u64) -> Result<OpId, Malformed> {
        let id = self.open_operation(process)?;
        self.set(process, Process::Crashed(id.0));
        Ok(id)
    }

    fn open_operation(&self, process: u64) -> Result<OpId, Malformed> {
        match self.get(process) {
            Process::Busy(open) => Ok(OpId(open)),
            Process::Crashed(id) => Err(Malformed::ProcessCrashed { process, crashed: OpId(id) }),
            Process::Idle => Err(Malformed::NotInvoked { process }),
        }
    }
}

/// Builds a [`History`] event by event.
#[derive(Clone, Debug)]
pub struct HistoryBuilder<O, R> {
    operations: Vec<Operation<O, R>>,
    events: Vec<Event>,
    processes: Processes,
}

impl<O, R> Default for HistoryBuilder<O, R> {
    fn default() -> Self {
        Self { operations: Vec::new(), events: Vec::new(), processes: Processes::default() }
    }
}

impl<O, R> HistoryBuilder<O, R> {
    /// An empty history.
    pub fn new() -> Self {
        Self::default()
    }

    /// Records that a process invokes an operation.
    ///
    /// # Errors
    /// If the process has an open operation, if the outcome of its last one is
    /// [unknown](Malformed::ProcessCrashed), or if there are too many operations. The builder is then
    /// unchanged, and the error returns the operation.
    pub fn invoke(&mut self, process: u64, op: O) -> Result<OpId, Refused<O>> {
        let id = match self.processes.invoke(process, self.operations.len()) {
            Ok(id) => id,
            Err(why) => return Err(Refused { payload: op, why }),
        };

        // `finish` sets `called` and `returned`.
        self.operations.push(Operation {
            process,
            op,
            outcome: Outcome::Unknown,
            called: 0,
            returned: NEVER,
        });
        self.events.push(Event::Call(id));
        Ok(id)
    }

    /// Records that the process's operation completed with this result.
    ///
    /// # Errors
    /// If the process has no open operation. The builder is then unchanged, and the error returns the result.
    pub fn ok(&mut self, process: u64, ret: R) -> Result<OpId, Refused<R>> {
        let id = match self.processes.end(process) {
            Ok(id) => id,
            Err(why) => return Err(Refused { payload: ret, why }),
        };
        self.operations[id.index()].outcome = Outcome::Returned(ret);
        self.events.push(Event::Return(id));
        Ok(id)
    }

    /// Records that the process's operation certainly had no effect. For a compare-and-set that ran and found
    /// another value, use `ok` instead.
    ///
    /// # Errors
    /// If the process has no open operation. The builder is then unchanged.
    pub fn fail(&mut self, process: u64) -> Result<OpId, Malformed> {
        let id = self.processes.end(process)?;
        self.operations[id.index()].outcome = Outcome::Failed;
        Ok(id)
    }

    /// Records that the outcome of the process's operation is unknown, for example after a timeout. The
    /// process cannot be used again.
    ///
    /// # Errors
    /// If the process has no open operation. The builder is then unchanged.
    pub fn info(&mut self, process: u64) -> Result<OpId, Malformed> {
        self.processes.crash(process)
    }

    /// Returns the history. Operations that are still open have an unknown outcome.
    pub fn finish(self) -> History<O, R> {
        let Self { mut operations, events, .. } = self;
        let mut kept_events = Vec::with_capacity(events.len());
        for event in events {
            match event {
                // A failed operation has no events. It only remembers the index of the next one.
                Event::Call(id) if operations[id.index()].outcome_is_failed() => {
                    operations[id.index()].called = to_u32(kept_events.len());
                }
                Event::Call(_) | Event::Return(_) => kept_events.push(event),
            }
        }
        History::assemble(operations, kept_events)
    }
}

impl<O, R> Operation<O, R> {
    const fn outcome_is_failed(&self) -> bool {
        matches!(self.outcome, Outcome::Failed)
    }
}
