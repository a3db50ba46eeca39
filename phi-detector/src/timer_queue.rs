//! A timer queue with at most one deadline per peer number.

use alloc::{boxed::Box, vec, vec::Vec};

/// A priority queue of instants with at most one entry per number.
///
/// The next entries are in a small heap. All later ones are in the buckets of a hierarchical timing wheel
/// (Varghese and Lauck 1987, §6.2), linked by their numbers. When the heap is empty, the first bucket of the
/// wheel moves into it, so the first instant is exact whatever the width of the buckets. Inserting takes
/// O(1), and an entry moves down at most [`TimerQueue::LEVELS`] times. The heap holds the entries of one
/// bucket of the finest level, about a millisecond, and entries that were added before that.
///
/// An entry may be outdated, but is never later than the real deadline. Most deadlines are postponed many
/// times before they expire, so an entry is corrected lazily, when it reaches the front
/// ([`TimerQueue::settle`]).
#[derive(Clone, Debug)]
pub(crate) struct TimerQueue {
    entries: Vec<Entry>,
    /// Deadlines with the numbers of their entries, as a binary min-heap.
    heap: Vec<(u64, u32)>,
    /// The first entry of each bucket, or [`NONE`].
    heads: Box<[u32]>,
    /// For each level, one bit per slot that says whether its bucket has entries.
    occupied: [u64; TimerQueue::LEVELS],
    /// The position of the wheel. No entry of the wheel is earlier, and the heap holds all entries up to and
    /// including the finest bucket around it.
    cursor: u64,
    /// A lower bound for all entries of the wheel; `u64::MAX` if it is empty.
    wheel_start: u64,
    /// The bucket that `wheel_start` belongs to.
    wheel_bucket: u16,
    /// Whether the first entry was up to date when it was last checked.
    is_settled: bool,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    location: Location,
    next: u32,
    previous: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Location {
    Nowhere,
    /// In the heap, at this position.
    Heap(u32),
    /// In this bucket of the wheel.
    Wheel(u16),
}

impl TimerQueue {
    /// The maximum number of times that an entry moves down.
    pub(crate) const LEVELS: usize = (u64::BITS - FINEST_BITS).div_ceil(DIGIT_BITS) as usize;

    pub(crate) fn new() -> Self {
        Self {
            entries: Vec::new(),
            heap: Vec::new(),
            heads: vec![NONE; Self::LEVELS << DIGIT_BITS].into_boxed_slice(),
            occupied: [0; Self::LEVELS],
            cursor: 0,
            wheel_start: u64::MAX,
            wheel_bucket: 0,
            is_settled: true,
        }
    }

    /// Allocates memory for all numbers below `numbers`.
    pub(crate) fn reserve(&mut self, numbers: usize) {
        if self.entries.len() < numbers {
            self.entries.resize(numbers, Entry { location: Location::Nowhere, next: NONE, previous: NONE });
        }
        self.heap.reserve(numbers.saturating_sub(self.heap.len()));
    }

    /// Whether the number has an entry that will be checked by this instant.
    pub(crate) fn is_checked_by(&self, number: u32, at: u64) -> bool {
        match self.entries.get(number as usize).map(|entry| entry.location) {
            Some(Location::Heap(position)) => {
                self.heap.get(position as usize).is_some_and(|(deadline, _)| *deadline <= at)
            }
            Some(Location::Wheel(bucket)) => self.start(bucket) <= at,
            Some(Location::Nowhere) | None => false,
        }
    }

    /// Sets the only entry of a number. Requires that its memory is reserved.
    #[inline]
    pub(crate) fn set(&mut self, number: u32, at: u64) {
        self.remove(number);
        if self.heap.is_empty() && self.wheel_start == u64::MAX {
            // If there is no other entry, the wheel can start anywhere.
            self.cursor = at;
        }

        // The heap holds everything up to the end of the finest bucket around the cursor.
        if (at >> FINEST_BITS) <= (self.cursor >> FINEST_BITS) {
            self.push_heap(number, at);
        } else {
            self.link(number, at);
        }
    }

    /// Removes the entry of a number.
    #[inline]
    pub(crate) fn remove(&mut self, number: u32) {
        let Some(entry) = self.entries.get_mut(number as usize) else { return };
        match core::mem::replace(&mut entry.location, Location::Nowhere) {
            Location::Nowhere => {}
            Location::Heap(position) => self.take_from_heap(position as usize),
            Location::Wheel(bucket) => self.unlink(number, bucket),
        }
    }

