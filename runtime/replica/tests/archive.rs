//! An archive in memory that outlives its node, and loses records in a crash.
#![allow(clippy::disallowed_types, reason = "it is shared between the runs of a node")]

use std::{
    collections::BTreeMap,
    ops::RangeInclusive,
    sync::{Arc, Mutex},
};

use quorate_machine::Rng;
use quorate_replica::persistent::Archive;

#[derive(Clone, Debug, Default)]
pub(crate) struct SharedArchive {
    contents: Arc<Mutex<Contents>>,
    bytes_max: u64,
}

#[derive(Debug, Default)]
struct Contents {
    /// The records by their first index.
    records: BTreeMap<u64, Record>,
    total_bytes: u64,
}

#[derive(Debug)]
struct Record {
    last_index: u64,
    bytes: Vec<u8>,
}

impl SharedArchive {
    pub(crate) fn open(&self, bytes_max: u64) -> Self {
        Self { contents: Arc::clone(&self.contents), bytes_max }
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.contents.lock().unwrap().total_bytes
    }

    /// Loses a tenth of the records.
    pub(crate) fn lose_power(&self, rng: &mut Rng) {
        let mut contents = self.contents.lock().unwrap();
        contents.records.retain(|_, _| rng.below(10) > 0);
        contents.total_bytes = size(&contents.records);
    }
}

fn size(records: &BTreeMap<u64, Record>) -> u64 {
    records.values().map(|record| record.bytes.len() as u64).sum()
}

impl Archive for SharedArchive {
    fn append(&mut self, indexes: RangeInclusive<u64>, bytes: &[u8]) {
        let mut contents = self.contents.lock().unwrap();
        let replaced = contents.records.split_off(indexes.start());
        contents.total_bytes -= size(&replaced);

        let record = Record { last_index: *indexes.end(), bytes: bytes.to_vec() };
        contents.records.insert(*indexes.start(), record);
        contents.total_bytes += bytes.len() as u64;

        while contents.total_bytes > self.bytes_max {
            let (_, oldest) = contents.records.pop_first().unwrap();
            contents.total_bytes -= oldest.bytes.len() as u64;
        }
    }

    fn read(&mut self, index: u64) -> Option<(u64, Vec<u8>)> {
        let contents = self.contents.lock().unwrap();
        let (_, record) = contents.records.range(..=index).next_back()?;
        if record.last_index < index {
            return None;
        }
        Some((record.last_index, record.bytes.clone()))
    }

    fn clear(&mut self) {
        *self.contents.lock().unwrap() = Contents::default();
    }
}
