//! Every mutant of `mutants.toml` is caught.
#![allow(
    dead_code,
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::panic,
    clippy::std_instead_of_alloc,
    clippy::std_instead_of_core,
    clippy::unnecessary_wraps,
    clippy::unwrap_used,
    reason = "the tests of the host, of which only some are needed here"
)]

// Replaces the crate by a build of the same source that contains the mutants.
extern crate quorate_host_mutants as quorate_host;

#[path = "../../tests/common.rs"]
mod common;
#[path = "../../tests/dialer.rs"]
mod dialer;
#[path = "../../tests/network.rs"]
mod network;
#[path = "../../tests/replaced.rs"]
mod replaced;
#[path = "../../tests/restored.rs"]
mod restored;
#[path = "../../tests/secured.rs"]
mod secured;

use quorate_host::mutants;

/// The tests that `mutants.toml` names.
const TESTS: &[(&str, fn())] = quorate_host::named_tests!();

#[test]
fn every_mutant_is_caught() {
    mutants::assert_caught(TESTS, &[]);
}
