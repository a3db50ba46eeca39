//! Simulated sagas with plans built from their input, which are cancelled at any moment while nodes crash and
//! services fail.

use quorate_sim::{depth, replay_corpus, sweep};
use quorate_subjects::txn::{trips::plan, vms::Vms};

#[test]
fn the_corpus_passes() {
    let corpus = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/corpus/vms");
    let tally = replay_corpus(&Vms, corpus).unwrap_or_else(|error| panic!("{error}"));
    assert!(tally.plans > 0, "the corpus is missing");
}

#[test]
fn vms_are_created_or_compensated() {
    let tally = sweep(&Vms, 0..depth::scaled(1_000), plan).unwrap_or_else(|failure| panic!("{failure}"));
    println!("{tally}");
    depth::assert_marks(&tally);
}