    /// A lower bound for all entries. After [`TimerQueue::settle`] it is the exact first instant.
    #[inline]
    pub(crate) fn earliest(&self) -> Option<u64> {
        let heap = self.heap.first().map_or(u64::MAX, |(at, _)| *at);
        let earliest = heap.min(self.wheel_start);
        (earliest < u64::MAX).then_some(earliest)
    }

    /// Whether the first entry may be outdated after the deadline of this number has changed.
    pub(crate) fn is_unsettled_by(&self, number: u32) -> bool {
        match self.heap.first() {
            Some((at, first)) => !self.is_settled || *first == number || *at >= self.wheel_start,
            None => self.wheel_start < u64::MAX,
        }
    }

    /// Corrects entries from the front until the first one is up to date, and returns it. `deadline_of`
    /// returns the real deadline of a number, if any. Each corrected or moved entry uses one unit of
    /// `budget`; returns `None` if that runs out.
    pub(crate) fn settle(
        &mut self,
        budget: &mut usize,
        deadline_of: impl Fn(u32) -> Option<u64>,
    ) -> Option<(u64, u32)> {
        self.is_settled = false;
        loop {
            let number = match self.heap.first() {
                // Equal instants are ordered by number, so move all entries that may be equal into the heap
                // first.
                Some(&(at, number)) if at < self.wheel_start => {
                    if deadline_of(number) == Some(at) {
                        self.is_settled = true;
                        return Some((at, number));
                    }
                    number
                }
                Some(_) | None => self.first_in_wheel()?,
            };

            *budget = budget.checked_sub(1)?;
            match deadline_of(number) {
                Some(at) => self.set(number, at),
                None => self.remove(number),
            }
        }
    }

    /// An entry of the first bucket of the wheel. Moves the wheel there.
    #[inline]
    fn first_in_wheel(&mut self) -> Option<u32> {
        if self.wheel_start == u64::MAX {
            return None;
        }
        self.cursor = self.wheel_start;
        self.heads.get(usize::from(self.wheel_bucket)).copied().filter(|first| *first != NONE)
    }

    /// The first non-empty bucket, and a lower bound for its entries.
    fn first_bucket(&self) -> Option<(u64, u16)> {
        let mut first: Option<(u64, u16)> = None;
        for (level, &slots) in self.occupied.iter().enumerate().filter(|(_, slots)| **slots != 0) {
            // Rotate the cursor's slot to bit 0. The lowest set bit is then the distance to the next entries.
            let here = (self.cursor >> shift(level)) & SLOT_MASK;
            let from_here = slots.rotate_right(u32::try_from(here).unwrap_or(0));
            let ahead = u64::from(from_here.trailing_zeros());
            let bucket = bucket(level, (here + ahead) & SLOT_MASK);
            let start = self.start(bucket);

            // The entries of a bucket that the wheel has entered may be due at any time, so it takes
            // precedence over finer buckets.
            if first.is_none_or(|(other, _)| start <= other) {
                first = Some((start, bucket));
            }
        }
        first
    }

    /// The start of a bucket, or the position of the wheel if it is inside of the bucket.
    #[inline]
    fn start(&self, bucket: u16) -> u64 {
        let level = usize::from(bucket >> DIGIT_BITS);
        let slot = u64::from(bucket) & SLOT_MASK;
        let here = self.cursor >> shift(level);
        let ahead = slot.wrapping_sub(here) & SLOT_MASK;
        (here.saturating_add(ahead) << shift(level)).max(self.cursor)
    }

    /// Inserts an entry into the finest bucket that the wheel reaches in less than a round.
    #[inline]
    fn link(&mut self, number: u32, at: u64) {
        let ahead = |level: usize| (at >> shift(level)).saturating_sub(self.cursor >> shift(level));
        let level = (0..Self::LEVELS).find(|level| ahead(*level) <= SLOT_MASK).unwrap_or(Self::LEVELS - 1);
        let slot = (at >> shift(level)) & SLOT_MASK;
        let bucket = bucket(level, slot);
        let start = self.start(bucket);

        // Push the entry to the front of the list of its bucket.
        let Some(head) = self.heads.get_mut(usize::from(bucket)) else { return };
        let next = core::mem::replace(head, number);
        if let Some(entry) = self.entries.get_mut(number as usize) {
            *entry = Entry { location: Location::Wheel(bucket), next, previous: NONE };
        }
        if let Some(next) = self.entries.get_mut(next as usize) {
            next.previous = number;
        }

        if let Some(slots) = self.occupied.get_mut(level) {
            *slots |= 1 << slot;
        }
        // Among buckets with an equal start the coarser comes first, as in `first_bucket`.
        if start < self.wheel_start || (start == self.wheel_start && bucket > self.wheel_bucket) {
            self.wheel_start = start;
            self.wheel_bucket = bucket;
        }
    }

