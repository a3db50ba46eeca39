//! Restarts, and id conflicts between two live processes.
//!
//! A process that learns of another one with its id and a higher version overtakes that version. A dead
//! predecessor does not react. A live one overtakes in turn, and this contest ends when one of them yields:
//!
//! - A process that is still joining, or was recently frozen or isolated, yields to the first response.
//! - An established process yields to the second. So it wins against the former even if no member remembers
//!   which of them was declared dead.
//! - Between equals, the one that began with the lower version yields.

use quorate_machine::{OutboxOf, Time};

use crate::{
    claim::Claim,
    event::Event,
    membership::FIRST_PLACEHOLDER,
    message::Body,
    node::{Gossip, Presence},
};

/// How far a new process raises its version above its predecessor's, so that late claims about the
/// predecessor stay below it.
const RESTART_GAP: u64 = 1 << 20;
/// How many probes must succeed after an absence. A replacement has that long to notice that this process is
/// back.
const PROBATION: u32 = 30;

/// Another process with this node's id, which this one has overtaken.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Predecessor {
    life: u32,
    /// Until when a response continues the contest. There is no such period if the other process was already
    /// declared dead.
    until: Time,
    /// Whether this process yields to such a response.
    yields: bool,
}

/// Omits the time, which is specific to one run.
impl core::hash::Hash for Predecessor {
    fn hash<H: core::hash::Hasher>(&self, state: &mut H) {
        (self.life, self.yields).hash(state);
    }
}

impl Gossip {
    /// Notes that this process was unreachable for so long that it may have been declared dead and replaced.
    pub(crate) const fn note_absence(&mut self) {
        if !self.is_joining {
            self.probation = PROBATION;
        }
    }

    /// Takes over from another process with this node's id and a higher version, or yields to it.
    pub(crate) fn on_id_conflict(&mut self, now: Time, claim: &Claim, out: &mut OutboxOf<Self>) {
        let contest = self.predecessor.filter(|other| other.life == claim.version.life && now < other.until);
        if contest.is_some_and(|contest| contest.yields) {
            out.emit(Event::Replaced { by: claim.address.clone() });
            self.shut_down(out);
        } else {
            let is_established = !self.is_joining && self.probation == 0;
            self.overtake(now, claim, contest.is_some() || !is_established);
        }
    }

    /// Raises the version far above that of another process with this node's id. If that one responds too
    /// late, it was frozen, and a new contest begins.
    fn overtake(&mut self, now: Time, claim: &Claim, yields: bool) {
        let life = claim.version.life;
        let has_responded = self.predecessor.is_some_and(|other| other.life == life);
        let until =
            if claim.status.is_live() || has_responded { now + self.suspicion_timeout_max() } else { now };
        self.predecessor = Some(Predecessor { life, until, yields });
        self.update_own_claim(now, claim.version.number + RESTART_GAP, |_| {});
    }

    /// Handles a message from another process with this node's id, which is joining this one or responding to
    /// its join. The joining process yields. If each was joining the other, the one with the higher process
    /// id stays.
    pub(crate) fn on_message_from_own_id(&mut self, sender: &Claim, body: &Body, out: &mut OutboxOf<Self>) {
        let own = self.own().version.life;
        let other = sender.version.life;
        if own == other || !matches!(self.presence, Presence::Member) {
            return; // this node's own message has come back
        }

        if let Body::Ping(number) = body {
            self.joined_by = Some(other);
            self.reach(FIRST_PLACEHOLDER, sender.address.clone(), out);
            self.send(FIRST_PLACEHOLDER, Body::Pong(*number), out);
            self.contact = None;
            return;
        }

        let was_first = self.joined_by == Some(other) && own > other;
        if matches!(body, Body::Pong(_)) && self.table.live() == 0 && !was_first {
            out.emit(Event::Replaced { by: sender.address.clone() });
            self.shut_down(out);
        }
    }
}
