//! Cancellation in each state of a saga.

use quorate_machine::{Durable, NodeId};
use quorate_txn::saga::{
    Config, Plan, Refusal, Report, SagaId, Step,
    executor::{Command, Failure},
};

use crate::driver::{CANCEL, Driver, FIRST, config, succeed};

fn trip() -> Config {
    let plan = Plan::new("trip").stage([Step::undoable("hotel")]);
    config(plan.stage([Step::pivot("pay")]).stage([Step::surely("mail")]))
}

#[test]
pub(crate) fn a_cancellation_is_accepted_only_once_it_is_durable() {
    let mut driver = Driver::started(trip(), "");
    assert_eq!([driver.cancel(), driver.cancel()], [None, None]);
    driver.report("hotel", Report::Done("room".into()));
    assert_eq!((driver.cancel(), driver.accepted()), (None, 0));
    driver.sync();
    assert_eq!(driver.accepted(), 3);
    assert_eq!((driver.cancel(), driver.accepted()), (None, 4));
    driver.restart();
    assert_eq!(driver.finish(succeed), Err(Failure::Unrecorded));
    assert_eq!(driver.calls(), "-hotel");
}

#[test]
pub(crate) fn a_compensation_waits_for_its_running_step_and_gets_its_result() {
    let mut driver = Driver::started(trip(), "");
    driver.submit_and_sync(CANCEL);
    assert_eq!((driver.accepted(), &*driver.calls()), (1, "hotel"));
    driver.complete("hotel");
    assert_eq!(driver.runs().last().unwrap().takes.get("hotel").unwrap(), "hotel");
    driver.complete("hotel");
    assert_eq!((driver.outcome(), &*driver.calls()), (Some(Err(Failure::Cancelled)), "hotel -hotel"));
}

#[test]
fn a_running_step_that_times_out_is_compensated_and_not_retried() {
    let mut driver = Driver::started(trip(), "");
    driver.submit_and_sync(CANCEL);
    driver.wait(driver.config.call_timeout);
    assert_eq!(driver.calls(), "hotel -hotel");
    assert_eq!(driver.runs().last().unwrap().takes.get("hotel"), None);
}

#[test]
fn a_running_step_that_fails_needs_no_compensation() {
    let mut driver = Driver::started(trip(), "");
    driver.cancel();
    driver.report_and_sync("hotel", Report::Failed("refused".into()));
    assert_eq!((driver.outcome(), &*driver.calls()), (Some(Err(Failure::Cancelled)), "hotel"));
}

#[test]
pub(crate) fn a_checkpoint_keeps_the_cancellation() {
    for has_reported in [false, true] {
        let mut driver = Driver::started(trip(), "");
        driver.cancel();
        if has_reported {
            driver.complete("hotel");
        }
        let mut wal = Vec::new();
        driver.node.machine().checkpoint(&mut |record| wal.push(record));
        let mut driver = Driver::recover(trip(), wal).unwrap();
        assert_eq!((driver.finish(succeed), &*driver.calls()), (Err(Failure::Unrecorded), "-hotel"));
    }
}

#[test]
pub(crate) fn a_cancellation_between_two_stages_calls_nothing_of_the_second() {
    for restarts in [false, true] {
        let mut driver = Driver::started(trip(), "");
        driver.report("hotel", Report::Done("room".into()));
        assert_eq!(driver.cancel(), None);
        driver.sync();
        assert_eq!((driver.accepted(), &*driver.calls()), (1, "hotel -hotel"));
        if restarts {
            driver.restart();
        }
        assert!(driver.finish(succeed).is_err());
        assert!(!driver.calls().contains("pay"));
    }
}

#[test]
pub(crate) fn a_saga_cannot_be_cancelled_after_its_pivot_was_called() {
    let mut driver = Driver::started(trip(), "");
    driver.complete("hotel");
    assert_eq!(driver.cancel(), Some(Refusal::TooLate));
    driver.report("pay", Report::Unknown("no response".into()));
    assert_eq!(driver.cancel(), Some(Refusal::TooLate));
    driver.complete("pay");
    assert_eq!(driver.cancel(), Some(Refusal::TooLate));
    driver.complete("mail");
    assert!(driver.outcome().unwrap().is_ok());
    assert_eq!(driver.cancel(), Some(Refusal::UnknownSaga));
}

/// Two sagas share one slot, and the second one's pivot waits for it.
#[test]
pub(crate) fn a_queued_pivot_can_be_cancelled_unless_it_may_have_run_before_a_restart() {
    for (restarts, expected) in [(false, None), (true, Some(Refusal::TooLate))] {
        let plan = Plan::new("order").stage([Step::pivot("pay")]);
        let mut driver = Driver::started(Config { running_max: 1, ..config(plan) }, "");
        driver.submit_and_sync(Command::Start { id: None, plan: "order", input: "".into() });
        if restarts {
            driver.restart();
        }
        assert_eq!(driver.submit(Command::Cancel { saga: SagaId { number: 2, ..FIRST } }), expected);
        assert_eq!(driver.finish(succeed).is_ok(), restarts);
        assert_eq!(driver.calls(), if restarts { "pay pay" } else { "pay" });
    }
}

#[test]
pub(crate) fn a_saga_cannot_be_cancelled_after_its_last_step() {
    let mut driver = Driver::started(config(Plan::new("stay").stage([Step::undoable("hotel")])), "");
    driver.report("hotel", Report::Done("room".into()));
    assert_eq!(driver.cancel(), Some(Refusal::TooLate));
    assert!(driver.finish(succeed).is_ok());
}

#[test]
pub(crate) fn only_a_started_saga_of_this_node_can_be_cancelled() {
    let mut driver = Driver::new(trip());
    driver.submit(Command::Start { id: None, plan: "trip", input: "".into() });
    assert_eq!((driver.cancel(), driver.node.machine().list().count()), (Some(Refusal::UnknownSaga), 0));
    driver.sync();
    let foreign = SagaId { node: NodeId(2), ..FIRST };
    assert_eq!(driver.submit(Command::Cancel { saga: foreign }), Some(Refusal::UnknownSaga));
    assert!(driver.finish(succeed).is_ok());
}

#[test]
fn the_list_follows_a_saga_through_its_cancellation_and_a_restart() {
    let plan = Plan::new("trip").stage([Step::undoable("hotel")]).stage([Step::undoable("car")]);
    let mut driver = Driver::started(config(plan), "ann");
    let list = |driver: &Driver| -> Vec<_> {
        driver
            .node
            .machine()
            .list()
            .map(|listed| (listed.saga, listed.plan, listed.input, listed.stage, listed.is_compensating))
            .collect()
    };
    let status = |stage, is_compensating| [(FIRST, "trip", "ann".into(), stage, is_compensating)];
    assert_eq!(list(&driver), status(0, false));
    driver.complete("hotel");
    driver.cancel();
    assert_eq!(list(&driver), status(1, false));
    driver.sync();
    driver.restart();
    assert_eq!(list(&driver), status(1, true));
    driver.complete("car");
    assert_eq!(list(&driver), status(0, true));
    driver.complete("hotel");
    assert_eq!(list(&driver), []);
}
