//! The end of a wait: a pending step is called again, and expires unless that call finds its result.

use core::time::Duration;

use quorate_machine::Lab;
use quorate_txn::saga::{
    Config, End, Plan, Record, Report, Step,
    executor::{Command, Event, Executor, Failure},
};

use crate::{
    driver::{CANCEL, Driver, FIRST, config, ended, lab_with_sagas, runs, serve, succeed, time_out},
    policies::{APPROVAL, DAY, NODE, SECOND, order, orders_and_a_refund, seconds, wait_for_approval},
};

#[test]
pub(crate) fn a_pending_call_is_compensated_after_one_timeout() {
    let mut lab = lab_with_sagas(&config(order()), 1);
    let events = serve(&mut lab, 40 * DAY, |run| Some(wait_for_approval(run)));

    let calls: Vec<_> = runs(&events).map(|(at, run)| (seconds(at), run.key.undo)).collect();
    assert_eq!(calls, [(0, false), (3 * DAY.as_secs(), false), (3 * DAY.as_secs(), true)]);
    let failure = ended(&events).unwrap().1.clone().unwrap_err();
    assert_eq!(failure.to_string(), "step approval failed: the wait for its result has timed out");
}

/// A node with one order, whose approval has just become pending.
fn waiting_order(attempts_max: u32) -> Driver {
    let mut driver = Driver::started(Config { attempts_max, ..config(order()) }, "");
    driver.submit(Command::Pending { key: APPROVAL });
    driver
}

#[test]
pub(crate) fn an_approval_whose_report_is_lost_is_found_when_its_wait_ends() {
    for attempts_max in [1, 10] {
        let mut driver = waiting_order(attempts_max);
        driver.wait(3 * DAY);
        driver.sync();
        assert_eq!(driver.calls(), "approval approval");

        driver.complete("approval");
        assert_eq!(driver.calls(), "approval approval pay");
    }
}

#[test]
fn the_call_after_a_wait_is_retried_while_it_has_attempts() {
    let mut driver = waiting_order(3);
    driver.wait(3 * DAY);
    for _ in 0..2 {
        driver.report_and_sync("approval", Report::Unknown("no response".into()));
        driver.wait(10 * SECOND);
    }
    assert_eq!(driver.calls(), "approval approval approval -approval");
}

#[test]
fn a_report_or_a_cancellation_ends_the_call_after_a_wait() {
    let approve = Command::Report { key: APPROVAL, report: Report::Done("ann".into()) };
    for (command, next) in [(approve, "pay"), (Command::Cancel { saga: FIRST }, "-approval")] {
        let mut driver = waiting_order(10);
        driver.wait(3 * DAY);
        assert_eq!(driver.submit(command), None);

        driver.submit_and_sync(Command::Pending { key: APPROVAL });
        assert_eq!(driver.calls(), format!("approval approval {next}"));
    }
}

#[test]
fn an_approval_with_unlimited_attempts_outlasts_outages_and_still_expires() {
    let config = Config { attempts_max: u32::MAX, ..config(order()) };
    let mut lab = lab_with_sagas(&config, 1);
    serve(&mut lab, DAY, |run| Some(wait_for_approval(run)));

    // The database is down at a restart, and again when the wait ends.
    lab.start(NODE, config).unwrap();
    let mut events = serve(&mut lab, 600 * SECOND, |run| Some(time_out(run)));
    events.extend(serve(&mut lab, 3 * DAY, |run| Some(wait_for_approval(run))));
    events.extend(serve(&mut lab, 600 * SECOND, |run| Some(time_out(run))));
    assert!(runs(&events).all(|(_, run)| run.key == APPROVAL));

    let events = serve(&mut lab, 60 * SECOND, |run| Some(wait_for_approval(run)));
    assert!(matches!(ended(&events), Some((_, Err(_)))));
}

#[test]
fn calls_after_a_wait_need_a_slot() {
    let (config, mut lab) = orders_and_a_refund(200);
    serve(&mut lab, DAY, |run| Some(wait_for_approval(run)));

    let events = serve(&mut lab, 2 * DAY + SECOND, |_| None);
    assert_eq!(runs(&events).filter(|(_, run)| !run.key.undo).count(), config.running_max);
}

