//! Data directories that are read and must not change.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use quorate_journal::{
    DroppedTail, Folder, FolderError, Identity, Journal, JournalFolderError, Limits, NodeId, OpenError,
    Postcard, ReadOnlyFolder, Seed, Ticket, Time,
};
use quorate_quorum::Voters;
use quorate_raft::{Builder, Config, RaftNode, Record, RecoverError, Term};

pub(super) fn open(data: &Path) -> Result<Folder, FolderError> {
    Folder::open(data, Identity { cluster: "test".into(), node: NodeId(1) })
}

/// Writes a record for each term, with one sync, and returns the WAL.
pub(super) fn write(data: &Path, terms: &[u64]) -> Vec<u8> {
    let config = Config::new(NodeId(1), Voters::majority([NodeId(1)]).unwrap());
    let recover = |image| Builder::from(config).start(image, Seed::from_parts(0, 0), Time::ZERO);
    let (_, mut journal, _) =
        Journal::open::<RaftNode, Postcard>(open(data).unwrap(), Limits::default(), recover, |_| {}).unwrap();
    for &term in terms {
        let record = Record::Vote { term: Term(term), vote: None };
        journal.persist::<_, Postcard>(Some(Ticket(term)), record).unwrap();
    }

    journal.finish().unwrap();
    fs::read(data.join("journal-0")).unwrap()
}

fn files(data: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(data).unwrap().map(|entry| entry.unwrap().path());
    paths.map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

/// Returns the last term and the tail that was dropped. Also checks that no file changes.
fn read(data: &Path) -> Result<(u64, Option<DroppedTail>), OpenError<RecoverError>> {
    let before = files(data);
    let read = ReadOnlyFolder::open(data).unwrap().unwrap().read_image::<RaftNode, Postcard>();
    assert!(files(data) == before, "the directory has changed");
    read.map(|(image, dropped)| (image.term.0, dropped))
}

#[test]
pub(crate) fn a_corrupt_tail_is_reported_and_stays() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path();
    let wal = temporary.path().join("journal-0");
    let first_record_end = write(data, &[1]).len();
    let mut bytes = write(data, &[2, 3, 4]);

    // A start would delete or create these.
    fs::write(data.join("checkpoint-1"), "unfinished").unwrap();
    fs::remove_file(data.join("LOCK")).unwrap();
    assert_eq!(read(data).unwrap(), (4, None));

    fs::write(data.join("journal-1"), [0; 100]).unwrap();
    let (_, dropped) = read(data).unwrap();
    let dropped = dropped.unwrap();
    assert_eq!(&dropped.path, &data.join("journal-1"));
    assert_eq!(dropped.offset, 0);
    assert_eq!(dropped.bytes, 100);

    fs::remove_file(dropped.path).unwrap();

    bytes[first_record_end + 5] ^= 1;
    fs::write(&wal, &bytes).unwrap();
    let (term, dropped) = read(data).unwrap();
    let DroppedTail { path, offset, bytes: length, intact_records, .. } = dropped.unwrap();
    assert_eq!(term, 1);
    assert_eq!(path, wal);
    assert_eq!(intact_records, 2);
    assert_eq!(offset, first_record_end as u64);
    assert_eq!(offset + length, bytes.len() as u64);

    // Later records prove that the first one was synced.
    bytes[first_record_end - 1] ^= 1;
    fs::write(&wal, &bytes).unwrap();
    assert!(matches!(read(data), Err(OpenError::Journal(JournalFolderError::Damaged { .. }))));
}

#[test]
pub(crate) fn a_reader_and_a_node_exclude_each_other() {
    let temporary = tempfile::tempdir().unwrap();
    let node = open(temporary.path()).unwrap();
    assert!(matches!(ReadOnlyFolder::open(temporary.path()), Err(FolderError::Locked { .. })));
    drop(node);
    let _readers = [(); 2].map(|()| ReadOnlyFolder::open(temporary.path()).unwrap().unwrap());
    assert!(matches!(open(temporary.path()), Err(FolderError::Locked { .. })));
}

#[test]
fn a_missing_or_empty_directory_has_no_log_and_an_unusable_one_is_an_error() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path().join("data");
    assert!(ReadOnlyFolder::open(&data).unwrap().is_none());
    assert!(!data.exists());

    drop(open(&data).unwrap());
    assert_eq!(read(&data).unwrap(), (0, None));

    write(&data, &[1]);
    fs::remove_file(data.join("CURRENT")).unwrap();
    assert!(matches!(read(&data), Err(OpenError::Journal(JournalFolderError::Missing { .. }))));

    fs::write(data.join("FORMAT"), "format 2\n").unwrap();
    assert!(matches!(ReadOnlyFolder::open(&data), Err(FolderError::NewerFormat { .. })));
}
