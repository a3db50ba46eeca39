//! Every mutant of `mutants.toml` is caught.
#![allow(dead_code, reason = "only some of the tests' helpers are needed here")]

// Replaces the crate by a build of the same source that contains the mutants.
extern crate quorate_hashring_mutants as quorate_hashring;

#[path = "../../tests/replicas/bounds.rs"]
mod bounds;
#[path = "../../tests/collect.rs"]
mod collect;
#[path = "../../tests/golden/files.rs"]
mod files;
#[path = "../../tests/replicas/given.rs"]
mod given;
#[path = "../../tests/golden/hashes.rs"]
mod hashes;
#[path = "../../tests/map.rs"]
mod map;
#[path = "../../tests/golden/serial.rs"]
mod serial;
#[path = "../../tests/replicas/spreading.rs"]
mod spreading;

#[path = "../../tests/keyed"]
mod keyed {
    pub(crate) mod anchor;
    pub(crate) mod jump;
    pub(crate) mod kinds;
    pub(crate) mod laws;
    pub(crate) mod mod_n;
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

#[path = "../../tests/partitions"]
mod partitions {
    pub(crate) mod executor;
    pub(crate) mod failover;
    pub(crate) mod loads;
    pub(crate) mod plans;
    pub(crate) mod range_model;
    pub(crate) mod range_progress;
    pub(crate) mod ranges;
    pub(crate) mod rebalancing;
    pub(crate) mod slots;
    pub(crate) mod sources;
    pub(crate) mod stored;
    pub(crate) mod tables;
    pub(crate) mod waves;
}

#[path = "../../tests/ring"]
mod ring {
    pub(crate) mod dialects;
    pub(crate) mod model;
    pub(crate) mod shares;
    pub(crate) mod tokens;
}

use quorate_hashring::mutants;

use self::{partitions::*, ring::*};

/// The tests that `mutants.toml` names.
const TESTS: &[(&str, fn())] = quorate_hashring::named_tests!();

#[test]
fn every_mutant_is_caught() {
    mutants::assert_caught(TESTS, &[]);
}
