//! Consecutive entries in one allocation, which the log, a record, the messages to all followers and an event
//! share.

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
    /// The term of all entries, if they have the same.
    term: Option<E::Term>,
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
        Self(Some(Arc::new(Inner {
            count: 1,
            bytes_bound: entry.bytes_bound(),
            term: Some(entry.term()),
            may_have_members: entry.is_membership(),
            entries: Shape::One([entry]),
        })))
    }

    /// A batch of at least two entries, whose size, term and membership flag the caller has computed.
    pub(super) fn many(
        entries: Vec<E>,
        bytes_bound: usize,
        term: Option<E::Term>,
        may_have_members: bool,
    ) -> Self {
        let count = entries.len() as u64;
        let entries = Shape::Many(entries);
        Self(Some(Arc::new(Inner { count, bytes_bound, term, may_have_members, entries })))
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

    /// The term of all entries. `None` if there are none, or if their terms differ, which is rare.
    #[inline]
    pub fn common_term(&self) -> Option<E::Term> {
        self.0.as_ref()?.term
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
        let first_term = entries[0].term();
        let has_one_term = entries.iter().all(|entry| entry.term() == first_term);
        let term = if has_one_term { Some(first_term) } else { None };
        let may_have_members = entries.iter().any(E::is_membership);
        Self::many(entries, bytes_bound, term, may_have_members)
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
