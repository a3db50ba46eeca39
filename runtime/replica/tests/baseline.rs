//! Ordinary conditions are no worse than the recorded baseline.

use quorate_sim::overload::Baseline;

use crate::overload_clients::InMemory;

#[test]
fn the_replica_keeps_its_baseline() {
    Baseline::default()
        .with_steady_load::<InMemory>()
        .with_restarts::<InMemory>()
        .with_partitions::<InMemory>()
        .assert("tests/baseline/replica.md");
}
