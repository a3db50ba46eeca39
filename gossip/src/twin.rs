//! Id conflicts between two processes that talk to each other directly. If they have a member in common
//! instead, its claims reveal the conflict: see `succession.rs`.

use quorate_machine::OutboxOf;

use crate::{
    claim::Claim,
    event::Event,
    join::FIRST_CONTACT,
    message::Body,
    node::{Gossip, Presence},
};

impl Gossip {
    /// Handles a message from another process with this node's id, which is joining this one or responding to
    /// its join. The joining process yields. If each was joining the other, the one with the higher process
    /// id stays.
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
            self.shut_down(out);
        }
    }
}
