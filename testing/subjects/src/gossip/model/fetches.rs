//! Fetches: a process keeps asking for the keys that a member has announced, until it was sent them.

use core::time::Duration;
use std::collections::BTreeMap;

use quorate_gossip::{Event, message::Body};
use quorate_machine::{NodeId, Time};

use super::{Check, Members, Step};

#[derive(Clone, Debug)]
pub(super) struct Fetches {
    timeout: Duration,
    /// The highest version that a page of each publisher has covered. The process cannot know a later one.
    received: BTreeMap<NodeId, u64>,
    /// When the next request is due, for each member that has announced a later version.
    due: BTreeMap<NodeId, Time>,
}

impl Fetches {
    pub(super) const fn new(timeout: Duration) -> Self {
        Self { timeout, received: BTreeMap::new(), due: BTreeMap::new() }
    }

    pub(super) fn on_step(&mut self, step: &Step<'_>, members: &Members) -> Check {
        for event in step.events() {
            if let Event::Gone { id, .. } = event {
                self.received.remove(id);
                self.due.remove(id);
            }
        }
        for id in members.changed() {
            self.expect_request(step.now, id, members);
        }

        // A page or a request restarts the timeout.
        if let Some(&Body::Keys { node, upto, .. }) = step.received().map(|message| &message.body) {
            let received = self.received.entry(node).or_default();
            *received = upto.max(*received);
            self.due.remove(&node);
            self.expect_request(step.now, node, members);
        }
        for (_, message) in step.sent() {
            if let Body::Want { node, .. } = message.body {
                self.due.remove(&node);
                self.expect_request(step.now, node, members);
            }
        }

        if step.is_wake() {
            for (id, due) in &self.due {
                ensure!(step.now < *due, "it lacks keys of {id}, but does not ask for them");
            }
        }
        Ok(())
    }

    /// Starts the timeout if keys of this member are missing, and ends it otherwise.
    fn expect_request(&mut self, now: Time, id: NodeId, members: &Members) {
        let announced = members.live(id).map_or(0, |update| update.keys);
        let received = self.received.get(&id).copied().unwrap_or(0);
        if announced > received {
            self.due.entry(id).or_insert(now + self.timeout);
        } else {
            self.due.remove(&id);
        }
    }
}
