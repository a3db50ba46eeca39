//! Stateright explores the real nodes of five protocols. Each protocol has a module with its clients and
//! properties. The tests are in `searches`, `prepared`, `paxos_wals` and `walks`.
#![allow(clippy::unwrap_used, clippy::panic, reason = "helpers of tests fail loudly")]
#![allow(clippy::print_stdout, reason = "a search prints its number of states")]
#![allow(clippy::wildcard_enum_match_arm, reason = "the clients ignore most events")]

mod checks;
mod commit;
mod logs;
mod paxos;
mod paxos_wals;
mod prepared;
mod raft;
mod registers;
mod searches;
mod store;
mod walks;

/// This program has no mutant to switch on. `../mutants` runs the same modules with one.
fn inherit_mutant() -> impl Fn() + Send + Sync {
    || {}
}
