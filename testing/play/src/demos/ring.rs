//! Consistent hashing: which cache owns a key, and which keys move when a cache leaves or joins.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    hash::{Hash as _, Hasher},
    num::NonZeroU32,
    time::Duration,
};

use quorate_hashring::{Hashing, Place as _, Ring};
use quorate_machine::{Durable, Input, InputOf, Machine, NodeId, OutboxOf, Seed, Tag, Time};

use crate::{
    demo::{Context, Demo, join_names},
    figure::Figure,
    recording::{Importance, Label, MessageKind, NodeView},
};

/// A node that does not respond within this time is removed from the ring.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(100);
/// The interval between heartbeats is this time for each node, so that a large cluster does not fill the recording.
const HEARTBEAT_INTERVAL_PER_NODE: Duration = Duration::from_millis(40);
const KEYS: [char; 8] = ['A', 'B', 'C', 'D', 'E', 'F', 'G', 'H'];
/// Virtual nodes per cache: few enough to draw. A real ring has [`Ring::VIRTUAL_NODES`].
const TOKENS: NonZeroU32 = NonZeroU32::new(4).unwrap();
/// The hash key is chosen so that the virtual nodes of five caches do not overlap in the drawing.
const HASHING: Hashing = Hashing::keyed([380_373, 0]);

fn build_ring(nodes: &[NodeId]) -> Ring {
    let mut ring = Ring::new(HASHING, TOKENS);
    for node in nodes {
        _ = ring.add_node(node.to_string());
    }
    ring
}

/// The bytes that are hashed for a key.
fn hashed_name(key: char) -> String {
    format!("page {key}")
}

/// The number in a name such as `n1`.
fn node_number(name: &str) -> Option<u64> {
    name.strip_prefix('n')?.parse().ok()
}

/// One of several caches in front of a database. It forwards each request to the owner of the key.
#[derive(Clone)]
pub(crate) struct Cache {
    id: NodeId,
    others: Vec<NodeId>,
    ring: Ring,
    cached: BTreeSet<char>,
    /// The requests that wait for a response, by key.
    forwarded: BTreeMap<char, ForwardedRequest>,
    heartbeat_interval: Duration,
    next_heartbeat: Time,
    /// For each other node on the ring, the time at which it is removed unless a message arrives from it.
    expiries: BTreeMap<NodeId, Time>,
}

#[derive(Clone, Copy, Hash)]
struct ForwardedRequest {
    owner: NodeId,
    deadline: Time,
}

#[derive(Clone, Copy)]
pub(crate) enum Message {
    Heartbeat,
    Get(char),
    Value { key: char, is_hit: bool },
}

pub(crate) enum Event {
    Served {
        key: char,
        owner: NodeId,
        is_hit: bool,
    },
    /// A node has left the ring, and these keys have moved.
    NodeRemoved(NodeId, String),
    /// A node has joined the ring again, and these keys have moved.
    NodeAdded(NodeId, String),
}

impl Cache {
    fn owner(&self, key: char) -> NodeId {
        self.ring.node_for(hashed_name(key)).and_then(node_number).map_or(self.id, NodeId)
    }

    /// Changes the ring. If that succeeds, describes the keys that have moved.
    fn change_ring(&mut self, change: impl FnOnce(&mut Ring) -> bool) -> Option<String> {
        let owners_before = KEYS.map(|key| (key, self.owner(key)));
        if !change(&mut self.ring) {
            return None;
        }

        let moved = owners_before.into_iter().filter(|(key, owner)| self.owner(*key) != *owner);
        Some(join_names(moved.map(|(key, _)| format!("{key} to {}", self.owner(key)))))
    }

    fn get(&mut self, now: Time, key: char, out: &mut OutboxOf<Self>) {
        let owner = self.owner(key);
        if owner == self.id {
            let is_hit = !self.cached.insert(key);
            out.emit(Event::Served { key, owner, is_hit });
        } else {
            self.forwarded.insert(key, ForwardedRequest { owner, deadline: now + REQUEST_TIMEOUT });
            out.send(owner, Message::Get(key));
        }
    }

    /// Keeps a node on the ring until its next heartbeat is overdue by half an interval.
    fn renew(&mut self, now: Time, node: NodeId) {
        self.expiries.insert(node, now + self.heartbeat_interval * 3 / 2);
    }

    fn receive(&mut self, now: Time, from: NodeId, message: Message, out: &mut OutboxOf<Self>) {
        // Any message shows that its sender is alive.
        self.renew(now, from);
        if let Some(moved) = self.change_ring(|ring| ring.add_node(from.to_string()).is_ok()) {
            out.emit(Event::NodeAdded(from, moved));
        }

        match message {
            Message::Heartbeat => {}
            Message::Get(key) => {
                let is_hit = !self.cached.insert(key);
                out.send(from, Message::Value { key, is_hit });
            }
            Message::Value { key, is_hit } => {
                self.forwarded.remove(&key);
                out.emit(Event::Served { key, owner: from, is_hit });
            }
        }
    }

    fn wake(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        // Removed nodes get heartbeats too, so that both sides of a partition find each other again.
        if self.next_heartbeat <= now {
            self.next_heartbeat = now + self.heartbeat_interval;
            for other in &self.others {
                out.send(*other, Message::Heartbeat);
            }
        }

        let expired = self.expiries.iter().find(|(_, expiry)| **expiry <= now);
        if let Some((&node, _)) = expired {
            self.remove(node, out);
        } else {
            self.retry_expired(now, out);
        }
    }

