//! A network that remembers every message, so that each can arrive again.

use quorate_machine::{NodeId, Rng, Time};
use quorate_raft::Message;

#[derive(Clone)]
pub(super) struct Packet {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    pub(super) message: Message,
    pub(super) due: Time,
}

#[derive(Default)]
pub(super) struct Network {
    /// All that was ever sent, oldest first, even if it was lost.
    pub(super) sent: Vec<Packet>,
    pub(super) in_flight: Vec<Packet>,
}

impl Network {
    /// Delivers any earlier message. Recent ones are more likely.
    pub(super) fn replay_any(&mut self, rng: &mut Rng) {
        let age = rng.below(self.sent.len() as u64) >> rng.below(6);
        let packet = self.sent.iter().nth_back(usize::try_from(age).expect("less than a length"));
        self.in_flight.extend(packet.cloned());
    }

    /// Delivers the latest few messages that are `wanted`.
    pub(super) fn replay(&mut self, wanted: impl Fn(&Packet) -> bool) {
        self.in_flight.extend(self.sent.iter().rev().filter(|packet| wanted(packet)).take(6).cloned());
    }

    /// Removes the messages that are due. Those for the node that is set `aside` wait.
    pub(super) fn arrivals(&mut self, now: Time, aside: Option<NodeId>) -> Vec<Packet> {
        let is_due = |packet: &Packet| packet.due <= now && Some(packet.to) != aside;
        let (arrived, waiting) = self.in_flight.drain(..).partition(is_due);
        self.in_flight = waiting;
        arrived
    }
}
