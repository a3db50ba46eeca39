//! Consistent hashing: which cache owns a key, and which keys move when a cache leaves or joins.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    hash::{Hash as _, Hasher},
    num::NonZeroU32,
    time::Duration,
};

use quorate_hashring::{Hashing, Place as _, Ring};
use quorate_machine::{Durable, Input, InputOf, Machine, NodeId, OutboxOf, Tag, Time};

use crate::{
    figure::Figure,
    film::{Kind, Label, Look, News},
    show::{Context, Show, listed},
};

/// A node that does not respond within this time is removed from the ring.
const PATIENCE: Duration = Duration::from_millis(100);
const KEYS: [char; 8] = ['A', 'B', 'C', 'D', 'E', 'F', 'G', 'H'];
/// Virtual nodes per cache: few enough to draw. A real ring has [`Ring::TOKENS`].
const TOKENS: NonZeroU32 = NonZeroU32::new(4).unwrap();
/// The key is chosen so that the virtual nodes of five caches do not overlap in the drawing.
const HASHING: Hashing = Hashing::keyed([380_373, 0]);

fn ring(nodes: &[NodeId]) -> Ring {
    let mut ring = Ring::new(HASHING, TOKENS);
    for node in nodes {
        _ = ring.add_node(node.to_string());
    }
    ring
}

/// The bytes that are hashed for a key.
fn page(key: char) -> String {
    format!("page {key}")
}

/// The number in a name such as `n1`.
fn number(name: &str) -> Option<u64> {
    name.strip_prefix('n')?.parse().ok()
}

/// One of several caches in front of a database. It forwards each request to the owner of the key.
#[derive(Clone)]
pub(crate) struct Cache {
    id: NodeId,
    others: Vec<NodeId>,
    ring: Ring,
    kept: BTreeSet<char>,
    /// The forwarded requests, with their deadlines.
    asked: BTreeMap<char, (NodeId, Time)>,
    has_greeted: bool,
}

#[derive(Clone, Copy)]
pub(crate) enum Message {
    Hello,
    Get(char),
    Got { key: char, was_kept: bool },
}

pub(crate) enum Event {
    Has {
        key: char,
        on: NodeId,
        was_kept: bool,
    },
    /// A node has left the ring, and these keys have moved.
    Lost(NodeId, String),
    Joined(NodeId, String),
}

impl Cache {
    fn owner(&self, key: char) -> NodeId {
        self.ring.node_for(page(key)).and_then(number).map_or(self.id, NodeId)
    }

    /// Changes the ring. If that succeeds, describes the keys that have moved.
    fn change(&mut self, change: impl FnOnce(&mut Ring) -> bool) -> Option<String> {
        let before = KEYS.map(|key| (key, self.owner(key)));
        change(&mut self.ring).then(|| {
            let moved = before.into_iter().filter(|(key, owner)| self.owner(*key) != *owner);
            listed(moved.map(|(key, _)| format!("{key} to {}", self.owner(key))))
        })
    }

    fn get(&mut self, now: Time, key: char, out: &mut OutboxOf<Self>) {
        let on = self.owner(key);
        if on == self.id {
            let was_kept = !self.kept.insert(key);
            return out.emit(Event::Has { key, on, was_kept });
        }
        self.asked.insert(key, (on, now + PATIENCE));
        out.send(on, Message::Get(key));
    }
}

impl Machine for Cache {
    type Message = Message;
    type Command = char;
    type Record = ();
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Submit { tag: Tag(_), command: key } => self.get(now, key, out),
            Input::Receive { from, message } => {
                if let Some(moved) = self.change(|ring| ring.add_node(from.to_string()).is_ok()) {
                    out.emit(Event::Joined(from, moved));
                }
                match message {
                    Message::Hello => {}
                    Message::Get(key) => {
                        out.send(from, Message::Got { key, was_kept: !self.kept.insert(key) });
                    }
                    Message::Got { key, was_kept } => {
                        self.asked.remove(&key);
                        out.emit(Event::Has { key, on: from, was_kept });
                    }
                }
            }
            Input::Wake if !self.has_greeted => {
                self.has_greeted = true;
                self.others.iter().for_each(|other| out.send(*other, Message::Hello));
            }
            Input::Wake => {
                let late =
                    self.asked.iter().find(|(_, (_, until))| *until <= now).map(|(key, (on, _))| (*key, *on));
                let Some((key, on)) = late else { return };
                self.asked.remove(&key);
                if let Some(moved) = self.change(|ring| ring.remove_node(&on.to_string()).is_ok()) {
                    out.emit(Event::Lost(on, moved));
                }
                self.get(now, key, out);
            }
            Input::Persisted(_) => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        if self.has_greeted { self.asked.values().map(|(_, until)| *until).min() } else { Some(Time::ZERO) }
    }

    fn digest(&self, mut hasher: &mut dyn Hasher) {
        (&self.kept, &self.asked, self.has_greeted).hash(&mut hasher);
    }
}

