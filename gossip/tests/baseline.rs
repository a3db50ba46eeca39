//! Ordinary conditions are no worse than the recorded baseline.

use quorate_sim::overload::assert_baseline;

use crate::overload::{Broadcasts, Keys};

#[test]
fn broadcasts_keep_their_baseline() {
    assert_baseline::<Broadcasts>("tests/baseline/broadcasts.md");
}

#[test]
fn keys_keep_their_baseline() {
    assert_baseline::<Keys>("tests/baseline/keys.md");
}
