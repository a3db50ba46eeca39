//! Complete searches from a settled cluster. The package's README lists their bounds.

use quorate_replication::store::Copies::{All, Majority, One};
use quorate_stateright::{Budget, Check, Scope};

use crate::{
    checks::search, commit::Databases, logs::Chore, paxos::OnPaxos, raft::OnRaft, registers::Swaps,
    store::Sessions,
};

const WRITE: Budget = Budget { writes: 1, ..Budget::NONE };
const WRITE_AND_READ: Budget = Budget { reads: 1, ..WRITE };
const WITH_A_CRASH: Budget = Budget { crashes: 1, ..WRITE_AND_READ };

// The coverage marks that the searches must reach.
const READ: &str = "a read sees a write";
const SWAP: &str = "a swap succeeds";
const COMMIT: &str = "a commit";

#[test]
pub(crate) fn raft_is_linearizable() {
    search(OnRaft::new(3, 3, &[]), Scope::PLAIN, WRITE_AND_READ, READ);
    search(OnRaft::new(2, 2, &[]), Scope::SLOW_DISK, WITH_A_CRASH, READ);
    search(
        OnRaft::new(2, 2, &[Chore::Elect]),
        Scope::PLAIN,
        Budget { chores: 1, ..WRITE_AND_READ },
        "a second leader",
    );
}

#[test]
fn large_searches_of_raft() {
    search(OnRaft::new(3, 3, &[]), Scope::PLAIN, WITH_A_CRASH, READ);
}

#[test]
pub(crate) fn the_paxos_log_is_linearizable() {
    search(OnPaxos::new(3, 3, &[]), Scope::PLAIN, WRITE_AND_READ, READ);
    search(OnPaxos::new(2, 2, &[]), Scope::SLOW_DISK, WITH_A_CRASH, READ);
}

#[test]
fn large_searches_of_the_paxos_log() {
    search(OnPaxos::new(3, 3, &[]), Scope::PLAIN, WITH_A_CRASH, READ);
}

#[test]
pub(crate) fn the_registers_are_linearizable() {
    search(Swaps::plain(2), Scope::PLAIN, Budget { reads: 2, crashes: 1, ..WRITE }, SWAP);
    search(Swaps::plain(2), Scope::DUPLICATES, Budget { writes: 2, crashes: 1, ..WRITE }, SWAP);
}

#[test]
fn large_searches_of_the_registers() {
    search(Swaps::plain(2), Scope::SLOW_DISK, Budget { writes: 2, ..WITH_A_CRASH }, SWAP);
    search(Swaps::plain(3), Scope::SLOW_DISK, Budget { crashes: 1, ..WRITE }, SWAP);
}

#[test]
pub(crate) fn the_store_is_linearizable() {
    search(Sessions::new(2, Majority, Majority), Scope::SLOW_DISK, WITH_A_CRASH, READ);
    search(Sessions::new(2, One, All), Scope::PLAIN, Budget { reads: 2, ..WRITE }, READ);
}

#[test]
fn large_searches_of_the_store() {
    search(Sessions::new(3, Majority, Majority), Scope::PLAIN, WRITE_AND_READ, READ);
}

/// The store does not promise this, so it is the control: it shows that the tester can reject a history.
#[test]
fn the_store_is_not_linearizable_with_local_reads() {
    let check = Check::new(Sessions::new(2, All, One), Budget { reads: 2, ..WRITE });
    let report = check.search(Scope::PLAIN, 100_000, |_| {});

    let failed: Vec<_> = report.failures.iter().map(|failure| failure.property).collect();
    assert_eq!(failed, ["linearizable"]);
    assert!(!report.is_complete);
}

#[test]
fn a_search_that_reaches_its_limit_is_not_complete() {
    let report = Check::new(Swaps::plain(3), WRITE_AND_READ).search(Scope::PLAIN, 10, |_| {});
    assert!(report.failures.is_empty());
    assert!(!report.is_complete);
}

#[test]
pub(crate) fn two_phase_commit_is_atomic() {
    let faults = Budget { crashes: 2, timeouts: 3, ..WRITE };
    search(Databases::plain(&[(0, "-ww")]), Scope::DUPLICATES, Budget { crashes: 1, ..WRITE }, COMMIT);
    search(Databases::plain(&[(0, "wr")]), Scope::DUPLICATES, faults, COMMIT);
    search(Databases::plain(&[(0, "-w")]), Scope::DUPLICATES, faults, COMMIT);
}

#[test]
fn large_searches_of_two_phase_commit() {
    let scope = Scope { duplicating: true, ..Scope::PLAIN };
    search(Databases::plain(&[(0, "-WW")]), scope, Budget { timeouts: 3, ..WRITE }, COMMIT);
}
