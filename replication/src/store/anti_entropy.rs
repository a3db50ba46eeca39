//! Replication: pushing new writes, anti-entropy, and purging tombstones.

use alloc::boxed::Box;

use quorate_machine::{NodeId, OutboxOf};

use super::{
    message::{Changes, Message},
    record::Record,
    state::{Store, Transfer},
};
use crate::clock::{Clock, Origin};

/// The maximum number of deltas that are buffered until their base state arrives. Anti-entropy repairs what
/// is dropped.
const BUFFERED_MAX: usize = 64;

/// The maximum number of tombstones that one record purges.
const PURGED_MAX: usize = 1_000;

impl Store {
    /// Pushes the local writes that have just become durable. It assumes that the peers have everything else
    /// that this node has; a peer that does not buffers the message until it does.
    pub(crate) fn push_writes(&mut self, origin: Origin, pushed: u64, out: &mut OutboxOf<Self>) {
        let mut since = self.disk.seen.clone();
        since.set(origin, pushed);
        let changes = self.disk.changes(Some(&since), false, self.config.message_bytes_max);
        if changes.part.is_some() {
            return; // too much for one message; the peers fetch it
        }
        for peer in &mut self.peers {
            peer.is_ack_due = false;
            out.send(peer.id, Message::Tell(changes.clone()));
        }
    }

    /// Sends the durable clock to the peers that are owed an acknowledgement.
    pub(crate) fn acknowledge(&mut self, out: &mut OutboxOf<Self>) {
        for peer in self.peers.iter_mut().filter(|peer| peer.is_ack_due) {
            peer.is_ack_due = !self.unsynced.is_empty();
            out.send(peer.id, Message::Have { seen: self.disk.seen.clone() });
        }
    }

    /// Requests what this node lacks from all peers.
    pub(crate) fn ask_all(&mut self, out: &mut OutboxOf<Self>) {
        self.rounds.1 = self.rounds.1.saturating_add(1);
        (0..self.peers.len()).for_each(|slot| self.ask(slot, None, out));
    }

    pub(crate) fn ask(&self, slot: usize, after: Option<Box<Clock>>, out: &mut OutboxOf<Self>) {
        if let Some(peer) = self.peers.get(slot) {
            out.send(peer.id, Message::Ask { seen: self.disk.seen.clone(), after, round: self.rounds.1 });
        }
    }

    /// Requests the next chunk of a transfer.
    pub(crate) fn request_next_chunk(&self, out: &mut OutboxOf<Self>) {
        let Some(chunks) = &self.disk.chunks else { return };
        if let Some(slot) = self.peers.iter().position(|peer| peer.id == chunks.from) {
            self.ask(slot, Some(Box::new(chunks.upto.clone())), out);
        }
    }

    pub(crate) fn answer(
        &self,
        slot: usize,
        seen: &Clock,
        after: Option<&Clock>,
        round: u64,
        out: &mut OutboxOf<Self>,
    ) {
        // A node that has missed a tombstone which this one has purged would keep the deleted value. So it
        // gets the full state, and drops the keys that are not in it.
        let earlier = Some(seen).filter(|seen| seen.includes(&self.disk.purged));
        let since = after.or(earlier);
        let changes = self.disk.changes(since, after.is_some(), self.config.message_bytes_max);
        if let Some(peer) = self.peers.get(slot) {
            out.send(peer.id, Message::Answer { round, vouches: self.vouches(), changes });
        }
    }

