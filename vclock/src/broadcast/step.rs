use core::hash::{Hash, Hasher};

use quorate_machine::{Input, InputOf, Machine, NodeId, OutboxOf, Time};

use super::{
    event::{Command, Event},
    message::Message,
    record::Record,
    state::Broadcast,
};

impl Machine for Broadcast {
    type Message = Message;
    type Command = Command;
    type Record = Record;
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let now = self.clock.advance(now);
        match input {
            Input::Receive { from, message } => self.on_message(from, message, out),
            Input::Submit { tag, command } => self.on_command(tag, command, out),
            Input::Persisted(ticket) => self.on_persisted(ticket, out),
            Input::Wake => self.on_wake(now, out),
        }
        self.check();
    }

    fn deadline(&self) -> Option<Time> {
        match (self.flush_at, self.tick_at) {
            (Some(flush), Some(tick)) => Some(flush.min(tick)),
            (flush, tick) => flush.or(tick),
        }
    }

    fn digest(&self, mut hasher: &mut dyn Hasher) {
        (self.started, self.origin, self.is_origin_recorded, self.has_impostor, self.used).hash(&mut hasher);
        (&self.members, &self.snapshot, &self.compacted, &self.snapshot_issued, &self.base).hash(&mut hasher);

        for dot in self.store.keys().chain(self.pending.keys()) {
            dot.hash(&mut hasher);
        }
        (&self.batched, self.store_bytes, self.waiting_bytes).hash(&mut hasher);
        for dot in self.tags.keys() {
            dot.hash(&mut hasher);
        }
        for (_, write) in &self.unsynced {
            write.hash(&mut hasher);
        }

        (&self.buffer, &self.matrix, &self.births, &self.digests_sent).hash(&mut hasher);
        (&self.contact_clocks, self.announce_ticks, self.is_retaining, &self.repairs).hash(&mut hasher);
        (&self.windows, self.unacknowledged_bytes, &self.active_links, &self.requests).hash(&mut hasher);
        (&self.announced, &self.overdue, self.turn, &self.caution, &self.replay).hash(&mut hasher);
        (self.flush_at.is_some(), self.tick_at.is_some()).hash(&mut hasher);
    }
}

impl Broadcast {
    fn on_message(&mut self, from: NodeId, message: Message, out: &mut OutboxOf<Self>) {
        if !self.started {
            return; // messages that arrive before the first `Wake` are sent again
        }

        let is_contact_ahead = match &message {
            Message::Digest { delivered, .. } => self.is_contact_ahead(from, delivered),
            Message::Data { .. } | Message::Snapshot { .. } => false,
        };
        if !is_contact_ahead && !self.is_peer(from) {
            self.counters.strangers += 1;
            return;
        }

        match message {
            Message::Data { entries } => self.on_data(from, entries, out),
            Message::Digest { birth, delivered, answer, want } => {
                let is_accepted = self.on_digest(from, birth, &delivered, out);
                if !is_accepted {
                    return;
                }

                // Answer requests first, since the link may be slow.
                if let Some(want) = want {
                    self.on_want(from, &want, out);
                }
                self.continue_repair(from, out);
                self.fill_window(from, out);
                if answer {
                    self.send_digest(from, false, None, out);
                }
            }
            Message::Snapshot { snapshot, entries } => {
                if let Some(request) = self.requests.get_mut(&from) {
                    request.on_response();
                }
                self.on_snapshot(snapshot, entries, out);
            }
        }
    }

    fn on_wake(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        if self.deadline().is_none_or(|at| now < at) {
            return;
        }

        if !self.started {
            self.start(out);
        }
        if self.flush_at.is_some_and(|at| at <= now) {
            self.flush(out);
        }
        if self.tick_at.is_some_and(|at| at <= now) {
            self.tick(now, out);
        }
    }
}
