//! A start with the caller's id is idempotent, and its saga has one outcome.
#![allow(clippy::disallowed_types, reason = "an input has a `HashMap`")]

use std::collections::HashMap;

use quorate_txn::saga::{
    RecordError,
    executor::{
        Act, Command, Config, Durable, Event, Failure, Job, Plan, Record, RecoverError, Refusal, Report, Run,
        SagaId, Script, Step,
    },
};
use serde::{Serialize, de::DeserializeOwned};

use crate::driver::{CANCEL, Driver, FIRST, config, succeed};

fn trip() -> Config {
    let bookings = [Step::undoable("hotel"), Step::undoable("car")];
    let trip = Plan::new("trip").stage(bookings).stage([Step::pivot("pay")]);
    let tour = Plan::new("tour").stage([Step::pivot("pay")]);
    Config { attempts_max: 1, ..Config::new(FIRST.node, vec![trip, tour]) }
}

fn start(id: &str) -> Command {
    Command::Start { id: Some(id.into()), plan: "trip", input: "ann".into() }
}

/// The sagas whose start was confirmed since the latest restart.
fn started(driver: &Driver) -> Vec<SagaId> {
    let saga = |event: &Event| if let Event::Started { saga, .. } = event { Some(*saga) } else { None };
    driver.events.iter().filter_map(saga).collect()
}

#[test]
pub(crate) fn a_repeated_start_is_confirmed_only_when_the_first_is_durable() {
    let mut driver = Driver::new(trip());
    driver.submit(start("t1"));
    let records = driver.wal.len();
    assert_eq!(driver.submit(start("t1")), None);
    assert_eq!((started(&driver), driver.wal.len()), (vec![], records));

    driver.sync();
    assert_eq!((started(&driver), &*driver.calls()), (vec![FIRST; 2], "hotel car"));
}

#[test]
pub(crate) fn an_id_with_another_plan_or_input_is_rejected() {
    let mut driver = Driver::begun(trip(), start("t1"));
    for has_ended in [false, true] {
        if has_ended {
            driver.finish(succeed).unwrap();
        }

        for (plan, input) in [("tour", "ann"), ("trip", "bob"), ("trip", "")] {
            let other = Command::Start { id: Some("t1".into()), plan, input: input.into() };
            assert_eq!(driver.submit(other), Some(Refusal::IdInUse));
        }
    }
}

#[test]
pub(crate) fn an_id_has_1_to_256_bytes() {
    let mut driver = Driver::new(trip());
    for id in [String::new(), "x".repeat(257), "é".repeat(129)] {
        assert_eq!(driver.submit(start(&id)), Some(Refusal::InvalidId));
    }
    assert_eq!(driver.wal, []);
    assert_eq!(driver.submit(start(&"x".repeat(256))), None);
}

#[test]
fn a_full_node_still_confirms_a_repeated_start() {
    let mut driver = Driver::begun(Config { sagas_max: 1, ..trip() }, start("t1"));
    assert_eq!(driver.submit(start("t2")), Some(Refusal::Busy));
    assert_eq!(driver.submit(start("t1")), None);
}

#[derive(Clone, Copy, Debug)]
enum Way {
    Done,
    Refused,
    Exhausted,
    Cancelled,
}

const WAYS: [Way; 4] = [Way::Done, Way::Refused, Way::Exhausted, Way::Cancelled];

fn answer(way: Way, run: &Run) -> Command {
    let report = match (way, run.step, run.key.undo) {
        (Way::Refused, "pay", false) => Report::Failed("declined".into()),
        (Way::Exhausted, "car", false) => Report::Unknown("no route".into()),
        _ => return succeed(run),
    };
    Command::Report { key: run.key, report }
}

