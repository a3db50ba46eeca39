//! Heartbeats without a stamp show that a peer is alive, but do not change the schedule that `Chen` expects.

use std::time::Duration;

use quorate_machine::Rng;
use quorate_phi_detector::{
    Lab, NodeId, Stamp, Threshold,
    model::Chen,
    monitor::{Command, Config, Duty, Event, Monitor},
};

const SECOND: Duration = Duration::from_secs(1);
const WATCHER: NodeId = NodeId(1);
const PEER: NodeId = NodeId(2);
const WATCH: Command = Command::Watch { peer: PEER, duty: Duty::Listen };

type Pair = Lab<Monitor<Chen>>;

/// The model promises to detect a crash within 1.5 s.
fn config(id: NodeId) -> Config<Chen> {
    let model = Chen::new(100, SECOND, SECOND / 2).expect("usable");
    let levels = vec![Threshold::new(1.0).expect("usable")];
    Config::new(id, model, levels)
}

fn start(lab: &mut Pair, id: NodeId) {
    lab.start(id, config(id)).expect("usable");

    let command = if id == WATCHER { WATCH } else { Command::Watch { peer: WATCHER, duty: Duty::Send } };
    lab.submit(id, command);
}

fn pair() -> Pair {
    let mut lab = Lab::new();
    start(&mut lab, WATCHER);
    start(&mut lab, PEER);
    lab.run(100 * SECOND + SECOND / 3);
    lab
}

fn submit_extras(lab: &mut Pair, count: u32, every: Duration) {
    for _ in 0..count {
        lab.submit(WATCHER, Command::Heartbeat { peer: PEER, stamp: None });
        lab.run(every);
    }
}

fn has_suspected(lab: &mut Pair) -> bool {
    lab.take_events().iter().any(|(_, event)| matches!(event, Event::Reached { .. }))
}

fn assert_that_a_crash_is_detected(mut lab: Pair) {
    assert!(!has_suspected(&mut lab), "the live peer was suspected");
    lab.crash(PEER);
    lab.run(SECOND * 16 / 10);
    assert!(has_suspected(&mut lab), "the crash was not detected in time");
}

#[test]
pub(crate) fn a_crash_is_detected_in_time() {
    for per_second in [1, 10] {
        let mut lab = pair();
        submit_extras(&mut lab, 100 * per_second, SECOND / per_second);
        assert_that_a_crash_is_detected(lab);
    }
}

#[test]
pub(crate) fn they_prevent_a_suspicion_while_numbered_heartbeats_are_lost() {
    let mut lab = pair();
    lab.lose(|_, _, _| true);
    submit_extras(&mut lab, 200, SECOND / 2);
    lab.lose(|_, _, _| false);
    lab.run(200 * SECOND);
    assert!(!has_suspected(&mut lab));
}

#[test]
pub(crate) fn a_crash_is_detected_in_time_after_lost_heartbeats() {
    let mut lab = pair();
    lab.lose(|_, _, _| true);
    submit_extras(&mut lab, 24, SECOND / 2);
    lab.lose(|_, _, _| false);
    lab.run(SECOND * 9 / 10);
    assert_that_a_crash_is_detected(lab);
}

#[test]
pub(crate) fn those_before_the_first_numbered_heartbeat_are_not_learned() {
    let mut lab = Lab::new();
    start(&mut lab, WATCHER);
    submit_extras(&mut lab, 50, SECOND / 10);
    start(&mut lab, PEER);
    lab.run(10 * SECOND);
    assert_that_a_crash_is_detected(lab);
}

#[test]
fn a_crash_is_detected_in_time_after_a_restart_of_the_peer() {
    let mut lab = pair();
    submit_extras(&mut lab, 10, SECOND / 10);
    start(&mut lab, PEER);
    submit_extras(&mut lab, 100, SECOND / 10);
    assert_that_a_crash_is_detected(lab);
}

#[test]
pub(crate) fn a_peer_that_is_watched_again_starts_afresh() {
    let mut lab = pair();
    submit_extras(&mut lab, 10, SECOND / 10);
    lab.submit(WATCHER, Command::Forget { peer: PEER });
    lab.run(5 * SECOND);

    // At first, no numbered heartbeat arrives.
    lab.lose(|_, _, _| true);
    lab.submit(WATCHER, WATCH);
    submit_extras(&mut lab, 5, SECOND);
    lab.lose(|_, _, _| false);
    submit_extras(&mut lab, 10, SECOND);
    assert_that_a_crash_is_detected(lab);
}

