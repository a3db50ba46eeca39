//! Ordinary conditions are no worse than the recorded baseline.

use quorate_sim::overload::Baseline;

use super::overload::Causal;

#[test]
fn causal_broadcast_keeps_its_baseline() {
    Baseline::default()
        .with_steady_load::<Causal>()
        .with_one_node_down::<Causal>()
        .with_restarts::<Causal>()
        .with_partitions::<Causal>()
        .assert("tests/baseline/broadcast.md");
}
