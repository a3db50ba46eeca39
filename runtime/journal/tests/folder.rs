//! Data directories, and those that are rejected. The host's tests have more of them.

use std::{
    collections::BTreeSet,
    fs::{self, File, FileTimes},
    time::{Duration, SystemTime},
};

use quorate_journal::{Folder, FolderError, Identity, ReadOnlyFolder, conflict};
use quorate_machine::NodeId;

fn node(id: u64) -> Identity {
    Identity { cluster: "test".into(), node: NodeId(id) }
}

#[test]
pub(crate) fn a_directory_of_other_members_is_rejected_and_not_changed() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path().join("data");
    let members = |ids: &[u64]| ids.iter().copied().map(NodeId).collect::<BTreeSet<_>>();
    let open = |ids: &[u64]| Folder::open_for(&data, node(1), &members(ids));
    drop(open(&[1, 2, 3]).unwrap());

    let incarnation = fs::read(data.join("INCARNATION")).unwrap();
    for others in [&[1, 2][..], &[1, 2, 3, 4], &[1, 2, 4]] {
        let error = open(others).unwrap_err();
        assert!(matches!(&error, FolderError::OtherMembers { found, .. } if *found == members(&[1, 2, 3])));
    }

    assert_eq!(fs::read(data.join("INCARNATION")).unwrap(), incarnation);
    assert_eq!(Folder::founders(&data).unwrap(), Some(members(&[1, 2, 3])));

    drop(open(&[1, 2, 3]).unwrap());
}

#[test]
pub(crate) fn a_directory_with_a_conflict_is_rejected_but_can_be_read() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path();
    let folder = Folder::open(data, node(1)).unwrap();
    conflict::record(folder.directory()).unwrap();
    drop(folder);

    let error = Folder::open(data, node(1)).unwrap_err();
    assert!(matches!(error, FolderError::Conflict { .. }), "{error}");
    assert_eq!(fs::read_to_string(data.join("INCARNATION")).unwrap(), "1\n");
    assert!(ReadOnlyFolder::open(data).unwrap().is_some());

    fs::remove_file(data.join("CONFLICT")).unwrap();
    Folder::open(data, node(1)).unwrap();
}

/// A cleaner of old files, such as systemd-tmpfiles, would delete `LOCK`, and so stop the node.
#[test]
pub(crate) fn a_start_renews_the_times_of_the_lock_file() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path();
    drop(Folder::open(data, node(1)).unwrap());

    let lock = data.join("LOCK");
    let days_ago = |days: u64| SystemTime::now() - Duration::from_secs(days * 86_400);
    let old = FileTimes::new().set_accessed(days_ago(11)).set_modified(days_ago(11));
    File::options().write(true).open(&lock).unwrap().set_times(old).unwrap();

    drop(Folder::open(data, node(1)).unwrap());
    let renewed = fs::metadata(&lock).unwrap();
    assert!(renewed.accessed().unwrap() > days_ago(10), "the access time is old");
    assert!(renewed.modified().unwrap() > days_ago(10), "the modification time is old");
}

#[test]
fn a_small_file_is_replaced_and_read_back() {
    let temporary = tempfile::tempdir().unwrap();
    let folder = Folder::open(&temporary.path().join("data"), node(1)).unwrap();
    assert_eq!(folder.read_text("NOTES").unwrap(), None);
    for text in ["one\n", "two\n"] {
        folder.write_text("NOTES", text).unwrap();
        assert_eq!(folder.read_text("NOTES").unwrap().as_deref(), Some(text));
    }
}

#[cfg(unix)]
#[test]
fn a_new_directory_is_for_its_owner_and_an_old_one_keeps_its_permissions() {
    use std::os::unix::fs::PermissionsExt;
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path().join("quorate/data");
    let mode = |path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    drop(Folder::open(&data, node(1)).unwrap());
    assert_eq!(mode(&data), 0o700);

    fs::set_permissions(&data, PermissionsExt::from_mode(0o750)).unwrap();
    drop(Folder::open(&data, node(1)).unwrap());
    assert_eq!(mode(&data), 0o750);
}

#[cfg(unix)]
#[test]
fn files_are_private_in_a_directory_that_is_open_to_all() {
    use std::os::unix::fs::PermissionsExt as _;

    let temporary = tempfile::tempdir().unwrap();
    fs::set_permissions(temporary.path(), fs::Permissions::from_mode(0o755)).unwrap();
    drop(Folder::open(temporary.path(), node(1)).unwrap());

    for entry in fs::read_dir(temporary.path()).unwrap() {
        let entry = entry.unwrap();
        let mode = entry.metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{}", entry.path().display());
    }
}

#[cfg(unix)]
#[test]
pub(crate) fn a_start_makes_only_the_files_of_the_node_private() {
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    let temporary = tempfile::tempdir().unwrap();
    let path = |name: &str| temporary.path().join(name);
    let mode = |name: &str| fs::metadata(path(name)).unwrap().permissions().mode() & 0o777;
    drop(Folder::open(temporary.path(), node(1)).unwrap());

    let ours = ["FORMAT", "LOCK", "PEERS-TEMPORARY", "checkpoint-0", "journal-0", "archive-17"];
    let others = ["stock.db", "journal-notes"];
    for name in ours.iter().chain(&others) {
        File::options().append(true).create(true).open(path(name)).unwrap();
        fs::set_permissions(path(name), fs::Permissions::from_mode(0o664)).unwrap();
    }
    symlink("stock.db", path("LINK")).unwrap();

    let folder = Folder::open(temporary.path(), node(1)).unwrap();
    assert_eq!(folder.access_warning(), None);
    assert_eq!(ours.map(mode), [0o600; 6]);
    assert_eq!(others.map(mode), [0o664; 2]);
}

/// A socket stands for a file of another owner: not even root can open it.
#[cfg(unix)]
#[test]
pub(crate) fn a_file_that_cannot_be_made_private_does_not_prevent_a_start() {
    let temporary = tempfile::tempdir().unwrap();
    drop(Folder::open(temporary.path(), node(1)).unwrap());
    let _socket = std::os::unix::net::UnixListener::bind(temporary.path().join("archive-1")).unwrap();

    let folder = Folder::open(temporary.path(), node(1)).unwrap();
    let warning = folder.access_warning().unwrap();
    assert!(warning.contains("archive-1"), "{warning}");
}
