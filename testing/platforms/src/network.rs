//! A network that loses, duplicates and reorders packets.

use alloc::{collections::VecDeque, vec::Vec};
use core::time::Duration;

use quorate_machine::{NodeId, Rng, Time};

#[derive(Clone)]
pub(crate) struct Packet {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    pub(crate) bytes: Vec<u8>,
}

pub(crate) struct Network {
    rng: Rng,
    /// Sorted by the time of arrival.
    in_flight: VecDeque<(Time, Packet)>,
}

impl Network {
    pub(crate) fn new() -> Self {
        Self { rng: Rng::new(1), in_flight: VecDeque::new() }
    }

    /// Loses a tenth of the packets, and duplicates another tenth. Returns whether this one will arrive.
    pub(crate) fn send(&mut self, now: Time, packet: &Packet) -> bool {
        let copies = match self.rng.below(10) {
            0 => 0,
            1 => 2,
            _ => 1,
        };
        for _ in 0..copies {
            let arrival = now + self.rng.span(Duration::from_millis(1)..Duration::from_millis(9));
            let place = self.in_flight.partition_point(|(other, _)| *other <= arrival);
            self.in_flight.insert(place, (arrival, packet.clone()));
        }
        copies > 0
    }

    pub(crate) fn next_arrival(&self) -> Time {
        self.in_flight.front().map_or(Time::MAX, |(arrival, _)| *arrival)
    }

    pub(crate) fn receive(&mut self, now: Time) -> Option<Packet> {
        if self.next_arrival() > now {
            return None;
        }
        self.in_flight.pop_front().map(|(_, packet)| packet)
    }
}
