//! The tests catch every mutant of `mutants.toml`.
#![expect(clippy::panic, reason = "the message says why the test failed")]

// The tests below use the crate with the mutants instead of the original.
extern crate quorate_paxos_mutants as quorate_paxos;
extern crate quorate_subjects_mutants as quorate_subjects;

#[path = "../../tests/scenarios/mod.rs"]
#[allow(deprecated, reason = "`Command::ChangeVoters` must keep working")]
mod log_scenarios;

#[path = "../../tests/registers_scenarios.rs"]
mod scenarios;
#[path = "../../tests/synod.rs"]
mod synod;

use std::panic;

use quorate_paxos::mutants::{self, plant};
use quorate_sim::hunt::{Bag, Generator, Hunt, Row, Seeded};
use quorate_subjects::{
    endurance,
    paxos::{log, registers},
};

/// The tests for mutants that random clusters trigger too rarely, or that affect only performance.
const TESTS: &[(&str, fn())] = quorate_paxos::named_tests!();

const CHANGING: log::Cluster = log::Cluster { changes_voters: true };

#[test]
fn every_mutant_is_caught() {
    let rows = mutants::ALL.iter().flat_map(|(mutant, _, ways)| ways.iter().map(move |by| (*mutant, *by)));
    let bugs: Vec<_> = rows.map(|(mutant, by)| seeded(mutant, by).switched_on_by(plant)).collect();
    let hunted = Hunt { seeds: 20_000, hunts: 1, ..Hunt::default() }
        .run(
            &bugs,
            &[
                Generator::new("plans", registers::plan),
                Generator::new("log plans", log::plans::plan),
                Generator::new("plans with other voters", log::joins::plan),
                Generator::new("aimed plans", |seed| CHANGING.aimed_plan(seed)),
                Generator::new("catch-up", |seed| log::Cluster::default().catch_up_plan(seed)),
                Generator::new("endurance", endurance::plan),
            ],
        )
        .unwrap_or_else(|escaped| panic!("{escaped}"));
    println!("| mutant | caught by (times) | median seeds |\n|---|---|---|");
    hunted.rows().iter().for_each(|row| println!("{}", line(row)));
}

/// The test that must catch a mutant: random simulated clusters, or one of `TESTS`.
fn seeded(mutant: &str, by: &'static str) -> Seeded<'static> {
    match by {
        "plans" => return Seeded::in_plans(mutant, registers::Cluster).only_with(by),
        "log plans" | "catch-up" => return Seeded::in_plans(mutant, log::Cluster::default()).only_with(by),
        "plans with other voters" | "aimed plans" => return Seeded::in_plans(mutant, CHANGING).only_with(by),
        "endurance" => {
            let cluster = endurance::Cluster::<quorate_paxos::log::Log>::default();
            return Seeded::in_plans(mutant, cluster).only_with(by);
        }
        _ => {}
    }
    let (_, test) = TESTS.iter().find(|(name, _)| *name == by).unwrap_or_else(|| panic!("{by} is unknown"));
    // A test that panics has caught the mutant.
    Seeded::by_story(mutant, by, move || panic::catch_unwind(test).is_err())
}

fn line(row: &Row) -> String {
    let caught: Vec<_> = row.caught().into_iter().map(|(by, times)| format!("{by} ({times})")).collect();
    let generators =
        ["plans", "log plans", "plans with other voters", "aimed plans", "catch-up", "endurance"];
    let seeds = generators.into_iter().find_map(|name| row.bag(name).and_then(Bag::median_seeds));
    let seeds = seeds.map(|seeds| seeds.to_string());
    format!("| `{}` | {} | {} |", row.bug, caught.join(", "), seeds.unwrap_or_default())
}
