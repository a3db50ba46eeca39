//! A script never gives another script's saga a wrong value. The byte `7` is 55 to postcard and 7 as JSON, and postcard
//! reads `1250_i64` as `2500_u64`.

use core::future::ready;

use quorate_txn::saga::{
    ResultError,
    executor::{Act, Command, Job, Record, RecoverError, Refusal, Report, Run, Script},
};
use serde::{Deserialize, Serialize};

use crate::{
    driver::{Driver, FIRST, config},
    json_values::Stored,
};

/// Pairs of scripts that differ only in their format.
fn pairs() -> Vec<[Script<(), u8>; 2]> {
    let mut pairs = Vec::new();
    for is_indexed in [false, true] {
        let [postcard, json] = [Script::postcard("order"), Script::json("order")].map(|script| {
            let ask = Act::undoable("ask", |(), _: Job<u8>| ready(Ok(7_u8)), |(), _| ready(Ok(())));
            script.stage([if is_indexed { ask.indexed(|_| 1) } else { ask }])
        });
        pairs.push([postcard.clone(), json.clone()]);
        pairs.push([json, postcard]);
    }
    pairs
}

/// Starts a saga, and returns its first call.
fn started(script: &Script<(), u8>) -> (Driver, Run) {
    let driver = Driver::begun(config(script.plan()), script.begin(None, &7).expect("it can be stored"));

    let run = driver.runs().next().expect("a call").clone();
    (driver, run)
}

#[test]
fn a_node_does_not_start_with_the_other_format() {
    for [own, other] in pairs() {
        let (driver, _) = started(&own);
        let error = Driver::recover(config(other.plan()), driver.wal).err();
        assert_eq!(error, Some(RecoverError::PlanChanged { saga: FIRST, plan: "order".into() }));
    }
}

/// The stored fingerprints of open sagas include the format.
#[test]
pub(crate) fn the_fingerprint_shows_the_format() {
    for scripts in pairs() {
        let [own, other] = scripts.map(|script| {
            let Record::Begun { fingerprint, .. } = started(&script).0.wal[1] else {
                unreachable!("a saga begins first")
            };
            fingerprint
        });
        assert_ne!(own, other);
    }
}

#[test]
pub(crate) fn no_function_gets_an_input_in_the_other_format() {
    for [own, other] in pairs() {
        let (_, run) = started(&own);
        let report = Report::Unknown("the call belongs to another script".into());
        assert_eq!(other.execute_now((), &run), Command::Report { key: run.key, report });
        assert!(other.input(&run.input).is_err());
    }
}

#[test]
pub(crate) fn an_input_in_the_other_format_starts_no_saga() {
    for [own, other] in pairs() {
        let mut driver = Driver::new(config(own.plan()));
        let refusal = driver.submit(other.begin(None, &7).expect("it can be stored"));
        assert!(matches!(refusal, Some(Refusal::InvalidPlan { .. })), "{refusal:?}");
    }
}

#[test]
pub(crate) fn results_in_the_other_format_are_missing() {
    for [own, other] in pairs() {
        let (mut driver, _) = started(&own);
        let results = driver.finish(|run| own.execute_now((), run)).expect("no step fails");
        let result = other.result::<u8>(&results, "ask");
        assert!(matches!(result, Err(ResultError::Missing { .. })), "{result:?}");
    }
}

#[test]
pub(crate) fn the_other_format_completes_no_call() {
    for [own, other] in pairs() {
        let (mut driver, run) = started(&own);
        let command = other.complete(run.key, "ask", &55_u8).expect("it has the step's type");
        assert_eq!(driver.submit(command), Some(Refusal::InvalidResult));
    }
}

fn with_approval<R: Stored>(script: Script<(), u8>) -> Script<(), u8> {
    script.stage([Act::pivot("approval", |(), _: Job<u8>| ready(Err::<R, _>("no decision".into())))])
}

/// A handler completes a saga of `order`, whose approval is an `Old`, with the script `order-2`.
fn approve<Old: Stored, New: Stored>(
    empty: fn(&'static str) -> Script<(), u8>,
    approval: &New,
) -> Result<Old, Refusal> {
    let old = with_approval::<Old>(empty("order"));
    let new = with_approval::<New>(empty("order-2"));
    let (mut driver, run) = started(&old);

    let command = new.complete(run.key, "approval", approval).expect("it has the step's type");
    if let Some(refusal) = driver.submit(command) {
        return Err(refusal);
    }
    driver.sync();

    let results = driver.outcome().expect("the saga has ended").expect("it was approved");
    Ok(old.result(&results, "approval").expect("it has the step's type"))
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Bill {
    net: u32,
    tax: u32,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Swapped {
    tax: u32,
    net: u32,
}

#[test]
pub(crate) fn another_version_with_another_type_completes_nothing() {
    for empty in [Script::postcard, Script::json] {
        assert_eq!(approve::<u64, i64>(empty, &1250), Err(Refusal::InvalidResult));
        assert_eq!(approve::<Bill, _>(empty, &Swapped { tax: 19, net: 100 }), Err(Refusal::InvalidResult));
    }
}

#[test]
fn one_handler_serves_both_versions_if_their_types_match() {
    for empty in [Script::postcard, Script::json] {
        assert_eq!(approve(empty, &Bill { net: 100, tax: 19 }), Ok(Bill { net: 100, tax: 19 }));
    }
    assert_eq!(approve::<u32, u64>(Script::postcard, &1250), Ok(1250));
}
