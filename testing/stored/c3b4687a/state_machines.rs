//! The state machines of the stored data. `write.rs` and the tests both include this file.

use std::{collections::BTreeMap, convert::Infallible};

use quorate_service::{Batch, Metadata, PersistentStateMachine, Replies, Rows};
use quorate_shards::{Part, SnapshotReader, SnapshotWriter, StateMachine, Unreadable};
use serde::{Deserialize, Serialize};

/// A list of words. The stored database is this value in postcard's encoding.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Words {
    pub(crate) words: Vec<String>,
    pub(crate) metadata: BTreeMap<u32, Vec<u8>>,
}

impl Words {
    fn store(&mut self, metadata: &Metadata) {
        self.metadata.extend(metadata.iter().map(|(key, value)| (key, value.to_vec())));
    }
}

impl PersistentStateMachine for Words {
    type Command = String;
    /// The new length of the list.
    type Reply = usize;
    type Row = String;
    type Staging = Vec<String>;
    type Error = Infallible;

    fn metadata(&self, key: u32) -> Result<Option<Vec<u8>>, Infallible> {
        Ok(self.metadata.get(&key).cloned())
    }
    fn apply(&mut self, batch: Batch<String>) -> Result<Replies<usize>, Infallible> {
        let replies = batch.try_map(|_, word| {
            self.words.push(word);
            Ok::<_, Infallible>(self.words.len())
        })?;
        self.store(replies.metadata());
        Ok(replies)
    }
    fn sync(&mut self) -> Result<(), Infallible> {
        Ok(())
    }
    fn snapshot(&self) -> Result<Rows<String, Infallible>, Infallible> {
        Ok(Box::new(self.words.clone().into_iter().map(Ok)))
    }
    fn begin_install(&mut self) -> Result<Vec<String>, Infallible> {
        Ok(Vec::new())
    }
    fn write_chunk(staging: &mut Vec<String>, chunk: Vec<String>) -> Result<(), Infallible> {
        staging.extend(chunk);
        Ok(())
    }
    fn finish_install(&mut self, staging: Vec<String>, metadata: &Metadata) -> Result<(), Infallible> {
        self.words = staging;
        self.store(metadata);
        Ok(())
    }
}

/// A list of lines. The reply is its new length.
#[derive(Default)]
pub(crate) struct Lines(pub(crate) Vec<String>);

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

pub(crate) type Balances = BTreeMap<String, i64>;

#[derive(Clone, Default)]
pub(crate) struct Accounts(pub(crate) Balances);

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
    type Answer = Balances;

    /// The whole shard, so that a test also sees keys that do not belong in it.
    fn read(&self, _: &String, (): ()) -> Balances {
        self.0.clone()
    }
    fn split_off(&mut self, at: &String) -> Option<Self> {
        Some(Self(self.0.split_off(at)))
    }
}
