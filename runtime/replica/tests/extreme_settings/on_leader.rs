//! A saga executor that runs on Raft's leader.

use quorate_machine::{Lab, NodeId};
use quorate_replica::on_leader::{Command, Config, Event, OnLeader};
use quorate_subjects::extreme_settings::{Started, Trial, check, payload, raft_config, start_member};
use quorate_txn::saga::{self, Executor, Plan, Step, executor};

fn start(lab: &mut Lab<OnLeader<Executor>>, id: NodeId, trial: &mut Trial) -> Started {
    let plan = Plan::new("plan").stage([Step::pivot("only")]);
    let config = Config {
        raft: raft_config(id, trial),
        machine: saga::Config::new(NodeId(9), vec![plan]),
        tag_of: executor::Event::tag,
        records_max: trial.get("records_max").unwrap_or(8),
    };

    start_member(lab, id, config, Command::NewCluster)
}

fn commands(_: &OnLeader<Executor>, number: usize) -> Vec<Command<executor::Command>> {
    vec![Command::Machine(executor::Command::Start { id: None, plan: "plan", input: payload(number) })]
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check(start, commands, |_, _, event| matches!(event, Event::Machine(executor::Event::Started { .. })));
}
