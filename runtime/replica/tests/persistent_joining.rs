//! A start rejects a used database whose node has no record in the WAL, so a new node fetches no snapshot before it
//! has one.

use std::{convert::Infallible, time::Duration};

use quorate_machine::{
    Durable, Effect,
    Either::{First, Second},
    NodeId, Pair, Seed, Stepper, Time,
};
use quorate_quorum::Voters;
use quorate_raft::{Builder, Image};
use quorate_replica::{
    Command, Config, detached,
    persistent::{Applier, Owner, Persistent, bootstrap, initialize},
};

use crate::{
    databases::{LedgerQuery, Node},
    ledger::{Ledger, Line},
};

const LEADER: NodeId = NodeId(1);
const NEW: NodeId = NodeId(2);

/// What the new node's disk confirms.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Confirmed {
    Nothing,
    EmptyCheckpoint,
    FirstRecordOfOtherHalf,
    Everything,
}

fn raft_config(id: NodeId, voter: NodeId) -> quorate_raft::Config {
    quorate_raft::Config::new(id, Voters::majority([voter]).unwrap())
}

fn create(id: NodeId, lines: Vec<Line>) -> (Node, Applier<Ledger, LedgerQuery>) {
    let mut ledger = Ledger::default();
    ledger.lines = lines;
    let mut database = Persistent::new(ledger);
    let config = Config::new(raft_config(id, LEADER));
    let owner = Owner::new("test", id, id.0);

    let mut image = Image::default();
    if id == LEADER {
        for record in bootstrap(&mut database, &config, &owner, Seed::from_parts(9, 0)).unwrap() {
            Node::absorb(&mut image, record).unwrap();
        }
    } else {
        initialize(&mut database, &owner).unwrap();
    }

    let applier = Applier::open(database, config, &owner).unwrap();
    let node = Node::recover(applier.setup(), image, Seed::from_parts(id.0, 0), Time::ZERO).unwrap();
    (node, applier)
}

/// Adds a node, the second half of a pair, to a leader with one line. Returns how many lines it has in the end.
fn lines_after_joining(confirmed: Confirmed) -> usize {
    let (leader, mut leader_applier) = create(LEADER, vec![Line { index: 0, id: 1, padding_bytes: 1 }]);
    let mut leader = Stepper::new(leader);

    let (new, mut new_applier) = create(NEW, Vec::new());
    let other = Builder::from(raft_config(NEW, NEW))
        .start(Image::default(), Seed::from_parts(7, 0), Time::ZERO)
        .unwrap();
    let mut new = Stepper::new(Pair::new(other, new));

    let mut now = Time::ZERO;
    if confirmed == Confirmed::EmptyCheckpoint {
        let Ok(ticket) = new.checkpoint(|_| Ok::<_, Infallible>(()));
        new.persisted(now, ticket.unwrap());
    }

    let mut is_first_ticket = true;
    for tick in 0..500 {
        now += Duration::from_millis(10);
        if tick == 200 {
            leader.submit(now, detached::Command::Ask(Command::AddLearner(NEW, "n2".into())));
        }

        while let Some(effect) = leader.poll(now) {
            match effect {
                Effect::Send { message, .. } => new.receive(now, LEADER, Second(message)),
                Effect::Persist { ticket: Some(ticket), .. } => leader.persisted(now, ticket),
                Effect::Emit(detached::Event::Work(job)) => leader_applier.push(job),
                Effect::Persist { .. } | Effect::Emit(_) => {}
            }
        }
        while let Some(done) = leader_applier.work(now) {
            leader.submit(now, detached::Command::Done(done));
        }

        while let Some(effect) = new.poll(now) {
            match effect {
                Effect::Send { message: Second(message), .. } => leader.receive(now, NEW, message),
                Effect::Persist { ticket: Some(ticket), .. } if confirmed == Confirmed::Everything => {
                    new.persisted(now, ticket);
                }
                Effect::Persist { ticket: Some(ticket), record: First(_) } if is_first_ticket => {
                    is_first_ticket = false;
                    if confirmed == Confirmed::FirstRecordOfOtherHalf {
                        new.persisted(now, ticket);
                    }
                }
                Effect::Emit(Second(detached::Event::Work(job))) => new_applier.push(job),
                Effect::Send { .. } | Effect::Persist { .. } | Effect::Emit(_) => {}
            }
        }
        while let Some(done) = new_applier.work(now) {
            new.submit(now, Second(detached::Command::Done(done)));
        }
    }
    new_applier.state().lines.len()
}

#[test]
pub(crate) fn a_database_stays_empty_until_its_own_node_has_a_durable_record() {
    for confirmed in [Confirmed::Nothing, Confirmed::EmptyCheckpoint, Confirmed::FirstRecordOfOtherHalf] {
        assert_eq!(lines_after_joining(confirmed), 0, "{confirmed:?}");
    }
    assert_eq!(lines_after_joining(Confirmed::Everything), 1);
}
