//! An open directory, or a file in it, is deleted or replaced. A link stands in for a mount.
#![cfg(unix)]

use std::{
    collections::BTreeMap,
    env,
    error::Error,
    ffi::OsString,
    fs, io,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    thread,
};

use quorate_journal::{Folder, FolderError, Journal, Limits, Postcard, Report, Seed, Ticket, Time, restore};
use quorate_quorum::Voters;
use quorate_raft::{Builder, Config, RaftNode, Record, Term};
use tempfile::TempDir;

use super::runner::{committed_numbers, copy_all, identity, open, write};

/// The directory `own`, its copy `other`, and the link `data`, which at first leads to `own`.
struct Disks {
    own: PathBuf,
    other: PathBuf,
    data: PathBuf,
    _root: TempDir,
}

impl Disks {
    fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        let [own, other, data] = ["own", "other", "data"].map(|name| root.path().join(name));
        write(&mut open(&own, &Limits::default()), 1).unwrap();
        copy_all(&own, &other).unwrap();
        fs::write(other.join("LOCK"), "").unwrap();
        symlink(&own, &data).unwrap();
        Self { own, other, data, _root: root }
    }

    fn mount(&self, directory: &Path) {
        let next = self.data.with_extension("next");
        symlink(directory, &next).unwrap();
        fs::rename(next, &self.data).unwrap();
    }

    /// Calls `transfer` with the path of each file of `own`, and its path in the emptied `other`.
    fn fill_other(&self, transfer: fn(PathBuf, PathBuf) -> io::Result<()>) {
        fs::remove_dir_all(&self.other).unwrap();
        fs::create_dir(&self.other).unwrap();
        for name in content(&self.own).keys() {
            transfer(self.own.join(name), self.other.join(name)).unwrap();
        }
    }

    fn open(&self) -> Arc<Folder> {
        Arc::new(Folder::open(&self.data, identity()).unwrap())
    }
}

/// The process's working directory, for one test at a time. No other test has relative paths.
struct WorkingDirectory {
    previous: PathBuf,
    _turn: MutexGuard<'static, ()>,
}

impl WorkingDirectory {
    fn create(path: &Path) -> Self {
        static TURN: Mutex<()> = Mutex::new(());
        let turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);

        let previous = env::current_dir().unwrap();
        fs::create_dir(path).unwrap();
        env::set_current_dir(path).unwrap();
        Self { previous, _turn: turn }
    }
}

impl Drop for WorkingDirectory {
    fn drop(&mut self) {
        env::set_current_dir(&self.previous).unwrap();
    }
}

fn content(directory: &Path) -> BTreeMap<OsString, Vec<u8>> {
    let files = fs::read_dir(directory).unwrap().map(Result::unwrap);
    files.map(|file| (file.file_name(), fs::read(file.path()).unwrap())).collect()
}

fn recover(folder: &Arc<Folder>) -> (RaftNode, Journal) {
    try_to_recover(folder).unwrap()
}

fn try_to_recover(folder: &Arc<Folder>) -> Result<(RaftNode, Journal), Box<dyn Error>> {
    let node = identity().node;
    let config = Config::new(node, Voters::majority([node]).unwrap());
    let recover = |image| Builder::from(config).start(image, Seed::from_parts(0, 0), Time::ZERO);

    let inherit_mutant = crate::inherit_mutant();
    let observe = move |_: Report<'_>| inherit_mutant();
    let (raft, journal, _) =
        Journal::open::<RaftNode, Postcard>(Arc::clone(folder), Limits::default(), recover, observe)?;
    Ok((raft, journal))
}

fn begin_checkpoint(raft: &RaftNode, journal: &mut Journal) {
    journal.request_checkpoint();
    journal.checkpoint_if_due::<RaftNode, Postcard>(raft);
}

fn append(journal: &mut Journal, ticket: Option<Ticket>) {
    journal.persist::<_, Postcard>(ticket, Record::Vote { term: Term(9), vote: None }).unwrap();
    journal.flush();
}

/// Replaces a file as rsync does: it writes a copy under another name, and renames it.
fn replace_by_copy(file: &Path) {
    let copy = file.with_extension("copy");
    fs::copy(file, &copy).unwrap();
    fs::rename(copy, file).unwrap();
}

#[track_caller]
fn assert_has_stopped(journal: &mut Journal) {
    let error = journal.finish().expect_err("a record was acknowledged").to_string();
    assert!(error.contains("unmounted or replaced") && !error.contains("nothing acknowledged"), "{error}");
    assert!(journal.progress().is_err());
}

