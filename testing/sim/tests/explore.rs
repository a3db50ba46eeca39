//! Model checking: the correct register satisfies its invariants in every interleaving of small clusters, and
//! bugs are shown by shortest traces.
#![expect(clippy::panic, reason = "a test says why it failed")]

use quorate_sim::{
    depth,
    explore::{Coverage, Exploration, Scope, explore},
};
use quorate_subjects::toy::{Toy, broken::Bug};

fn scope(text: &str) -> Scope {
    text.parse().unwrap_or_else(|error| panic!("{text}: {error}"))
}

fn explored(bug: Option<Bug>, text: &str) -> Exploration {
    explore(&Toy { bug }, &scope(text))
}

/// The size of a complete search: states, transitions, depth, node states.
type Size = (u64, u64, u32, u64);

const COMPLETE_SEARCHES: [(&str, Size); 6] = [
    ("nodes 1, commands 3, wakes 0, crashes 1", (72, 89, 8, 22)),
    ("nodes 3, commands 1, wakes 2, crashes 1", (2_045, 6_597, 20, 17)),
    ("nodes 3, commands 2, wakes 2, crashes 1", (70_273, 328_325, 27, 49)),
    ("nodes 3, commands 2, wakes 2, crashes 1, delays 0", (57_624, 191_266, 29, 41)),
    ("nodes 3, commands 1, wakes 1, crashes 2, duplicates 1", (10_761, 47_711, 21, 17)),
    ("nodes 5, commands 1, wakes 0, crashes 1, delays 1", (20_109, 62_165, 24, 58)),
];

#[test]
fn the_register_keeps_its_invariants_in_every_interleaving() {
    let searches = if depth::is_full() { &COMPLETE_SEARCHES[..] } else { &COMPLETE_SEARCHES[..2] };
    for &(text, size) in searches {
        let report = explored(None, text).proven().unwrap_or_else(|report| panic!("{report}"));
        println!("{report}");
        assert_eq!((report.states, report.transitions, report.depth, report.node_states), size, "{text}");
    }
}

/// One node, one command, one crash, counted by hand. Before the crash: idle, writing, written. After it: the
/// same three again; back with nothing; back with a version that was never reported, before and after
/// reporting it; and the same two with a version that had been reported.
#[test]
fn the_states_of_a_single_node_match_a_manual_count() {
    let report = explored(None, "nodes 1, commands 1, wakes 0, crashes 1");
    assert_eq!((report.states, report.transitions, report.closed), (3 + 8, 10, true), "{report}");
    let Coverage { crashes_losing_nothing, crashes_losing_records, .. } = report.coverage;
    assert_eq!(
        (crashes_losing_nothing, crashes_losing_records),
        (3, 1),
        "a crash is tried for each prefix of the unsynced records"
    );
}

/// The scope that shows each bug, the broken invariant, the number of actions, and the number of states
/// visited.
const COUNTEREXAMPLES: [(Bug, &str, &str, u32, u64); 12] = [
    (Bug::SendsBeforeDurable, "nodes 3, commands 2, wakes 1, crashes 1", "written is kept", 7, 764),
    (Bug::SpeaksBeforeDurable, "nodes 3, commands 1, wakes 0, crashes 0", "written is kept", 4, 12),
    // With three nodes, the writer and one other node are a majority anyway.
    (Bug::CountsTwice, "nodes 5, commands 1, wakes 0, crashes 0", "written is kept", 6, 22),
    (Bug::WritesReset, "nodes 1, commands 4, wakes 0, crashes 0", "checkpoint equals the fold", 7, 26),
    (Bug::WritesNonsense, "nodes 3, commands 1, wakes 0, crashes 0", "every record folds", 1, 1),
    (Bug::ForgetsImage, "nodes 3, commands 1, wakes 0, crashes 1", "recovery equals the fold", 2, 6),
    (Bug::RefusesImage, "nodes 3, commands 1, wakes 0, crashes 1", "every image recovers", 2, 6),
    (Bug::CheckpointsHalf, "nodes 3, commands 1, wakes 0, crashes 0", "checkpoint equals the fold", 1, 1),
    (Bug::Spins, "nodes 3, commands 1, wakes 0, crashes 0", "deadline moves", 3, 4),
    (Bug::AnswersTwice, "nodes 3, commands 1, wakes 0, crashes 0", "one answer per command", 1, 2),
    (Bug::Panics, "nodes 2, commands 7, wakes 0, crashes 0, delays 0", "no panic", 40, 677),
    (Bug::WritesToItself, "nodes 3, commands 1, wakes 0, crashes 0", "no message to itself", 1, 1),
];

