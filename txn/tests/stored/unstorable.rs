//! A result that cannot be stored is reported with its cause after the first attempt.

use core::{future::ready, time::Duration};

use quorate_txn::saga::executor::{Act, Command, Config, Event, Job, Script};

use crate::{
    driver::{Driver, config},
    json_values::Stored,
};

fn pivot<R: Stored>(result: R) -> Script<(), ()> {
    Script::json("order").stage([Act::pivot("rate", move |(), _: Job<()>| ready(Ok(result.clone())))])
}

fn begun(script: &Script<(), ()>) -> Driver {
    let config = Config { attempts_max: 3, data_bytes_max: 100, ..config(script.plan()) };
    Driver::begun(config, script.begin(None, &()).expect("it can be stored"))
}

/// Executes the latest call. Returns the cause of its retry, if there is one.
fn attempt(driver: &mut Driver, script: &Script<(), ()>) -> Option<String> {
    let command = script.execute_now((), driver.runs().last().expect("a call"));
    assert!(matches!(command, Command::Report { .. }), "{command:?}");

    let before = driver.events.len();
    assert_eq!(driver.submit(command), None);
    driver.sync();
    for event in &driver.events[before..] {
        if let Event::Retrying { error, .. } = event {
            return Some(error.clone());
        }
    }
    None
}

fn stuck_events(driver: &Driver) -> usize {
    driver.events.iter().filter(|event| matches!(event, Event::Stuck { .. })).count()
}

#[test]
pub(crate) fn a_pivot_is_stuck_after_one_attempt_and_ends_when_it_is_corrected() {
    let script = pivot(Some(f64::INFINITY));
    let mut driver = begun(&script);
    for _ in 0..2 {
        assert!(attempt(&mut driver, &script).unwrap().contains("not finite"));
        assert_eq!(stuck_events(&driver), 1);
        driver.wait(Duration::from_secs(10));
    }

    assert_eq!(attempt(&mut driver, &pivot(Some(1.5))), None);
    assert!(driver.outcome().unwrap().is_ok());
}

#[test]
pub(crate) fn a_result_that_is_too_large_is_stuck_after_one_attempt() {
    let script = pivot("x".repeat(98));
    let mut driver = begun(&script);
    let cause = attempt(&mut driver, &script).unwrap();
    assert_eq!(cause, "the result has 101 bytes, but `data_bytes_max` is 100");
    assert_eq!(stuck_events(&driver), 1);

    assert_eq!(attempt(&mut driver, &pivot("x".repeat(97))), None);
    assert!(driver.outcome().unwrap().is_ok());
}

#[test]
fn an_operator_can_settle_it_after_the_first_attempt() {
    let script = pivot(f32::INFINITY);
    let mut driver = begun(&script);
    attempt(&mut driver, &script);

    let key = driver.runs().last().unwrap().key;
    driver.submit_and_sync(Command::Settle { key });
    assert!(driver.outcome().unwrap().is_ok());
}

#[test]
pub(crate) fn a_compensable_step_is_not_stuck_but_compensated_after_its_attempts() {
    let rate = Act::undoable("rate", |(), _: Job<()>| ready(Ok(Some(f64::NAN))), |(), _| ready(Ok(())));
    let script = Script::json("order").stage([rate]);
    let mut driver = begun(&script);
    for _ in 0..4 {
        attempt(&mut driver, &script);
        driver.wait(Duration::from_secs(10));
    }

    assert_eq!(driver.calls(), "rate rate rate -rate");
    assert_eq!(stuck_events(&driver), 0);
    let failure = driver.outcome().unwrap().unwrap_err();
    assert!(failure.to_string().contains("not finite"), "{failure}");
}
