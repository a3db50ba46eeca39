//! Three nodes in one thread. Messages are passed by value, and records are durable immediately.

use std::collections::VecDeque;

use bytes::Bytes;
use quorate_machine::{Durable, Effect, Input, Machine, NodeId, Outbox, OutboxOf, Tag, Time};
use quorate_replication::{
    Seen,
    store::{Command, Config, Copies, Event, Image, Message, Store, Version},
};

use crate::check::Replicas;

#[derive(Clone, Copy)]
pub(crate) enum Request {
    Write,
    WriteMajority,
    Read,
    ReadMajority,
}

pub(crate) struct Nodes {
    stores: Vec<(Store, OutboxOf<Store>)>,
    network: VecDeque<(usize, NodeId, Message)>,
    /// Each key, with what its only client has seen.
    keys: Vec<(Bytes, Seen)>,
    /// What is written.
    value: Bytes,
    now: Time,
    answers: u64,
}

impl Nodes {
    pub(crate) fn new(keys: u64) -> Self {
        let ids = [1, 2, 3].map(NodeId);
        let node = |id| {
            let config = Config { siblings_max: 1, ..Config::new(id, ids) };
            let store = Store::recover(config, Image::default(), id.0, Time::ZERO).expect("it is valid");
            (store, Outbox::new())
        };
        let keys = (0..keys).map(|key| (Bytes::copy_from_slice(&key.to_be_bytes()), Seen::default()));
        let (keys, stores) = (keys.collect(), ids.map(node).into());
        let value = Bytes::from_static(b"value");
        let mut nodes = Self { stores, network: VecDeque::new(), keys, value, now: Time::ZERO, answers: 0 };
        nodes.wake();
        nodes.carry();
        nodes.wake();
        nodes.carry();
        nodes
    }

    /// Sends requests to the first node, each batch after the last one was answered.
    pub(crate) fn run(&mut self, request: Request, requests: u64, batch: u64) {
        let value = self.value.clone();
        let mut next = 0;
        while next < requests {
            let answers = self.answers + batch;
            for _ in 0..batch {
                let nth = usize::try_from(next).expect("small") % self.keys.len();
                let (key, seen) = (self.keys[nth].0.clone(), self.keys[nth].1.clone());
                let command = match request {
                    Request::Write => {
                        Command::Put { key, value: Some(value.clone()), copies: Copies::One, seen }
                    }
                    Request::WriteMajority => {
                        Command::Put { key, value: Some(value.clone()), copies: Copies::Majority, seen }
                    }
                    Request::Read => Command::Get { key, copies: Copies::One, seen },
                    Request::ReadMajority => Command::Get { key, copies: Copies::Majority, seen },
                };
                self.step(0, Input::Submit { tag: Tag(nth as u64), command });
                next += 1;
            }
            self.sync(0);
            if self.answers < answers {
                self.step(0, Input::Wake);
            }
            self.carry();
            assert_eq!(self.answers, answers, "each request is answered");
        }
    }

    fn wake(&mut self) {
        self.now += core::time::Duration::from_secs(1);
        for node in 0..self.stores.len() {
            self.step(node, Input::Wake);
            self.sync(node);
        }
    }

    fn carry(&mut self) {
        while let Some((to, from, message)) = self.network.pop_front() {
            self.step(to, Input::Receive { from, message });
            self.sync(to);
        }
    }

    fn sync(&mut self, node: usize) {
        let issued = self.stores[node].1.issued();
        self.step(node, Input::Persisted(issued));
    }

    fn step(&mut self, node: usize, input: Input<Message, Command>) {
        let (store, out) = &mut self.stores[node];
        store.step(self.now, input, out);
        let from = NodeId(node as u64 + 1);
        for effect in out.drain() {
            match effect {
                Effect::Send { to, message } => {
                    self.network.push_back((usize::try_from(to.0).expect("small") - 1, from, message));
                }
                Effect::Emit(Event::Got { tag, seen, .. } | Event::Stored { tag, seen }) => {
                    self.answers += 1;
                    self.keys[usize::try_from(tag.0).expect("small")].1 = seen;
                }
                // A request without an answer stops the run.
                Effect::Persist { .. } | Effect::Emit(_) => {}
            }
        }
    }
}

impl Replicas for Nodes {
    fn write_all(&mut self, value: u64) {
        self.value = Bytes::copy_from_slice(&value.to_be_bytes());
        self.run(Request::Write, self.keys.len() as u64, 1);
    }

    fn values(&self, key: u64) -> [Vec<u64>; 3] {
        let number = |version: &Version| Some(u64::from_be_bytes(*version.value.as_ref()?.first_chunk()?));
        [0, 1, 2]
            .map(|node| self.stores[node].0.versions(&key.to_be_bytes()).iter().filter_map(number).collect())
    }
}

/// How many bytes three nodes with this many keys send until they are equal, after one of them missed some writes.
pub(crate) fn repair(keys: u64, differing: u64) -> usize {
    let mut nodes = Nodes::new(keys);
    nodes.run(Request::Write, keys, 100);
    for _ in 0..3 {
        nodes.wake();
        nodes.carry();
    }
    for _ in 0..differing {
        nodes.run_unheard();
    }
    let mut bytes = 0;
    for _ in 0..3 {
        nodes.wake();
        while let Some((to, from, message)) = nodes.network.pop_front() {
            bytes += postcard::to_allocvec(&message).expect("it has an encoding").len();
            nodes.step(to, Input::Receive { from, message });
            nodes.sync(to);
        }
    }
    bytes
}

impl Nodes {
    /// A write whose messages are lost.
    fn run_unheard(&mut self) {
        let nth = usize::try_from(self.answers).expect("small") % self.keys.len();
        let (key, seen) = self.keys[nth].clone();
        let command =
            Command::Put { key, value: Some(Bytes::from_static(b"other")), copies: Copies::One, seen };
        self.step(0, Input::Submit { tag: Tag(nth as u64), command });
        self.sync(0);
        self.network.clear();
    }
}
