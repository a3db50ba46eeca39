//! Ordinary conditions are no worse than the recorded baseline.

use quorate_sim::overload::assert_baseline;

use super::overload::Causal;

#[test]
fn causal_broadcast_keeps_its_baseline() {
    assert_baseline::<Causal>("tests/baseline/broadcast.md");
}
