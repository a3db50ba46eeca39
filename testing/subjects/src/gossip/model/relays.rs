//! Indirect probes for other nodes: each request that finds a slot ends in an ack, or in a nack in time.

use core::time::Duration;

use quorate_gossip::message::Body;
use quorate_machine::{NodeId, Time};

use super::{Check, Members, Step};

const OPEN_MAX: usize = 1_024;

#[derive(Clone, Copy, Debug)]
struct Request {
    from: NodeId,
    number: u64,
    target: NodeId,
    /// The number of the ping to the target. A departed one gets no ping.
    ping: Option<u64>,
    nack_at: Time,
}

impl Request {
    /// A requester that is no longer a member needs no response.
    fn check_response(&self, step: &Step<'_>, members: &Members, response: &Body) -> Check {
        let is_sent = step.sent().any(|(to, message)| to == self.from && message.body == *response);
        ensure!(is_sent || members.live(self.from).is_none(), "it owes {} {response:?}", self.from);
        Ok(())
    }
}

#[derive(Clone, Debug)]
pub(super) struct Relays {
    /// Lifeguard sends a nack after 80 % of the timeout.
    nack_after: Duration,
    open: Vec<Request>,
}

impl Relays {
    pub(super) fn new(probe_timeout: Duration) -> Self {
        Self { nack_after: probe_timeout / 5 * 4, open: Vec::new() }
    }

    /// Checks a step after which the process still runs.
    pub(super) fn on_step(&mut self, step: &Step<'_>, members: &Members) -> Check {
        if step.is_wake() {
            return self.on_wake(step, members);
        }

        let Some(message) = step.received() else { return Ok(()) };
        let from = message.sender.node;
        match message.body {
            _ if members.row(from).is_none() => Ok(()),
            Body::PingReq { number, target } => {
                let request =
                    Request { from, number, target, ping: None, nack_at: step.now + self.nack_after };
                self.on_request(step, members, request)
            }
            Body::Ack(number) => self.on_ack(step, members, from, number),
            _ => Ok(()),
        }
    }

    fn on_request(&mut self, step: &Step<'_>, members: &Members, request: Request) -> Check {
        let target = request.target;
        if members.row(target).is_none() || self.open.len() >= OPEN_MAX {
            return Ok(());
        }

        let ping = step.sent().find_map(|(to, message)| match message.body {
            Body::Ping(number) if to == target => Some(number),
            _ => None,
        });
        ensure!(ping.is_some() || members.live(target).is_none(), "it does not probe {target} on request");
        self.open.push(Request { ping, ..request });
        Ok(())
    }

    fn on_ack(&mut self, step: &Step<'_>, members: &Members, from: NodeId, number: u64) -> Check {
        for request in &self.open {
            if request.target == from && request.ping == Some(number) {
                request.check_response(step, members, &Body::Ack(request.number))?;
            }
        }

        // A late ack can have the number of a ping that was never sent.
        self.open.retain(|request| request.target != from || request.ping.is_some_and(|ping| ping != number));
        Ok(())
    }

    fn on_wake(&mut self, step: &Step<'_>, members: &Members) -> Check {
        for request in self.open.iter().filter(|request| request.nack_at <= step.now) {
            request.check_response(step, members, &Body::Nack(request.number))?;
        }
        self.open.retain(|request| step.now < request.nack_at);
        Ok(())
    }
}
