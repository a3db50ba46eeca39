//! A saga executor that runs on Raft's leader.

use core::mem;

use quorate_machine::{Lab, NodeId};
use quorate_replica::on_leader::{Command, Config, Event, OnLeader};
use quorate_txn::saga::{self, Executor, Plan, Step, executor};

use super::{EventOf, Started, Trial, Workload, check, payload, raft};

#[derive(Default)]
struct Cluster {
    is_created: bool,
}

impl Workload for Cluster {
    type Machine = OnLeader<Executor>;

    fn start(&mut self, lab: &mut Lab<Self::Machine>, id: NodeId, trial: &mut Trial) -> Started {
        let plan = Plan::new("plan").stage([Step::pivot("only")]);
        let config = Config {
            raft: raft::config(id, trial),
            machine: saga::Config::new(NodeId(9), vec![plan]),
            tag_of: executor::Event::tag,
            records_max: trial.get("records_max").unwrap_or(8),
        };

        lab.start(id, config)?;
        if !mem::replace(&mut self.is_created, true) {
            lab.submit(id, Command::NewCluster);
        }
        Ok(())
    }

    fn commands(_: &Self::Machine, number: usize) -> Vec<Command<executor::Command>> {
        vec![Command::Machine(executor::Command::Start { id: None, plan: "plan", input: payload(number) })]
    }

    fn is_success(_: NodeId, event: &EventOf<Self>) -> bool {
        matches!(event, Event::Machine(executor::Event::Started { .. }))
    }
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check::<Cluster>();
}
