//! Wrote `sagas` and `raft.records` into the current directory.

use std::{error::Error, fs};

use quorate_journal::{Folder, Identity, Limits, Output, Runner, Tag};
use quorate_raft::{Entry, Image, Index, LogId, Payload, Term, Time, node::Builder};
use quorate_txn::saga::executor::{Act, Config, Durable, Event, Executor, Job, NodeId, NotDone, Script};
use serde::{Deserialize, Serialize};

const NODE: NodeId = NodeId(1);

#[derive(Serialize, Deserialize)]
struct Order {
    cents: u64,
    items: Vec<String>,
}

#[derive(Serialize, Deserialize)]
struct Charge {
    cents: u64,
    method: Option<Method>,
}

#[derive(Serialize, Deserialize)]
enum Method {
    Card { last4: String },
    Cash,
}

async fn reserve((): (), job: Job<Order>) -> Result<String, NotDone> {
    Ok(format!("{} reserved", job.input.items[job.index as usize]))
}

async fn release((): (), _: Job<Order, Option<String>>) -> Result<(), NotDone> {
    Err(NotDone::pending())
}

async fn pay((): (), job: Job<Order>) -> Result<Charge, NotDone> {
    if job.input.cents > 1_000 {
        return Err(NotDone::Refused);
    }
    Ok(Charge { cents: job.input.cents, method: Some(Method::Card { last4: "4242".into() }) })
}

async fn ship((): (), _: Job<Order, (Vec<String>, Charge)>) -> Result<(), NotDone> {
    Err(NotDone::pending())
}

fn main() -> Result<(), Box<dyn Error>> {
    write_sagas()?;
    write_raft()
}

/// The first saga waits for its shipment, and the second for its compensation.
fn write_sagas() -> Result<(), Box<dyn Error>> {
    let script = Script::new("order")
        .stage([Act::undoable("stock", reserve, release).indexed(|order| order.items.len())])
        .stage([Act::pivot("pay", pay)])
        .stage([Act::surely("ship", ship).takes("stock").takes("pay")]);

    let config = Config::new(NODE, vec![script.plan()]);
    let identity = Identity { cluster: "sagas".into(), node: NODE };
    let folder = Folder::open_for("sagas/1".as_ref(), identity, &[NODE].into())?;
    let recover = |image, seed, now| Executor::recover(config, image, seed, now);
    let mut runner = Runner::<Executor>::open_with(folder, Limits::default(), recover)?;

    let orders = [
        Order { cents: 250, items: vec!["bolt".into(), "nut".into()] },
        Order { cents: 9_000, items: vec!["drill".into()] },
    ];
    for order in orders {
        runner.inbox().submit(Tag(1), script.begin(&order)?).unwrap();
        while let Some(output) = runner.next_output()? {
            let Output::Emit(Event::Run(run)) = output else { continue };
            if run.step == "ship" || run.key.undo {
                break;
            }
            runner.inbox().submit(Tag(1), script.execute_now((), &run)).unwrap();
        }
    }
    Ok(())
}

/// The checkpoint of a log without a snapshot that begins after index 5, as one `Vec` in postcard.
fn write_raft() -> Result<(), Box<dyn Error>> {
    let image = Image {
        term: Term(3),
        committed: Index(5),
        base: LogId { term: Term(2), index: Index(5) },
        entries: vec![Entry { term: Term(2), payload: Payload::Noop }; 2].into(),
        ..Image::default()
    };
    let builder = Builder::new(NODE, [(NODE, "one")])?.configure(|config| config.applied = Index(5));

    let mut records = Vec::new();
    builder.start(image, 1, Time::ZERO)?.checkpoint(&mut |record| records.push(record));
    fs::write("raft.records", postcard::to_vec(&records)?)?;
    Ok(())
}
