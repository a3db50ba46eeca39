//! Every mistake of `mutants.toml` is caught.

// The same source with its mistakes takes the place of the crate, also in the modules below.
extern crate quorate_shards_mutants as quorate_shards;

#[path = "../../../../testing/mutants/hunt.rs"]
mod hunt;

#[path = "../../tests"]
mod tests {
    pub(crate) mod backup;
    pub(crate) mod bank;
    pub(crate) mod cluster;
    pub(crate) mod cluster_version;
    pub(crate) mod damaged;
    pub(crate) mod encoding;
    pub(crate) mod founding;
    pub(crate) mod lab;
    pub(crate) mod nodes;
    pub(crate) mod overload;
    pub(crate) mod pacing;
    pub(crate) mod races;
    pub(crate) mod transactions;
    pub(crate) mod unstorable;
}

use cluster::{Cluster, lasting, plan};
use quorate_shards::mutants;
use quorate_sim::hunt::Seeded;

use self::tests::*;

/// The tests that `mutants.toml` names.
const RACES: &[(&str, fn())] = quorate_shards::named_tests!();

const BRIEF: Cluster = Cluster { expects_checkpoints: false, has_lasting_faults: false };
const LASTING: Cluster = Cluster { expects_checkpoints: false, has_lasting_faults: true };

const SIMULATIONS: &[hunt::Simulation] = &[
    ("plans", 2_000, plan, |mutant| Seeded::in_plans(mutant, BRIEF)),
    ("lasting", 100, lasting::plan, |mutant| Seeded::in_plans(mutant, LASTING)),
];

#[test]
fn every_mutant_is_caught() {
    hunt::assert_caught(RACES, SIMULATIONS);
}
