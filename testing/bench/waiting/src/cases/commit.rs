//! Two-phase commit. Node 0 coordinates the waiting transactions, in which nodes 1 and 2 participate.

use quorate_machine::{Durable, NodeId, Time};
use quorate_txn::commit::{Command, Commit, Config, Event, Image, Vote};

use super::PAYLOAD;
use crate::{
    case::Case,
    meter::Meter,
    net::{Net, ms, seed},
    probe::Roles,
};

const COORDINATOR: usize = 0;
const PARTICIPANT: usize = 1;
/// It stands in for a faulty node in the further transactions.
const SPARE: usize = 3;

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case::new("2PC coordinator: a participant down", |meter| participant_down(meter, COORDINATOR)),
        Case::new("2PC participant: a participant down", |meter| participant_down(meter, PARTICIPANT)),
        Case::new("2PC participant: the coordinator down", coordinator_down),
        Case::new("2PC coordinator: a participant's disk stalled", |meter| stalled_disk(meter, COORDINATOR)),
        Case::new("2PC participant: a participant's disk stalled", |meter| stalled_disk(meter, PARTICIPANT)),
    ]
}

fn participant_down(meter: &mut Meter<'_>, watched: usize) {
    let mut net = start();
    net.hosts[2].is_down = true;
    net.fill(COORDINATOR, meter.size, &|_| begin_with(2));
    net.run(ms(100)); // until the retransmissions

    net.probe(meter, Roles { submitter: COORDINATOR, watched }, &|_| begin_with(SPARE));
}

/// All have voted, and the coordinator goes down before its decisions are durable.
fn coordinator_down(meter: &mut Meter<'_>) {
    let mut net = start();
    net.hosts[COORDINATOR].is_stalled = true;
    net.fill(COORDINATOR, meter.size, &|_| begin_with(2));
    net.hosts[COORDINATOR].is_down = true;
    net.run(ms(100));

    net.probe(meter, Roles { submitter: SPARE, watched: PARTICIPANT }, &|_| begin_with(2));
}

/// All have voted, and the participant's disk stalls before it has recorded that the transactions have ended.
fn stalled_disk(meter: &mut Meter<'_>, watched: usize) {
    let mut net = start();
    net.hosts[COORDINATOR].is_stalled = true;
    net.fill(COORDINATOR, meter.size, &|_| begin_with(2));
    net.run(ms(10));

    net.hosts[COORDINATOR].is_stalled = false;
    net.hosts[PARTICIPANT].is_stalled = true;
    net.run(ms(150));

    let unacknowledged = |net: &Net<Commit>| net.hosts[COORDINATOR].machine.open();
    net.probe_with(meter, Roles { submitter: SPARE, watched }, &|_| begin_with(2), unacknowledged);
}

fn start() -> Net<Commit> {
    let start =
        |id| Commit::recover(Config::new(id), Image::default(), seed(id), Time::ZERO).expect("a new node");
    Net::new(4, start, |net, node, event| participate(net, node, &event))
}

/// A transaction of [`PARTICIPANT`] and another node.
fn begin_with(other: usize) -> Command {
    Command::Begin { shares: vec![(NodeId(PARTICIPANT as u64), PAYLOAD), (NodeId(other as u64), PAYLOAD)] }
}

/// Votes yes, and finishes immediately. A transaction waits until [`PARTICIPANT`] has its outcome.
fn participate(net: &mut Net<Commit>, node: usize, event: &Event) -> usize {
    if *event == Event::EmptyWal {
        net.submit(node, Command::CreateWal);
    }
    if let Event::Prepare { txn, .. } = *event {
        net.submit(node, Command::Vote { txn, vote: Vote::Yes });
    }

    let Event::Finish { txn, .. } = *event else { return 0 };
    net.submit(node, Command::Done { txn });
    usize::from(node == PARTICIPANT)
}
