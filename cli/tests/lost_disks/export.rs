//! Writes histories with our verdicts to the directory `QUORATE_HISTORIES`, if that is set. `.ci/porcupine` gives
//! them to a checker that we did not write.

use std::{env, fs, path::Path, thread};

use quorate_consistency::{
    History, Operation, Outcome,
    spec::{CasOp, CasRet, CounterOp, CounterRet},
};
use serde_json::{Value, json};

/// The file has the names of the running test and of the key.
pub(super) fn export<O, R>(
    key: &str,
    history: &History<O, R>,
    is_linearizable: bool,
    command: fn(&O, Option<&R>) -> Value,
) {
    let Some(directory) = env::var_os("QUORATE_HISTORIES") else { return };

    let call = |operation: &Operation<O, R>| {
        json!({
            "command": command(&operation.op, operation.ret()),
            "called": operation.called(),
            "returned": operation.returned(),
        })
    };
    let has_not_failed = |operation: &&Operation<O, R>| !matches!(operation.outcome, Outcome::Failed);
    let calls: Vec<Value> = history.operations().iter().filter(has_not_failed).map(call).collect();

    let test = thread::current().name().unwrap().replace("::", ".");
    let path = Path::new(&directory).join(format!("{test}.{key}.json"));
    fs::write(path, json!({ "is_linearizable": is_linearizable, "calls": calls }).to_string()).unwrap();
}

pub(super) fn counter_command(op: &CounterOp, ret: Option<&CounterRet>) -> Value {
    let value = ret.map(|ret| match ret {
        CounterRet::Value(value) => value,
        CounterRet::Added => panic!("`INCR` returns the sum"),
    });

    match op {
        CounterOp::Add(amount) => json!({ "add": { "amount": amount, "sum": value } }),
        CounterOp::Read => json!({ "read": { "value": value } }),
    }
}

pub(super) fn register_command(op: &CasOp<i64>, ret: Option<&CasRet<i64>>) -> Value {
    let result = match ret {
        Some(CasRet::Value(value)) => json!(value),
        Some(CasRet::Swapped(swapped)) => json!(swapped),
        Some(CasRet::Written) | None => Value::Null,
    };

    match op {
        CasOp::Read => json!({ "read": { "value": result } }),
        CasOp::Write(value) => json!({ "write": { "value": value } }),
        CasOp::Cas { from, to } => json!({ "swap": { "from": from, "to": to, "swapped": result } }),
    }
}
