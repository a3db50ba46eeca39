//! Open sagas of an `Executor` on Raft's leader, in a snapshot and in the log after it. `117ec2b6/write.rs` wrote them.

use std::time::Duration;

use quorate_machine::{Lab, NodeId};
use quorate_quorum::Voters;
use quorate_replica::on_leader::{Command, Config, Event, OnLeader};
use quorate_txn::saga::{self, Executor, Plan, Report, Step, executor};

use crate::primitives::stored;

const NODE: NodeId = NodeId(1);

/// Starts the node, and completes the calls for these sagas. Returns all calls that were open.
fn start_and_pay(lab: &mut Lab<OnLeader<Executor>>, paid: &[u64]) -> Vec<String> {
    let plan =
        Plan::new("trip").stage([Step::undoable("flight")]).stage([Step::pivot("payment").takes("flight")]);
    let config = Config {
        raft: quorate_raft::Config::new(NODE, Voters::majority([NODE]).unwrap()),
        machine: saga::Config::new(NodeId(9), vec![plan]),
        tag_of: executor::Event::tag,
        records_max: 10,
    };
    lab.start(NODE, config).unwrap();

    let mut calls = Vec::new();
    while let Some((_, event)) = lab.next_event(Duration::from_secs(2)) {
        let Event::Machine(executor::Event::Run(run)) = event else { continue };
        calls.push(format!("{} {:?} {:?}", run.step, run.input, run.takes.get("flight").unwrap()));
        if paid.contains(&run.key.saga.number) {
            lab.submit(
                NODE,
                Command::Machine(executor::Command::Report {
                    key: run.key,
                    report: Report::Done("paid".into()),
                }),
            );
        }
    }
    calls
}

fn payment(number: u64) -> String {
    format!(r#"payment b"traveller {number}" b"flight {number}""#)
}

#[test]
fn the_sagas_of_a_leader_continue() {
    let mut lab = stored::<OnLeader<Executor>>("117ec2b6/on_leader", &[NODE]);
    assert!(lab.disk(NODE).unwrap().snapshot.is_some());

    assert_eq!(start_and_pay(&mut lab, &[1, 3, 4, 5, 6, 8]), [1, 2, 3, 4, 5, 6, 7, 8].map(payment));
    assert_eq!(start_and_pay(&mut lab, &[2, 7]), [2, 7].map(payment));
}
