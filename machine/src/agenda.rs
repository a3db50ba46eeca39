use alloc::collections::BTreeSet;

use crate::Time;

/// A timer queue for a state machine: tasks in the order in which they are due.
///
/// A state machine has one [deadline](crate::Machine::deadline). If it needs several timers, it keeps them
/// here, reports [`Agenda::deadline`], and calls [`Agenda::pop_due`] when it is woken. Tasks that are due at
/// the same time come in the order of `T`, not in the order of insertion. Each operation takes O(log n).
///
/// ```
/// use core::time::Duration;
/// use quorate_machine::{Agenda, Time};
///
/// let [soon, later] = [1, 2].map(|seconds| Time::ZERO + Duration::from_secs(seconds));
/// let mut agenda = Agenda::new();
/// agenda.add(later, "give up");
/// agenda.add(soon, "repeat");
/// assert_eq!(agenda.pop_due(soon), Some("repeat"));
/// assert_eq!(agenda.pop_due(soon), None);
/// assert_eq!(agenda.deadline(), Some(later));
/// agenda.cancel(later, "give up");
/// assert_eq!(agenda.deadline(), None);
/// ```
#[doc(alias("timers", "TimerQueue"))]
#[derive(Clone, Debug)]
pub struct Agenda<T>(BTreeSet<(Time, T)>);

impl<T> Agenda<T> {
    /// An empty timer queue.
    pub const fn new() -> Self {
        Self(BTreeSet::new())
    }
}

impl<T> Default for Agenda<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T: Ord> Agenda<T> {
    /// Adds a task, unless an equal one is due at the same time.
    pub fn add(&mut self, at: Time, task: T) {
        self.0.insert((at, task));
    }

    /// Removes the task that was added for this time, if it is still there.
    pub fn cancel(&mut self, at: Time, task: T) {
        self.0.remove(&(at, task));
    }

    /// When the first task is due.
    pub fn deadline(&self) -> Option<Time> {
        self.0.first().map(|(at, _)| *at)
    }

    /// The first task, if it is due at `now` or earlier.
    pub fn peek_due(&self, now: Time) -> Option<&T> {
        self.0.first().filter(|(at, _)| *at <= now).map(|(_, task)| task)
    }

    /// Removes and returns the first task, if it is due at `now` or earlier.
    pub fn pop_due(&mut self, now: Time) -> Option<T> {
        self.peek_due(now)?;
        self.0.pop_first().map(|(_, task)| task)
    }
}
