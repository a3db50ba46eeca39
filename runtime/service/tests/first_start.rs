//! First starts and restores of a persistent state machine that fail and are retried, and backups that must
//! be rejected.

use std::{
    collections::BTreeMap,
    io,
    path::Path,
    sync::{Arc, Mutex, MutexGuard},
};

use quorate_service::{
    BackupError, BackupStream, Batch, Config, DatabaseError, Metadata, Node, Persistent,
    PersistentStateMachine, Replies, Rows, StartError, block_on,
};

use crate::kinds::start_database;

#[derive(Default)]
struct Tables {
    rows: Vec<u64>,
    metadata: BTreeMap<u32, Vec<u8>>,
    /// How many steps succeed before one fails.
    fails_after: Option<u32>,
    /// Runs at the beginning of the next `snapshot`.
    before_snapshot: Option<Box<dyn FnOnce() + Send>>,
}

/// A list of numbers. Clones are handles of the same database.
#[derive(Clone, Default)]
struct List(Arc<Mutex<Tables>>);

impl List {
    fn with(rows: &[u64]) -> Self {
        Self(Arc::new(Mutex::new(Tables { rows: rows.to_vec(), ..Tables::default() })))
    }

    fn tables(&self) -> MutexGuard<'_, Tables> {
        self.0.lock().unwrap()
    }

    /// Begins an access that can fail, and counts it towards `fails_after`.
    fn step(&self) -> io::Result<MutexGuard<'_, Tables>> {
        let mut tables = self.tables();
        let left = tables.fails_after;
        tables.fails_after = left.and_then(|left| left.checked_sub(1));
        if left == Some(0) { Err(io::ErrorKind::StorageFull.into()) } else { Ok(tables) }
    }

    /// Can fail before the transaction or after it.
    fn commit(&self, rows: Vec<u64>, metadata: &Metadata) -> io::Result<()> {
        let mut tables = self.step()?;
        tables.rows = rows;
        tables.metadata.extend(metadata.iter().map(|(key, value)| (key, value.to_vec())));
        drop(tables);
        self.step().map(drop)
    }

    fn state(&self) -> Persistent<Self> {
        Persistent::new(self.clone())
    }
}

impl PersistentStateMachine for List {
    type Command = u64;
    type Reply = ();
    type Row = u64;
    type Staging = Vec<u64>;
    type Error = io::Error;

    fn metadata(&self, key: u32) -> io::Result<Option<Vec<u8>>> {
        Ok(self.step()?.metadata.get(&key).cloned())
    }

    fn apply(&mut self, batch: Batch<u64>) -> io::Result<Replies<()>> {
        let mut rows = self.tables().rows.clone();
        let replies = batch.try_map(|_, number| {
            rows.push(number);
            io::Result::Ok(())
        })?;
        self.commit(rows, replies.metadata())?;
        Ok(replies)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.step().map(drop)
    }

    fn snapshot(&self) -> io::Result<Rows<u64, io::Error>> {
        let before = self.tables().before_snapshot.take();
        if let Some(run) = before {
            run();
        }
        Ok(Box::new(self.step()?.rows.clone().into_iter().map(Ok)))
    }

    fn begin_install(&mut self) -> io::Result<Vec<u64>> {
        self.step().map(|_| Vec::new())
    }

    fn write_chunk(staging: &mut Vec<u64>, chunk: Vec<u64>) -> io::Result<()> {
        staging.extend(chunk);
        Ok(())
    }

    fn finish_install(&mut self, staging: Vec<u64>, metadata: &Metadata) -> io::Result<()> {
        self.commit(staging, metadata)
    }
}

type Lists = Node<Persistent<List>>;

fn single_node_config(directory: &Path, name: &str) -> Config {
    Config::new(name, 1, directory.join(name), [(1, "127.0.0.1:0")]).unwrap()
}

fn rows_at_stop(node: &Lists) -> Vec<u64> {
    let rows = block_on(node.read(|list| list.tables().rows.clone())).unwrap();
    block_on(node.stop()).unwrap();
    rows
}

/// A backup with the rows 7 and 8.
fn backup(directory: &Path) -> Vec<u8> {
    let node = Node::start_persistent_from_database(
        single_node_config(directory, "source"),
        List::with(&[7]).state(),
    )
    .unwrap();
    block_on(node.write(8)).unwrap();
    let mut bytes = Vec::new();
    block_on(node.stream_backup()).unwrap().write_to(&mut bytes).unwrap();
    block_on(node.stop()).unwrap();
    bytes
}

