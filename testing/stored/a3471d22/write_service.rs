//! Wrote `service*` and `persistent*` beside it into the current directory, as an example of `quorate-service`.

mod orders;

use std::{
    error::Error,
    fs::{self, File},
};

use orders::{OrderTable, Orders, first_in_session, initial_state, order};
use quorate_service::{Config, Node, Persistent, Request, Sessions, block_on};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

fn main() -> Outcome {
    block_on(without_snapshot(config("service-log")?))?;

    // The initial state does not fit into the first entry, which gets its checksum.
    let mut small_entries = config("service-checksum")?;
    small_entries.replica.raft.proposal_bytes_max = 130;
    block_on(without_snapshot(small_entries))?;

    block_on(with_snapshot())?;
    block_on(persistent())
}

fn config(directory: &str) -> Outcome<Config> {
    Ok(Config::new("orders", 1, format!("{directory}/1"), [(1, "127.0.0.1:0")])?)
}

async fn begin(config: Config) -> Outcome<Node<Sessions<Orders>>> {
    let node = Node::start(config, initial_state("initial"))?;
    node.new_cluster().await?;
    node.write(Request::Open { sessions_max: 10 }).await?;
    node.write(first_in_session("first")).await?;
    Ok(node)
}

async fn without_snapshot(config: Config) -> Outcome {
    let node = begin(config).await?;
    node.write_plain(order("last")).await?;
    Ok(node.stop().await?)
}

async fn with_snapshot() -> Outcome {
    let node = begin(config("service")?).await?;
    node.backup().await?.write_to(File::create_new("service.backup")?)?;
    node.compact().await?;
    node.write_plain(order("last")).await?;
    Ok(node.stop().await?)
}

async fn persistent() -> Outcome {
    let node = Node::start_persistent(config("persistent")?, Persistent::new(OrderTable::default()))?;
    node.new_cluster().await?;
    let session = node.open_session().await?;
    fs::write("persistent.session", session.to_string())?;

    node.write_once(session, 1, order("first")).await?;
    node.compact().await?;
    fs::write("persistent.database", node.read(serde_json::to_vec).await??)?;

    node.write(order("last")).await?;
    node.stream_backup().await?.write_to(File::create_new("persistent.backup")?)?;
    Ok(node.stop().await?)
}
