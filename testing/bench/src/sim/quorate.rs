//! Runs the workload in quorate-sim.

use core::time::Duration;

use quorate_machine::{NodeId, Rng, Tag};
use quorate_sim::{Answers, App, DiskPlan, NetworkPlan, Plan, Run, Subject, Verdict};

use crate::sim::{
    Keyed, Outcome, RegisterSet, RegisterSetConfig, Workload,
    registers::{first_writes, next_write, tag_of},
    subjects::register::Event,
    workload::LATENCY,
};

/// Runs the workload with the built-in checks only, because turmoil has no invariants.
pub(crate) fn run(workload: Workload) -> Outcome {
    let plan = Plan {
        seed: 1,
        nodes: workload.nodes,
        network: NetworkPlan { latency: LATENCY..LATENCY, ..NetworkPlan::default() },
        disk: DiskPlan { sync: Duration::ZERO..Duration::ZERO, ..DiskPlan::default() },
        safety: Duration::from_secs(1_000_000),
        liveness: Duration::ZERO,
        ..Plan::default()
    };
    let report = Run::new(&workload, &plan).without_history().go();
    assert_eq!(report.verdict, Verdict::Passed, "{workload:?}");
    Outcome { writes: report.counters.told, messages: report.counters.delivered }
}

/// The clients of one node. Only those of node 1 write.
#[derive(Debug)]
pub struct Clients {
    workload: Workload,
    is_writer: bool,
}

impl App<RegisterSet> for Clients {
    type Op = ();

    fn on_start(&mut self, answers: &mut Answers<'_, Keyed<u64>, ()>) {
        if self.is_writer {
            for write in first_writes(self.workload.registers) {
                answers.submit(write);
            }
        }
    }

    fn on_event(&mut self, event: &Keyed<Event>, answers: &mut Answers<'_, Keyed<u64>, ()>) {
        if let Some(write) = next_write(event, self.workload.writes) {
            answers.submit(write);
        }
    }
}

impl Subject for Workload {
    type Machine = RegisterSet;
    type App = Clients;

    fn config(&self, id: NodeId, plan: &Plan, _: &Clients) -> RegisterSetConfig {
        RegisterSetConfig { id, nodes: plan.nodes, registers: self.registers }
    }

    fn app(&self, id: NodeId, _: &Plan) -> Clients {
        Clients { workload: *self, is_writer: id == NodeId(1) }
    }

    fn command(&self, k: u64, _: &mut Rng) -> Keyed<u64> {
        Keyed { key: 0, inner: k }
    }

    fn tag_of(&self, event: &Keyed<Event>) -> Option<Tag> {
        Some(tag_of(event))
    }
}
