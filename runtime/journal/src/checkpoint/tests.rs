//! Crashes at every step of a checkpoint, and files that are corrupt or lost.

use std::{
    convert::Infallible,
    fs,
    io::Write as _,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_wire::{Codec, journal::Writer};

use super::Checkpoint;
use crate::{
    Directory, Folder, Identity, JournalFolderError, files,
    open::{Opened, Source, open},
};

const MAX: u32 = 64;

struct Number;

impl Codec<u64> for Number {
    type Error = Infallible;

    fn encode(number: &u64, buffer: &mut Vec<u8>) -> Result<(), Infallible> {
        buffer.extend_from_slice(&number.to_le_bytes());
        Ok(())
    }

    fn decode(bytes: &Bytes) -> Result<u64, Infallible> {
        Ok(u64::from_le_bytes(bytes[..].try_into().unwrap()))
    }
}

/// A journal of rising numbers. A checkpoint holds the highest one.
struct Disk {
    path: PathBuf,
    _temporary: tempfile::TempDir,
}

impl Disk {
    fn new() -> Self {
        let temporary = tempfile::tempdir().unwrap();
        Self { path: temporary.path().join("data"), _temporary: temporary }
    }

    fn directory(&self) -> Directory {
        Directory::open(&self.path).unwrap()
    }

    /// The disk as it is after a crash at this moment.
    fn crashed(&self) -> Self {
        let copy = Self::new();
        fs::create_dir(&copy.path).unwrap();
        for entry in fs::read_dir(&self.path).unwrap() {
            let entry = entry.unwrap();
            // Windows does not let others read a locked file.
            if entry.file_name() != "LOCK" {
                fs::copy(entry.path(), copy.path.join(entry.file_name())).unwrap();
            }
        }
        copy
    }

    fn open(&self) -> Result<(Folder, Opened), JournalFolderError> {
        let identity = Identity { cluster: "c".into(), node: NodeId(1) };
        let folder = Folder::open(&self.path, identity).unwrap();
        let mut checkpoint = None;
        let mut opened = open(&folder, &mut |source| checkpoint = Some(source))?;
        opened.sources.splice(..0, checkpoint);
        Ok((folder, opened))
    }

    /// Opens the journal. Returns the highest number and the names of the files that are left.
    fn reopen(&self) -> Result<(u64, Vec<String>), JournalFolderError> {
        let (_folder, mut opened) = self.open()?;
        let sources = opened.sources.drain(..).flat_map(Source::frames);
        let numbers = sources.map(|frame| u64::from_le_bytes(frame.body[..].try_into().unwrap()));
        let highest = numbers.max().unwrap_or(0);

        let mut names: Vec<String> = fs::read_dir(&self.path)
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .filter(|name| name.starts_with("journal") || name.starts_with("checkpoint"))
            .collect();
        names.sort();
        Ok((highest, names))
    }

    fn append(&self, number: u64) {
        let (_folder, mut opened) = self.open().unwrap();
        let mut writer = Writer::resume(&opened.header, &opened.end, MAX);
        let mut bytes = Vec::new();
        append(&mut writer, &mut bytes, number);
        opened.file.append(&bytes).unwrap();
    }
}

fn append(writer: &mut Writer, bytes: &mut Vec<u8>, number: u64) {
    writer.append(bytes, |body| Number::encode(&number, body)).unwrap();
}

fn checkpoint(number: u64) -> Checkpoint {
    Checkpoint::new::<u64, Number>(vec![number])
}

/// After a crash at this moment, the journal holds all numbers, and can be continued.
fn survives(disk: &Disk, highest: u64, files: &[&str], when: &str) {
    let copy = disk.crashed();
    let (found, names) = copy.reopen().unwrap_or_else(|error| panic!("{when}: {error}"));
    assert_eq!((found, names), (highest, files.iter().map(ToString::to_string).collect()), "{when}");
    copy.append(highest + 1);
    assert_eq!(copy.reopen().unwrap().0, highest + 1, "{when}, continued");
}

fn truncate(path: &Path, length: u64) {
    fs::OpenOptions::new().write(true).open(path).unwrap().set_len(length).unwrap();
}

#[test]
fn a_crash_at_any_step_of_a_checkpoint_loses_nothing() {
    let disk = Disk::new();
    for number in 1..=5 {
        disk.append(number);
    }
    survives(&disk, 5, &["journal-0"], "before");

    let header = files::new_header(6);
    let file = disk.path.join("journal-1");
    for length in 0..28 {
        fs::write(&file, &header.encode()[..length]).unwrap();
        survives(&disk, 5, &["journal-0", "journal-1"], "while the new journal is begun");
    }
    files::create(&disk.directory(), 1, &header).unwrap();
    survives(&disk, 5, &["journal-0", "journal-1"], "rotated");

    disk.append(6);
    survives(&disk, 6, &["journal-0", "journal-1"], "rotated and written on");

    let written = checkpoint(5).write(&disk.directory(), 1).unwrap();
    let file = disk.path.join("checkpoint-1");
    for length in 0..written.bytes {
        checkpoint(5).write(&disk.directory(), 1).unwrap();
        truncate(&file, length);
        survives(&disk, 6, &["journal-0", "journal-1"], "while the checkpoint is written");
    }
    let written = checkpoint(5).write(&disk.directory(), 1).unwrap();
    survives(&disk, 6, &["journal-0", "journal-1"], "written");

    fs::write(disk.path.join("TEMPORARY"), "generation 1\nchec").unwrap();
    survives(&disk, 6, &["journal-0", "journal-1"], "while the marker is written");

    written.publish(&disk.directory(), 1, 6).unwrap();
    survives(&disk, 6, &["checkpoint-1", "journal-1"], "published");

    files::clean(&disk.directory(), 1).unwrap();
    survives(&disk, 6, &["checkpoint-1", "journal-1"], "cleaned");
}

#[test]
fn rotations_without_a_published_checkpoint_add_up() {
    let disk = Disk::new();
    disk.append(1);
    for generation in 1..=3 {
        files::create(&disk.directory(), generation, &files::new_header(generation + 1)).unwrap();
        disk.append(generation + 1);
    }
    survives(&disk, 4, &["journal-0", "journal-1", "journal-2", "journal-3"], "three rotations");
    checkpoint(4).complete(&disk.directory(), 3, 4).unwrap();
    survives(&disk, 4, &["checkpoint-3", "journal-3"], "a checkpoint at last");
}

#[test]
fn a_torn_tail_is_allowed_in_the_last_journal_only() {
    let disk = Disk::new();
    for number in 1..=3 {
        disk.append(number);
    }
    files::create(&disk.directory(), 1, &files::new_header(4)).unwrap();
    let file = disk.path.join("journal-0");
    let length = fs::metadata(&file).unwrap().len();

    let torn = disk.crashed();
    truncate(&torn.path.join("journal-0"), length - 1);
    let error = torn.reopen().unwrap_err();
    assert!(
        matches!(&error, JournalFolderError::Damaged { path, .. } if path.ends_with("journal-0")),
        "{error}"
    );

    fs::OpenOptions::new().append(true).open(&file).unwrap().write_all(b"garbage").unwrap();
    let error = disk.reopen().unwrap_err();
    assert!(matches!(error, JournalFolderError::Unfinished { offset, .. } if offset == length), "{error}");
}

#[test]
fn a_lost_file_is_an_error() {
    let disk = Disk::new();
    disk.append(1);
    let without = |name: &str| {
        let copy = disk.crashed();
        fs::remove_file(copy.path.join(name)).unwrap();
        copy.reopen().unwrap_err()
    };
    assert!(matches!(without("CURRENT"), JournalFolderError::Missing { .. }));
    assert!(matches!(without("journal-0"), JournalFolderError::Missing { .. }));

    files::create(&disk.directory(), 1, &files::new_header(2)).unwrap();
    checkpoint(1).complete(&disk.directory(), 1, 2).unwrap();
    assert!(matches!(without("CURRENT"), JournalFolderError::Missing { .. }));
    assert!(matches!(without("checkpoint-1"), JournalFolderError::Missing { .. }));
    assert!(matches!(without("journal-1"), JournalFolderError::Missing { .. }));
}

#[test]
fn a_published_checkpoint_that_was_cut_is_an_error() {
    let disk = Disk::new();
    disk.append(1);
    files::create(&disk.directory(), 1, &files::new_header(2)).unwrap();
    let written = checkpoint(1).complete(&disk.directory(), 1, 2).unwrap();
    for length in 0..written.bytes {
        let copy = disk.crashed();
        truncate(&copy.path.join("checkpoint-1"), length);
        let error = copy.reopen().unwrap_err();
        assert!(matches!(error, JournalFolderError::Damaged { .. }), "cut to {length}: {error}");
    }
}
