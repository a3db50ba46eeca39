//! Every mutant of `mutants.toml` is caught.
#![allow(
    dead_code,
    clippy::disallowed_types,
    clippy::needless_pass_by_value,
    clippy::panic,
    clippy::unwrap_used,
    clippy::wildcard_enum_match_arm,
    reason = "the tests of the store, of which only some are needed here"
)]

// Replaces the crate by a build of the same source that contains the mutants.
extern crate quorate_kv_mutants as quorate_kv;

#[path = "../../tests"]
mod tests {
    pub(crate) mod clock;
    pub(crate) mod disk;
    pub(crate) mod lab;
    pub(crate) mod locks;
    pub(crate) mod memory_limit;
    pub(crate) mod peers;
    pub(crate) mod replies;
    pub(crate) mod rescue;
    pub(crate) mod server;
    pub(crate) mod session;
    pub(crate) mod store;
    pub(crate) mod transactions;
    pub(crate) mod watch;
}

use quorate_kv::mutants;

use self::tests::*;

/// The tests that `mutants.toml` names.
const TESTS: &[(&str, fn())] = quorate_kv::named_tests!();

const NEEDS_ROOT: &str = "disk::a_node_with_a_full_disk_reads_and_deletes_and_can_be_started";

#[test]
fn every_mutant_is_caught() {
    mutants::assert_caught_by(TESTS, &[], |test| test != NEEDS_ROOT);
}

#[test]
#[ignore = "needs root, to mount a small file system"]
fn the_mutants_of_a_full_disk_are_caught() {
    assert!(TESTS.iter().any(|(test, _)| *test == NEEDS_ROOT));
    mutants::assert_caught_by(TESTS, &[], |test| test == NEEDS_ROOT);
}