/// A model that started again at each of them would treat the delay of one heartbeat as the usual one.
#[test]
pub(crate) fn rare_ones_cause_no_suspicion_under_jitter() {
    let mut lab = pair();
    let mut rng = Rng::new(1);
    lab.delay(move |_, _, _| Duration::from_millis(rng.below(750)));
    lab.run(200 * SECOND);
    lab.take_events();

    submit_extras(&mut lab, 1_000, SECOND * 71 / 10);
    assert!(!has_suspected(&mut lab));
}

#[test]
pub(crate) fn an_outage_that_one_of_them_ends_is_not_learned() {
    let mut lab = Lab::new();
    lab.start(WATCHER, Config { unlearned: Some(0), ..config(WATCHER) }).expect("usable");
    lab.submit(WATCHER, WATCH);
    start(&mut lab, PEER);
    lab.run(100 * SECOND + SECOND / 3);

    lab.pause(PEER);
    lab.run(5 * SECOND);
    assert!(has_suspected(&mut lab));

    submit_extras(&mut lab, 1, SECOND / 100);
    lab.resume(PEER);
    lab.run(100 * SECOND);
    assert_eq!(lab.node(WATCHER).expect("it runs").counts().unlearned, 1);
    assert_that_a_crash_is_detected(lab);
}

/// The numbered heartbeat comes out of a queue, after the monitor has checked the peer.
#[test]
pub(crate) fn an_overdue_heartbeat_keeps_the_deadline_of_an_extra_one() {
    let mut lab = pair();
    lab.crash(PEER);
    lab.run(3 * SECOND);
    submit_extras(&mut lab, 1, SECOND * 145 / 100);

    let monitor = lab.node(WATCHER).expect("it runs");
    let due = monitor.due(PEER);
    let mut stamp = monitor.status(PEER).and_then(|status| status.stamp).expect("a numbered heartbeat");
    stamp.sequence += 1;

    lab.submit(WATCHER, Command::Heartbeat { peer: PEER, stamp: Some(stamp) });
    lab.run(SECOND / 100);
    assert_eq!(lab.node(WATCHER).expect("it runs").due(PEER), due);
}

/// The first heartbeat is ten seconds late. When it leaves the window at 6.2 s, the numbered deadline moves before the
/// extra one, which is at 6.25 s.
fn falling_back_to_an_extra_one() -> Pair {
    let mut lab: Pair = Lab::new();
    let model = Chen::new(3, SECOND, SECOND / 2).expect("usable");
    lab.start(WATCHER, Config { model, ..config(WATCHER) }).expect("usable");
    lab.submit(WATCHER, WATCH);

    let heartbeats =
        [(1_000, Some(1)), (2_000, Some(12)), (3_000, Some(13)), (4_750, None), (6_200, Some(14))];
    for (millis, sequence) in heartbeats {
        let stamp = sequence.map(|sequence| Stamp { generation: 1, sequence });
        lab.submit_after(Duration::from_millis(millis), WATCHER, Command::Heartbeat { peer: PEER, stamp });
    }
    lab
}

/// A pause until 6.2 s has missed no timer, so the monitor cannot distinguish it from idle time.
#[test]
fn a_deadline_that_falls_back_to_an_extra_one_leaves_time_to_read_a_backlog() {
    let mut lab = falling_back_to_an_extra_one();
    lab.submit_after(Duration::from_millis(6_260), WATCHER, Command::Heartbeat { peer: PEER, stamp: None });

    lab.run(7 * SECOND);
    assert!(!has_suspected(&mut lab));
}

#[test]
fn a_deadline_that_falls_back_to_an_extra_one_is_at_most_a_quarter_of_the_margin_late() {
    let mut lab = falling_back_to_an_extra_one();
    let extra_deadline = Duration::from_millis(6_250);
    let margin = SECOND / 2;
    lab.run(extra_deadline + margin / 4);
    assert!(has_suspected(&mut lab));
}
