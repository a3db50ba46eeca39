//! Real nodes on the hostile network. Each step is checked.

use core::time::Duration;
use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_gossip::{Command, Config, Gossip, Lab, Message, NodeId, Seed, Time, message::Body};
use quorate_machine::Rng;
use quorate_subjects::gossip::Driven;

use super::oracle::{BACKLOG, Broadcast, Oracle};
use super::{Marks, network::Network};

pub(super) struct Cluster {
    pub(super) rng: Rng,
    pub(super) lab: Lab<Driven>,
    pub(super) network: Network,
    pub(super) marks: Marks,
    state_bytes_max: usize,
    pub(super) tombstone_ttl: Option<Duration>,
    pub(super) forget_after: Duration,
    /// The messages and their receivers, by their time of arrival.
    in_flight: BTreeMap<Time, Vec<(NodeId, Message)>>,
    /// The oracle of each node's latest process.
    oracles: BTreeMap<NodeId, Oracle>,
    serial: u64,
    /// When a node has last sent anything but a probe or its acknowledgement.
    active_at: Time,
}

impl Cluster {
    pub(super) fn new(rng: Rng, state_bytes_max: usize, tombstone_ttl: Option<Duration>) -> Self {
        // The lab drops every message, and `after_step` passes it to the network.
        let mut lab = Lab::new();
        lab.lose(|_, _, _| true);

        Self {
            rng,
            lab,
            network: Network::default(),
            marks: Marks::new(),
            state_bytes_max,
            tombstone_ttl,
            forget_after: Duration::from_hours(24),
            in_flight: BTreeMap::new(),
            oracles: BTreeMap::new(),
            serial: 0,
            active_at: Time::ZERO,
        }
    }

    pub(super) fn start(&mut self, id: NodeId, contacts: &[NodeId]) {
        let mut config = Config::new(id, id.0.to_string());
        config.state_bytes_max = self.state_bytes_max;
        config.forget_after = self.forget_after;
        let start = |(), _, now| {
            Driven::checked(config, self.tombstone_ttl, Seed::from_parts(self.rng.draw(), 0), now)
        };
        self.lab.start_with(id, start).expect("valid settings");

        self.oracles.insert(id, Oracle::default());
        self.join(id, contacts);
    }

    pub(super) fn join(&mut self, id: NodeId, contacts: &[NodeId]) {
        self.submit(id, Command::Join(contacts.iter().map(|contact| contact.0.to_string().into()).collect()));
    }

    /// The node, unless it has crashed, left or been replaced.
    pub(super) fn member(&self, id: NodeId) -> Option<&Gossip> {
        self.lab.node(id).map(Driven::gossip).filter(|gossip| gossip.summary().is_member)
    }

    fn life(&self, id: NodeId) -> Option<u32> {
        Some(self.member(id)?.summary().version.life)
    }

    /// A value or a broadcast. It begins with the process id and a serial number, so later ones are greater.
    pub(super) fn payload(&mut self, id: NodeId, size: usize) -> Bytes {
        self.serial += 1;
        let life = self.life(id).unwrap_or_default();
        let mut bytes = [&life.to_be_bytes()[..], &self.serial.to_be_bytes()].concat();
        bytes.resize(bytes.len().max(size), 0);
        bytes.into()
    }

    pub(super) fn submit(&mut self, id: NodeId, command: Command) {
        let mut broadcast = None;
        if let Command::Tell(message) = &command {
            let members = self.oracles[&id].views.iter().filter(|(_, view)| view.is_up);
            let receivers = members.map(|(member, view)| (*member, view.life)).collect();
            broadcast = Some(Broadcast { message: message.clone(), receivers });
        }

        let tag = self.lab.submit(id, command);
        self.oracles.entry(id).or_default().open.insert(tag, broadcast);
        self.run(0);
        if self.oracles[&id].open.len() > 64 {
            self.marks.insert(BACKLOG);
        }
    }

