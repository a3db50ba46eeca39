//! Three nodes in one thread, each in a `Stepper`. By default, messages are passed by value. Records are durable
//! immediately.

use std::{collections::VecDeque, hint::black_box, time::Duration};

use bytes::Bytes;
use quorate_machine::{Effect, Machine, NodeId, Stepper, Tag, Ticket, Time};
use quorate_wire::{Codec, Postcard};
use serde::{Serialize, de::DeserializeOwned};

use crate::{KEYS, check::Replicas};

pub(crate) const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

/// The clock advances by this much for each request, so the nodes also do their periodic work.
const REQUEST_EVERY: Duration = Duration::from_millis(1);

/// One replica of a key-value store.
pub(crate) trait Replica:
    Machine<Message: Serialize + DeserializeOwned, Record: Serialize + DeserializeOwned>
{
    /// A kind of request.
    type Request: Copy;
    /// A session token.
    type Token: Clone + Default;

    fn command(request: Self::Request, key: Bytes, value: &Bytes, token: Self::Token) -> Self::Command;

    /// The request that has succeeded, if any, and the next token of its client.
    fn response(event: Self::Event) -> Option<(Tag, Self::Token)>;

    fn values(&self, key: &[u8]) -> Vec<Bytes>;
}

pub(crate) struct Cluster<R: Replica> {
    pub(crate) nodes: Vec<Stepper<R>>,
    /// The messages in flight, each with the index of its receiver and the id of its sender.
    pub(crate) network: VecDeque<(usize, NodeId, R::Message)>,
    /// Each key, with the session token of its only client.
    pub(crate) keys: Vec<(Bytes, R::Token)>,
    /// The value of all writes.
    pub(crate) value: Bytes,
    pub(crate) now: Time,
    requests: u64,
    responses: u64,
    /// The buffer for messages and records, if they are encoded.
    buffer: Option<Vec<u8>>,
}

impl<R: Replica> Cluster<R> {
    pub(crate) fn new(keys: u64, start: impl Fn(NodeId) -> R) -> Self {
        let keys = (0..keys).map(|key| (Bytes::copy_from_slice(&key.to_be_bytes()), R::Token::default()));
        let mut cluster = Self {
            nodes: IDS.map(|id| Stepper::new(start(id))).into(),
            network: VecDeque::new(),
            keys: keys.collect(),
            value: Bytes::from_static(b"value"),
            now: Time::ZERO,
            requests: 0,
            responses: 0,
            buffer: None,
        };

        for _ in 0..2 {
            cluster.wake();
            cluster.deliver_all();
        }
        cluster
    }

    /// Lets the other two nodes write once, so that all clocks have three origins. It must precede all requests.
    pub(crate) fn with_three_origins(mut self, write: R::Request) -> Self {
        for node in 1..self.nodes.len() {
            let command = R::command(write, node.to_string().into(), &self.value, R::Token::default());
            self.nodes[node].submit(self.now, command);
            self.poll(node);
            self.deliver_all();
        }
        assert_eq!(self.responses, 2, "both writes are stored");

        // Their responses were counted for the first key.
        self.responses = 0;
        self.keys[0].1 = R::Token::default();
        self
    }

    /// Encodes and decodes each message from now on, and encodes each record.
    pub(crate) fn with_encoding(mut self) -> Self {
        self.buffer = Some(Vec::new());
        self
    }

    /// Sends requests to the first node, each batch after the last one was answered.
    pub(crate) fn run(&mut self, request: R::Request, requests: u64, batch: u64) {
        let pause = REQUEST_EVERY * u32::try_from(batch).expect("a batch is small");
        for _ in 0..requests.div_ceil(batch) {
            self.now += pause;
            for _ in 0..batch {
                self.submit(request);
            }
            self.poll(0);
            self.deliver_all();
            assert_eq!(self.responses, self.requests, "each request is answered");
        }
    }

    /// Submits a request for the next key to the first node.
    pub(crate) fn submit(&mut self, request: R::Request) {
        let (key, token) = self.keys[self.key_index(self.requests)].clone();
        self.nodes[0].submit(self.now, R::command(request, key, &self.value, token));
        self.requests += 1;
    }

    /// The key of a request. Requests are numbered from 0, and their tags from 1.
    fn key_index(&self, request: u64) -> usize {
        usize::try_from(request).expect("it fits into a usize") % self.keys.len()
    }

    /// Advances the time by a second, and runs the timers of all nodes.
    pub(crate) fn wake(&mut self) {
        self.now += Duration::from_secs(1);
        for node in 0..self.nodes.len() {
            self.poll(node);
        }
    }

    pub(crate) fn deliver_all(&mut self) {
        while let Some((to, from, message)) = self.network.pop_front() {
            self.nodes[to].receive(self.now, from, message);
            self.poll(to);
        }
    }

    /// Performs all effects of a node, with one sync for the records that are ready together.
    pub(crate) fn poll(&mut self, node: usize) {
        while let Some(ticket) = self.perform_effects(node) {
            self.nodes[node].persisted(self.now, ticket);
        }
    }

    /// Returns the last ticket that waits for a sync.
    fn perform_effects(&mut self, node: usize) -> Option<Ticket> {
        let mut unsynced = None;
        while let Some(effect) = self.nodes[node].poll(self.now) {
            match effect {
                Effect::Send { to, message } => {
                    self.network.push_back((index_of(to), IDS[node], message));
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
                Effect::Emit(event) => {
                    // A request that fails is not counted, so `run` panics.
                    if let Some((tag, token)) = R::response(event) {
                        let index = self.key_index(tag.0 - 1);
                        self.keys[index].1 = token;
                        self.responses += 1;
                    }
                }
            }
        }
        unsynced
    }
}

/// The position of a node in [`IDS`].
pub(crate) fn index_of(id: NodeId) -> usize {
    usize::try_from(id.0).expect("it fits into a usize") - 1
}

#[inline(never)]
fn encode_and_decode<M: Serialize + DeserializeOwned>(message: &mut M, buffer: &mut Vec<u8>) {
    buffer.clear();
    Postcard::encode(&*message, buffer).expect("it has an encoding");
    *message = postcard::from_bytes(buffer).expect("it was just encoded");
}

#[inline(never)]
fn encode<R: Serialize + DeserializeOwned>(record: &R, buffer: &mut Vec<u8>) {
    buffer.clear();
    Postcard::encode(record, buffer).expect("it has an encoding");
    black_box(buffer);
}

/// A cluster, and one of the ways to write to it that are measured.
pub(crate) struct Writer<R: Replica> {
    pub(crate) cluster: Cluster<R>,
    pub(crate) request: R::Request,
    pub(crate) batch: u64,
}

impl<R: Replica> Replicas for Writer<R> {
    fn write_all(&mut self, value: u64) {
        self.cluster.value = Bytes::copy_from_slice(&value.to_be_bytes());
        self.cluster.run(self.request, KEYS, self.batch);
    }

    fn values(&self, key: u64) -> [Vec<u64>; 3] {
        let number = |value: &Bytes| Some(u64::from_be_bytes(*value.first_chunk()?));
        [0, 1, 2].map(|node| {
            let values = self.cluster.nodes[node].machine().values(&key.to_be_bytes());
            values.iter().filter_map(number).collect()
        })
    }
}
