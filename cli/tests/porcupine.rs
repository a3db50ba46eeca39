//! Tests `quorate check` on Porcupine's operations.

use std::process::Output;

use quorate_machine::Rng;
use serde_json::{Value, json};

use crate::common::{Files, assert_contains, output, stderr, stdout};

/// The return time of an operation that never returned.
const NEVER: i64 = i64::MAX;

fn check(model: &str, operations: &[Value]) -> Output {
    let files = Files::new();
    output(&["check", "--model", model, &files.write("history.json", json!(operations).to_string())])
}

fn verdict(model: &str, operations: &[Value]) -> String {
    stdout(&check(model, operations)).trim_end().rsplit('\t').next().unwrap().to_owned()
}

fn write(client: u64, key: &str, value: u64, [call, returned]: [i64; 2]) -> Value {
    let input = json!({"f": "write", "key": key, "value": value});
    json!({"ClientId": client, "Input": input, "Call": call, "Return": returned})
}

/// A read that finds no value.
fn read_nil(client: u64, key: &str, [call, returned]: [i64; 2]) -> Value {
    json!({"ClientId": client, "Input": {"f": "read", "key": key}, "Call": call, "Return": returned})
}

#[test]
fn a_tie_or_a_timeout_does_not_end_the_sessions() {
    let stale_read = read_nil(0, "x", [20, 30]);
    for (name, others, expected) in [
        ("another client has a tie", vec![read_nil(1, "x", [0, 5]), read_nil(1, "x", [5, 8])], "false"),
        (
            "another client has a timeout",
            vec![write(1, "x", 2, [0, NEVER]), read_nil(1, "x", [5, 8])],
            "false",
        ),
        ("another client overlaps itself", vec![read_nil(1, "x", [0, 6]), read_nil(1, "x", [5, 8])], "false"),
        ("the client has a timeout", vec![write(0, "y", 2, [12, NEVER])], "false"),
        ("the client has a timeout at a tie", vec![write(0, "y", 2, [10, NEVER])], "false"),
        ("all clients have the id 0", vec![read_nil(0, "x", [5, 25])], "true"),
    ] {
        let operations = [vec![write(0, "x", 1, [0, 10]), stale_read.clone()], others].concat();
        for model in ["sequential", "causal", "pram", "sessions"] {
            assert_eq!(verdict(model, &operations), expected, "{model}: {name}");
        }
    }
}

#[test]
fn equal_times_order_only_the_session_of_one_client() {
    for (reader, expected) in [(0, "false"), (1, "true")] {
        let operations = [write(0, "x", 1, [0, 10]), read_nil(reader, "x", [10, 30])];
        for model in ["sequential", "causal"] {
            assert_eq!(verdict(model, &operations), expected, "{model}, client {reader}");
        }

        // For linearizability, equal times overlap, as in Porcupine.
        for model in ["linearizable", "register"] {
            assert_eq!(verdict(model, &operations), "true", "{model}, client {reader}");
        }
    }

    // Each read overlaps the write of the other client.
    let two_ties = [
        write(0, "x", 1, [0, 10]),
        read_nil(0, "y", [10, 20]),
        write(1, "y", 1, [0, 10]),
        read_nil(1, "x", [10, 20]),
    ];
    assert_eq!(verdict("linearizable", &two_ties), "true");

    // The order of the file says nothing about two operations that take no time.
    assert_eq!(verdict("sequential", &[write(0, "x", 1, [5, 5]), read_nil(0, "x", [5, 5])]), "true");
}

#[test]
fn a_model_that_holds_for_lack_of_sessions_gets_a_warning() {
    let warning = "there are no sessions to check";
    let without_sessions = [write(0, "x", 1, [0, 10]), read_nil(0, "x", [5, 25]), read_nil(0, "x", [20, 30])];
    assert_contains(&stderr(&check("causal", &without_sessions)), warning);

    let with_session = [read_nil(0, "x", [0, 10]), write(0, "x", 1, [20, 30])];
    assert_eq!(stderr(&check("causal", &with_session)), "");
}

/// Writes "a", tries to replace `expected` by "b", and then reads `found`.
fn swap(model: &str, expected: &str, result: &Value, returned: i64, found: &str) -> [Value; 3] {
    let (write, read) = if model == "kv" { ("put", "get") } else { ("write", "read") };
    let cas = json!({"f": "cas", "key": "k", "value": [expected, "b"]});
    [
        json!({"Input": {"f": write, "key": "k", "value": "a"}, "Call": 0, "Return": 10}),
        json!({"Input": cas, "Call": 20, "Output": result, "Return": returned}),
        json!({"Input": {"f": read, "key": "k"}, "Call": 40, "Output": found, "Return": 50}),
    ]
}

