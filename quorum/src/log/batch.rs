//! Consecutive entries in one allocation, which the log, a record, the messages to all followers and an event share.

use alloc::{sync::Arc, vec::Vec};
use core::{
    fmt,
    hash::{Hash, Hasher},
    ops::Deref,
};

use super::LogEntry;

/// An immutable batch of entries. It compares, hashes and prints as a slice of them.
#[derive(Clone)]
pub struct Batch<E: LogEntry>(Option<Arc<Inner<E>>>);

/// What every step needs to know about the entries is computed once.
struct Inner<E: LogEntry> {
    count: u64,
    bytes_bound: usize,
    terms: (E::Term, E::Term),
    is_rising: bool,
    may_have_members: bool,
    entries: Shape<E>,
}

enum Shape<E> {
    /// Held in place, to save an allocation.
    One([E; 1]),
    Many(Vec<E>),
}

impl<E: LogEntry> Batch<E> {
    /// An empty batch.
    pub const fn new() -> Self {
        Self(None)
    }

    /// A batch of one entry.
    #[inline]
    pub fn one(entry: E) -> Self {
        let (bytes_bound, terms) = (entry.bytes_bound(), (entry.term(), entry.term()));
        let (may_have_members, entries) = (entry.is_membership(), Shape::One([entry]));
        Self(Some(Arc::new(Inner {
            count: 1,
            bytes_bound,
            terms,
            is_rising: true,
            may_have_members,
            entries,
        })))
    }

    /// A batch of entries about which the caller knows the rest.
    pub(super) fn many(entries: Vec<E>, bytes_bound: usize, is_rising: bool, may_have_members: bool) -> Self {
        let (Some(first), Some(last)) = (entries.first(), entries.last()) else { return Self::new() };
        let (count, terms) = (entries.len() as u64, (first.term(), last.term()));
        let entries = Shape::Many(entries);
        Self(Some(Arc::new(Inner { count, bytes_bound, terms, is_rising, may_have_members, entries })))
    }

    /// An upper bound of the encoded size of all entries, in bytes.
    #[inline]
    pub fn bytes_bound(&self) -> usize {
        self.0.as_ref().map_or(0, |batch| batch.bytes_bound)
    }

    /// How many entries there are.
    #[inline]
    pub fn count(&self) -> u64 {
        self.0.as_ref().map_or(0, |batch| batch.count)
    }

    /// The terms of the first and of the last entry.
    #[inline]
    pub fn terms(&self) -> Option<(E::Term, E::Term)> {
        self.0.as_ref().map(|batch| batch.terms)
    }

    /// Whether the terms never decrease.
    #[inline]
    pub fn is_rising(&self) -> bool {
        self.0.as_ref().is_none_or(|batch| batch.is_rising)
    }

    /// False only if no entry is a membership change.
    #[inline]
    pub fn may_have_members(&self) -> bool {
        self.0.as_ref().is_some_and(|batch| batch.may_have_members)
    }

    /// A copy without the first `count` entries.
    #[cold]
    #[must_use]
    pub fn without_first(&self, count: usize) -> Self {
        self.iter().skip(count).cloned().collect()
    }
}

impl<E: LogEntry> Default for Batch<E> {
    fn default() -> Self {
        Self::new()
    }
}

impl<E: LogEntry> Deref for Batch<E> {
    type Target = [E];

    #[inline]
    fn deref(&self) -> &[E] {
        match self.0.as_deref() {
            None => &[],
            Some(Inner { entries: Shape::One(entry), .. }) => entry,
            Some(Inner { entries: Shape::Many(entries), .. }) => entries,
        }
    }
}

impl<E: LogEntry> From<Vec<E>> for Batch<E> {
    fn from(mut entries: Vec<E>) -> Self {
        if entries.len() < 2 {
            return entries.pop().map_or_else(Self::new, Self::one);
        }
        let bytes_bound = entries.iter().map(E::bytes_bound).sum();
        let is_rising = entries.is_sorted_by_key(E::term);
        let may_have_members = entries.iter().any(E::is_membership);
        Self::many(entries, bytes_bound, is_rising, may_have_members)
    }
}

impl<E: LogEntry> FromIterator<E> for Batch<E> {
    fn from_iter<I: IntoIterator<Item = E>>(entries: I) -> Self {
        let mut entries = entries.into_iter();
        match (entries.next(), entries.next()) {
            (None, _) => Self::new(),
            (Some(one), None) => Self::one(one),
            (Some(one), Some(two)) => [one, two].into_iter().chain(entries).collect::<Vec<E>>().into(),
        }
    }
}

impl<E: LogEntry + PartialEq> PartialEq for Batch<E> {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl<E: LogEntry + Eq> Eq for Batch<E> {}

impl<E: LogEntry + Hash> Hash for Batch<E> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (**self).hash(state);
    }
}

impl<E: LogEntry + fmt::Debug> fmt::Debug for Batch<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(f)
    }
}
