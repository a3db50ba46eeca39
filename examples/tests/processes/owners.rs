//! Root runs an example on the directory of another user, who must be able to use it afterwards.

use std::{
    fs::{self, Permissions},
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown},
    path::Path,
};

use quorate_sim::{
    harness::{Process, child},
    ports::free_addresses,
};

use crate::{
    key_values::FAST,
    stored::{copy_stored, start_multi_raft},
};

const USER: u32 = 1_234;
const GROUP: u32 = 5_678;
const MODE: u32 = 0o660;

pub(crate) fn a_conversion_keeps_the_owner() {
    let directory = tempfile::tempdir().unwrap();
    copy_stored("8d47aaad/redb_kv", directory.path());
    give_away(directory.path());

    let [address] = free_addresses();
    let mut command = child("key values");
    command.args([&FAST.to_string(), "rescue=backup", ".", "1", &format!("1={address}")]);
    Process::interactive(command.current_dir(&directory)).finish();

    assert_kept(directory.path(), &["kv.redb"]);
}

pub(crate) fn a_start_of_multi_raft_keeps_the_owner() {
    for stored in ["4474631e/multi_raft", "41b22ef1/multi_raft"] {
        let directory = tempfile::tempdir().unwrap();
        copy_stored(stored, directory.path());
        give_away(directory.path());

        let [address] = free_addresses();
        start_multi_raft(directory.path(), &address).finish();

        assert_kept(directory.path(), &["raft.redb"]);
    }
}

pub(crate) fn give_away(directory: &Path) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        chown(&path, Some(USER), Some(GROUP)).expect("this test needs root");
        if path.is_file() {
            fs::set_permissions(path, Permissions::from_mode(MODE)).unwrap();
        }
    }
}

/// The replaced files keep their owner and mode, and the one lock file beside them has that owner too.
pub(crate) fn assert_kept(directory: &Path, replaced: &[&str]) {
    for name in replaced {
        let file = fs::metadata(directory.join(name)).unwrap();
        assert_eq!((file.uid(), file.gid(), file.mode() & 0o777), (USER, GROUP, MODE), "{name}");
    }

    let mut paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let lock = paths.find(|path| path.extension().is_some_and(|it| it == "lock")).unwrap();
    let file = fs::metadata(&lock).unwrap();
    assert_eq!((file.uid(), file.gid()), (USER, GROUP), "{}", lock.display());
}
