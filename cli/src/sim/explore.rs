//! Exhaustively explores every order of events within a small scope.

use std::{
    collections::BTreeMap,
    process::ExitCode,
    time::{Duration, Instant},
};

use quorate_sim::explore::{Exploration, Scope};
use serde::Serialize;

use super::machines::Machine;
use crate::{
    problem::Problem,
    terminal::{self, format_count, format_duration},
};

/// The JSON output.
#[derive(Debug, Serialize)]
struct Summary<'a> {
    machine: &'static str,
    scope: String,
    /// Whether the search has visited every state in the scope.
    closed: bool,
    states: u64,
    states_per_second: u64,
    transitions: u64,
    /// The number of distinct states of individual nodes.
    node_states: u64,
    depth: u32,
    elapsed_seconds: f64,
    /// How often each kind of action was tried.
    coverage: BTreeMap<&'static str, u64>,
    /// The name of the violated invariant.
    violated: Option<&'a str>,
    /// How the invariant was violated.
    why: Option<&'a str>,
    /// The trace that leads to the violation.
    play: &'a [String],
}

pub(super) fn run(machine: &Machine, scope: &Scope, json: bool) -> Result<ExitCode, Problem> {
    let Some(explore) = machine.explore else {
        return Err(
            Problem::new("the store is too large to be explored").hint("try `quorate sim raft --explore …`")
        );
    };

    let started_at = Instant::now();
    let exploration = explore(scope);
    let elapsed = started_at.elapsed();

    if json {
        let text = serde_json::to_string_pretty(&summary(machine.name, &exploration, elapsed))
            .map_err(Problem::new)?;
        terminal::print(text);
    } else {
        terminal::print(&exploration);
        terminal::print(format_args!(
            "{} states/s in {}",
            format_count(states_per_second(&exploration, elapsed)),
            format_duration(elapsed)
        ));
    }

    Ok(if exploration.counterexample.is_none() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn summary<'a>(machine: &'static str, exploration: &'a Exploration, elapsed: Duration) -> Summary<'a> {
    let counterexample = exploration.counterexample.as_ref();
    Summary {
        machine,
        scope: exploration.scope.to_string(),
        closed: exploration.closed,
        states: exploration.states,
        states_per_second: states_per_second(exploration, elapsed),
        transitions: exploration.transitions,
        node_states: exploration.node_states,
        depth: exploration.depth,
        elapsed_seconds: elapsed.as_secs_f64(),
        coverage: exploration.coverage.iter().collect(),
        violated: counterexample.map(|counterexample| counterexample.breach.invariant),
        why: counterexample.map(|counterexample| counterexample.breach.why.as_str()),
        play: counterexample.map_or_default(|counterexample| counterexample.play.as_slice()),
    }
}

fn states_per_second(exploration: &Exploration, elapsed: Duration) -> u64 {
    let micros = elapsed.as_micros().max(1);
    u64::try_from(u128::from(exploration.states) * 1_000_000 / micros).unwrap_or(u64::MAX)
}
