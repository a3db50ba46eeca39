//! Two open sagas of one script in each format, written by `2226cb42/write.rs`.

use std::{
    future::ready,
    sync::mpsc::{Sender, channel},
    time::Duration,
};

use quorate_txn::saga::executor::{Act, Config, Event, Executor, Job, NodeId, RecoverError, Script};
use serde::{Deserialize, Serialize};

use crate::primitives::stored;

const NODE: NodeId = NodeId(1);
const POSTCARD: [&str; 2] = ["2226cb42/sagas", "117ec2b6/sagas-postcard"];
const JSON: [&str; 2] = ["40fc6634/sagas", "117ec2b6/sagas-json"];

type Log = Sender<String>;

#[derive(Serialize, Deserialize)]
struct Order {
    cents: u64,
    items: Vec<String>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Charge {
    cents: u64,
    method: Option<Method>,
}

#[derive(Debug, Serialize, Deserialize)]
enum Method {
    Card { last4: String },
    Cash,
}

/// The stored plan. Only the calls that were open can succeed.
fn with_steps(script: Script<Log, Order>) -> Script<Log, Order> {
    let reserve = |_, _: Job<Order>| ready(Err::<String, _>("it was done".into()));
    let release =
        |log: Log, job: Job<Order, _>| async move { Ok(log.send(format!("release {:?}", job.takes))?) };
    let pay = |_, _: Job<Order>| ready(Err::<Charge, _>("it was done".into()));
    let ship = |log: Log, job: Job<Order, (Vec<String>, Charge)>| async move {
        Ok(log.send(format!("ship {:?}", job.takes))?)
    };

    script
        .stage([Act::undoable("stock", reserve, release).indexed(|order| order.items.len())])
        .stage([Act::pivot("pay", pay)])
        .stage([Act::surely("ship", ship).takes("stock").takes("pay")])
}

/// Runs the stored sagas to their end, and returns their calls.
fn finish(data: &str, script: Script<Log, Order>) -> Result<Vec<String>, RecoverError> {
    let script = with_steps(script);
    let mut lab = stored::<Executor>(data, &[NODE]);
    lab.start(NODE, Config::new(NODE, vec![script.plan()]))?;

    let (log, calls) = channel();
    while let Some((_, event)) = lab.next_event(Duration::from_millis(100)) {
        if let Event::Run(run) = event {
            lab.submit(NODE, script.execute_now(log.clone(), &run));
        }
    }

    assert_eq!(lab.node(NODE).unwrap().open(), 0);
    Ok(calls.try_iter().collect())
}

#[test]
fn open_sagas_finish_in_both_formats() {
    let expected = [
        r#"ship (["bolt reserved", "nut reserved"], Charge { cents: 250, method: Some(Card { last4: "4242" }) })"#,
        r#"release Some("drill reserved")"#,
    ];
    for data in POSTCARD {
        assert_eq!(finish(data, Script::postcard("order")).unwrap(), expected, "{data}");
    }
    for data in JSON {
        assert_eq!(finish(data, Script::json("order")).unwrap(), expected, "{data}");
    }
}

#[test]
fn a_script_with_the_other_format_does_not_start() {
    for started in [finish(POSTCARD[0], Script::json("order")), finish(JSON[0], Script::postcard("order"))] {
        assert!(matches!(started, Err(RecoverError::PlanChanged { .. })), "{started:?}");
    }
}
