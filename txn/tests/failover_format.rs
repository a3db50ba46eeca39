//! The stored form of a replicated log. Each sample is read by its names, and compared in postcard, so neither a name nor
//! a position can change.

use quorate_sim::laws::Golden;
use quorate_txn::saga::replicated::{Entry, Part};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

fn encoded<T: Serialize + DeserializeOwned>(value: &Value) -> Vec<u8> {
    let read: T = serde_json::from_value(value.clone()).expect("the names are unchanged");
    assert_eq!(serde_json::to_value(&read).expect("it can be encoded"), *value);
    postcard::to_vec(&read).expect("it can be encoded")
}

fn position() -> Value {
    json!({"epoch": 1, "owner": 2, "changes": 3})
}

fn retried() -> Value {
    json!({"Retried": {"number": 4, "step": 5, "attempts": 6, "error": "down", "is_stuck": true}})
}

fn record() -> Value {
    json!({"Step": {"number": 4, "step": 5, "end": {"Done": [6]}}})
}

fn entries() -> Vec<(&'static str, Value)> {
    let step = json!({"name": "disk", "index": 2});
    let request = |operation: Value| json!({"Request": {"token": 7, "answered_before": 8, "request": {"id": "a", "operation": operation}}});
    let append = |change: Value| json!({"Append": {"position": position(), "changes": [change]}});

    vec![
        ("start", request(json!({"Start": {"plan": "vm", "input": [1]}}))),
        ("complete", request(json!({"Complete": {"plan": "vm", "step": step, "result": [1]}}))),
        ("refuse", request(json!({"Refuse": {"step": step, "reason": "no"}}))),
        ("settle", request(json!({"Settle": {"step": step}}))),
        ("cancel", request(json!("Cancel"))),
        ("claim of a leader", json!({"Claim": {"owner": 2, "epoch": 1, "changes": null}})),
        ("claim after a timeout", json!({"Claim": {"owner": 2, "epoch": 1, "changes": 3}})),
        ("record", append(json!({"Record": record()}))),
        ("answer", append(json!({"Answer": {"answer": "Accepted", "records": [record()]}}))),
        ("retried", append(retried())),
        ("heartbeat", append(json!("Heartbeat"))),
    ]
}

fn parts() -> Vec<(&'static str, Value)> {
    let answer = |answer: Value| json!({"Answer": {"token": 7, "answer": answer}});
    let mut parts = vec![
        ("record", json!({"Record": record()})),
        ("node", json!({"Node": {"number": 4, "node": 2}})),
        ("retried", retried()),
        ("request", json!({"Request": {"token": 7, "request": {"id": "a", "operation": "Cancel"}}})),
        ("counts", json!({"Counts": {"position": position(), "begun": 4, "ended": 5, "answered": 6}})),
        ("TooLarge", answer(json!({"TooLarge": {"bytes": 9, "max": 8}}))),
    ];

    let answers = "Accepted UnknownPlan Busy NotRunning NotStuck InvalidPlan UnknownSaga TooLate InvalidResult \
        OtherCall IdInUse InvalidId TooManyOutcomes OtherPlan";
    parts.extend(answers.split(' ').map(|name| (name, answer(json!(name)))));
    parts
}

#[test]
fn entries_and_snapshots_keep_their_golden_bytes() {
    let mut golden = Golden::in_file("tests/golden/replicated.hex");
    for (name, entry) in entries() {
        golden = golden.sample(format!("entry, {name}"), encoded::<Entry>(&entry));
    }
    for (name, part) in parts() {
        golden = golden.sample(format!("part, {name}"), encoded::<Part>(&part));
    }
    golden.check().unwrap_or_else(|difference| panic!("{difference}"));
}
