//! Every mutant of `mutants.toml` is caught.
#![allow(dead_code, reason = "only some of the tests' helpers are needed here")]

// Replaces the crate by a build of the same source that contains the mutants.
extern crate quorate_phi_detector_mutants as quorate_phi_detector;

#[path = "../../tests/golden/bits.rs"]
mod bits;
#[path = "../../tests/interval.rs"]
mod interval;

#[path = "../../tests/models"]
mod models {
    pub(crate) mod chen;
    pub(crate) mod compatible;
    pub(crate) mod defects;
    pub(crate) mod heartbeats;
    pub(crate) mod kinds;
    pub(crate) mod pauses;
    pub(crate) mod recovery;
    pub(crate) mod reference_values;
    pub(crate) mod tails;
}

#[path = "../../tests/monitor"]
mod monitor {
    pub(crate) mod cluster;
    pub(crate) mod extra;
    pub(crate) mod invariants;
    pub(crate) mod one_node;
    pub(crate) mod own_clock;
    pub(crate) mod poller;
    pub(crate) mod rounds;
    pub(crate) mod rules;
    pub(crate) mod stalls;
}

#[path = "../../tests/statistics"]
mod statistics {
    pub(crate) mod accounting;
    pub(crate) mod confidence_limits;
    pub(crate) mod lateness;
    pub(crate) mod synthetic;
}

use cluster::Cluster;
use quorate_phi_detector::mutants::{self, plant};
use quorate_sim::hunt::{Generator, Hunt, Seeded};

use self::{models::*, monitor::*, statistics::*};

/// The tests that `mutants.toml` names.
const TESTS: &[(&str, fn())] = quorate_phi_detector::named_tests!();

/// Mutants of the monitor, and the invariants that catch each in simulated clusters.
const MACHINE: &[(&str, &[&str])] = &[
    ("PauseIgnored", &["pauses are no silence"]),
    ("GraceSetsTheClockBack", &["pauses are no silence"]),
    ("ForgottenIsTold", &["events alternate", "reached when due"]),
    ("WatchedAnew", &["events alternate"]),
    ("EarlierIgnored", &["the deadline is first"]),
    ("CorrectedWhenDue", &["the deadline is first"]),
    ("AwayIsNeverLearned", &["stuck"]),
    ("BeatsBeforeDurable", &["lives are written down"]),
    ("RestartIsAnInterval", &["a restart is reported"]),
    ("StaleHeartbeatTrusted", &["a restart is reported"]),
];

#[test]
fn every_mutant_of_the_monitor_is_caught_in_simulated_clusters() {
    let seeded = |(mutant, by): &(&str, &'static [&'static str])| {
        let seeded = Seeded::in_plans(*mutant, Cluster::default()).switched_on_by(plant);
        by.iter().fold(seeded, |seeded, by| seeded.by(by))
    };
    let mutants: Vec<_> = MACHINE.iter().map(seeded).collect();
    // These are the seeds of the crate's own test.
    let hunted = Hunt { seeds: 400, hunts: 1, ..Hunt::default() }
        .run(&mutants, &[Generator::new("plans", cluster::plan)])
        .unwrap_or_else(|escaped| panic!("{escaped}"));
    println!("{hunted}");
}

#[test]
fn every_mutant_is_caught() {
    let simulated: Vec<_> = MACHINE.iter().map(|(mutant, _)| *mutant).collect();
    mutants::assert_caught(TESTS, &simulated);
}
