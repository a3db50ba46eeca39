//! Ordinary conditions are no worse than the recorded baseline.

use quorate_sim::overload::assert_baseline;

use crate::{log_overload::Proposals, registers_overload::Swaps};

#[test]
fn the_log_keeps_its_baseline() {
    assert_baseline::<Proposals>("tests/baseline/log.md");
}

#[test]
fn registers_keep_their_baseline() {
    assert_baseline::<Swaps>("tests/baseline/registers.md");
}
