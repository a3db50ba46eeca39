//! Gossip: members join by address, publish keys, and detect the node that is down.

use alloc::collections::BTreeMap;
use core::time::Duration;

use bytes::Bytes;
use quorate_gossip::{Builder, Command, Event, Gossip, Why};
use quorate_machine::{NodeId, Seed, Time};

use crate::{
    cluster::{self, Application, IDS, payload},
    digest::Digest,
};

pub(crate) fn run(digest: &mut Digest) {
    let tally = cluster::run::<Member>(digest);
    tally.assert_at_least(20, "Lost");
    tally.assert_at_least(50, "Set");
    tally.assert_at_least(20, "Told");
    tally.assert_at_least(6, "Up");
    tally.assert_at_least(2, "CrashDetected");
}

#[derive(Default)]
struct Member {
    /// The node behind each id that gossip has announced with an address.
    contacts: BTreeMap<NodeId, NodeId>,
}

fn address_of(id: NodeId) -> Bytes {
    Bytes::copy_from_slice(&id.0.to_le_bytes())
}

impl Application for Member {
    type Machine = Gossip;
    const PACE: Duration = Duration::from_millis(250);

    fn start(id: NodeId, (): (), seed: Seed, now: Time) -> Gossip {
        Builder::lan(id, address_of(id)).start(seed, now).unwrap()
    }

    fn command(number: u64) -> Command {
        match number % 4 {
            0 => Command::Join(IDS.map(address_of).into()),
            1 => Command::Tell(payload(number)),
            _ if number.is_multiple_of(5) => Command::Set { key: payload(number % 7), value: None },
            _ => Command::Set { key: payload(number % 7), value: Some(payload(number)) },
        }
    }

    fn label(event: &Event) -> Option<&'static str> {
        matches!(event, Event::Gone { why: Why::Silent { .. }, .. }).then_some("CrashDetected")
    }

    fn react(&mut self, event: Event) -> Option<Command> {
        if let Event::Contact { id, address } = event {
            let node = IDS.into_iter().find(|node| address_of(*node) == address).unwrap();
            self.contacts.insert(id, node);
        }
        None
    }

    fn resolve(&self, id: NodeId) -> NodeId {
        self.contacts.get(&id).copied().unwrap_or(id)
    }
}
