//! Fuzzes a cluster of the leaderless store.

use core::time::Duration;

use quorate_machine::{
    Durable as _, Effect, EffectOf, Input, Machine as _, NodeId, OutboxOf, Seed, Tag, Time,
};
use quorate_replication::{
    Seen,
    store::{Command, Config, Copies, Event, Image, Store},
};
use serde::{Deserialize, Serialize};

use crate::{
    cluster::{self, Choice, Member, payload},
    node::Protocol,
};

/// The number of keys that the callers use.
const KEYS: u8 = 8;

/// Runs the script of a [`crate::cluster`], and also checks that:
///
/// - the versions that a node reports are those of its acknowledged records;
/// - each session token can be decoded from its encoding;
/// - outstanding commands stay within their limit.
pub fn store(data: &[u8]) {
    cluster::run::<Caller>(data);
}

/// A command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Action {
    /// What it does.
    pub operation: Operation,
    /// Its key.
    pub key: u8,
    /// Its consistency level.
    pub copies: Copies,
    /// Whether it has the token of the node's latest response, which may precede a crash.
    pub has_token: bool,
}

/// What a command does with its key.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Operation {
    /// Reads it.
    Get,
    /// Writes a value of this length.
    Put(u8),
    /// Deletes it.
    Delete,
}

struct Caller {
    config: Config,
    seen: Seen,
}

impl Member for Caller {
    type Action = Action;

    fn new(id: NodeId, choice: Choice) -> Self {
        let config = Config {
            give_up_after: Duration::from_millis(choice.pick(2, [1_500, 300])),
            requests_max: choice.pick(3, [16, 2]),
            value_bytes_max: 200,
            siblings_max: choice.pick(4, [16, 2]),
            bytes_max: choice.pick(5, [100_000, 500]),
            message_bytes_max: choice.pick(6, [100_000, choice.pick(7, [600, 1])]),
            ..Config::new(id, choice.ids())
        };
        Self { config, seen: Seen::default() }
    }

    fn submit(&mut self, store: &mut Store, now: Time, tag: Tag, action: Action, out: &mut OutboxOf<Store>) {
        let Action { operation, key, copies, has_token } = action;
        let key = vec![key % KEYS].into();
        let seen = if has_token { self.seen.clone() } else { Seen::default() };
        let command = match operation {
            Operation::Get => Command::Get { key, copies, seen },
            Operation::Put(length) => Command::Put { key, value: Some(payload(length)), copies, seen },
            Operation::Delete => Command::Put { key, value: None, copies, seen },
        };
        store.step(now, Input::Submit { tag, command }, out);
    }
}

impl Protocol for Caller {
    type Machine = Store;

    fn start(&mut self, image: Image, seed: Seed, now: Time) -> Store {
        Store::recover(self.config.clone(), image, seed, now).expect("an image of its own records")
    }

    fn tag_of(event: &Event) -> Option<Tag> {
        event.tag()
    }

    fn check_effect(&mut self, effect: &EffectOf<Store>, _: &Image) {
        match effect {
            Effect::Send { to, message } => assert!(self.config.members.contains(to), "{message:?} for {to}"),
            Effect::Emit(Event::Got { seen, .. } | Event::Stored { seen, .. }) => {
                self.seen = Seen::from_bytes(&seen.to_bytes()).expect("its own token can be decoded");
                assert_eq!(self.seen, *seen, "the decoded token");
            }
            Effect::Emit(_) | Effect::Persist { .. } => {}
        }
    }

    fn check_state(&mut self, store: &Store, durable: &Image) {
        let status = store.status();
        assert!(status.requests <= self.config.requests_max, "{status:?}");
        for key in 0..KEYS {
            assert_eq!(store.versions(&[key]), durable.versions(&[key]), "the versions of key {key}");
        }
    }
}
