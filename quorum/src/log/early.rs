//! What a follower does with appends that arrive before an earlier one.
//!
//! The missing append may be lost, or only late. So the follower keeps what has overtaken it, and waits a little
//! before it reports the gap.

use alloc::collections::BTreeMap;
use core::{
    hash::{Hash, Hasher},
    time::Duration,
};

use quorate_machine::Time;

use super::{LogEntry, LogIndex, batch::Batch};

/// Jitter may delay an append by the heartbeat interval divided by this.
const JITTER_DIVISOR: u32 = 5;
/// By how many heartbeat intervals a large append may be late on a link whose messages share its rate.
const SHARED_LINK_HEARTBEATS: u32 = 16;

/// The appends of the current leader that lie beyond the end of the log, and when to report that gap.
///
/// They are valid only as long as that leader is: it never changes an entry that it has sent.
#[derive(Clone, Debug)]
pub struct Early<E: LogEntry> {
    /// By the index before the first entry.
    appends: BTreeMap<E::Index, Kept<E>>,
    /// The sum of the sizes in `appends`.
    bytes: usize,
    /// Set once a message shows that the next entry is missing, until the log grows.
    gap: Option<Gap<E>>,
    order: Order,
}

#[derive(Clone, Debug)]
struct Kept<E: LogEntry> {
    arrival: Arrival<E>,
    entries: Batch<E>,
}

/// The log lacks an entry that the leader has sent.
#[derive(Clone, Debug)]
struct Gap<E: LogEntry> {
    /// The append that shows it.
    evidence: Arrival<E>,
    is_reported: bool,
}

/// An append that has arrived early, without its entries.
#[derive(Clone, Debug)]
struct Arrival<E: LogEntry> {
    at: Time,
    prev_term: E::Term,
    prev_index: E::Index,
    /// The leader's commit index in it.
    committed: E::Index,
}

/// In which order appends arrive, and so what a gap is likely to mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Order {
    /// No append has matched yet, so the leader is looking for the end of this log.
    Unknown,
    /// In the order in which they were sent, except for jitter.
    BySending,
    /// Small messages overtake large ones, as they do if each has a stream or a connection of its own.
    BySize,
}

impl<E: LogEntry> Early<E> {
    /// For a new leader.
    pub const fn new() -> Self {
        Self { appends: BTreeMap::new(), bytes: 0, gap: None, order: Order::Unknown }
    }

    /// Keeps an append that lies beyond the end of the log, unless `bytes_max` are kept already.
    pub fn keep(&mut self, now: Time, prev: E::Id, entries: Batch<E>, committed: E::Index, bytes_max: usize) {
        let (prev_term, prev_index) = E::split(prev);
        let arrival = Arrival { at: now, prev_term, prev_index, committed };
        if self.gap.is_none() {
            self.gap = Some(Gap { evidence: arrival.clone(), is_reported: false });
        }

        // A leader that is looking for the end of this log will send these entries again.
        if self.order == Order::Unknown || self.bytes >= bytes_max {
            return;
        }

        // A retransmission may join several appends.
        let kept = self.appends.get(&prev_index).map(|kept| &kept.entries);
        if entries.count() > kept.map_or(0, Batch::count) {
            self.bytes -= kept.map_or(0, Batch::bytes_bound);
            self.bytes += entries.bytes_bound();
            self.appends.insert(prev_index, Kept { arrival, entries });
        }
    }

    /// When to report the gap, if there is one that has not been reported.
    #[inline]
    pub fn due_at(&self, heartbeat: Duration) -> Option<Time> {
        let gap = self.gap.as_ref()?;
        if gap.is_reported { None } else { Some(gap.evidence.at + self.patience(heartbeat)) }
    }

    /// If the gap is overdue, counts it as reported, and returns an entry that the log lacks. It stays overdue.
    pub fn report(&mut self, now: Time, heartbeat: Duration) -> Option<E::Id> {
        let patience = self.patience(heartbeat);
        let gap = self.gap.as_mut()?;
        if !gap.is_reported && now < gap.evidence.at + patience {
            return None;
        }

        gap.is_reported = true;
        Some(E::id(gap.evidence.prev_term, gap.evidence.prev_index))
    }

    /// An append matches the log. Returns whether there is a gap, which it may close.
    #[inline]
    pub fn on_matched(&mut self, entries: &Batch<E>) -> bool {
        // A heartbeat that matches has overtaken nothing.
        if self.order == Order::Unknown || entries.is_empty() {
            self.order = Order::BySending;
        }
        self.gap.is_some() || !self.appends.is_empty()
    }

    /// A missing append of this size and with this commit index has extended the log.
    ///
    /// A retransmission never has a lower commit index than an earlier message. So a lower one proves that the
    /// append was only late, and if the gap has been reported, by more than jitter explains.
    pub fn on_filled(&mut self, bytes: usize, committed: E::Index) {
        let Some(gap) = self.gap.take() else { return };
        let was_late = match self.order {
            Order::BySize => committed <= gap.evidence.committed,
            Order::BySending | Order::Unknown => committed < gap.evidence.committed && gap.is_reported,
        };
        let is_largest = self.appends.values().all(|kept| kept.entries.bytes_bound() < bytes);
        self.order = if was_late && is_largest { Order::BySize } else { Order::BySending };
    }

    /// Takes the next append that a log which ends at `last` has reached, without the entries up to there. So
    /// it never replaces an entry.
    ///
    /// If the one after it is beyond another gap, that is a loss of its own, and may be overdue already. Any other
    /// gap needs new evidence, because its retransmission may be under way.
    pub fn take(&mut self, last: E::Index) -> Option<(E::Id, Batch<E>)> {
        let first = self.appends.first_entry()?;
        if *first.key() > last {
            return None;
        }

        let (index, kept) = first.remove_entry();
        self.bytes -= kept.entries.bytes_bound();

        let end = last.max(index.plus(kept.entries.count()));
        self.gap = match self.appends.first_key_value() {
            Some((prev, next)) if *prev > end && self.order == Order::BySending => {
                Some(Gap { evidence: next.arrival.clone(), is_reported: false })
            }
            Some(_) | None => None,
        };

        let overlap = usize::try_from(last.get() - index.get()).unwrap_or(usize::MAX).min(kept.entries.len());
        let Some(prev) = kept.entries[..overlap].last() else {
            return Some((E::id(kept.arrival.prev_term, index), kept.entries));
        };
        Some((E::id(prev.term(), index.plus(overlap as u64)), kept.entries.without_first(overlap)))
    }

    /// For how long a message may be missing on the link to the leader before it counts as lost.
    #[inline]
    pub fn patience(&self, heartbeat: Duration) -> Duration {
        match self.order {
            Order::Unknown => Duration::ZERO,
            Order::BySending => heartbeat / JITTER_DIVISOR,
            Order::BySize => heartbeat.saturating_mul(SHARED_LINK_HEARTBEATS),
        }
    }
}

impl<E: LogEntry> Default for Early<E> {
    fn default() -> Self {
        Self::new()
    }
}

/// Omits the times, which are specific to one run.
impl<E: LogEntry + Hash> Hash for Early<E> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let gap = self.gap.as_ref().map(|gap| (gap.evidence.prev_index, gap.is_reported));
        (gap, self.order, self.appends.len()).hash(hasher);
        for (index, kept) in &self.appends {
            (index, kept.arrival.prev_term, &kept.entries).hash(hasher);
        }
    }
}
