//! Ordinary conditions are no worse than the recorded baseline.

use quorate_sim::overload::Baseline;

use crate::overload::Proposals;

#[test]
fn raft_keeps_its_baseline() {
    Baseline::default()
        .with_steady_load::<Proposals>()
        .with_one_node_down::<Proposals>()
        .with_restarts::<Proposals>()
        .with_partitions::<Proposals>()
        .with_snapshot::<Proposals>()
        .assert("tests/baseline/raft.md");
}
