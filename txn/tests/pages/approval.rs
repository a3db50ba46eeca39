//! The code of "Waiting for an approval" in the saga guide.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use quorate_txn::saga::executor::{Act, Command, Job, Key, NotDone, Script};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

#[derive(serde::Serialize, serde::Deserialize)]
struct Order {
    cents: u64,
    approve_by: SystemTime,
}

enum Request {
    Open,
    ApprovedBy(String),
    /// Rejected, expired or withdrawn.
    Closed,
}

/// This stands for a table in your database. `ask` and `withdraw` change the same row, so both use `job.resource`.
type Requests = Arc<Mutex<BTreeMap<Key, Request>>>;

async fn ask(requests: Requests, job: Job<Order>) -> Result<String, NotDone> {
    let mut requests = requests.lock().unwrap();
    let request = requests.entry(job.resource).or_insert(Request::Open);
    if matches!(request, Request::Open) && SystemTime::now() > job.input.approve_by {
        *request = Request::Closed;
    }

    match request {
        Request::Open => Err(NotDone::Pending),
        Request::ApprovedBy(name) => Ok(name.clone()),
        Request::Closed => Err(NotDone::Refused("the request is closed".into())),
    }
}

async fn withdraw(requests: Requests, job: Job<Order, Option<String>>) -> Result<(), NotDone> {
    requests.lock().unwrap().insert(job.resource, Request::Closed);
    Ok(())
}

async fn charge(_: Requests, job: Job<Order, String>) -> Result<String, NotDone> {
    Ok(format!("{} cents, approved by {}", job.input.cents, job.takes))
}

fn script() -> Script<Requests, Order> {
    Script::json("order")
        .stage([Act::undoable("approval", ask, withdraw).call_timeout(3 * DAY).attempts_max(u32::MAX)])
        .stage([Act::pivot("charge", charge).takes("approval")])
}

/// Your HTTP handler calls this with the key from the request's link, and submits the command.
fn approve(requests: &Requests, key: Key, name: String) -> Result<Command, Box<dyn Error>> {
    let mut requests = requests.lock().unwrap();
    if !matches!(requests.get(&key), Some(Request::Open)) {
        return Err("the request is not open".into());
    }

    let command = script().complete(key, "approval", &name)?;
    requests.insert(key, Request::ApprovedBy(name));
    Ok(command)
}

#[test]
fn an_order_waits_for_its_approval_across_a_restart() -> Result<(), Box<dyn Error>> {
    use quorate_txn::saga::executor::{Config, Event, Executor, Lab, NodeId};

    let script = script();
    let node = NodeId(1);
    let config = Config::new(node, vec![script.plan()]);
    let requests = Requests::default();

    // Runs the node for a simulated day, or until the saga ends.
    let serve = |lab: &mut Lab<Executor>| loop {
        match lab.next_event(DAY)?.1 {
            Event::Run(run) => {
                lab.submit(node, script.execute_now(requests.clone(), &run));
            }
            Event::Ended { outcome, .. } => return Some(outcome),
            _ => {}
        }
    };

    let mut lab = Lab::new();
    lab.start(node, config.clone())?;
    lab.submit(node, script.begin(None, &Order { cents: 250, approve_by: SystemTime::now() + 3 * DAY })?);
    assert!(serve(&mut lab).is_none());
    lab.start(node, config)?; // a restart
    assert!(serve(&mut lab).is_none());

    let key: Key = "n1-1-0".parse()?;
    lab.submit(node, approve(&requests, key, "Ann".to_owned())?);
    assert!(approve(&requests, key, "Ben".to_owned()).is_err());

    let results = serve(&mut lab).ok_or("the saga is still open")??;
    assert_eq!(script.result::<String>(&results, "charge")?, "250 cents, approved by Ann");
    Ok(())
}
