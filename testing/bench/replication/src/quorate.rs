//! Three nodes in one thread. Messages are passed by value, and records are durable immediately.

use std::collections::VecDeque;

use bytes::Bytes;
use quorate_machine::{Durable, Effect, Input, Machine, NodeId, Outbox, OutboxOf, Tag, Time};
use quorate_replication::{
    Seen,
    store::{Command, Config, Copies, Event, Image, Message, Store, Version},
};

use crate::{BATCHES, KEYS, check::Replicas};

#[derive(Clone, Copy)]
pub(crate) enum Request {
    Write,
    WriteMajority,
    Read,
    ReadMajority,
}

pub(crate) struct Nodes {
    stores: Vec<(Store, OutboxOf<Store>)>,
    /// The messages in flight, each with the index of its receiver and the id of its sender.
    network: VecDeque<(usize, NodeId, Message)>,
    /// Each key, with the session token of its only client.
    keys: Vec<(Bytes, Seen)>,
    /// The value of all writes.
    value: Bytes,
    now: Time,
    responses: u64,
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
        let mut nodes = Self {
            stores: ids.map(node).into(),
            network: VecDeque::new(),
            keys: keys.collect(),
            value: Bytes::from_static(b"value"),
            now: Time::ZERO,
            responses: 0,
        };

        for _ in 0..2 {
            nodes.wake();
            nodes.deliver_all();
        }
        nodes
    }

    /// Sends requests to the first node, each batch after the last one was answered.
    pub(crate) fn run(&mut self, request: Request, requests: u64, batch: u64) {
        let value = self.value.clone();
        let mut next = 0;
        while next < requests {
            let responses = self.responses + batch;
            for _ in 0..batch {
                let index = usize::try_from(next).expect("it fits into a usize") % self.keys.len();
                let (key, seen) = self.keys[index].clone();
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
                self.step(0, Input::Submit { tag: Tag(index as u64), command });
                next += 1;
            }
            self.sync(0);
            if self.responses < responses {
                self.step(0, Input::Wake);
            }
            self.deliver_all();
            assert_eq!(self.responses, responses, "each request is answered");
        }
    }

    /// Writes the next key on the first node, and drops the messages that would replicate the write.
    fn write_without_replication(&mut self) {
        let index = usize::try_from(self.responses).expect("it fits into a usize") % self.keys.len();
        let (key, seen) = self.keys[index].clone();
        let command =
            Command::Put { key, value: Some(Bytes::from_static(b"other")), copies: Copies::One, seen };

        self.step(0, Input::Submit { tag: Tag(index as u64), command });
        self.sync(0);
        self.network.clear();
    }

    /// Panics unless all nodes have the same versions of each key.
    fn check_converged(&self) {
        for (key, _) in &self.keys {
            let [first, second, third] = [0, 1, 2].map(|node| self.stores[node].0.versions(key));
            assert!(first == second && first == third, "the replicas have not converged on {key:?}");
        }
    }

    /// Advances the time by a second, and wakes all nodes.
    fn wake(&mut self) {
        self.now += core::time::Duration::from_secs(1);
        for node in 0..self.stores.len() {
            self.step(node, Input::Wake);
            self.sync(node);
        }
    }

    fn deliver_all(&mut self) {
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
                    self.network.push_back((
                        usize::try_from(to.0).expect("it fits into a usize") - 1,
                        from,
                        message,
                    ));
                }
                Effect::Emit(Event::Got { tag, seen, .. } | Event::Stored { tag, seen }) => {
                    self.responses += 1;
                    self.keys[usize::try_from(tag.0).expect("it fits into a usize")].1 = seen;
                }
                // A request that fails is not counted, so `run` panics.
                Effect::Persist { .. } | Effect::Emit(_) => {}
            }
        }
    }
}

/// Nodes, and one of the ways to write to them that are measured.
pub(crate) struct Writer {
    nodes: Nodes,
    request: Request,
    batch: u64,
}

impl Writer {
    /// All kinds of writes with all batch sizes.
    pub(crate) fn all() -> Vec<Self> {
        let mut writers = Vec::new();
        for request in [Request::Write, Request::WriteMajority] {
            writers.extend(BATCHES.map(|batch| Self { nodes: Nodes::new(KEYS), request, batch }));
        }
        writers
    }
}

impl Replicas for Writer {
    fn write_all(&mut self, value: u64) {
        self.nodes.value = Bytes::copy_from_slice(&value.to_be_bytes());
        self.nodes.run(self.request, KEYS, self.batch);
    }

    fn values(&self, key: u64) -> [Vec<u64>; 3] {
        let number = |version: &Version| Some(u64::from_be_bytes(*version.value.as_ref()?.first_chunk()?));
        let key = key.to_be_bytes();
        [0, 1, 2].map(|node| self.nodes.stores[node].0.versions(&key).iter().filter_map(number).collect())
    }
}

/// The bytes that three nodes with this many keys send until they converge, after two of them have missed some
/// writes.
pub(crate) fn repair(keys: u64, differing: u64) -> usize {
    let mut nodes = Nodes::new(keys);
    nodes.run(Request::Write, keys, 100);
    for _ in 0..3 {
        nodes.wake();
        nodes.deliver_all();
    }

    for _ in 0..differing {
        nodes.write_without_replication();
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

    nodes.check_converged();
    bytes
}

#[cfg(test)]
mod tests {
    use super::{KEYS, Nodes, Request, repair};

    #[test]
    fn anti_entropy_passes_the_check() {
        assert!(repair(KEYS, 10) > 0);
    }

    #[test]
    #[should_panic(expected = "the replicas have not converged")]
    fn anti_entropy_that_repairs_nothing_is_rejected() {
        let mut nodes = Nodes::new(10);
        nodes.run(Request::Write, 10, 1);
        nodes.write_without_replication();
        nodes.check_converged();
    }
}
