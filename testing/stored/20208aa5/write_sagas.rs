//! Wrote `sagas` into the current directory.

use std::error::Error;

use quorate_journal::{Folder, Identity, Limits, Output, Runner, Tag};
use quorate_txn::{
    Durable, NodeId,
    saga::{
        Act, Config, Job, NotDone, Script,
        executor::{Event, Executor},
    },
};

async fn create((): (), job: Job<u32, u32>) -> Result<String, NotDone> {
    if job.input == 3 { Err("no response".into()) } else { Ok(format!("disk {}", job.takes)) }
}

fn main() -> Result<(), Box<dyn Error>> {
    let choose_id = |(), job: Job<u32>| async move { Ok(100 * job.input) };
    let boot = |(), _: Job<u32>| async { Err::<u32, _>(NotDone::Refused) };
    let script = Script::new("vm")
        .stage([Act::undoable("id", choose_id, |(), _| async { Ok(()) })])
        .stage([Act::undoable("disk", create, |(), _| async { Ok(()) }).takes("id")])
        .stage([Act::pivot("boot", boot)]);

    let node = NodeId(1);
    let config = Config { attempts_max: 1, ..Config::new(node, vec![script.plan()]) };
    let identity = Identity { cluster: "sagas".into(), node };
    let folder = Folder::open_for("sagas/1".as_ref(), identity, &[node].into())?;
    let recover = |image, seed, now| Executor::recover(config, image, seed, now);
    let mut runner = Runner::<Executor>::open_with(folder, Limits::default(), recover)?;

    // Each saga stops at a call for its disk: the action or the compensation.
    for (input, stops_at_undo) in [(1, false), (2, true), (3, true)] {
        runner.inbox().submit(Tag(1), script.begin(&input)?).unwrap();
        while let Some(output) = runner.next_output()? {
            let Output::Emit(Event::Run(run)) = output else { continue };
            if run.step == "disk" && run.key.undo == stops_at_undo {
                break;
            }
            runner.inbox().submit(Tag(1), script.execute_now((), &run)).unwrap();
        }
    }
    Ok(())
}
