//! Anti-entropy. Every message carries a checksum of the sender's member table. A node that has missed
//! updates notices the mismatch, and fetches the buckets of the table that differ.
//!
//! While updates spread, checksums differ anyway, so a node first waits for them to end. Under steady writes
//! they never do, and it compares once per `heal_every`.

use alloc::vec::Vec;
use core::cmp::Reverse;

use quorate_machine::{NodeId, OutboxOf, Time};

use crate::{
    claim::{Claim, Status},
    member_table::{BUCKETS, Row},
    message::Body,
    node::Gossip,
};

/// The number of messages at which the response to a comparison is truncated.
const PAGES: usize = 16;
/// Departed members may take this many messages even if the live ones leave fewer.
const DEPARTED_PAGES_MIN: usize = 4;
/// Responses start at random rows, so some bring nothing new. One such round is allowed per this many rows.
const ROWS_PER_ROUND: usize = 256;
/// Under steady writes checksums may never match. Then joining ends once this many comparisons have found no
/// new member.
const FRUITLESS_MAX: u32 = 5;

/// The progress of a comparison that takes several rounds.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(crate) struct Comparison {
    /// The highest number of live members since it began.
    live: usize,
    /// The rounds since that number last rose.
    idle_rounds: usize,
    has_response: bool,
}

impl Gossip {
    /// Starts a comparison with a node whose checksum differs. `is_quiet`: its message had no updates.
    pub(crate) fn compare(
        &mut self,
        now: Time,
        with: NodeId,
        sum: u64,
        is_quiet: bool,
        out: &mut OutboxOf<Self>,
    ) {
        let is_quiet = is_quiet && self.updates.is_empty();
        if sum == self.table.sum() {
            self.finish_joining(now);
            self.trust_table(now);
            // Under load, the other node may just have missed the same update.
            if is_quiet {
                self.differs_since = None;
            }
            return;
        }

        let differs_since = *self.differs_since.get_or_insert(now);
        let is_overdue = now.since(differs_since) >= self.config.heal_every;
        if (is_quiet || is_overdue || self.is_joining) && now >= self.compare_at {
            self.count_fruitless_comparison(now);
            self.differs_since = None;
            self.comparison = Comparison { live: self.table.live(), idle_rounds: 0, has_response: false };
            self.request_comparison(now, with, out);
        }
    }

    /// Evaluates a joining node's last comparison.
    fn count_fruitless_comparison(&mut self, now: Time) {
        let is_fruitless = self.comparison.has_response && self.table.live() <= self.comparison.live;
        if !self.is_joining || !is_fruitless {
            return;
        }

        self.fruitless_comparisons += 1;
        if self.fruitless_comparisons >= FRUITLESS_MAX {
            self.finish_joining(now);
        }
    }

    /// Finishes joining, now that the table is complete. From here on, this process wins against a joining
    /// one with the same id.
    fn finish_joining(&mut self, now: Time) {
        if self.is_joining {
            self.is_joining = false;
            let number = self.own().version.number + 1;
            self.update_own_claim(now, number, |_| {});
        }
    }

    fn request_comparison(&mut self, now: Time, with: NodeId, out: &mut OutboxOf<Self>) {
        self.compare_at = now + self.config.probe_every;
        self.counters.comparisons += 1;
        self.send_without_updates(with, Body::Compare(self.table.sums().to_vec()), out);
    }

    /// Responds with the rows of all buckets that differ, as far as they fit. Live members come first, since
    /// an old group has far more departed ones.
    pub(crate) fn on_compare(&mut self, from: NodeId, sums: &[u64], out: &mut OutboxOf<Self>) {
        if sums.len() != BUCKETS {
            self.counters.nonsense += 1;
            return;
        }

        let own = *self.table.sums();
        let differs = |bucket: usize| sums.get(bucket) != own.get(bucket);
        // Large tables take several rounds, so each round starts at a random row.
        let begin = usize::try_from(self.rng.below(self.table.len() as u64)).unwrap_or(0);
        let (live, mut gone): (Vec<&Row>, Vec<&Row>) = self
            .table
            .rows_of_buckets(begin, differs)
            .filter(|row| self.can_vouch_for(row))
            .partition(|row| row.status.is_live());
        // The requester lists no member of an empty bucket, but it keeps the addresses of the dead.
        gone.retain(|row| row.status == Status::Down || sums[row.bucket()] != 0);
        // The latest departures are the likeliest to be missed, but the others need their turn too.
        if begin % 2 == 0 {
            gone.sort_by_cached_key(|row| Reverse(self.gone.get(&row.id).map(|gone| gone.since)));
        }

        let mut pages = Vec::new();
        let more = !self.fill_pages(&mut pages, &live, PAGES);
        let pages_max = PAGES.max(pages.len() + DEPARTED_PAGES_MIN);
        self.fill_pages(&mut pages, &gone, pages_max);

        let last = pages.len();
        for (nth, page) in (1..).zip(pages) {
            self.send_claims(from, Body::Compared { more: more && nth == last }, page, out);
        }
    }

    /// Appends rows to a response of at most `pages_max` messages, and returns whether all have fitted.
    fn fill_pages(&self, pages: &mut Vec<Vec<Claim>>, rows: &[&Row], pages_max: usize) -> bool {
        let capacity = self.capacity_for_claims(&Body::Compared { more: true });
        let mut used: usize = pages.last().into_iter().flatten().map(Claim::bytes).sum();
        for row in rows {
            let claim = row.claim(self.config.id);
            let bytes = claim.bytes();
            if let Some(page) = pages.last_mut().filter(|_| used + bytes <= capacity) {
                page.push(claim);
                used += bytes;
            } else if pages.len() < pages_max {
                pages.push(alloc::vec![claim]);
                used = bytes;
            } else {
                return false;
            }
        }
        true
    }

    /// Continues a truncated comparison while it finds members. Under steady writes, or if this table is
    /// full, the tables of a large group never become equal.
    pub(crate) fn on_compared(&mut self, now: Time, from: NodeId, more: bool, out: &mut OutboxOf<Self>) {
        self.comparison.has_response = true;
        if !more {
            return;
        }

        self.comparison.idle_rounds += 1;
        if self.table.live() > self.comparison.live {
            self.comparison.live = self.table.live();
            self.comparison.idle_rounds = 0;
        }
        if self.comparison.idle_rounds <= 1 + self.table.len() / ROWS_PER_ROUND {
            self.request_comparison(now, from, out);
        }
    }
}
