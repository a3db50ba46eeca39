//! What the replicated logs of `quorate-raft` and `quorate-paxos` share: bookkeeping that neither paper
//! describes. Elections, replication and commitment are in those crates. The registers of `quorate-paxos` also use
//! `wal_admission`, with its `identity`, `envelope` and `waiting`.
//!
//! Not part of the public API: this module may change in any release.
//!
//! Both crates import it as `shared`, and their mutant builds copy this module under that name. So its files
//! refer to each other through `super`, and to nothing else in this crate.

pub mod backlog;
pub mod batch;
pub mod capacity;
pub mod disk;
pub mod early;
pub mod envelope;
pub mod identity;
pub mod inflight;
pub mod repair;
pub mod retention;
pub mod settings;
pub mod snapshot;
pub mod store;
pub mod timeout;
pub mod waiting;
pub mod wal_admission;

use core::{fmt::Debug, hash::Hash};

/// Whether a check that runs after each step may scan so many items. A release build scans none, and a debug
/// build only a few, so that it does not become quadratic in its backlog.
#[inline]
pub const fn may_scan(items: usize) -> bool {
    cfg!(debug_assertions) && items <= 32
}

/// A position in a log. Each protocol has its own public type for it. All arithmetic saturates.
pub trait LogIndex: Copy + Debug + Default + Hash + Ord {
    /// The index with this number.
    fn new(number: u64) -> Self;

    /// The number of this index.
    fn get(self) -> u64;

    /// The index that is higher by `entries`.
    #[must_use]
    fn plus(self, entries: u64) -> Self {
        Self::new(self.get().saturating_add(entries))
    }

    /// The next index.
    #[must_use]
    fn next(self) -> Self {
        self.plus(1)
    }

    /// The previous index.
    #[must_use]
    fn previous(self) -> Self {
        Self::new(self.get().saturating_sub(1))
    }
}

/// An entry of a log, with the types that identify it.
pub trait LogEntry: Clone {
    /// Names the leader that created an entry: a term in Raft, a ballot in Paxos.
    type Term: Copy + Debug + Hash + Ord;
    /// The protocol's index type.
    type Index: LogIndex;
    /// A term and an index.
    type Id;

    /// Joins a term and an index.
    fn id(term: Self::Term, index: Self::Index) -> Self::Id;

    /// The inverse of [`id`](Self::id).
    fn split(id: Self::Id) -> (Self::Term, Self::Index);

    /// The entry's term.
    fn term(&self) -> Self::Term;

    /// An upper bound of the entry's encoded size, in bytes.
    fn bytes_bound(&self) -> usize;

    /// Whether the entry is a membership change.
    fn is_membership(&self) -> bool;
}
