//! Wrote the data beside it into the current directory, as an example of `quorate-stored`.

#[path = "../c3b4687a/state_machines.rs"]
mod state_machines;

use std::{
    error::Error,
    fs::{self, File},
};

use quorate_service::{BackupStream, Config, Node, Persistent, block_on};
use state_machines::Words;

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

const NODES: [(u64, &str); 3] = [(1, "127.0.0.1:9801"), (2, "127.0.0.1:9802"), (3, "127.0.0.1:9803")];

fn main() -> Outcome {
    block_on(write())
}

fn config(id: u64) -> Outcome<Config> {
    Ok(Config::new("words", id, format!("archive/{id}"), NODES)?)
}

fn start(id: u64) -> Outcome<Node<Persistent<Words>>> {
    let state = Persistent::new(Words::default()).with_trailing_log_bytes(512);
    Ok(Node::start_persistent(config(id)?, state)?)
}

async fn save_and_stop(id: u64, node: &Node<Persistent<Words>>) -> Outcome {
    fs::write(format!("archive.database-{id}"), node.read_stale(postcard::to_vec).await??)?;
    Ok(node.stop().await?)
}

async fn write() -> Outcome {
    let nodes = [start(1)?, start(2)?, start(3)?];
    // Lets each node announce its address.
    std::thread::sleep(std::time::Duration::from_secs(5));
    nodes[2].write("first".into()).await?;
    save_and_stop(3, &nodes[2]).await?;

    // Lets the leader notice that node 3 is down.
    std::thread::sleep(std::time::Duration::from_secs(5));
    for _ in 0..40 {
        nodes[0].write("missed".into()).await?;
    }
    nodes[1].read_barrier().await?;
    nodes[0].compact().await?;
    nodes[1].compact().await?;

    let before_last = nodes[0].read(Words::clone).await?;
    nodes[0].write("last".into()).await?;
    nodes[1].read_barrier().await?;
    save_and_stop(1, &nodes[0]).await?;
    save_and_stop(2, &nodes[1]).await?;

    BackupStream::rescue(&config(1)?, &before_last)?.write_to(File::create_new("rescued.backup")?)?;
    Ok(())
}
