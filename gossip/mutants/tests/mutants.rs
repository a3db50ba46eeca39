//! The tests catch every mutant of `mutants.toml`.
#![expect(clippy::panic, reason = "the message says why the test failed")]

// The tests below use the crate with the mutants instead of the original.
extern crate quorate_gossip_mutants as quorate_gossip;
extern crate quorate_subjects_mutants as quorate_subjects;

#[path = "../../tests/churn.rs"]
mod churn;
#[path = "../../tests/deployments.rs"]
mod deployments;
#[path = "../../tests/embedding.rs"]
mod embedding;
#[path = "../../tests/expiry.rs"]
mod expiry;
#[path = "../../tests/fleet.rs"]
mod fleet;
#[path = "../../tests/scenarios.rs"]
mod scenarios;

use std::panic;

use quorate_gossip::mutants::{self, plant};
use quorate_sim::hunt::{Generator, Hunt, Row, Seeded};
use quorate_subjects::gossip::{Group, plan};

/// The tests that must catch a mutant which random groups meet too rarely, or which only costs time.
const TESTS: &[(&str, fn())] = quorate_gossip::named_tests!();

#[test]
fn every_mutant_is_caught() {
    let rows = mutants::ALL.iter().flat_map(|(mutant, _, ways)| ways.iter().map(move |by| (*mutant, *by)));
    let bugs: Vec<_> = rows.map(|(mutant, by)| seeded(mutant, by).switched_on_by(plant)).collect();
    let hunted = Hunt { seeds: 2_000, hunts: 1, ..Hunt::default() }
        .run(&bugs, &[Generator::new("plans", plan)])
        .unwrap_or_else(|escaped| panic!("{escaped}"));
    println!("| mutant | caught by |\n|---|---|");
    hunted.rows().iter().for_each(|row| println!("{}", line(row)));
}

/// The test that must catch a mutant: random simulated groups, or one of `TESTS`.
fn seeded(mutant: &str, by: &'static str) -> Seeded<'static> {
    if by == "plans" {
        return Seeded::in_plans(mutant, Group).only_with(by);
    }
    let (_, test) = TESTS.iter().find(|(name, _)| *name == by).unwrap_or_else(|| panic!("{by} is unknown"));
    // A test that panics has caught the mutant.
    Seeded::by_story(mutant, by, move || panic::catch_unwind(test).is_err())
}

fn line(row: &Row) -> String {
    let caught: Vec<_> = row.caught().into_keys().map(|by| by.to_string()).collect();
    format!("| `{}` | {} |", row.bug, caught.join(", "))
}
