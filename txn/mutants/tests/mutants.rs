//! The tests catch every mutant of `mutants.toml`.

// The test below uses the crate with the mutants instead of the original.
extern crate quorate_subjects_mutants as quorate_subjects;
extern crate quorate_txn_mutants as quorate_txn;

#[path = "../../../testing/mutants/hunt.rs"]
mod hunt;

#[path = "../../tests"]
mod tests {
    pub(crate) mod attempts;
    pub(crate) mod cancel;
    #[path = "stored/checked_once.rs"]
    pub(crate) mod checked_once;
    pub(crate) mod cluster;
    pub(crate) mod commit_search;
    pub(crate) mod compensations;
    pub(crate) mod deployments;
    pub(crate) mod driver;
    pub(crate) mod expiry;
    pub(crate) mod failover;
    pub(crate) mod generated;
    pub(crate) mod give_up_search;
    pub(crate) mod idempotency;
    #[path = "stored/json_deployments.rs"]
    pub(crate) mod json_deployments;
    #[path = "stored/json_losses.rs"]
    pub(crate) mod json_losses;
    #[path = "stored/json_normalized.rs"]
    pub(crate) mod json_normalized;
    #[path = "stored/json_values.rs"]
    pub(crate) mod json_values;
    pub(crate) mod late;
    pub(crate) mod limits;
    pub(crate) mod lost_participant;
    pub(crate) mod lost_wal;
    pub(crate) mod lost_wal_search;
    #[path = "stored/misread_values.rs"]
    pub(crate) mod misread_values;
    #[path = "stored/other_scripts.rs"]
    pub(crate) mod other_scripts;
    pub(crate) mod outcomes;
    pub(crate) mod overload;
    pub(crate) mod participant_down;
    pub(crate) mod policies;
    pub(crate) mod saga_ids;
    pub(crate) mod saga_keys;
    pub(crate) mod saga_overload;
    pub(crate) mod saga_requests;
    pub(crate) mod saga_restarts;
    pub(crate) mod saga_retention;
    pub(crate) mod saga_search;
    pub(crate) mod scripts;
    pub(crate) mod stuck;
    pub(crate) mod takeovers;
    pub(crate) mod termination;
    pub(crate) mod three_phase;
    pub(crate) mod timeouts;
    #[path = "stored/types.rs"]
    pub(crate) mod types;
    pub(crate) mod uncalled;
    #[path = "stored/unstorable.rs"]
    pub(crate) mod unstorable;
}

use quorate_sim::hunt::Seeded;
use quorate_subjects::txn::{
    three_phase::{Sites, crashes},
    transfers, trips, vms,
};
use quorate_txn::{commit::rollover, mutants, saga::sweeps};

use self::tests::*;

/// The tests that `mutants.toml` names.
const TESTS: &[(&str, fn())] = quorate_txn::named_tests!();

const SIMULATIONS: &[hunt::Simulation] = &[
    ("transfers", 4_000, transfers::plan, |mutant| Seeded::in_plans(mutant, transfers::Transfers)),
    ("trips", 2_000, trips::plan, |mutant| Seeded::in_plans(mutant, trips::Trips)),
    ("vms", 1_000, trips::plan, |mutant| Seeded::in_plans(mutant, vms::Vms)),
    ("failover", failover::SEEDS, failover::plan, |mutant| Seeded::in_plans(mutant, failover::Failover)),
    ("crashes", 5_000, crashes, |mutant| Seeded::in_plans(mutant, Sites)),
];

#[test]
fn every_mutant_is_caught() {
    hunt::assert_caught(TESTS, SIMULATIONS);
}
