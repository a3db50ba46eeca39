//! The tests catch every mutant of `mutants.toml`.

// The tests below use the crate with the mutants instead of the original.
extern crate quorate_replication_mutants as quorate_replication;
extern crate quorate_subjects_mutants as quorate_subjects;

#[path = "../../../testing/mutants/hunt.rs"]
mod hunt;

#[path = "../../tests"]
mod tests {
    pub(crate) mod admission;
    pub(crate) mod aimed;
    pub(crate) mod backlog;
    pub(crate) mod bad_node;
    pub(crate) mod bursts;
    pub(crate) mod deletions;
    pub(crate) mod disks;
    pub(crate) mod flow;
    pub(crate) mod follower;
    pub(crate) mod gap_responses;
    pub(crate) mod gaps;
    pub(crate) mod lab;
    pub(crate) mod limits;
    pub(crate) mod links;
    pub(crate) mod long_sessions;
    pub(crate) mod lost_states;
    pub(crate) mod members;
    pub(crate) mod scenarios;
    pub(crate) mod sessions;
    pub(crate) mod sources;
    pub(crate) mod transfers;
}

use quorate_replication::{mutants, store::Copies};
use quorate_sim::hunt::Seeded;
use quorate_subjects::replication::store::{Cluster, plan};

use self::tests::*;

/// The tests that `mutants.toml` names.
const TESTS: &[(&str, fn())] = quorate_replication::named_tests!();

const CLUSTER: Cluster = Cluster { copies: Copies::Majority };

const CONTRACT: &str = "each step keeps the contract";

const SIMULATIONS: &[hunt::Simulation] = &[
    ("plans", 1_000, plan, |mutant| Seeded::in_plans(mutant, CLUSTER)),
    ("durability", 1_000, plan, |mutant| Seeded::in_plans(mutant, CLUSTER).by("what is sent is durable")),
    ("values", 1_000, plan, |mutant| Seeded::in_plans(mutant, CLUSTER).by("the values match the clock")),
    ("aimed", 200, aimed::plan, |mutant| Seeded::in_plans(mutant, CLUSTER).by(CONTRACT)),
    ("bursts", 300, bursts::plan, |mutant| Seeded::in_plans(mutant, CLUSTER).by(CONTRACT).by("no panic")),
    ("mixed", 1_500, plan, |mutant| Seeded::in_plans(mutant, Cluster { copies: Copies::One }).by(CONTRACT)),
];

#[test]
fn every_mutant_is_caught() {
    hunt::assert_caught(TESTS, SIMULATIONS);
}
