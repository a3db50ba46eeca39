//! Three-phase commit survives crashes, but not partitions.

use quorate_sim::{Verdict, depth, run, sweep};
use quorate_subjects::txn::three_phase::{Sites, crashes, split};

#[test]
fn survivors_of_crashes_decide_alike_and_do_not_wait() {
    let tally = sweep(&Sites, 0..depth::scaled(5_000), crashes).unwrap_or_else(|failure| panic!("{failure}"));
    println!("{tally}");
}

/// This is why it must not be used over a real network.
#[test]
fn a_partition_splits_the_transaction() {
    let report = run(&Sites, &split());
    let Verdict::Violated { invariant, why, .. } = &report.verdict else { panic!("{:?}", report.verdict) };
    assert_eq!(*invariant, "same outcome", "{why}");
}
