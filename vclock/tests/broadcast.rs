//! The broadcast state machine, in simulated groups under every fault of the fault model.
//!
//! No simulation or search draws a peer's second incarnation. The checks of progress and cost omit a node that a
//! removed node has split from its group, which `broadcast/split.rs` describes.

mod baseline;
mod contacts;
mod full;
mod group;
mod invariants;
mod limits;
mod model;
mod one_node;
mod overload;
mod peers;
mod printing;
mod removal;
mod requests;
mod rules;
mod script;
mod split;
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

#[test]
fn a_blocked_group_removes_its_dead_member() {
    let tally =
        sweep(&Group, 0..depth::scaled(200), removal::plan).unwrap_or_else(|failure| panic!("{failure}"));
    println!("{tally}");

    let missed = tally.marks.missed();
    for mark in ["a window was used up", "a store was full", "a full store took the next message"] {
        assert!(!depth::requires_coverage() || !missed.contains(&mark), "no run reached the mark: {mark}");
    }
}