/// A cache has nothing on disk.
impl Durable for Cache {
    type Config = (NodeId, Vec<NodeId>);
    type Image = ();
    type Error = Infallible;

    fn absorb((): &mut (), (): ()) -> Result<(), Infallible> {
        Ok(())
    }

    fn recover((id, nodes): Self::Config, (): (), _: u64, _: Time) -> Result<Self, Infallible> {
        let ring = ring(&nodes);
        let others = nodes.into_iter().filter(|other| *other != id).collect();
        Ok(Self { id, others, ring, kept: BTreeSet::new(), asked: BTreeMap::new(), has_greeted: false })
    }

    fn checkpoint(&self, _: &mut dyn FnMut(())) {}
}

#[derive(Default)]
pub(crate) struct Caches {
    asked: usize,
}

impl Show for Caches {
    type Machine = Cache;

    const TITLE: &'static str = "Consistent hashing";
    const PROMISE: &'static str =
        "A key belongs to the next virtual node clockwise. When a cache fails, only its keys move.";
    const CALLS: &'static [&'static str] = &["get"];

    fn config(id: NodeId, nodes: &[NodeId]) -> Option<(NodeId, Vec<NodeId>)> {
        Some((id, nodes.to_vec()))
    }

    fn call(&mut self, _: &str, context: &mut Context<'_, Cache>) {
        let id = context.node;
        let key = KEYS[self.asked % KEYS.len()];
        self.asked += 1;
        context.say(News::Big, format_args!("A client asks {id} for {key}."));
        context.submit(key);
    }

    fn event(&mut self, event: Event, context: &mut Context<'_, Cache>) {
        let id = context.node;
        match event {
            Event::Has { key, on, was_kept: true } => {
                context.say(News::Good, format_args!("Cache hit: {key} is on {on}."));
            }
            Event::Has { key, on, .. } => {
                context.say(
                    News::Good,
                    format_args!("Cache miss: {on} owns {key} and loads it from the database."),
                );
            }
            Event::Lost(node, moved) => context.say(
                News::Big,
                format_args!(
                    "{node} does not respond, so {id} removes it from the ring. Keys that move: {moved}."
                ),
            ),
            Event::Joined(node, moved) => {
                context.say(
                    News::Big,
                    format_args!("{id} adds {node} to the ring again. Keys that move: {moved}."),
                );
            }
        }
    }

    fn figure(self, nodes: &[NodeId], _: Time) -> Option<Figure> {
        let ring = ring(nodes);
        let owner = |index| ring.nodes().get(index).and_then(|node| number(node.name()));
        let tokens = ring.tokens().filter_map(|(token, index)| Some((token >> 32, owner(index)?))).collect();
        let keys = KEYS.map(|key| (ring.hash(page(key).as_bytes()).get() >> 32, key)).into();
        Some(Figure::Ring { tokens, keys })
    }

    fn look(&self, _: NodeId, cache: &Cache) -> Look {
        let members = cache.ring.nodes().iter().filter_map(|(_, node)| number(node.name())).collect();
        let kept: Vec<_> = cache.kept.iter().map(char::to_string).collect();
        Look { members, ..Look::new("peer", kept.join(" "), []) }
    }

    fn label(message: &Message) -> Label {
        match message {
            Message::Hello => Label::new(Kind::Beat, "The sender has started."),
            Message::Get(key) => Label::new(Kind::Ask, format!("Request for {key}.")),
            Message::Got { key, .. } => Label::data(&[key.to_string()], format!("The value of {key}.")),
        }
    }
}
