//! Simulated groups, with all faults of the fault model.
//!
//! No simulation or search of this crate draws malformed pages or empty addresses.

use quorate_sim::{depth, sweep};
use quorate_subjects::gossip::{Group, plan};

#[test]
fn groups_agree_on_their_live_members() {
    let tally = sweep(&Group, 0..depth::scaled(2_000), plan).unwrap_or_else(|failure| panic!("{failure}"));
    println!("{tally}");
    depth::assert_marks(&tally);
}
