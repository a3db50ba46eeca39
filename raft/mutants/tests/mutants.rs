//! The tests catch every mutant of `mutants.toml`.
#![expect(clippy::panic, reason = "the message says why the test failed")]

// The clusters and scenarios below use the crate with the mutants instead of the original.
extern crate quorate_raft_mutants as quorate_raft;

#[path = "../../tests/paper/catch_up.rs"]
mod catch_up;
#[path = "../../tests/paper/changes.rs"]
mod changes;
#[path = "../../tests/disk.rs"]
mod disk;
#[path = "../../tests/images.rs"]
mod images;
#[path = "../../tests/paper/lab.rs"]
mod lab;
#[path = "../../tests/limits.rs"]
mod limits;
#[path = "../../tests/liveness.rs"]
mod liveness;
#[path = "../../tests/node.rs"]
mod node;
#[path = "../../tests/reordered.rs"]
mod reordered;
#[path = "../../tests/paper/scenarios.rs"]
mod scenarios;
#[path = "../../tests/paper/transfer.rs"]
mod transfer;

use std::{fs, panic};

use quorate_raft::mutants::{self, plant};
use quorate_sim::{
    Plan,
    explore::explore,
    hunt::{Bag, Generator, Hunt, Row, Seeded},
    laws, run, shrink,
};
use quorate_subjects_mutants::{
    endurance,
    raft::{Cluster, members, plans},
};

/// Returns whether the nodes behaved correctly.
type Scenario = fn() -> bool;

/// Scenarios for mutants that need a rare coincidence, or that affect only performance.
const SCENARIOS: &[(&str, Scenario)] = quorate_raft::named_tests!();

/// How many plans with aimed faults the full tier runs.
const AIMED_SEEDS: u64 = 1_200;
/// How many plans with nodes that catch up it runs.
const CATCH_UP_SEEDS: u64 = 400;

fn aimed_plan(seed: u64) -> Plan {
    members::Cluster.aimed_plan(seed)
}

#[test]
fn every_scenario_passes_without_a_mutant() {
    for (name, scenario) in SCENARIOS {
        assert!(scenario(), "{name}");
    }
}

#[test]
fn every_mutant_is_caught() {
    let rows = mutants::ALL.iter().flat_map(|(mutant, _, ways)| ways.iter().map(move |by| (*mutant, *by)));
    let generators = [
        ("plans", plans::plan as fn(u64) -> Plan),
        ("changes", members::plan),
        ("aimed", aimed_plan),
        ("catch-up", |seed| members::Cluster.catch_up_plan(seed)),
        ("leases", members::lease_plan),
        ("endurance", endurance::plan),
    ];
    // Property tests and scenarios need no fault schedules, so they run with the first generator.
    let generator_of = |by: &str| generators.iter().position(|(name, _)| *name == by).unwrap_or(0);
    println!("| mutant | caught by (times) | first seed | median seeds | ms |\n|---|---|---|---|---|");
    for (nth, (_, generate)) in generators.into_iter().enumerate() {
        let rows = rows.clone().filter(|(_, by)| generator_of(by) == nth);
        let bugs: Vec<_> = rows.map(|(mutant, by)| seeded(mutant, by).switched_on_by(plant)).collect();
        let hunted = Hunt { seeds: 20_000, hunts: 1, ..Hunt::default() }
            .run(&bugs, &[Generator::new("plans", generate)])
            .unwrap_or_else(|escaped| panic!("{escaped}"));
        hunted.rows().iter().for_each(|row| println!("{}", line(row)));
    }
}

