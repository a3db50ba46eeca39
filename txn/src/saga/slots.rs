//! The slots for concurrent calls. Step names share them fairly, so that a service that hangs cannot starve
//! the others.

use alloc::collections::{BTreeMap, VecDeque};

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Slots {
    /// The number of running calls: the sum of `taken` over all queues.
    taken: usize,
    /// The number of calls ever queued, which orders them by age.
    waited: u64,
    /// The number of calls in all queues.
    waiting: usize,
    queues: BTreeMap<&'static str, Queue>,
}

/// The calls of all steps with one name.
#[derive(Clone, Debug, Default, Hash)]
struct Queue {
    taken: usize,
    /// Oldest first.
    waiting: VecDeque<Queued>,
}

#[derive(Clone, Debug, Hash)]
struct Queued {
    /// Its position among all calls that were ever queued.
    arrival: u64,
    saga: u64,
    step: usize,
}

impl Slots {
    pub(super) const fn taken(&self) -> usize {
        self.taken
    }

    pub(super) fn take(&mut self, name: &'static str) {
        self.taken += 1;
        self.queues.entry(name).or_default().taken += 1;
    }

    pub(super) fn release(&mut self, name: &'static str) {
        self.taken -= 1;
        self.queues.entry(name).or_default().taken -= 1;
    }

    pub(super) fn enqueue(&mut self, name: &'static str, saga: u64, step: usize) {
        self.waited += 1;
        self.waiting += 1;
        self.queues.entry(name).or_default().waiting.push_back(Queued { arrival: self.waited, saga, step });
    }

    /// The next saga and step to run: the oldest call among the names with the fewest running calls.
    pub(super) fn next(&mut self) -> Option<(u64, usize)> {
        // Usually none waits, and there is a queue for every step name.
        if self.waiting == 0 {
            return None;
        }
        debug_assert_eq!(
            self.waiting,
            self.queues.values().map(|queue| queue.waiting.len()).sum::<usize>(),
            "the count and the queues disagree"
        );
        self.waiting -= 1;

        let queues = self.queues.values_mut().filter(|queue| !queue.waiting.is_empty());
        let queue =
            queues.min_by_key(|queue| (queue.taken, queue.waiting.front().map(|call| call.arrival)))?;
        let call = queue.waiting.pop_front()?;
        Some((call.saga, call.step))
    }
}
