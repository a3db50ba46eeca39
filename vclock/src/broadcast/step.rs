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
        self.timers.deadline()
    }

    fn digest(&self, mut hasher: &mut dyn Hasher) {
        (self.started, &self.incarnation, &self.members, &self.snapshots).hash(&mut hasher);

        self.store.digest(hasher);
        self.buffer.waiting_bytes().hash(&mut hasher);
        self.writes.digest(hasher);

        (self.buffer.causal(), &self.matrix, &self.births, &self.digests_sent).hash(&mut hasher);
        (&self.contacts, &self.repairs, &self.flow_control).hash(&mut hasher);
        self.losses.digest_links(hasher);
        self.requests.digest_open(hasher);
        self.losses.digest_clocks(hasher);
        self.requests.digest_next(hasher);

        self.replay.hash(&mut hasher);
        self.timers.digest(hasher);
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
            self.counters.non_members += 1;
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
                self.requests.on_snapshot(from);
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
        if self.timers.take_due_flush(now) {
            self.flush(out);
        }
        if self.timers.take_due_tick(now) {
            self.tick(out);
        }
    }
}
