//! Open sagas of an `Executor` on Raft's leader, in a snapshot and in the log after it. `117ec2b6/write.rs` wrote them by
//! position, and `2c572f8c/write.rs` with names.

use std::time::Duration;

use quorate_machine::{Lab, NodeId};
use quorate_quorum::Voters;
use quorate_replica::{
    Encoding,
    on_leader::{Command, Config, Event, OnLeader},
};
use quorate_txn::{
    commit,
    saga::{self, Executor, Plan, Report, Step, executor},
};
use serde::{Deserialize as _, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use crate::primitives::stored;

const NODE: NodeId = NodeId(1);

/// Starts the node, and completes the calls for these travellers. Returns all calls that were open.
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
        if paid.iter().any(|number| run.input == format!("traveller {number}")) {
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
    for data in ["117ec2b6/on_leader", "2c572f8c/on_leader", "0dc5e1b4/on_leader"] {
        let mut lab = stored::<OnLeader<Executor>>(data, &[NODE]);
        assert!(lab.disk(NODE).unwrap().snapshot.is_some());

        assert_eq!(start_and_pay(&mut lab, &[1, 3, 4, 5, 6, 8]), [1, 2, 3, 4, 5, 6, 7, 8].map(payment));
        assert_eq!(start_and_pay(&mut lab, &[2, 7]), [2, 7].map(payment));
    }
}

/// `on_leader` stores these names, and the stored data has only some of them.
#[test]
fn the_records_of_sagas_and_of_two_phase_commit_keep_their_names() {
    assert_stored_unchanged::<saga::Record>(&json!([
        { "Begun": { "number": 1, "plan": "trip", "fingerprint": 2, "input": [3] } },
        { "Step": { "number": 1, "step": 0, "end": "Open" } },
        { "Step": { "number": 1, "step": 0, "end": { "Done": [] } } },
        { "Step": { "number": 1, "step": 0, "end": "Failed" } },
        { "Step": { "number": 1, "step": 0, "end": "Unknown" } },
        { "Step": { "number": 1, "step": 0, "end": "Undone" } },
        { "Ended": { "number": 1 } },
        { "Node": 9 },
    ]));

    let txn = json!({ "node": 9, "number": 1 });
    assert_stored_unchanged::<commit::Record>(&json!([
        { "Started": 1 },
        { "Committed": { "number": 1, "participants": [2, 3] } },
        { "Ended": { "number": 1 } },
        { "Prepared": { "txn": txn, "share": [4], "others": [] } },
        { "Finished": { "txn": txn, "outcome": "Commit" } },
        { "Finished": { "txn": txn, "outcome": "Abort" } },
        { "Forgotten": { "node": 9, "below": 2 } },
        { "Created": { "node": 9, "id": u64::MAX } },
        { "Met": { "node": 8, "id": 5 } },
    ]));
}

fn assert_stored_unchanged<R: Serialize + DeserializeOwned>(records: &Value) {
    let decoded = Vec::<R>::deserialize(records).unwrap();
    let stored = Encoding::Names.encode(&decoded).unwrap();
    let read: Vec<R> = Encoding::Names.decode(&stored).unwrap();
    assert_eq!(serde_json::to_value(read).unwrap(), *records);
}
