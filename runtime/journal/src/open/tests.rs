//! Restarts on a disk that fails as Linux reports it: a failed sync is an error once, and the next one
//! succeeds although the bytes are only in memory.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Write as _},
    ops::Range,
    os::unix::fs::MetadataExt as _,
    path::PathBuf,
    sync::{Arc, Mutex},
};

use quorate_machine::NodeId;
use quorate_wire::journal::Writer;

use super::{Opened, Source, open_with};
use crate::{Folder, Identity, JournalFolderError, disk::Disk};

/// What is on disk. The files in the directory show what is in memory.
#[derive(Default)]
struct Storage {
    /// The contents of files by their inodes, since files are renamed.
    files: BTreeMap<u64, Vec<u8>>,
    broken: bool,
}

struct CachedFile {
    file: File,
    unsynced: Vec<u8>,
    storage: Arc<Mutex<Storage>>,
}

impl Disk for CachedFile {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.unsynced.extend_from_slice(bytes);
        self.file.write_all(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        // Linux takes the bytes for written, even if the disk reports an error.
        let unsynced = std::mem::take(&mut self.unsynced);
        let mut storage = self.storage.lock().unwrap();
        if storage.broken {
            return Err(io::Error::other("I/O error"));
        }
        storage.files.entry(self.file.metadata()?.ino()).or_default().extend_from_slice(&unsynced);
        Ok(())
    }

    fn preallocate(&mut self, _: Range<u64>) -> io::Result<()> {
        Ok(())
    }

    fn truncate(&mut self, _: u64) -> io::Result<()> {
        Err(io::Error::other("I/O error"))
    }
}

struct Server {
    data: PathBuf,
    storage: Arc<Mutex<Storage>>,
    _temporary: tempfile::TempDir,
}

impl Server {
    fn new() -> Self {
        let temporary = tempfile::tempdir().unwrap();
        Self { data: temporary.path().join("data"), storage: Arc::default(), _temporary: temporary }
    }

    fn open(&self) -> Result<Opened, JournalFolderError> {
        let identity = Identity { cluster: "c".into(), node: NodeId(1) };
        let folder = Folder::open(&self.data, identity).unwrap();
        open_with(&folder, &mut drop, &|name: &str| {
            let file = folder.directory().create(name)?;
            self.storage.lock().unwrap().files.insert(file.metadata()?.ino(), Vec::new());
            Ok(Box::new(CachedFile { file, unsynced: Vec::new(), storage: Arc::clone(&self.storage) }))
        })
    }

    fn records(&self) -> Vec<Vec<u8>> {
        let sources = self.open().unwrap().sources;
        sources.into_iter().flat_map(Source::frames).map(|frame| frame.body.to_vec()).collect()
    }

    /// Starts the machine, and appends a record.
    fn append(&self, record: &[u8], disk_breaks: bool) {
        let mut opened = self.open().unwrap();
        let mut bytes = Vec::new();
        let mut writer = Writer::resume(&opened.header, &opened.end, 64);
        let body = |body: &mut Vec<u8>| {
            body.extend_from_slice(record);
            Ok::<_, io::Error>(())
        };
        writer.append(&mut bytes, body).unwrap();
        opened.file.append(&bytes).unwrap();
        self.storage.lock().unwrap().broken = disk_breaks;
        assert_eq!(opened.file.sync().is_err(), disk_breaks);
    }

    fn repair(&self) {
        self.storage.lock().unwrap().broken = false;
    }

    /// Only what is on disk is left.
    fn lose_power(&self) {
        let journal = self.data.join("journal-0");
        let inode = fs::metadata(&journal).unwrap().ino();
        fs::write(&journal, &self.storage.lock().unwrap().files[&inode]).unwrap();
    }
}

#[test]
fn records_that_a_node_was_recovered_from_survive_a_power_failure_after_a_failed_sync() {
    let server = Server::new();
    server.append(b"synced", false);
    server.append(b"in memory", true);
    server.repair();
    assert_eq!(server.records(), [&b"synced"[..], b"in memory"]);
    server.lose_power();
    assert_eq!(server.records(), [&b"synced"[..], b"in memory"]);
}

#[test]
fn a_journal_that_cannot_be_written_again_is_an_error_and_stays() {
    let server = Server::new();
    server.append(b"synced", false);
    server.append(b"in memory", true);
    for _ in 0..2 {
        let Err(error) = server.open() else { panic!("opened") };
        assert!(
            matches!(&error, JournalFolderError::Io { path, .. } if path.ends_with("journal-0")),
            "{error}"
        );
        assert!(!server.data.join("TEMPORARY").exists());
    }
    server.lose_power();
    server.repair();
    assert_eq!(server.records(), [b"synced"]);
}