    /// Removes an entry from the list of its bucket.
    #[inline]
    fn unlink(&mut self, number: u32, bucket: u16) {
        let Some(&Entry { next, previous, .. }) = self.entries.get(number as usize) else { return };
        if let Some(next) = self.entries.get_mut(next as usize) {
            next.previous = previous;
        }
        if let Some(previous) = self.entries.get_mut(previous as usize) {
            previous.next = next;
            return;
        }

        // It was the first entry. If it was also the last, the bucket is empty now.
        if let Some(head) = self.heads.get_mut(usize::from(bucket)) {
            *head = next;
        }
        if next == NONE {
            let level = usize::from(bucket >> DIGIT_BITS);
            let slot = u64::from(bucket) & SLOT_MASK;
            if let Some(slots) = self.occupied.get_mut(level) {
                *slots &= !(1 << slot);
            }
            if bucket == self.wheel_bucket {
                (self.wheel_start, self.wheel_bucket) = self.first_bucket().unwrap_or((u64::MAX, 0));
            }
        }
    }

    #[inline]
    fn push_heap(&mut self, number: u32, at: u64) {
        self.heap.push((at, number));
        self.sift_up(self.heap.len() - 1);
    }

    #[inline]
    fn take_from_heap(&mut self, position: usize) {
        if position >= self.heap.len() {
            return;
        }
        self.heap.swap_remove(position);
        if position < self.heap.len() {
            let position = self.sift_up(position);
            self.sift_down(position);
        }
    }

    /// Moves an entry towards the front of the heap until the order is right.
    #[inline]
    fn sift_up(&mut self, mut position: usize) -> usize {
        while position > 0 {
            let parent = (position - 1) / 2;
            if self.heap.get(parent) <= self.heap.get(position) {
                break;
            }
            self.heap.swap(parent, position);
            self.store_position(position);
            position = parent;
        }
        self.store_position(position);
        position
    }

    /// Moves an entry away from the front of the heap until the order is right.
    fn sift_down(&mut self, mut position: usize) {
        loop {
            let left = 2 * position + 1;
            let Some(&smaller) = self.heap.get(left) else { break };
            let child = match self.heap.get(left + 1) {
                Some(right) if *right < smaller => left + 1,
                Some(_) | None => left,
            };
            if self.heap.get(position) <= self.heap.get(child) {
                break;
            }

            self.heap.swap(child, position);
            self.store_position(position);
            position = child;
        }
        self.store_position(position);
    }

    /// Stores the heap position of an entry.
    fn store_position(&mut self, position: usize) {
        let Some((_, number)) = self.heap.get(position) else { return };
        if let Some(entry) = self.entries.get_mut(*number as usize) {
            entry.location = Location::Heap(u32::try_from(position).unwrap_or(NONE));
        }
    }
}

/// The binary logarithm of the width of a bucket at this level, in nanoseconds.
#[expect(clippy::cast_possible_truncation, reason = "there are eight levels of 64 slots")]
const fn shift(level: usize) -> u32 {
    FINEST_BITS + level as u32 * DIGIT_BITS
}

/// The index of a bucket: its level, followed by its slot within that level.
#[expect(clippy::cast_possible_truncation, reason = "there are eight levels of 64 slots")]
const fn bucket(level: usize, slot: u64) -> u16 {
    (level as u16) << DIGIT_BITS | slot as u16
}

/// Marks the end of a list.
const NONE: u32 = u32::MAX;
/// A bucket of the finest level is 2²⁰ ns wide.
const FINEST_BITS: u32 = 20;
/// Each level has 2⁶ slots, and its buckets are 2⁶ times as wide as those of the level below.
const DIGIT_BITS: u32 = 6;
const SLOT_MASK: u64 = (1 << DIGIT_BITS) - 1;