    pub(super) fn broadcast(&mut self, id: NodeId) {
        let message = self.payload(id, 0);
        self.submit(id, Command::Tell(message));
    }

    pub(super) fn run(&mut self, millis: u64) {
        let end = self.lab.now() + Duration::from_millis(millis);
        loop {
            let arrival = self.in_flight.keys().next().copied().unwrap_or(Time::MAX);
            if let Some(id) = self.lab.next_step(arrival.min(end)) {
                self.after_step(id);
            } else if arrival <= end {
                for (to, message) in self.in_flight.remove(&arrival).unwrap_or_default() {
                    self.lab.send(message.sender.node, to, message);
                }
            } else {
                return;
            }
        }
    }

    fn after_step(&mut self, id: NodeId) {
        let oracle = self.oracles.entry(id).or_default();
        let events = self.lab.take_events();
        let mut completed = Vec::new();
        for (_, event) in &events {
            completed.extend(oracle.on_event(event, self.tombstone_ttl.is_some()));
        }
        for (_, to, message) in self.lab.lost() {
            oracle.on_send(&message, &mut self.marks);
            if !matches!(message.body, Body::Ping(_) | Body::Ack(_)) {
                self.active_at = self.lab.now();
            }
            for delay in self.network.delays(to, &message, &mut self.rng) {
                self.in_flight.entry(self.lab.now() + delay).or_default().push((to, message.clone()));
            }
        }

        // A node that has left or was replaced abandons its broadcasts.
        if self.member(id).is_none() {
            return;
        }
        for Broadcast { message, receivers } in completed {
            for (receiver, life) in receivers {
                let has_received = self.oracles[&receiver].received.contains(&message);
                assert!(has_received || self.life(receiver) != Some(life), "{id} has missed {receiver}");
            }
        }
    }

    /// Runs until every command has its outcome, and all members have reported exactly the others and their keys.
    pub(super) fn converge(&mut self) {
        let end = self.lab.now() + Duration::from_secs(300);
        while let Some(id) = self.oracles.keys().find(|id| !self.has_converged(**id)) {
            assert!(self.lab.now() < end, "{id} has an open command, or wrong members or keys");
            self.run(1_000);
        }
    }

    /// Runs until the members agree, have no suspects or local health score, and have sent only probes for over `heal_every`.
    pub(super) fn rest(&mut self) {
        let end = self.lab.now() + Duration::from_secs(300);
        while let Some(id) = self.oracles.keys().find(|id| !self.is_at_rest(**id)) {
            let summary = self.member(*id).map(Gossip::summary);
            assert!(self.lab.now() < end, "the group does not come to rest: {summary:?}");
            self.run(1_000);
        }
    }

    fn is_at_rest(&self, id: NodeId) -> bool {
        let Some(summary) = self.member(id).map(Gossip::summary) else { return true };
        let is_quiet = self.lab.now().since(self.active_at) > Duration::from_secs(10);
        // Only a successful probe improves the local health.
        let is_healthy = summary.health_score == 0 || summary.live == 0;
        let mut others = self.oracles.keys().filter_map(|other| self.member(*other));
        let has_same_sum = others.all(|other| other.summary().sum == summary.sum);
        is_quiet && is_healthy && has_same_sum && summary.suspects == 0 && self.has_converged(id)
    }

    fn has_converged(&self, id: NodeId) -> bool {
        let oracle = &self.oracles[&id];
        if self.member(id).is_none() {
            return self.lab.node(id).is_none() || oracle.open.is_empty();
        }

        let is_right = |other: &NodeId| {
            let view = oracle.views.get(other).filter(|view| view.is_up);
            let keys = self.member(*other).into_iter().flat_map(|gossip| gossip.published(*other));
            view.map(|view| view.life) == self.life(*other) && view.is_none_or(|view| keys.eq(&view.values))
        };
        oracle.open.is_empty() && self.oracles.keys().filter(|other| **other != id).all(is_right)
    }
}
