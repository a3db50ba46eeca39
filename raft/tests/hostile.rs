//! A random search on real nodes, aimed at faults that need several coincidences.
//!
//! Any message can be lost, delayed, or delivered again at any later time. Disks stall, and nodes crash with
//! unsynced records, alone or all together. Each snapshot has its own bytes. A candidate gets the responses
//! to its earlier campaigns, or is set aside until the others have committed. All nodes share one perfect clock,
//! and none loses its disk. The search checks only safety.
#![expect(clippy::wildcard_enum_match_arm, reason = "the search ignores irrelevant variants")]

mod cluster;
mod network;
mod node;
mod oracle;

use std::panic::catch_unwind;

use quorate_sim::depth;

use self::{cluster::Cluster, oracle::Coverage};

#[test]
pub(crate) fn nodes_stay_safe() {
    let mut coverage = Coverage::new();
    for seed in depth::seeds(800) {
        let run = catch_unwind(|| Cluster::new(seed).run());
        for (situation, count) in run.unwrap_or_else(|_| panic!("SIM_SHIFT={seed} replays this seed first")) {
            *coverage.entry(situation).or_default() += count;
        }
    }

    let is_covered = coverage.values().all(|count| *count >= 20);
    assert!(is_covered || !depth::requires_coverage(), "a situation is too rare: {coverage:#?}");
}