    fn remove(&mut self, node: NodeId, out: &mut OutboxOf<Self>) {
        self.expiries.remove(&node);
        if let Some(moved) = self.change_ring(|ring| ring.remove_node(&node.to_string()).is_ok()) {
            out.emit(Event::NodeRemoved(node, moved));
        }
    }

    /// Removes the owner of one overdue request from the ring, and retries the request.
    fn retry_expired(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        let expired = self.forwarded.iter().find(|(_, request)| request.deadline <= now);
        let Some((&key, &ForwardedRequest { owner, .. })) = expired else { return };
        self.forwarded.remove(&key);

        self.remove(owner, out);
        self.get(now, key, out);
    }
}

impl Machine for Cache {
    type Message = Message;
    /// The key that a client asks for.
    type Command = char;
    type Record = ();
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Submit { tag: Tag(_), command: key } => self.get(now, key, out),
            Input::Receive { from, message } => self.receive(now, from, message, out),
            Input::Wake => self.wake(now, out),
            Input::Persisted(_) => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        let requests = self.forwarded.values().map(|request| request.deadline);
        requests.chain(self.expiries.values().copied()).chain([self.next_heartbeat]).min()
    }

    fn digest(&self, mut hasher: &mut dyn Hasher) {
        (&self.cached, &self.forwarded, &self.expiries).hash(&mut hasher);
    }
}

/// A cache has nothing on disk.
impl Durable for Cache {
    /// The id of this node, and those of all nodes.
    type Config = (NodeId, Vec<NodeId>);
    type Image = ();
    type Error = Infallible;

    fn absorb((): &mut (), (): ()) -> Result<(), Infallible> {
        Ok(())
    }

    fn recover((id, nodes): Self::Config, (): (), _: Seed, now: Time) -> Result<Self, Infallible> {
        let ring = build_ring(&nodes);
        let others: Vec<_> = nodes.iter().copied().filter(|other| *other != id).collect();
        let mut cache = Self {
            id,
            others: others.clone(),
            ring,
            cached: BTreeSet::new(),
            forwarded: BTreeMap::new(),
            heartbeat_interval: HEARTBEAT_INTERVAL_PER_NODE * u32::try_from(nodes.len()).unwrap_or(u32::MAX),
            next_heartbeat: now,
            expiries: BTreeMap::new(),
        };

        for other in others {
            cache.renew(now, other);
        }
        Ok(cache)
    }

    fn checkpoint(&self, _: &mut dyn FnMut(())) {}
}

#[derive(Default)]
pub(crate) struct RingDemo {
    /// The number of requests so far, which determines the next key.
    requests: usize,
}

impl Demo for RingDemo {
    type Machine = Cache;

    const TITLE: &'static str = "Consistent hashing";
    const GUARANTEE: &'static str = "A key belongs to the next virtual node clockwise. Crash a cache to remove it, and restart it to add it: only its keys move.";
    const REQUESTS: &'static [&'static str] = &["get"];

    fn config(id: NodeId, nodes: &[NodeId]) -> Option<(NodeId, Vec<NodeId>)> {
        Some((id, nodes.to_vec()))
    }

    fn on_request(&mut self, _: &str, context: &mut Context<'_, Cache>) {
        let id = context.node;
        let key = KEYS[self.requests % KEYS.len()];
        self.requests += 1;
        context.add_caption(Importance::Major, format_args!("A client asks {id} for {key}."));
        context.submit(key);
    }

    fn on_event(&mut self, event: Event, context: &mut Context<'_, Cache>) {
        let id = context.node;
        match event {
            Event::Served { key, owner, is_hit: true } => {
                context.add_caption(Importance::Success, format_args!("Cache hit: {key} is on {owner}."));
            }
            Event::Served { key, owner, .. } => {
                let text = format!("Cache miss: {owner} owns {key} and loads it from the database.");
                context.add_caption(Importance::Success, text);
            }
            Event::NodeRemoved(node, moved) => context.add_caption(
                Importance::Major,
                format_args!(
                    "{node} does not respond, so {id} removes it from the ring. Keys that move: {moved}."
                ),
            ),
            Event::NodeAdded(node, moved) => {
                let text = format!("{id} adds {node} to the ring again. Keys that move: {moved}.");
                context.add_caption(Importance::Major, text);
            }
        }
    }

    fn figure(self, nodes: &[NodeId], _: Time) -> Option<Figure> {
        let ring = build_ring(nodes);
        let owner = |index| ring.nodes().get(index).and_then(|node| node_number(node.name()));

        // A position in the figure is the upper half of a 64-bit hash.
        let tokens = ring.tokens().filter_map(|(token, index)| Some((token >> 32, owner(index)?))).collect();
        let keys = KEYS.map(|key| (ring.hash(hashed_name(key).as_bytes()).get() >> 32, key)).into();
        Some(Figure::Ring { tokens, keys })
    }

    fn view(&self, _: NodeId, cache: &Cache) -> NodeView {
        let members = cache.ring.nodes().iter().filter_map(|(_, node)| node_number(node.name())).collect();
        let cached: Vec<_> = cache.cached.iter().map(char::to_string).collect();
        NodeView { members, ..NodeView::new("peer", cached.join(" "), []) }
    }

    fn label(message: &Message) -> Label {
        match message {
            Message::Heartbeat => Label::new(MessageKind::Background, "Heartbeat."),
            Message::Get(key) => Label::new(MessageKind::Request, format!("Request for {key}.")),
            Message::Value { key, .. } => Label::data(&[key.to_string()], format!("The value of {key}.")),
        }
    }
}
