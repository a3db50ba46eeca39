//! Wrote two files in postcard into the current directory.
//!
//! `members.records` has the checkpoints of three leaderless nodes, as a `Vec` of `Vec`s. They have stored `milk` under
//! the key `cart`, and have then added node 4, which has not started. `log.epochs` has the `Epochs` of a log with the
//! id 7, three entries of epoch 1, and two of epoch 2.

use std::{error::Error, fs, time::Duration};

use quorate_replication::{
    Command, Durable, Lab, NodeId, Seed, Seen, Store,
    follower::{Epochs, LogId},
    store::{Config, Copies},
};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn main() -> Result<(), Box<dyn Error>> {
    let mut lab = Lab::<Store>::new();
    for id in NODES {
        lab.start(id, Config::new(id, NODES))?;
    }
    let value = Some("milk".into());
    lab.submit(NODES[0], Command::Put { key: "cart".into(), value, copies: Copies::All, seen: Seen::default() });
    lab.run(Duration::from_secs(1));

    for id in NODES {
        lab.start(id, Config::new(id, [1, 2, 3, 4].map(NodeId)))?;
    }
    lab.run(Duration::from_secs(1));

    let mut checkpoints = Vec::new();
    for id in NODES {
        let mut records = Vec::new();
        lab.node(id).ok_or("it is down")?.checkpoint(&mut |record| records.push(record));
        checkpoints.push(records);
    }
    fs::write("members.records", postcard::to_vec(&checkpoints)?)?;

    let mut epochs = Epochs::new(LogId::new(Seed::from_parts(7, 0)));
    epochs.append(1, 3);
    epochs.append(2, 2);
    fs::write("log.epochs", postcard::to_vec(&epochs)?)?;
    Ok(())
}