#[test]
fn every_bug_that_a_trace_can_show_is_found() {
    for (bug, text, invariant, actions, states) in
        COUNTEREXAMPLES.into_iter().filter(|(.., states)| depth::is_full() || *states < 500)
    {
        let report = explored(Some(bug), text);
        let Some(found) = &report.counterexample else { panic!("{bug:?} survives {report}") };
        println!("{bug:?}: {} after {actions} actions, {states} states", found.breach);

        let actual = (found.breach.invariant, found.actions, report.states);
        assert_eq!(actual, (invariant, actions, states), "{bug:?}: {report}");
        assert!(
            !report.closed && report.depth == actions - 1,
            "{bug:?}: all shorter traces were searched: {report}"
        );

        let correct = explored(None, text);
        assert!(correct.closed, "the same scope must pass without the bug: {correct}");
    }
}

#[test]
fn a_counterexample_is_a_readable_trace() {
    let report = explored(Some(Bug::SpeaksBeforeDurable), "nodes 3, commands 1, wakes 0, crashes 0");
    let text = report.to_string();
    for part in [
        "scope: nodes 3, commands 1, wakes 0, crashes 0, drops 0, duplicates 0, delays any, seed 0, states 1000000",
        "broken: 12 states",
        "written is kept: Version { number: 1, value: 100 } is on 0 of 3 disks, after 4 actions",
        "n1 submit 1 100  -> persist 1 Version { number: 1, value: 100 }",
        "n1 <- n2 Stored { number: 1 }  -> emit Written",
    ] {
        assert!(text.contains(part), "{part} is missing from\n{text}");
    }
}

#[test]
fn a_search_that_reaches_its_state_limit_is_reported_as_capped() {
    let report = explored(None, "nodes 3, commands 2, wakes 2, crashes 1, states 1000");
    assert_eq!((report.closed, report.states, report.counterexample.is_some()), (false, 1_000, false));
    assert!(report.to_string().contains("capped: 1000 states"), "{report}");
    assert!(report.proven().is_err());
}

#[test]
fn exploration_is_deterministic() {
    let commands = if depth::is_full() { 2 } else { 1 };
    let text = &format!("nodes 3, commands {commands}, wakes 1, crashes 1");
    for bug in [None, Some(Bug::SendsBeforeDurable)] {
        let twice = [(); 2].map(|()| explored(bug, text));
        assert_eq!(twice[0], twice[1]);
    }
}

#[test]
fn a_message_that_is_dropped_or_copied_reaches_no_other_state_of_a_node() {
    let base = "nodes 3, commands 1, wakes 1, crashes 1";
    let plain = explored(None, base);
    let dropping = explored(None, &format!("{base}, drops 2"));
    assert!(dropping.coverage.dropped > 0 && dropping.states > plain.states, "{dropping}");
    assert_eq!(
        dropping.node_states, plain.node_states,
        "a message that stays in flight is equivalent to a lost one"
    );
    assert!(explored(None, &format!("{base}, duplicates 1")).coverage.duplicated > 0);
}

#[test]
fn a_bug_that_needs_a_slow_sync_is_found_only_with_delays() {
    let bug = Some(Bug::SpeaksBeforeDurable);
    let base = "nodes 3, commands 1, wakes 0, crashes 0";
    let without_delays = explored(bug, &format!("{base}, delays 0"));
    assert!(
        without_delays.closed && without_delays.coverage.delayed == 0,
        "without delays, every record is durable before the next step: {without_delays}"
    );

    let slow = explored(bug, &format!("{base}, delays 1"));
    let found = slow.counterexample.as_ref().map(|found| (found.breach.invariant, found.actions));
    assert_eq!(found, Some(("written is kept", 6)), "{slow}");
    assert!(slow.to_string().contains("! n2 is slow to sync"), "{slow}");
}

#[test]
fn an_invalid_scope_is_rejected_with_the_reason() {
    let error = |text: &str| text.parse::<Scope>().map_err(|error| error.to_string()).err();
    let message = |text: &str| Some(text.to_owned());
    assert_eq!(error("nodes"), message("expected a name and a number, as in `nodes 3`, found `nodes`"));
    assert_eq!(error("nodes 3, nodes 4"), message("`nodes` is given twice"));
    assert_eq!(error("nodes 0"), message("`nodes` must be a number from 1 to 64, not `0`"));
    assert_eq!(error("nodes 65"), message("`nodes` must be a number from 1 to 64, not `65`"));
    assert_eq!(error("crashes -1"), message("`crashes` must be a number from 0 to 255, not `-1`"));
    assert_eq!(error("delays some"), message("`delays` must be a number from 0 to 255 or `any`, not `some`"));
    assert_eq!(error("states 0"), message("`states` must be a number from 1 to 4294967295, not `0`"));
    assert!(
        error("wishes 3")
            .is_some_and(|error| error.starts_with("unknown setting `wishes`; expected one of nodes"))
    );
    assert_eq!("".parse(), Ok(Scope::default()));

    let all = "nodes 2, commands 3, wakes 4, crashes 5, drops 6, duplicates 7, delays 8, seed 9, states 10";
    assert_eq!(scope(all).to_string(), all);
}
