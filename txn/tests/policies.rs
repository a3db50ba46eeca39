//! Steps with their own timeouts and retry policies, and calls that wait for a report from outside.

use core::time::Duration;

use quorate_machine::{Lab, NodeId, Time};
use quorate_txn::saga::{
    Act, Config, End, Job, Key, NotDone, Plan, Record, Refusal, Report, ResultError, Script, Step,
    executor::{Command, Event, Executor, Run},
};

use crate::driver::{CANCEL, Driver, FIRST, config, ended, lab_with_sagas, runs, serve, succeed, time_out};

pub(crate) const NODE: NodeId = FIRST.node;
pub(crate) const SECOND: Duration = Duration::from_secs(1);
pub(crate) const DAY: Duration = Duration::from_hours(24);
pub(crate) const APPROVAL: Key = Key { saga: FIRST, step: 0, undo: false };

pub(crate) fn seconds(at: Time) -> u64 {
    at.since(Time::ZERO).as_secs()
}

pub(crate) fn order() -> Plan {
    Plan::new("order").stage([Step::undoable("approval").call_timeout(3 * DAY)]).stage([Step::pivot("pay")])
}

pub(crate) fn wait_for_approval(run: &Run) -> Command {
    if run.step == "approval" && !run.key.undo { Command::Pending { key: run.key } } else { succeed(run) }
}

#[test]
pub(crate) fn an_action_has_the_policy_of_its_step_and_a_compensation_that_of_the_node() {
    for timeout in [5, 100] {
        let step = Step::undoable("render").call_timeout(timeout * SECOND).retry_after(7 * SECOND);
        let plan = Plan::new("video").stage([step.attempts_max(2)]);
        let mut lab = lab_with_sagas(&Config { retry_after: SECOND, ..config(plan) }, 1);
        let events = serve(&mut lab, 300 * SECOND, |_| None);

        let calls: Vec<_> = runs(&events).map(|(at, run)| (seconds(at), run.key.undo)).collect();
        let timeout = u64::from(timeout);
        let abandoned = 2 * timeout + 7;
        assert_eq!(calls[..4], [(0, false), (timeout + 7, false), (abandoned, true), (abandoned + 31, true)]);
    }
}

#[test]
fn a_setting_of_zero_makes_the_plan_invalid() {
    let act = || Act::pivot("pay", |(), _: Job<()>| async { Ok(()) });
    for (act, field) in [
        (act().call_timeout(Duration::ZERO), "call_timeout"),
        (act().retry_after(Duration::ZERO), "retry_after"),
        (act().attempts_max(0).indexed(|()| 1), "attempts_max"),
        (act().running_max(0), "running_max"),
        (act().running_max(0).indexed(|()| 1), "running_max"),
    ] {
        let error = Script::postcard("order").stage([act]).plan().validate().unwrap_err();
        assert_eq!(error.to_string(), format!("plan order: {field} of step pay must not be zero"));
    }
}

#[test]
fn a_policy_may_change_while_sagas_are_open() {
    let mut driver = Driver::started(config(order()), "");
    let approval = Step::undoable("approval").call_timeout(SECOND).retry_after(DAY).attempts_max(1);
    driver.config = config(Plan::new("order").stage([approval]).stage([Step::pivot("pay")]));

    driver.restart();
    driver.wait(SECOND);
    driver.sync();
    assert_eq!(driver.calls(), "approval -approval");
}

#[test]
pub(crate) fn a_pending_pivot_that_times_out_is_stuck_and_retried() {
    let mut driver =
        Driver::started(config(Plan::new("order").stage([Step::pivot("pay").call_timeout(DAY)])), "");
    driver.submit(Command::Pending { key: APPROVAL });
    driver.wait(DAY);
    driver.wait(SECOND);

    assert!(driver.events.contains(&Event::Stuck { key: APPROVAL }));
    assert_eq!(driver.calls(), "pay pay");
}

