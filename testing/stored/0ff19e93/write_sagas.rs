//! Wrote `sagas` into the current directory.

use std::{error::Error, time::Duration};

use quorate_journal::{Folder, Identity, Limits, Output, Runner, Tag};
use quorate_txn::saga::executor::{Act, Command, Config, Event, Executor, Job, NodeId, NotDone, Script};

async fn reserve((): (), job: Job<String>) -> Result<String, NotDone> {
    Ok(format!("a seat for {}", job.input))
}

async fn pay((): (), job: Job<String>) -> Result<String, NotDone> {
    match &*job.input {
        "declined" => Err(NotDone::Refused("the card has expired".into())),
        "large" => Ok("x".repeat(900)),
        _ => Ok("receipt 17".into()),
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let script = Script::json("order")
        .stage([Act::undoable("reserve", reserve, |(), _| async { Ok(()) })])
        .stage([Act::pivot("pay", pay)]);

    let node = NodeId(1);
    let remember_for = Duration::from_nanos(1);
    let config = Config {
        data_bytes_max: 1_000,
        remember_for,
        remembered_max: 3,
        ..Config::new(node, vec![script.plan()])
    };
    let identity = Identity { cluster: "sagas".into(), node };
    let folder = Folder::open_for("sagas/1".as_ref(), identity, &[node].into())?;
    let mut runner = Runner::<Executor>::open(folder, config, Limits::default())?;
    let inbox = runner.inbox();

    // Each id is also the input. The saga `cancelled` stops at its compensation, and `open` at its payment.
    for id in ["forgotten", "paid", "declined", "large", "cancelled", "open"] {
        inbox.submit(Tag(1), script.begin(Some(id), &id.to_owned())?).unwrap();
        while let Some(output) = runner.next_output()? {
            match output {
                Output::Emit(Event::Run(run)) => {
                    if run.key.undo && id == "cancelled" || run.step == "pay" && id == "open" {
                        println!("{}", run.key);
                        break;
                    }
                    if id == "cancelled" {
                        inbox.submit(Tag(2), Command::Cancel { saga: run.key.saga }).unwrap();
                    }
                    inbox.submit(Tag(3), script.execute_now((), &run)).unwrap();
                }
                Output::Emit(Event::Ended { .. }) => break,
                _ => {}
            }
        }
    }
    Ok(())
}
