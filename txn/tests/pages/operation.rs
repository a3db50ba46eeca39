//! An operator's view of a stuck call, as "Operation" in the saga guide describes it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_txn::saga::executor::{Act, Config, Event, Executor, Job, Key, Lab, NodeId, Script};

#[test]
fn a_stuck_call_is_listed_with_its_last_error() -> Result<(), Box<dyn std::error::Error>> {
    let errors = Arc::new(Mutex::new(BTreeMap::<Key, String>::new()));
    let last_errors = Arc::clone(&errors);
    let charge = |(), _: Job<()>| async { Err::<u64, _>("connection refused".into()) };
    let script =
        Script::postcard("order").stage([Act::pivot("charge", charge)]).on_error(move |key, error| {
            last_errors.lock().unwrap().insert(key, error.to_string());
        });

    let node = NodeId(1);
    let mut lab = Lab::<Executor>::new();
    lab.start(node, Config::new(node, vec![script.plan()]))?;
    lab.submit(node, script.begin(&())?);

    let mut lines = Vec::new();
    while let Some((_, event)) = lab.next_event(Duration::from_secs(60)) {
        match event {
            Event::Run(run) => {
                lab.submit(node, script.execute_now((), &run));
            }
            Event::Stuck { key } => {
                for call in lab.node(node).unwrap().list().flat_map(|saga| saga.calls) {
                    let verb = if call.key.undo { "compensates" } else { "runs" };
                    let error = errors.lock().unwrap().get(&call.key).cloned().unwrap_or_default();
                    let line = format!("{} {verb} {}, {} attempts", call.key, call.step, call.attempts);
                    lines.push(format!("{line}: {error}"));
                }

                // An operator has charged the card by hand, and enters the number of the receipt.
                lab.submit(node, script.complete(key, "charge", &4711_u64)?);
            }
            Event::Ended { saga, .. } => errors.lock().unwrap().retain(|key, _| key.saga != saga),
            _ => {}
        }
    }
    assert_eq!(lines, ["n1-1-0 runs charge, 10 attempts: connection refused"]);
    Ok(())
}
