//! The clients of one key of the leaderless store, as a multi-value register. They take their session tokens to
//! any node.

use std::{collections::BTreeMap, time::Duration};

use quorate_machine::{Durable, NodeId, Seed, Tag, Time};
use quorate_replication::{
    Bytes, Command, Event, Seen, Store,
    store::{Config, Copies, Image},
};
use quorate_stateright::{App, Cluster, History, Kind, World};
use stateright::{Property, semantics::SequentialSpec};

const KEY: &str = "k";
/// Chores write these, so that a transfer has chunks before and after `KEY`.
const OTHER_KEYS: [&str; 2] = ["a", "z"];

/// A set of values, with one bit for each.
type Values = u32;

#[derive(Clone, Copy, Debug, PartialEq, Hash)]
struct Siblings(Values);

#[derive(Clone, Debug, PartialEq, Hash)]
enum Op {
    Put { adds: Values, replaces: Values },
    Get,
}

impl SequentialSpec for Siblings {
    type Op = Op;
    type Ret = Option<Values>;

    fn invoke(&mut self, op: &Op) -> Option<Values> {
        match op {
            Op::Put { adds, replaces } => {
                self.0 = (self.0 & !replaces) | adds;
                None
            }
            Op::Get => Some(self.0),
        }
    }
}

fn bit(value: &Bytes) -> Values {
    1 << value[0]
}

#[derive(Clone, Debug, PartialEq, Hash)]
struct Session {
    token: Seen,
    /// The values that the client has read or written.
    known: Values,
}

#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) struct Sessions {
    nodes: u64,
    writes: Copies,
    reads: Copies,
    history: History<Siblings>,
    puts: u8,
    /// One for each response.
    responses: Vec<Session>,
    /// What the client of each put knows once it is stored.
    known_after: BTreeMap<Tag, Values>,
    pub(crate) most_siblings: usize,
}

impl Sessions {
    pub(crate) fn new(nodes: u64, writes: Copies, reads: Copies) -> Self {
        Self {
            nodes,
            writes,
            reads,
            history: History::new(Siblings(0)),
            puts: 0,
            responses: Vec::new(),
            known_after: BTreeMap::new(),
            most_siblings: 0,
        }
    }

    /// Adds a value that no other put has.
    pub(crate) fn put(&self, seen: Seen) -> Command {
        Command::Put { key: KEY.into(), value: Some(vec![self.puts].into()), copies: self.writes, seen }
    }

    pub(crate) fn delete(&self, seen: Seen) -> Command {
        Command::Put { key: KEY.into(), value: None, copies: self.writes, seen }
    }

    /// A read has no token, which could only make it more recent.
    pub(crate) fn get(&self) -> Command {
        Command::Get { key: KEY.into(), copies: self.reads, seen: Seen::default() }
    }

    /// The tokens of the responses, the latest first.
    pub(crate) fn tokens(&self) -> impl Iterator<Item = Seen> {
        self.responses.iter().rev().map(|session| session.token.clone())
    }
}

impl App for Sessions {
    type M = Store;

    fn nodes(&self) -> u64 {
        self.nodes
    }

    fn start(&self, id: NodeId, nth: u64, image: Image) -> Store {
        let config = Config::new(id, (0..self.nodes).map(NodeId));
        // Node 0 needs a message for each key of a transfer.
        let message_bytes_max = if id.0 == 0 { 1 } else { config.message_bytes_max };
        let give_up_after = Duration::from_millis(750);
        let config = Config { give_up_after, siblings_max: 3, message_bytes_max, ..config };
        Store::recover(config, image, Seed::from_parts(16 * nth + id.0, 0), Time::ZERO).unwrap()
    }

    fn commands(&self, id: NodeId, kind: Kind) -> Vec<Command> {
        match kind {
            Kind::Write => {
                let mut commands = vec![self.put(Seen::default())];
                for token in self.tokens().take(2) {
                    commands.push(self.put(token.clone()));
                    commands.push(self.delete(token));
                }
                commands
            }
            Kind::Read => vec![self.get()],
            Kind::Chore => {
                let key = OTHER_KEYS[usize::from(id.0 % 2 == 1)].into();
                vec![Command::Put {
                    key,
                    value: Some("v".into()),
                    copies: Copies::One,
                    seen: Seen::default(),
                }]
            }
            Kind::Reply => Vec::new(),
        }
    }

    fn on_submit(&mut self, _: NodeId, tag: Tag, command: &Command) {
        match command {
            Command::Put { key, value, seen, .. } if key == KEY => {
                let session = self.responses.iter().find(|session| session.token == *seen);
                let replaces = session.map_or(0, |session| session.known);
                let adds = value.as_ref().map_or(0, bit);

                self.puts += 1;
                self.known_after.insert(tag, replaces | adds);
                self.history.invoke(tag, Op::Put { adds, replaces });
            }
            Command::Put { .. } => {}
            Command::Get { .. } => self.history.invoke(tag, Op::Get),
        }
    }

    fn on_event(&mut self, _: NodeId, event: Event) {
        match event {
            Event::Got { tag, values, seen } => {
                let known = values.iter().map(bit).sum();
                self.most_siblings = self.most_siblings.max(values.len());
                self.responses.push(Session { token: seen, known });
                self.history.complete(tag, Some(known));
            }
            Event::Stored { tag, seen } => {
                if let Some(known) = self.known_after.remove(&tag) {
                    self.responses.push(Session { token: seen, known });
                }
                self.history.complete(tag, None);
            }
            Event::Refused { tag, .. } => self.history.reject(tag),
            _ => {}
        }
    }

    /// Stored writes survive if one node at a time lacks them.
    fn may_lose_disk(id: NodeId, nodes: &[&Store]) -> bool {
        (0..).zip(nodes).all(|(other, node)| other == id.0 || node.status().vouches)
    }

    fn is_settled(&self, nodes: &[&Store]) -> bool {
        nodes.iter().all(|node| {
            let mut keys = OTHER_KEYS.into_iter().chain([KEY]).map(str::as_bytes);
            let agrees = keys.all(|key| node.versions(key) == nodes[0].versions(key));

            let status = node.status();
            agrees && status.vouches && status.requests == 0 && status.tombstones == 0
        })
    }

    fn properties() -> Vec<Property<Cluster<Self>>> {
        vec![
            Property::always("linearizable", |_, world: &World<Self>| world.app.history.is_linearizable()),
            Property::sometimes("a read sees a write", |_, world: &World<Self>| world.app.most_siblings > 0),
            Property::sometimes("a read sees siblings", |_, world: &World<Self>| world.app.most_siblings > 1),
            Property::sometimes("a node recovers from a lost disk", |_, world: &World<Self>| {
                world.with_lost_disk().is_some_and(|node| node.status().vouches)
            }),
        ]
    }
}