    /// Applies a delta if this node has its base state, and buffers it otherwise.
    pub(crate) fn receive(
        &mut self,
        slot: usize,
        changes: Changes,
        is_answer: bool,
        out: &mut OutboxOf<Self>,
    ) {
        let Some(peer) = self.peers.get_mut(slot) else { return };
        let from = peer.id;
        if !changes.keys.is_empty() && !self.unsynced.is_empty() && self.disk.seen.includes(&changes.seen) {
            // The acknowledgement of a duplicate need not wait for later records.
            out.send(from, Message::Have { seen: self.disk.seen.clone() });
        } else {
            peer.is_ack_due |= !changes.keys.is_empty();
        }
        let is_known = self.issued.includes(&changes.seen);
        if is_known && !(is_answer && self.misses(from)) {
            // There is nothing to record.
        } else if self.unsynced.len() >= self.config.requests_max {
            self.counters.dropped += 1;
        } else if is_known {
            let changes = Changes { since: Some(Clock::default()), seen: changes.seen, ..Changes::default() };
            self.issue(Record::Learned { from, is_answer, changes }, out);
        } else if changes.part.is_some() {
            if self.accepts_chunk(from, &changes) {
                self.transfer = Transfer::expecting_next();
                self.learn(from, changes, is_answer, out);
            }
        } else if self.has_base_state(&changes) {
            self.learn(from, changes, is_answer, out);
        } else if !self.buffered.iter().any(|(_, buffered)| *buffered == changes) {
            self.buffered.push_back((slot, changes));
            if self.buffered.len() > BUFFERED_MAX {
                self.buffered.pop_front();
                self.counters.dropped += 1;
            }
        }
        if self.unsynced.is_empty() {
            self.acknowledge(out);
        }
    }

    /// Applies the buffered deltas whose base state has arrived.
    pub(crate) fn receive_buffered(&mut self, out: &mut OutboxOf<Self>) {
        while let Some(at) = self.buffered.iter().position(|(_, changes)| self.has_base_state(changes)) {
            let Some((slot, changes)) = self.buffered.remove(at) else { return };
            self.receive(slot, changes, false, out);
        }
    }

    /// Whether this node has the base state of a delta. A later chunk may lack tombstones that its sender has
    /// purged since the first one, so it cannot start another transfer.
    fn has_base_state(&self, changes: &Changes) -> bool {
        let is_first = |since: &Clock| changes.part.as_ref().is_none_or(|part| since.includes(&part.purged));
        changes.since.as_ref().is_none_or(|since| self.issued.includes(since) && is_first(since))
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

    /// Chunks are accepted from one node at a time, each after the previous one is durable.
    fn accepts_chunk(&self, from: NodeId, changes: &Changes) -> bool {
        let may_begin = self.disk.chunks.is_none() || self.transfer.retries_left == 0;
        !self.transfer.is_chunk_unsynced
            && (self.disk.continues(from, changes) || may_begin && self.has_base_state(changes))
    }

    fn learn(&mut self, from: NodeId, changes: Changes, is_answer: bool, out: &mut OutboxOf<Self>) {
        if changes.upto().is_none() {
            self.issued.merge(&changes.seen);
        }
        self.issue(Record::Learned { from, is_answer, changes }, out);
    }

    /// Notes that this node includes a peer's last reported state once the pending records are durable.
    /// `answered` is the round that the peer has responded to, or 0.
    pub(crate) fn include(&mut self, slot: usize, answered: u64) {
        let Some(peer) = self.peers.get_mut(slot).filter(|peer| self.issued.includes(&peer.known)) else {
            return;
        };
        let state = peer.known.clone();
        match (self.unsynced.back(), peer.later.back_mut()) {
            (None, _) => peer.include(state, answered),
            (Some(_), None) if peer.included == state && answered <= peer.answered => {} // a duplicate
            (Some((last, _)), Some((ticket, later, round)))
                if last == ticket || *later == state && answered <= *round =>
            {
                (*later, *round) = (state, answered.max(*round));
            }
            (Some((last, _)), _) => peer.later.push_back((*last, state, answered)),
        }
    }

    /// Purges the tombstones that all nodes have seen.
    pub(crate) fn purge(&mut self, out: &mut OutboxOf<Self>) {
        let is_under_way = matches!(self.unsynced.back(), Some((_, Record::Purged { .. })));
        if self.disk.keys.tombstones() == 0 || is_under_way {
            return;
        }
        let mut stable = self.disk.seen.clone();
        self.peers.iter().for_each(|peer| stable.intersect(&peer.known));
        if let Some(upto) = self.disk.keys.purgeable(&stable, PURGED_MAX) {
            self.issue(Record::Purged { upto }, out);
        }
    }
}
