use std::{collections::BTreeSet, time::Duration};

use quorate_machine::{Input, Lab, NodeId, Time};

use crate::{
    note::{Event, Note},
    probe::Probe,
};

const ANN: NodeId = NodeId(1);
const BOB: NodeId = NodeId(2);
const SECOND: Duration = Duration::from_secs(1);

fn lab() -> Lab<Note> {
    let mut lab = Lab::new();
    for id in [ANN, BOB] {
        lab.start(id, ()).expect("a note starts from any disk");
    }
    lab
}

fn lab_with_a_probe(seed: u64) -> Lab<Probe> {
    let mut lab = Lab::with_seed(seed);
    lab.start(ANN, true).expect("the configuration is valid");
    lab
}

fn texts(lab: &Lab<Note>, id: NodeId) -> &[&'static str] {
    &lab.node(id).expect("a running node").texts
}

#[test]
fn messages_arrive_after_their_delay() {
    let mut lab = lab();
    lab.delay(|_, _, text| SECOND * if *text == "slow" { 2 } else { 1 });
    for text in ["slow", "a", "b"] {
        lab.submit(ANN, (BOB, text));
    }
    lab.run(SECOND);
    assert_eq!((texts(&lab, BOB), lab.now()), (&["a", "b"][..], Time::ZERO + SECOND));
    lab.run(SECOND);
    assert_eq!(texts(&lab, BOB), ["a", "b", "slow"]);
}

#[test]
fn a_message_outlives_a_crash_only_if_its_receiver_is_back_in_time() {
    let mut lab = lab();
    lab.delay(|_, _, _| SECOND);
    lab.submit(ANN, (BOB, "early"));
    lab.run(SECOND / 2);
    lab.crash(BOB);
    lab.submit(ANN, (BOB, "late"));
    lab.run(SECOND / 2);
    lab.start(BOB, ()).expect("a note starts from any disk");
    lab.run(SECOND);
    assert_eq!(texts(&lab, BOB), ["late"]);
}

#[test]
fn a_crash_loses_the_events_and_commands_of_that_node_only() {
    let mut lab = lab();
    let nobody = NodeId(3);
    let unread = lab.submit(ANN, (nobody, "unread"));
    lab.submit(BOB, (nobody, "unread"));
    let delayed = lab.submit_after(SECOND * 2, ANN, (nobody, "delayed"));
    lab.submit_after(SECOND * 2, BOB, (nobody, "delayed"));
    lab.run(SECOND);

    lab.start(BOB, ()).expect("a note starts from any disk");
    lab.run(SECOND);
    assert_eq!(lab.take_events(), [(ANN, Event::Sent(unread)), (ANN, Event::Sent(delayed))]);
}

#[test]
fn a_node_is_woken_at_its_deadline_after_the_inputs_of_that_instant() {
    let mut lab = lab_with_a_probe(0);
    lab.node_mut(ANN).expect("a running node").deadline = Some(Time::ZERO + SECOND * 2);
    lab.delay(|_, _, seconds| Duration::from_secs(*seconds));

    // The probe responds to a message with the next number, which this network takes as its latency.
    for number in 0..3 {
        lab.send(ANN, ANN, number);
    }
    lab.run(Duration::ZERO);
    lab.lose(|_, _, _| true);
    lab.take_events();

    lab.run(SECOND * 3);
    let [first, second, third] = [1, 2, 3].map(|message| Input::Receive { from: ANN, message });
    assert_eq!(lab.take_events(), [(ANN, first), (ANN, second), (ANN, Input::Wake), (ANN, third)]);
}

#[test]
fn a_paused_node_misses_its_deadline_and_partial_messages() {
    let mut lab = lab_with_a_probe(0);
    lab.lose(|_, _, _| true);
    lab.delay_disk(ANN, Duration::MAX);
    lab.submit(ANN, 5);
    lab.run(Duration::ZERO);
    lab.take_events();

    lab.pause(ANN);
    lab.send_partial(BOB, ANN);
    assert!(lab.is_paused(ANN));
    assert_eq!(lab.next_event(SECOND), None, "a paused node is not woken");
    assert!(lab.lost().is_empty(), "a paused node does not respond");

    lab.resume(ANN);
    lab.send_partial(BOB, ANN);
    assert!(!lab.is_paused(ANN));
    assert_eq!(lab.next_event(SECOND), Some((ANN, Input::Wake)));
    assert_eq!(lab.lost(), [(ANN, BOB, 0)], "it responds only to the second partial message");
    assert_eq!(lab.next_event(Duration::MAX), None, "the disk hangs forever");
}

#[test]
fn no_two_starts_in_labs_with_small_seeds_get_the_same_seed() {
    let mut seeds = BTreeSet::new();
    for seed in 0..4 {
        let mut lab = lab_with_a_probe(seed);
        for _ in 0..4 {
            assert!(seeds.insert(lab.node(ANN).expect("a running node").seed));
            lab.start(ANN, true).expect("the configuration is valid");
        }
    }
}

