//! The tests catch every mutant of `mutants.toml`.

// The tests below use the crate with the mutants instead of the original.
extern crate quorate_gossip_mutants as quorate_gossip;
extern crate quorate_subjects_mutants as quorate_subjects;

#[path = "../../../testing/mutants/hunt.rs"]
mod hunt;

#[path = "../../tests"]
mod tests {
    pub(crate) mod broadcast_window;
    pub(crate) mod broadcasts;
    pub(crate) mod churn;
    pub(crate) mod cold_start;
    pub(crate) mod deployments;
    pub(crate) mod driver;
    pub(crate) mod embedding;
    pub(crate) mod encoding;
    pub(crate) mod expiry;
    pub(crate) mod fleet;
    pub(crate) mod hostile;
    pub(crate) mod incidents;
    pub(crate) mod memory_limit;
    pub(crate) mod promises;
    pub(crate) mod scenarios;
}

use quorate_gossip::mutants;
use quorate_sim::hunt::Seeded;
use quorate_subjects::gossip::{Group, plan};

use self::tests::*;

/// The tests that `mutants.toml` names.
const TESTS: &[(&str, fn())] = quorate_gossip::named_tests!();

const SIMULATIONS: &[hunt::Simulation] = &[("plans", 2_000, plan, |mutant| Seeded::in_plans(mutant, Group))];

#[test]
fn every_mutant_is_caught() {
    hunt::assert_caught(TESTS, SIMULATIONS);
}
