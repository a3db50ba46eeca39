//! The leaderless store with three replicas.

use quorate_machine::{Durable, NodeId, Time};
use quorate_replication::{
    Command, Event, Seen, Store,
    store::{
        Config,
        Copies::{self, All, Majority, One},
        Image,
    },
};

use super::{PAYLOAD, key};
use crate::{
    case::{Backlog, Case},
    meter::Meter,
    net::{Net, ms, seed},
    probe::Roles,
};

const BATCHES: usize = 50;

const ONE_DOWN: &[usize] = &[2];
const TWO_DOWN: &[usize] = &[1, 2];

/// Makes the command with a number and a consistency level.
type Operation = fn(usize, Copies) -> Command;

pub(super) fn cases() -> Vec<Case> {
    vec![
        without_backlog("Majority writes: no fault", &[], put, Majority),
        without_backlog("Majority reads: no fault", &[], get, Majority),
        without_backlog("One writes: one down", ONE_DOWN, put, One),
        without_backlog("Majority writes: one down", ONE_DOWN, put, Majority),
        without_quorum("Majority writes: two down", TWO_DOWN, put, Majority, One),
        without_quorum("All writes: one down", ONE_DOWN, put, All, Majority),
        without_quorum("Majority reads: two down", TWO_DOWN, get, Majority, One),
        without_quorum("All reads: one down", ONE_DOWN, get, All, Majority),
        without_quorum("Majority mix: two down", TWO_DOWN, get_or_put, Majority, One),
        without_quorum("All mix: one down", ONE_DOWN, get_or_put, All, Majority),
        Case::new("leaderless One writes: own disk stalled", stalled_disk),
        Case::new("leaderless One reads: their session's node down", unreachable_session),
    ]
}

fn without_backlog(name: &str, down: &'static [usize], operation: Operation, level: Copies) -> Case {
    let case = Case::new(format!("leaderless {name}"), move |meter| {
        let mut net = start(down);
        net.fill_in_batches(0, meter.size, BATCHES, &|number| operation(number, level));
        net.probe(meter, Roles::FIRST_NODE, &|number| operation(number, level));
    });
    case.backlog(Backlog::None)
}

/// Operations wait at the level `unreachable`, while further writes succeed at the level `reachable`.
fn without_quorum(
    name: &str,
    down: &'static [usize],
    operation: Operation,
    unreachable: Copies,
    reachable: Copies,
) -> Case {
    Case::new(format!("leaderless {name}"), move |meter| {
        let mut net = start(down);
        net.fill_in_batches(0, meter.size, BATCHES, &|number| operation(number, unreachable));
        net.probe(meter, Roles::FIRST_NODE, &|number| put(number, reachable));
    })
}

fn stalled_disk(meter: &mut Meter<'_>) {
    let mut net = start(&[]);
    net.hosts[0].is_stalled = true;

    net.fill_in_batches(0, meter.size, BATCHES, &|number| put(number, One));
    net.probe(meter, Roles { submitter: 1, watched: 0 }, &|number| put(number, One));
}

/// The session has written on node 2, which went down before it could replicate the write.
fn unreachable_session(meter: &mut Meter<'_>) {
    let mut net = start(&[]);
    net.is_lost = |_, _| true;
    net.submit(2, put(0, One));
    net.run(ms(5));
    let Some(Event::Stored { seen, .. }) = net.kept.take() else { unreachable!("one replica suffices") };

    net.is_lost = |_, _| false;
    net.hosts[2].is_down = true;

    let read = |number| Command::Get { key: key(number), copies: One, seen: seen.clone() };
    net.fill_in_batches(0, meter.size, BATCHES, &read);
    net.probe(meter, Roles::FIRST_NODE, &|number| put(number, Majority));
}

fn start(down: &[usize]) -> Net<Store> {
    let start = |id| {
        let config = Config::new(id, (0..3).map(NodeId));
        Store::recover(config, Image::default(), seed(id), Time::ZERO).expect("a new node")
    };
    let mut net = Net::new(3, start, keep_outcome);

    for node in down {
        net.hosts[*node].is_down = true;
    }
    net
}

fn keep_outcome(net: &mut Net<Store>, _: usize, event: Event) -> usize {
    if event.tag().is_none() {
        return 0;
    }
    net.kept = Some(event);
    1
}

fn put(number: usize, copies: Copies) -> Command {
    Command::Put { key: key(number), value: Some(PAYLOAD), copies, seen: Seen::default() }
}

fn get(number: usize, copies: Copies) -> Command {
    Command::Get { key: key(number), copies, seen: Seen::default() }
}

fn get_or_put(number: usize, copies: Copies) -> Command {
    if number.is_multiple_of(2) { get(number, copies) } else { put(number, copies) }
}
