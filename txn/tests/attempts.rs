//! Failed attempts and stuck calls survive restarts, and retries are spread over time.

use core::time::Duration;
use std::collections::BTreeMap;

use quorate_machine::{Durable, Lab, NodeId, Time};
use quorate_txn::saga::{
    Config, Image, Key, Plan, Record, RecoverError, Refusal, Report, Step,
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
        _ => Command::Report { key: run.key, report: Report::Failed },
    }
}

fn stuck(lab: &Lab<Executor>) -> Vec<Key> {
    lab.node(NODE).expect("it runs").stuck().collect()
}

#[test]
pub(crate) fn a_stuck_call_is_stuck_and_can_be_settled_immediately_after_a_restart() {
    let mut lab = lab_with_sagas(&order(), 1);
    serve(&mut lab, 10 * MINUTE, |run| Some(fail_to_release(run)));
    assert_eq!(stuck(&lab), [RELEASE]);

    lab.start(NODE, order()).unwrap();
    assert_eq!(stuck(&lab), [RELEASE]);

    let tag = lab.submit(NODE, Command::Settle { key: RELEASE });
    let events: Vec<_> = serve(&mut lab, MINUTE, |_| None).into_iter().map(|(_, event)| event).collect();
    assert_eq!(events[..2], [Event::Stuck { key: RELEASE }, Event::Noted { tag }]);
    assert_eq!(lab.node(NODE).unwrap().open(), 0);
}

#[test]
pub(crate) fn a_call_can_be_settled_if_a_crash_has_lost_that_it_is_stuck() {
    let mut driver = Driver::started(Config { attempts_max: 1, ..order() }, "");
    driver.complete("stock");
    driver.report("pay", Report::Unknown);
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

/// The service hangs, so ten attempts take at least 427 s.
#[test]
pub(crate) fn a_process_that_restarts_every_two_minutes_abandons_and_reports_calls() {
    let mut lab = lab_with_sagas(&order(), 1);
    let mut events = Vec::new();
    for _ in 0..15 {
        events.extend(serve(&mut lab, 2 * MINUTE, |_| None));
        lab.start(NODE, order()).unwrap();
    }

    assert!(events.iter().any(|(_, event)| *event == Event::Stuck { key: RELEASE }));
    let actions = runs(&events).filter(|(_, run)| !run.key.undo);
    let mut attempts: Vec<_> = actions.map(|(_, run)| run.attempt).collect();
    attempts.dedup();
    assert_eq!(attempts, [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
}

#[test]
pub(crate) fn an_interrupted_attempt_is_not_a_failed_one() {
    let config = Config { attempts_max: 2, ..order() };
    let mut driver = Driver::started(config, "");
    driver.report("stock", Report::Unknown);
    driver.sync();

    for _ in 0..5 {
        driver.restart();
        driver.wait(Duration::from_secs(1));
        driver.sync();
        let calls: Vec<_> = driver.runs().map(|run| (run.key.undo, run.attempt)).collect();
        assert_eq!(calls, [(false, 2)]);
    }
}

#[test]
pub(crate) fn a_compensation_does_not_inherit_the_attempts_of_its_action() {
    let mut driver = Driver::started(order(), "");
    driver.report("stock", Report::Unknown);
    driver.cancel();
    driver.sync();

    driver.restart();
    let calls: Vec<_> = driver.runs().map(|run| (run.key.undo, run.attempt)).collect();
    assert_eq!(calls, [(true, 1)]);
}

#[test]
pub(crate) fn stuck_calls_and_duplicate_reports_do_not_grow_the_wal() {
    let mut driver = Driver::started(Config { attempts_max: 3, ..order() }, "");
    driver.complete("stock");
    let before = driver.wal.len();

    for _ in 0..20 {
        driver.report("pay", Report::Unknown);
        driver.report("pay", Report::Unknown);
        driver.wait(MINUTE);
    }
    assert_eq!(driver.wal.len() - before, 3 * 2);
}

fn replay(wal: &[Record]) -> Image {
    let mut image = Image::default();
    for record in wal {
        Executor::absorb(&mut image, record.clone()).expect("a valid record");
    }
    image
}

fn checkpoint(node: &Executor) -> Vec<Record> {
    let mut records = Vec::new();
    node.checkpoint(&mut |record| records.push(record));
    records
}

/// Two sagas whose pivots are stuck. The attempts of the first are older than the second saga.
fn wal_with_attempts() -> (Config, Vec<Record>) {
    let config = Config { attempts_max: 1, ..config(Plan::new("order").stage([Step::pivot("pay")])) };
    let mut driver = Driver::new(config);
    for _ in 0..2 {
        driver.submit(Command::Start { plan: "order", input: "".into() });
        driver.sync();
        driver.report("pay", Report::Unknown);
    }
    (driver.config, driver.wal)
}

#[test]
pub(crate) fn every_prefix_of_the_wal_recovers_and_has_an_equal_checkpoint() {
    let (config, wal) = wal_with_attempts();
    for len in 0..=wal.len() {
        let image = replay(&wal[..len]);
        let node = Executor::recover(config.clone(), image.clone(), 0, Time::ZERO).unwrap();
        assert_eq!(replay(&checkpoint(&node)), image, "after {len} records");

        // Once it has started, the image has nothing but the open sagas.
        let driver = Driver::recover(config.clone(), wal[..len].to_vec()).unwrap();
        assert_eq!(replay(&driver.wal).sagas.len(), node.open(), "after {len} records");
    }
}

#[test]
fn the_records_of_attempts_are_fixed() {
    let (_, wal) = wal_with_attempts();
    let input = vec![2, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 1].into();
    let begun = Record::Begun { number: 2, plan: "quorate:attempts".into(), fingerprint: 1, input };
    assert_eq!(wal[1..3], [begun, Record::Ended { number: 2 }]);
}

#[test]
fn corrupt_attempts_are_rejected() {
    let (config, wal) = wal_with_attempts();
    let Record::Begun { input, .. } = &wal[1] else { panic!("{wal:?}") };
    let huge_position = [&input[..8], &[255; 4], &input[12..]].concat().into();

    for (number, saga, input) in
        [(2, 1, input.slice(..17)), (2, 1, huge_position), (3, 1, input.clone()), (2, 7, input.clone())]
    {
        let corrupt = Record::Begun { number, plan: "quorate:attempts".into(), fingerprint: saga, input };
        let error = Driver::recover(config.clone(), vec![wal[0].clone(), corrupt]).err();
        assert!(matches!(error, Some(RecoverError::Record(_))), "{error:?}");
    }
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
    let after = peak(&serve(&mut lab, MINUTE, |run| Some(time_out(run))));
    assert!(
        before <= 40 && after <= 40,
        "{before} calls in a second before the restart, and {after} after it"
    );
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
