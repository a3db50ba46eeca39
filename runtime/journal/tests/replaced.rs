//! Another directory takes the place of an open one. A link stands in for a mount.
#![cfg(unix)]

use std::{
    collections::BTreeMap,
    env,
    error::Error,
    ffi::OsString,
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use quorate_journal::{Folder, Journal, Limits, Postcard, Report, Ticket, Time, restore};
use quorate_quorum::Voters;
use quorate_raft::{Config, Raft, Record, Term};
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

fn recover(folder: &Arc<Folder>) -> (Raft, Journal) {
    let node = identity().node;
    let config = Config::new(node, Voters::majority([node]).unwrap());
    let recover = |image| Raft::recover_member(config, image, 0, Time::ZERO);

    let inherit_mutant = crate::inherit_mutant();
    let observe = move |_: Report<'_>| inherit_mutant();
    let (raft, journal, _) =
        Journal::open::<Raft, Postcard>(Arc::clone(folder), Limits::default(), recover, observe).unwrap();
    (raft, journal)
}

fn begin_checkpoint(raft: &Raft, journal: &mut Journal) {
    journal.request_checkpoint();
    journal.checkpoint_if_due::<Raft, Postcard>(raft);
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
    let vote = || Record::Vote { term: Term(9), vote: None };
    journal.persist::<_, Postcard>(None, vote()).unwrap();
    journal.flush();
    begin_checkpoint(&raft, &mut journal);
    journal.persist::<_, Postcard>(Some(Ticket(1)), vote()).unwrap();

    let error = journal.finish().unwrap_err().to_string();
    assert!(error.contains("unmounted or replaced") && !error.contains("nothing acknowledged"), "{error}");
    assert!(journal.progress().is_err());
    assert_eq!(content(&disks.other), before);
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
