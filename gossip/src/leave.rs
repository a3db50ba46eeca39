//! Graceful leave, which spares the others from detecting a failure.

use alloc::vec::Vec;

use quorate_machine::{NodeId, OutboxOf, Tag, Time};

use crate::{
    claim::Status,
    event::Event,
    membership::FIRST_CONTACT,
    message::Body,
    node::{Gossip, Presence},
    timer::Task,
};

/// How many members must acknowledge a leave, if the group has that many.
const WITNESSES: usize = 3;

/// A leave that has not been acknowledged yet.
#[derive(Clone, Debug)]
pub(crate) struct Leaving {
    tag: Tag,
    /// The numbers of the unacknowledged pings that announce it.
    open: Vec<u64>,
}

impl core::hash::Hash for Leaving {
    fn hash<H: core::hash::Hasher>(&self, state: &mut H) {
        self.open.hash(state);
    }
}

impl Gossip {
    pub(crate) fn leave(&mut self, now: Time, tag: Tag, out: &mut OutboxOf<Self>) {
        let number = self.own().version.number;
        self.renew(now, number, |own| own.status = Status::Left);
        let witnesses = self.table.sample(&mut self.rng, WITNESSES, None);
        if witnesses.is_empty() {
            // A `Join` may have made this node known, although no response has arrived yet.
            for (nth, address) in (0..).zip(self.contacts.clone()) {
                self.ping_at(NodeId(FIRST_CONTACT.0 + nth), address, self.own(), out);
            }
        }
        let open: Vec<u64> = witnesses.iter().map(|_| self.next_number()).collect();
        for (to, number) in witnesses.into_iter().zip(&open) {
            self.send(to, Body::Ping(*number), out);
        }
        self.presence = Presence::Leaving(Leaving { tag, open });
        self.agenda.add(now + self.config.probe_every, Task::Leave);
        self.end_leaving(false, out);
    }

    pub(crate) fn on_witness(&mut self, number: u64, out: &mut OutboxOf<Self>) {
        if let Presence::Leaving(leaving) = &mut self.presence {
            leaving.open.retain(|open| *open != number);
            self.end_leaving(false, out);
        }
    }

    /// Completes the leave once all witnesses have acknowledged it, or unconditionally if `is_late`.
    pub(crate) fn end_leaving(&mut self, is_late: bool, out: &mut OutboxOf<Self>) {
        let Presence::Leaving(Leaving { tag, open }) = &self.presence else { return };
        if is_late || open.is_empty() {
            out.emit(Event::Done { tag: *tag });
            self.shut_down(out);
        }
    }

    pub(crate) fn shut_down(&mut self, out: &mut OutboxOf<Self>) {
        self.presence = Presence::Gone;
        self.end_broadcasts(out);
    }
}
