//! Slots, which name the calls that are open at one time.
//!
//! A call holds a slot from its invocation to its return. So a set of open calls is a bit set whose size
//! depends on the concurrency, and not on the length of the history.

use alloc::vec::Vec;
use core::{
    array,
    hash::{Hash, Hasher},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Slot(u16);

impl Slot {
    /// The limit on open calls, [`OPEN_MAX`](crate::OPEN_MAX), ensures that the index fits.
    pub(super) fn new(index: usize) -> Self {
        Self(u16::try_from(index).unwrap_or(u16::MAX))
    }

    const fn word(self) -> usize {
        self.0 as usize / 64
    }

    const fn bit(self) -> u64 {
        1 << (self.0 % 64)
    }
}

/// A set of slots, in `N` words of 64 bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SlotSet<const N: usize>([u64; N]);

impl<const N: usize> Hash for SlotSet<N> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        // Omit the length, which the type determines.
        for word in &self.0 {
            state.write_u64(*word);
        }
    }
}

impl<const N: usize> SlotSet<N> {
    pub(crate) const EMPTY: Self = Self([0; N]);
    pub(crate) const CAPACITY: usize = N * 64;

    pub(super) const fn contains(&self, slot: Slot) -> bool {
        self.0[slot.word()] & slot.bit() != 0
    }

    pub(super) const fn insert(&mut self, slot: Slot) {
        self.0[slot.word()] |= slot.bit();
    }

    pub(super) const fn remove(&mut self, slot: Slot) {
        self.0[slot.word()] &= !slot.bit();
    }

    pub(super) fn intersection(&self, other: &Self) -> Self {
        Self(array::from_fn(|word| self.0[word] & other.0[word]))
    }

    pub(super) fn difference(&self, other: &Self) -> Self {
        Self(array::from_fn(|word| self.0[word] & !other.0[word]))
    }

    pub(super) fn is_subset(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).all(|(word, other_word)| word & !other_word == 0)
    }
}

/// Hands out the lowest slot that is free.
#[derive(Default)]
pub(super) struct SlotAllocator {
    /// The slots that were released, with the lowest last.
    released: Vec<Slot>,
    /// How many different slots it has handed out.
    pub(super) used_count: usize,
}

impl SlotAllocator {
    pub(super) fn allocate(&mut self) -> Slot {
        if let Some(slot) = self.released.pop() {
            return slot;
        }

        self.used_count += 1;
        Slot::new(self.used_count - 1)
    }

    pub(super) fn release(&mut self, slot: Slot) {
        let index = self.released.partition_point(|other| *other > slot);
        self.released.insert(index, slot);
    }
}
