//! An archive in memory that outlives its node, and loses records in a crash.
#![allow(clippy::disallowed_types, reason = "it is shared between the runs of a node")]

use std::{
    collections::BTreeMap,
    ops::RangeInclusive,
    sync::{Arc, Mutex},
};

use quorate_machine::Rng;
use quorate_replica::persistent::Archive;

/// The last index and the bytes of each record, by its first index.
type Records = BTreeMap<u64, (u64, Vec<u8>)>;

#[derive(Clone, Debug, Default)]
pub(crate) struct SharedArchive {
    /// The records, and their total size.
    shared: Arc<Mutex<(Records, u64)>>,
    bytes_max: u64,
}

impl SharedArchive {
    pub(crate) fn open(&self, bytes_max: u64) -> Self {
        Self { shared: Arc::clone(&self.shared), bytes_max }
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.shared.lock().unwrap().1
    }

    /// Loses a tenth of the records.
    pub(crate) fn lose_power(&self, rng: &mut Rng) {
        let (records, total) = &mut *self.shared.lock().unwrap();
        records.retain(|_, _| rng.below(10) > 0);
        *total = size(records);
    }
}

fn size(records: &Records) -> u64 {
    records.values().map(|(_, bytes)| bytes.len() as u64).sum()
}

impl Archive for SharedArchive {
    fn append(&mut self, indexes: RangeInclusive<u64>, bytes: &[u8]) {
        let (records, total) = &mut *self.shared.lock().unwrap();
        *total = *total + bytes.len() as u64 - size(&records.split_off(indexes.start()));
        records.insert(*indexes.start(), (*indexes.end(), bytes.to_vec()));
        while *total > self.bytes_max {
            *total -= records.pop_first().unwrap().1.1.len() as u64;
        }
    }

    fn read(&mut self, index: u64) -> Option<(u64, Vec<u8>)> {
        let (records, _) = &*self.shared.lock().unwrap();
        records
            .range(..=index)
            .next_back()
            .map(|(_, record)| record.clone())
            .filter(|(last, _)| index <= *last)
    }

    fn clear(&mut self) {
        *self.shared.lock().unwrap() = Default::default();
    }
}
