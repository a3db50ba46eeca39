//! Ordinary conditions are no worse than the recorded baseline.

use quorate_sim::overload::assert_baseline;

use crate::overload::Transactions;

#[test]
fn two_phase_commit_keeps_its_baseline() {
    assert_baseline::<Transactions>("tests/baseline/two-phase-commit.md");
}
