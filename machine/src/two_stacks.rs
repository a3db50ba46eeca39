use alloc::vec::Vec;
use core::mem;

/// A FIFO queue of large items, which arrive in batches and leave one by one.
///
/// A `VecDeque` would copy each batch. This queue usually takes the batch's buffer instead, in exchange for an
/// empty one.
pub(crate) struct TwoStacks<T> {
    /// The oldest items, in reverse order.
    front: Vec<T>,
    /// The items after those, in order.
    back: Vec<T>,
}

impl<T> TwoStacks<T> {
    pub(crate) const fn new() -> Self {
        Self { front: Vec::new(), back: Vec::new() }
    }

    pub(crate) fn len(&self) -> usize {
        self.front.len() + self.back.len()
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.front.is_empty() && self.back.is_empty()
    }

    /// Moves all items of `batch` to the end of the queue.
    #[inline]
    pub(crate) fn append(&mut self, batch: &mut Vec<T>) {
        if batch.is_empty() {
            return;
        }

        if self.back.is_empty() {
            mem::swap(&mut self.back, batch);
        } else {
            self.back.append(batch);
        }
    }

    /// Removes the oldest item.
    #[inline]
    pub(crate) fn pop(&mut self) -> Option<T> {
        if self.front.is_empty() {
            mem::swap(&mut self.front, &mut self.back);
            self.front.reverse();
        }
        self.front.pop()
    }

    /// The items, oldest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.front.iter().rev().chain(&self.back)
    }

    pub(crate) fn retain(&mut self, keep: impl Fn(&T) -> bool) {
        self.front.retain(&keep);
        self.back.retain(&keep);
    }
}
