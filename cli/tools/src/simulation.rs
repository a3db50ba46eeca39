//! The clusters that `quorate sim` runs, behind a non-generic interface. The simulator is then compiled once
//! per state machine, in this crate, which the full tier optimizes.

pub mod kv;

use core::ops::Range;

use quorate_sim::{
    App, Check, Failure, Observer, Plan, Report, Run, Step, Subject, Tally, Verdict, View,
    explore::{Exploration, Scope, explore},
    export::Exported,
    run_recorded,
};
use quorate_subjects::{paxos, raft};

/// Raft's replicated log.
pub static RAFT: &dyn Simulation = &raft::Cluster;
/// The Multi-Paxos log.
pub static PAXOS: &dyn Simulation = &PAXOS_CLUSTER;
/// The example key-value store.
pub static KV: &dyn Simulation = &kv::Kv;

const PAXOS_CLUSTER: paxos::log::Cluster = paxos::log::Cluster { changes_voters: false };

/// The simulator's functions for any machine.
pub trait Simulation: Sync {
    /// [`Check::run`]
    fn check(
        &self,
        check: &Check,
        seeds: Range<u64>,
        plan: &(dyn Fn(u64) -> Plan + Sync),
    ) -> Result<Tally, Box<Failure>>;

    /// [`Check::run_plan`]
    fn check_plan(&self, check: &Check, plan: &Plan) -> Result<Tally, Box<Failure>>;

    /// [`run_recorded`]
    fn record(&self, plan: &Plan, moments: usize) -> Report;

    /// Runs the plan, and exports the history of the clients.
    fn history(&self, plan: &Plan, format: HistoryFormat) -> String;
}

/// The tool that reads an exported history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HistoryFormat {
    Jepsen,
    Porcupine,
}

impl<S: Subject<App: App<S::Machine, Op: Exported>>> Simulation for S {
    fn check(
        &self,
        check: &Check,
        seeds: Range<u64>,
        plan: &(dyn Fn(u64) -> Plan + Sync),
    ) -> Result<Tally, Box<Failure>> {
        check.run(self, seeds, plan)
    }

    fn check_plan(&self, check: &Check, plan: &Plan) -> Result<Tally, Box<Failure>> {
        check.run_plan(self, plan)
    }

    fn record(&self, plan: &Plan, moments: usize) -> Report {
        run_recorded(self, plan, moments)
    }

    fn history(&self, plan: &Plan, format: HistoryFormat) -> String {
        let mut writer = HistoryWriter { format, text: String::new() };
        Run::new(self, plan).observed(&mut writer).go();
        writer.text
    }
}

/// Model-checks a small Raft cluster.
pub fn explore_raft(scope: &Scope) -> Exploration {
    explore(&raft::Cluster, scope)
}

/// Model-checks a small Multi-Paxos cluster.
pub fn explore_paxos(scope: &Scope) -> Exploration {
    explore(&PAXOS_CLUSTER, scope)
}

/// Writes the history when the run is over.
struct HistoryWriter {
    format: HistoryFormat,
    text: String,
}

impl<S: Subject<App: App<S::Machine, Op: Exported>>> Observer<S> for HistoryWriter {
    fn after(&mut self, _: &View<'_, S>, _: &Step<'_, S>) {}

    fn at_end(&mut self, view: &View<'_, S>, _: &Verdict) {
        self.text = match self.format {
            HistoryFormat::Jepsen => view.history().jepsen(),
            HistoryFormat::Porcupine => view.history().porcupine(),
        };
    }
}
