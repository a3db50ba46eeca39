//! Upgrades simulated clusters from the last release node by node, under faults. README.md describes a run.

mod cluster;
mod coverage;
mod current;
mod history;
mod messages;
mod network;
mod node;
mod recovery;
mod released;
mod settings;
mod storm;

use std::{env, ops::Range, panic};

use quorate_machine::Rng;

use crate::{
    cluster::Cluster,
    coverage::{Coverage, Mark},
    settings::{NODES, Protocol},
};

const SEEDS: Range<u64> = 0..100;

#[test]
fn raft() {
    let marks = [
        Mark::Write,
        Mark::Read,
        Mark::Snapshot,
        Mark::Change,
        Mark::Learner,
        Mark::Removal,
        Mark::Transfer,
        Mark::Rejoin,
    ];
    sweep(Protocol::Raft, &marks, messages::RAFT_KINDS);
}

#[test]
fn raft_with_fixed_voters() {
    sweep(Protocol::FixedRaft, &[Mark::Write, Mark::Read, Mark::Snapshot], &[]);
}

#[test]
fn paxos_log() {
    sweep(Protocol::Paxos, &[Mark::Write, Mark::Read, Mark::Snapshot, Mark::Change], messages::PAXOS_KINDS);
}

/// Runs all seeds. The default seeds must reach these marks and send these kinds of message, from each version to the other.
fn sweep(protocol: Protocol, marks: &[Mark], kinds: &[&'static str]) {
    let seeds = seeds();
    let mut coverage = Coverage::default();
    let mut failed = Vec::new();
    for seed in seeds.clone() {
        if let Ok(reached) = panic::catch_unwind(|| upgrade(protocol, seed)) {
            coverage.merge(reached);
        } else {
            println!("To repeat this failure, set MIXED_SEEDS={seed}..{}.", seed + 1);
            failed.push(seed);
        }
    }

    print!("{coverage}");
    assert!(failed.is_empty(), "these seeds failed: {failed:?}");
    if seeds == SEEDS {
        coverage.assert_marks(marks);
        coverage.assert_messages(kinds);
    }
}

#[expect(clippy::disallowed_methods, reason = "the caller of the test chooses the seeds")]
fn seeds() -> Range<u64> {
    let Ok(text) = env::var("MIXED_SEEDS") else { return SEEDS };
    let (start, end) = text.split_once("..").expect("MIXED_SEEDS must be a range, such as 0..1000");
    start.parse().unwrap()..end.parse().unwrap()
}

/// One run. Each storm upgrades a node, and the cluster must recover from each.
fn upgrade(protocol: Protocol, seed: u64) -> Coverage {
    let mut rng = Rng::new(seed);
    let mut outdated = NODES.to_vec();
    let mut take_node = || outdated.swap_remove(usize::try_from(rng.below(outdated.len() as u64)).unwrap());
    let order = NODES.map(|_| take_node());

    // In a third of the runs, the cluster is mixed from its first start.
    let (upgraded, outdated) = order.split_at(usize::from(seed.is_multiple_of(3)));
    let mut cluster = Cluster::new(protocol, seed, upgraded);
    recovery::check(&mut cluster);

    for &id in outdated {
        storm::run(&mut cluster, id);
        recovery::check(&mut cluster);
    }
    cluster.coverage
}
