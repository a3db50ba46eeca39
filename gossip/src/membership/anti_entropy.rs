//! Anti-entropy. Every message carries a checksum of the sender's member table. A node that has missed
//! updates notices the mismatch, and fetches the buckets of the table that differ.
//!
//! While updates spread, checksums differ anyway, so a node first waits for them to end. Under steady writes
//! they never do, and it compares once per `heal_every`.

use alloc::vec::Vec;
use core::{
    cmp::Reverse,
    hash::{Hash, Hasher},
};

use quorate_machine::{NodeId, Time};

use super::{Membership, Row, Status, Update, table::BUCKETS};
use crate::{context::Context, message::Body};

/// The number of messages at which the response to a comparison is truncated.
const PAGES: usize = 16;
/// Departed members may take this many messages even if the live ones leave fewer.
const DEPARTED_PAGES_MIN: usize = 4;
/// Responses start at random rows, so some bring nothing new. One such round is allowed per this many rows.
const ROWS_PER_ROUND: usize = 256;
/// Under steady writes checksums may never match. Then joining ends once this many comparisons have found no
/// new member.
const FRUITLESS_MAX: u32 = 5;

/// When this node compares tables, and whether its own has been complete yet.
#[derive(Clone, Debug)]
pub(super) struct AntiEntropy {
    /// The earliest time for the next comparison.
    compare_at: Time,
    /// The first mismatch of checksums since the last comparison, or since they matched in a quiet group.
    differs_since: Option<Time>,
    comparison: Comparison,
    /// Whether this node may not know all members yet. It never becomes true again.
    is_joining: bool,
    /// How many comparisons have found no new member while this node was joining.
    fruitless_comparisons: u32,
}

/// The progress of a comparison that takes several rounds.
#[derive(Clone, Copy, Debug, Default, Hash)]
struct Comparison {
    /// The highest number of live members since it began.
    live: usize,
    /// The rounds since that number last rose.
    idle_rounds: usize,
    has_response: bool,
}

impl AntiEntropy {
    pub(super) fn new(now: Time) -> Self {
        Self {
            compare_at: now,
            differs_since: None,
            comparison: Comparison::default(),
            is_joining: true,
            fruitless_comparisons: 0,
        }
    }

    /// Notes that the checksums differ, and returns whether it is time for a comparison.
    fn note_mismatch(&mut self, cx: &Context<'_>, is_quiet: bool) -> bool {
        let differs_since = *self.differs_since.get_or_insert(cx.now);
        let is_overdue = cx.now.since(differs_since) >= cx.config.heal_every;
        (is_quiet || is_overdue || self.is_joining) && cx.now >= self.compare_at
    }

    /// Evaluates the last comparison, and begins the next one with `live` members in the table.
    fn begin_comparison(&mut self, live: usize) {
        let was_fruitless = self.comparison.has_response && live <= self.comparison.live;
        if self.is_joining && was_fruitless {
            self.fruitless_comparisons += 1;
        }

        self.differs_since = None;
        self.comparison = Comparison { live, idle_rounds: 0, has_response: false };
    }
}

/// Omits the times, which are specific to one run.
impl Hash for AntiEntropy {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.differs_since.is_some(), self.comparison, self.is_joining, self.fruitless_comparisons)
            .hash(state);
    }
}

/// At the node that requests a comparison.
impl Membership {
    /// Whether this node is still joining, that is, may not know all members yet.
    pub(crate) const fn is_joining(&self) -> bool {
        self.anti_entropy.is_joining
    }

    /// Starts a comparison with a node whose checksum differs. `is_quiet` says that its message had no updates.
    pub(crate) fn on_checksum(&mut self, cx: &mut Context<'_>, from: NodeId, checksum: u64, is_quiet: bool) {
        let is_quiet = is_quiet && self.updates.is_empty();
        if checksum == self.table.checksum() {
            self.finish_joining(cx);
            self.stale.trust_table(cx.now);
            // Under load, the other node may just have missed the same update.
            if is_quiet {
                self.anti_entropy.differs_since = None;
            }
            return;
        }

        let is_due = self.anti_entropy.note_mismatch(cx, is_quiet);
        if !is_due {
            return;
        }

        self.anti_entropy.begin_comparison(self.table.live());
        if self.anti_entropy.fruitless_comparisons >= FRUITLESS_MAX {
            self.finish_joining(cx);
        }
        self.request_comparison(cx, from);
    }

