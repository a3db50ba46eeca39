//! Wrote `service*` and `persistent*` beside it into the current directory, from the backups of `117ec2b6`. It uses the
//! state machines of `c3b4687a`.

use std::{
    error::Error,
    fs::{self, File},
};

use quorate_service::{Backup, Config, Node, Persistent, Replicated, Sessions, block_on};

use crate::state_machines::{Lines, Words};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

pub(crate) fn main() -> Outcome {
    block_on(service())?;
    block_on(persistent())
}

fn config(directory: &str) -> Outcome<Config> {
    Ok(Config::new("migrated", 1, format!("{directory}/1"), [(1, "127.0.0.1:0")])?)
}

async fn wait_for_names<S: Replicated<Command: Send, Reply: Send> + 'static>(node: &Node<S>) -> Outcome {
    while node.status().await?.has_positions {}
    Ok(())
}

async fn service() -> Outcome {
    let backup = Backup::read_from(File::open("../117ec2b6/service.backup")?)?;
    let node = Node::start_from(&backup, config("service")?, Sessions::new(Lines::default()))?;
    wait_for_names(&node).await?;

    node.write_plain("migrated".into()).await?;
    node.backup().await?.write_to(File::create_new("service.backup")?)?;
    Ok(node.stop().await?)
}

async fn persistent() -> Outcome {
    let backup = File::open("../117ec2b6/persistent.backup")?;
    let node = Node::start_persistent_from(backup, config("persistent")?, Persistent::new(Words::default()))?;
    wait_for_names(&node).await?;
    fs::write("persistent.database", node.read(postcard::to_vec).await??)?;

    node.write("migrated".into()).await?;
    node.stream_backup().await?.write_to(File::create_new("persistent.backup")?)?;
    Ok(node.stop().await?)
}
