//! Members of `quorate-gossip` for the comparison. Their messages are encoded with postcard.

use std::hash::Hasher;

use quorate_gossip::{Body, Claim, Config, Event, Gossip, Message, Status};
use quorate_machine::{Durable, Effect, Input, InputOf, Machine, NodeId, Outbox, OutboxOf, Time};

use super::{Change, Member, PACKET_BYTES, address};

/// A member of a group.
#[derive(Debug)]
pub struct Node {
    gossip: Gossip,
    out: OutboxOf<Gossip>,
    /// The buffer for encoding. It is reused, like the one of foca.
    buffer: Vec<u8>,
}

impl Node {
    /// A member that knows no others.
    pub fn alone(id: u64) -> Self {
        let config = Config::new(NodeId(id), address(id).to_string());
        let gossip = Gossip::recover(config, (), id, Time::ZERO).expect("a good configuration");
        Self { gossip, out: Outbox::new(), buffer: vec![0; PACKET_BYTES] }
    }

    /// The claim of this node about itself.
    pub fn claim(&self) -> Claim {
        let summary = self.gossip.summary();
        let address = address(summary.id.0).to_string().into();
        Claim {
            node: summary.id,
            version: summary.version,
            status: Status::Up,
            by: NodeId(0),
            keys: 0,
            address,
        }
    }

    /// Receives these claims in one message from the first other node that they are about.
    pub fn receive_claims(&mut self, claims: Vec<Claim>) {
        let is_other = |claim: &&Claim| claim.node != self.gossip.summary().id;
        let Some(sender) = claims.iter().find(is_other).cloned() else { return };
        let from = sender.node;
        let message = Message { sender, sum: 0, body: Body::Compared { more: false }, claims };
        self.gossip.step(Time::ZERO, Input::Receive { from, message }, &mut Outbox::new());
    }
}

impl Member for Node {
    const NAME: &'static str = "quorate";

    fn group(nodes: u32) -> Vec<Self> {
        let mut group: Vec<_> = (1..=u64::from(nodes)).map(Self::alone).collect();
        let claims: Vec<_> = group.iter().map(Self::claim).collect();
        for node in &mut group {
            node.receive_claims(claims.clone());
        }
        group
    }

    fn bytes(message: &Vec<u8>) -> &[u8] {
        message
    }
}

impl Machine for Node {
    type Message = Vec<u8>;
    type Command = ();
    type Record = ();
    type Event = Change;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let input = match input {
            Input::Receive { from, message } => Input::Receive {
                from,
                message: postcard::from_bytes(&message).expect("a member has encoded it"),
            },
            Input::Submit { .. } | Input::Persisted(_) => return,
            Input::Wake => Input::Wake,
        };
        self.gossip.step(now, input, &mut self.out);

        for effect in self.out.drain() {
            match effect {
                Effect::Send { to, message } => {
                    let bytes =
                        postcard::to_slice(&message, &mut self.buffer).expect("it fits into a packet");
                    out.send(to, bytes.to_vec());
                }
                Effect::Emit(Event::Up(member)) => out.emit(Change::Up(member.id.0)),
                Effect::Emit(Event::Gone { id, .. }) => out.emit(Change::Down(id.0)),
                Effect::Emit(_) | Effect::Persist { .. } => {}
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.gossip.deadline()
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        self.gossip.digest(hasher);
    }
}
