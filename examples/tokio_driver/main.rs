//! A driver on tokio for any state machine: copy `driver.rs`, `client.rs` and `wal.rs`, which
//! `machine/docs/tokio.md` explains. Here it runs three Raft nodes that count proposals across power failures.
//!
//! ```text
//! cargo run -p quorate-examples --example tokio_driver
//! ```
//!
//! The network and the write-ahead logs (WALs) are in memory. So this example leaves out what the checklist in
//! `machine/docs/driving.md` asks of a transport and of files. It creates its cluster itself, which an operator must do
//! for real nodes, and logs neither Raft's `waiting` nor `last_ignored`. Commands are bounded in bytes, but a batch of
//! messages or records only in count.
#![allow(clippy::print_stdout, reason = "it reports on the terminal")]
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a driver reads the clock")]

mod client;
mod counter;
mod driver;
#[cfg(test)]
mod tests;
mod wal;

use std::{
    error::Error,
    io,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
};

use quorate_machine::{Durable, NodeId, Seed, Time};
use quorate_raft::{Builder, Command, Event, Image, RaftNode};
use tokio::{sync::mpsc, task::JoinHandle};

use crate::{
    client::Client,
    counter::{Counter, MemoryWal, Network},
    driver::drive,
};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

struct Node {
    client: Client<RaftNode>,
    count: Arc<AtomicUsize>,
    task: JoinHandle<io::Result<MemoryWal>>,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut wals = create_cluster().await?;
    for _ in 0..3 {
        let nodes = start(wals)?;
        for node in &nodes {
            let outcome = node.increment().await;
            println!("{outcome:?}");
        }

        match nodes[0].read().await {
            Some(count) => println!("the count is {count}"),
            None => println!("the read has failed"),
        }
        wals = cut_power(nodes).await?;
    }
    Ok(())
}

impl Node {
    async fn increment(&self) -> Option<Event> {
        let payload = "+1";
        self.client.call(Command::Propose(payload.into()), payload.len()).await
    }

    /// A linearizable read, which sees all acknowledged writes.
    async fn read(&self) -> Option<usize> {
        match self.client.call(Command::Read, 0).await {
            Some(Event::Readable { .. }) => Some(self.count.load(SeqCst)),
            _ => None,
        }
    }
}

/// Returns the WALs of a new cluster. No later start submits `NewCluster`, even if a WAL is empty.
async fn create_cluster() -> Result<Vec<MemoryWal>, Box<dyn Error>> {
    let nodes = start(IDS.iter().map(|_| MemoryWal::default()).collect())?;
    let Some(Event::Done { .. }) = nodes[0].client.call(Command::NewCluster, 0).await else {
        return Err("the cluster was not created".into());
    };
    Ok(cut_power(nodes).await?)
}

fn start(wals: Vec<MemoryWal>) -> Result<Vec<Node>, Box<dyn Error>> {
    let mut network = Network::new();
    let mut inboxes = Vec::new();
    for id in IDS {
        let (sender, inbox) = mpsc::channel(1024);
        network.insert(id, sender);
        inboxes.push((id, inbox));
    }

    let mut nodes = Vec::new();
    for ((id, inbox), wal) in inboxes.into_iter().zip(wals) {
        let machine = recover(id, &wal)?;
        let count = Arc::default();
        let app = Counter::new(id, network.clone(), Arc::clone(&count));
        let (client, requests) = Client::new();
        let task = tokio::spawn(drive(machine, wal, app, inbox, requests));
        nodes.push(Node { client, count, task });
    }
    Ok(nodes)
}

fn recover(id: NodeId, wal: &MemoryWal) -> Result<RaftNode, Box<dyn Error>> {
    let mut image = Image::default();
    for record in &wal.records {
        RaftNode::absorb(&mut image, record.clone())?;
    }

    // This network needs no addresses. The log is tiny, so that snapshots come early.
    let members = IDS.map(|id| (id, ""));
    let builder = Builder::new(id, members)?.configure(|config| config.log_bytes_max = 4_000);
    Ok(builder.start(image, Seed::random(), Time::ZERO)?)
}

async fn cut_power(nodes: Vec<Node>) -> io::Result<Vec<MemoryWal>> {
    let mut wals = Vec::new();
    for node in nodes {
        drop(node.client);
        let mut wal = node.task.await??;
        wal.lose_unsynced_records();
        wals.push(wal);
    }
    Ok(wals)
}
