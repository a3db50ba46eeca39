//! Which requests the coordinator sends again.
//!
//! A missing vote has three explanations: the request is lost, it is queued on a busy link, or the participant
//! waits for a lock. Small loads are retransmitted in any case. Otherwise a [`Pacer`] tells a loss from a queue,
//! by the votes on later requests.
//!
//! While all transactions wait for locks, there are no votes. So the coordinator also asks the participant for the
//! outcome. As with any inquiry, a participant that does not know the transaction passes that on to the
//! coordinator, and one that is preparing it does nothing.

use alloc::vec::Vec;

use quorate_machine::{
    NodeId, OutboxOf, Time,
    pacer::{Pacer, is_light_load, time_for_copy},
};

use super::{
    message::{Body, Txn},
    node::Commit,
    timer::Timer,
};

/// When payloads are retransmitted to one participant.
#[derive(Clone, Debug, Default)]
pub(super) struct Link {
    pacer: Pacer,
    /// Until then, no further payload is sent because the participant lacks it. The inquiry may have overtaken it.
    busy_until: Time,
}

/// The participants of one transaction whose response is missing.
#[derive(Default)]
struct Overdue {
    /// The positions of those whose request is sent again.
    resent: Vec<usize>,
    /// Those whose request may only be queued.
    held_back: Vec<NodeId>,
}

impl Commit {
    pub(super) fn on_retransmit_due(
        &mut self,
        now: Time,
        number: u64,
        retries: u32,
        out: &mut OutboxOf<Self>,
    ) {
        let is_open = self.undecided.contains_key(&number) || self.unacknowledged.contains_key(&number);
        if !is_open {
            return;
        }

        let overdue = self.take_overdue(now, number);
        self.ask_whether_received(number, &overdue.held_back, out);
        if overdue.resent.is_empty() && !self.unacknowledged.contains_key(&number) {
            self.agenda.add(now + self.config.resend_after, Timer::Retransmit { number, retries });
            return;
        }

        self.counters.repeats += 1;
        for position in overdue.resent {
            self.send_request(number, position, out);
        }
        self.send_commit(number, out);
        self.schedule_retransmission(now, number, retries);
    }

    fn take_overdue(&mut self, now: Time, number: u64) -> Overdue {
        // No later vote can show that the newest request is lost, and the pacer's probes may all go to older
        // transactions that wait for locks. So only its own size counts.
        let is_newest = self.undecided.last_key_value().is_some_and(|(newest, _)| *newest == number);
        let transactions = if is_newest { 1 } else { self.undecided.len() };

        let mut overdue = Overdue::default();
        let Some(entry) = self.undecided.get_mut(&number) else { return overdue };
        for (position, (node, share)) in entry.shares.iter().enumerate() {
            if !entry.awaits(*node) {
                continue;
            }

            let is_light = entry.is_withdrawn() || is_light_load(transactions, share.len());
            let sent = &mut entry.sent[position];
            let pacer = &mut self.links.entry(*node).or_default().pacer;
            if is_light || pacer.should_resend(now, sent, self.config.resend_after) {
                sent.on_resent(now);
                overdue.resent.push(position);
            } else {
                overdue.held_back.push(*node);
            }
        }
        overdue
    }

    /// Sends these participants an inquiry, with exponential backoff.
    fn ask_whether_received(&mut self, number: u64, nodes: &[NodeId], out: &mut OutboxOf<Self>) {
        let Some(entry) = self.undecided.get_mut(&number) else { return };

        // After a restart, this node would answer the returning inquiry with a presumed abort. That is wrong if
        // the only participant decides.
        let is_one_phase = entry.shares.len() == 1;
        if nodes.is_empty() || is_one_phase {
            return;
        }

        entry.times_held_back = entry.times_held_back.saturating_add(1);
        if !entry.times_held_back.is_power_of_two() {
            return;
        }

        let txn = Txn { node: self.config.id, number };
        for node in nodes {
            if *node != self.config.id {
                self.send(*node, txn, Body::Ask, out);
            }
        }
    }

    /// A participant asks for the outcome of an undecided transaction. If its vote is missing, then the request or
    /// the vote has not arrived: it does not wait for a lock.
    pub(super) fn on_early_inquiry(&mut self, from: NodeId, number: u64, out: &mut OutboxOf<Self>) {
        let now = self.clock.latest();
        let Some(entry) = self.undecided.get_mut(&number) else { return };
        let Some(position) = entry.awaited_position(from) else { return };
        let Some(link) = self.links.get_mut(&from) else { return };

        let is_recent = now.since(entry.sent[position].last()) < self.config.resend_after;
        if entry.times_held_back == 0 || is_recent || now < link.busy_until {
            return;
        }

        let (_, share) = &entry.shares[position];
        link.busy_until = now + time_for_copy(share.len());
        entry.sent[position].on_resent(now);

        self.counters.repeats += 1;
        self.send_request(number, position, out);
    }

    /// A vote or a decision has arrived.
    pub(super) fn on_response(&mut self, from: NodeId, number: u64) {
        let now = self.clock.latest();
        let entry = self.undecided.get(&number);
        let sent = entry.and_then(|entry| Some(entry.sent[entry.awaited_position(from)?]));
        if sent.is_some() || self.links.contains_key(&from) {
            self.links.entry(from).or_default().pacer.on_response(now, sent);
        }
    }
}
