//! Typed indexes, and the tables that they index.
//!
//! The checkers number calls, transactions, keys and versions, and keep what they know about them in flat
//! tables. Each kind of index has a type of its own, so that it cannot be used with a table of another kind.

use alloc::{vec, vec::Vec};
use core::{
    marker::PhantomData,
    ops::{Deref, Index, IndexMut, Range},
};

/// Converts an index to 32 bits. The limits on the size of a history ensure that it fits.
#[inline]
pub(crate) fn to_u32(index: usize) -> u32 {
    u32::try_from(index).unwrap_or(u32::MAX)
}

/// A 32-bit index of one kind.
pub(crate) trait Idx: Copy {
    fn from_u32(index: u32) -> Self;

    fn index(self) -> usize;

    fn new(index: usize) -> Self {
        Self::from_u32(to_u32(index))
    }
}

/// Declares a type that implements [`Idx`].
macro_rules! index_type {
    ($(#[$doc:meta])* $visibility:vis struct $name:ident;) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        $visibility struct $name($visibility u32);

        impl $crate::index::Idx for $name {
            #[inline]
            fn from_u32(index: u32) -> Self {
                Self(index)
            }

            #[inline]
            fn index(self) -> usize {
                self.0 as usize
            }
        }
    };
}
pub(crate) use index_type;

/// The first `len` indexes.
pub(crate) fn indexes<I: Idx>(len: usize) -> impl DoubleEndedIterator<Item = I> + Clone {
    indexes_in(0..len)
}

/// The indexes in a range.
pub(crate) fn indexes_in<I: Idx>(range: Range<usize>) -> impl DoubleEndedIterator<Item = I> + Clone {
    (to_u32(range.start)..to_u32(range.end)).map(I::from_u32)
}

/// A vector with indexes of type `I`.
#[derive(Clone, Debug)]
pub(crate) struct IndexVec<I, T> {
    items: Vec<T>,
    index: PhantomData<I>,
}

impl<I: Idx, T> IndexVec<I, T> {
    pub(crate) fn new() -> Self {
        Vec::new().into()
    }

    pub(crate) fn with_capacity(capacity: usize) -> Self {
        Vec::with_capacity(capacity).into()
    }

    pub(crate) fn filled(item: T, len: usize) -> Self
    where
        T: Clone,
    {
        vec![item; len].into()
    }

    /// Appends an item, and returns its index.
    pub(crate) fn push(&mut self, item: T) -> I {
        let index = I::new(self.items.len());
        self.items.push(item);
        index
    }

    pub(crate) fn pop(&mut self) -> Option<T> {
        self.items.pop()
    }

    pub(crate) fn get(&self, index: I) -> Option<&T> {
        self.items.get(index.index())
    }

    pub(crate) fn indexes(&self) -> impl DoubleEndedIterator<Item = I> + Clone + use<I, T> {
        indexes(self.items.len())
    }

    /// The items with their indexes.
    pub(crate) fn enumerate(&self) -> impl Iterator<Item = (I, &T)> {
        self.indexes().zip(&self.items)
    }
}

impl<I, T> From<Vec<T>> for IndexVec<I, T> {
    fn from(items: Vec<T>) -> Self {
        Self { items, index: PhantomData }
    }
}

impl<I, T> FromIterator<T> for IndexVec<I, T> {
    fn from_iter<Items: IntoIterator<Item = T>>(items: Items) -> Self {
        Vec::from_iter(items).into()
    }
}

impl<I, T> Deref for IndexVec<I, T> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        &self.items
    }
}

impl<I: Idx, T> Index<I> for IndexVec<I, T> {
    type Output = T;

    fn index(&self, index: I) -> &T {
        &self.items[index.index()]
    }
}

impl<I: Idx, T> IndexMut<I> for IndexVec<I, T> {
    fn index_mut(&mut self, index: I) -> &mut T {
        &mut self.items[index.index()]
    }
}

/// A list of items for each index of type `I`. All lists share one vector, like the rows of a compressed
/// sparse row (CSR) matrix.
#[derive(Clone, Debug)]
pub(crate) struct Groups<I, T> {
    /// The items of all groups. Append the items of the next group here, and then call `end_group`.
    pub(crate) items: Vec<T>,
    /// The offset of each group in `items`, followed by the end of the last group.
    starts: Vec<u32>,
    index: PhantomData<I>,
}

impl<I: Idx, T> Groups<I, T> {
    pub(crate) fn new() -> Self {
        Self { items: Vec::new(), starts: vec![0], index: PhantomData }
    }

    /// Makes a group of the items that were appended since the last call.
    pub(crate) fn end_group(&mut self) {
        self.starts.push(to_u32(self.items.len()));
    }

    /// The offsets of a group's items in `items`.
    pub(crate) fn range(&self, group: I) -> Range<usize> {
        self.starts[group.index()] as usize..self.starts[group.index() + 1] as usize
    }

    pub(crate) fn of(&self, group: I) -> &[T] {
        &self.items[self.range(group)]
    }
}
