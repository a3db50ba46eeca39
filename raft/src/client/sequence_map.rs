//! A map of requests by their sequence numbers, which is fast if only one is open.

use alloc::collections::BTreeMap;

/// The oldest entry is outside of the tree, because each deadline depends on it and it is often the only one. A
/// deque would be as fast, but would move its entries if they end out of order.
#[derive(Clone, Debug)]
pub(super) struct SequenceMap<T> {
    /// `None` only if the map is empty.
    oldest: Option<(u64, T)>,
    later: BTreeMap<u64, T>,
}

impl<T> Default for SequenceMap<T> {
    fn default() -> Self {
        Self { oldest: None, later: BTreeMap::new() }
    }
}

impl<T> SequenceMap<T> {
    #[cfg(debug_assertions)]
    pub(super) fn len(&self) -> usize {
        usize::from(self.oldest.is_some()) + self.later.len()
    }

    /// Adds an entry whose number is higher than all others.
    #[inline]
    pub(super) fn push(&mut self, sequence: u64, value: T) {
        if self.oldest.is_none() {
            self.oldest = Some((sequence, value));
        } else {
            self.later.insert(sequence, value);
        }
    }

    pub(super) fn oldest(&self) -> Option<(u64, &T)> {
        let (sequence, value) = self.oldest.as_ref()?;
        Some((*sequence, value))
    }

    /// The lowest number in the map that is at least `start`.
    pub(super) fn first_from(&self, start: u64) -> Option<u64> {
        let (oldest, _) = self.oldest()?;
        if oldest >= start {
            return Some(oldest);
        }
        self.later.range(start..).next().map(|(sequence, _)| *sequence)
    }

    pub(super) fn get(&self, sequence: u64) -> Option<&T> {
        let (oldest, value) = self.oldest()?;
        if oldest == sequence { Some(value) } else { self.later.get(&sequence) }
    }

    #[inline]
    pub(super) fn get_mut(&mut self, sequence: u64) -> Option<&mut T> {
        let (oldest, value) = self.oldest.as_mut()?;
        if *oldest == sequence { Some(value) } else { self.later.get_mut(&sequence) }
    }

    #[inline]
    pub(super) fn remove(&mut self, sequence: u64) -> Option<T> {
        if !self.later.is_empty() {
            return self.remove_one_of_several(sequence);
        }

        let (_, value) = self.oldest.take_if(|(oldest, _)| *oldest == sequence)?;
        Some(value)
    }

    #[inline(never)] // or `remove` is not inlined
    fn remove_one_of_several(&mut self, sequence: u64) -> Option<T> {
        let Some((_, value)) = self.oldest.take_if(|(oldest, _)| *oldest == sequence) else {
            return self.later.remove(&sequence);
        };

        self.oldest = self.later.pop_first();
        Some(value)
    }

    /// The entries, oldest first.
    pub(super) fn iter(&self) -> impl Iterator<Item = (u64, &T)> {
        let later = self.later.iter().map(|(sequence, value)| (*sequence, value));
        self.oldest().into_iter().chain(later)
    }
}
