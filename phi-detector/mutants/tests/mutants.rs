//! Every mutant of `mutants.toml` is caught.
#![allow(
    dead_code,
    clippy::float_cmp,
    clippy::panic,
    clippy::print_stdout,
    reason = "a test says what it reached, and takes what it needs of the checks"
)]

// Replaces the crate by a build of the same source that contains the mutants.
extern crate quorate_phi_detector_mutants as quorate_phi_detector;

#[path = "../../tests/statistics/accounting.rs"]
mod accounting;
#[path = "../../tests/golden/bits.rs"]
mod bits;
#[path = "../../tests/models/chen.rs"]
mod chen;
#[path = "../../tests/monitor/cluster.rs"]
mod cluster;
#[path = "../../tests/models/compatible.rs"]
mod compatible;
#[path = "../../tests/statistics/confidence_limits.rs"]
mod confidence_limits;
#[path = "../../tests/models/defects.rs"]
mod defects;
#[path = "../../tests/models/heartbeats.rs"]
mod heartbeats;
#[path = "../../tests/interval.rs"]
mod interval;
#[path = "../../tests/monitor/invariants.rs"]
mod invariants;
#[path = "../../tests/models/kinds.rs"]
mod kinds;
#[path = "../../tests/statistics/lateness.rs"]
mod lateness;
#[path = "../../tests/monitor/poller.rs"]
mod poller;
#[path = "../../tests/models/reference_values.rs"]
mod reference_values;
#[path = "../../tests/models/requirements.rs"]
mod requirements;
#[path = "../../tests/monitor/rounds.rs"]
mod rounds;
#[path = "../../tests/monitor/rules.rs"]
mod rules;
#[path = "../../tests/statistics/synthetic.rs"]
mod synthetic;
#[path = "../../tests/models/tails.rs"]
mod tails;

use cluster::Cluster;
use quorate_phi_detector::mutants::{self, Check, plant};
use quorate_sim::hunt::{Generator, Hunt, Seeded};

/// The tests that `mutants.toml` names.
const TESTS: &[(&str, Check)] = quorate_phi_detector::named_tests!();

/// Mutants of the monitor, and the invariants that catch each in simulated clusters.
const MACHINE: &[(&str, &[&str])] = &[
    ("PauseIgnored", &["pauses are no silence"]),
    ("ForgottenIsTold", &["events alternate", "reached when due"]),
    ("WatchedAnew", &["events alternate"]),
    ("EarlierIgnored", &["the deadline is first"]),
    ("CorrectedWhenDue", &["the deadline is first"]),
    ("AwayIsNeverLearned", &["stuck"]),
    ("BeatsBeforeDurable", &["lives are written down"]),
    ("RestartIsAnInterval", &["a restart is told"]),
    ("StaleHeartbeatTrusted", &["a restart is told"]),
];

#[test]
fn every_mutant_of_the_monitor_is_caught_in_simulated_clusters() {
    let seeded = |(mutant, by): &(&str, &'static [&'static str])| {
        let seeded = Seeded::in_plans(*mutant, Cluster::default()).switched_on_by(plant);
        by.iter().fold(seeded, |seeded, by| seeded.by(by))
    };
    let mutants: Vec<_> = MACHINE.iter().map(seeded).collect();
    let hunted = Hunt { seeds: 1_000, hunts: 3, ..Hunt::default() }
        .run(&mutants, &[Generator::new("plans", cluster::plan)])
        .unwrap_or_else(|escaped| panic!("{escaped}"));
    println!("{hunted}");
}

#[test]
fn every_mutant_is_caught() {
    let simulated: Vec<_> = MACHINE.iter().map(|(mutant, _)| *mutant).collect();
    mutants::assert_caught(TESTS, &simulated);
}
