//! The one log that all nodes must deliver, and the checks of safety. Each write has a unique number.

use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub struct History {
    /// The write in each entry, if it has one. The first entry has index 1.
    entries: Vec<Option<u64>>,
    /// The index of each committed write.
    indices: BTreeMap<u64, u64>,
    rejected: BTreeSet<u64>,
    /// The index of the last committed write.
    last_write: u64,
}

/// The data of a write.
pub fn payload(write: u64, bytes: usize) -> Vec<u8> {
    let mut data = write.to_le_bytes().to_vec();
    data.resize(bytes, 0);
    data
}

impl History {
    /// Checks an entry that a node has delivered.
    pub fn deliver(&mut self, index: u64, data: Option<&[u8]>) {
        let write = data.map(|data| u64::from_le_bytes(*data.first_chunk().unwrap()));
        if let Some(known) = self.entries.get(usize::try_from(index - 1).unwrap()) {
            assert_eq!(write, *known, "two nodes have delivered different entries at index {index}");
            return;
        }

        self.entries.push(write);
        if let Some(write) = write {
            let earlier = self.indices.insert(write, index);
            assert_eq!(earlier, None, "write {write} is committed again at index {index}");
            assert!(!self.rejected.contains(&write), "write {write} is committed after its rejection");
            self.last_write = index;
        }
    }

    /// Checks a write that a node has acknowledged after it had applied the log up to `applied`.
    pub fn acknowledge(&self, write: u64, applied: u64) {
        let index = self.indices.get(&write);
        assert!(
            index.is_some_and(|index| *index <= applied),
            "write {write} is acknowledged, but not applied"
        );
    }

    pub fn reject(&mut self, write: u64) {
        assert!(!self.indices.contains_key(&write), "write {write} is rejected after its commit");
        self.rejected.insert(write);
    }

    /// The index that a read must include if it begins now.
    pub fn last_write(&self) -> u64 {
        self.last_write
    }

    pub fn last_index(&self) -> u64 {
        self.entries.len() as u64
    }

    /// The application's encoded state after this index.
    pub fn state(&self, upto: u64) -> Vec<u8> {
        postcard::to_vec(&self.entries[..usize::try_from(upto).unwrap()]).unwrap()
    }
}
