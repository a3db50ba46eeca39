//! Extreme settings of Raft.

use quorate_machine::{Lab, NodeId};
use quorate_raft::{Builder, Command, Event, RaftNode};
use quorate_subjects::extreme_settings::{Started, Trial, check, payload, raft_config, start_member};

fn start(lab: &mut Lab<RaftNode>, id: NodeId, trial: &mut Trial) -> Started {
    let mut builder = Builder::from(raft_config(id, trial)).lease_reads(true);
    if let Some(timeout) = trial.get("builder's election_timeout") {
        builder = builder.election_timeout(timeout);
    }
    if let Some(bytes) = trial.get("max_message_bytes") {
        builder = builder.max_message_bytes(bytes);
    }

    start_member(lab, id, builder, Command::NewCluster)
}

fn commands(node: &RaftNode, number: usize) -> Vec<Command> {
    vec![
        Command::Propose(payload(number)),
        Command::Read,
        Command::Compact { upto: node.status().committed, state: payload(number) },
    ]
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check(start, commands, |_, _, event| matches!(event, Event::Proposed { .. }));
}
