//! Every mutant of `mutants.toml` is caught. One of the named tests needs `/dev/full`, and exists only on
//! Linux.
#![cfg(target_os = "linux")]
#![allow(
    dead_code,
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::panic,
    clippy::std_instead_of_alloc,
    clippy::std_instead_of_core,
    clippy::unwrap_used,
    reason = "the tests of the journal, of which only some are needed here"
)]

// Replaces the crate by a build of the same source that contains the mutants.
extern crate quorate_journal_mutants as quorate_journal;

#[path = "../../tests/folder.rs"]
mod folder;
#[path = "../../tests/power_failure.rs"]
mod power_failure;
#[path = "../../tests/read_only.rs"]
mod read_only;
#[path = "../../tests/runner.rs"]
mod runner;

use quorate_journal::mutants::{self, inherit_mutant};

/// The tests that `mutants.toml` names.
const TESTS: &[(&str, fn())] = quorate_journal::named_tests!();

#[test]
fn every_mutant_is_caught() {
    mutants::assert_caught(TESTS, &[]);
}
