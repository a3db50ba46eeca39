//! Gossip among five members, one of which is down. Both cases are exceptions: their costs grow, but only up to the
//! limits for the broadcasts and the keys of a member.

use quorate_gossip::{Builder, Command, Event, Gossip};
use quorate_machine::{NodeId, Time};

use super::PAYLOAD;
use crate::{
    case::{Backlog, Case},
    meter::Meter,
    net::{Net, ms, seed},
    probe::Roles,
};

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case::new("gossip broadcasts: a member down", broadcasts).exception(),
        Case::new("gossip keys: a member down", keys).backlog(Backlog::None).exception(),
    ]
}

fn broadcasts(meter: &mut Meter<'_>) {
    let tell = |_| Command::Tell(PAYLOAD);
    let mut net = start();

    // More than 64 can wait only once the first has stalled.
    net.fill(0, 1, &tell);
    net.run(ms(2_000));
    net.fill(0, meter.size - 1, &tell);
    net.run(ms(200));

    net.probe(meter, Roles::FIRST_NODE, &tell);
}

/// No command waits, but each leaves a key behind.
fn keys(meter: &mut Meter<'_>) {
    let set = |number: usize| Command::Set { key: number.to_string().into(), value: Some("value".into()) };
    let mut net = start();
    net.fill(0, meter.size, &set);
    net.run(ms(2_000));

    net.probe(meter, Roles::FIRST_NODE, &set);
}

fn start() -> Net<Gossip> {
    let start =
        |id: NodeId| Builder::lan(id, id.0.to_string()).start(seed(id), Time::ZERO).expect("a preset");
    let mut net = Net::new(5, start, route);
    for node in 1..5 {
        net.submit(node, Command::Join(vec!["0".into()]));
    }
    net.run(ms(15_000));
    assert!(net.hosts[0].machine.peers().count() >= 4, "the members have not joined");

    net.hosts[4].is_down = true;
    net
}

fn route(net: &mut Net<Gossip>, node: usize, event: Event) -> usize {
    let has_ended = event.tag().is_some();
    if let Event::Contact { id, address } = event {
        let contact = String::from_utf8_lossy(&address).parse().expect("an address is a position");
        net.contacts[node].insert(id, contact);
    }
    usize::from(has_ended)
}