/// An order whose wait ends in one second. Only the step has this number of attempts, and not the node.
fn order_before_its_expiry(attempts_max: u32) -> Lab<Executor> {
    let approval = Step::undoable("approval").call_timeout(3 * DAY).attempts_max(attempts_max);
    let mut lab = lab_with_sagas(&config(Plan::new("order").stage([approval])), 1);
    serve(&mut lab, (3 * DAY).saturating_sub(SECOND), |run| Some(wait_for_approval(run)));
    lab
}

#[test]
pub(crate) fn a_service_that_hangs_delays_the_expiry_by_about_seven_minutes() {
    let mut lab = order_before_its_expiry(10);
    let events = serve(&mut lab, 40 * DAY, |run| run.key.undo.then(|| succeed(run)));

    let calls: Vec<_> = runs(&events).map(|(_, run)| run.key.undo).collect();
    assert_eq!(calls, [[false; 9].as_slice(), &[true]].concat());

    // Nine timeouts of 30 s, and backoffs of 127 s, to which jitter adds up to half.
    let (at, outcome) = ended(&events).unwrap();
    let delay = seconds(at) - 3 * DAY.as_secs();
    assert!((397..=461).contains(&delay), "the order expires {delay} s after its wait");
    assert!(outcome.is_err());
}

#[test]
pub(crate) fn the_attempts_of_the_step_find_a_lost_approval_after_an_outage() {
    for (attempts_max, outage) in [(1, Duration::ZERO), (10, 60 * SECOND), (u32::MAX, 300 * SECOND)] {
        let mut lab = order_before_its_expiry(attempts_max);
        serve(&mut lab, outage, |run| Some(time_out(run)));

        let events = serve(&mut lab, DAY, |run| Some(succeed(run)));
        assert!(matches!(ended(&events), Some((_, Ok(_)))), "{attempts_max} attempts: {events:?}");
    }
}

#[test]
fn a_late_result_after_a_wait_completes_the_step() {
    let mut driver = waiting_order(10);
    driver.wait(3 * DAY);
    driver.wait(driver.config.call_timeout);
    driver.complete("approval");
    assert_eq!(driver.calls(), "approval approval pay");
}

#[test]
fn a_shorter_timeout_of_the_step_also_applies_after_its_wait() {
    let approval = Step::undoable("approval").call_timeout(5 * SECOND).attempts_max(2);
    let mut driver = Driver::started(config(Plan::new("order").stage([approval])), "");
    driver.submit(Command::Pending { key: APPROVAL });
    driver.wait(5 * SECOND);
    driver.wait(5 * SECOND);
    driver.sync();
    assert_eq!(driver.calls(), "approval approval -approval");
}

/// After the outage, the backoffs are so long that each notice arrives between two attempts.
#[test]
pub(crate) fn a_step_expires_although_its_service_is_slow_after_an_outage() {
    let mut lab = order_before_its_expiry(u32::MAX);
    serve(&mut lab, 600 * SECOND, |run| Some(time_out(run)));

    let event = lab.next_event(DAY);
    assert!(matches!(&event, Some((_, Event::Run(run))) if run.key == APPROVAL), "{event:?}");
    lab.submit_after(40 * SECOND, NODE, Command::Pending { key: APPROVAL });

    let events = serve(&mut lab, 41 * SECOND, |run| run.key.undo.then(|| succeed(run)));
    assert!(matches!(ended(&events), Some((_, Err(_)))), "{events:?}");
}

/// A waiting order on a node with one slot.
fn waiting_order_with_one_slot() -> Driver {
    let plans = vec![order(), Plan::new("refund").stage([Step::pivot("refund")])];
    let mut driver = Driver::started(Config { running_max: 1, ..Config::new(NODE, plans) }, "");
    driver.submit(Command::Pending { key: APPROVAL });
    driver
}

#[test]
pub(crate) fn a_step_that_expires_leaves_its_slot_to_its_compensation() {
    let mut driver = waiting_order_with_one_slot();
    driver.wait(3 * DAY);
    driver.submit_and_sync(Command::Pending { key: APPROVAL });
    assert_eq!(driver.calls(), "approval approval -approval");
}

