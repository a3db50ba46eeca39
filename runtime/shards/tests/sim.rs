//! Requests, moves and splits under all faults of the simulator. `SHARDS_SEEDS=1000..9000` runs other plans.
//!
//! A plan has one to six nodes, hashed keys or ranges, and often limits near their minimum. Clients append to lists
//! and read them, while nodes join, leave and transfer leadership. At the end, the cluster must have answered every
//! call, and be settled, unlocked and quiescent. The plans must reach each situation in `cluster/marks.rs`.

use std::ops::Range;

use quorate_sim::{
    depth::{is_full, scaled},
    sweep,
};

use crate::cluster::{Cluster, lasting, plan};

/// Divides the seeds into two halves, each with whether its nodes expect checkpoints. A single seed falls
/// into the second half, whose nodes do.
fn halves(count: u64) -> [(Range<u64>, bool); 2] {
    #[expect(clippy::disallowed_methods, reason = "it only chooses the plans")]
    let seeds = std::env::var("SHARDS_SEEDS").unwrap_or_else(|_| format!("0..{count}"));
    let (first, end) = seeds.split_once("..").unwrap();
    let first: u64 = first.parse().unwrap();
    let end: u64 = end.parse().unwrap();
    let middle = first.midpoint(end);
    [(first..middle, false), (middle..end, true)]
}

#[test]
fn calls_are_strictly_serializable_and_all_groups_quiesce() {
    for (seeds, expects_checkpoints) in halves(scaled(400)) {
        let cluster = Cluster { expects_checkpoints, has_lasting_faults: false };
        let tally = sweep(&cluster, seeds, plan).unwrap_or_else(|failure| panic!("{failure}"));
        println!("{tally}");
        if is_full() {
            assert_eq!(tally.marks.missed(), Vec::<&str>::new(), "no run has tested this");
        }
    }
}

/// A follower's log ends in a conflicting entry, and the append that replaces it cannot be sent again.
#[test]
fn a_follower_with_a_conflicting_tail_catches_up() {
    let cluster = Cluster { expects_checkpoints: true, has_lasting_faults: false };
    let plan = include_str!("corpus/conflicting-tail.plan").parse().unwrap();
    let verdict = quorate_sim::run(&cluster, &plan).verdict;
    assert!(verdict.is_passed(), "{verdict}");
}

#[test]
fn healthy_shards_serve_during_lasting_faults() {
    let mut failed = Vec::new();
    for (seeds, expects_checkpoints) in halves(if is_full() { 30 } else { 1 }) {
        let cluster = Cluster { expects_checkpoints, has_lasting_faults: true };
        for seed in seeds {
            let verdict = quorate_sim::run(&cluster, &lasting::plan(seed)).verdict;
            if !verdict.is_passed() {
                failed.push(format!("seed {seed}: {verdict}"));
            }
        }
    }
    assert!(failed.is_empty(), "{}", failed.join("\n"));
}
