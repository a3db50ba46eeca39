//! Stateright finds written mutants of each protocol. They are those of the crates' own `mutants.toml`.

// The clients and searches below use the crates with the mutants instead of the originals.
extern crate quorate_paxos_mutants as quorate_paxos;
extern crate quorate_raft_mutants as quorate_raft;
extern crate quorate_replication_mutants as quorate_replication;
extern crate quorate_txn_mutants as quorate_txn;

#[path = "../../tests"]
mod tests {
    pub(crate) mod checks;
    pub(crate) mod commit;
    pub(crate) mod logs;
    pub(crate) mod paxos;
    pub(crate) mod paxos_wals;
    pub(crate) mod prepared;
    pub(crate) mod raft;
    pub(crate) mod registers;
    pub(crate) mod searches;
    pub(crate) mod store;
    pub(crate) mod walks;
}

use std::panic::catch_unwind;

use self::tests::*;

/// Returns a function that switches on this thread's mutant on Stateright's thread.
fn inherit_mutant() -> impl Fn() + Send + Sync {
    let paxos = quorate_paxos::mutants::inherit_mutant();
    let raft = quorate_raft::mutants::inherit_mutant();
    let replication = quorate_replication::mutants::inherit_mutant();
    let txn = quorate_txn::mutants::inherit_mutant();

    move || {
        paxos();
        raft();
        replication();
        txn();
    }
}

/// Asserts that a test finds a violation of this property. A failure of its script does not count.
#[track_caller]
fn assert_finds(test: fn(), property: &str) {
    let panic = catch_unwind(test).expect_err("the mutant survives");
    let message = panic.downcast_ref::<String>().map_or("", String::as_str);
    assert!(message.starts_with(&format!("`{property}` fails")), "the test fails for another reason");
}

#[test]
fn a_raft_read_that_does_not_wait_for_its_index_is_found() {
    quorate_raft::mutants::plant("ReadsOnResponse");
    assert_finds(searches::raft_is_linearizable, "linearizable");
}

#[test]
fn a_read_on_a_deposed_leader_is_found() {
    quorate_raft::mutants::plant("ReadsUnconfirmed");
    assert_finds(prepared::raft_is_linearizable_with_a_deposed_leader, "linearizable");
}

#[test]
fn the_commit_of_figure_8_is_found() {
    quorate_raft::mutants::plant("CommitsOlderTerm");
    assert_finds(prepared::raft_is_safe_after_figure_8, "agreement");
}

#[test]
fn a_new_wal_with_the_id_of_the_lost_one_is_found() {
    quorate_raft::mutants::plant("WalIdIgnoresTime");
    assert_finds(prepared::raft_is_safe_after_a_lost_disk, "linearizable");
}

#[test]
fn a_paxos_read_without_a_quorum_is_found() {
    quorate_paxos::mutants::plant("LogReadsAskOne");
    assert_finds(searches::the_paxos_log_is_linearizable, "linearizable");
}

#[test]
fn a_register_read_that_shares_an_old_result_is_found() {
    quorate_paxos::mutants::plant("ReadsShareOldAnswers");
    assert_finds(searches::the_registers_are_linearizable, "linearizable");
}

#[test]
fn a_store_read_that_does_not_fetch_what_it_lacks_is_found() {
    quorate_replication::mutants::plant("ReadsCountWhatIsMissing");
    assert_finds(searches::the_store_is_linearizable, "linearizable");
}

#[test]
fn an_early_purge_is_found() {
    quorate_replication::mutants::plant("PurgeCompletesReads");
    assert_finds(prepared::the_store_is_linearizable_while_it_purges, "linearizable");
}

#[test]
fn a_vote_before_its_sync_is_found() {
    quorate_txn::mutants::plant("VotesBeforeDurable");
    assert_finds(searches::two_phase_commit_is_atomic, "unanimous");
}

#[test]
fn a_vote_before_its_sync_is_found_in_walks() {
    quorate_txn::mutants::plant("VotesBeforeDurable");
    assert_finds(walks::two_phase_commit_is_atomic, "unanimous");
}
