//! The values of one key that no other write has overwritten: a dotted version vector set.

mod encoding;
mod entry;
#[cfg(feature = "serde")]
mod serial;
mod sync;
mod write;

use alloc::vec::Vec;
use core::{cmp::Ordering, fmt};

use self::entry::Entry;
pub use self::write::{DataLoss, UpdateError};
use crate::{Dot, VClock, text::Name};

/// A dotted version vector set: the concurrent values (siblings) of one key in a Dynamo-style store (Preguiça
/// et al. 2012; Almeida et al. 2014). As a CRDT, it is a multi-value register.
///
/// Each write gets a [`Dot`] from the replica that coordinates it. Its value stays until a client that has
/// read it writes again. The [`context`](Self::context) that comes with a read records which values the
/// client has seen. A write with a stale context becomes a sibling of the values that it has not seen. No
/// write is lost, and the number of siblings stays bounded.
///
/// Each actor has two counters: how many of its writes have been *seen*, and how many of these have been
/// *discarded*, that is overwritten or deleted. The values in between are stored. [`sync`](Self::sync) takes
/// the maximum of both counters. This is a least upper bound, so replicas that have synced with each other
/// are equal, in whatever order they did it.
///
/// Costs for n actors, and m in the other:
///
/// - [`update`](Self::update), [`sync`](Self::sync), [`discard`](Self::discard), [`compare`](Self::compare):
///   O(n + m), and the values that are added or removed.
/// - [`context`](Self::context): O(n).
///
/// An actor of 8 bytes takes 40 bytes, plus its values.
///
/// ```
/// use quorate_vclock::{Siblings, VClock};
///
/// let mut cart = Siblings::new(); // on the server "s"
/// cart.update(&VClock::new(), "s", "milk")?;
/// let read = cart.context(); // a client reads milk
/// cart.update(&VClock::new(), "s", "eggs")?; // another client has not read it
/// assert_eq!(cart.values().collect::<Vec<_>>(), [&"milk", &"eggs"]);
///
/// cart.update(&read, "s", "milk and bread")?; // has read milk, but not eggs
/// assert_eq!(cart.values().collect::<Vec<_>>(), [&"eggs", &"milk and bread"]);
/// # Ok::<(), quorate_vclock::error::UpdateError<&str>>(())
/// ```
///
/// # Actors are replicas
/// The actor of a dot is the replica that coordinates the write, never the client, because the context has an
/// entry for each actor. A replica derives its dots from the siblings that it stores, so it must keep them
/// forever. If it loses them, even for a single key, it would reuse dots, and other replicas would treat its
/// writes as duplicates. It must then continue with a new id: use pairs of a name and an epoch as actors, and
/// increment the epoch.
///
/// [`update`](Self::update) detects a lost state if the context names more writes of the replica than it
/// stores ([`UpdateError::DataLoss`]); [`remembers`](Self::remembers) checks the same for siblings from other
/// replicas. A write with an empty context cannot be checked. So if a replica may have lost data, it must use
/// a new epoch for each key that it does not find.
///
/// # Deleting
/// To delete what a client has read, call [`discard`](Self::discard) with the context of that read. The
/// remaining counters also delete the values on replicas that sync later. If a delete should have a dot of
/// its own, be acknowledged, and conflict visibly with concurrent writes, write a tombstone instead: use
/// `V = Option<T>` and the value `None`.
///
/// In both cases a key without values still needs memory for its context. If you drop the context, the
/// replica no longer knows which dots it has used, and a lagging replica can resurrect deleted values. So
/// **use a new epoch to write a key whose context was dropped**, as after data loss. The context of the
/// lagging replica does not include the new dots, so the new write is kept.
#[doc(alias("DVVSet", "DottedVersionVector", "MVReg"))]
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Siblings<A, V> {
    /// Sorted by actor.
    entries: Vec<Entry<A, V>>,
}

impl<A, V> Siblings<A, V> {
    /// Creates the siblings of a key that has never been written.
    pub const fn new() -> Self {
        Self { entries: Vec::new() }
    }

    /// The number of values.
    pub fn len(&self) -> usize {
        self.entries.iter().map(|entry| entry.values.len()).sum()
    }

    /// Whether there are no values. There may have been some before: see [`context`](Self::context).
    pub fn is_empty(&self) -> bool {
        self.entries.iter().all(|entry| entry.values.is_empty())
    }

