//! Random searches on real nodes that check what the guide promises. The reference model of `quorate-subjects`
//! checks each step of each process, and the oracle what only a view of the whole group can show.
#![expect(clippy::wildcard_enum_match_arm, reason = "the searches ignore irrelevant variants")]

mod cluster;
mod lasting_faults;
mod mass_join;
mod network;
mod one_node;
mod oracle;
mod reader;
mod small_group;

use std::{collections::BTreeSet, panic::catch_unwind};

use quorate_sim::depth;

/// The rare situations that a run has reached.
type Marks = BTreeSet<&'static str>;

fn search(seeds: u64, run: fn(u64) -> Marks, required: &[&str]) {
    let mut reached = Vec::new();
    for seed in depth::seeds(seeds) {
        let marks = catch_unwind(|| run(seed));
        assert!(marks.is_ok(), "seed {seed} fails; `SIM_SHIFT={seed}` makes it the first one");
        reached.extend(marks.unwrap_or_default());
    }

    for mark in required {
        let runs = reached.iter().filter(|other| *other == mark).count();
        assert!(runs >= 5 || !depth::requires_coverage(), "only {runs} runs reach this: {mark}");
    }
}

#[test]
pub(crate) fn small_groups_keep_the_invariants() {
    search(300, small_group::run, &[oracle::READS_AHEAD, oracle::RESYNCS, oracle::BACKLOG]);
}

#[test]
pub(crate) fn small_groups_serve_during_lasting_faults() {
    search(200, lasting_faults::run, lasting_faults::MARKS);
}

#[test]
pub(crate) fn broadcasts_reach_all_members_during_a_mass_join() {
    search(21, mass_join::run, &[mass_join::RELAY_LAGS, oracle::BACKLOG]);
}

#[test]
pub(crate) fn one_node_matches_the_model_whatever_its_peers_do() {
    search(1_200, one_node::run, one_node::MARKS);
}

#[test]
pub(crate) fn one_node_enforces_its_limits_and_regains_its_capacity() {
    search(500, one_node::edge_cases::run, one_node::edge_cases::MARKS);
}

#[test]
pub(crate) fn one_node_reports_and_serves_the_keys_of_a_publisher() {
    search(2_000, reader::run, reader::MARKS);
}

/// In this run, a departed node verifies a candidate, which takes its row. Then its response arrives again.
#[test]
fn the_model_applies_a_duplicate_response_only_once() {
    let marks = one_node::run(1_798_785_539_000_546);
    assert!(marks.contains(one_node::DEPARTED_VERIFIER), "the run does not reach that case");
}

/// In this run, one step begins a probe and declares its target dead. The full table forgets that node, and admits it
/// again before the probe fails.
#[test]
fn the_model_counts_a_ping_in_the_step_that_declares_its_target_dead() {
    let marks = one_node::run(1_798_808_189_000_592);
    assert!(marks.contains(one_node::READMITTED_TARGET), "the run does not reach that case");
}
