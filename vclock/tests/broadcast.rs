//! The broadcast state machine, in simulated groups under every fault of the fault model.

mod baseline;
mod contacts;
mod full;
mod group;
mod invariants;
mod overload;
mod printing;
mod rules;
mod script;
mod succession;

use group::Group;
use quorate_sim::{depth, replay_corpus, sweep};

quorate_sim::machine_laws!(@scaled broadcast, Group);

/// Fault schedules that are kept as regression tests.
#[test]
fn the_corpus_passes() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/corpus");
    let tally = replay_corpus(&Group, folder).unwrap_or_else(|error| panic!("{error}"));
    assert!(tally.plans > 0, "the corpus is there");
    println!("{tally}");
}

#[test]
fn a_group_delivers_everything_in_causal_order() {
    let tally =
        sweep(&Group, 0..depth::scaled(2_000), group::plan).unwrap_or_else(|failure| panic!("{failure}"));
    println!("{tally}");
    depth::assert_marks(&tally);
}
