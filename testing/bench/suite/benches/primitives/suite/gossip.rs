//! A group of 32 members with the LAN preset. Each benchmark runs until all members are informed, and counts
//! one operation per member.

use quorate_gossip::{Builder, Command, Event, Gossip, Lab, NodeId};

use super::{Group, PAYLOAD, SECOND};

const MEMBERS: usize = 32;
const FIRST: NodeId = NodeId(1);

pub(super) fn measure(group: &mut Group<'_>) {
    group.bench("join, 32 members", MEMBERS, alone, join);
    group.bench("metadata update, 32 members", MEMBERS, joined, |lab| {
        lab.submit(FIRST, Command::Set { key: "url".into(), value: Some(PAYLOAD.into()) });
        wait(
            lab,
            MEMBERS - 1,
            |event| matches!(event, Event::Set { value: Some(value), .. } if value == PAYLOAD),
        );
    });
    group.bench("broadcast, 32 members", MEMBERS, joined, |lab| {
        lab.submit(FIRST, Command::Tell(PAYLOAD.into()));
        wait(lab, MEMBERS - 1, |event| matches!(event, Event::Told { message, .. } if message == PAYLOAD));
    });
    group.bench("failure detection, 32 members", MEMBERS, joined, |lab| {
        lab.crash(FIRST);
        wait(lab, MEMBERS - 1, |event| matches!(event, Event::Gone { id: FIRST, .. }));
    });
}

fn ids() -> impl Iterator<Item = NodeId> {
    (1..).map(NodeId).take(MEMBERS)
}

/// Nodes that do not know each other. A node's address is its id.
fn alone() -> Lab<Gossip> {
    let mut lab = Lab::new();
    lab.resolve(|event| {
        let Event::Contact { id, address } = event else { return None };
        Some((*id, String::from_utf8_lossy(address).parse().ok()?))
    });
    for id in ids() {
        lab.start_with(id, |(), seed, now| Builder::lan(id, id.to_string()).start(seed, now))
            .expect("the preset is valid");
    }
    lab
}

fn join(lab: &mut Lab<Gossip>) {
    for id in ids().skip(1) {
        lab.submit(id, Command::Join(vec![FIRST.to_string().into()]));
    }
    wait(lab, MEMBERS * (MEMBERS - 1), |event| matches!(event, Event::Up(_)));
}

/// A group that has finished disseminating the joins.
fn joined() -> Lab<Gossip> {
    let mut lab = alone();
    join(&mut lab);
    lab.run(SECOND * 5);
    lab
}

/// Runs the group until it has emitted `count` expected events.
fn wait(lab: &mut Lab<Gossip>, mut count: usize, is_expected: impl Fn(&Event) -> bool) {
    while count > 0 {
        let (_, event) = lab.next_event(SECOND * 60).expect("every member is informed");
        count -= usize::from(is_expected(&event));
    }
}
