//! Graceful leave, which spares the others from detecting a failure.

use alloc::vec::Vec;

use quorate_machine::{NodeId, OutboxOf, Tag, Time};

use crate::{
    claim::Status,
    event::Event,
    membership::FIRST_PLACEHOLDER,
    message::Body,
    node::{Gossip, Presence},
    timer::Timer,
};

/// How many members must acknowledge a leave, if the group has that many.
const LEAVE_ACKS: usize = 3;

/// A leave that has not been acknowledged yet.
#[derive(Clone, Debug)]
pub(crate) struct Leaving {
    tag: Tag,
    /// The numbers of the unacknowledged pings that announce it.
    unacked: Vec<u64>,
    /// Whether a member that is not leaving itself has acknowledged it.
    has_witness: bool,
}

impl core::hash::Hash for Leaving {
    fn hash<H: core::hash::Hasher>(&self, state: &mut H) {
        (&self.unacked, self.has_witness).hash(state);
    }
}

impl Gossip {
    pub(crate) fn leave(&mut self, now: Time, tag: Tag, out: &mut OutboxOf<Self>) {
        let number = self.own().version.number;
        self.update_own_claim(now, number, |own| own.status = Status::Left);

        let receivers = self.table.sample(&mut self.rng, LEAVE_ACKS, None);
        if receivers.is_empty() {
            // A `Join` may have made this node known, although no response has arrived yet.
            for (nth, address) in (0..).zip(self.seed_addresses.clone()) {
                self.ping_at(NodeId(FIRST_PLACEHOLDER.0 + nth), address, self.own(), out);
            }
        }

        self.presence = Presence::Leaving(Leaving { tag, unacked: Vec::new(), has_witness: false });
        self.announce_leave(receivers, out);
        self.timers.add(now + self.config.probe_every, Timer::Leave);
        self.end_leaving(false, out);
    }

    /// Members that are leaving too will not pass the update on. If only such members have acknowledged it,
    /// this node notifies others, one at a time.
    pub(crate) fn on_leave_ack(&mut self, from: NodeId, number: u64, out: &mut OutboxOf<Self>) {
        let Presence::Leaving(leaving) = &mut self.presence else { return };
        let Some(index) = leaving.unacked.iter().position(|unacked| *unacked == number) else { return };
        leaving.unacked.remove(index);
        leaving.has_witness |= self.table.get(from).is_some_and(|row| row.status != Status::Left);

        if leaving.unacked.is_empty() && !leaving.has_witness {
            let receivers = self.table.sample(&mut self.rng, 1, None);
            self.announce_leave(receivers, out);
        }
        self.end_leaving(false, out);
    }

    fn announce_leave(&mut self, receivers: Vec<NodeId>, out: &mut OutboxOf<Self>) {
        for to in receivers {
            let number = self.next_number();
            self.send(to, Body::Ping(number), out);
            if let Presence::Leaving(leaving) = &mut self.presence {
                leaving.unacked.push(number);
            }
        }
    }

    /// Completes the leave once all notified members have acknowledged it, or unconditionally if `is_late`.
    pub(crate) fn end_leaving(&mut self, is_late: bool, out: &mut OutboxOf<Self>) {
        let Presence::Leaving(Leaving { tag, unacked, .. }) = &self.presence else { return };
        if is_late || unacked.is_empty() {
            out.emit(Event::Done { tag: *tag });
            self.shut_down(out);
        }
    }

    pub(crate) fn shut_down(&mut self, out: &mut OutboxOf<Self>) {
        self.presence = Presence::Gone;
        self.end_broadcasts(out);
    }
}
