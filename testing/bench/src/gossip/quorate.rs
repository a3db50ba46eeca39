//! Members of `quorate-gossip` for the comparison.

use std::hash::Hasher;

use quorate_gossip::{Body, Claim, Config, Event, Gossip, Message, Status};
use quorate_machine::{Durable, Effect, Input, InputOf, Machine, NodeId, Outbox, OutboxOf, Time};

use super::Change;

/// A member of a group.
#[derive(Clone, Debug)]
pub struct Node(Gossip);

impl Node {
    /// The members of a group in which all nodes know each other.
    pub fn group(nodes: u32) -> Vec<Self> {
        let mut group: Vec<_> = (1..=u64::from(nodes)).map(Self::alone).collect();
        let claims: Vec<_> = group.iter().map(Self::claim).collect();
        for node in &mut group {
            node.hear(claims.clone(), &mut OutboxOf::<Gossip>::new());
        }
        group
    }

    /// A member that knows no others.
    pub fn alone(id: u64) -> Self {
        let config = Config::new(NodeId(id), "10.0.0.1:7000");
        Self(Gossip::recover(config, (), id, Time::ZERO).expect("a good configuration"))
    }

    /// The claim of this node about itself.
    pub fn claim(&self) -> Claim {
        let summary = self.0.summary();
        let (node, version, status) = (summary.id, summary.version, Status::Up);
        Claim { node, version, status, by: NodeId(0), keys: 0, address: "10.0.0.1:7000".into() }
    }

    /// Receives these claims in one message from the first node that they are about, or from the second one.
    pub fn hear(&mut self, claims: Vec<Claim>, out: &mut OutboxOf<Gossip>) {
        let is_other = |claim: &&Claim| claim.node != self.0.summary().id;
        let Some(sender) = claims.iter().find(is_other).cloned() else { return };
        let from = sender.node;
        let message = Message { sender, sum: 0, body: Body::Compared { more: false }, claims };
        self.0.step(Time::ZERO, Input::Receive { from, message }, out);
    }
}

impl Machine for Node {
    type Message = Message;
    type Command = ();
    type Record = ();
    type Event = Change;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let input = match input {
            Input::Receive { from, message } => Input::Receive { from, message },
            Input::Submit { .. } | Input::Persisted(_) => return,
            Input::Wake => Input::Wake,
        };
        let step = |inner: &mut OutboxOf<Gossip>| self.0.step(now, input, inner);
        out.embed(&mut Outbox::new(), step, |effect, out| match effect {
            Effect::Send { to, message } => out.send(to, message),
            Effect::Emit(Event::Up(member)) => out.emit(Change::Up(member.id.0)),
            Effect::Emit(Event::Gone { id, .. }) => out.emit(Change::Down(id.0)),
            Effect::Emit(_) | Effect::Persist { .. } => {}
        });
    }

    fn deadline(&self) -> Option<Time> {
        self.0.deadline()
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        self.0.digest(hasher);
    }
}
