//! Wrote `service`, `restored`, `ranges`, `hashes` and `runner` into the current directory, as an example of `quorate-shards` in `1be35dc3`.
//!
//! Each node first runs with small limits, so that it takes snapshots and checkpoints. Then it restarts with the default limits, so that the
//! remaining writes stay in its log.

use std::{collections::BTreeMap, error::Error, fs::File};

use quorate_journal::{Folder, Identity, Limits, NodeId, Output, Runner, Tag};
use quorate_raft::{Command, Event, Raft, Voters};
use quorate_service::{Node, Session, Sessions, block_on};
use quorate_shards::{Layout, Part, Shards, SnapshotReader, SnapshotWriter, StateMachine, Unreadable};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

fn main() -> Outcome {
    runner()?;
    block_on(service())?;
    block_on(hashes())?;
    // The process exits right after the last transaction, without stopping the nodes.
    block_on(ranges())
}

fn runner() -> Outcome {
    let open = |limits| -> Outcome<Runner<Raft>> {
        let identity = Identity { cluster: "runner".into(), node: NodeId(1) };
        let folder = Folder::open_for("runner/1".as_ref(), identity, &[NodeId(1)].into())?;
        let mut config = quorate_raft::Config::new(NodeId(1), Voters::majority([NodeId(1)])?);
        config.log_keep_entries = 2;
        Ok(Runner::open(folder, config, limits)?)
    };
    let propose = |node: &mut Runner<Raft>, number: u64| -> Outcome<_> {
        let line = format!("line {number}");
        node.submit(Tag(number), Command::Propose(line.clone().into()));
        loop {
            if let Output::Emit(Event::Committed { entries, .. }) = node.next_output()?.ok_or("stopped")?
                && entries.iter().any(|entry| entry.payload.data().is_some_and(|data| *data == line))
            {
                return Ok(node.visit(|raft, _| raft.status().committed));
            }
        }
    };
    let stop = |mut node: Runner<Raft>| -> Outcome {
        node.inbox().stop()?;
        while node.next_output()?.is_some() {}
        Ok(())
    };

    let mut small = Limits::default();
    small.checkpoint_bytes_min = 512;
    let mut node = open(small)?;
    for number in 1..=30 {
        let upto = propose(&mut node, number)?;
        if number == 10 {
            let parts = vec!["lines 1 to 5".into(), "lines 6 to 10".into()];
            node.submit(Tag(0), Command::Compact { upto, parts });
        }
    }
    stop(node)?;
    let mut node = open(Limits::default())?;
    propose(&mut node, 31)?;
    stop(node)
}

/// A list of lines. The reply is its new length.
#[derive(Default)]
struct Lines(Vec<String>);

impl StateMachine for Lines {
    type Command = String;
    type Reply = usize;

    fn apply(&mut self, line: String) -> usize {
        self.0.push(line);
        self.0.len()
    }
    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }
    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

const NODES: [(u64, &str); 4] =
    [(1, "127.0.0.1:9801"), (2, "127.0.0.1:9802"), (3, "127.0.0.1:9803"), (4, "127.0.0.1:9804")];

/// The initial members 1 and 2, and node `id`.
fn contacts(id: u64) -> impl Iterator<Item = (u64, &'static str)> {
    NODES.into_iter().filter(move |(other, _)| *other <= 2 || *other == id)
}

