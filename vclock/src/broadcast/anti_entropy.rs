//! Anti-entropy: members exchange digests, and send each other the messages that they request.

use alloc::{sync::Arc, vec::Vec};

use quorate_machine::{NodeId, OutboxOf};

use super::{
    entry::{Content, Entry, Origin, Snapshot, batches, bounds, entry_bytes},
    message::{Message, Want},
    state::Broadcast,
};
use crate::{DotRange, VClock};

/// The maximum number of ranges in one request.
pub(super) const RANGES_MAX: usize = 64;

impl Broadcast {
    /// Does the periodic work, once per digest interval:
    ///
    /// 1. It forgets the state of nodes that are no longer peers.
    /// 2. It decides which missing messages count as lost, and which peer to ask for them.
    /// 3. It sends a digest to each peer whose clock may differ. The requests travel in these digests.
    /// 4. It announces a recent start to the contacts, and drops the messages that it has kept for them.
    /// 5. It schedules the next tick, unless all members agree and there is nothing to announce.
    pub(super) fn tick(&mut self, out: &mut OutboxOf<Self>) {
        self.forget_contacts();
        let delivered = self.buffer.delivered().clone();
        let known = self.sought();
        let mut all_agree = self.is_member() && delivered.descends(&known);
        let peers = self.peers();
        self.flow_control.on_tick(&peers);

        self.repairs.advance(&delivered);
        self.detect_losses(known);
        let mut wants = self.probes();
        if let Some((peer, want)) = self.next_request() {
            wants.insert(peer, want);
        }

        for peer in peers {
            let row = self.matrix.row(&self.origin_of(peer));
            // A peer that has never sent a digest may be behind or ahead.
            let is_unknown = !self.births.contains_key(&peer);
            let is_behind = is_unknown || row.is_none_or(|row| !row.descends(&delivered));
            let needs_answer = is_behind || self.requests.is_open(peer);
            if needs_answer || self.digests_sent.get(&peer) != Some(&delivered) {
                self.send_digest(peer, needs_answer, wants.remove(&peer), out);
            }
            if is_behind {
                all_agree = false;
            }
        }

        let is_announcing = self.announce_to_contacts(out);
        // Messages that were kept for the contacts may be dropped now.
        if self.may_be_apart() || self.contacts.is_retaining() {
            self.prune(out);
        }

        let is_idle = all_agree && !is_announcing;
        if is_idle {
            self.repairs.clear(); // without ticks, they would not end
        } else {
            self.tick_later();
        }
    }

    pub(super) fn send_digest(
        &mut self,
        to: NodeId,
        answer: bool,
        want: Option<Want>,
        out: &mut OutboxOf<Self>,
    ) {
        if want.is_some() {
            self.counters.wants += 1;
        }
        let delivered = self.digest_for(to);
        self.digests_sent.insert(to, delivered.clone());
        out.send(to, Message::Digest { birth: self.origin().birth, delivered, answer, want });
    }

    /// Handles a digest. Returns `false` if it is ignored: it is invalid, or from a previous incarnation.
    pub(super) fn on_digest(
        &mut self,
        from: NodeId,
        birth: u64,
        delivered: &VClock<Origin>,
        out: &mut OutboxOf<Self>,
    ) -> bool {
        if birth == 0 || delivered.len() > self.config.clock_len_max() {
            self.counters.invalid += 1;
            return false;
        }
        let known = self.births.get(&from).copied().unwrap_or(0);
        if birth < known {
            self.counters.former += 1;
            return false;
        }

        self.incarnation.detect_impostor(delivered, out);
        if birth != known {
            self.births.insert(from, birth);
            self.digests_sent.remove(&from);
            self.requests.cancel(from);
        }

        let before = self.matrix.stable().clone();
        self.update_own_row(out);
        let observed = self.matrix.observe(&Origin { node: from, birth }, delivered);
        if observed.is_err() {
            self.note_contact(from, delivered);
        }
        self.on_stable(&before, out);

        if self.buffer.delivered() != delivered {
            self.tick_later();
        }
        true
    }

