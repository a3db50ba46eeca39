use core::hash::{Hash, Hasher};

use quorate_machine::{Input, InputOf, Machine, NodeId, OutboxOf, Tag, Time};

use crate::{
    event::{Command, Event, Refusal},
    member_table::Row,
    membership::Channel,
    message::{Body, Message},
    node::{Gossip, Presence},
    published::Page,
    timer::Timer,
};

/// A node that is late by this many probe intervals was frozen, rather than polled on a coarse tick.
const FREEZE_INTERVALS: u32 = 3;

impl Machine for Gossip {
    type Message = Message;
    type Command = Command;
    /// Nothing is kept on disk.
    type Record = ();
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let now = self.clock.advance(now);
        // Queued messages can be delivered before the overdue wake.
        if matches!(input, Input::Receive { .. } | Input::Wake) {
            self.detect_freeze(now);
        }

        match input {
            Input::Receive { from, message } => self.on_message(now, from, message, out),
            Input::Submit { tag, command } => self.on_command(now, tag, command, out),
            Input::Persisted(_) => {}
            Input::Wake => {
                if now == Time::MAX {
                    return; // no timer could be rescheduled later, so the loop would not end
                }
                while let Some(timer) = self.timers.pop_due(now) {
                    self.on_due(now, timer, out);
                }
            }
        }
        self.check();
    }

    fn deadline(&self) -> Option<Time> {
        self.timers.deadline()
    }

    fn digest(&self, mut hasher: &mut dyn Hasher) {
        self.table.digest(hasher);
        self.updates.digest(hasher);
        (&self.probe, &self.indirect_probes, self.local_health, self.number).hash(&mut hasher);
        (self.is_isolated, self.is_gossip_scheduled, self.comparison).hash(&mut hasher);
        (self.differs_since.is_some(), self.fruitless_comparisons).hash(&mut hasher);
        (&self.seed_addresses, &self.forgotten).hash(&mut hasher);
        (&self.outage, &self.stale.members, &self.candidates, self.window.exempt).hash(&mut hasher);
        for (node, request) in &self.key_requests {
            (node, request.source).hash(&mut hasher);
        }
        (self.is_joining, self.probation, self.predecessor, self.joined_by).hash(&mut hasher);
        (&self.presence, self.is_full).hash(&mut hasher);
        (&self.published, self.broadcast_number, &self.broadcasts, &self.received, &self.newest)
            .hash(&mut hasher);

        for (node, suspicion) in &self.suspicions {
            (node, suspicion.suspected_by(), suspicion.declared_by()).hash(&mut hasher);
        }
        for (node, progress) in &self.broadcast_progress {
            (node, progress.number).hash(&mut hasher);
        }
    }
}

impl Gossip {
    fn detect_freeze(&mut self, now: Time) {
        let Some(due) = self.timers.deadline() else { return };
        if now.since(due) >= self.config.probe_every.saturating_mul(FREEZE_INTERVALS) {
            self.distrust_table(now);
        }
        if now.since(due) >= self.suspicion_timeout_min() {
            self.note_absence();
        }
    }

    fn on_message(&mut self, now: Time, from: NodeId, message: Message, out: &mut OutboxOf<Self>) {
        let Message { sender, sum, body, claims } = message;
        if sender.node != from {
            self.counters.nonsense += 1;
            return;
        }
        if from == self.config.id {
            self.on_message_from_own_id(&sender, &body, out);
            return;
        }
        if matches!(self.presence, Presence::Gone) {
            return;
        }

        self.end_isolation(now);
        let is_quiet = claims.is_empty();
        let version = sender.version;
        let address = sender.address.clone();
        self.apply_claim(now, from, sender, Channel::Gossip, out);

        let is_known = |row: &Row| row.version == version && row.status.is_live();
        if !self.table.get(from).is_none_or(is_known) {
            // The sender does not know the latest claim about itself. It may have restarted, so use its
            // address.
            self.reach(from, address.clone(), out);
        }

        let channel =
            if matches!(body, Body::Compared { .. }) { Channel::AntiEntropy } else { Channel::Gossip };
        for claim in claims {
            self.apply_claim(now, from, claim, channel, out);
            if matches!(self.presence, Presence::Gone) {
                // This process was replaced, so it reports and sends nothing more.
                self.contact = None;
                return;
            }
        }

        if self.table.get(from).is_some() {
            self.note_evidence(now, from);
            self.outage.note_sender(from);
            self.on_body(now, from, sum, body, out);
            self.compare(now, from, sum, is_quiet, out);
        }
        self.restore_route(&address, out);
    }

    fn on_body(&mut self, now: Time, from: NodeId, sum: u64, body: Body, out: &mut OutboxOf<Self>) {
        match body {
            Body::News => {}
            Body::Ping(number) => self.send(from, Body::Pong(number), out),
            Body::Pong(number) => {
                self.on_leave_ack(from, number, out);
                self.on_verified(now, from, number, out);
                self.on_pong(now, from, number, out);
            }
            Body::Relay { number, target } => self.on_relay(now, from, number, target, out),
            Body::Silent(number) => self.on_silent(number),
            Body::Compare(sums) => self.on_compare(from, &sums, out),
            Body::Compared { more } => self.on_compared(now, from, more, out),
            Body::Want { node, after } => self.on_want(from, node, after, out),
            Body::Keys { node, life, after, upto, entries } => {
                self.on_keys(now, from, node, life, Page::decode(after, upto, entries), out);
            }
            Body::Tell { errand, message } => self.on_tell(now, from, sum, errand, message, out),
            Body::Told(subrange) => self.on_told(now, from, sum, subrange, out),
        }
    }

    fn on_command(&mut self, now: Time, tag: Tag, command: Command, out: &mut OutboxOf<Self>) {
        if !matches!(self.presence, Presence::Member) {
            out.emit(Event::Refused { tag, command, refusal: Refusal::Gone });
            return;
        }

        let is_immediate = matches!(command, Command::Join(_) | Command::Set { .. });
        let result = match &command {
            Command::Join(addresses) => self.join(addresses, out),
            Command::Set { key, value } => self.set(now, key, value.as_ref()),
            Command::Tell(message) => self.broadcast(now, tag, message.clone(), out),
            Command::Leave => {
                self.leave(now, tag, out);
                Ok(())
            }
        };

        match result {
            Ok(()) if is_immediate => out.emit(Event::Done { tag }),
            Ok(()) => {} // completes once it is acknowledged
            Err(refusal) => out.emit(Event::Refused { tag, command, refusal }),
        }
    }

    fn on_due(&mut self, now: Time, timer: Timer, out: &mut OutboxOf<Self>) {
        if matches!(self.presence, Presence::Gone) {
            return;
        }
        match timer {
            Timer::Probe => self.on_probe_due(now, out),
            Timer::ProbeTimeout { number } => self.on_probe_timeout(number, out),
            Timer::Silent { number } => self.on_silent_due(number, out),
            Timer::Gossip => self.on_gossip_due(now, out),
            Timer::Heal => self.on_heal_due(now, out),
            Timer::DeclareDead(node) => self.on_suspicion_due(now, node, out),
            Timer::Want(node) => self.on_want_due(now, node, out),
            Timer::Tell(errand) => self.on_tell_due(now, errand, out),
            Timer::Leave => self.end_leaving(true, out),
        }
    }
}
