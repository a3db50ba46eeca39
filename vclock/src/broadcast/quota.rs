//! The quotas that decide which messages a nearly full store accepts.
//!
//! A message leaves the store once every member has it and the application's snapshot includes it. After a
//! partition, members may reconnect with full stores. If a full store rejected everything, no message would
//! ever reach every member, and the group would deadlock.
//!
//! So each origin has a quota in every store. Even a full store accepts a message that is immediately
//! deliverable, as long as its origin is within the quota. This guarantees progress. Among the messages that
//! some member lacks, the causally first ones are immediately deliverable, and no earlier message of their
//! origin is left in the store. So they always fit, reach every member and leave all stores, and the same
//! then holds for the next ones.

use alloc::collections::BTreeMap;
use core::num::NonZeroU64;

use super::{
    entry::{Entry, Origin, entry_bytes},
    state::Broadcast,
};
use crate::{Dot, VClock};

/// Decides which messages of a batch are stored when the store is at least half full.
pub(super) struct Quotas {
    /// What this node has delivered, and will have delivered once the stored part of the batch is on disk.
    deliverable: VClock<Origin>,
    /// How much of its quota each origin uses, in bytes.
    admitted: BTreeMap<Origin, usize>,
}

impl Broadcast {
    /// Whether the store has capacity for a message of this node. Messages that wait for their causes do not
    /// count: if the causes were lost with a disk or a removed member, they wait forever.
    pub(super) fn has_capacity_to_send(&self, bytes: usize) -> bool {
        let settled = self.store.bytes().saturating_sub(self.buffer.waiting_bytes());
        settled.saturating_add(bytes) <= self.config.store_bytes_max / 2
    }

    /// `None` if the store stays at most half full, so that the whole batch is accepted.
    pub(super) fn quotas(&self, bytes: usize) -> Option<Quotas> {
        let is_half_full = self.store.bytes().saturating_add(bytes) > self.config.store_bytes_max / 2;
        if !is_half_full {
            return None;
        }
        Some(Quotas { deliverable: self.buffer.delivered().clone(), admitted: BTreeMap::new() })
    }
}

impl Quotas {
    /// Whether to store this message. Dropping it is safe, because the node requests it again later.
    pub(super) fn admits(&mut self, entry: &Entry, bytes: usize, node: &Broadcast) -> bool {
        let max = node.config.store_bytes_max;
        let fits = node.store.bytes().saturating_add(bytes) <= max;
        if !self.is_next(entry) {
            // Some messages wait forever, so leave half of the store to others.
            return fits && node.buffer.waiting_bytes().saturating_add(bytes) <= max / 2;
        }

        let is_within_quota = self.charge_quota(entry.dot, bytes, node);
        let is_admitted = is_within_quota || fits;
        if is_admitted {
            self.deliverable.observe(entry.dot);
        }
        is_admitted
    }

    /// Whether the message can be delivered as soon as it is on disk.
    fn is_next(&self, entry: &Entry) -> bool {
        let Dot { actor, counter } = entry.dot;
        self.deliverable.get(&actor) == counter.get() - 1
            && entry.after.diff(&self.deliverable).all(|range| *range.actor == actor)
    }

    /// Charges the message to its origin, and returns whether the origin is within its quota.
    fn charge_quota(&mut self, dot: Dot<Origin>, bytes: usize, node: &Broadcast) -> bool {
        let config = &node.config;
        let quota = config.quota_bytes();
        let is_known =
            self.deliverable.get(&dot.actor) > 0 || self.deliverable.len() < config.clock_len_max();

        let admitted = self.admitted.entry(dot.actor).or_insert_with(|| {
            let first = Dot { counter: NonZeroU64::MIN, ..dot };
            let earlier = node.store.stored().range(first..dot).chain(node.store.pending().range(first..dot));
            earlier.map(|(_, entry)| entry_bytes(entry)).sum()
        });
        *admitted = admitted.saturating_add(bytes);
        is_known && *admitted <= quota
    }
}
