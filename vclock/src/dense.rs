use core::{cmp::Ordering, fmt, sync::atomic};

use thiserror::Error;

use crate::Causality;

/// Slots to compare before checking whether the result is certain.
const BLOCK: usize = 32;

/// A vector clock for a fixed set of `N` actors, numbered from 0. It is a plain array, for hot paths.
///
/// ```
/// use quorate_vclock::{Causality, DenseClock};
///
/// let mut left = DenseClock::<3>::new();
/// let mut right = left;
/// left.increment(0)?;
/// right.increment(2)?;
/// assert_eq!(left.compare(&right), Causality::Concurrent);
/// left.merge(&right);
/// assert_eq!(left.counters(), &[1, 0, 1]);
/// # Ok::<(), quorate_vclock::error::SlotError>(())
/// ```
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct DenseClock<const N: usize>([u64; N]);

impl<const N: usize> DenseClock<N> {
    /// Creates a clock that has seen no events.
    pub const fn new() -> Self {
        Self([0; N])
    }

    /// The counters of all slots.
    pub const fn counters(&self) -> &[u64; N] {
        &self.0
    }

    /// The number of events of this slot that it has seen; 0 if there is no such slot.
    pub fn get(&self, slot: usize) -> u64 {
        self.0.get(slot).copied().unwrap_or(0)
    }

    /// Records a new event of the slot, and returns its number.
    ///
    /// # Errors
    /// If there is no such slot, or its counter is at its maximum. The clock is then unchanged.
    pub fn increment(&mut self, slot: usize) -> Result<u64, SlotError> {
        let counter = self.0.get_mut(slot).ok_or(SlotError::NoSlot { slot, slots: N })?;
        *counter = counter.checked_add(1).ok_or(SlotError::Overflow { slot })?;
        Ok(*counter)
    }

    /// Adds all events that the other clock has seen (least upper bound).
    pub fn merge(&mut self, other: &Self) {
        for (ours, theirs) in self.0.iter_mut().zip(&other.0) {
            *ours = (*ours).max(*theirs);
            // Keeps the loop scalar, because emulating 64-bit comparisons with SSE2 is slower. A branch would
            // take fewer instructions still, but four times as long if it cannot be predicted.
            if cfg!(all(target_arch = "x86_64", not(target_feature = "sse4.2"))) && N >= 16 {
                atomic::compiler_fence(atomic::Ordering::SeqCst);
            }
        }
    }

    /// Keeps only events that both have seen (greatest lower bound).
    pub fn meet(&mut self, other: &Self) {
        for (ours, theirs) in self.0.iter_mut().zip(&other.0) {
            *ours = (*ours).min(*theirs);
        }
    }

    /// Returns how the two clocks are related. Stops soon after they are known to be concurrent.
    pub fn compare(&self, other: &Self) -> Causality {
        let mut left_lacks = false;
        let mut right_lacks = false;
        for (left, right) in self.0.chunks(BLOCK).zip(other.0.chunks(BLOCK)) {
            for (ours, theirs) in left.iter().zip(right) {
                left_lacks |= ours < theirs;
                right_lacks |= ours > theirs;
            }
            if left_lacks && right_lacks {
                break;
            }
        }
        Causality::from_lacks(left_lacks, right_lacks)
    }

    /// Whether it has seen all events of the other clock.
    pub fn descends(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).all(|(ours, theirs)| ours >= theirs)
    }
}

/// Why a slot of a [`DenseClock`] cannot be incremented. The clock is unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum SlotError {
    /// There is no such slot.
    #[error("there is no slot {slot} in a clock with {slots} slots")]
    NoSlot {
        /// The requested slot.
        slot: usize,
        /// The number of slots.
        slots: usize,
    },
    /// The slot's counter is at its maximum.
    #[error("the counter of slot {slot} is at its maximum")]
    Overflow {
        /// The slot.
        slot: usize,
    },
}

impl<const N: usize> Default for DenseClock<N> {
    fn default() -> Self {
        Self::new()
    }
}

impl<const N: usize> From<[u64; N]> for DenseClock<N> {
    fn from(counters: [u64; N]) -> Self {
        Self(counters)
    }
}

impl<const N: usize> PartialOrd for DenseClock<N> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        self.compare(other).ordering()
    }
}

impl<const N: usize> fmt::Debug for DenseClock<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
