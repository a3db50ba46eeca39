//! The tests catch every mutant of `mutants.toml`.

// The tests below use the crate with the mutants instead of the original.
extern crate quorate_paxos_mutants as quorate_paxos;
extern crate quorate_subjects_mutants as quorate_subjects;

#[path = "../../tests/scenarios/mod.rs"]
mod log_scenarios;

#[path = "../../../testing/subjects/tests/logs/large_commands.rs"]
mod large_commands;
#[path = "../../../testing/subjects/tests/logs/links.rs"]
mod links;

#[path = "../../tests/log_explore.rs"]
mod log_explore;
#[path = "../../tests/log_limits.rs"]
mod log_limits;
#[path = "../../tests/log_overload.rs"]
mod log_overload;
#[path = "../../tests/log_repair.rs"]
mod log_repair;
#[path = "../../tests/protocol.rs"]
mod protocol;
#[path = "../../tests/registers_overload.rs"]
mod registers_overload;
#[path = "../../tests/registers_scenarios.rs"]
mod scenarios;
#[path = "../../tests/search/mod.rs"]
mod search;
#[path = "../../tests/snapshots.rs"]
mod snapshots;
#[path = "../../tests/synod.rs"]
mod synod;

#[path = "../../../testing/mutants/hunt.rs"]
mod hunt;

use quorate_paxos::{log::Log, mutants};
use quorate_sim::hunt::Seeded;
use quorate_subjects::{
    endurance,
    paxos::{log, registers},
};

/// The tests that `mutants.toml` names.
const TESTS: &[(&str, fn())] = quorate_paxos::named_tests!();

const FIXED: log::Cluster = log::Cluster { changes_voters: false };
const CHANGING: log::Cluster = log::Cluster { changes_voters: true };

const SIMULATIONS: &[hunt::Simulation] = &[
    ("plans", 2_000, registers::plan, |mutant| Seeded::in_plans(mutant, registers::Cluster)),
    ("upgraded plans", 300, registers::wals::upgraded_plan, |mutant| {
        Seeded::in_plans(mutant, registers::Cluster)
    }),
    ("log plans", 900, log::plans::plan, |mutant| Seeded::in_plans(mutant, FIXED)),
    ("plans with other voters", 1_400, log::joins::plan, |mutant| Seeded::in_plans(mutant, CHANGING)),
    ("aimed plans", 600, |seed| CHANGING.aimed_plan(seed), |mutant| Seeded::in_plans(mutant, CHANGING)),
    ("lost disks", 1_000, log::wals::plan, |mutant| Seeded::in_plans(mutant, log::wals::Cluster)),
    ("catch-up", 200, |seed| FIXED.catch_up_plan(seed), |mutant| Seeded::in_plans(mutant, FIXED)),
    ("endurance", 40, endurance::plan, |mutant| {
        Seeded::in_plans(mutant, endurance::Cluster::<Log>::default())
    }),
];

#[test]
fn every_mutant_is_caught() {
    hunt::assert_caught(TESTS, SIMULATIONS);
}
