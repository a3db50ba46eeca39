//! Three nodes in one thread, each in a `Stepper`. By default, messages are passed by value. Records are durable
//! immediately.

use std::{collections::VecDeque, hint::black_box};

use bytes::Bytes;
use quorate_machine::{Durable, Effect, NodeId, Seed, Stepper, Ticket, Time};
use quorate_replication::{
    Seen,
    store::{Command, Config, Copies, Event, Image, Message, Record, Store, Version},
};
use quorate_wire::{Codec, Postcard};

use crate::{BATCHES, KEYS, check::Replicas};

#[derive(Clone, Copy)]
pub(crate) enum Request {
    Write(Copies),
    Read(Copies),
}

pub(crate) struct Nodes {
    stores: Vec<Stepper<Store>>,
    /// The messages in flight, each with the index of its receiver and the id of its sender.
    network: VecDeque<(usize, NodeId, Message)>,
    /// Each key, with the session token of its only client.
    keys: Vec<(Bytes, Seen)>,
    /// The value of all writes.
    value: Bytes,
    now: Time,
    requests: u64,
    responses: u64,
    /// The buffer for messages and records, if they are encoded.
    buffer: Option<Vec<u8>>,
}

impl Nodes {
    pub(crate) fn new(keys: u64) -> Self {
        let ids = [1, 2, 3].map(NodeId);
        let node = |id| {
            let config = Config::new(id, ids);
            let store = Store::recover(config, Image::default(), Seed::from_parts(id.0, 0), Time::ZERO)
                .expect("it is valid");
            Stepper::new(store)
        };
        let keys = (0..keys).map(|key| (Bytes::copy_from_slice(&key.to_be_bytes()), Seen::default()));
        let mut nodes = Self {
            stores: ids.map(node).into(),
            network: VecDeque::new(),
            keys: keys.collect(),
            value: Bytes::from_static(b"value"),
            now: Time::ZERO,
            requests: 0,
            responses: 0,
            buffer: None,
        };

        for _ in 0..2 {
            nodes.wake();
            nodes.deliver_all();
        }
        nodes
    }

    /// Lets the other two nodes write once, so that all clocks have three origins. It must precede all requests.
    pub(crate) fn with_three_origins(mut self) -> Self {
        for node in 1..self.stores.len() {
            let key = Bytes::from(node.to_string());
            let value = Some(self.value.clone());
            let command = Command::Put { key, value, copies: Copies::All, seen: Seen::default() };
            self.stores[node].submit(self.now, command);
            self.poll(node);
            self.deliver_all();
        }
        assert_eq!(self.responses, 2, "both writes are stored");

        // Their responses were counted for the first key.
        self.responses = 0;
        self.keys[0].1 = Seen::default();
        self
    }

    /// Encodes and decodes each message from now on, and encodes each record.
    pub(crate) fn with_encoding(mut self) -> Self {
        self.buffer = Some(Vec::new());
        self
    }

    /// Sends requests to the first node, each batch after the last one was answered.
    pub(crate) fn run(&mut self, request: Request, requests: u64, batch: u64) {
        for _ in 0..requests.div_ceil(batch) {
            for _ in 0..batch {
                self.submit(request);
            }
            self.poll(0);
            self.deliver_all();
            assert_eq!(self.responses, self.requests, "each request is answered");
        }
    }

    /// Submits a request for the next key to the first node.
    fn submit(&mut self, request: Request) {
        let (key, seen) = self.keys[self.key_index(self.requests)].clone();
        let command = match request {
            Request::Write(copies) => Command::Put { key, value: Some(self.value.clone()), copies, seen },
            Request::Read(copies) => Command::Get { key, copies, seen },
        };

        self.stores[0].submit(self.now, command);
        self.requests += 1;
    }

    /// The key of a request. Requests are numbered from 0, and their tags from 1.
    fn key_index(&self, request: u64) -> usize {
        usize::try_from(request).expect("it fits into a usize") % self.keys.len()
    }

    /// Writes the next key on the first node, and drops the messages that would replicate the write.
    fn write_without_replication(&mut self) {
        self.value = Bytes::from_static(b"other");
        self.submit(Request::Write(Copies::One));
        self.poll(0);
        self.network.clear();
    }

