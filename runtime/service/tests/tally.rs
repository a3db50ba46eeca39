//! A persistent state machine for tests. Its "database" is shared memory, which outlives a node as a file
//! would. A power failure loses what was not synced.

use std::{
    collections::BTreeMap,
    fs,
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard},
};

use quorate_service::{Batch, Metadata, PersistentStateMachine, Replies, Rows};
use serde::{Deserialize, Serialize};

pub(crate) type Counts = BTreeMap<String, u64>;

#[derive(Clone, Debug, Default)]
pub(crate) struct Tables {
    pub(crate) counts: Counts,
    metadata: BTreeMap<u32, Vec<u8>>,
    synced: Synced,
    /// Where the synced tables outlive the process.
    file: Option<PathBuf>,
    /// How many transactions and syncs succeed before the disk is full.
    pub(crate) writes_left: Option<u64>,
}

/// The tables that survive a power failure.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Synced {
    counts: Counts,
    metadata: BTreeMap<u32, Vec<u8>>,
}

/// Counts how often each name was written. Clones share the database.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally(Arc<Mutex<Tables>>);

impl Tally {
    pub(crate) fn with(counts: Counts) -> Self {
        let synced = Synced { counts: counts.clone(), metadata: BTreeMap::new() };
        Self(Arc::new(Mutex::new(Tables { counts, synced, ..Tables::default() })))
    }

    /// A database that syncs to this file.
    pub(crate) fn open(file: PathBuf) -> Self {
        let synced = fs::read(&file).map_or_default(|bytes| serde_json::from_slice(&bytes).unwrap());
        let tally = Self(Arc::new(Mutex::new(Tables { synced, file: Some(file), ..Tables::default() })));
        tally.lose_power(|| {});
        tally
    }

    pub(crate) fn tables(&self) -> MutexGuard<'_, Tables> {
        self.0.lock().unwrap()
    }

    pub(crate) fn counts(&self) -> Counts {
        self.tables().counts.clone()
    }

    pub(crate) fn copy(&self) -> Self {
        Self(Arc::new(Mutex::new(Tables { file: None, ..self.tables().clone() })))
    }

    /// Runs `end`, which must stop the node, while nothing can be written. Then loses what was not synced.
    pub(crate) fn lose_power(&self, end: impl FnOnce()) {
        self.tables().writes_left = Some(0);
        end();
        let tables = &mut *self.tables();
        tables.counts = tables.synced.counts.clone();
        tables.metadata = tables.synced.metadata.clone();
        tables.writes_left = None;
    }

    fn writable(&self) -> Result<MutexGuard<'_, Tables>, &'static str> {
        let mut tables = self.tables();
        if let Some(left) = &mut tables.writes_left {
            *left = left.checked_sub(1).ok_or("the disk is full")?;
        }
        Ok(tables)
    }
}

impl Tables {
    fn store(&mut self, metadata: &Metadata) {
        self.metadata.extend(metadata.iter().map(|(key, value)| (key, value.to_vec())));
    }

    fn sync(&mut self) {
        self.synced = Synced { counts: self.counts.clone(), metadata: self.metadata.clone() };
        if let Some(file) = &self.file {
            fs::write(file.with_extension("new"), serde_json::to_vec(&self.synced).unwrap()).unwrap();
            fs::rename(file.with_extension("new"), file).unwrap();
        }
    }
}

impl PersistentStateMachine for Tally {
    type Command = String;
    type Reply = u64;
    type Row = (String, u64);
    type Staging = Counts;
    type Error = &'static str;

    fn metadata(&self, key: u32) -> Result<Option<Vec<u8>>, Self::Error> {
        Ok(self.tables().metadata.get(&key).cloned())
    }

    fn apply(&mut self, batch: Batch<String>) -> Result<Replies<u64>, Self::Error> {
        let mut tables = self.writable()?;
        let count = |_, name| {
            let count = tables.counts.entry(name).or_default();
            *count += 1;
            Ok::<_, Self::Error>(*count)
        };

        let replies = batch.try_map(count)?;
        tables.store(replies.metadata());
        Ok(replies)
    }

    fn sync(&mut self) -> Result<(), Self::Error> {
        self.writable()?.sync();
        Ok(())
    }

    fn snapshot(&self) -> Result<Rows<Self::Row, Self::Error>, Self::Error> {
        Ok(Box::new(self.counts().into_iter().map(Ok)))
    }

    fn begin_install(&mut self) -> Result<Counts, Self::Error> {
        Ok(Counts::new())
    }

    fn write_chunk(staging: &mut Counts, chunk: Vec<Self::Row>) -> Result<(), Self::Error> {
        staging.extend(chunk);
        Ok(())
    }

    fn finish_install(&mut self, staging: Counts, metadata: &Metadata) -> Result<(), Self::Error> {
        let mut tables = self.writable()?;
        tables.counts = staging;
        tables.store(metadata);
        tables.sync();
        Ok(())
    }
}
