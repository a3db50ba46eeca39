//! Ordinary conditions are no worse than the recorded baseline.

use quorate_sim::overload::{Baseline, assert_baseline};

use crate::{log_overload::Proposals, registers_overload::Swaps};

#[test]
fn the_log_keeps_its_baseline() {
    Baseline::default()
        .with_steady_load::<Proposals>()
        .with_one_node_down::<Proposals>()
        .with_restarts::<Proposals>()
        .with_partitions::<Proposals>()
        .with_snapshot::<Proposals>()
        .assert("tests/baseline/log.md");
}

#[test]
fn registers_keep_their_baseline() {
    assert_baseline::<Swaps>("tests/baseline/registers.md");
}
