//! Stuck calls can be settled after a restart, failed attempts are not stored, and retries are spread over time.

use core::time::Duration;
use std::collections::BTreeMap;

use quorate_machine::{Lab, NodeId, Time};
use quorate_txn::saga::{
    Config, Key, Plan, Refusal, Report, Step,
    executor::{Command, Event, Executor, Run},
};

use crate::driver::{Driver, FIRST, config, ended, lab_with_sagas, runs, serve, succeed, time_out};

const NODE: NodeId = FIRST.node;
const MINUTE: Duration = Duration::from_secs(60);
const RELEASE: Key = Key { saga: FIRST, step: 0, undo: true };

fn order() -> Config {
    config(Plan::new("order").stage([Step::undoable("stock")]).stage([Step::pivot("pay")]))
}

/// The payment is declined, and the stock cannot be released.
fn fail_to_release(run: &Run) -> Command {
    match (run.step, run.key.undo) {
        ("stock", false) => succeed(run),
        ("stock", true) => time_out(run),
        _ => Command::Report { key: run.key, report: Report::Failed("refused".into()) },
    }
}

fn stuck(lab: &Lab<Executor>) -> Vec<Key> {
    lab.node(NODE).expect("it runs").stuck().collect()
}

fn listed(lab: &Lab<Executor>) -> Vec<Key> {
    let sagas = lab.node(NODE).expect("it runs").list();
    sagas.flat_map(|saga| saga.calls).map(|call| call.key).collect()
}

#[test]
pub(crate) fn a_stuck_call_is_listed_and_can_be_settled_immediately_after_a_restart() {
    let mut lab = lab_with_sagas(&order(), 1);
    serve(&mut lab, 10 * MINUTE, |run| Some(fail_to_release(run)));
    assert_eq!(stuck(&lab), [RELEASE]);

    lab.start(NODE, order()).unwrap();
    assert_eq!(listed(&lab), [RELEASE]);

    let tag = lab.submit(NODE, Command::Settle { key: RELEASE });
    let events: Vec<_> = serve(&mut lab, MINUTE, |_| None).into_iter().map(|(_, event)| event).collect();
    assert!(events.contains(&Event::Noted { tag }), "{events:?}");
    assert_eq!(lab.node(NODE).unwrap().open(), 0);
}

/// All compensations fail. Those of the bus and the guide were stuck before the restart, and that of the hotel
/// must wait for the bus.
fn restarted_with_two_stuck_compensations() -> Driver {
    let plan = Plan::new("tour")
        .stage([Step::undoable("guide"), Step::undoable("hotel")])
        .stage([Step::undoable("bus").takes("hotel")])
        .stage([Step::pivot("pay")]);
    let mut driver = Driver::started(Config { attempts_max: 1, ..config(plan) }, "");
    for step in ["guide", "hotel", "bus"] {
        driver.complete(step);
    }
    for step in ["pay", "bus", "guide"] {
        driver.report_and_sync(step, Report::Failed("refused".into()));
    }
    assert_eq!(driver.node.machine().stuck().count(), 2);

    driver.restart();
    driver
}

#[test]
pub(crate) fn a_stuck_compensation_behind_another_one_can_be_settled_after_a_restart() {
    let [guide, hotel, bus] = [0, 1, 2].map(|step| Key { step, ..RELEASE });
    for keys in [[guide, bus], [bus, guide]] {
        let mut driver = restarted_with_two_stuck_compensations();
        let calls = driver.node.machine().list().next().unwrap().calls;
        assert_eq!(calls.iter().map(|call| call.key).collect::<Vec<_>>(), [guide, bus]);
        assert_eq!(driver.submit(Command::Settle { key: hotel }), Some(Refusal::NotStuck));

        for key in keys {
            assert_eq!(driver.submit(Command::Settle { key }), None);
            driver.sync();
        }
        driver.complete("hotel");
        assert!(driver.outcome().is_some());
    }
}

#[test]
pub(crate) fn a_resumed_compensation_waits_for_later_steps_despite_a_late_report() {
    let mut driver = restarted_with_two_stuck_compensations();
    assert_eq!(
        driver.submit(Command::Report { key: RELEASE, report: Report::Unknown("no response".into()) }),
        None
    );
    driver.wait(Duration::from_secs(10));
    assert_eq!(driver.calls(), "-bus");

    driver.complete("bus");
    assert_eq!(driver.calls(), "-bus -guide -hotel");
}

#[test]
fn a_stuck_pivot_can_be_settled_after_a_restart() {
    let mut driver = Driver::started(Config { attempts_max: 1, ..order() }, "");
    driver.complete("stock");
    driver.report("pay", Report::Unknown("no response".into()));
    let key = driver.node.machine().stuck().next().unwrap();

    driver.restart();
    assert_eq!(driver.submit(Command::Settle { key }), None);
}