    /// Answers a request with the stored messages, and with the snapshot if some of them exist only there.
    pub(super) fn on_want(&mut self, from: NodeId, want: &Want, out: &mut OutboxOf<Self>) {
        let Want { ranges, cut } = want;
        if ranges.len() > RANGES_MAX || cut.len() > self.config.clock_len_max() {
            self.counters.invalid += 1;
            return;
        }

        let snapshot = self.snapshots.current().filter(|snapshot| self.needs_snapshot(snapshot, ranges));
        if let Some(snapshot) = snapshot
            && let Some(entries) = self.attachments(snapshot, cut)
        {
            out.send(from, Message::Snapshot { snapshot: snapshot.clone(), entries });
        }

        let mut budget = self.config.repair_bytes_max;
        let mut entries: Vec<Arc<Entry>> = Vec::new();
        for range in ranges {
            let (first, last) = bounds(*range);
            if first > last {
                continue;
            }
            for (dot, entry) in self.store.stored().range(first..=last) {
                if snapshot.is_some_and(|snapshot| snapshot.cut.contains(dot)) {
                    continue;
                }
                // Send at least one message, however small the limit is.
                if entry_bytes(entry) > budget && !entries.is_empty() {
                    break;
                }
                budget = budget.saturating_sub(entry_bytes(entry));
                entries.push(entry.clone());
            }
        }

        for entries in batches(entries, self.config.data_bytes_max()) {
            out.send(from, Message::Data { entries });
        }
    }

    /// The messages to send along with a snapshot to a node whose own snapshot has this `cut`. First come
    /// those that only its snapshot includes; `None` if they do not fit. The remaining space takes stored
    /// messages that others may still request.
    fn attachments(&self, snapshot: &Snapshot, cut: &VClock<Origin>) -> Option<Vec<Arc<Entry>>> {
        // Peers reject more than a store can hold.
        let mut budget = self.config.repair_bytes_max.min(self.config.store_bytes_max);
        let mut attached = Vec::new();
        let is_covered = |entry: &&Arc<Entry>| snapshot.cut.contains(&entry.dot);
        let (covered, uncovered): (Vec<_>, Vec<_>) = self.store.stored().values().partition(is_covered);

        for entry in uncovered.into_iter().filter(|entry| cut.contains(&entry.dot)) {
            budget = budget.checked_sub(entry_bytes(entry))?;
            attached.push(entry.clone());
        }
        for entry in covered {
            let Some(rest) = budget.checked_sub(entry_bytes(entry)) else { break };
            budget = rest;
            attached.push(entry.clone());
        }
        Some(attached)
    }

    /// Whether a requested message exists only in the snapshot.
    fn needs_snapshot(&self, snapshot: &Snapshot, ranges: &[DotRange<Origin>]) -> bool {
        ranges.iter().any(|range| {
            let upto = range.last.get().min(snapshot.cut.get(&range.actor));
            let Some(covered) = DotRange::new(range.actor, range.first.get(), upto) else { return false };
            let (first, last) = bounds(covered);
            let kept = self.store.stored().range(first..=last).count();
            u64::try_from(kept).is_ok_and(|kept| kept < covered.len())
        })
    }

    /// Stores new messages. A message is delivered once it and all its causes are on disk.
    pub(super) fn on_data(&mut self, from: NodeId, entries: Vec<Arc<Entry>>, out: &mut OutboxOf<Self>) {
        self.requests.on_data(from, &entries);

        let mut quotas = self.quotas(entries.iter().map(|entry| entry_bytes(entry)).sum());
        for entry in entries {
            let bytes = entry_bytes(&entry);
            if !self.is_valid(&entry) {
                self.counters.invalid += 1;
                continue;
            }
            if self.has_entry(&entry.dot) {
                self.counters.duplicates += 1;
                self.requests.on_duplicate();
                self.note_duplicate(from, entry.dot);
                continue;
            }

            let is_admitted = match &mut quotas {
                Some(quotas) => quotas.admits(&entry, bytes, self),
                None => true,
            };
            if !is_admitted {
                self.counters.full += 1;
                continue;
            }

            self.incarnation.detect_impostor(&VClock::from_iter([entry.dot]), out);
            self.note_new_data(from, entry.dot);
            self.add_to_batch(entry, bytes);
        }
    }

    fn is_valid(&self, entry: &Entry) -> bool {
        let fits = match &entry.payload {
            Content::Payload(bytes) => bytes.len() <= self.config.payload_bytes_max,
            Content::Admit(_) | Content::Remove(_) => true,
        };
        let follows_itself = entry.after.get(&entry.dot.actor) >= entry.dot.counter.get();
        fits && !follows_itself
            && entry.dot.actor.birth > 0
            && entry.after.len() <= self.config.clock_len_max()
    }

    /// Whether another node's snapshot is within this node's limits.
    pub(super) fn is_within_limits(&self, snapshot: &Snapshot, entries: &[Arc<Entry>]) -> bool {
        snapshot.state.len() <= self.config.snapshot_bytes_max
            && snapshot.cut.len() <= self.config.clock_len_max()
            && entries.iter().all(|entry| self.is_valid(entry))
            && entries.iter().map(|entry| entry_bytes(entry)).sum::<usize>() <= self.config.store_bytes_max
    }
}
