//! Every mutant of `mutants.toml` is caught. One of the named tests needs `/dev/full`, and exists only on
//! Linux.
#![cfg(target_os = "linux")]
#![allow(
    dead_code,
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the tests of the journal, of which only some are needed here"
)]

// Replaces the crate by a build of the same source that contains the mutants.
extern crate quorate_journal_mutants as quorate_journal;

#[path = "../../tests"]
mod tests {
    pub(crate) mod damaged_files;
    pub(crate) mod folder;
    pub(crate) mod last_events;
    pub(crate) mod power_failure;
    pub(crate) mod read_only;
    pub(crate) mod recovery;
    pub(crate) mod replaced;
    pub(crate) mod runner;
    pub(crate) mod text;
}

use quorate_journal::mutants::{self, inherit_mutant};

use self::tests::*;

/// The tests that `mutants.toml` names.
const TESTS: &[(&str, fn())] = quorate_journal::named_tests!();

#[test]
fn every_mutant_is_caught() {
    mutants::assert_caught(TESTS, &[]);
}
