//! Links of finite rate between all nodes.

use std::time::Duration;

use quorate_machine::{NodeId, Time};

use super::{Scenario, link::Link};

pub(super) struct Frame<M> {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    pub(super) message: M,
}

pub(super) struct Network<M> {
    nodes: usize,
    links: Vec<Link<M>>,
    deadline: Time,
}

impl<M: Clone> Network<M> {
    pub(super) fn new(nodes: usize, scenario: Scenario) -> Self {
        let mut links = Vec::new();
        for from in 0..nodes as u64 {
            for to in 0..nodes as u64 {
                links.push(Link::new(NodeId(from), NodeId(to), scenario));
            }
        }
        Self { nodes, links, deadline: Time::MAX }
    }

    /// When to call [`receive`](Self::receive) next.
    pub(super) const fn deadline(&self) -> Time {
        self.deadline
    }

    /// A frame that is lost still takes its time on the link.
    pub(super) fn send(&mut self, now: Time, frame: Frame<M>, bytes: usize, is_lost: bool) {
        let link = self.link(frame.from, frame.to);
        let message = if is_lost { None } else { Some(frame.message) };
        link.send(now, bytes, message);
        self.update_deadline();
    }

    /// Advances the link whose deadline is next, and takes the frame that arrives then, if any.
    pub(super) fn receive(&mut self) -> Option<Frame<M>> {
        let now = self.deadline;
        let link = self.links.iter_mut().find(|link| link.deadline() == now)?;
        let frame = link.receive(now).map(|message| Frame { from: link.from, to: link.to, message });
        self.update_deadline();
        frame
    }

    pub(super) fn stall(&mut self, now: Time, id: NodeId, duration: Duration) {
        for link in self.links_of(id) {
            link.stall(now, duration);
        }
        self.update_deadline();
    }

    /// From now on, the links of this node have the rate and the delays of `scenario`.
    pub(super) fn reconfigure(&mut self, id: NodeId, scenario: Scenario) {
        for link in self.links_of(id) {
            link.scenario = scenario;
        }
    }

    pub(super) fn link(&mut self, from: NodeId, to: NodeId) -> &mut Link<M> {
        &mut self.links[from.0 as usize * self.nodes + to.0 as usize]
    }

    pub(super) fn links_to(&self, id: NodeId) -> impl Iterator<Item = &Link<M>> {
        self.links.iter().filter(move |link| link.to == id)
    }

    fn links_of(&mut self, id: NodeId) -> impl Iterator<Item = &mut Link<M>> {
        self.links.iter_mut().filter(move |link| link.from == id || link.to == id)
    }

    fn update_deadline(&mut self) {
        self.deadline = self.links.iter().map(Link::deadline).min().unwrap_or(Time::MAX);
    }
}