#[test]
pub(crate) fn a_compensable_action_cannot_be_settled_after_a_restart() {
    let mut driver = Driver::started(order(), "");
    driver.restart();
    let key = Key { undo: false, ..RELEASE };
    assert_eq!(driver.submit(Command::Settle { key }), Some(Refusal::NotStuck));
}

#[test]
fn a_call_that_keeps_failing_is_stuck_again_after_a_restart() {
    let mut lab = lab_with_sagas(&order(), 1);
    for _ in 0..2 {
        let events = serve(&mut lab, 10 * MINUTE, |run| Some(fail_to_release(run)));
        assert!(events.iter().any(|(_, event)| *event == Event::Stuck { key: RELEASE }));
        lab.start(NODE, order()).unwrap();
    }
}

#[test]
pub(crate) fn an_interrupted_attempt_is_not_a_failed_one() {
    let mut driver = Driver::started(Config { attempts_max: 2, ..order() }, "");
    for _ in 0..5 {
        driver.restart();
    }

    driver.report_and_sync("stock", Report::Unknown("no response".into()));
    driver.wait(Duration::from_secs(1));
    let calls: Vec<_> = driver.runs().map(|run| (run.key.undo, run.attempt)).collect();
    assert_eq!(calls, [(false, 1), (false, 2)]);
}

#[test]
fn an_outage_writes_no_record_and_uses_no_saga_number() {
    let mut driver = Driver::started(Config { attempts_max: 3, ..order() }, "");
    driver.complete("stock");
    let before = driver.wal.clone();

    for _ in 0..20 {
        driver.report("pay", Report::Unknown("no response".into()));
        driver.wait(MINUTE);
    }
    assert_eq!(driver.node.machine().stuck().count(), 1);
    assert_eq!(driver.wal, before);

    driver.submit_and_sync(Command::Start { id: None, plan: "order", input: "".into() });
    let numbers: Vec<_> = driver.node.machine().list().map(|status| status.saga.number).collect();
    assert_eq!(numbers, [1, 2]);
}

/// The largest number of calls within one second.
fn peak(events: &[(Time, Event)]) -> usize {
    let mut calls = BTreeMap::<u64, usize>::new();
    for (at, _) in runs(events) {
        *calls.entry(at.since(Time::ZERO).as_secs()).or_default() += 1;
    }
    calls.into_values().max().expect("a call")
}

/// Without jitter, all 200 calls come in the same second.
#[test]
pub(crate) fn retries_are_spread_during_an_outage_and_after_a_restart() {
    let config = config(Plan::new("order").stage([Step::pivot("pay")]));
    let mut lab = lab_with_sagas(&config, 200);
    serve(&mut lab, MINUTE, |run| Some(time_out(run)));

    let before = peak(&serve(&mut lab, MINUTE, |run| Some(time_out(run))));
    lab.start(NODE, config).unwrap();
    serve(&mut lab, MINUTE, |run| Some(time_out(run)));
    let after = peak(&serve(&mut lab, MINUTE, |run| Some(time_out(run))));
    assert!(before <= 40, "{before} calls in a second before the restart");
    assert!(after <= 40, "{after} calls in a second after the restart");
}

#[test]
pub(crate) fn jitter_adds_at_most_half_and_never_shortens_a_backoff() {
    let mut lab = lab_with_sagas(&order(), 1);
    let events =
        serve(&mut lab, 10 * MINUTE, |run| Some(if run.key.undo { succeed(run) } else { time_out(run) }));
    assert!(ended(&events).is_some());

    let times: Vec<_> = runs(&events).filter(|(_, run)| !run.key.undo).map(|(at, _)| at).collect();
    assert_eq!(times.len(), 10);
    for (nth, pair) in times.windows(2).enumerate() {
        let backoff = Duration::from_millis(500 << nth.min(6));
        let waited = pair[1] - pair[0];
        assert!(backoff <= waited && waited <= backoff * 3 / 2, "{waited:?} instead of {backoff:?}");
    }
}

#[test]
fn the_error_of_each_attempt_is_an_event_and_the_last_one_is_listed() {
    let mut driver = Driver::started(config(Plan::new("order").stage([Step::pivot("pay")])), "");
    driver.report("pay", Report::Unknown("connection refused".into()));
    for seconds in [1, 30] {
        driver.wait(Duration::from_secs(seconds));
    }

    let errors = driver.events.iter().filter_map(|event| {
        let Event::Retrying { step, attempt, error, .. } = event else { return None };
        Some(format!("{step} {attempt}: {error}"))
    });
    assert_eq!(errors.collect::<Vec<_>>(), ["pay 1: connection refused", "pay 2: the call has timed out"]);

    let status = driver.node.machine().list().next().unwrap();
    assert_eq!(status.calls[0].last_error.as_deref(), Some("the call has timed out"));
}
