//! The store's state machine. It passes each input to the part that handles it.

mod catch_up;
mod repair;
mod request;

use std::{
    collections::BTreeMap,
    convert::Infallible,
    hash::{Hash, Hasher},
};

use quorate_machine::{Clock, Durable, Input, InputOf, Machine, NodeId, OutboxOf, Rng, Seed, Tag, Time};

use self::{catch_up::Fetch, request::Request};
use super::{
    message::{Command, Event, Message, Outcome},
    peers::{HEARTBEAT_INTERVAL, Peers},
    replica::Replica,
};

#[derive(Clone, Debug)]
pub(crate) struct Store {
    pub(crate) peers: Peers,
    pub(crate) replica: Replica,
    /// Whether this process has fetched its keys. Until then it is a replica for others, but its own clients wait.
    pub(crate) has_caught_up: bool,
    /// The peers from which it still fetches them.
    fetches: BTreeMap<NodeId, Fetch>,
    id: NodeId,
    clock: Clock,
    rng: Rng,
    /// The open gets and puts of this node's clients. Their ids are random, so that a response to an earlier process fits none.
    requests: BTreeMap<u64, Request>,
    next_tick: Time,
}

impl Machine for Store {
    type Message = Message;
    type Command = Command;
    type Record = ();
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let now = self.clock.advance(now);
        match input {
            Input::Submit { tag, command } => self.on_command(now, tag, command, out),
            Input::Receive { from, message } => self.on_message(now, from, message, out),
            Input::Wake if now >= self.next_tick => self.on_tick(now, out),
            Input::Wake | Input::Persisted(_) => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        Some(self.next_tick)
    }

    fn digest(&self, mut hasher: &mut dyn Hasher) {
        self.replica.hash(&mut hasher);
    }
}

impl Store {
    fn on_command(&mut self, now: Time, tag: Tag, command: Command, out: &mut OutboxOf<Self>) {
        match command {
            Command::Get { key } => self.begin_request(now, tag, key, None, out),
            Command::Put { key, write } => self.begin_request(now, tag, key, Some(write), out),
            Command::AddPeer(peer) => {
                self.peers.add(now, peer);
                out.emit(Event { tag, outcome: Outcome::PeersChanged });
                if !self.has_caught_up {
                    self.fetch(peer, None, out);
                }
            }
            Command::RemovePeer(peer) => {
                self.peers.remove(peer);
                self.end_fetch(peer);
                out.emit(Event { tag, outcome: Outcome::PeersChanged });
            }
        }
    }

    fn on_message(&mut self, now: Time, from: NodeId, message: Message, out: &mut OutboxOf<Self>) {
        match message {
            Message::Heartbeat => self.peers.on_heartbeat(now, from),
            Message::Write { request, key, write } => {
                if self.replica.write(&key, write) {
                    self.send(now, from, Message::Response { request, values: self.replica.get(&key) }, out);
                }
            }
            Message::Merge { request, key, values } => {
                self.replica.merge(&key, &values);
                self.send(now, from, Message::Response { request, values: self.replica.get(&key) }, out);
            }
            Message::Response { request, values } => self.on_response(now, from, request, &values, out),
            Message::Repair { key, values } => self.on_repair(from, key, &values, out),
            Message::Repaired { key, values } => self.on_repaired(from, &key, &values),
            Message::Fetch { request, after } => self.on_fetch(from, request, after.as_deref(), out),
            Message::Fetched { request, key, values } => self.on_fetched(from, request, key, &values, out),
            Message::FetchedAll { request, peers } => self.on_fetched_all(from, request, &peers),
        }
    }

    fn on_tick(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        self.next_tick = now + HEARTBEAT_INTERVAL;
        for peer in self.peers.ids() {
            out.send(peer, Message::Heartbeat);
        }

        self.retry_fetches(out);
        self.retry_requests(now, out);
        self.repair_next_keys(out);
    }

    /// This node can be a replica for its own request, but a state machine must not send to itself.
    fn send(&mut self, now: Time, to: NodeId, message: Message, out: &mut OutboxOf<Self>) {
        if to == self.id {
            self.on_message(now, to, message, out);
        } else {
            out.send(to, message);
        }
    }
}

/// The store writes no records, so it always starts empty.
impl Durable for Store {
    type Config = NodeId;
    type Image = ();
    type Error = Infallible;

    fn absorb((): &mut (), (): ()) -> Result<(), Infallible> {
        Ok(())
    }

    fn recover(id: NodeId, (): (), seed: Seed, now: Time) -> Result<Self, Infallible> {
        let mut rng = Rng::new(seed.number());
        let replica = Replica::new(id, Rng::new(rng.draw()));
        let clock = Clock::starting(now);
        Ok(Self {
            peers: Peers::new(id),
            replica,
            has_caught_up: false,
            fetches: BTreeMap::new(),
            id,
            clock,
            rng,
            requests: BTreeMap::new(),
            next_tick: now,
        })
    }

    fn checkpoint(&self, _: &mut dyn FnMut(())) {}
}
