//! Registers in situations that have broken other implementations of Paxos. This file has what the tests share.
#![allow(clippy::panic, reason = "the message says why the test failed")]
#![allow(clippy::wildcard_enum_match_arm, reason = "tests ignore what they are not about")]

#[path = "registers_scenarios/disks.rs"]
pub(crate) mod disks;
#[path = "registers_scenarios/limits.rs"]
pub(crate) mod limits;
#[path = "registers_scenarios/quorums.rs"]
pub(crate) mod quorums;
#[path = "registers_scenarios/reads.rs"]
pub(crate) mod reads;
#[path = "registers_scenarios/swaps.rs"]
pub(crate) mod swaps;
#[path = "registers_scenarios/wals.rs"]
pub(crate) mod wals;

use core::time::Duration;
use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_machine::{Machine, NodeId, Tag};
use quorate_paxos::{
    identity::Envelope,
    registers::{Answer, Body, Command, Config, Event, Image, Message, Registers, Request, Status},
    synod::Ballot,
};
use quorate_quorum::Voters;
use quorate_subjects::paxos::registers::started_lab;

/// A cluster whose messages arrive only when a test says so.
struct Lab {
    net: quorate_machine::Lab<Registers>,
    configs: BTreeMap<u64, Config>,
    /// Sender, receiver, message.
    in_flight: Vec<(u64, u64, Message)>,
    events: Vec<Event>,
}

impl Lab {
    fn new(nodes: u64) -> Self {
        Self::with(nodes, |_| {})
    }

    fn with(nodes: u64, change: fn(&mut Config)) -> Self {
        let mut configs = BTreeMap::new();
        for id in 1..=nodes {
            change(configs.entry(id).or_insert(Config::new(NodeId(id), voters(1..=nodes))));
        }

        let net = started_lab(configs.values().cloned());
        let mut lab = Self { net, configs, in_flight: vec![], events: vec![] };
        lab.net.lose(|_, _, _| true);
        for id in 1..=nodes {
            lab.net.delay_disk(NodeId(id), Duration::ZERO);
        }
        lab.work(Duration::ZERO);
        lab
    }

    fn status(&self, id: u64) -> Status {
        self.net.node(NodeId(id)).expect("a running node").status()
    }

    /// The envelope of a message between two of the initial voters.
    fn envelope(&self, from: u64, to: u64) -> Envelope {
        let identity = self.net.node(NodeId(to)).expect("a running node").identity();
        let sender = identity.initial.iter().find(|member| member.node == NodeId(from));
        Envelope {
            cluster: identity.cluster,
            from: sender.unwrap_or(&identity.own).wal,
            to: identity.own.wal,
        }
    }

    fn image(&self, id: u64) -> Image {
        self.net.disk(NodeId(id)).expect("its own records").clone()
    }

    /// From now on, nothing that the node writes reaches its disk.
    fn stop_disk(&mut self, id: u64) {
        self.net.delay_disk(NodeId(id), Duration::MAX);
    }

    fn receive(&mut self, from: u64, to: u64, message: Message) {
        self.net.send(NodeId(from), NodeId(to), message);
        self.work(Duration::ZERO);
    }

    /// Lets the nodes work for this time. Their messages wait in `in_flight`.
    fn work(&mut self, duration: Duration) {
        self.net.run(duration);
        while let Some((_, event)) = self.net.next_event(Duration::ZERO) {
            self.events.push(event);
        }
        self.in_flight.extend(self.net.lost().into_iter().map(|(from, to, message)| (from.0, to.0, message)));
    }

    fn submit(&mut self, id: u64, command: Command) -> Tag {
        let tag = self.net.submit(NodeId(id), command);
        self.work(Duration::ZERO);
        tag
    }

    fn send(&mut self, from: u64, to: u64, body: Body) {
        let message =
            Message { envelope: self.envelope(from, to), voters: self.status(to).voters, key: key(), body };
        self.receive(from, to, message);
    }

    /// Delivers messages, and those that follow from them, as long as there are any that this allows.
    fn deliver(&mut self, allows: impl Fn(u64, u64, &Body) -> bool) {
        while let Some(at) =
            self.in_flight.iter().position(|(from, to, message)| allows(*from, *to, &message.body))
        {
            let (from, to, message) = self.in_flight.remove(at);
            self.receive(from, to, message);
        }
    }