#[test]
fn a_restart_repeats_a_pending_call_with_a_new_timeout() {
    let mut lab = lab_with_sagas(&config(order()), 1);
    for _ in 0..20 {
        let events = serve(&mut lab, 2 * DAY, |run| Some(wait_for_approval(run)));
        let calls: Vec<_> = runs(&events).map(|(_, run)| (run.key, run.attempt)).collect();
        assert_eq!(calls, [(APPROVAL, 1)]);
        lab.start(NODE, config(order())).unwrap();
    }

    lab.submit(NODE, Command::Report { key: APPROVAL, report: Report::Done("ann".into()) });
    let events = serve(&mut lab, SECOND, |run| Some(wait_for_approval(run)));
    assert!(matches!(ended(&events), Some((_, Ok(_)))));
}

/// A node with this many orders, and one slot for every hundred of them.
pub(crate) fn orders_and_a_refund(orders: usize) -> (Config, Lab<Executor>) {
    let plans = vec![order(), Plan::new("refund").stage([Step::pivot("refund")])];
    let config = Config { running_max: orders / 100, ..Config::new(NODE, plans) };
    let lab = lab_with_sagas(&config, orders);
    (config, lab)
}

#[test]
pub(crate) fn thousands_of_pending_calls_leave_the_slots_to_other_steps() {
    let (config, mut lab) = orders_and_a_refund(2_000);
    for _ in 0..2 {
        let events = serve(&mut lab, SECOND, |run| Some(wait_for_approval(run)));
        assert_eq!(runs(&events).count(), 2_000);

        lab.submit(NODE, Command::Start { id: None, plan: "refund", input: "".into() });
        assert!(ended(&serve(&mut lab, SECOND, |run| Some(succeed(run)))).is_some());
        lab.start(NODE, config.clone()).unwrap();
    }
}

#[test]
pub(crate) fn a_slow_call_gives_up_its_slot_after_the_timeout_of_the_node() {
    let (config, mut lab) = orders_and_a_refund(200);
    lab.submit(NODE, Command::Start { id: None, plan: "refund", input: "".into() });

    let answer = |run: &Run| if run.step == "refund" { Some(succeed(run)) } else { None };
    assert!(ended(&serve(&mut lab, config.call_timeout + SECOND, answer)).is_some());
}

#[test]
pub(crate) fn a_cancellation_does_not_wait_for_a_pending_call() {
    for position in 0..3 {
        let mut driver = Driver::started(config(order()), "");
        if position == 0 {
            driver.submit(Command::Pending { key: APPROVAL });
        }
        driver.cancel();
        if position == 1 {
            driver.submit(Command::Pending { key: APPROVAL });
        }
        driver.sync();
        if position == 2 {
            driver.submit(Command::Pending { key: APPROVAL });
        }
        driver.sync();
        assert_eq!(driver.calls(), "approval -approval", "position {position}");
    }
}

#[test]
pub(crate) fn a_cancellation_waits_for_a_slow_call() {
    let mut driver = Driver::started(config(order()), "");
    driver.wait(DAY);
    driver.submit_and_sync(CANCEL);
    assert_eq!(driver.calls(), "approval");

    driver.complete("approval");
    assert_eq!(driver.runs().last().unwrap().takes.get("approval").unwrap(), "approval");
}

#[test]
fn a_late_notice_that_a_call_is_pending_does_not_stop_its_retry() {
    let mut driver = Driver::started(config(order()), "");
    driver.report("approval", Report::Unknown("no response".into()));
    assert_eq!(driver.submit(Command::Pending { key: APPROVAL }), None);
    driver.wait(SECOND);
    assert_eq!(driver.calls(), "approval approval");

    driver.complete("approval");
    assert_eq!(driver.submit(Command::Pending { key: APPROVAL }), Some(Refusal::NotRunning));
}

