//! The tests catch every mutant of `mutants.toml`.
#![allow(dead_code, reason = "only some of the tests' helpers are needed here")]

// The clusters and scenarios below use the crate with the mutants instead of the original.
extern crate quorate_raft_mutants as quorate_raft;
extern crate quorate_subjects_mutants as quorate_subjects;

#[path = "../../../testing/mutants/hunt.rs"]
mod hunt;

#[path = "../../../testing/subjects/tests/logs/large_commands.rs"]
mod large_commands;
#[path = "../../../testing/subjects/tests/logs/links.rs"]
mod links;

#[path = "../../tests"]
mod tests {
    pub(crate) mod backups;
    pub(crate) mod cluster_version;
    pub(crate) mod departures;
    pub(crate) mod disk;
    pub(crate) mod first_start;
    pub(crate) mod groups;
    pub(crate) mod hostile;
    pub(crate) mod images;
    pub(crate) mod limits;
    pub(crate) mod liveness;
    pub(crate) mod node;
    pub(crate) mod overload;
    pub(crate) mod protocol;
    pub(crate) mod reordered;
    pub(crate) mod repair;
    pub(crate) mod replacing;
    pub(crate) mod wrong_paths;
}

#[path = "../../tests/paper"]
mod paper {
    pub(crate) mod admission;
    pub(crate) mod catch_up;
    pub(crate) mod changes;
    pub(crate) mod early;
    pub(crate) mod joining;
    pub(crate) mod lab;
    pub(crate) mod leases;
    pub(crate) mod long_replay;
    pub(crate) mod ranges;
    pub(crate) mod reads;
    pub(crate) mod restored;
    pub(crate) mod scenarios;
    pub(crate) mod stored;
    pub(crate) mod transfer;
    pub(crate) mod wals;
}

use std::{env, fs};

use quorate_raft::{
    RaftNode,
    mutants::{self, plant},
};
use quorate_sim::{Plan, explore::explore, hunt::Seeded, laws, run, shrink};
use quorate_subjects::{
    endurance,
    raft::{Cluster, members, plans, wals as lost_disks},
};

use self::{paper::*, tests::*};

/// Scenarios for mutants that need a rare coincidence, or that affect only performance.
const SCENARIOS: &[(&str, fn())] = quorate_raft::named_tests!();

/// How many plans with aimed faults the full tier runs.
const AIMED_SEEDS: u64 = 1_200;

const SIMULATIONS: &[hunt::Simulation] = &[
    ("plans", 1_500, plans::plan, |mutant| Seeded::in_plans(mutant, Cluster)),
    ("changes", 1_000, members::plan, |mutant| Seeded::in_plans(mutant, members::Cluster)),
    ("leases", 500, members::lease_plan, |mutant| Seeded::in_plans(mutant, members::Cluster)),
    ("aimed", AIMED_SEEDS, aimed_plan, |mutant| Seeded::in_plans(mutant, members::Cluster)),
    (
        "catch-up",
        400,
        |seed| members::Cluster.catch_up_plan(seed),
        |mutant| Seeded::in_plans(mutant, members::Cluster),
    ),
    (
        "outages",
        400,
        |seed| members::Cluster.outage_plan(seed),
        |mutant| Seeded::in_plans(mutant, members::Cluster),
    ),
    ("lost disks", 600, lost_disks::plan, |mutant| Seeded::in_plans(mutant, lost_disks::Cluster)),
    ("endurance", 60, endurance::plan, |mutant| {
        Seeded::in_plans(mutant, endurance::Cluster::<RaftNode>::default())
    }),
    // Property tests have their own seeds, and ignore the fault schedules.
    ("deterministic", 0, plans::plan, |mutant| {
        Seeded::by_law(mutant, Cluster, "deterministic", laws::deterministic)
    }),
    ("total_on_garbage", 0, plans::plan, |mutant| {
        Seeded::by_law(mutant, Cluster, "total_on_garbage", laws::total_on_garbage)
    }),
];

fn aimed_plan(seed: u64) -> Plan {
    members::Cluster.aimed_plan(seed)
}

#[test]
fn every_mutant_is_caught() {
    hunt::assert_caught(SCENARIOS, SIMULATIONS);
}

/// The quick tier runs too few random plans to find these faults, so it replays one for each. A change to
/// Raft's timing can make such a plan miss its fault. With `CORPUS_RECORD=1`, this test replaces it.
#[test]
fn the_corpus_catches_its_mutants() {
    let corpus = [
        ("OldProposalsBlockNew", "late-outcome", "leaders answer promptly"),
        ("RestartExemptsUncommitted", "overfull-log", "the uncommitted log is bounded"),
        ("FloodsRemovedNode", "flooded-node", "idle traffic"),
        ("LeaderWaitsForItself", "endless-change", "membership changes end"),
    ];
    for (mutant, file, invariant) in corpus {
        plant(mutant);
        let verdict = |plan: &Plan| run(&members::Cluster, plan).verdict;
        let is_caught = |plan: &Plan| verdict(plan).invariant() == Some(invariant);
        let path = format!("../tests/corpus/members/{file}.plan");
        if fs::read_to_string(&path).is_ok_and(|text| text.parse().is_ok_and(|plan| is_caught(&plan))) {
            continue;
        }

        assert!(env::var_os("CORPUS_RECORD").is_some(), "{path} misses {mutant}: run .ci/regenerate");
        let plan = (0..10 * AIMED_SEEDS).map(aimed_plan).find(is_caught);
        let plan = plan.unwrap_or_else(|| panic!("`{invariant}` does not catch {mutant}"));
        let plan = shrink(&members::Cluster, &plan, &verdict(&plan), 1_000).plan;
        fs::write(path, plan.to_string()).expect("the plan can be written");
    }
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
