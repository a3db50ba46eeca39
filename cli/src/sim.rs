//! `quorate sim`: simulates machines with lost messages, crashes and wrong clocks, and checks their invariants after every
//! step.

mod explore;
mod export;
mod machines;
mod mix;
mod plans;
mod summary;

use std::{path::PathBuf, process::ExitCode};

use clap::{Args, ValueEnum};
use quorate_sim::explore::Scope;

use self::mix::Mix;
use crate::problem::Problem;

const EXAMPLES: &str = "\
Each seed is a plan: the number of nodes, the faults and the clients' commands. A plan determines its run completely. Each runs \
twice, and both runs must be equal. The invariants of the machine are checked after every step. When the faults are over, the cluster must \
recover. The first plan that fails is shrunk, printed and saved, with the command that replays it.

Exit codes: 0 no invariant was violated, 1 one was violated, 130 interrupted (the coverage so far is printed).

Examples:
  quorate sim raft                                        a thousand simulated clusters
  quorate sim raft --seeds 100000 --nodes 5               a long test of clusters of five
  quorate sim kv --mix swizzle --json                     one generator of plans, and JSON
  quorate sim raft --plan raft-17.plan --html run.html    replays a plan, and draws the run
  quorate sim raft --explore 'nodes 3, wakes 2, crashes 1'
                                                          every order of events in a small world";

/// Simulate Raft, Paxos or the store under crashes and partitions
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Options {
    /// The replicated log of Raft or of Paxos, or whole nodes of the store
    #[arg(value_enum)]
    machine: Name,
    /// Number of plans
    #[arg(long, value_name = "COUNT", default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// The first seed
    #[arg(long, value_name = "SEED", default_value_t = 0)]
    first: u64,
    /// Generator of plans: that of the machine's own tests, the simulator's mix, or one part of it
    #[arg(long, value_enum, default_value_t = Mix::Default)]
    mix: Mix,
    /// Number of nodes; without it, each plan chooses
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(1..=9))]
    nodes: Option<u8>,
    /// Number of threads
    #[arg(long, value_name = "COUNT", default_value_t = 2, value_parser = clap::value_parser!(u64).range(1..=256))]
    threads: u64,
    /// Run the plan in this file instead
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seeds", "first", "mix", "nodes"])]
    plan: Option<PathBuf>,
    /// Number of runs for shrinking a plan that fails; 0 does not shrink it. By default, generated plans are shrunk in
    /// 2,000 runs, and a plan from a file is not
    #[arg(long, value_name = "RUNS", num_args = 0..=1, default_missing_value = "2000")]
    shrink: Option<u64>,
    /// Draw the run that failed, or the first one, as an HTML page
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Export that run: the clients' history as .edn for Jepsen's checkers or as .json for porcupine, or all events with
    /// vector clocks as .log for `ShiViz`
    #[arg(long, value_name = "FILE")]
    export: Option<PathBuf>,
    /// Explore every order of events in a small world of this scope instead
    #[arg(long, value_name = "SCOPE", conflicts_with_all = ["seeds", "first", "mix", "nodes", "plan", "html", "export", "shrink"])]
    explore: Option<Scope>,
    /// Print a summary in JSON
    #[arg(long)]
    json: bool,
}

/// The machines that can be run.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Name {
    Raft,
    Paxos,
    Kv,
}

pub(crate) fn run(options: &Options) -> Result<ExitCode, Problem> {
    let machine = match options.machine {
        Name::Raft => machines::raft(),
        Name::Paxos => machines::paxos(),
        Name::Kv => machines::kv(),
    };
    match &options.explore {
        Some(scope) => explore::run(&machine, scope, options.json),
        None => plans::run(&machine, options),
    }
}
