//! When a runner claims the replicated log, and what survives a takeover.

pub(crate) mod cluster;

use std::{collections::BTreeSet, time::Duration};

use quorate_machine::{Seed, Time};
use quorate_txn::saga::{
    Report,
    executor::Command,
    replicated::{Log, Request, SagaState, Settings, Standing},
};

use self::cluster::{HOUR, LEADER, LIMITS, Node, TIMEOUT, ask, script, start};
use super::failover::encoding::{restore, snapshot};

/// A log with one open saga, and its owner, whose call has not ended.
fn running() -> (Log, Node) {
    let mut log = Log::default();
    let mut owner = Node::new(1, LEADER, &["order"]);
    ask(&mut log, start("order", "a"));
    owner.run(&mut log, Time::ZERO);
    assert_eq!(owner.calls.len(), 1);
    (log, owner)
}

/// Gives each node a turn whenever one has a deadline, until `end`. Returns how many entries each has written.
fn run_until<const N: usize>(log: &mut Log, nodes: &mut [&mut Node; N], from: Time, end: Time) -> [usize; N] {
    let mut written = [0; N];
    let mut now = from;
    while now <= end {
        for nth in (0..N).chain(0..N) {
            written[nth] += nodes[nth].run(log, now);
        }
        now = nodes.iter().filter_map(|node| node.runner.deadline()).min().unwrap_or(Time::MAX);
    }
    written
}

#[test]
pub(crate) fn nothing_is_written_at_rest() {
    let mut log = Log::default();
    let mut leader = Node::new(1, LEADER, &["order"]);
    assert_eq!(leader.run(&mut log, Time::ZERO), 0);
    assert!(log.is_unused());

    ask(&mut log, start("order", "a"));
    assert!(!log.is_unused());
    leader.finish(&mut log, Time::ZERO);
    assert!(!log.is_unused());

    let mut successor = Node::new(2, Standing::Leader { term: 2 }, &["order"]);
    let written = run_until(&mut log, &mut [&mut leader, &mut successor], Time::ZERO, Time::ZERO + HOUR);
    assert_eq!(written, [0, 0]);
    assert_eq!([leader.runner.deadline(), successor.runner.deadline()], [None, None]);
}

#[test]
pub(crate) fn an_owner_that_only_waits_for_a_call_keeps_the_log() {
    let (mut log, mut owner) = running();
    let mut follower = Node::new(2, Standing::Follower, &["order"]);

    let written =
        run_until(&mut log, &mut [&mut follower, &mut owner], Time::ZERO, Time::ZERO + TIMEOUT * 10);
    assert_eq!(written, [0, 30]);
    assert!(owner.runner.is_owner());
}

#[test]
pub(crate) fn a_follower_takes_over_from_an_unresponsive_owner() {
    let (mut log, mut owner) = running();
    let mut follower = Node::new(2, Standing::Follower, &["order"]);
    assert_eq!(follower.run(&mut log, Time::ZERO), 0);
    assert_eq!(follower.run(&mut log, Time::ZERO + TIMEOUT), 0, "an open saga extends the timeout");

    let due = follower.runner.deadline().expect("a timeout");
    assert!(due < Time::ZERO + TIMEOUT + Duration::from_millis(1));
    follower.run(&mut log, due);
    assert_eq!(follower.calls[0].key, owner.calls[0].key);

    assert_eq!(owner.run(&mut log, due), 0, "a leader claims the log only once per term");
    assert!(owner.calls.is_empty());
}

#[test]
pub(crate) fn a_follower_that_only_lags_fences_no_owner() {
    let (mut log, mut owner) = running();
    let old = log.clone();
    let mut follower = Node::new(2, Standing::Follower, &["order"]);
    follower.turn(&old, Time::ZERO);

    let now = Time::ZERO + TIMEOUT * 2;
    owner.run(&mut log, now);
    log.apply(follower.turn(&old, now).expect("a claim"));
    assert_eq!(follower.run(&mut log, now), 0);

    owner.run(&mut log, now);
    assert!(owner.runner.is_owner());
}

#[test]
pub(crate) fn a_late_append_of_a_fenced_owner_has_no_effect() {
    let mut log = Log::default();
    let mut owner = Node::new(1, LEADER, &["order"]);
    ask(&mut log, start("order", "a"));
    log.apply(owner.turn(&log, Time::ZERO).expect("a claim"));
    let late = owner.turn(&log, Time::ZERO).expect("an append");

    let mut successor = Node::new(2, Standing::Leader { term: 2 }, &["order"]);
    log.apply(successor.turn(&log, Time::ZERO).expect("a claim"));
    log.apply(late);
    assert_eq!(log.saga("a"), SagaState::Unknown);
}

#[test]
pub(crate) fn a_node_without_a_leader_makes_no_calls_and_no_claims() {
    let (mut log, mut owner) = running();
    owner.standing = Standing::Disconnected;
    assert_eq!(owner.run(&mut log, Time::ZERO), 0);
    assert!(owner.calls.is_empty());

    assert_eq!(owner.run(&mut log, Time::ZERO + HOUR), 0);
    assert_eq!(owner.runner.deadline(), None);
}

