//! Ordinary conditions are no worse than the recorded baseline.

use quorate_sim::overload::assert_baseline;

use crate::overload::Proposals;

#[test]
fn raft_keeps_its_baseline() {
    assert_baseline::<Proposals>("tests/baseline/raft.md");
}