    /// Panics unless all nodes have the same versions of each key.
    fn check_converged(&self) {
        for (key, _) in &self.keys {
            let [first, second, third] = [0, 1, 2].map(|node| self.stores[node].machine().versions(key));
            assert!(first == second && first == third, "the replicas have not converged on {key:?}");
        }
    }

    /// Advances the time by a second, and runs the timers of all nodes.
    fn wake(&mut self) {
        self.now += core::time::Duration::from_secs(1);
        for node in 0..self.stores.len() {
            self.poll(node);
        }
    }

    fn deliver_all(&mut self) {
        while let Some((to, from, message)) = self.network.pop_front() {
            self.stores[to].receive(self.now, from, message);
            self.poll(to);
        }
    }

    /// Performs all effects of a node, with one sync for the records that are ready together.
    fn poll(&mut self, node: usize) {
        while let Some(ticket) = self.perform_effects(node) {
            self.stores[node].persisted(self.now, ticket);
        }
    }

    /// Returns the last ticket that waits for a sync.
    fn perform_effects(&mut self, node: usize) -> Option<Ticket> {
        let mut unsynced = None;
        while let Some(effect) = self.stores[node].poll(self.now) {
            match effect {
                Effect::Send { to, message } => {
                    let to = usize::try_from(to.0).expect("it fits into a usize") - 1;
                    self.network.push_back((to, NodeId(node as u64 + 1), message));
                    if let Some(buffer) = &mut self.buffer {
                        let (_, _, message) = self.network.back_mut().expect("it was just sent");
                        encode_and_decode(message, buffer);
                    }
                }
                Effect::Persist { ticket, ref record } => {
                    if let Some(buffer) = &mut self.buffer {
                        encode(record, buffer);
                    }
                    unsynced = ticket.or(unsynced);
                }
                Effect::Emit(Event::Got { tag, seen, .. } | Event::Stored { tag, seen }) => {
                    let index = self.key_index(tag.0 - 1);
                    self.keys[index].1 = seen;
                    self.responses += 1;
                }
                // A request that fails is not counted, so `run` panics.
                Effect::Emit(_) => {}
            }
        }
        unsynced
    }
}

#[inline(never)]
fn encode_and_decode(message: &mut Message, buffer: &mut Vec<u8>) {
    buffer.clear();
    Postcard::encode(&*message, buffer).expect("it has an encoding");
    *message = postcard::from_bytes(buffer).expect("it was just encoded");
}

#[inline(never)]
fn encode(record: &Record, buffer: &mut Vec<u8>) {
    buffer.clear();
    Postcard::encode(record, buffer).expect("it has an encoding");
    black_box(buffer);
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
        for request in [Copies::One, Copies::Majority].map(Request::Write) {
            writers.extend(BATCHES.map(|batch| Self { nodes: Nodes::new(KEYS), request, batch }));
        }

        for batch in BATCHES {
            let request = Request::Write(Copies::Majority);
            let nodes = || Nodes::new(KEYS).with_three_origins();
            writers.push(Self { nodes: nodes(), request, batch });
            writers.push(Self { nodes: nodes().with_encoding(), request, batch });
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
        [0, 1, 2]
            .map(|node| self.nodes.stores[node].machine().versions(&key).iter().filter_map(number).collect())
    }
}

/// The bytes that three nodes with this many keys send until they converge, after two of them have missed some
/// writes.
pub(crate) fn repair(keys: u64, differing: u64) -> usize {
    let mut nodes = Nodes::new(keys);
    nodes.run(Request::Write(Copies::One), keys, 100);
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
            bytes += postcard::to_vec(&message).expect("it has an encoding").len();
            nodes.stores[to].receive(nodes.now, from, message);
            nodes.poll(to);
        }
    }

    nodes.check_converged();
    bytes
}

#[cfg(test)]
mod tests {
    use super::{Copies, KEYS, Nodes, Request, repair};

    #[test]
    fn anti_entropy_passes_the_check() {
        assert!(repair(KEYS, 10) > 0);
    }

    #[test]
    #[should_panic(expected = "the replicas have not converged")]
    fn anti_entropy_that_repairs_nothing_is_rejected() {
        let mut nodes = Nodes::new(10);
        nodes.run(Request::Write(Copies::One), 10, 1);
        nodes.write_without_replication();
        nodes.check_converged();
    }
}
