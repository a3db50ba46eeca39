//! The leaderless store: blind writes create siblings, and the client deletes those that it reads.

use quorate_machine::{Durable, NodeId, Seed, Time};
use quorate_replication::{
    Command, Event, Seen, Store,
    store::{Config, Copies},
};

use crate::{
    cluster::{self, Application, IDS, Image, payload},
    digest::Digest,
};

pub(crate) fn run(digest: &mut Digest) {
    let tally = cluster::run::<Client>(digest);
    tally.assert_at_least(20, "Lost");
    tally.assert_at_least(50, "Stored");
    tally.assert_at_least(20, "Got");
}

#[derive(Default)]
struct Client;

impl Application for Client {
    type Machine = Store;

    fn start(id: NodeId, image: Image<Self>, seed: Seed, now: Time) -> Store {
        Store::recover(Config::new(id, IDS), image, seed, now).unwrap()
    }

    fn command(number: u64) -> Command {
        let copies = if number.is_multiple_of(2) { Copies::One } else { Copies::Majority };
        let seen = Seen::default();
        let value = Some(payload(number));
        match number % 3 {
            0 => Command::Get { key: payload(0), copies, seen },
            1 => Command::Put { key: payload(0), value, copies, seen },
            _ => Command::Put { key: payload(1 + number % 31), value, copies, seen },
        }
    }

    fn react(&mut self, event: Event) -> Option<Command> {
        match event {
            Event::Got { values, seen, .. } if values.len() > 1 => {
                let seen = Seen::from_bytes(&seen.to_bytes()).unwrap();
                Some(Command::Put { key: payload(0), value: None, copies: Copies::Majority, seen })
            }
            _ => None,
        }
    }
}
