//! Three-phase commit does what it promises, and what it must not.

use quorate_sim::{Verdict, depth, run, sweep};
use quorate_subjects::txn::three_phase::{Sites, crashes, split};

#[test]
fn survivors_of_crashes_decide_alike_and_do_not_wait() {
    let tally = sweep(&Sites, 0..depth::scaled(5_000), crashes).unwrap_or_else(|failure| panic!("{failure}"));
    println!("{tally}");
}

/// That is why nobody should use it over a network.
#[test]
fn a_partition_splits_the_transaction() {
    let report = run(&Sites, &split());
    let Verdict::Violated { invariant, why, .. } = &report.verdict else { panic!("{:?}", report.verdict) };
    assert_eq!(*invariant, "same outcome", "{why}");
}
