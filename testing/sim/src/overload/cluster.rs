//! Nodes on links of finite rate, and their clients.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use quorate_machine::{Chance, Lab, NodeId, Rng, Tag, Time};

use super::{
    Clients, Ended, MessageOf, Scenario, Workload,
    network::{Frame, Network},
};

/// What a transport adds to each message.
const FRAME_BYTES: usize = 16;
const WRITES_PER_READ: usize = 4;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Access {
    Read,
    Write,
}

/// A client's read or write.
#[derive(Clone, Copy, Debug)]
pub struct Call {
    /// When it was submitted.
    pub at: Time,
    /// Whether it is a write.
    pub is_write: bool,
    /// `None` if it has failed or is outstanding.
    pub succeeded_at: Option<Time>,
}

impl Call {
    /// How long it took, if it has succeeded.
    pub fn latency(&self) -> Option<Duration> {
        Some(self.succeeded_at?.since(self.at))
    }
}

/// Nodes on links of finite rate, and their clients.
#[expect(missing_debug_implementations, reason = "a workload need not have one")]
pub struct Cluster<W: Workload> {
    /// The nodes. Only [`run`](Self::run) and the like deliver their messages.
    pub lab: Lab<W::Node>,
    /// The application.
    pub workload: W,
    /// All calls, in the order of their submission.
    pub calls: Vec<Call>,
    /// What all nodes have sent since the first election, including what was lost.
    pub bytes_sent: usize,
    /// The chance that a message is lost.
    pub loss: Chance,
    /// Whether to lose the next message that is at least as large as a payload.
    pub loses_next_payload: bool,
    /// Whether to lose a message, given its sender, its receiver and its size.
    pub loses: fn(NodeId, NodeId, usize) -> bool,
    /// The nodes that have clients.
    pub clients: Vec<NodeId>,
    /// A node that runs, but neither sends nor receives anything.
    pub cut_off: Option<NodeId>,
    scenario: Scenario,
    network: Network<MessageOf<W>>,
    rng: Rng,
    payload: Bytes,
    /// How many writes were submitted.
    writes: usize,
    /// The position of each outstanding call in `calls`.
    outstanding: BTreeMap<Tag, usize>,
}

impl<W: Workload> Cluster<W> {
    /// Starts the nodes, and lets them elect a leader.
    pub fn start(scenario: Scenario) -> Self {
        let mut cluster = Self {
            lab: Lab::with_seed(scenario.seed),
            workload: W::default(),
            calls: Vec::new(),
            bytes_sent: 0,
            loss: Chance::ppm(0),
            loses_next_payload: false,
            loses: |_, _, _| false,
            clients: Vec::new(),
            cut_off: None,
            scenario,
            network: Network::new(W::NODES, scenario),
            rng: Rng::new(scenario.seed).fork(1),
            payload: vec![7; scenario.payload].into(),
            writes: 0,
            outstanding: BTreeMap::new(),
        };

        // `collect_effects` takes the lost messages, and puts them on the links.
        cluster.lab.lose(|_, _, _| true);
        for id in Self::ids() {
            cluster.lab.delay_disk(id, scenario.sync);
            cluster.start_node(id);
        }
        cluster.run(Duration::from_secs(5));
        cluster.bytes_sent = 0;

        let leader = cluster.leader();
        cluster.clients = match scenario.clients {
            Clients::OnLeader => vec![NodeId(leader as u64)],
            Clients::OnFollower => vec![NodeId(((leader + 1) % W::NODES) as u64)],
            Clients::OnAll => Self::ids().collect(),
        };
        cluster
    }

    /// The ids of all nodes.
    pub fn ids() -> impl Iterator<Item = NodeId> {
        (0..W::NODES as u64).map(NodeId)
    }

    /// The position of the leader in [`ids`](Self::ids).
    pub fn leader(&self) -> usize {
        let leader = Self::ids().position(|id| self.lab.node(id).is_some_and(W::is_leader));
        leader.expect("an idle cluster elects a leader")
    }

    /// The node before the leader. It has no clients unless all nodes do.
    pub fn last_follower(&self) -> NodeId {
        NodeId(((self.leader() + W::NODES - 1) % W::NODES) as u64)
    }

    /// Starts or restarts a node.
    pub fn start_node(&mut self, id: NodeId) {
        self.workload.start(&mut self.lab, id);
    }

    /// The links of this node transmit nothing new for a while, but keep their queues.
    pub fn stall(&mut self, id: NodeId, duration: Duration) {
        self.network.stall(self.lab.now(), id, duration);
    }

    /// From now on, the links of this node have the rate, the delays and the transport of `scenario`.
    pub fn reconfigure(&mut self, id: NodeId, scenario: Scenario) {
        self.network.reconfigure(id, scenario);
    }

    /// Like [`reconfigure`](Self::reconfigure), for one direction of one link.
    pub fn reconfigure_link(&mut self, from: NodeId, to: NodeId, scenario: Scenario) {
        self.network.link(from, to).scenario = scenario;
    }

    /// Begins a new measurement, without the calls and bytes until now.
    pub fn forget_calls(&mut self) {
        self.calls.clear();
        self.outstanding.clear();
        self.bytes_sent = 0;
    }