fn start_refund(driver: &mut Driver) {
    driver.submit_and_sync(Command::Start { id: None, plan: "refund", input: "".into() });
}

#[test]
pub(crate) fn a_late_notice_ends_a_retry_that_waits_for_a_slot() {
    let mut driver = waiting_order_with_one_slot();
    driver.wait(3 * DAY);
    start_refund(&mut driver);
    driver.wait(driver.config.call_timeout);
    driver.wait(10 * SECOND);
    assert_eq!(driver.calls(), "approval approval refund");

    driver.submit_and_sync(Command::Pending { key: APPROVAL });
    driver.complete("refund");
    assert_eq!(driver.calls(), "approval approval refund -approval");
}

#[test]
pub(crate) fn a_duplicate_notice_does_not_replace_the_call_after_a_wait() {
    let mut driver = waiting_order_with_one_slot();
    driver.wait((3 * DAY).saturating_sub(SECOND));
    start_refund(&mut driver);
    driver.wait(SECOND);

    driver.submit_and_sync(Command::Pending { key: APPROVAL });
    driver.complete("refund");
    assert_eq!(driver.calls(), "approval refund approval");
}

#[test]
pub(crate) fn a_cancellation_waits_for_the_timeout_of_the_node_after_a_wait() {
    let mut driver = waiting_order(10);
    driver.wait(3 * DAY);
    driver.submit_and_sync(CANCEL);
    assert_eq!(driver.calls(), "approval approval");

    driver.wait(driver.config.call_timeout);
    assert_eq!(driver.calls(), "approval approval -approval");
}

/// The guide's `ask` refuses, because the deadline in its input has always passed when the wait ends.
fn refused_after_its_wait(is_cancelled: bool) -> Driver {
    let mut driver = waiting_order(10);
    driver.wait(3 * DAY);
    if is_cancelled {
        driver.submit_and_sync(CANCEL);
    }

    driver.report_and_sync("approval", Report::Failed("refused".into()));
    driver
}

#[test]
pub(crate) fn a_step_that_refuses_after_its_wait_is_compensated() {
    for is_cancelled in [false, true] {
        let mut driver = refused_after_its_wait(is_cancelled);
        assert_eq!(driver.calls(), "approval approval -approval", "cancelled: {is_cancelled}");

        driver.complete("approval");
        let failure = driver.outcome().unwrap().unwrap_err();
        assert_eq!(failure == Failure::Cancelled, is_cancelled, "{failure}");
    }
}

#[test]
pub(crate) fn a_step_that_is_rejected_during_its_wait_is_not_compensated() {
    let mut driver = waiting_order(10);
    driver.wait(DAY);
    driver.report_and_sync("approval", Report::Failed("refused".into()));

    assert_eq!(driver.calls(), "approval");
    assert!(matches!(driver.outcome(), Some(Err(Failure::Step { step, .. })) if step == "approval"));
}

/// Every release compensates a step with this record.
#[test]
pub(crate) fn a_refusal_after_a_wait_is_compensated_after_a_restart() {
    for is_cancelled in [false, true] {
        let mut driver = refused_after_its_wait(is_cancelled);
        assert_eq!(driver.wal[2..], [Record::Step { number: 1, step: 0, end: End::Unknown }]);

        driver.restart();
        assert_eq!(driver.calls(), "-approval", "cancelled: {is_cancelled}");
    }
}

#[test]
fn a_restart_forgets_that_a_wait_is_over() {
    let restarted = || {
        let mut driver = waiting_order(10);
        driver.wait(3 * DAY);
        driver.restart();
        driver
    };

    let mut waits = restarted();
    waits.submit(Command::Pending { key: APPROVAL });
    waits.wait(2 * DAY);
    waits.sync();
    assert_eq!(waits.calls(), "approval");
    assert_eq!(waits.outcome(), None);

    let mut refuses = restarted();
    refuses.report_and_sync("approval", Report::Failed("refused".into()));
    assert_eq!(refuses.calls(), "approval");
    assert!(matches!(refuses.outcome(), Some(Err(_))));
}
