//! The monitor, by itself and in simulated clusters under every fault of the fault model.
#![allow(clippy::panic, clippy::print_stdout, reason = "a test says what it reached, and fails loudly")]

mod cluster;
mod invariants;
mod poller;
mod rounds;
mod rules;
mod script;
mod timer_queue_model;

use cluster::Cluster;
use quorate_sim::{depth, replay_corpus, sweep};

quorate_sim::machine_laws!(@scaled monitor, Cluster::default());

/// Fault schedules that once found a bug.
#[test]
fn the_corpus_passes() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/corpus");
    let tally = replay_corpus(&Cluster::default(), folder).unwrap_or_else(|error| panic!("{error}"));
    assert!(tally.plans > 0, "the corpus is there");
    println!("{tally}");
}

#[test]
fn clusters_watch_each_other() {
    let tally = sweep(&Cluster::default(), 0..depth::scaled(400), cluster::plan)
        .unwrap_or_else(|failure| panic!("{failure}"));
    println!("{tally}");
    depth::assert_marks(&tally);
}

#[test]
fn healthy_clusters_have_no_suspicions() {
    let cluster = Cluster::well();
    let tally =
        sweep(&cluster, 0..depth::scaled(60), cluster::well).unwrap_or_else(|failure| panic!("{failure}"));
    println!("{tally}");
}

fn report(check: fn() -> Result<String, String>) {
    println!("{}", check().expect("it holds"));
}

#[test]
fn the_timer_queue_is_an_ordered_set() {
    report(timer_queue_model::the_timer_queue_is_an_ordered_set);
}

#[test]
fn moves_are_bounded() {
    report(timer_queue_model::moves_are_bounded);
}

#[test]
fn a_poller_sees_the_same() {
    report(poller::a_poller_sees_the_same);
}

#[test]
fn late_wakes_report_in_order() {
    report(poller::late_wakes_report_in_order);
}

#[test]
fn heartbeats_are_a_beat_apart() {
    report(rounds::heartbeats_are_a_beat_apart);
}

#[test]
fn missed_rounds_are_left_out() {
    report(rounds::missed_rounds_are_left_out);
}

#[test]
fn no_heartbeat_before_its_generation_is_durable() {
    report(rounds::no_heartbeat_before_its_generation_is_durable);
}

#[test]
fn a_pause_is_no_longer_than_the_run() {
    report(rules::a_pause_is_no_longer_than_the_run);
}

#[test]
fn a_reused_entry_is_cleared() {
    report(rules::a_reused_entry_is_cleared);
}

#[test]
fn a_local_pause_causes_no_suspicion() {
    report(rules::a_local_pause_causes_no_suspicion);
}

#[test]
fn any_sign_of_life_counts() {
    report(rules::any_sign_of_life_counts);
}

#[test]
fn generations_only_increase() {
    report(rules::generations_only_increase);
}

#[test]
fn a_slower_peer_is_trusted_again() {
    report(rules::a_slower_peer_is_trusted_again);
}

#[test]
fn overdue_heartbeats_do_not_end_a_suspicion() {
    report(rules::overdue_heartbeats_do_not_end_a_suspicion);
}

#[test]
fn no_wake_is_spurious() {
    report(rules::no_wake_is_spurious);
}

#[test]
fn debug_shows_no_samples() {
    use core::time::Duration;

    use quorate_machine::{Lab, NodeId};
    use quorate_phi_detector::{
        Detector, Threshold,
        memory::Window,
        model::Normal,
        monitor::{Command, Config, Duty, Monitor},
    };

    let (ms, node) = (Duration::from_millis, NodeId(0));
    let model = Normal::new(Window::new(1_000, ms(10_000)).unwrap(), ms(50), ms(1_000)).unwrap();
    let mut lab: Lab<Monitor<_>> = Lab::new();
    lab.start(node, Config::new(node, model, vec![Threshold::new(8.0).unwrap()])).unwrap();
    for peer in (1..=100).map(NodeId) {
        lab.submit(node, Command::Watch { peer, duty: Duty::Both });
    }
    lab.run(ms(1));
    for text in [format!("{:?}", lab.node(node).unwrap()), format!("{:?}", Detector::new(model))] {
        assert!(text.len() < 1_500, "{} bytes: {text:.300}", text.len());
    }
}
