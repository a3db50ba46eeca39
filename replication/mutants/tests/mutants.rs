//! The tests catch every mutant of `mutants.toml`.
#![expect(clippy::panic, reason = "the message says why the test failed")]

// The tests below use the crate with the mutants instead of the original.
extern crate quorate_replication_mutants as quorate_replication;
extern crate quorate_subjects_mutants as quorate_subjects;

#[path = "../../tests/deletions.rs"]
mod deletions;
#[path = "../../tests/disks.rs"]
mod disks;
#[path = "../../tests/follower.rs"]
mod follower;
#[path = "../../tests/lab.rs"]
mod lab;
#[path = "../../tests/limits.rs"]
mod limits;
#[path = "../../tests/members.rs"]
mod members;
#[path = "../../tests/scenarios.rs"]
mod scenarios;
#[path = "../../tests/transfers.rs"]
mod transfers;

use std::panic;

use quorate_replication::{
    mutants::{self, plant},
    store::Copies,
};
use quorate_sim::hunt::{Generator, Hunt, Row, Seeded};
use quorate_subjects::replication::store::{Cluster, plan};

/// The tests that must catch a mutant which random clusters meet too rarely, or which only costs time.
const TESTS: &[(&str, fn())] = quorate_replication::named_tests!();

#[test]
fn every_mutant_is_caught() {
    let rows = mutants::ALL.iter().flat_map(|(mutant, _, ways)| ways.iter().map(move |by| (*mutant, *by)));
    let bugs: Vec<_> = rows.map(|(mutant, by)| seeded(mutant, by).switched_on_by(plant)).collect();
    let hunted = Hunt { seeds: 20_000, hunts: 1, ..Hunt::default() }
        .run(&bugs, &[Generator::new("plans", plan)])
        .unwrap_or_else(|escaped| panic!("{escaped}"));
    println!("| mutant | caught by |\n|---|---|");
    hunted.rows().iter().for_each(|row| println!("{}", line(row)));
}

/// The test that must catch a mutant: random simulated clusters, or one of `TESTS`.
fn seeded(mutant: &str, by: &'static str) -> Seeded<'static> {
    if by == "plans" {
        return Seeded::in_plans(mutant, Cluster { copies: Copies::Majority }).only_with(by);
    }
    let (_, test) = TESTS.iter().find(|(name, _)| *name == by).unwrap_or_else(|| panic!("{by} is unknown"));
    // A test that panics has caught the mutant.
    Seeded::by_story(mutant, by, move || panic::catch_unwind(test).is_err())
}

fn line(row: &Row) -> String {
    let caught: Vec<_> = row.caught().into_keys().map(|by| by.to_string()).collect();
    format!("| `{}` | {} |", row.bug, caught.join(", "))
}