/// Asserts that an open journal acknowledges nothing after `change`.
#[track_caller]
fn assert_stops_after(change: impl FnOnce(&Disks)) {
    let disks = Disks::new();
    let (_, mut journal) = recover(&disks.open());

    change(&disks);
    append(&mut journal, Some(Ticket(1)));
    assert_has_stopped(&mut journal);
}

#[test]
pub(crate) fn recovery_and_checkpoints_do_not_change_the_other_directory() {
    let disks = Disks::new();
    let folder = disks.open();
    for directory in [&disks.own, &disks.other] {
        fs::write(directory.join("checkpoint-7"), "recovery deletes this leftover").unwrap();
    }
    let before = content(&disks.other);

    disks.mount(&disks.other);
    let (raft, mut journal) = recover(&folder);
    begin_checkpoint(&raft, &mut journal);
    journal.finish().unwrap();
    assert_eq!(content(&disks.other), before);
    assert!(!disks.own.join("journal-0").exists(), "the checkpoint was not completed");

    drop((journal, folder));
    assert_eq!(committed_numbers(&mut open(&disks.own, &Limits::default()), 1), [1]);
}

#[test]
pub(crate) fn nothing_is_acknowledged_or_stored_after_a_replacement() {
    let disks = Disks::new();
    let folder = disks.open();
    let (raft, mut journal) = recover(&folder);
    let before = content(&disks.other);
    disks.mount(&disks.other);

    assert!(folder.write_text("NOTES", "text").is_err());

    // The checkpoint keeps the two records in separate batches. A mutant reaches the thread with the first.
    append(&mut journal, None);
    begin_checkpoint(&raft, &mut journal);
    append(&mut journal, Some(Ticket(1)));

    assert_has_stopped(&mut journal);
    assert_eq!(content(&disks.other), before);
}

#[test]
pub(crate) fn nothing_is_acknowledged_in_a_replaced_segment() {
    assert_stops_after(|disks| replace_by_copy(&disks.own.join("journal-0")));
}

#[test]
pub(crate) fn nothing_is_acknowledged_in_a_deleted_segment() {
    assert_stops_after(|disks| fs::remove_file(disks.own.join("journal-0")).unwrap());
}

/// A backup that rsync copies back has its own `CURRENT` and segment, and leaves the later files in place.
#[test]
pub(crate) fn a_start_with_an_older_marker_keeps_the_latest_checkpoint() {
    for checkpoints in [1, 2] {
        let disks = Disks::new();
        for _ in 0..checkpoints {
            let (raft, mut journal) = recover(&disks.open());
            append(&mut journal, Some(Ticket(1)));
            begin_checkpoint(&raft, &mut journal);
            journal.finish().unwrap();
        }
        for name in ["CURRENT", "journal-0"] {
            fs::copy(disks.other.join(name), disks.own.join(name)).unwrap();
        }

        assert!(try_to_recover(&disks.open()).is_err(), "the records have a gap");
        assert!(disks.own.join(format!("checkpoint-{checkpoints}")).exists());
    }
}

#[test]
fn an_unfinished_checkpoint_is_deleted_before_a_start_writes_anything() {
    let disks = Disks::new();
    fs::write(disks.own.join("checkpoint-1"), "unfinished").unwrap();

    let _folder = disks.open();
    assert!(!disks.own.join("checkpoint-1").exists(), "it may have filled the disk");
}

#[test]
pub(crate) fn a_segment_is_checked_when_it_ends() {
    let disks = Disks::new();
    let (raft, mut journal) = recover(&disks.open());
    replace_by_copy(&disks.own.join("journal-0"));

    append(&mut journal, None);
    begin_checkpoint(&raft, &mut journal);
    append(&mut journal, Some(Ticket(1)));
    assert_has_stopped(&mut journal);
}

#[test]
pub(crate) fn a_segment_that_has_just_begun_is_checked() {
    let disks = Disks::new();
    let (raft, mut journal) = recover(&disks.open());
    begin_checkpoint(&raft, &mut journal);
    append(&mut journal, Some(Ticket(1)));
    while journal.progress().unwrap().is_none() {
        thread::yield_now();
    }

    replace_by_copy(&disks.own.join("journal-1"));
    append(&mut journal, Some(Ticket(2)));
    assert_has_stopped(&mut journal);
}

/// Another process could start, and replace the segment by a copy that lacks the record.
#[test]
pub(crate) fn nothing_is_acknowledged_without_the_lock_file() {
    assert_stops_after(|disks| fs::remove_file(disks.own.join("LOCK")).unwrap());
    assert_stops_after(|disks| replace_by_copy(&disks.own.join("LOCK")));

    assert_stops_after(|disks| {
        fs::rename(disks.own.join("journal-0"), disks.other.join("journal-0")).unwrap();
        disks.mount(&disks.other);
    });
}

