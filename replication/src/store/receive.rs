//! Applies and acknowledges the deltas of peers.

use quorate_machine::{NodeId, OutboxOf, Time};

use super::{
    inbox::Delta,
    message::{Changes, Message},
    record::Record,
    state::{LaterState, Store},
};
use crate::clock::Clock;

/// The size of all inboxes together. A transfer repairs what is dropped.
const INBOXES_BYTES_MAX: usize = 64 << 20;

impl Store {
    /// Notes the clock of a message that has no delta.
    pub(crate) fn receive_clock(&mut self, now: Time, slot: usize, seen: Clock) {
        if self.issued.includes(&seen) {
            self.include(slot, seen, 0);
        } else {
            self.buffer(now, slot, Delta::new(Changes::clock_only(seen)));
        }
    }

    /// Applies a delta if this node has its base state, and buffers it otherwise. Of a chunk, only the clock
    /// counts here.
    pub(crate) fn receive(&mut self, now: Time, slot: usize, mut delta: Delta, out: &mut OutboxOf<Self>) {
        if delta.changes.part.is_some() {
            delta.changes = Changes::clock_only(delta.changes.seen);
        }
        if !self.has_base_state(&delta.changes) && !self.issued.includes(&delta.changes.seen) {
            self.buffer(now, slot, delta);
            return;
        }

        let state = delta.changes.seen.clone();
        let answered = delta.answered;
        self.apply(slot, delta, out);
        let had_buffered = self.receive_buffered(out);
        if had_buffered && self.issued.includes(&state) {
            self.include(slot, state, answered); // the peer has reported it after its buffered states
        }
    }

    fn buffer(&mut self, now: Time, slot: usize, delta: Delta) {
        let bytes_max = INBOXES_BYTES_MAX / self.peers.len().max(1);
        let Some(peer) = self.peers.get_mut(slot) else { return };
        while peer.inbox.bytes() > bytes_max {
            peer.inbox.pop();
            self.counters.dropped += 1;
        }
        peer.inbox.insert(now, delta);
    }

    /// Applies the buffered deltas whose base state has arrived. Returns whether there were any.
    pub(crate) fn receive_buffered(&mut self, out: &mut OutboxOf<Self>) -> bool {
        let mut has_applied = false;
        while let Some((slot, delta)) = self.pop_buffered() {
            self.apply(slot, delta, out);
            has_applied = true;
        }
        has_applied
    }

    fn pop_buffered(&mut self) -> Option<(usize, Delta)> {
        for (slot, peer) in self.peers.iter_mut().enumerate() {
            if let Some(delta) = peer.inbox.pop_ready(&self.issued) {
                return Some((slot, delta));
            }
        }
        None
    }

    /// Issues the record of a delta, unless it brings nothing new, and arranges its acknowledgement.
    fn apply(&mut self, slot: usize, delta: Delta, out: &mut OutboxOf<Self>) {
        let Delta { mut changes, wants_ack, is_answer, answered } = delta;
        let Some(peer) = self.peers.get_mut(slot) else { return };
        let from = peer.id;
        let state = changes.seen.clone();

        if wants_ack && !self.unsynced.is_empty() && self.disk.seen.includes(&state) {
            // The acknowledgement of a duplicate need not wait for later records.
            out.send(from, Message::Have { seen: self.disk.seen.clone() });
        } else if wants_ack {
            peer.is_ack_due = true;
        }

        let is_known = self.issued.includes(&state);
        let needs_record = !is_known || (is_answer && self.misses(from));
        if needs_record {
            if self.unsynced.len() >= self.config.requests_max {
                self.counters.dropped += 1;
                return;
            }
            if is_known {
                changes = Changes::clock_only(changes.seen);
            }
            self.learn(from, changes, is_answer, out);
        }
        self.include(slot, state, answered);
    }

    /// Whether this node has the base state of a delta. A later chunk may lack tombstones that its sender has
    /// purged since the first one, so it cannot start another transfer.
    pub(crate) fn has_base_state(&self, changes: &Changes) -> bool {
        let includes_purged =
            |since: &Clock| changes.part.as_ref().is_none_or(|part| since.includes(&part.purged));
        changes.since.as_ref().is_none_or(|since| self.issued.includes(since) && includes_purged(since))
    }

    /// Whether a peer has not responded since this node's disk was empty, and no pending record says that it
    /// has.
    fn misses(&self, peer: NodeId) -> bool {
        let is_answer = |record: &Record| {
            matches!(record, Record::Learned { from, is_answer: true, changes }
                if *from == peer && changes.upto().is_none())
        };
        self.disk.missing.contains(&peer) && !self.unsynced.iter().any(|(_, record)| is_answer(record))
    }

    pub(crate) fn learn(
        &mut self,
        from: NodeId,
        changes: Changes,
        is_answer: bool,
        out: &mut OutboxOf<Self>,
    ) {
        if changes.upto().is_none() {
            self.issued.merge(&changes.seen);
        }
        self.issue(Record::Learned { from, is_answer, changes }, out);
    }

    /// Notes that this node includes a state of a peer once the pending records are durable. `answered` is
    /// the round that the peer has responded to, or 0.
    fn include(&mut self, slot: usize, state: Clock, answered: u64) {
        let Some(peer) = self.peers.get_mut(slot) else { return };
        let Some(&(ticket, _)) = self.unsynced.back() else {
            peer.include(state, answered);
            return;
        };

        match peer.later.back_mut() {
            // Duplicates need not wait for later records.
            None if peer.included == state && answered <= peer.answered => {}
            Some(last) if last.ticket == ticket => {
                last.state = state;
                last.answered = last.answered.max(answered);
            }
            Some(last) if last.state == state && answered <= last.answered => {}
            _ => peer.later.push_back(LaterState { ticket, state, answered }),
        }
    }

    /// Sends the durable clock to the peers that are owed an acknowledgement.
    pub(crate) fn acknowledge(&mut self, out: &mut OutboxOf<Self>) {
        for peer in self.peers.iter_mut().filter(|peer| peer.is_ack_due) {
            peer.is_ack_due = self.disk.seen != self.issued;
            out.send(peer.id, Message::Have { seen: self.disk.seen.clone() });
        }
    }
}
