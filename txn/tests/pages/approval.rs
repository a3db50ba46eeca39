//! The code of "Waiting for an approval" in the saga guide.

use std::time::{Duration, SystemTime};

use quorate_txn::saga::executor::{Act, Job, NotDone, Script};

const DAY: Duration = Duration::from_hours(24);

#[derive(serde::Serialize, serde::Deserialize)]
struct Order {
    cents: u64,
    approve_by: SystemTime,
}

/// Its result is the name of the approver.
async fn ask(_client: (), job: Job<Order>) -> Result<String, NotDone> {
    if SystemTime::now() > job.input.approve_by {
        return Err(NotDone::Refused("the deadline has passed".into()));
    }

    // Notify the approver here, with `job.call_key` as the idempotency key.
    Err(NotDone::Pending)
}

async fn withdraw(_client: (), _: Job<Order, Option<String>>) -> Result<(), NotDone> {
    Ok(())
}

async fn charge(_client: (), job: Job<Order, String>) -> Result<String, NotDone> {
    Ok(format!("{} cents, approved by {}", job.input.cents, job.takes))
}

fn script() -> Script<(), Order> {
    Script::json("order")
        .stage([Act::undoable("approval", ask, withdraw).call_timeout(3 * DAY).attempts_max(u32::MAX)])
        .stage([Act::pivot("charge", charge).takes("approval")])
}

#[test]
fn an_order_waits_for_its_approval_across_a_restart() -> Result<(), Box<dyn std::error::Error>> {
    use quorate_txn::saga::executor::{Config, Event, Executor, Lab, NodeId};

    let script = script();
    let node = NodeId(1);
    let config = Config::new(node, vec![script.plan()]);

    // Runs the node until nothing has happened for a simulated day.
    let serve = |lab: &mut Lab<Executor>| {
        while let Some((_, event)) = lab.next_event(DAY) {
            if let Event::Run(run) = event {
                lab.submit(node, script.execute_now((), &run));
            }
        }
    };

    let mut lab = Lab::new();
    lab.start(node, config.clone())?;
    let order = Order { cents: 250, approve_by: SystemTime::now() + 3 * DAY };
    lab.submit(node, script.begin(Some("order-17"), &order)?);
    serve(&mut lab);
    lab.start(node, config)?; // a restart
    serve(&mut lab);

    let key = lab.node(node).unwrap().list().next().unwrap().calls[0].key;
    lab.submit(node, script.complete(key, "approval", &"Ann".to_owned())?);
    lab.submit(node, script.complete(key, "approval", &"Ben".to_owned())?);
    serve(&mut lab);

    let results = lab.node(node).unwrap().outcome("order-17").unwrap().clone()?;
    assert_eq!(script.result::<String>(&results, "charge")?, "250 cents, approved by Ann");
    Ok(())
}
