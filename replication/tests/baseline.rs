//! Ordinary conditions are no worse than the recorded baseline.

use quorate_sim::overload::{Baseline, assert_baseline};

use crate::{
    links::{Quorums, QuorumsOf},
    overload::Backups,
};

#[test]
fn the_store_keeps_its_baseline() {
    Baseline::default()
        .with_steady_load::<Quorums>()
        .with_one_node_down::<Quorums>()
        .with_restarts::<Quorums>()
        .with_partitions::<Quorums>()
        .with_light_load::<QuorumsOf<5>>()
        .with_partitions::<QuorumsOf<5>>()
        .with_light_load::<QuorumsOf<9>>()
        .with_partitions::<QuorumsOf<9>>()
        .assert("tests/baseline/store.md");
}

#[test]
fn backups_keep_their_baseline() {
    assert_baseline::<Backups>("tests/baseline/backups.md");
}
