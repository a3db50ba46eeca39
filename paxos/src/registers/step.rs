use core::hash::{Hash, Hasher};

use quorate_machine::{Input, InputOf, Machine, NodeId, OutboxOf, Time};

use super::{
    command::ROUNDS_RESERVED,
    event::{Command, Event},
    message::{Body, Message, Request},
    record::Record,
    state::Registers,
};

/// A message may name rounds up to this far above all that the node has seen. Otherwise a single faulty
/// message could exhaust the rounds. A node in a crash loop needs 2²⁴ starts to get this far.
const ROUNDS_AHEAD_MAX: u64 = ROUNDS_RESERVED << 24;

impl Machine for Registers {
    type Message = Message;
    type Command = Command;
    type Record = Record;
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let now = self.clock.advance(now);
        match input {
            Input::Receive { from, message } => self.on_message(from, message, out),
            Input::Submit { tag, command } => self.submit(now, tag, command, out),
            Input::Persisted(ticket) => self.on_persisted(ticket, out),
            Input::Wake => self.on_wake(now, out),
        }
    }

    fn deadline(&self) -> Option<Time> {
        if self.starts_at.is_some() {
            return self.starts_at;
        }

        let command_at = self.queues.agenda().deadline();
        if self.admission.is_admitted() {
            return command_at;
        }
        let request_at = self.admission.deadline().max(self.clock.latest());
        Some(command_at.unwrap_or(Time::MAX).min(request_at))
    }

    fn digest(&self, mut hasher: &mut dyn Hasher) {
        (self.starts_at.is_some(), self.usable, self.highest, self.sequence).hash(&mut hasher);
        self.stored.hash(&mut hasher);
        self.admission.digest(hasher);
        self.disk.digest(hasher);
        self.queues.digest(hasher);
    }
}

impl Registers {
    fn on_message(&mut self, from: NodeId, message: Message, out: &mut OutboxOf<Self>) {
        let Message { envelope, voters, key, body } = message;
        if from == self.config.id {
            self.counters.strangers += 1;
            return;
        }
        if let Body::Hello(hello) = body {
            self.on_hello(from, hello, out);
            return;
        }

        let is_for_this_wal =
            self.admission.accepts(&envelope) || self.on_other_envelope(from, &envelope, out);
        let is_from_voter = self.config.voters.contains(from) && envelope.from == self.wal_of(from);
        if !is_for_this_wal || !is_from_voter || voters != self.voters {
            self.counters.strangers += 1;
            return;
        }
        if self.is_invalid(from, &key, &body) {
            self.counters.nonsense += 1;
            return;
        }

        let (round, _) = body.content();
        if round > self.highest.saturating_add(ROUNDS_AHEAD_MAX) {
            self.counters.leaps += 1;
            return;
        }
        self.highest = self.highest.max(round);

        match body {
            Body::Answer(answer) => self.on_answer(from, &key, answer, out),
            Body::Request(_) if self.disk.unsynced() >= self.config.unsynced_max => self.counters.busy += 1,
            Body::Request(request) => self.on_request(from, key, request, out),
            Body::Hello(_) => {}
        }
    }

    /// Whether no correct node sends this: each uses only its own ballots, and keeps the limits.
    fn is_invalid(&self, from: NodeId, key: &[u8], body: &Body) -> bool {
        let is_foreign = matches!(
            body,
            Body::Request(Request::Prepare { ballot } | Request::Accept { ballot, .. })
                if ballot.node != from || ballot.round == 0
        );
        let (_, cell) = body.content();
        let value = cell.and_then(|cell| cell.value.as_ref());
        is_foreign
            || key.len() > self.config.key_bytes_max
            || value.is_some_and(|value| value.len() > self.config.value_bytes_max)
    }

    fn on_wake(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        self.start(out);
        self.request_identities(now, out);

        // At `Time::MAX` nothing can be rescheduled for later, so the loop would not end.
        if now == Time::MAX {
            return;
        }
        while let Some(key) = self.queues.agenda().peek_due(now) {
            self.on_timeout(now, &key.clone(), out);
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_machine::{Durable, Outbox, Seed};
    use quorate_quorum::Voters;

    use super::*;
    use crate::{
        identity::Envelope,
        registers::{Config, Image},
        synod::Ballot,
    };

    #[test]
    fn a_round_may_be_ahead_up_to_the_limit() {
        for (round, leaps) in [(ROUNDS_AHEAD_MAX, 0), (ROUNDS_AHEAD_MAX + 1, 1)] {
            let config = Config::new(NodeId(1), Voters::majority([NodeId(1), NodeId(2)]).unwrap());
            let image = Image { incarnation: 1, voters: config.voters_hash(), ..Image::default() };
            let mut node = Registers::recover(config, image, Seed::from_parts(1, 0), Time::ZERO).unwrap();
            let body = Body::Request(Request::Prepare { ballot: Ballot { round, node: NodeId(2) } });
            let message = Message { envelope: Envelope::ZERO, voters: node.voters, key: "key".into(), body };

            node.receive(Time::ZERO, NodeId(2), message, &mut Outbox::new());
            assert_eq!(node.counters.leaps, leaps, "round {round}");
        }
    }
}
