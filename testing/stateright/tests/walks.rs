//! Random walks with all faults, beyond the bounds of the complete searches.

use quorate_replication::store::Copies::{All, Majority, One};
use quorate_stateright::Budget;

use crate::{
    checks::walk,
    commit::{Databases, Shape},
    logs::Chore::{ChangeMembers, Compact, Elect, NewCluster},
    paxos::OnPaxos,
    raft::OnRaft,
    registers::Swaps,
    store::Sessions,
};

const FAULTS: Budget = Budget {
    writes: 6,
    reads: 5,
    chores: 8,
    timeouts: 100,
    crashes: 4,
    lost_disks: 0,
    returned_disks: 0,
    duplicates: 10,
};
const WITH_LOST_DISKS: Budget = Budget { lost_disks: 2, ..FAULTS };

const NO_SNAPSHOT: &str = "a snapshot is restored";
const NO_REPLACEMENT: &str = "a lost WAL is replaced";

/// How many times as many walks the large searches take.
const LARGE: u32 = 10;

fn raft(scale: u32) {
    let with_returns = Budget { returned_disks: 2, ..WITH_LOST_DISKS };
    walk(OnRaft::new(3, 3, &[Elect]), FAULTS, 400, 400 * scale, &[NO_SNAPSHOT, NO_REPLACEMENT]);
    walk(OnRaft::new(3, 3, &[NewCluster]), with_returns, 500, 300 * scale, &[NO_SNAPSHOT, NO_REPLACEMENT]);
    walk(OnRaft::new(4, 3, &[Elect, Compact, ChangeMembers]), with_returns, 500, 200 * scale, &[]);
}

fn paxos_log(scale: u32) {
    let with_returns = Budget { returned_disks: 2, ..WITH_LOST_DISKS };
    walk(OnPaxos::new(3, 3, &[]), FAULTS, 400, 300 * scale, &[NO_SNAPSHOT, NO_REPLACEMENT]);
    walk(OnPaxos::new(3, 3, &[NewCluster]), with_returns, 500, 200 * scale, &[NO_SNAPSHOT, NO_REPLACEMENT]);
    walk(OnPaxos::new(4, 3, &[Compact, ChangeMembers]), with_returns, 500, 200 * scale, &[]);
}

fn registers(scale: u32) {
    walk(Swaps::varied(3), FAULTS, 200, 800 * scale, &[]);
    walk(Swaps::at_first_start(3), Budget { returned_disks: 2, ..WITH_LOST_DISKS }, 300, 200 * scale, &[]);
}

fn store(scale: u32) {
    let budget = Budget { chores: 2, ..WITH_LOST_DISKS };
    walk(Sessions::new(3, Majority, Majority), budget, 300, 400 * scale, &[]);

    // A write at `One` does not survive a lost disk.
    let budget = Budget { lost_disks: 0, ..budget };
    walk(Sessions::new(3, One, All), budget, 300, 200 * scale, &["a node recovers from a lost disk"]);
}

fn two_phase_commit(scale: u32) {
    const SHAPES: &[Shape] =
        &[(0, "-WW"), (0, "wWW"), (0, "-w-"), (1, "w--"), (1, "rWW"), (2, "Wr-"), (2, "rr-")];
    walk(Databases::plain(SHAPES), FAULTS, 150, 1_000 * scale, &[]);
    walk(Databases::varied(SHAPES), FAULTS, 150, 1_000 * scale, &[]);
}

#[test]
fn raft_is_linearizable() {
    raft(1);
}

#[test]
fn large_searches_of_raft() {
    raft(LARGE);
}

#[test]
fn the_paxos_log_is_linearizable() {
    paxos_log(1);
}

#[test]
fn large_searches_of_the_paxos_log() {
    paxos_log(LARGE);
}

#[test]
fn the_registers_are_linearizable() {
    registers(1);
}

#[test]
fn large_searches_of_the_registers() {
    registers(LARGE);
}

#[test]
fn the_store_is_linearizable() {
    store(1);
}

#[test]
fn large_searches_of_the_store() {
    store(LARGE);
}

#[test]
pub(crate) fn two_phase_commit_is_atomic() {
    two_phase_commit(1);
}

#[test]
fn large_searches_of_two_phase_commit() {
    two_phase_commit(LARGE);
}
