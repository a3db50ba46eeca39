//! Histories of operations on an object.

mod builder;
mod refused;

use alloc::vec::Vec;
use core::fmt;

pub(crate) use self::builder::{Process, Processes};
pub use self::{
    builder::{HistoryBuilder, Malformed},
    refused::Refused,
};

/// The id of an operation in a history. Operations are numbered in invocation order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OpId(pub(crate) u32);

impl OpId {
    /// The index in [`History::operations`].
    pub const fn index(self) -> usize {
        self.0 as usize
    }
}

impl fmt::Display for OpId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.0)
    }
}

/// How an operation ended.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Outcome<R> {
    /// It was executed, with this result.
    Returned(R),
    /// It certainly had no effect.
    Failed,
    /// The outcome is unknown. The operation may take effect at any time after its invocation, or never. Such
    /// operations are called pending.
    Unknown,
}

/// An operation: its process, its time, and its outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation<O, R> {
    /// The process that invoked it.
    pub process: u64,
    /// The operation.
    pub op: O,
    /// The outcome.
    pub outcome: Outcome<R>,
    /// The index of its invocation among the events.
    pub(crate) called: u32,
    /// The index of its return among the events, or [`NEVER`].
    pub(crate) returned: u32,
}

/// The return of an operation that never returned. It is later than all other events.
pub(crate) const NEVER: u32 = u32::MAX;

impl<O, R> Operation<O, R> {
    /// The index of its invocation in the history's events. For an operation that [failed](Outcome::Failed),
    /// it is the index of the next event.
    pub const fn called(&self) -> usize {
        self.called as usize
    }

    /// The index of its return in the history's events.
    pub fn returned(&self) -> Option<usize> {
        (self.returned != NEVER).then_some(self.returned as usize)
    }

    /// The result, if it returned.
    pub const fn ret(&self) -> Option<&R> {
        match &self.outcome {
            Outcome::Returned(ret) => Some(ret),
            Outcome::Failed | Outcome::Unknown => None,
        }
    }
}

/// The invocation or return of an operation. Failed operations have no events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// It was invoked.
    Call(OpId),
    /// It returned.
    Return(OpId),
}

/// The history of an object: a total order of its clients' invocations and returns.
///
/// This order defines real time: an operation precedes another if it returned before the other was invoked
/// (Herlihy and Wing, *Linearizability*, §2). Create a history with a [`HistoryBuilder`], or from
/// [intervals](History::from_intervals) measured by one clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct History<O, R> {
    pub(crate) operations: Vec<Operation<O, R>>,
    pub(crate) events: Vec<Event>,
}

/// An operation with its times on one clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Interval<O, R> {
    /// The process that invoked it.
    pub process: u64,
    /// The operation.
    pub op: O,
    /// The time of the invocation, in any unit.
    pub called: u64,
    /// The time of the return and the result; `None` if the outcome is unknown.
    pub returned: Option<(u64, R)>,
}

impl<O, R> History<O, R> {
    /// The largest number of operations in a history.
    pub const OPERATIONS_MAX: usize = 1 << 30;

    /// All operations, ordered by invocation.
    pub fn operations(&self) -> &[Operation<O, R>] {
        &self.operations
    }

    /// The operation with this number.
    pub fn get(&self, id: OpId) -> Option<&Operation<O, R>> {
        self.operations.get(id.index())
    }

    /// The invocations and returns in order. Failed operations are omitted, and pending ones have only an
    /// invocation.
    pub fn events(&self) -> &[Event] {
        &self.events
    }

    /// Builds a history from operations that were timed by one clock. The intervals are closed, so two
    /// operations that touch at one instant are concurrent.
    ///
    /// Timestamps from different hosts are not suitable, unless you widen each interval by the clock error.
    ///
    /// # Errors
    /// If an interval ends before it starts, or there are more than [`OPERATIONS_MAX`](Self::OPERATIONS_MAX)
    /// operations.
    pub fn from_intervals(intervals: impl IntoIterator<Item = Interval<O, R>>) -> Result<Self, Malformed> {
        // Each operation, after the times of its invocation and its return.
        let mut timed = Vec::new();
        for (nth, interval) in intervals.into_iter().enumerate() {
            if nth >= Self::OPERATIONS_MAX {
                return Err(Malformed::TooLong);
            }

            let Interval { process, op, called, returned } = interval;
            let (ended, outcome) = match returned {
                Some((ended, _)) if ended < called => return Err(Malformed::Backwards { nth }),
                Some((ended, ret)) => (Some(ended), Outcome::Returned(ret)),
                None => (None, Outcome::Unknown),
            };
            timed.push((called, ended, Operation { process, op, outcome, called: 0, returned: NEVER }));
        }
        timed.sort_by_key(|(called, ..)| *called);

        // An endpoint is `(time, is_return, id)`. At equal times, invocations come first,
        // so that intervals that touch are concurrent.
        let mut endpoints = Vec::with_capacity(timed.len() * 2);
        for (id, (called, ended, _)) in (0..).zip(&timed) {
            endpoints.push((*called, false, id));
            endpoints.extend(ended.map(|time| (time, true, id)));
        }
        endpoints.sort_unstable();

        let event = |(_, is_return, id): &(u64, bool, u32)| {
            if *is_return { Event::Return(OpId(*id)) } else { Event::Call(OpId(*id)) }
        };
        let events = endpoints.iter().map(event).collect();
        Ok(Self::assemble(timed.into_iter().map(|(.., operation)| operation).collect(), events))
    }

    /// Creates a history, and sets each operation's `called` and `returned` to the indexes of its events.
    pub(crate) fn assemble(mut operations: Vec<Operation<O, R>>, events: Vec<Event>) -> Self {
        for (index, event) in (0..).zip(&events) {
            match event {
                Event::Call(id) => operations[id.index()].called = index,
                Event::Return(id) => operations[id.index()].returned = index,
            }
        }
        Self { operations, events }
    }
}
