//! The slots for concurrent calls. Step names share them fairly, so that a service that hangs cannot starve
//! the others.

use alloc::collections::{BTreeMap, VecDeque};

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Slots {
    taken: usize,
    /// The number of calls ever queued, which orders them by age.
    waited: u64,
    /// The number of calls in all lines.
    waiting: usize,
    lines: BTreeMap<&'static str, Line>,
}

/// The calls of all steps with one name.
#[derive(Clone, Debug, Default, Hash)]
struct Line {
    taken: usize,
    /// Oldest first: the ticket in the queue, the saga's number, and the step.
    waiting: VecDeque<(u64, u64, usize)>,
}

impl Slots {
    pub(super) const fn taken(&self) -> usize {
        self.taken
    }

    pub(super) fn take(&mut self, name: &'static str) {
        self.taken += 1;
        self.lines.entry(name).or_default().taken += 1;
    }

    pub(super) fn leave(&mut self, name: &'static str) {
        self.taken -= 1;
        self.lines.entry(name).or_default().taken -= 1;
    }

    pub(super) fn wait(&mut self, name: &'static str, saga: u64, step: usize) {
        self.waited += 1;
        self.waiting += 1;
        self.lines.entry(name).or_default().waiting.push_back((self.waited, saga, step));
    }

    /// The next saga and step to run: the oldest call among the names with the fewest running calls.
    pub(super) fn next(&mut self) -> Option<(u64, usize)> {
        // Usually none waits, and there is a line for every step name.
        self.waiting = self.waiting.checked_sub(1)?;
        let lines = self.lines.values_mut().filter(|line| !line.waiting.is_empty());
        let line = lines.min_by_key(|line| (line.taken, line.waiting.front().map(|(nth, ..)| *nth)))?;
        line.waiting.pop_front().map(|(_, saga, step)| (saga, step))
    }
}