#[test]
fn a_cas_that_returns_false_has_not_swapped() {
    for (name, expected, result, found, is_legal) in [
        ("a real mismatch", "c", json!(false), "a", true),
        ("a swap that was denied", "a", json!(false), "b", false),
        ("a mismatch that is none", "a", json!(false), "a", false),
        ("a swap", "a", json!(true), "b", true),
        ("a swap without an output", "a", Value::Null, "b", true),
    ] {
        for model in ["cas-register", "kv"] {
            let operations = swap(model, expected, &result, 30, found);
            assert_eq!(verdict(model, &operations), is_legal.to_string(), "{model}: {name}");
        }
    }
}

#[test]
fn a_cas_that_timed_out_needs_the_greatest_return_time() {
    for result in [Value::Null, json!(false), json!("timeout")] {
        for found in ["a", "b"] {
            let operations = swap("cas-register", "a", &result, NEVER, found);
            assert_eq!(verdict("cas-register", &operations), "true", "{result}, {found}");
        }
    }

    let returned = check("cas-register", &swap("cas-register", "c", &json!("timeout"), 30, "a"));
    assert_contains(&stdout(&returned), "\tfalse");
    assert_contains(&stderr(&returned), "If it timed out");
}

#[test]
fn a_document_may_have_a_field_called_key() {
    let document = json!({"key": "a", "n": 1});
    let operations = [
        json!({"Input": {"f": "write", "key": "x", "value": document}, "Call": 0, "Return": 5}),
        json!({"Input": {"f": "read", "key": "x"}, "Call": 6, "Output": document, "Return": 9}),
    ];
    assert_eq!(verdict("register", &operations), "true");
}

#[test]
fn an_output_may_leave_its_key_unset_but_not_name_another() {
    for (key, returned_key, is_accepted) in [
        (json!("x"), json!(""), true),
        (json!(7), json!(0), true),
        (json!(0), json!(0), true),
        (json!("x"), json!("y"), false),
    ] {
        let call = json!({"f": "read", "key": key});
        let result = json!({"f": "read", "key": returned_key});
        let operations = json!([{"Input": call, "Call": 0, "Output": result, "Return": 5}]);
        let events = json!({"events": [
            {"Id": 0, "Kind": false, "Value": call},
            {"Id": 0, "Kind": true, "Value": result},
        ]});

        let files = Files::new();
        for history in [operations, events] {
            let file = files.write("history.json", history.to_string());
            let checked = output(&["check", "--model", "register", &file]);
            assert_eq!(checked.status.success(), is_accepted, "{history}");
            assert_eq!(stderr(&checked).contains("the key that was asked for"), !is_accepted, "{history}");
        }
    }
}

/// A correct history of five clients with a coarse clock. Each operation takes effect at its call.
fn history_with_ties(seed: u64) -> Vec<Value> {
    let mut rng = Rng::new(seed);
    let mut registers = [None; 2];
    let mut free_at = [0; 5];
    let mut operations = Vec::new();

    for value in 0..100 {
        let client = (0..free_at.len()).min_by_key(|client| free_at[*client]).unwrap();
        let call = free_at[client];
        let returned = call + rng.draw() % 4;
        free_at[client] = returned + rng.draw() % 2;

        let key = usize::from(rng.draw() % 10 < 5);
        let f = if rng.draw() % 10 < 5 { "read" } else { "write" };
        if f == "write" {
            registers[key] = Some(value);
        }
        let input = json!({"f": f, "key": key, "value": value});
        let result = registers[key];
        operations.push(
            json!({"ClientId": client, "Input": input, "Call": call, "Output": result, "Return": returned}),
        );
    }
    operations
}

#[test]
fn a_linearizable_history_with_ties_is_sequential_without_a_long_search() {
    let files = Files::new();
    for seed in 0..5 {
        let file = files.write("history.json", json!(history_with_ties(seed)).to_string());
        let checked = output(&["check", "--model", "sequential", "--steps", "1000", &file]);
        assert!(checked.status.success(), "seed {seed}: {}{}", stdout(&checked), stderr(&checked));
    }
}

#[test]
fn a_tie_stays_in_its_session_for_the_weakest_model_and_for_transactions() {
    let files = Files::new();
    let operations = [write(0, "x", 1, [0, 10]), read_nil(0, "x", [10, 20])];
    let registers = files.write("registers.json", json!(operations).to_string());
    assert_contains(&stdout(&output(&["check", "--weakest", &registers])), "\tnone");

    let transaction = |access: Value, call: u64| {
        let payload = json!({"f": "txn", "value": [access]});
        json!({"ClientId": 0, "Input": payload, "Output": payload, "Call": call, "Return": call + 10})
    };
    let operations = [transaction(json!(["w", "x", 1]), 0), transaction(json!(["r", "x", null]), 10)];
    let transactions = files.write("transactions.json", json!(operations).to_string());
    let checked = output(&["check", "--model", "rw-register", "--level", "causal", &transactions]);
    assert_contains(&stdout(&checked), "\tfalse");
}