/// Fails each step of a start in turn, and retries it. Returns how many steps there were.
fn fail_each_step(
    rows: &[u64],
    expected: &[u64],
    start: impl Fn(Config, &List) -> Result<Lists, StartError>,
) -> u32 {
    let directory = tempfile::tempdir().unwrap();
    for step in 0.. {
        let config = single_node_config(directory.path(), &format!("step-{step}"));
        let list = List::with(rows);
        list.tables().fails_after = Some(step);
        if let Ok(node) = start(config.clone(), &list) {
            let _ = block_on(node.stop()); // the failure may have reached the running node
            return step;
        }
        assert_eq!(rows_at_stop(&start(config, &list).unwrap()), expected, "step {step}");
    }

    unreachable!("a start has few steps")
}

#[test]
fn a_start_from_existing_data_can_be_retried_after_each_failure() {
    let import = |config: Config, list: &List| match Node::start_persistent_from_database(
        config.clone(),
        list.state(),
    ) {
        Err(StartError::Backup(BackupError::NotNew { .. })) => Node::start_persistent(config, list.state()),
        started => started,
    };
    assert!(fail_each_step(&[7], &[7], import) > 5);
}

#[test]
fn a_restore_can_be_retried_after_each_failure() {
    let directory = tempfile::tempdir().unwrap();
    let backup = backup(directory.path());
    let restore = |config: Config, list: &List| {
        let started = Node::start_persistent_from(&backup[..], config.clone(), list.state());
        match started {
            Err(StartError::Backup(BackupError::NotNew { .. })) => {
                Node::start_persistent(config, list.state())
            }
            started => started,
        }
    };
    assert!(fail_each_step(&[], &[7, 8], restore) > 5);
}

#[test]
fn a_truncated_or_corrupt_backup_leaves_the_database_empty() {
    let directory = tempfile::tempdir().unwrap();
    let backup = backup(directory.path());
    let config = single_node_config(directory.path(), "new");
    let list = List::default();
    let restore = |bytes: &[u8]| Node::start_persistent_from(bytes, config.clone(), list.state());

    for at in (0..backup.len()).step_by(11) {
        let mut corrupt = backup.clone();
        corrupt[at] ^= 1;
        let truncated = &backup[..at];
        let too_long = [&backup[..], &backup[..=at]].concat();

        for bytes in [truncated, &corrupt, &too_long] {
            let error = restore(bytes).map(drop).unwrap_err();
            assert!(
                matches!(error, StartError::Backup(BackupError::Damaged | BackupError::NotABackup)),
                "{error}"
            );
            assert!(list.tables().rows.is_empty());
        }
    }

    let started = Node::start_persistent(config.clone(), list.state());
    assert!(matches!(started, Err(StartError::Backup(BackupError::Interrupted { .. }))));
    assert_eq!(rows_at_stop(&restore(&backup).unwrap()), [7, 8]);
}

/// Otherwise the backup has a row that its sessions and its applied index lack, and a retry after the restore
/// applies the command twice.
#[test]
fn a_database_that_changes_while_its_snapshot_is_taken_gives_no_backup() {
    let directory = tempfile::tempdir().unwrap();
    let list = List::default();
    let node =
        Arc::new(start_database(single_node_config(directory.path(), "running"), list.state()).unwrap());
    let session = block_on(node.open_session()).unwrap();
    let writer = Arc::clone(&node);
    list.tables().before_snapshot =
        Some(Box::new(move || block_on(writer.write_once(session, 1, 7)).unwrap()));

    let error = BackupStream::of_database(&list).unwrap_err();
    assert!(error.to_string().contains("stream_backup"), "{error}");
    assert_eq!(rows_at_stop(&node), [7]);
}

/// The log of the second attempt does not stand for the data of the first, so a joining node would never get
/// that data.
#[test]
fn the_database_of_a_failed_first_start_is_rejected_once_another_has_taken_its_place() {
    let directory = tempfile::tempdir().unwrap();
    let config = single_node_config(directory.path(), "swapped");
    let first = List::with(&[7]);

    for step in 0.. {
        first.tables().fails_after = Some(step);
        assert!(Node::start_persistent_from_database(config.clone(), first.state()).is_err());
        if !first.tables().metadata.is_empty() {
            break;
        }
    }

    assert!(rows_at_stop(&start_database(config.clone(), List::default().state()).unwrap()).is_empty());

    let error = Node::start_persistent(config, first.state()).map(drop).unwrap_err();
    assert_eq!(error.to_string(), DatabaseError::OtherLog.to_string());
}