    /// Continues a truncated comparison while it finds members. Under steady writes, or if this table is
    /// full, the tables of a large group never become equal.
    pub(crate) fn on_synced(&mut self, cx: &mut Context<'_>, from: NodeId, more: bool) {
        let comparison = &mut self.anti_entropy.comparison;
        comparison.has_response = true;
        if !more {
            return;
        }

        comparison.idle_rounds += 1;
        if self.table.live() > comparison.live {
            comparison.live = self.table.live();
            comparison.idle_rounds = 0;
        }
        if comparison.idle_rounds <= 1 + self.table.len() / ROWS_PER_ROUND {
            self.request_comparison(cx, from);
        }
    }

    fn request_comparison(&mut self, cx: &mut Context<'_>, with: NodeId) {
        self.anti_entropy.compare_at = cx.now + cx.config.probe_every;
        cx.counters.comparisons += 1;
        self.send_without_gossip(cx, with, Body::Sync(self.table.checksums().to_vec()));
    }

    /// Finishes joining, now that the table is complete. From here on, this process wins against a joining
    /// one with the same id.
    fn finish_joining(&mut self, cx: &mut Context<'_>) {
        if self.anti_entropy.is_joining {
            self.anti_entropy.is_joining = false;
            self.raise_version(cx, self.version().number + 1);
        }
    }
}

/// At the node that responds.
impl Membership {
    /// Responds with the rows of all buckets that differ, as far as they fit. Live members come first, since
    /// an old group has far more departed ones.
    pub(crate) fn on_sync(&self, cx: &mut Context<'_>, from: NodeId, checksums: &[u64]) {
        if checksums.len() != BUCKETS {
            cx.counters.nonsense += 1;
            return;
        }

        let differs = |bucket: usize| checksums.get(bucket) != self.table.checksums().get(bucket);
        // Large tables take several rounds, so each round starts at a random row.
        let begin = cx.random_index(self.table.len());
        let (mut live, mut gone): (Vec<&Row>, Vec<&Row>) = self
            .table
            .rows_of_buckets(begin, differs)
            .filter(|row| self.stale.can_vouch_for(row))
            .partition(|row| row.status.is_live());

        // The requester lists no member of an empty bucket, but it keeps the addresses of the dead.
        gone.retain(|row| row.status == Status::Down || checksums[row.bucket()] != 0);
        // The latest departures are the likeliest to be missed, but the others need their turn too.
        if begin.is_multiple_of(2) {
            gone.sort_by_cached_key(|row| Reverse(self.departed.since(row.id)));
        }

        let mut pages = Vec::new();
        let mut has_all_live = self.fill_pages(cx, &mut pages, &live, PAGES);
        if !has_all_live {
            // Send whole buckets instead. Those then match, so that no later round repeats their rows.
            let first = live[0].bucket();
            live.sort_by_key(|row| (row.bucket() + BUCKETS - first) % BUCKETS);
            pages.clear();
            has_all_live = self.fill_pages(cx, &mut pages, &live, PAGES);
        }

        let pages_max = PAGES.max(pages.len() + DEPARTED_PAGES_MIN);
        self.fill_pages(cx, &mut pages, &gone, pages_max);

        let last = pages.len();
        for (nth, page) in (1..).zip(pages) {
            self.send_updates(cx, from, Body::Synced { more: !has_all_live && nth == last }, page);
        }
    }

    /// Appends rows to a response of at most `pages_max` messages, and returns whether all have fitted.
    fn fill_pages(
        &self,
        cx: &Context<'_>,
        pages: &mut Vec<Vec<Update>>,
        rows: &[&Row],
        pages_max: usize,
    ) -> bool {
        let capacity = self.capacity_beside(cx, &Body::Synced { more: true });
        let mut used: usize = pages.last().map_or(0, |page| page.iter().map(Update::bytes).sum());
        for row in rows {
            let update = row.update(cx.config.id);
            let bytes = update.bytes();
            if pages.is_empty() || used + bytes > capacity {
                if pages.len() >= pages_max {
                    return false;
                }
                pages.push(Vec::new());
                used = 0;
            }

            let last = pages.len() - 1;
            pages[last].push(update);
            used += bytes;
        }
        true
    }
}
