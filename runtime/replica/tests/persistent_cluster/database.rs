//! A counter in a simulated database. A kill loses nothing, and a power failure loses unsynced transactions.

use std::{cell::RefCell, collections::BTreeMap, rc::Rc};

use quorate_machine::Rng;
use quorate_replica::persistent::{Batch, Metadata, PersistentStateMachine, Replies, Rows};

use crate::archive::SharedArchive;

/// The counter is the sum of several rows, so that a mix of two snapshots is detected.
const ROWS: usize = 8;
pub(crate) type Cells = [i64; ROWS];

/// The handle that the applier and the readers of a node share.
#[derive(Clone, Debug)]
pub(crate) struct Database {
    pub(crate) disk: Rc<RefCell<Disk>>,
}

#[derive(Clone, Debug)]
pub(crate) struct Disk {
    pub(crate) visible: Contents,
    /// The contents that survive any power failure.
    pub(crate) synced: Contents,
    unsynced: Vec<(Cells, Metadata)>,
    /// The padding of each row of a snapshot, in bytes.
    padding: usize,
    /// Whether some snapshots end with an error.
    is_flaky: bool,
    /// The archive is on the same disk as the database.
    pub(crate) archive: SharedArchive,
    rng: Rng,
    pub(crate) reached: Reached,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Contents {
    pub(crate) cells: Cells,
    pub(crate) applied: u64,
    metadata: BTreeMap<u32, Vec<u8>>,
}

/// What has happened to a database.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each happens by itself")]
pub(crate) struct Reached {
    pub(crate) lost_transactions: bool,
    pub(crate) kept_unsynced: bool,
    pub(crate) crashed_while_staging: bool,
    is_staging: bool,
    /// Whether the latest transaction is a batch of this run of the node.
    pub(crate) ends_with_batch: bool,
}

impl Contents {
    fn store(&mut self, cells: Cells, metadata: &Metadata) {
        self.cells = cells;
        self.applied = metadata.applied_index();
        self.metadata.extend(metadata.iter().map(|(key, value)| (key, value.to_vec())));
    }
}

impl Disk {
    fn commit(&mut self, cells: Cells, metadata: &Metadata) {
        assert!(self.visible.applied <= metadata.applied_index(), "the state goes back");
        self.visible.store(cells, metadata);
        self.unsynced.push((cells, metadata.clone()));
    }

    /// Keeps only the first `kept` of the unsynced transactions.
    pub(crate) fn lose_power(&mut self, kept: usize) {
        self.unsynced.truncate(kept);
        self.sync();
        self.visible = self.synced.clone();
    }

    fn sync(&mut self) {
        for (cells, metadata) in self.unsynced.drain(..) {
            self.synced.store(cells, &metadata);
        }
    }
}

impl Database {
    pub(crate) fn new(snapshot_bytes: usize, is_flaky: bool, rng: Rng) -> Self {
        let disk = Disk {
            visible: Contents::default(),
            synced: Contents::default(),
            unsynced: Vec::new(),
            padding: snapshot_bytes / ROWS,
            is_flaky,
            archive: SharedArchive::default(),
            rng,
            reached: Reached::default(),
        };
        Self { disk: Rc::new(RefCell::new(disk)) }
    }

    /// Another database with the same transactions, whose snapshots are small and never fail.
    pub(crate) fn copy(&self, rng: Rng) -> Self {
        let disk = Disk { padding: 0, is_flaky: false, rng, ..self.disk.borrow().clone() };
        Self { disk: Rc::new(RefCell::new(disk)) }
    }

    pub(crate) fn sum(&self) -> i64 {
        self.disk.borrow().visible.cells.iter().sum()
    }

    /// The process is killed. Half of the time the power fails too, which loses any number of the latest
    /// unsynced transactions.
    pub(crate) fn crash(&self) {
        let disk = &mut *self.disk.borrow_mut();
        disk.reached.crashed_while_staging |= disk.reached.is_staging;
        disk.reached.is_staging = false;
        disk.reached.ends_with_batch = false;
        if disk.rng.below(2) == 0 {
            disk.reached.kept_unsynced |= !disk.unsynced.is_empty();
            return;
        }

        disk.archive.lose_power(&mut disk.rng);

        // Half of the power failures keep no unsynced transaction.
        let kept = disk.rng.below(2) * disk.rng.below(disk.unsynced.len() as u64 + 1);
        disk.reached.lost_transactions |= kept < disk.unsynced.len() as u64;
        disk.lose_power(usize::try_from(kept).unwrap());
    }
}

impl PersistentStateMachine for Database {
    type Command = i64;
    /// The log index at which the addition took effect, and the sum after it.
    type Reply = (u64, i64);
    type Row = (i64, String);
    type Staging = Vec<i64>;
    type Error = &'static str;

    fn metadata(&self, key: u32) -> Result<Option<Vec<u8>>, Self::Error> {
        Ok(self.disk.borrow().visible.metadata.get(&key).cloned())
    }

    fn apply(&mut self, batch: Batch<i64>) -> Result<Replies<Self::Reply>, Self::Error> {
        let disk = &mut *self.disk.borrow_mut();
        let mut cells = disk.visible.cells;
        let replies = batch.try_map(|index, by| {
            cells[usize::try_from(index).unwrap() % ROWS] += by;
            Ok::<_, Self::Error>((index, cells.iter().sum()))
        })?;
        disk.commit(cells, replies.metadata());
        disk.reached.ends_with_batch = true;
        Ok(replies)
    }

    fn sync(&mut self) -> Result<(), Self::Error> {
        self.disk.borrow_mut().sync();
        Ok(())
    }

    fn snapshot(&self) -> Result<Rows<Self::Row, Self::Error>, Self::Error> {
        let disk = &mut *self.disk.borrow_mut();
        let padding = disk.padding;

        // A quarter of a flaky database's snapshots fail at some row.
        let fails_at = disk.rng.below(4 * ROWS as u64);
        let fails_at = disk.is_flaky.then_some(fails_at);
        let row = move |(cell, nth)| {
            if fails_at == Some(nth) { Err("a read has failed") } else { Ok((cell, " ".repeat(padding))) }
        };
        Ok(Box::new(disk.visible.cells.into_iter().zip(0..).map(row)))
    }

    fn is_empty(&self) -> Result<bool, Self::Error> {
        Ok(self.sum() == 0)
    }

    fn begin_install(&mut self) -> Result<Vec<i64>, Self::Error> {
        self.disk.borrow_mut().reached.is_staging = true;
        Ok(Vec::new())
    }

    fn write_chunk(staging: &mut Vec<i64>, chunk: Vec<Self::Row>) -> Result<(), Self::Error> {
        staging.extend(chunk.into_iter().map(|(cell, _)| cell));
        Ok(())
    }

    fn finish_install(&mut self, staging: Vec<i64>, metadata: &Metadata) -> Result<(), Self::Error> {
        let disk = &mut *self.disk.borrow_mut();
        disk.commit(staging.try_into().map_err(|_| "rows are missing, or repeated")?, metadata);
        disk.sync();
        disk.reached.is_staging = false;
        disk.reached.ends_with_batch = false;
        Ok(())
    }
}
