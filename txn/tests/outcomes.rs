//! What `Ended` says, with and without a crash.

use quorate_machine::{Durable, Effect, Seed, Stepper, Time};
use quorate_txn::saga::{
    Act, Config, Image, Job, NotDone, Plan, Record, Report, Script, Step,
    executor::{Command, Event, Executor, Failure},
};

use crate::driver::{Driver, config, succeed};

/// The process is killed right after it has written its last record.
#[test]
pub(crate) fn a_driver_that_works_in_order_never_loses_an_outcome() {
    let config = config(Plan::new("order").stage([Step::pivot("pay")]));
    let mut driver = Driver::started(config.clone(), "");
    driver.report("pay", Report::Done("receipt".into()));
    let mut image = Image::default();
    for record in &driver.wal {
        Executor::absorb(&mut image, record.clone()).unwrap();
    }
    let mut node =
        Stepper::new(Executor::recover(config, image, Seed::from_parts(0, 0), Time::ZERO).unwrap());
    let Some(Effect::Emit(Event::Ended { outcome, .. })) = node.poll(Time::ZERO) else {
        panic!("the saga is closed before its outcome is reported")
    };
    assert_eq!(outcome.unwrap().get("pay").unwrap(), "receipt");
}

/// The loop asks for a checkpoint right after each sync, and is killed before it has polled `Ended`.
#[test]
fn a_checkpoint_does_not_lose_the_outcome_of_a_saga() {
    let config = config(Plan::new("order").stage([Step::pivot("pay")]));
    let now = Time::ZERO;
    let executor = Executor::recover(config.clone(), Image::default(), Seed::from_parts(0, 0), now);
    let mut node = Stepper::new(executor.unwrap());
    node.submit(now, Command::Start { id: None, plan: "order", input: "".into() });

    let mut wal = Vec::new();
    for _ in ["start", "pay"] {
        let mut last = None;
        while let Some(effect) = node.poll(now) {
            match effect {
                Effect::Persist { ticket, record } => {
                    wal.push(record);
                    last = ticket.or(last);
                }
                Effect::Emit(Event::Run(run)) => {
                    node.submit(now, succeed(&run));
                }
                Effect::Emit(_) | Effect::Send { .. } => {}
            }
        }

        node.persisted(now, last.unwrap());
        let ticket = node.checkpoint(|_| Err("the WAL was replaced"));
        assert_eq!(ticket, Ok(None));
    }

    assert!(Driver::recover(config, wal).unwrap().outcome().is_some());
}

/// The last disk is still queued when the car fails, so it is abandoned without a call.
#[test]
pub(crate) fn the_failed_step_is_known_after_a_restart() {
    for restarts in [false, true] {
        let disks = (0..3).map(|n| Step::undoable("disk").indexed(n));
        let plan =
            Plan::new("trip").stage(disks.chain([Step::undoable("car").indexed(7), Step::undoable("boat")]));
        let mut driver = Driver::started(Config { running_max: 2, ..config(plan) }, "");
        driver.complete("disk");
        driver.report_and_sync("car", Report::Failed("refused".into()));
        assert_eq!(driver.calls(), "disk disk car boat");
        if restarts {
            driver.restart();
        }
        let failure = driver.finish(succeed).unwrap_err();
        assert!(matches!(&failure, Failure::Step { step, index: 7, .. } if step == "car"), "{failure:?}");
        let text = if restarts { "step car[7] failed" } else { "step car[7] failed: refused" };
        assert_eq!(failure.to_string(), text, "a saga without an id records no text");
    }
}

/// The flight fails after the saga's outcome is decided, so it must not become the reason.
#[test]
pub(crate) fn a_restart_never_replaces_the_reason_with_another() {
    for cancels in [false, true] {
        let plan = Plan::new("trip").stage(["hotel", "flight", "car"].map(Step::undoable));
        let mut driver = Driver::started(config(plan), "");
        if cancels {
            driver.cancel();
        } else {
            driver.report("car", Report::Failed("refused".into()));
        }
        driver.report("flight", Report::Failed("refused".into()));
        let first = driver.finish(succeed);
        assert_eq!(first == Err(Failure::Cancelled), cancels);
        // A crash loses the record that closes the saga.
        assert_eq!(driver.wal.pop(), Some(Record::Ended { number: 1 }));
        let second = Driver::recover(driver.config, driver.wal).unwrap().outcome().unwrap().unwrap_err();
        if cancels {
            assert_eq!(second, Failure::Unrecorded);
        } else {
            assert_eq!(second.to_string(), "step car failed");
        }
    }
}

#[test]
fn a_step_that_uses_up_its_attempts_has_failed() {
    let plan = Plan::new("trip").stage([Step::undoable("hotel")]);
    let mut driver = Driver::started(Config { attempts_max: 1, ..config(plan) }, "");
    driver.report("hotel", Report::Unknown("no response".into()));
    assert_eq!(driver.cancel(), None);
    assert_eq!(driver.finish(succeed).unwrap_err().to_string(), "step hotel failed: no response");
}

fn order(name: &'static str) -> Script<(), u8> {
    let price = |(), _: Job<u8>| async { Ok(120_i32) };
    let mail = |(), _: Job<u8>| async { Err::<(), _>(NotDone::Refused("refused".into())) };
    Script::postcard(name).stage([Act::pivot("price", price)]).stage([Act::surely("mail", mail)])
}

#[test]
pub(crate) fn a_script_decodes_a_result_only_as_the_value_that_was_returned() {
    let script = order("order");
    let mut driver = Driver::new(Config { attempts_max: 1, ..config(script.plan()) });
    driver.submit(script.begin(None, &3).unwrap());
    for _ in ["price", "mail"] {
        driver.sync();
        let report = script.execute_now((), driver.runs().last().unwrap());
        driver.submit(report);
    }
    let key = driver.node.machine().stuck().next().unwrap();
    driver.submit_and_sync(Command::Settle { key });
    let Some(Event::Ended { plan: "order", input, outcome: Ok(results), .. }) = driver.events.last() else {
        panic!("{:?}", driver.events)
    };
    assert_eq!((script.input(input), script.result(results, "price")), (Ok(3), Ok(120_i64)));
    let error = |script: &Script<(), u8>, step| script.result::<u32>(results, step).unwrap_err().to_string();
    assert_eq!(error(&script, "price"), "step price returns i32, which does not match u32");
    assert_eq!(error(&script, "mail"), "step mail was settled by an operator, and has no result");
    assert_eq!(error(&script, "prize"), "there is no result of step prize of plan order");
    assert_eq!(error(&order("other"), "price"), "there is no result of step price of plan other");
    assert!(order("other").input(input).is_err());
}
