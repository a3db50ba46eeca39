//! Root runs an example on the directory of another user, who must be able to use it afterwards.

use std::{
    fs::{self, Permissions},
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown},
    path::Path,
};

use crate::{conversion::convert_after_a_rejection, stored};

const USER: u32 = 1_234;
const GROUP: u32 = 5_678;
const MODE: u32 = 0o660;

pub(crate) fn a_conversion_keeps_the_owner() {
    let cluster = stored::redb_kv("8d47aaad");
    give_away(&cluster.path(1));

    convert_after_a_rejection(&cluster, "kv.redb");
    cluster.spawn("rescue=backup", 1).finish();
    assert_kept(&cluster.path(1), &["kv.redb"]);
}

pub(crate) fn a_start_of_multi_raft_keeps_the_owner() {
    for (release, is_old) in [("4474631e", true), ("41b22ef1", false)] {
        let cluster = stored::multi_raft(release);
        give_away(&cluster.path(1));
        if is_old {
            convert_after_a_rejection(&cluster, "raft.redb");
        }

        cluster.spawn("start", 1).finish();
        assert_kept(&cluster.path(1), &["raft.redb"]);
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

/// The replaced files keep their owner and are private, and the one lock file beside them has that owner too.
pub(crate) fn assert_kept(directory: &Path, replaced: &[&str]) {
    for name in replaced {
        let file = fs::metadata(directory.join(name)).unwrap();
        assert_eq!((file.uid(), file.gid(), file.mode() & 0o777), (USER, GROUP, 0o600), "{name}");
    }

    let mut paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let lock = paths.find(|path| path.extension().is_some_and(|it| it == "lock")).unwrap();
    let file = fs::metadata(&lock).unwrap();
    assert_eq!((file.uid(), file.gid()), (USER, GROUP), "{}", lock.display());
}