    /// The writes that have been seen. Return it with the values of a read; the client passes it back with
    /// its next write.
    ///
    /// ```
    /// # use quorate_vclock::{Siblings, VClock};
    /// let mut key = Siblings::new();
    /// key.update(&VClock::new(), "server", "draft")?;
    /// let read = key.context();
    /// assert_eq!(read.to_string(), "{server:1}");
    ///
    /// key.update(&read, "server", "final")?; // overwrites what was read
    /// assert!(key.values().eq([&"final"]));
    /// # Ok::<(), quorate_vclock::error::UpdateError<&str>>(())
    /// ```
    pub fn context(&self) -> VClock<A>
    where
        A: Ord + Clone,
    {
        let latest = |entry: &Entry<A, V>| Dot { actor: entry.actor.clone(), counter: entry.seen };
        self.entries.iter().map(latest).collect()
    }

    /// The values with their dots, sorted by dot.
    pub fn iter(&self) -> impl Iterator<Item = (Dot<&A>, &V)> {
        self.entries.iter().flat_map(Entry::iter)
    }

    /// The values, sorted by dot.
    ///
    /// ```
    /// # use quorate_vclock::{Siblings, VClock};
    /// let mut key = Siblings::new();
    /// key.update(&VClock::new(), "b", "tea")?;
    /// key.update(&VClock::new(), "a", "coffee")?; // a concurrent write
    /// assert!(key.values().eq([&"coffee", &"tea"]));
    /// # Ok::<(), quorate_vclock::error::UpdateError<&str>>(())
    /// ```
    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.entries.iter().flat_map(|entry| &entry.values)
    }

    /// The values, sorted by dot.
    pub fn into_values(self) -> impl Iterator<Item = V> {
        self.entries.into_iter().flat_map(|entry| entry.values)
    }

    /// Converts each value and keeps the dots.
    pub fn map<W>(self, mut change: impl FnMut(V) -> W) -> Siblings<A, W> {
        let entries = self.entries.into_iter().map(|entry| Entry {
            actor: entry.actor,
            seen: entry.seen,
            values: entry.values.into_iter().map(&mut change).collect(),
        });
        Siblings { entries: entries.collect() }
    }

    /// The greatest value by this order, for last-writer-wins (LWW) by the writers' timestamps, for example.
    /// Ties go to the greatest dot, so that all replicas choose the same value.
    ///
    /// This does not change the siblings. To discard the other values, write the result back, or use
    /// [`resolve`](Self::resolve).
    ///
    /// ```
    /// # use quorate_vclock::{Siblings, VClock};
    /// let mut key = Siblings::new();
    /// key.update(&VClock::new(), "a", (1_700, "later"))?; // a timestamp and a value
    /// key.update(&VClock::new(), "b", (1_200, "earlier"))?;
    /// let (_, winner) = key.last_by(|left, right| left.0.cmp(&right.0)).unwrap();
    /// assert_eq!(winner.1, "later");
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[doc(alias = "lww")]
    pub fn last_by(&self, mut order: impl FnMut(&V, &V) -> Ordering) -> Option<(Dot<&A>, &V)> {
        // The iterator is sorted by dot, and `max_by` returns the last of several equal maxima.
        self.iter().max_by(|(_, left), (_, right)| order(left, right))
    }
}

impl<A, V> Default for Siblings<A, V> {
    fn default() -> Self {
        Self::new()
    }
}

/// Like a clock, with the values of the latest dots in parentheses: in `{a:3(x, y), b:1}` the dots of `x` and
/// `y` are `a:2` and `a:3`.
impl<A: fmt::Display, V: fmt::Display> fmt::Display for Siblings<A, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        for (at, entry) in self.entries.iter().enumerate() {
            let comma = if at == 0 { "" } else { ", " };
            write!(f, "{comma}{}:{}", Name::in_clock(&entry.actor), entry.seen)?;
            for (at, value) in entry.values.iter().enumerate() {
                let separator = if at == 0 { "(" } else { ", " };
                write!(f, "{separator}{value}")?;
            }
            if !entry.values.is_empty() {
                f.write_str(")")?;
            }
        }
        f.write_str("}")
    }
}

impl<A: fmt::Debug, V: fmt::Debug> fmt::Debug for Siblings<A, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map()
            .entries(self.entries.iter().map(|entry| (&entry.actor, (entry.seen, &entry.values))))
            .finish()
    }
}
