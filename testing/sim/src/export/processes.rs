use alloc::collections::{BTreeMap, BTreeSet};

use quorate_machine::Tag;

use crate::history::{Entry, History, Kind};

/// Numbers processes by Jepsen's rule: a process does one operation at a time, and none after an unknown
/// outcome. A process with several operations keeps its number. The others share as few numbers as possible.
#[derive(Default)]
pub(crate) struct Processes {
    /// The processes that have a number at the moment, or keep one.
    numbers: BTreeMap<Tag, u64>,
    /// The processes with several operations, which keep their numbers.
    long_lived: BTreeSet<Tag>,
    /// The numbers that may be reused.
    free: BTreeSet<u64>,
    /// The lowest number that was never used.
    next: u64,
}

impl Processes {
    /// Prepares to number this history. Then call [`number`](Self::number) for each of its entries, in order.
    pub(crate) fn of<Op>(history: &History<Op>) -> Self {
        let mut seen = BTreeSet::new();
        let mut long_lived = BTreeSet::new();
        for entry in history.entries() {
            if entry.kind == Kind::Invoke && !seen.insert(entry.process) {
                long_lived.insert(entry.process);
            }
        }
        Self { long_lived, ..Self::default() }
    }

    /// The process number of the next entry.
    pub(crate) fn number<Op>(&mut self, entry: &Entry<Op>) -> u64 {
        let tag = entry.process;
        let process = match self.numbers.get(&tag) {
            Some(process) => *process,
            None => self.assign(tag),
        };

        match entry.kind {
            Kind::Ok | Kind::Fail if !self.long_lived.contains(&tag) => {
                self.numbers.remove(&tag);
                self.free.insert(process);
            }
            // After an unknown outcome, the number is never used again.
            Kind::Info if !self.long_lived.contains(&tag) => {
                self.numbers.remove(&tag);
            }
            Kind::Invoke | Kind::Ok | Kind::Fail | Kind::Info => {}
        }

        process
    }

    fn assign(&mut self, tag: Tag) -> u64 {
        let free = if self.long_lived.contains(&tag) { None } else { self.free.pop_first() };
        let process = free.unwrap_or(self.next);
        if free.is_none() {
            self.next += 1;
        }
        self.numbers.insert(tag, process);
        process
    }
}
