use alloc::collections::BinaryHeap;
use core::cmp::{Ordering, Reverse};

use quorate_machine::Time;

/// Future events, ordered by time. Events at the same time keep the order in which they were pushed.
///
/// The heap contains only small keys. The payloads stay in their slots.
pub(crate) struct Queue<T> {
    heap: BinaryHeap<Reverse<Key>>,
    slots: Vec<Option<T>>,
    /// The indexes of the empty slots.
    free: Vec<usize>,
    /// How many events were pushed so far.
    pushed: u64,
}

struct Key {
    at: Time,
    /// How many events were pushed before this one.
    order: u64,
    slot: usize,
}

impl Key {
    /// Combines time and order into one number, so that the heap compares without branches, which would be
    /// unpredictable.
    fn rank(&self) -> u128 {
        u128::from(self.at.as_nanos()) << 64 | u128::from(self.order)
    }
}

impl PartialEq for Key {
    fn eq(&self, other: &Self) -> bool {
        self.rank() == other.rank()
    }
}

impl Eq for Key {}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Key {
    fn cmp(&self, other: &Self) -> Ordering {
        self.rank().cmp(&other.rank())
    }
}

impl<T> Queue<T> {
    pub(crate) const fn new() -> Self {
        Self { heap: BinaryHeap::new(), slots: Vec::new(), free: Vec::new(), pushed: 0 }
    }

    pub(crate) fn push(&mut self, at: Time, event: T) {
        let slot = self.free.pop().unwrap_or(self.slots.len());
        if slot == self.slots.len() {
            self.slots.push(Some(event));
        } else {
            self.slots[slot] = Some(event);
        }
        self.heap.push(Reverse(Key { at, order: self.pushed, slot }));
        self.pushed += 1;
    }

    pub(crate) fn pop(&mut self) -> Option<(Time, T)> {
        let Reverse(key) = self.heap.pop()?;
        self.free.push(key.slot);
        self.slots[key.slot].take().map(|event| (key.at, event))
    }

    pub(crate) fn next_at(&self) -> Option<Time> {
        self.heap.peek().map(|Reverse(key)| key.at)
    }
}