async fn service() -> Outcome {
    let start = |id, small| -> Outcome<_> {
        let new = if id <= 2 { quorate_service::Config::new } else { quorate_service::Config::joining };
        let mut config = new("service", id, format!("service/{id}"), contacts(id))?;
        config.replica.raft.log_keep_entries = 2;
        if small {
            (config.replica.snapshot_log_bytes_min, config.host.checkpoint_bytes_min) = (512, 1024);
        }
        Ok(Node::start(config, Sessions::new(Lines::default()))?)
    };
    let nodes = [start(1, true)?, start(2, true)?, start(4, true)?];
    let mut first = Session::open(&nodes[0], 10).await?;
    first.write("first session".into()).await?;
    nodes[0].add_learner(4, NODES[3].1.parse()?).await?;
    for number in 1..=40 {
        nodes[1].write_plain(format!("line {number}")).await?;
    }
    nodes[2].read(|_| ()).await?;
    for node in nodes {
        node.stop().await?;
    }

    let nodes = [start(1, false)?, start(2, false)?, start(3, false)?, start(4, false)?];
    nodes[0].replace(2, 3, NODES[2].1.parse()?).await?;
    nodes[1].stop().await?;
    let mut second = Session::open(&nodes[2], 10).await?;
    second.write("second session".into()).await?;
    let backup = nodes[0].backup().await?;
    backup.write_to(File::create("service.backup")?)?;
    nodes[3].write_plain("after the backup".into()).await?;
    for node in [&nodes[0], &nodes[2], &nodes[3]] {
        node.stop().await?;
    }

    let restore = |id| -> Outcome<_> {
        let config = quorate_service::Config::new("restored", id, format!("restored/{id}"), contacts(id))?;
        Ok(Node::start_from(&backup, config, Sessions::new(Lines::default()))?)
    };
    let nodes = [restore(1)?, restore(2)?];
    let mut third = Session::open(&nodes[0], 10).await?;
    third.write("third session".into()).await?;
    for node in nodes {
        node.stop().await?;
    }
    println!("sessions {}, {} and {}; backup up to {:?}", first.id, second.id, third.id, backup.last());
    Ok(())
}

#[derive(Clone, Default)]
struct Accounts(BTreeMap<String, i64>);

impl StateMachine for Accounts {
    type Command = (String, i64);
    type Reply = i64;

    fn apply(&mut self, (name, amount): (String, i64)) -> i64 {
        *self.0.entry(name).and_modify(|balance| *balance += amount).or_insert(amount)
    }
    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }
    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

impl Part for Accounts {
    type Key = String;
    type Change = i64;
    type Query = ();
    type Answer = BTreeMap<String, i64>;

    fn read(&self, _: &String, (): ()) -> Self::Answer {
        self.0.clone()
    }
    fn split_off(&mut self, at: &String) -> Option<Self> {
        Some(Self(self.0.split_off(at)))
    }
}

fn shards(name: &str, id: u64, layout: Layout, small: bool) -> Outcome<Shards<Accounts>> {
    let new = if id <= 2 { quorate_shards::Config::new } else { quorate_shards::Config::joining };
    let mut config = new(name, id, format!("{name}/{id}"), contacts(id))?;
    (config.settings.layout, config.settings.copies) = (layout, 2);
    if small {
        (config.settings.snapshot_log_bytes_min, config.host.checkpoint_bytes_min) = (256, 1024);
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

async fn hashes() -> Outcome {
    let start = |id| shards("hashes", id, Layout::Hash(4), false);
    let nodes = [start(1)?, start(2)?];
    fill(&nodes[0]).await?;
    for node in nodes {
        node.stop().await?;
    }
    Ok(())
}

async fn ranges() -> Outcome {
    let start = |id, small| shards("ranges", id, Layout::Ranges, small);
    let nodes = [start(1, true)?, start(2, true)?];
    nodes[0].split("h".into()).await?;
    fill(&nodes[1]).await?;
    for node in nodes {
        node.stop().await?;
    }

    let nodes = [start(1, false)?, start(2, false)?, start(3, false)?];
    nodes[0].split("q".into()).await?;
    nodes[0].add(3, NODES[2].1.parse()?).await?;
    for node in &nodes {
        node.settled().await?;
    }
    println!("{:?}", nodes[2].status().await?);
    nodes[2].transact([("b".into(), -12), ("m".into(), 5), ("y".into(), 7)]).await?;
    Ok(())
}
