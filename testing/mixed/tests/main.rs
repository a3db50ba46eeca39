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

use quorate_machine::{NodeId, Rng};

use crate::{
    cluster::Cluster,
    coverage::{Coverage, Mark},
    node::Request,
    settings::{Draw, Ids, NODES, Protocol},
};

const SEEDS: Range<u64> = 0..100;

const PAXOS_MARKS: &[Mark] = &[Mark::Write, Mark::Read, Mark::Snapshot, Mark::Change, Mark::Replacement];
const RAFT_MARKS: &[Mark] = &[
    Mark::Write,
    Mark::Read,
    Mark::Snapshot,
    Mark::Change,
    Mark::Replacement,
    Mark::Learner,
    Mark::Removal,
    Mark::Transfer,
];

#[test]
fn raft() {
    sweep(Protocol::Raft, Ids::Drawn, RAFT_MARKS, messages::RAFT_KINDS);
}

#[test]
fn raft_with_the_id_zero() {
    sweep(Protocol::Raft, Ids::Zero, RAFT_MARKS, messages::RAFT_KINDS);
}

#[test]
fn raft_with_fixed_voters() {
    for ids in [Ids::Drawn, Ids::Zero] {
        sweep(Protocol::FixedRaft, ids, &[Mark::Write, Mark::Read, Mark::Snapshot, Mark::Replacement], &[]);
    }
}

#[test]
fn paxos_log() {
    sweep(Protocol::Paxos, Ids::Drawn, PAXOS_MARKS, messages::PAXOS_KINDS);
}

#[test]
fn paxos_log_with_the_id_zero() {
    sweep(Protocol::Paxos, Ids::Zero, PAXOS_MARKS, messages::PAXOS_KINDS);
}

/// Runs all seeds. The default seeds must reach these marks and send these kinds of message, from each version to the other.
fn sweep(protocol: Protocol, ids: Ids, marks: &[Mark], kinds: &[&'static str]) {
    let coverage = run_all(|seed| upgrade(protocol, ids, seed));
    if seeds() == SEEDS {
        coverage.assert_marks(marks);
        coverage.assert_messages(kinds);
    }
}

fn run_all(run: impl Fn(u64) -> Coverage + panic::RefUnwindSafe) -> Coverage {
    let mut coverage = Coverage::default();
    let mut failed = Vec::new();
    for seed in seeds() {
        if let Ok(reached) = panic::catch_unwind(|| run(seed)) {
            coverage.merge(reached);
        } else {
            println!("To repeat this failure, set MIXED_SEEDS={seed}..{}.", seed + 1);
            failed.push(seed);
        }
    }

    print!("{coverage}");
    assert!(failed.is_empty(), "these seeds failed: {failed:?}");
    coverage
}

#[expect(clippy::disallowed_methods, reason = "the caller of the test chooses the seeds")]
fn seeds() -> Range<u64> {
    let Ok(text) = env::var("MIXED_SEEDS") else { return SEEDS };
    let (start, end) = text.split_once("..").expect("MIXED_SEEDS must be a range, such as 0..1000");
    start.parse().unwrap()..end.parse().unwrap()
}

fn draw_order(seed: u64) -> [NodeId; 5] {
    let mut rng = Rng::new(seed);
    let mut outdated = NODES.to_vec();
    NODES.map(|_| outdated.swap_remove(usize::try_from(rng.below(outdated.len() as u64)).unwrap()))
}

/// One run. Each storm upgrades a node, and the cluster must recover from each.
fn upgrade(protocol: Protocol, ids: Ids, seed: u64) -> Coverage {
    let order = draw_order(seed);
    let mut cluster = Cluster::new(protocol, ids, seed);

    // In a third of the runs, the cluster is mixed from its creation and its first election.
    let (upgraded, outdated) = order.split_at(usize::from(seed.is_multiple_of(3)));
    for &id in upgraded {
        cluster.upgrade(id);
    }
    if ids == Ids::Drawn {
        cluster.lab.submit(NODES[0], Request::NewCluster);
    }
    recovery::check(&mut cluster);

    // The first storm is excluded, so that both versions run when the disk is lost.
    let replace_before = cluster.rng.pick(&outdated[1..]);
    for &id in outdated {
        if id == replace_before {
            recovery::replace_a_voter(&mut cluster);
        }
        storm::run(&mut cluster, id);
        recovery::check(&mut cluster);
    }
    cluster.coverage
}
