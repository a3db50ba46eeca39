//! A program that stores the response of a payment service as JSON. It is killed, and its types change in the middle of a saga.
#![allow(clippy::print_stdout, reason = "the child process reports on its standard output")]

use std::{error::Error, fmt::Debug, fs, future::ready, path::Path};

use quorate_sim::harness::{Process, child};
use quorate_txn::saga::executor::{Act, Job, NotDone, Script};
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;

use crate::program::{ask, drive, expect};

#[derive(Debug, Serialize, Deserialize)]
struct Charge {
    method: Method,
    amount: Decimal,
    details: Value,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Method {
    Card { last4: String },
    Cash,
}

/// The second version adds a field, and inserts a variant.
#[derive(Debug, Serialize, Deserialize)]
struct ChargeWithFee {
    fee: Option<Decimal>,
    method: MethodWithBank,
    amount: Decimal,
    details: Value,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "type")]
enum MethodWithBank {
    Bank,
    Card { last4: String },
    Cash,
}

/// The child process.
pub(crate) fn serve(arguments: &[&str]) -> Result<(), Box<dyn Error>> {
    match arguments {
        ["first", path] => serve_with::<Charge>(path),
        ["second", path] => serve_with::<ChargeWithFee>(path),
        _ => Err("usage: VERSION WAL".into()),
    }
}

/// The input of a saga is what the payment service will respond. The shipment then waits for its confirmation.
fn serve_with<R: Debug + Serialize + DeserializeOwned + Send + 'static>(
    path: &str,
) -> Result<(), Box<dyn Error>> {
    let charge = |(), job: Job<String>| async move { Ok(serde_json::from_str::<R>(&job.input)?) };
    let ship = |(), job: Job<String, R>| {
        println!("{} ships {:?}", job.resource, job.takes);
        ready(Err::<(), _>(NotDone::Pending))
    };
    let script = Script::json("order")
        .stage([Act::pivot("charge", charge)])
        .stage([Act::surely("ship", ship).takes("charge")]);

    let execute = |run: &_| script.execute_now((), run);
    drive(path, vec![script.plan()], execute, |verb, argument| match verb {
        "order" => Ok(script.begin(None, &argument.to_owned())?),
        _ => Ok(script.complete(argument.parse()?, "ship", &())?),
    })
}

fn start(version: &str, wal: &Path) -> Process {
    Process::interactive(child("payments").arg(version).arg(wal))
}

pub(crate) fn json_survives_a_kill_and_new_types(wal: &Path) {
    let order = r#"order {"method":{"type":"Card","last4":"4242"},"amount":"12.50","details":{"risk":0.1}}"#;
    let fields = r#"method: Card { last4: "4242" }, amount: 12.50, details: Object {"risk": Number(0.1)}"#;
    let first = start("first", wal);
    expect(&first, &["0 open"]);
    ask(&first, order, &[&format!("n1-1-1 ships Charge {{ {fields} }}"), "1 open"]);
    drop(first);

    let second = start("second", wal);
    expect(&second, &[&format!("n1-1-1 ships ChargeWithFee {{ fee: None, {fields} }}"), "1 open"]);
    ask(&second, "shipped n1-1-1", &["n1-1 ended: true", "0 open"]);
}

pub(crate) fn a_rollback_that_would_drop_a_field_is_rejected(wal: &Path) {
    let shipment = "n1-1-1 ships ChargeWithFee { fee: Some(0.30), method: Cash, amount: 5, details: Null }";
    let second = start("second", wal);
    expect(&second, &["0 open"]);
    let order = r#"order {"fee":"0.30","method":{"type":"Cash"},"amount":5,"details":null}"#;
    ask(&second, order, &[shipment, "1 open"]);
    drop(second);
    let before = fs::read(wal).unwrap();

    let output = child("payments").arg("first").arg(wal).output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stderr).contains("would drop the field `fee`"), "{output:?}");
    assert_eq!(fs::read(wal).unwrap(), before);

    expect(&start("second", wal), &[shipment, "1 open"]);
}
