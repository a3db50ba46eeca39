//! Wrote `sagas` into the current directory.

use std::{error::Error, time::Duration};

use quorate_journal::{Folder, Identity, Limits, Output, Runner, Tag};
use quorate_txn::saga::executor::{Act, Config, Durable, Event, Executor, Job, NodeId, NotDone, Script};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
struct Order {
    cents: u64,
    items: Vec<String>,
}

async fn reserve((): (), job: Job<Order>) -> Result<String, NotDone> {
    Ok(format!("{} reserved", job.input.items[job.index as usize]))
}

async fn release((): (), _: Job<Order, Option<String>>) -> Result<(), NotDone> {
    Err("no response".into())
}

async fn pay((): (), job: Job<Order, Vec<String>>) -> Result<u64, NotDone> {
    if job.input.cents > 1_000 { Err(NotDone::Refused) } else { Err("no response".into()) }
}

fn main() -> Result<(), Box<dyn Error>> {
    let script = Script::new("order")
        .stage([Act::undoable("stock", reserve, release).indexed(|order| order.items.len())])
        .stage([Act::pivot("pay", pay).takes("stock")]);

    let node = NodeId(1);
    let retry_after = Duration::from_millis(1);
    let config = Config { attempts_max: 2, retry_after, ..Config::new(node, vec![script.plan()]) };
    let identity = Identity { cluster: "sagas".into(), node };
    let folder = Folder::open_for("sagas/1".as_ref(), identity, &[node].into())?;
    let recover = |image, seed, now| Executor::recover(config, image, seed, now);
    let mut runner = Runner::<Executor>::open_with(folder, Limits::default(), recover)?;

    // The first saga is stuck in its pivot, and the second in its compensation.
    let orders = [
        Order { cents: 250, items: vec!["bolt".into(), "nut".into()] },
        Order { cents: 9_000, items: vec!["drill".into()] },
    ];
    for order in orders {
        runner.inbox().submit(Tag(1), script.begin(&order)?).unwrap();
        while let Some(output) = runner.next_output()? {
            match output {
                Output::Emit(Event::Run(run)) => {
                    runner.inbox().submit(Tag(1), script.execute_now((), &run)).unwrap();
                }
                Output::Emit(Event::Stuck { .. }) => break,
                _ => {}
            }
        }
    }
    Ok(())
}