#[test]
pub(crate) fn a_leader_that_lacks_a_script_lets_a_follower_go_first() {
    let (mut log, _) = running();
    let mut leader = Node::new(2, Standing::Leader { term: 2 }, &[]);
    let mut follower = Node::new(3, Standing::Follower, &["order"]);

    run_until(&mut log, &mut [&mut leader, &mut follower], Time::ZERO, Time::ZERO + TIMEOUT * 2);
    assert!(follower.runner.is_owner());
}

#[test]
pub(crate) fn a_node_does_not_go_last_for_a_saga_that_has_ended() {
    let mut log = Log::default();
    ask(&mut log, start("new", "a"));
    let mut both = Node::new(1, LEADER, &["old", "new"]);
    both.run(&mut log, Time::ZERO);

    // This node fails to take over, and then another one ends that saga, begins an old one and stops.
    let mut old = Node::new(2, Standing::Leader { term: 2 }, &["old"]);
    old.run(&mut log, Time::ZERO);
    old.standing = Standing::Follower;
    both.standing = Standing::Leader { term: 3 };
    both.finish(&mut log, Time::ZERO);
    ask(&mut log, start("old", "b"));
    both.run(&mut log, Time::ZERO);

    let mut new = Node::new(3, Standing::Leader { term: 4 }, &["new"]);
    run_until(&mut log, &mut [&mut new, &mut old], Time::ZERO, Time::ZERO + HOUR / 2);
    assert!(old.runner.is_owner());
}

#[test]
pub(crate) fn a_restored_log_repeats_no_key_although_the_clock_is_behind() {
    let (mut log, owner) = running();
    let backup = snapshot(&log).concat();
    let open = owner.calls[0].key.saga;

    let settings = Settings::default();
    let mut names = BTreeSet::new();
    for (random, unix_nanos) in [(2, 1 << 60), (3, 1 << 60), (4, 0)] {
        let mut node = Node::with(Seed::from_parts(random, unix_nanos), LEADER, &["order"], &settings);
        ask(&mut log, start("order", "b"));
        let sagas: BTreeSet<_> = node.finish(&mut log, Time::ZERO).iter().map(|run| run.key.saga).collect();
        assert!(sagas.len() == 2 && sagas.contains(&open), "the open saga keeps its keys: {sagas:?}");

        names.extend(sagas);
        log = restore(&backup);
    }
    assert_eq!(names.len(), 4, "{names:?}");
}

#[test]
pub(crate) fn hourly_takeovers_neither_extend_nor_shorten_the_retention() {
    let mut settings = Settings::default();
    settings.remember_for = HOUR * 5 / 2;
    settings.remember_bytes = 0;
    let node = |random| Node::with(Seed::from_parts(random, 1 << 60), LEADER, &["order"], &settings);
    let mut nodes = [node(1), node(2)];

    let mut log = Log::default();
    for hour in 0..8_u8 {
        let before = log.cursor();
        let node = &mut nodes[usize::from(hour % 2)];
        node.standing = Standing::Leader { term: hour.into() };
        ask(&mut log, start("order", &hour.to_string()));
        node.finish(&mut log, Time::ZERO + HOUR * hour.into());

        let kept = (0..=hour).filter(|id| log.saga(&id.to_string()) != SagaState::Unknown);
        assert!(kept.eq(hour.saturating_sub(2)..=hour), "in hour {hour}");
        assert!(log.ended_since(before).expect("it is remembered").eq([hour.to_string()]));
    }
    assert!(log.ended_since(Log::default().cursor()).is_none());
}

#[test]
pub(crate) fn an_owner_whose_log_is_behind_writes_instead_of_firing_timers() {
    let (mut log, mut owner) = running();
    for id in ["b", "c"] {
        let input = "i".repeat(LIMITS.entry_bytes_max / 3);
        ask(&mut log, Request::start(&script("order"), id, &input).expect("a plain input"));
    }
    owner.turn(&log, Time::ZERO);

    let now = Time::ZERO + HOUR * 2;
    for _ in 0..3 {
        assert!(owner.turn(&log, now).is_some(), "its deadline has passed, so it must not sleep");
        assert_eq!(owner.errors, [""; 0]);
    }

    owner.run(&mut log, now);
    assert_eq!(owner.errors, ["the call has timed out"]);
}

#[test]
pub(crate) fn a_late_turn_does_not_time_out_a_call_that_has_ended() {
    let (mut log, mut owner) = running();
    let run = owner.calls.remove(0);
    owner.succeed(&run, "ok");
    owner.run(&mut log, Time::ZERO + HOUR * 2);
    assert_eq!(owner.errors, [""; 0]);
}

#[test]
pub(crate) fn the_list_shows_the_attempts_of_the_current_owner() {
    let (mut log, mut owner) = running();
    let errors = |log: &Log| {
        let config = Settings::default().config(vec![script("order").plan()], LIMITS);
        let sagas = restore(&snapshot(log).concat()).open_sagas().list(config).expect("the plan fits");
        sagas[0].calls.iter().map(|call| (call.attempts, call.last_error.clone())).collect::<Vec<_>>()
    };

    let key = owner.calls[0].key;
    owner.reports.push(Command::Report { key, report: Report::Unknown("down".into()) });
    owner.run(&mut log, Time::ZERO);
    assert_eq!(errors(&log), [(1, Some("down".into()))]);

    Node::new(2, Standing::Leader { term: 2 }, &["order"]).run(&mut log, Time::ZERO);
    assert_eq!(errors(&log), [(0, None)]);
}