/// Submits the start twice, and drives its saga to the end. Returns a checkpoint after each input.
fn drive(driver: &mut Driver, start: &Command, way: Way) -> Vec<Vec<Record>> {
    let mut checkpoints = Vec::new();
    let mut take_checkpoint = |driver: &Driver| {
        let mut records = Vec::new();
        driver.node.machine().checkpoint(&mut |record| records.push(record));
        checkpoints.push(records);
    };

    for _ in 0..2 {
        assert_eq!(driver.submit(start.clone()), None);
        take_checkpoint(driver);
    }
    for nth in 0.. {
        driver.sync();
        take_checkpoint(driver);
        let Some(command) = driver.runs().nth(nth).map(|run| answer(way, run)) else { break };

        if matches!(way, Way::Cancelled) {
            driver.submit(CANCEL);
            take_checkpoint(driver);
        }
        driver.submit(command);
        take_checkpoint(driver);
    }
    checkpoints
}

#[test]
pub(crate) fn every_prefix_and_checkpoint_gives_the_same_saga_and_outcome() {
    let failures = [
        None,
        Some("step pay failed: declined"),
        Some("step car failed: no route"),
        Some("the saga was cancelled"),
    ];
    for (way, failure) in WAYS.into_iter().zip(failures) {
        let mut first = Driver::new(trip());
        let checkpoints = drive(&mut first, &start("t1"), way);
        let outcome = first.outcome().expect("the saga has ended");
        assert_eq!(outcome.as_ref().err().map(Failure::to_string).as_deref(), failure);

        let prefixes = (0..=first.wal.len()).map(|length| first.wal[..length].to_vec());
        for wal in prefixes.chain(checkpoints) {
            let stored = postcard::to_vec(&wal).unwrap();
            let mut driver = Driver::recover(trip(), postcard::from_bytes(&stored).unwrap()).unwrap();
            drive(&mut driver, &start("t1"), way);

            assert_eq!(started(&driver), [FIRST; 2], "{way:?} after {wal:?}");
            assert_eq!(driver.node.machine().outcome("t1"), Some(&outcome), "{way:?} after {wal:?}");
        }
    }
}

#[test]
pub(crate) fn a_reason_without_the_record_that_follows_it_does_not_count() {
    let mut driver = Driver::begun(trip(), start("t1"));
    driver.cancel();
    let reason = driver.wal.iter().position(|record| matches!(record, Record::Reason { .. })).unwrap();

    let mut restarted = Driver::recover(trip(), driver.wal[..=reason].to_vec()).unwrap();
    let mut checkpoint = Vec::new();
    restarted.node.machine().checkpoint(&mut |record| checkpoint.push(record));
    assert_eq!(checkpoint, restarted.wal, "a checkpoint must give the same image");
    assert_eq!(restarted.finish(succeed).err(), None);
}

#[test]
pub(crate) fn a_saga_without_an_id_records_no_reason_and_no_outcome() {
    for way in WAYS {
        let start = Command::Start { id: None, plan: "trip", input: "ann".into() };
        let mut driver = Driver::new(trip());
        let checkpoints = drive(&mut driver, &start, way);
        assert_eq!(driver.node.machine().open(), 0);

        for record in driver.wal.iter().chain(checkpoints.iter().flatten()) {
            let is_progress =
                matches!(record, Record::Begun { .. } | Record::Step { .. } | Record::Ended { .. });
            assert!(is_progress || *record == Record::Node(FIRST.node), "{record:?}");
        }
    }
}

#[test]
pub(crate) fn records_that_contradict_the_ids_are_rejected() {
    let mut driver = Driver::begun(trip(), start("t1"));
    let open = driver.wal.clone();
    driver.finish(succeed).unwrap();
    let ended = driver.wal;

    let error = |wal: &[Record], record: &Record| {
        let error = Driver::recover(trip(), [wal, core::slice::from_ref(record)].concat()).err();
        if let Some(RecoverError::Record(error)) = error { Some(error) } else { None }
    };
    let second =
        Record::BegunAs { id: "t1".into(), number: 2, plan: "trip".into(), fingerprint: 0, input: "".into() };
    assert_eq!(error(&open, &second), Some(RecordError::IdInUse { number: 2 }));
    assert_eq!(error(&ended, &second), Some(RecordError::IdInUse { number: 2 }));
    assert_eq!(error(&ended, ended.last().unwrap()), Some(RecordError::IdInUse { number: 1 }));
    assert_eq!(error(&open, &Record::Forgotten), Some(RecordError::NothingRemembered));
}

