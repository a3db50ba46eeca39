//! Every mutant of `mutants.toml` is caught.
#![allow(
    dead_code,
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the tests of the host, of which only some are needed here"
)]

// Replaces the crate by a build of the same source that contains the mutants.
extern crate quorate_host_mutants as quorate_host;

#[path = "../../tests"]
mod tests {
    pub(crate) mod common;
    pub(crate) mod dialer;
    pub(crate) mod last_events;
    pub(crate) mod leftover;
    pub(crate) mod network;
    pub(crate) mod old_copies;
    pub(crate) mod peers;
    pub(crate) mod replaced;
    pub(crate) mod restored;
    pub(crate) mod secured;
    pub(crate) mod seed;
    pub(crate) mod site;
    pub(crate) mod stale_names;
    pub(crate) mod stamps;
    pub(crate) mod wal_ids;
}

use quorate_host::mutants;

use self::tests::*;

/// The tests that `mutants.toml` names.
const TESTS: &[(&str, fn())] = quorate_host::named_tests!();

#[test]
fn every_mutant_is_caught() {
    mutants::assert_caught(TESTS, &[]);
}
