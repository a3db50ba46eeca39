//! Ordinary conditions are no worse than the recorded baseline.

use quorate_sim::overload::assert_baseline;

use crate::{links::Quorums, overload::Backups};

#[test]
fn the_store_keeps_its_baseline() {
    assert_baseline::<Quorums>("tests/baseline/store.md");
}

#[test]
fn backups_keep_their_baseline() {
    assert_baseline::<Backups>("tests/baseline/backups.md");
}
