//! Every mutant of `mutants.toml` is caught.
#![allow(
    dead_code,
    clippy::print_stdout,
    reason = "a test says what it reached, and takes what it needs of the checks"
)]

// Replaces the crate by a build of the same source that contains the mutants.
extern crate quorate_hashring_mutants as quorate_hashring;

#[path = "../../tests/replicas/bounds.rs"]
mod bounds;
#[path = "../../tests/collect.rs"]
mod collect;
#[path = "../../tests/ring/dialects.rs"]
mod dialects;
#[path = "../../tests/golden/files.rs"]
mod files;
#[path = "../../tests/replicas/given.rs"]
mod given;
#[path = "../../tests/golden/hashes.rs"]
mod hashes;
#[path = "../../tests/partitions/loads.rs"]
mod loads;
#[path = "../../tests/map.rs"]
mod map;
#[path = "../../tests/ring/model.rs"]
mod model;
#[path = "../../tests/partitions/plans.rs"]
mod plans;
#[path = "../../tests/partitions/range_model.rs"]
mod range_model;
#[path = "../../tests/partitions/ranges.rs"]
mod ranges;
#[path = "../../tests/partitions/rebalancing.rs"]
mod rebalancing;
#[path = "../../tests/golden/serial.rs"]
mod serial;
#[path = "../../tests/ring/shares.rs"]
mod shares;
#[path = "../../tests/partitions/slots.rs"]
mod slots;
#[path = "../../tests/replicas/spreading.rs"]
mod spreading;
#[path = "../../tests/partitions/stored.rs"]
mod stored;
#[path = "../../tests/partitions/tables.rs"]
mod tables;
#[path = "../../tests/ring/tokens.rs"]
mod tokens;
#[path = "../../tests/partitions/waves.rs"]
mod waves;

#[path = "../../tests/keyed"]
mod keyed {
    pub(crate) mod anchor;
    pub(crate) mod compared;
    pub(crate) mod jump;
    pub(crate) mod kinds;
    pub(crate) mod laws;
    pub(crate) mod stored;
    pub(crate) mod ties;
}

#[path = "../../tests/statistics"]
mod statistics {
    pub(crate) mod chance;
    pub(crate) mod keys;
    pub(crate) mod preferred;
    pub(crate) mod shares;
}

use quorate_hashring::mutants::{self, Check};

/// The tests that `mutants.toml` names.
const TESTS: &[(&str, Check)] = quorate_hashring::named_tests!();

#[test]
fn every_mutant_is_caught() {
    mutants::assert_caught(TESTS, &[]);
}
