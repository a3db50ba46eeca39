//! Ordinary conditions are no worse than the recorded baseline.

use quorate_sim::overload::assert_baseline;

use crate::overload_clients::InMemory;

#[test]
fn the_replica_keeps_its_baseline() {
    assert_baseline::<InMemory>("tests/baseline/replica.md");
}
