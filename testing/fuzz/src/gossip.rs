//! Fuzzes a gossip cluster.

use core::time::Duration;
use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_gossip::{Builder, Command, Event, Gossip, Message, message::Body};
use quorate_machine::{Effect, EffectOf, Input, Machine as _, NodeId, OutboxOf, Seed, Tag, Time};
use serde::{Deserialize, Serialize};

use crate::{
    cluster::{self, Choice, Member, payload},
    encoding::check_encoding,
    node::Protocol,
};

const MESSAGE_BYTES_MAX: usize = 1_100;

/// Runs the script of a [`crate::cluster`], and also checks that:
///
/// - the events add up to the members and the keys that the node reports;
/// - the address of a node is reported before a message is sent to it;
/// - messages stay within their limit, except for forwarded broadcasts.
pub fn cluster(data: &[u8]) {
    cluster::run::<Caller>(data);
}

/// A command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Action {
    /// Joins through the node with this id.
    Join(u8),
    /// Publishes a value.
    Set {
        /// The key.
        key: u8,
        /// The length of the value, in units of 5 bytes.
        length: u8,
    },
    /// Deletes this key.
    Delete(u8),
    /// Broadcasts a message of this length, in units of 5 bytes.
    Tell(u8),
    /// Leaves the group.
    Leave,
}

struct Caller {
    builder: Builder,
    /// What the events have reported.
    routes: BTreeMap<NodeId, Bytes>,
    members: BTreeMap<NodeId, BTreeMap<Bytes, Bytes>>,
}

/// The address of a node is its id as one byte.
fn address(id: u8) -> Bytes {
    vec![id].into()
}

impl Member for Caller {
    type Action = Action;

    fn new(id: NodeId, choice: Choice) -> Self {
        let address = address(id.0.try_into().expect("a cluster is small"));
        let mut builder = Builder::lan(id, address).fanout(choice.pick(2, [3, 1])).configure(|config| {
            config.heal_every = Duration::from_secs(3);
            config.forget_after = Duration::from_secs(choice.pick(3, [3_600, 5]));
            config.message_bytes_max = MESSAGE_BYTES_MAX;
            config.members_max = choice.pick(4, [100, 3]);
            config.state_bytes_max = choice.pick(5, [4_000, 100]);
        });
        builder = builder.suspicion_multiplier(choice.pick(6, [1, 4]));
        if choice.pick(7, [false, true]) {
            builder = builder.tombstone_ttl(Duration::from_millis(500));
        }

        Self { builder, routes: BTreeMap::new(), members: BTreeMap::new() }
    }

    fn submit(
        &mut self,
        gossip: &mut Gossip,
        now: Time,
        tag: Tag,
        action: Action,
        out: &mut OutboxOf<Gossip>,
    ) {
        let value = |length: u8| payload(5 * usize::from(length));
        let command = match action {
            Action::Join(id) => Command::Join(vec![address(id)]),
            Action::Set { key, length } => Command::Set { key: vec![key].into(), value: Some(value(length)) },
            Action::Delete(key) => Command::Set { key: vec![key].into(), value: None },
            Action::Tell(length) => Command::Tell(value(length)),
            Action::Leave => Command::Leave,
        };
        gossip.step(now, Input::Submit { tag, command }, out);
    }
}

impl Protocol for Caller {
    type Machine = Gossip;

    fn start(&mut self, (): (), seed: Seed, now: Time) -> Gossip {
        self.routes.clear();
        self.members.clear();
        self.builder.clone().start(seed, now).expect("the settings are valid")
    }

    fn tag_of(event: &Event) -> Option<Tag> {
        event.tag()
    }

    fn route(&self, to: NodeId) -> NodeId {
        let Some(address) = self.routes.get(&to) else { panic!("no event has the address of {to}") };
        NodeId(address.first().copied().unwrap_or(0).into())
    }

    fn on_receive(&mut self, _: NodeId, message: &Message) {
        check_encoding(message, message.bytes_bound());
    }

    fn check_effect(&mut self, effect: &EffectOf<Gossip>, (): &()) {
        match effect {
            Effect::Send { message, .. } => {
                check_encoding(message, message.bytes_bound());
                if !matches!(message.body, Body::Tell { .. }) {
                    check_encoding(message, MESSAGE_BYTES_MAX);
                }
            }
            Effect::Persist { .. } => panic!("gossip keeps nothing on disk"),
            Effect::Emit(event) => self.apply(event),
        }
    }

    fn check_state(&mut self, gossip: &Gossip, (): &()) {
        let mut ids: Vec<_> = gossip.peers().map(|member| member.id).collect();
        ids.sort();
        assert!(self.members.keys().eq(&ids), "the members are {ids:?}, not {:?}", self.members.keys());

        for (id, keys) in &self.members {
            let published: BTreeMap<_, _> = gossip.published(*id).collect();
            assert!(keys.iter().eq(published), "the keys of {id} are not {keys:?}");
        }
    }
}

impl Caller {
    fn apply(&mut self, event: &Event) {
        if let Some((id, address)) = event.route() {
            self.routes.insert(id, address);
        }

        match event {
            Event::Up(member) => {
                let before = self.members.insert(member.id, BTreeMap::new());
                assert!(before.is_none(), "{event:?} for a member");
            }
            Event::Gone { id, .. } => {
                let before = self.members.remove(id);
                assert!(before.is_some(), "{event:?} for no member");
            }
            Event::Set { node, key, value } => {
                let Some(keys) = self.members.get_mut(node) else { panic!("{event:?} for no member") };
                match value {
                    Some(value) => keys.insert(key.clone(), value.clone()),
                    None => keys.remove(key),
                };
            }
            _ => {}
        }
    }
}
