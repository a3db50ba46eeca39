//! Backups from the data directory of a node that has stopped.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use quorate_service::{Backup, BackupError, Config, block_on};

use crate::{
    common::{RESTORE_MARKER, cluster},
    kinds::{Counter, start_node},
};

/// The configuration and the data directory of a node that has stopped after writes of 5 and 7.
fn stopped_node(folder: &Path) -> (Config, PathBuf) {
    let config = cluster(folder, 1).remove(0);
    let node = start_node(config.clone(), Counter(0)).unwrap();
    for number in [5, 7] {
        block_on(node.write(number)).unwrap();
    }
    block_on(node.stop()).unwrap();
    (config, folder.join("1"))
}

fn files(data: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(data).unwrap().map(|entry| entry.unwrap().path());
    paths.map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

#[test]
fn a_rescue_reports_a_torn_tail_and_changes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let (config, data) = stopped_node(folder.path());
    assert_eq!(Backup::rescue(&config, Counter(0)).unwrap().dropped_tail(), None);

    let wal = data.join("journal-0");
    let intact = fs::read(&wal).unwrap();
    fs::write(&wal, [&intact[..], b"torn"].concat()).unwrap();

    let before = files(&data);
    let backup = Backup::rescue(&config, Counter(0)).unwrap();
    assert!(files(&data) == before, "the data directory has changed");

    let dropped = backup.dropped_tail().unwrap();
    assert_eq!(&dropped.path, &wal);
    assert_eq!(dropped.offset, intact.len() as u64);
    assert_eq!(dropped.bytes, 4);

    let mut counter = Counter(0);
    let mut file = Vec::new();
    backup.read(&mut counter).unwrap();
    assert_eq!(counter.0, 12);

    backup.write_to(&mut file).unwrap();
    assert_eq!(Backup::read_from(&file[..]).unwrap(), backup);
}

#[test]
fn a_rescue_rejects_an_interrupted_restore_and_the_directory_of_another_node() {
    let folder = tempfile::tempdir().unwrap();
    let (config, data) = stopped_node(folder.path());
    let other = Config::new("other", 1, &data, [(1, "127.0.0.1:1")]).unwrap();
    assert!(matches!(Backup::rescue(&other, Counter(0)), Err(BackupError::Folder(_))));
    fs::write(data.join(RESTORE_MARKER), "").unwrap();
    assert!(matches!(Backup::rescue(&config, Counter(0)), Err(BackupError::Interrupted { .. })));
}