    /// Delivers everything among these nodes, and loses all other messages.
    fn deliver_among(&mut self, ids: &[u64]) {
        self.deliver(|from, to, _| ids.contains(&from) && ids.contains(&to));
        self.in_flight.clear();
    }

    /// Lets time pass until the next deadline of a node.
    fn pass(&mut self) {
        let nodes = self.configs.keys().filter_map(|id| self.net.node(NodeId(*id)));
        let due = nodes.filter_map(Machine::deadline).min();
        self.work(due.map_or(Duration::ZERO, |due| due.since(self.net.now())));
    }

    /// Lets node 1 make an attempt, in which these nodes promise, those vote, and node 5 has promised a
    /// higher ballot.
    fn attempt(&mut self, promise: &[u64], vote: &[u64]) {
        let ballot = prepared(self)[0];
        let is_with = |among: &[u64], from, to| among.contains(&from) || among.contains(&to);
        self.deliver(|from, to, body| !is_accept(body) && is_with(promise, from, to));
        self.deliver(|from, to, _| is_with(vote, from, to));
        let promised = Ballot { round: ballot.round + 1, ..ballot };
        self.send(5, 1, Body::Answer(Answer::Outdated { ballot, promised }));
        self.in_flight.clear();

        let backoff = self.configs[&1].backoff * (1 << (self.status(1).counters.defeats - 1));
        let latest = self.net.now() + backoff;
        self.pass();
        assert!(self.net.now() <= latest, "the backoff at most doubles with each conflict");
    }

    /// Crashes a node, and restarts it from its disk.
    fn restart(&mut self, id: u64) {
        self.net.delay_disk(NodeId(id), Duration::ZERO);
        self.net.start(NodeId(id), self.configs[&id].clone()).expect("a valid configuration");
        self.work(Duration::ZERO);
    }

    /// The outcome of a command, if it has one.
    fn outcome(&self, of: Tag) -> Option<Event> {
        let mut events = self.events.iter().filter(|event| match event {
            Event::Value { tag, .. }
            | Event::Stale { tag, .. }
            | Event::Unknown { tag }
            | Event::Refused { tag, .. } => *tag == of,
            _ => false,
        });
        let outcome = events.next().cloned();
        assert_eq!(events.next(), None, "a command has one outcome");
        outcome
    }

    /// Runs a command among these nodes to its outcome.
    fn run(&mut self, id: u64, command: Command, among: &[u64]) -> Event {
        let tag = self.submit(id, command);
        loop {
            self.deliver_among(among);
            match self.outcome(tag) {
                Some(event) => return event,
                None => self.pass(),
            }
        }
    }

    /// What a read among these nodes finds.
    fn read(&mut self, id: u64, among: &[u64]) -> (u64, Option<Bytes>) {
        match self.run(id, read(), among) {
            Event::Value { version, value, .. } => (version, value),
            other => panic!("a read ends with {other:?}"),
        }
    }
}

fn voters(ids: impl IntoIterator<Item = u64>) -> Voters {
    Voters::majority(ids.into_iter().map(NodeId)).expect("distinct ids")
}

fn key() -> Bytes {
    Bytes::from_static(b"key")
}

fn text(value: &'static str) -> Bytes {
    Bytes::from_static(value.as_bytes())
}

fn read() -> Command {
    Command::Read { key: key() }
}

fn swap(version: u64, value: &'static str) -> Command {
    Command::Swap { key: key(), version, value: Some(text(value)) }
}

const fn ballot(round: u64, node: u64) -> Ballot {
    Ballot { round, node: NodeId(node) }
}

const fn is_accept(body: &Body) -> bool {
    matches!(body, Body::Request(Request::Accept { .. }))
}

/// The ballots in which a node has asked for promises, as far as these messages are in flight.
fn prepared(lab: &Lab) -> Vec<Ballot> {
    let ballots = lab.in_flight.iter().filter_map(|(_, _, message)| match message.body {
        Body::Request(Request::Prepare { ballot }) => Some(ballot),
        _ => None,
    });
    ballots.collect()
}
