//! Wrote `ranges`, `hashes`, `shards.backup` and `on_leader`, all with names.
//!
//! It ran as an example of `quorate-shards`, in the directory of the data.

#[path = "../c3b4687a/state_machines.rs"]
#[allow(dead_code)]
mod state_machines;

use std::{error::Error, fs};

use quorate_journal::{Folder, Identity, Limits, Output, Runner};
use quorate_machine::{NodeId, Tag};
use quorate_raft::Voters;
use quorate_replica::on_leader::{self, Command, OnLeader};
use quorate_shards::{Config, Layout, Shards, block_on};
use quorate_txn::saga::{self, Executor, Plan, Report, Step, executor};
use state_machines::Accounts;

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

const NODES: [(u64, &str); 3] = [(1, "127.0.0.1:19471"), (2, "127.0.0.1:19472"), (3, "127.0.0.1:19473")];

fn main() -> Outcome {
    block_on(hashes())?;
    block_on(ranges())?;
    on_leader()
}

fn start(name: &str, id: u64, layout: Layout, is_small: bool) -> Outcome<Shards<Accounts>> {
    let data = format!("{name}/{id}");
    let mut config = if id <= 2 {
        Config::new(name, id, data, NODES[..2].iter().copied())?
    } else {
        Config::joining(name, id, data, NODES)?
    };
    config.settings.layout = layout;
    config.settings.copies = 2;
    if is_small {
        config.settings.snapshot_log_bytes_min = 256;
        config.host.checkpoint_bytes_min = 1024;
    }
    Ok(Shards::start(config)?)
}

/// Pays 100 into each of the accounts `a` to `z`, and transfers 30 from `a` to `z`.
async fn fill(node: &Shards<Accounts>) -> Outcome {
    for name in 'a'..='z' {
        node.write(name.into(), 100).await?;
    }
    node.transact([("a".into(), -30), ("z".into(), 30)]).await?;
    Ok(())
}

async fn stop(nodes: &[Shards<Accounts>]) -> Outcome {
    for node in nodes {
        node.stop().await?;
    }
    Ok(())
}

/// It has no checkpoint, so its logs are complete.
async fn hashes() -> Outcome {
    let nodes = [start("hashes", 1, Layout::Hash(4), false)?, start("hashes", 2, Layout::Hash(4), false)?];
    nodes[0].new_cluster().await?;
    fill(&nodes[0]).await?;
    stop(&nodes).await
}

async fn ranges() -> Outcome {
    let start = |id, is_small| start("ranges", id, Layout::Ranges, is_small);
    let nodes = [start(1, true)?, start(2, true)?];
    nodes[0].new_cluster().await?;
    nodes[0].split("h".into()).await?;
    nodes[0].split("q".into()).await?;
    fill(&nodes[1]).await?;
    nodes[0].backup(fs::File::create_new("shards.backup")?).await?;
    stop(&nodes).await?;

    let nodes = [start(1, false)?, start(2, false)?, start(3, false)?];
    nodes[0].add(3, NODES[2].1.parse()?).await?;
    for node in &nodes {
        node.settled().await?;
    }
    nodes[2].transact([("b".into(), -12), ("m".into(), 5), ("y".into(), 7)]).await?;
    stop(&nodes).await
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
    runner.submit(Tag(1), Command::NewCluster);

    let start = |number| {
        Command::Machine(executor::Command::Start {
            plan: "trip",
            input: format!("traveller {number}").into(),
        })
    };
    let mut number = 1;
    while let Some(output) = runner.next_output()? {
        match output {
            Output::Emit(on_leader::Event::Runs(true)) => runner.submit(Tag(1), start(1)),
            Output::Emit(on_leader::Event::Machine(executor::Event::Run(run))) => {
                if run.step == "flight" {
                    let report = Report::Done(format!("flight {number}").into());
                    runner
                        .submit(Tag(1), Command::Machine(executor::Command::Report { key: run.key, report }));
                } else if number < 8 {
                    number += 1;
                    runner.submit(Tag(1), start(number));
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
