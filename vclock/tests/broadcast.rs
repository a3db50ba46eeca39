//! The broadcast state machine, in simulated groups under every fault of the fault model.

mod full;
mod group;
mod invariants;
mod overload;
mod rules;
mod script;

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
fn full_stores_empty_when_members_meet() {
    reached(full::full_stores_empty_when_members_meet());
}

#[test]
fn messages_without_their_causes_block_no_member() {
    reached(full::messages_without_their_causes_block_no_member());
}

#[test]
fn the_largest_message_is_repaired() {
    reached(full::the_largest_message_is_repaired());
}

#[test]
fn changes_of_members_do_not_fill_the_store() {
    reached(full::changes_of_members_do_not_fill_the_store());
}

#[test]
fn first_messages_fit_into_full_clocks() {
    reached(full::first_messages_fit_into_full_clocks());
}

use crate::reached;
