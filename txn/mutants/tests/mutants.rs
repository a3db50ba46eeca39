//! The tests catch every mutant of `mutants.toml`.
#![expect(clippy::panic, reason = "the message says why the test failed")]

// The test below uses the crate with the mutants instead of the original.
extern crate quorate_subjects_mutants as quorate_subjects;
extern crate quorate_txn_mutants as quorate_txn;

#[path = "../../tests/cancel.rs"]
mod cancel;
#[path = "../../tests/driver.rs"]
mod driver;
#[path = "../../tests/generated.rs"]
mod generated;
#[path = "../../tests/late.rs"]
mod late;
#[path = "../../tests/lost_participant.rs"]
mod lost_participant;
#[path = "../../tests/outcomes.rs"]
mod outcomes;
#[path = "../../tests/participant_down.rs"]
mod participant_down;
#[path = "../../tests/scripts.rs"]
mod scripts;
#[path = "../../tests/stuck.rs"]
mod stuck;
#[path = "../../tests/termination.rs"]
mod termination;
#[path = "../../tests/three_phase.rs"]
mod three_phase;
#[path = "../../tests/timeouts.rs"]
mod timeouts;
#[path = "../../tests/types.rs"]
mod types;

use std::panic;

use quorate_sim::hunt::{Generator, Hunt, Row, Seeded};
use quorate_subjects::txn::{
    three_phase::{Sites, crashes},
    transfers, trips, vms,
};
use quorate_txn::mutants::{self, plant};

/// The tests that `mutants.toml` names.
const TESTS: &[(&str, fn())] = quorate_txn::named_tests!();

#[test]
fn every_mutant_is_caught() {
    let rows = mutants::ALL.iter().flat_map(|(mutant, _, ways)| ways.iter().map(move |by| (*mutant, *by)));
    let bugs: Vec<_> = rows.map(|(mutant, by)| seeded(mutant, by).switched_on_by(plant)).collect();
    let hunted = Hunt { seeds: 20_000, hunts: 1, ..Hunt::default() }
        .run(
            &bugs,
            &[
                Generator::new("transfers", transfers::plan),
                Generator::new("trips", trips::plan),
                Generator::new("crashes", crashes),
            ],
        )
        .unwrap_or_else(|escaped| panic!("{escaped}"));
    println!("| mutant | caught by |\n|---|---|");
    hunted.rows().iter().for_each(|row| println!("{}", line(row)));
}

/// The test that must catch a mutant: random simulations, or a named test.
fn seeded(mutant: &str, by: &'static str) -> Seeded<'static> {
    match by {
        "transfers" => Seeded::in_plans(mutant, transfers::Transfers).only_with(by),
        "trips" => Seeded::in_plans(mutant, trips::Trips).only_with(by),
        "vms" => Seeded::in_plans(mutant, vms::Vms).only_with("trips"),
        "crashes" => Seeded::in_plans(mutant, Sites).only_with(by),
        // A test that panics has caught the mutant.
        _ => Seeded::by_story(mutant, by, move || panic::catch_unwind(test(by)).is_err()),
    }
}

fn test(name: &str) -> fn() {
    TESTS.iter().find(|(known, _)| *known == name).unwrap_or_else(|| panic!("{name} is unknown")).1
}

fn line(row: &Row) -> String {
    let caught: Vec<_> = row.caught().into_keys().map(|by| by.to_string()).collect();
    format!("| `{}` | {} |", row.bug, caught.join(", "))
}
