//! A doubly linked list whose removals can be undone in reverse order (Knuth, *Dancing links*, 2000).

use crate::index::{Idx, IndexVec};

/// An ascending list of indexes. It is a ring, which is closed by one more index, the `sentinel`.
#[derive(Clone, Debug)]
pub(super) struct DancingLinks<I> {
    previous: IndexVec<I, I>,
    next: IndexVec<I, I>,
    sentinel: I,
}

impl<I: Idx + Eq> DancingLinks<I> {
    /// The list of all indexes below `len`.
    pub(super) fn new(len: usize) -> Self {
        let ring_len = len + 1;
        Self {
            previous: (0..ring_len).map(|index| I::new((index + len) % ring_len)).collect(),
            next: (0..ring_len).map(|index| I::new((index + 1) % ring_len)).collect(),
            sentinel: I::new(len),
        }
    }

    pub(super) fn last(&self) -> Option<I> {
        self.previous(self.sentinel)
    }

    pub(super) fn previous(&self, item: I) -> Option<I> {
        let previous = self.previous[item];
        (previous != self.sentinel).then_some(previous)
    }

    pub(super) fn contains(&self, item: I) -> bool {
        self.next[self.previous[item]] == item
    }

    /// Unlinks an item. The item keeps its own links, for [`restore`](Self::restore).
    pub(super) fn remove(&mut self, item: I) {
        self.next[self.previous[item]] = self.next[item];
        self.previous[self.next[item]] = self.previous[item];
    }

    /// Undoes the latest removal, which must be that of this item.
    pub(super) fn restore(&mut self, item: I) {
        self.next[self.previous[item]] = item;
        self.previous[self.next[item]] = item;
    }
}
