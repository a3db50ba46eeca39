//! Links of finite rate between all nodes.

use std::{collections::VecDeque, time::Duration};

use quorate_machine::{NodeId, Time};

use super::{IDS, Scenario};

/// The send queue of `quorate-host`. A message that does not fit is lost.
const QUEUE_BYTES: usize = 32 << 20;

pub(super) struct Frame<M> {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    pub(super) bytes: usize,
    pub(super) message: M,
}

/// One direction of a connection: ordered, like TCP.
struct Link<M> {
    from: NodeId,
    to: NodeId,
    free_at: Time,
    /// Each frame in transit, with the time of its arrival.
    frames: VecDeque<(Time, Frame<M>)>,
    bytes: usize,
}

impl<M> Link<M> {
    fn next_arrival(&self) -> Time {
        self.frames.front().map_or(Time::MAX, |(at, _)| *at)
    }
}

pub(super) struct Network<M> {
    scenario: Scenario,
    links: Vec<Link<M>>,
    next_arrival: Time,
}

impl<M> Network<M> {
    pub(super) fn new(scenario: Scenario) -> Self {
        let mut links = Vec::new();
        for from in IDS {
            for to in IDS {
                links.push(Link { from, to, free_at: Time::ZERO, frames: VecDeque::new(), bytes: 0 });
            }
        }
        Self { scenario, links, next_arrival: Time::MAX }
    }

    pub(super) const fn next_arrival(&self) -> Time {
        self.next_arrival
    }

    /// A frame that is lost still takes its time on the link.
    pub(super) fn send(&mut self, now: Time, frame: Frame<M>, is_lost: bool) {
        let link = &mut self.links[frame.from.0 as usize * IDS.len() + frame.to.0 as usize];
        if link.bytes + frame.bytes > QUEUE_BYTES {
            return;
        }

        link.free_at = link.free_at.max(now) + self.scenario.time_for(frame.bytes);
        if is_lost {
            return;
        }

        let arrival = link.free_at + self.scenario.round_trip / 2;
        link.bytes += frame.bytes;
        link.frames.push_back((arrival, frame));
        self.next_arrival = self.next_arrival.min(arrival);
    }

    /// Takes the frame that arrives next.
    pub(super) fn receive(&mut self) -> Option<Frame<M>> {
        let link = self.links.iter_mut().find(|link| link.next_arrival() == self.next_arrival)?;
        let (_, frame) = link.frames.pop_front()?;
        link.bytes -= frame.bytes;

        self.next_arrival = self.links.iter().map(Link::next_arrival).min()?;
        Some(frame)
    }

    pub(super) fn stall(&mut self, now: Time, id: NodeId, duration: Duration) {
        for link in &mut self.links {
            if link.from == id || link.to == id {
                link.free_at = link.free_at.max(now) + duration;
            }
        }
    }
}
