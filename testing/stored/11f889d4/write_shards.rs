//! Wrote `ranges`: a cluster that is restored from the backup of 0.1.13, and then grows to a third node.
//!
//! It ran as an example of `quorate-shards`, in the directory of the data.

#[path = "../c3b4687a/state_machines.rs"]
#[allow(dead_code)]
mod state_machines;

use std::{error::Error, fs::File};

use quorate_shards::{Backup, Config, Shards, block_on};
use state_machines::Accounts;

const NODES: [(u64, &str); 3] = [(1, "127.0.0.1:19471"), (2, "127.0.0.1:19472"), (3, "127.0.0.1:19473")];

fn restore(id: u64) -> Result<Shards<Accounts>, Box<dyn Error>> {
    let mut config = Config::new("ranges", id, format!("ranges/{id}"), NODES[..2].iter().copied())?;
    config.settings.copies = 2;
    let backup = Backup::read_from(File::open("../117ec2b6/shards.backup")?)?;
    Ok(Shards::start_from(backup, config)?)
}

fn main() -> Result<(), Box<dyn Error>> {
    let nodes = [restore(1)?, restore(2)?, Shards::start(Config::joining("ranges", 3, "ranges/3", NODES)?)?];
    block_on(async {
        nodes[0].add(3, NODES[2].1.parse()?).await?;
        for node in &nodes {
            node.settled().await?;
        }

        nodes[2].transact([("b".into(), -12), ("m".into(), 5), ("y".into(), 7)]).await?;
        for node in &nodes {
            node.stop().await?;
        }
        Ok(())
    })
}
