//! The keys that the function of a step gets, and a service that acts once per idempotency key.
#![allow(clippy::disallowed_types, reason = "the functions of a script share the service")]

use core::time::Duration;
use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

use quorate_subjects::txn::saga::started_lab;
use quorate_txn::saga::executor::{Act, Config, Job, Key, NotDone, Script};

use crate::driver::{config, ended, serve};

#[path = "../examples/saga.rs"]
#[allow(dead_code, reason = "it is a program")]
mod example;

/// All its requests share one set of idempotency keys, and it knows nothing about compensation.
#[derive(Default)]
struct Bank {
    handled: BTreeSet<Key>,
    /// Each amount that it has booked, with the key of its step.
    bookings: Vec<String>,
}

type Client = Arc<Mutex<Bank>>;

/// The response to the first request with each key is lost.
fn book(bank: &Client, idempotency_key: Key, step: Key, amount: i32) -> Result<(), NotDone> {
    let mut bank = bank.lock().expect("no step has panicked");
    if bank.handled.contains(&idempotency_key) {
        return Ok(());
    }

    bank.handled.insert(idempotency_key);
    bank.bookings.push(format!("{step} {amount:+}"));
    Err("the response is lost".into())
}

async fn charge(bank: Client, job: Job<i32>) -> Result<(), NotDone> {
    book(&bank, job.call_key, job.resource, job.input)
}

/// Follows the guide: it first repeats an action whose outcome is unknown.
async fn refund(bank: Client, job: Job<i32>, charged: Option<()>) -> Result<(), NotDone> {
    if charged.is_none() {
        book(&bank, job.resource, job.resource, job.input)?;
    }
    book(&bank, job.call_key, job.resource, -job.input)
}

/// Runs a saga with this first step and a pivot that fails. The node restarts every `restart_after`.
fn compensate(act: Act<Client, i32>, restart_after: Duration) -> Client {
    let ship =
        Act::pivot("ship", |_, _: Job<i32>| async { Err::<(), _>(NotDone::Refused("refused".into())) });
    let script = Script::postcard("order").stage([act]).stage([ship]);
    let config = Config { attempts_max: 3, ..config(script.plan()) };
    let bank = Client::default();
    let mut lab = started_lab(config.clone());
    lab.submit(config.id, script.begin(None, &30).expect("a number can be stored"));

    let mut events = Vec::new();
    for _ in 0..3 {
        events.extend(serve(&mut lab, restart_after, |run| Some(script.execute_now(Arc::clone(&bank), run))));
        lab.start(config.id, config.clone()).expect("a valid WAL");
    }

    assert!(matches!(ended(&events), Some((_, Err(_)))), "the saga is not compensated: {events:?}");
    bank
}

/// Shorter than the first backoff, so that each retry is due to a restart.
const BEFORE_A_RETRY: Duration = Duration::from_millis(100);
const AFTER_THE_END: Duration = Duration::from_secs(60);

#[test]
pub(crate) fn a_service_that_acts_once_per_key_charges_and_refunds_once() {
    let plain_refund =
        |bank, job: Job<i32, Option<()>>| async move { book(&bank, job.call_key, job.resource, -job.input) };

    for restart_after in [BEFORE_A_RETRY, AFTER_THE_END] {
        let plain = Act::undoable("charge", charge, plain_refund);
        let with_takes = Act::undoable_with_takes("charge", charge, refund);
        for act in [plain, with_takes] {
            let bank = compensate(act.indexed(|_| 2), restart_after);
            let mut bookings = bank.lock().unwrap().bookings.clone();
            bookings.sort();
            assert_eq!(bookings, ["n1-1-0 +30", "n1-1-0 -30", "n1-1-1 +30", "n1-1-1 -30"]);
        }
    }
}

#[test]
fn a_compensation_that_repeats_its_action_makes_a_late_request_harmless() {
    let delayed_charge = |_, _: Job<i32>| async { Err::<(), _>("the request is delayed".into()) };
    let bank = compensate(Act::undoable_with_takes("charge", delayed_charge, refund), AFTER_THE_END);

    let key = "n1-1-0".parse().unwrap();
    book(&bank, key, key, 30).expect("the bank treats the late request as a retry");
    assert_eq!(bank.lock().unwrap().bookings, ["n1-1-0 +30", "n1-1-0 -30"]);
}

#[test]
fn a_new_job_equals_the_first_attempt_of_its_call() {
    let action = |_, job: Job<i32>| async move {
        assert_eq!(job, Job::new("n1-1-0".parse()?, 30, ()));
        Ok(7)
    };
    let compensation = |_, job: Job<i32, Option<u8>>| async move {
        assert_eq!(job, Job::new("n1-1-0-undo".parse()?, 30, Some(7)));
        Ok(())
    };
    compensate(Act::undoable("charge", action, compensation), AFTER_THE_END);
}

/// The third guest's trip exceeds its budget.
#[test]
pub(crate) fn the_example_leaves_nothing_of_a_failed_trip() {
    let sold = example::book_trips().unwrap();
    assert_eq!(
        sold.join(", "),
        "320 from ann, 320 from bob, a room for ann, a room for bob, a seat for ann, a seat for bob"
    );
}

#[test]
fn an_action_and_its_compensation_share_only_their_resource() {
    let charge = Job::new("n1-7-0".parse().unwrap(), (), ());
    let refund = Job::new("n1-7-0-undo".parse().unwrap(), (), ());
    assert_ne!(charge.call_key.to_string(), refund.call_key.to_string(), "the service skips the refund");
    assert_eq!(charge.resource, refund.resource);
}