/// The quick tier runs too few random plans to find these faults, so it replays one for each. A change to
/// Raft's timing can make such a plan miss its fault. This test then prints a replacement.
#[test]
fn the_corpus_catches_its_mutants() {
    let corpus = [
        ("OldProposalsBlockNew", "late-outcome", "leaders answer promptly"),
        ("RestartExemptsUncommitted", "overfull-log", "the uncommitted log is bounded"),
        ("FloodsRemovedNode", "flooded-node", "idle traffic"),
        ("LeaderWaitsForItself", "endless-change", "membership changes end"),
    ];
    let outdated = corpus.into_iter().filter_map(|(mutant, file, invariant)| {
        plant(mutant);
        let verdict = |plan: &Plan| run(&members::Cluster, plan).verdict;
        let is_caught = |plan: &Plan| verdict(plan).invariant() == Some(invariant);
        let path = format!("../tests/corpus/members/{file}.plan");
        if fs::read_to_string(&path).is_ok_and(|text| text.parse().is_ok_and(|plan| is_caught(&plan))) {
            return None;
        }
        let plan = (0..10 * AIMED_SEEDS).map(aimed_plan).find(is_caught);
        let plan = plan.unwrap_or_else(|| panic!("`{invariant}` does not catch {mutant}"));
        let plan = shrink(&members::Cluster, &plan, &verdict(&plan), 1_000).plan;
        Some(format!("{path} does not catch {mutant}. Replace it with:\n{plan}"))
    });
    let outdated: Vec<_> = outdated.collect();
    assert!(outdated.is_empty(), "{}", outdated.join("\n"));
}

/// The test that must catch a mutant: random simulated clusters, a property test, or a scenario.
fn seeded(mutant: &str, by: &'static str) -> Seeded<'static> {
    match by {
        "plans" => Seeded::in_plans(mutant, Cluster),
        "changes" | "leases" => Seeded::in_plans(mutant, members::Cluster),
        "aimed" => Seeded::in_plans(mutant, members::Cluster).within(AIMED_SEEDS),
        "catch-up" => Seeded::in_plans(mutant, members::Cluster).within(CATCH_UP_SEEDS),
        "endurance" => Seeded::in_plans(mutant, endurance::Cluster::<quorate_raft::Raft>::default()),
        "deterministic" => Seeded::by_law(mutant, Cluster, by, laws::deterministic),
        "total_on_garbage" => Seeded::by_law(mutant, Cluster, by, laws::total_on_garbage),
        _ => {
            let (_, scenario) =
                SCENARIOS.iter().find(|(name, _)| *name == by).unwrap_or_else(|| panic!("{by} is unknown"));
            // A scenario that panics has caught the mutant.
            Seeded::by_story(mutant, by, move || !panic::catch_unwind(scenario).unwrap_or(false))
        }
    }
}

/// One line of the printed table.
fn line(row: &Row) -> String {
    let caught: Vec<_> = row.caught().into_iter().map(|(by, times)| format!("{by} ({times})")).collect();
    let plans = row.bag("plans");
    let shown = |number: Option<String>| number.unwrap_or_default();
    let first = shown(plans.and_then(|bag| Some((bag.seeds.first()? - 1).to_string())));
    let seeds = shown(plans.and_then(Bag::median_seeds).map(|seeds| seeds.to_string()));
    let millis = shown(plans.and_then(Bag::median_took).map(|took| took.as_millis().to_string()));
    format!("| `{}` | {} | {first} | {seeds} | {millis} |", row.bug, caught.join(", "))
}

/// Exhaustive exploration finds some mutants, each by a shortest counterexample of a known length.
#[test]
fn exploration_finds_the_shortest_counterexample() {
    let prompt = "nodes 3, commands 0, wakes 1, crashes 1, delays 0";
    let slow = "nodes 3, commands 0, wakes 1, crashes 0, delays 1";
    let found = [
        // The checkpoint has the vote, but the WAL does not.
        ("VoteNotPersisted", prompt, "checkpoint equals the fold", 5),
        ("VoteBeforeDurable", prompt, "one leader per term", 10),
        ("VoteBeforeDurable", slow, "one leader per term", 7),
        ("AckBeforeDurable", prompt, "committed forever", 15),
        ("AckBeforeDurable", slow, "committed forever", 13),
        ("LeaderCountsItselfEarly", slow, "committed forever", 15),
    ];
    for (mutant, text, invariant, actions) in found {
        plant(mutant);
        let report = explore(&Cluster, &text.parse().unwrap_or_else(|error| panic!("{text}: {error}")));
        println!("{mutant}: {report}");
        let found = report.counterexample.as_ref().map(|found| (found.breach.invariant, found.actions));
        assert_eq!(found, Some((invariant, actions)), "{mutant}: {report}");
    }
}
