//! Two processes with one id that speak to each other directly. If they share an acquaintance instead, its claims tell them: see
//! `succession.rs`.

use quorate_machine::OutboxOf;

use crate::{
    claim::Claim,
    event::Event,
    join::FIRST_CONTACT,
    message::Body,
    node::{Gossip, Presence},
};

impl Gossip {
    /// Another process with this node's id wants to join, or has answered when this node did. Who wanted to join a process that was there gives
    /// way to it. If both wanted to join each other, the one with the higher random name stays.
    pub(crate) fn on_twin(&mut self, twin: &Claim, body: &Body, out: &mut OutboxOf<Self>) {
        let (own, other) = (self.own().version.life, twin.version.life);
        if own == other || !matches!(self.presence, Presence::Here) {
            return; // this node's own message has come back
        }
        if let Body::Ping(number) = body {
            self.joined_by = Some(other);
            self.reach(FIRST_CONTACT, twin.address.clone(), out);
            self.send(FIRST_CONTACT, Body::Pong(*number), out);
            self.contact = None;
            return;
        }
        let was_first = self.joined_by == Some(other) && own > other;
        if matches!(body, Body::Pong(_)) && self.table.live() == 0 && !was_first {
            out.emit(Event::Replaced { by: twin.address.clone() });
            self.fall_silent(out);
        }
    }
}
