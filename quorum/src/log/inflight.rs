//! The appends that a leader has sent to one follower, and which of them to send again.

use core::{
    hash::{Hash, Hasher},
    time::Duration,
};

use quorate_machine::{Queue, Time};

use super::{
    LogIndex,
    repair::{Load, PROMPT_HEARTBEATS, Repair, Unacknowledged},
};

/// The unacknowledged appends, in order and without gaps.
#[derive(Clone, Debug, Default)]
pub struct Inflight<I> {
    appends: Queue<SentAppend<I>>,
    /// The sum of the sizes in `appends`.
    bytes: usize,
    repair: Repair,
    /// The retransmission that is due.
    lost: Option<Lost<I>>,
}

#[derive(Clone, Copy, Debug)]
struct SentAppend<I> {
    /// The index before the first entry.
    prev: I,
    last: I,
    bytes: usize,
    at: Time,
}

/// Entries to send again.
#[derive(Clone, Copy, Debug, Hash)]
pub struct Lost<I> {
    /// The index before the first one.
    pub after: I,
    /// The index of the last one.
    pub upto: I,
}

impl<I: LogIndex> Inflight<I> {
    /// The number of appends.
    #[inline]
    pub fn count(&self) -> usize {
        self.appends.len()
    }

    /// Their size.
    #[inline]
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether one of them has this entry.
    pub fn contains(&self, index: I) -> bool {
        let (Some(oldest), Some(newest)) = (self.appends.first(), self.appends.last()) else { return false };
        oldest.prev < index && index <= newest.last
    }

    /// When the oldest one was sent.
    pub fn oldest(&self) -> Option<Time> {
        Some(self.appends.first()?.at)
    }

    /// When the newest one was sent.
    pub fn newest(&self) -> Option<Time> {
        Some(self.appends.last()?.at)
    }

    /// The entries after `prev` and up to `last` are sent for the first time.
    #[inline]
    pub fn on_sent(&mut self, now: Time, prev: I, last: I, bytes: usize) {
        self.appends.push(SentAppend { prev, last, bytes, at: now });
        self.bytes += bytes;
    }

    /// The follower has the log up to `upto`.
    #[inline]
    pub fn on_acknowledged(&mut self, upto: I) {
        while let Some(append) = self.appends.pop_if(|append| append.last <= upto) {
            self.bytes -= append.bytes;
        }
    }

    /// The follower lacks the entry after `after`, which is in flight. The window has `bytes_max`.
    pub fn on_gap(&mut self, now: Time, after: I, bytes_max: usize, heartbeat: Duration) {
        let first = self.appends.partition_point(|append| append.last <= after);
        let Some(oldest) = self.appends.get(first) else { return };

        // If the follower has kept nothing, as after an outage, no copy is needless.
        let has_short_queue = now.since(oldest.at) <= heartbeat.saturating_mul(PROMPT_HEARTBEATS);
        let has_capacity = has_short_queue && self.bytes < bytes_max / 4 * 3;
        let is_light = has_capacity || self.repair.is_continued_at(after.get());
        let load = if is_light { Load::Light } else { Load::Heavy };

        let missing = self.appends[first..].iter();
        let missing = missing.map(|append| Unacknowledged { upto: append.last.get(), bytes: append.bytes });

        if let Some(upto) = self.repair.on_gap(now, after.get(), missing, load, heartbeat) {
            self.lost = Some(Lost { after, upto: I::new(upto) });
        }
    }

    /// Takes the retransmission that is due.
    #[inline]
    pub fn take_lost(&mut self) -> Option<Lost<I>> {
        self.lost.take()
    }
}

/// Omits the times, which are specific to one run.
impl<I: LogIndex> Hash for Inflight<I> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.appends.len(), self.repair, self.lost).hash(hasher);
        for append in self.appends.iter() {
            (append.last, append.bytes).hash(hasher);
        }
    }
}