/// Two approvers, whose names the pivot returns.
fn two_approvals() -> Script<(), ()> {
    let ask = |(), _: Job<()>| async { Err::<String, _>(NotDone::Pending) };
    let pay = |(), job: Job<(), Vec<String>>| async move { Ok(job.takes.join(" and ")) };
    Script::postcard("order")
        .stage([Act::undoable("approval", ask, |(), _| async { Ok(()) }).indexed(|()| 2)])
        .stage([Act::pivot("pay", pay).takes("approval")])
}

fn with_pending_approvals(script: &Script<(), ()>) -> Driver {
    let mut driver = Driver::begun(config(script.plan()), script.begin(None, &()).expect("it can be stored"));

    for run in driver.runs().cloned().collect::<Vec<_>>() {
        let command = script.execute_now((), &run);
        assert_eq!(command, Command::Pending { key: run.key });
        driver.submit(command);
    }
    driver
}

#[test]
fn later_steps_take_the_results_that_come_from_outside() {
    let script = two_approvals();
    let mut driver = with_pending_approvals(&script);
    for (step, name) in [(1, "bob"), (0, "ann")] {
        let command = script.complete(Key { step, ..APPROVAL }, "approval", &name.to_owned()).unwrap();
        assert_eq!(driver.submit(command), None);
    }

    let results = driver.finish(|run| script.execute_now((), run)).unwrap();
    assert_eq!(script.result(&results, "pay"), Ok("ann and bob".to_owned()));
}

#[test]
pub(crate) fn a_result_of_another_type_is_rejected() {
    let script = two_approvals();
    let error = script.complete(APPROVAL, "approval", &7_u32).unwrap_err();
    assert_eq!(error.to_string(), "step approval returns alloc::string::String, which does not match u32");
    assert!(matches!(script.complete(APPROVAL, "aproval", &()), Err(ResultError::Missing { .. })));

    // The key belongs to another script, so only the executor can notice.
    let other = Script::postcard("other").stage([Act::pivot("count", |(), _: Job<()>| async { Ok(7_u32) })]);
    let mut driver = with_pending_approvals(&script);
    let command = other.complete(APPROVAL, "count", &7_u32).unwrap();
    assert_eq!(driver.submit(command), Some(Refusal::InvalidResult));
}

/// The steps have the same type, and the position of the second one depends on the input.
#[test]
pub(crate) fn the_key_of_another_step_completes_nothing() {
    let script = two_approvals();
    let mut driver = with_pending_approvals(&script);
    let approve = |key| script.complete(key, "approval", &"ann".to_owned()).unwrap();
    for step in [0, 1] {
        driver.submit(approve(Key { step, ..APPROVAL }));
    }
    driver.sync();

    let pay = driver.runs().last().unwrap().key;
    assert_eq!(driver.submit(approve(pay)), Some(Refusal::OtherCall));
    driver.sync();
    assert_eq!(driver.outcome(), None);
}

#[test]
pub(crate) fn completing_an_action_does_not_end_its_compensation() {
    let script = two_approvals();
    let mut driver = with_pending_approvals(&script);
    driver.submit_and_sync(CANCEL);

    let command = script.complete(Key { undo: true, ..APPROVAL }, "approval", &"ann".to_owned()).unwrap();
    assert_eq!(driver.submit(command), Some(Refusal::OtherCall));
    assert!(!driver.wal.contains(&Record::Step { number: 1, step: 0, end: End::Undone }));
}

/// During a deployment, a key does not show to which version of a script it belongs.
#[test]
fn another_version_of_a_script_completes_a_step_that_it_has_moved() {
    let nothing = |(), _: Job<()>| async { Ok(()) };
    let approve = |(), _: Job<()>| async { Ok(String::new()) };
    let next = Script::postcard("order-2")
        .stage([Act::pivot("pay", nothing)])
        .stage([Act::surely("approval", approve)]);

    let mut driver = with_pending_approvals(&two_approvals());
    assert_eq!(driver.submit(next.complete(APPROVAL, "approval", &"ann".to_owned()).unwrap()), None);
}