fn order<I: Serialize + DeserializeOwned + 'static>() -> Script<(), I> {
    Script::json("order").stage([Act::pivot("pay", |(), _: Job<I>| async { Ok(()) })])
}

#[test]
pub(crate) fn a_retry_whose_hash_map_has_another_order_joins_its_saga() {
    let script = order::<Vec<HashMap<String, HashMap<u32, u32>>>>();
    let cart = |price| {
        let item = |number| (format!("item {number}"), (0..8).map(|size| (size, price)).collect());
        script.begin(Some("o1"), &vec![(0..20).map(item).collect()]).unwrap()
    };
    assert_ne!(cart(5), cart(5), "each map has its own order");

    let mut driver = Driver::begun(config(script.plan()), cart(5));
    assert_eq!((driver.submit(cart(5)), driver.submit(cart(6))), (None, Some(Refusal::IdInUse)));

    driver.finish(|run| script.execute_now((), run)).unwrap();
    driver.restart();
    assert_eq!((driver.submit(cart(5)), driver.submit(cart(6))), (None, Some(Refusal::IdInUse)));
    assert_eq!(started(&driver), [FIRST]);
}

#[test]
pub(crate) fn different_json_inputs_are_no_retries() {
    let script = order::<serde_json::Value>();
    let texts = [
        r#"{"a":1,"b":2}"#,
        r#"{"a":2,"b":1}"#,
        r#"{"a":1,"c":2}"#,
        r#"{"a":1,"b":"2"}"#,
        r#"{"a":1,"b":2,"c":null}"#,
        r#"{"a":{"b":2}}"#,
        r#"[{"a":1},{"b":2}]"#,
        r#"[{"b":2},{"a":1}]"#,
        r#"[[{"a":1}],{"b":2}]"#,
        r#""{a""#,
        r#""{b""#,
        "{}",
        "[]",
        "[{}]",
    ];
    let start = |text| script.begin(Some("o1"), &serde_json::from_str(text).unwrap()).unwrap();

    for first in texts {
        let mut driver = Driver::begun(config(script.plan()), start(first));
        for second in texts {
            let refusal = (second != first).then_some(Refusal::IdInUse);
            assert_eq!(driver.submit(start(second)), refusal, "{second} after {first}");
        }
    }
}

/// The records of a refused saga, a cancelled one and a completed one with a JSON input, apart from their steps.
fn new_records() -> Vec<Record> {
    let mut records = Vec::new();
    for way in [Way::Refused, Way::Cancelled] {
        let mut driver = Driver::new(trip());
        drive(&mut driver, &start("t1"), way);
        records.extend(driver.wal);
    }

    let script = order::<serde_json::Value>();
    let start = script.begin(Some("o1"), &serde_json::json!({ "a": [{ "b": 1 }] })).expect("an input");
    let mut driver = Driver::begun(config(script.plan()), start);
    driver.wait(core::time::Duration::from_secs(1));
    driver.finish(|run| script.execute_now((), run)).expect("the saga completes");
    records.extend(driver.wal);

    records.push(Record::Forgotten);
    records.retain(|record| !matches!(record, Record::Node(_) | Record::Step { .. }));
    records
}

/// Each line has a record as postcard, and with its names. The digest of a start is stored too.
#[test]
fn the_records_of_ids_keep_their_encoding() {
    let mut lines = Vec::new();
    for record in new_records() {
        let bytes = postcard::to_vec(&record).unwrap();
        let hex: Vec<_> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        lines.push(format!("{} {}", hex.concat(), serde_json::to_string(&record).unwrap()));
    }
    assert_eq!(lines, include_str!("golden/saga-ids.txt").lines().collect::<Vec<_>>());
}