    /// Submits one write now. A read follows every fourth.
    pub fn submit(&mut self) {
        let nth = self.writes;
        self.writes += 1;

        let id = self.clients[nth % self.clients.len()];
        if self.lab.node(id).is_none() {
            self.record(None, Access::Write);
            return;
        }

        let write = self.workload.write(&mut self.lab, id, nth, self.payload.clone());
        self.record(write, Access::Write);

        if nth.is_multiple_of(WRITES_PER_READ) {
            let read = self.workload.read(&mut self.lab, id, nth);
            if read.is_some() {
                self.record(read, Access::Read);
            }
        }
    }

    /// Adds a call. A call without a tag could not be submitted, and counts as failed.
    fn record(&mut self, tag: Option<Tag>, access: Access) {
        if let Some(tag) = tag {
            self.outstanding.insert(tag, self.calls.len());
        }
        self.calls.push(Call { at: self.lab.now(), is_write: access == Access::Write, succeeded_at: None });
    }

    /// Open loop: writes arrive at random, whatever has become of earlier ones.
    pub fn offer(&mut self, per_second: f64, duration: Duration) {
        let end = self.lab.now() + duration;
        let gap = Duration::from_secs_f64(1.0 / per_second);

        let mut next = self.lab.now() + self.rng.span(Duration::ZERO..gap);
        while next < end {
            self.run_until(next);
            self.submit();
            next += self.rng.span(gap / 2..gap * 3 / 2);
        }
        self.run_until(end);
    }

    /// Closed loop: each caller waits for its outcome.
    pub fn call(&mut self, callers: usize, duration: Duration) {
        let end = self.lab.now() + duration;
        // Submit at most four times as much as a link carries, so that rejected callers do not retry in a
        // busy loop.
        let pause = self.scenario.time_for(self.scenario.payload) / 4;

        while self.lab.now() < end {
            if self.outstanding.len() < callers {
                self.submit();
            }
            self.run(pause);
        }
    }

    /// When each successful write has ended.
    pub fn successes(&self) -> impl Iterator<Item = Time> {
        self.calls.iter().filter(|call| call.is_write).filter_map(|call| call.succeeded_at)
    }

    /// How many calls have failed or are outstanding.
    pub fn failures(&self) -> usize {
        self.calls.iter().filter(|call| call.succeeded_at.is_none()).count()
    }

    /// Successful writes per second in the period that ends now.
    pub fn goodput(&self, period: Duration) -> f64 {
        let recent = self.successes().filter(|at| self.lab.now().since(*at) < period);
        recent.count() as f64 / period.as_secs_f64()
    }

    /// The bytes sent, divided by those needed to copy each successful write to every other node. At best
    /// this is 1, or 1.5 if a follower forwards the writes to the leader.
    pub fn cost(&self) -> f64 {
        self.bytes_sent as f64 / self.useful_bytes() as f64
    }

    /// The bytes needed to copy each successful write to every other node. At least one write is counted.
    pub(super) fn useful_bytes(&self) -> usize {
        self.successes().count().max(1) * self.scenario.payload * (W::NODES - 1)
    }

    /// All that was ever sent to this node while it was reachable.
    pub fn bytes_sent_to(&self, id: NodeId) -> usize {
        self.network.links_to(id).map(|link| link.bytes_sent).sum()
    }

    /// The most bytes that were ever in flight on one link to this node.
    pub(super) fn bytes_in_flight_max(&self, id: NodeId) -> usize {
        self.network.links_to(id).map(|link| link.queued_bytes_max).max().unwrap_or(0)
    }

    /// The [`Workload::progress`] of each running node.
    pub fn progress(&self) -> impl Iterator<Item = u64> {
        Self::ids().filter_map(|id| self.lab.node(id)).map(W::progress)
    }

    /// Runs the nodes without new calls.
    pub fn run(&mut self, duration: Duration) {
        self.run_until(self.lab.now() + duration);
    }

    fn run_until(&mut self, end: Time) {
        loop {
            let arrival = self.network.deadline();
            if self.lab.next_step(arrival.min(end)).is_some() {
                self.collect_effects();
            } else if arrival > end {
                return;
            } else if let Some(frame) = self.network.receive() {
                self.lab.send(frame.from, frame.to, frame.message);
            }
        }
    }

    fn collect_effects(&mut self) {
        for (from, to, message) in self.lab.lost() {
            self.transmit(from, to, message);
        }

        let mut ended = Ended::new();
        for (id, event) in self.lab.take_events() {
            self.workload.on_event(&mut self.lab, id, event, &mut ended);
        }

        for (tag, has_succeeded) in ended {
            let Some(position) = self.outstanding.remove(&tag) else { continue };
            if has_succeeded {
                self.calls[position].succeeded_at = Some(self.lab.now());
            }
        }
    }

    fn transmit(&mut self, from: NodeId, to: NodeId, message: MessageOf<W>) {
        let is_cut = self.cut_off == Some(from) || self.cut_off == Some(to);
        if is_cut || self.lab.node(to).is_none() {
            return;
        }

        let encoded = postcard::serialized_size(&message);
        let bytes = FRAME_BYTES + encoded.expect("a message can be encoded");
        self.bytes_sent += bytes;

        let mut is_lost = self.rng.chance(self.loss) || (self.loses)(from, to, bytes);
        if self.loses_next_payload && bytes >= self.scenario.payload {
            self.loses_next_payload = false;
            is_lost = true;
        }
        self.network.send(self.lab.now(), Frame { from, to, message }, bytes, is_lost);
    }
}