#[test]
pub(crate) fn a_directory_of_links_to_the_files_is_another_directory() {
    for link in [fs::hard_link, symlink] {
        assert_stops_after(|disks| {
            disks.fill_other(link);
            disks.mount(&disks.other);
        });
    }
}

#[test]
pub(crate) fn a_backup_with_hard_links_does_not_stop_the_journal() {
    let disks = Disks::new();
    let (_, mut journal) = recover(&disks.open());

    disks.fill_other(fs::hard_link);
    append(&mut journal, Some(Ticket(1)));
    journal.finish().unwrap();
}

#[test]
fn no_write_is_lost_if_all_files_are_moved_to_a_new_directory_at_the_path() {
    let disks = Disks::new();
    let mut node = open(&disks.data, &Limits::default());
    write(&mut node, 2).unwrap();

    disks.fill_other(fs::rename);
    disks.mount(&disks.other);
    let second = Folder::open(&disks.data, identity());
    assert!(matches!(second, Err(FolderError::Locked { .. })), "{second:?}");

    // Only the full checks notice the move. In either case, the record is in the file that has moved.
    let _ = write(&mut node, 3);
    drop(node);

    // The fourth write keeps this from waiting forever if the third is lost.
    write(&mut open(&disks.data, &Limits::default()), 4).unwrap();
    let numbers = committed_numbers(&mut open(&disks.data, &Limits::default()), 3);
    assert!(numbers.starts_with(&[1, 2, 3]), "{numbers:?}");
}

#[test]
pub(crate) fn files_that_replace_those_of_the_directory_are_not_changed() {
    let disks = Disks::new();
    let folder = disks.open();
    let (raft, mut journal) = recover(&folder);

    let copied = content(&disks.other);
    for (name, bytes) in &copied {
        fs::remove_file(disks.own.join(name)).unwrap();
        fs::write(disks.own.join(name), bytes).unwrap();
    }

    assert!(folder.write_text("NOTES", "text").is_err());
    begin_checkpoint(&raft, &mut journal);
    assert!(journal.finish().is_err());
    assert_eq!(content(&disks.own), copied);
}

#[test]
pub(crate) fn a_restore_does_not_continue_in_the_other_directory() {
    let disks = Disks::new();
    fs::remove_dir_all(&disks.own).unwrap();
    fs::create_dir(&disks.own).unwrap();
    assert!(restore::begin::<Box<dyn Error>>(&disks.data).unwrap());
    restore::check_begun(&disks.open()).unwrap();

    disks.mount(&disks.other);
    assert!(restore::check_begun(&disks.open()).is_err());
}

#[test]
fn a_runner_stops_for_another_directory_but_not_for_a_new_link_to_its_own() {
    let disks = Disks::new();
    let mut node = open(&disks.data, &Limits::default());
    write(&mut node, 2).unwrap();

    disks.mount("./own".as_ref());
    write(&mut node, 3).unwrap();

    disks.mount(&disks.other);
    assert!(write(&mut node, 4).is_err());
    assert!(node.next_output().unwrap().is_none());
}

#[test]
pub(crate) fn a_working_directory_may_be_renamed_but_not_replaced() {
    let root = tempfile::tempdir().unwrap();
    let working = root.path().join("working");
    let _working = WorkingDirectory::create(&working);
    let folder = Folder::open("data".as_ref(), identity()).unwrap();

    fs::rename(&working, root.path().join("renamed")).unwrap();
    folder.write_text("NOTES", "text").unwrap();

    fs::create_dir_all(working.join("data")).unwrap();
    assert!(folder.write_text("NOTES", "text").is_err());
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "needs root, to mount a file system"]
fn a_runner_stops_for_a_disk_that_is_mounted_over_its_working_directory() {
    use std::process::Command;

    let root = tempfile::tempdir().unwrap();
    let working = root.path().join("working");
    let _working = WorkingDirectory::create(&working);
    let mut node = open("data".as_ref(), &Limits::default());
    write(&mut node, 1).unwrap();

    let mounted = Command::new("mount").args(["-t", "tmpfs", "tmpfs"]).arg(&working).status().unwrap();
    assert!(mounted.success(), "this test needs root");
    let written = write(&mut node, 2);
    Command::new("umount").arg(&working).status().unwrap();

    assert!(written.is_err(), "a write was acknowledged in the hidden directory");
}
