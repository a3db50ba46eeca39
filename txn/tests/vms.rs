//! Simulated sagas with plans built from their input, which are cancelled at any moment while nodes crash and
//! services fail.

use quorate_sim::{depth, sweep};
use quorate_subjects::txn::{trips::plan, vms::Vms};

#[test]
fn vms_are_created_or_compensated() {
    let tally = sweep(&Vms, 0..depth::scaled(1_000), plan).unwrap_or_else(|failure| panic!("{failure}"));
    println!("{tally}");
    depth::assert_marks(&tally);
}
