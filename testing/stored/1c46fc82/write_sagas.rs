//! Wrote `sagas` into the current directory.

use std::error::Error;

use quorate_journal::{Folder, Identity, Limits, Output, Runner, Tag};
use quorate_txn::saga::executor::{Command, Config, Event, Executor, NodeId, Plan, Step};

fn main() -> Result<(), Box<dyn Error>> {
    let node = NodeId(1);
    let config = Config::new(node, vec![Plan::new("order").stage([Step::pivot("charge")])]);
    let identity = Identity { cluster: "sagas".into(), node };
    let folder = Folder::open_for("sagas/1".as_ref(), identity, &[node].into())?;
    let mut runner = Runner::<Executor>::open(folder, config, Limits::default())?;

    // The saga stops at its only call.
    runner.inbox().submit(Tag(1), Command::Start { plan: "order", input: "ann".into() }).unwrap();
    while let Some(output) = runner.next_output()? {
        if let Output::Emit(Event::Run(run)) = output {
            println!("{}", run.key);
            break;
        }
    }
    Ok(())
}
