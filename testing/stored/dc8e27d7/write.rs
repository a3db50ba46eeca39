//! Writes `shards.backup` into the current directory.

use std::collections::BTreeMap;

use quorate_shards::{
    Config, Layout, Part, Shards, SnapshotReader, SnapshotWriter, StateMachine, Unreadable, block_on,
};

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
    type Answer = ();

    fn read(&self, _: &String, (): ()) {}
    fn split_off(&mut self, at: &String) -> Option<Self> {
        Some(Self(self.0.split_off(at)))
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let data = tempfile::tempdir()?;
    let mut config = Config::new("ranges", 1, data.path(), [(1, "127.0.0.1:0")])?;
    (config.settings.layout, config.settings.piece_bytes) = (Layout::Ranges, 16);
    let node = Shards::<Accounts>::start(config)?;
    block_on(async {
        node.transact(('a'..='z').map(|name| (name.into(), 100))).await?;
        node.split("q".into()).await?;
        node.split("h".into()).await?;
        node.transact([("a".into(), -30), ("z".into(), 30)]).await?;
        node.backup(std::fs::File::create_new("shards.backup")?).await?;
        Ok(node.stop().await?)
    })
}