/// The key of the charge is that of the approval in the next version.
#[test]
fn another_version_of_a_script_does_not_complete_the_step_in_the_place_of_its_own() {
    let act =
        |name| Act::undoable(name, |(), _: Job<()>| async { Ok(String::new()) }, |(), _| async { Ok(()) });
    let old = Script::postcard("order").stage([act("approval")]).stage([act("charge")]);
    let new =
        Script::postcard("order-2").stage([act("stock")]).stage([act("approval")]).stage([act("charge")]);

    let mut driver = Driver::begun(config(old.plan()), old.begin(None, &()).unwrap());
    driver.submit_and_sync(old.complete(APPROVAL, "approval", &"ann".to_owned()).unwrap());

    let charge = driver.runs().last().unwrap().key;
    let command = new.complete(charge, "approval", &"ann".to_owned()).unwrap();
    assert_eq!(driver.submit(command), Some(Refusal::OtherCall));
}

/// The executor's process gets only the bytes of each message, and calls `complete` itself.
#[test]
fn an_approval_is_forwarded_as_its_key_and_its_result() {
    #[derive(serde::Serialize, serde::Deserialize)]
    struct Approval {
        key: Key,
        name: String,
    }

    let send = |key, name: &str| postcard::to_vec(&Approval { key, name: name.to_owned() }).unwrap();
    let script = two_approvals();
    let receive = |message: Vec<u8>| {
        let approval: Approval = postcard::from_bytes(&message).unwrap();
        script.complete(approval.key, "approval", &approval.name).unwrap()
    };

    let mut driver = with_pending_approvals(&script);
    for (step, name) in [(0, "ann"), (1, "bob")] {
        let message = send(Key { step, ..APPROVAL }, name);
        assert_eq!(driver.submit(receive(message)), None);
    }
    driver.sync();

    let pay = driver.runs().last().unwrap().key;
    assert_eq!(driver.submit(receive(send(pay, "eve"))), Some(Refusal::OtherCall));

    let results = driver.finish(|run| script.execute_now((), run)).unwrap();
    assert_eq!(script.result(&results, "pay"), Ok("ann and bob".to_owned()));
}

/// The WALs of earlier releases have these bytes too.
#[test]
fn a_result_from_outside_is_encoded_and_stored_like_that_of_a_function() {
    let script = two_approvals();
    let command = script.complete(APPROVAL, "approval", &"ann".to_owned()).unwrap();
    let encoded = postcard::to_vec(&Some("ann")).unwrap();
    assert!(matches!(&command, Command::Complete { result, .. } if *result == encoded), "{command:?}");

    let mut driver = with_pending_approvals(&script);
    driver.submit(command);
    assert_eq!(driver.wal.last(), Some(&Record::Step { number: 1, step: 0, end: End::Done(encoded.into()) }));
}

#[test]
fn the_list_shows_the_name_direction_and_attempts_of_each_open_call() {
    let disks = Plan::from_input("vm", |plan, _| {
        Some(plan.stage([3, 5].map(|n| Step::undoable("disk").indexed(n).attempts_max(2))))
    });
    let mut lab = lab_with_sagas(&Config { attempts_max: 1, ..config(disks) }, 1);
    let mut calls_after = |millis| {
        serve(&mut lab, Duration::from_millis(millis), |run| (run.index == 5).then(|| time_out(run)));
        let status = lab.node(NODE).unwrap().list().next().unwrap();
        let calls = status.calls.into_iter();
        calls
            .map(|call| (call.step, call.index, call.key.undo, call.attempts, call.is_stuck))
            .collect::<Vec<_>>()
    };

    assert_eq!(calls_after(100), [("disk", 3, false, 1, false), ("disk", 5, false, 1, false)]);
    assert_eq!(calls_after(30_600), [("disk", 3, true, 1, false), ("disk", 5, true, 2, true)]);
}
