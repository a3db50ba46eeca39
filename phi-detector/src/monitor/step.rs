use core::{
    hash::{Hash, Hasher},
    time::Duration,
};

use quorate_machine::{Input, InputOf, Machine, NodeId, OutboxOf, Time};

use super::{
    event::{Command, Event},
    message::Message,
    pause::OwnTime,
    record::Record,
    send::Schedule,
    state::{GenerationState, Monitor},
};
use crate::Model;

impl<M: Model> Machine for Monitor<M> {
    type Message = Message;
    type Command = Command;
    type Record = Record;
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let now = self.advance(now, out);
        match input {
            Input::Receive { from, message } => self.on_message(from, message, out),
            Input::Submit { tag, command } => self.on_command(now, tag, command, out),
            Input::Persisted(ticket) => self.on_persisted(now, ticket, out),
            Input::Wake => self.on_wake(now, out),
        }
    }

    fn deadline(&self) -> Option<Time> {
        let generation_state = match &self.generation_state {
            GenerationState::Unrecorded { at, .. } => Some(**at),
            GenerationState::Issued(_) | GenerationState::Durable => None,
        };
        let beat = if self.may_send() { self.beats.as_ref().and_then(Schedule::deadline) } else { None };
        let timer = self.timers.earliest().and_then(|own| self.clock.expiry(OwnTime(own)));

        let first = [generation_state, beat, timer].into_iter().flatten().min();
        first.map(|at| at.max(self.not_before))
    }

    fn digest(&self, mut hasher: &mut dyn Hasher) {
        (&self.generation_state, self.generation, self.recorded, self.peers.len()).hash(&mut hasher);
        for (id, peer, ring) in self.peers.iter() {
            (id, peer.stamp(), peer.was_heard(), peer.level, peer.skipped_outage, peer.duty)
                .hash(&mut hasher);
            (peer.awaits_check(), &peer.stats, ring).hash(&mut hasher);
        }
        self.extras.digest(hasher);
        if let Some(beats) = &self.beats {
            beats.digest(hasher);
        }
    }
}

impl<M: Model> Monitor<M> {
    /// Advances the clocks.
    fn advance(&mut self, now: Time, out: &mut OutboxOf<Self>) -> Time {
        if now < self.clock.driver_now() {
            self.counts.backwards += 1;
        }

        let since_last_step = now.as_nanos().saturating_sub(self.clock.driver_now().as_nanos());
        if since_last_step > self.stall / 2 {
            self.detect_pause(now, out);
        }

        self.clock.advance(now)
    }

    /// Decides whether this node was idle or paused since its last step.
    fn detect_pause(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        if matches!(self.generation_state, GenerationState::Unrecorded { .. }) {
            return;
        }
        let Some(due) = self.deadline() else { return };
        if now <= due {
            return;
        }

        // A deadline before the latest step counts from that step.
        let late_since = due.max(self.clock.driver_now());
        let late = now.since(late_since);
        let stall = Duration::from_nanos(self.stall);
        if late > stall {
            self.clock.detect_pause(late_since, now, stall);
            self.counts.stalls += 1;
            out.emit(Event::Stalled { late });
            return;
        }

        // A gap within one interval only adds jitter. A driver with a fixed tick has such gaps all the time.
        let gap = now.since(self.clock.driver_now());
        if gap <= Duration::from_nanos(self.interval) {
            return;
        }

        // A pause begins at some time between the last step and the deadline, so a smaller delay may hide
        // one.
        let may_hide_pause = gap > stall && (late > stall / 4 || self.clock.is_in_grace());
        if may_hide_pause || late > stall / 2 {
            self.clock.resume(now, stall / 4);
        }
    }

    fn on_message(&mut self, from: NodeId, message: Message, out: &mut OutboxOf<Self>) {
        let Message::Heartbeat(stamp) = message;
        // The error says that the sender is not watched, or not for heartbeats.
        let outcome = self.on_heartbeat(from, Some(stamp), out);
        if outcome.is_err() {
            self.counts.strangers += 1;
        }
    }

    fn on_wake(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        if self.deadline().is_none_or(|at| now < at) {
            return;
        }

        self.not_before = now.next();
        let before = out.len();
        let is_born = self.begin(now, out);
        let was_heartbeat_due = self.beat(now, out);
        let has_checked = self.fire(now, out);

        self.counts.wakes += 1;
        if out.len() == before && !is_born && !was_heartbeat_due && !has_checked {
            self.counts.idle += 1;
        }
    }
}
