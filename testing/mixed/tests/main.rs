//! Upgrades simulated clusters from the last release node by node, under faults. README.md describes a run.

mod cluster;
mod coverage;
mod current;
mod history;
mod messages;
mod network;
mod node;
mod paxos_wal_ids;
mod recovery;
mod released;
mod settings;
mod storm;
mod wal_ids;

use std::{env, ops::Range, panic};

use quorate_machine::{NodeId, Rng};

use crate::{
    cluster::Cluster,
    coverage::{Coverage, Mark},
    node::Membership,
    settings::{Draw, NODES, Protocol},
    storm::Changes,
};

const SEEDS: Range<u64> = 0..100;

#[test]
fn raft() {
    let marks =
        [Mark::Write, Mark::Read, Mark::Snapshot, Mark::Change, Mark::Learner, Mark::Removal, Mark::Transfer];
    sweep(Protocol::Raft, &marks, messages::RAFT_KINDS);
}

#[test]
fn raft_with_additions_during_the_upgrade() {
    let coverage = run_all(|seed| upgrade_carelessly(Protocol::Raft, seed));
    if seeds() == SEEDS {
        coverage.assert_unreadable(wal_ids::PLACES);
    }
}

#[test]
fn raft_with_fixed_voters() {
    sweep(Protocol::FixedRaft, &[Mark::Write, Mark::Read, Mark::Snapshot], &[]);
}

#[test]
fn paxos_log() {
    sweep(Protocol::Paxos, &[Mark::Write, Mark::Read, Mark::Snapshot, Mark::Change], messages::PAXOS_KINDS);
}

#[test]
fn paxos_log_with_additions_during_the_upgrade() {
    let coverage = run_all(|seed| upgrade_carelessly(Protocol::Paxos, seed));
    if seeds() == SEEDS {
        coverage.assert_unreadable(paxos_wal_ids::PLACES);
    }
}

/// Runs all seeds. The default seeds must reach these marks and send these kinds of message, from each version to the other.
fn sweep(protocol: Protocol, marks: &[Mark], kinds: &[&'static str]) {
    let coverage = run_all(|seed| upgrade(protocol, seed));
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

fn draw_changes(cluster: &mut Cluster) -> Changes {
    let changes_members = cluster.settings.protocol != Protocol::FixedRaft && cluster.rng.percent(60);
    if changes_members { Changes::Any } else { Changes::None }
}

/// One run. Each storm upgrades a node, and the cluster must recover from each.
fn upgrade(protocol: Protocol, seed: u64) -> Coverage {
    let order = draw_order(seed);
    let mut cluster = Cluster::new(protocol, seed);

    // In a third of the runs, the cluster is mixed from its first election.
    let (upgraded, outdated) = order.split_at(usize::from(seed.is_multiple_of(3)));
    for &id in upgraded {
        cluster.may_add = false;
        cluster.upgrade(id);
    }
    recovery::check(&mut cluster);

    cluster.may_add = false;
    for &id in outdated {
        let changes = draw_changes(&mut cluster);
        storm::run(&mut cluster, id, changes);
        recovery::check(&mut cluster);
    }

    cluster.may_add = true;
    replace_a_voter(&mut cluster);
    cluster.coverage
}

/// After the upgrade, a voter loses its disk. The cluster with its new WAL must then recover from a further storm.
fn replace_a_voter(cluster: &mut Cluster) {
    let voters = cluster.status(cluster.leaders()[0]).unwrap().voters;
    let lost = cluster.rng.pick(&voters);
    cluster.wipe(lost);
    recovery::replace(cluster, lost);

    let changes = draw_changes(cluster);
    storm::run(cluster, lost, changes);
    recovery::check(cluster);
}

/// A run whose operator adds nodes and replaces a lost disk in the middle of the upgrade. The cluster may stall until
/// the upgrade ends, but all checks of safety apply.
fn upgrade_carelessly(protocol: Protocol, seed: u64) -> Coverage {
    let mut cluster = Cluster::new(protocol, seed);
    recovery::check(&mut cluster);

    let order = draw_order(seed);
    let lost = cluster.rng.pick(&order[..4]);
    for id in order {
        storm::run(&mut cluster, id, Changes::OnlyAdditions);
        recovery::heal(&mut cluster);
        if id == lost {
            cluster.wipe(lost);
            for to in [Membership::Absent, Membership::Voter] {
                recovery::repeat_change(&mut cluster, lost, to);
            }
        }
    }

    recovery::replace(&mut cluster, lost);
    recovery::check(&mut cluster);
    cluster.coverage
}
