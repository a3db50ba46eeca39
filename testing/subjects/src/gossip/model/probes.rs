//! Probes: each ping is answered, each acknowledgement is true, and only a failed probe raises a suspicion.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use quorate_gossip::{
    Event, Message,
    message::{Body, Incarnation, Status, Update},
};
use quorate_machine::{NodeId, Time};

use super::{Check, Members, Step};

#[derive(Clone, Debug)]
struct Ping {
    target: NodeId,
    version: Incarnation,
    at: Time,
}

/// Another node's request for an indirect probe.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Request {
    from: NodeId,
    number: u64,
    target: NodeId,
}

#[derive(Clone, Debug)]
pub(super) struct Probes {
    probe_every: Duration,
    /// The pings to members that are not acknowledged, by number.
    unanswered: BTreeMap<u64, Ping>,
    /// The target of each indirect probe that follows a timeout, by number.
    indirect: BTreeMap<u64, NodeId>,
    requests: BTreeSet<Request>,
    /// The rows of other tables that wait for an indirect probe, by its number.
    candidates: BTreeMap<u64, Update>,
}

impl Probes {
    pub(super) const fn new(probe_every: Duration) -> Self {
        Self {
            probe_every,
            unanswered: BTreeMap::new(),
            indirect: BTreeMap::new(),
            requests: BTreeSet::new(),
            candidates: BTreeMap::new(),
        }
    }

    /// The candidate that this step's message shows to be up.
    pub(super) fn verified(&self, step: &Step<'_>) -> Option<Update> {
        let Body::Ack(number) = step.received()?.body else { return None };
        Some(Update { status: Status::Up, ..self.candidates.get(&number)?.clone() })
    }

    pub(super) fn on_step(&mut self, step: &Step<'_>, members: &mut Members) -> Check {
        // A process ignores the requests and responses of a node for which its table has no space.
        if let Some(message) = step.received().filter(|message| members.knew_sender(message.sender.node)) {
            self.on_received(step, message)?;
        }

        for (to, message) in step.sent() {
            if step.is_wake() {
                self.check_suspicions(step.now, message, members)?;
            }
            match message.body {
                Body::Ping(number) => self.on_ping(step.now, to, number, members),
                Body::Ack(number) => {
                    ensure!(
                        self.may_acknowledge(step, to, number),
                        "it acknowledges a probe without a response"
                    );
                }
                Body::Nack(number) => {
                    let is_requested =
                        self.requests.iter().any(|request| request.from == to && request.number == number);
                    ensure!(is_requested, "it sends a nack without a request");
                }
                Body::PingReq { number, target } if step.is_wake() => {
                    self.indirect.insert(number, target);
                }
                Body::PingReq { number, target } => {
                    let mut updates = step.received().into_iter().flat_map(|received| &received.updates);
                    if let Some(update) = updates.find(|update| update.node == target) {
                        self.candidates.insert(number, update.clone());
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn on_received(&mut self, step: &Step<'_>, message: &Message) -> Check {
        let from = message.sender.node;
        match message.body {
            Body::Ping(number) => {
                let is_answered = step.sent().any(|(to, sent)| to == from && sent.body == Body::Ack(number));
                let is_replaced = step.events().any(|event| matches!(event, Event::Replaced { .. }));
                ensure!(is_answered || is_replaced, "it ignores a ping");
            }
            Body::Ack(number) => {
                self.candidates.remove(&number);
                if self.unanswered.get(&number).is_some_and(|ping| ping.target == from) {
                    self.unanswered.remove(&number);
                }

                // An indirect acknowledgement answers the earlier pings to its target.
                if let Some(target) = self.indirect.remove(&number) {
                    self.unanswered.retain(|sent, ping| ping.target != target || *sent > number);
                }
            }
            Body::Nack(number) => {
                self.candidates.remove(&number);
            }
            Body::PingReq { number, target } => {
                self.requests.insert(Request { from, number, target });
            }
            _ => {}
        }
        Ok(())
    }

    fn on_ping(&mut self, now: Time, target: NodeId, number: u64, members: &mut Members) {
        // `peers` already reflects the whole step, which may have declared the target dead after the ping.
        let Some(row) = members.live_during_step(target) else { return };
        self.unanswered.entry(number).or_insert(Ping { target, version: row.version, at: now });
        members.note_ping(now, target);
    }

    fn may_acknowledge(&self, step: &Step<'_>, to: NodeId, number: u64) -> bool {
        let Some(received) = step.received() else { return false };
        match received.body {
            Body::Ping(asked) => asked == number,
            Body::Ack(_) => {
                self.requests.contains(&Request { from: to, number, target: received.sender.node })
            }
            _ => false,
        }
    }

    /// No event reports a suspicion, but the process immediately repeats the failed ping with it.
    fn check_suspicions(&self, now: Time, message: &Message, members: &mut Members) -> Check {
        for update in message.updates.iter().filter(|update| update.status == Status::Suspect) {
            if members.live(update.node).is_none_or(|row| row.status == Status::Suspect) {
                continue;
            }

            let Body::Ping(number) = message.body else {
                return Err(format!("it suspects {} without a ping", update.node));
            };
            let has_failed = |ping: &Ping| {
                ping.target == update.node
                    && ping.version == update.version
                    && now.since(ping.at) >= self.probe_every
            };
            ensure!(
                self.unanswered.get(&number).is_some_and(has_failed),
                "{} has failed no probe",
                update.node
            );
            ensure!(update.by == message.sender.node, "its own suspicion names {}", update.by);
            members.suspect(now, update.node)?;
        }
        Ok(())
    }
}