#[test]
fn the_last_10_000_lost_messages_are_kept() {
    let mut lab = lab();
    lab.lose(|_, _, _| true);
    lab.submit(ANN, (BOB, "forgotten"));
    for _ in 0..10_000 {
        lab.submit(ANN, (BOB, "kept"));
    }
    lab.run(SECOND);
    assert!(lab.lost() == vec![(ANN, BOB, "kept"); 10_000]);
}

#[test]
fn a_slow_disk_delays_neither_messages_nor_other_disks() {
    let mut lab = lab();
    lab.send(BOB, ANN, "waits for the disk");
    lab.submit(ANN, (BOB, "in flight"));
    lab.run(Duration::ZERO);

    lab.delay_disk(BOB, Duration::MAX);
    lab.run(SECOND);
    assert_eq!(lab.disk(ANN), Some(&vec!["waits for the disk"]));
    assert_eq!(texts(&lab, BOB), ["in flight"]);
}

#[test]
fn a_recovered_disk_syncs_its_pending_records() {
    let mut lab = lab();
    lab.delay_disk(BOB, Duration::MAX);
    lab.send(ANN, BOB, "a");
    lab.send(ANN, BOB, "b");
    assert_eq!(lab.next_event(SECOND), None);
    assert_eq!(lab.disk(BOB), Some(&vec![]));
    lab.delay_disk(BOB, SECOND);
    assert_eq!(lab.next_event(SECOND), Some((BOB, Event::Noted("a"))));
    assert_eq!(lab.next_event(SECOND), Some((BOB, Event::Noted("b"))));
    assert_eq!(lab.disk(BOB), Some(&vec!["a", "b"]));
}

#[test]
fn a_sync_that_ends_during_a_pause_makes_no_later_record_durable() {
    let mut lab = lab();
    lab.delay_disk(BOB, SECOND * 2);
    lab.send(ANN, BOB, "synced after two seconds");
    lab.run(SECOND);
    lab.send(ANN, BOB, "synced after three seconds");
    lab.run(SECOND / 2);
    lab.pause(BOB);
    lab.run(SECOND);
    lab.resume(BOB);
    lab.run(SECOND / 4);
    assert_eq!(lab.take_events(), [(BOB, Event::Noted("synced after two seconds"))]);
    assert_eq!(lab.unsynced(BOB).collect::<Vec<_>>(), [&"synced after three seconds"]);
    lab.start(BOB, ()).expect("a note starts from any disk");
    assert_eq!(texts(&lab, BOB), ["synced after two seconds"]);
}

#[test]
fn a_node_starts_from_the_disk_that_it_is_given() {
    let mut lab = lab();
    lab.replace_disk(BOB, vec!["old"]);
    assert!(lab.node(BOB).is_none());
    lab.start(BOB, ()).expect("a note starts from any disk");
    assert_eq!(texts(&lab, BOB), ["old"]);
}

#[test]
fn an_address_counts_for_the_rest_of_the_step() {
    let mut lab = lab();
    let stranger = NodeId(0);
    lab.resolve(move |event| matches!(event, Event::Sent(_)).then_some((stranger, BOB)));
    lab.submit(ANN, (stranger, "hello"));
    lab.submit(ANN, (NodeId(3), "for another node"));
    lab.run(SECOND);
    assert_eq!(texts(&lab, BOB), ["hello"]);
}

#[test]
fn an_unbounded_wait_ends_when_the_lab_is_idle() {
    let mut lab = lab();
    lab.run(SECOND);
    assert_eq!((lab.next_event(Duration::MAX), lab.now()), (None, Time::ZERO + SECOND));
}

#[test]
fn a_step_with_an_end_in_the_past_does_not_move_the_clock_back() {
    let mut lab = lab();
    lab.run(SECOND * 2);
    assert_eq!(lab.next_step(Time::ZERO + SECOND), None);
    assert_eq!(lab.now(), Time::ZERO + SECOND * 2);
}

#[test]
fn another_constructor_starts_from_the_same_disk() {
    let mut lab = lab();
    lab.submit(ANN, (BOB, "a"));
    lab.run(SECOND);
    let prefixed = |mut texts: Vec<_>, seed, now| {
        texts.insert(0, "first");
        quorate_machine::Durable::recover((), texts, seed, now)
    };
    lab.start_with(BOB, prefixed).expect("a note starts from any disk");
    assert_eq!(texts(&lab, BOB), ["first", "a"]);
}

/// This only has to compile: what a node stores does not decide whether a lab is `Unpin`.
fn _a_lab_is_unpin<M: quorate_machine::Durable>(lab: Lab<M>) -> impl Unpin
where
    M::Message: Unpin,
    M::Command: Unpin,
    M::Event: Unpin,
{
    lab
}

#[test]
fn each_start_has_another_number_and_a_later_wall_clock_time() {
    let mut lab: Lab<Note> = Lab::new();
    let mut seeds = Vec::new();
    for id in [ANN, BOB, BOB] {
        let start = |texts, seed: quorate_machine::Seed, now| {
            seeds.push((seed.number(), seed.unix_nanos()));
            quorate_machine::Durable::recover((), texts, seed, now)
        };
        lab.start_with(id, start).expect("a note starts from any disk");
    }
    assert_eq!(seeds, [(1, 1), (2, 1), (3, 2)]);
}
