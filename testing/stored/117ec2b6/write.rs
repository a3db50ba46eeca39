//! Wrote `on_leader` and `transfers` into the current directory, as an example of `quorate-stored`.

#[path = "../tests/running.rs"]
mod running;

use std::{error::Error, fs};

use quorate_journal::{Folder, Identity, Limits, Output, Runner};
use quorate_machine::{NodeId, Tag};
use quorate_raft::Voters;
use quorate_replica::on_leader::{self, OnLeader};
use quorate_txn::{
    commit::{self, Commit, Vote},
    saga::{self, Executor, Plan, Report, Step, executor},
};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Outcome {
    on_leader()?;
    transfers().await
}

/// Begins a saga for each of the travellers 1 to 8, and books only their flights. The first ones are in a snapshot.
fn on_leader() -> Outcome {
    let node = NodeId(1);
    let plan =
        Plan::new("trip").stage([Step::undoable("flight")]).stage([Step::pivot("payment").takes("flight")]);
    let mut raft = quorate_raft::Config::new(node, Voters::majority([node])?);
    raft.log_keep_entries = 0;
    let machine = saga::Config::new(NodeId(9), vec![plan]);
    let config = on_leader::Config { raft, machine, tag_of: executor::Event::tag, records_max: 10 };

    let identity = Identity { cluster: "on_leader".into(), node };
    let folder = Folder::open_for("on_leader/1".as_ref(), identity, &[node].into())?;
    let mut limits = Limits::default();
    limits.checkpoint_bytes_min = 512;
    let mut runner = Runner::<OnLeader<Executor>>::open(folder, config, limits)?;

    let start =
        |number| executor::Command::Start { plan: "trip", input: format!("traveller {number}").into() };
    while let Some(output) = runner.next_output()? {
        match output {
            Output::Emit(on_leader::Event::Runs(true)) => runner.submit(Tag(1), start(1)),
            Output::Emit(on_leader::Event::Machine(executor::Event::Run(run))) => {
                let number = run.key.saga.number;
                if run.step == "flight" {
                    let report = Report::Done(format!("flight {number}").into());
                    runner.submit(Tag(1), executor::Command::Report { key: run.key, report });
                } else if number < 8 {
                    runner.submit(Tag(1), start(number + 1));
                } else {
                    runner.inbox().stop()?;
                }
            }
            _ => {}
        }
    }
    assert!(!fs::exists("on_leader/1/journal-0")?, "there is no checkpoint");
    Ok(())
}

/// Transfers 30, and then 12. The second participant never applies the second transfer.
async fn transfers() -> Outcome {
    let mut nodes = running::start::<Commit>("transfers".as_ref(), "transfers", 3, commit::Config::new);
    for node in &mut nodes {
        node.event().await;
    }

    for (amount, finishing) in [(30_i64, 2), (12, 1)] {
        let debit = postcard::to_vec(&("anna", -amount))?;
        let credit = postcard::to_vec(&("ben", amount))?;
        let shares = vec![(NodeId(2), debit.into()), (NodeId(3), credit.into())];
        nodes[0].handle.submit(Tag(1), commit::Command::Begin { shares }).await.unwrap();

        for node in &mut nodes[1..] {
            let commit::Event::Prepare { txn, .. } = node.event().await else { panic!("nothing to prepare") };
            node.call(commit::Command::Vote { txn, vote: Vote::Yes }).await;
        }
        for node in &mut nodes[1..=finishing] {
            let commit::Event::Finish { txn, .. } = node.event().await else { panic!("nothing to finish") };
            node.call(commit::Command::Done { txn }).await;
        }
    }
    running::stop(nodes).await;
    Ok(())
}
