//! Backup and restore.

use std::{fs, path::Path};

use quorate_service::{Backup, BackupError, Config, Node, StartError, Waiting, block_on};
use quorate_sim::harness::eventually;

use crate::{
    common::{RESTORE_MARKER, cluster, start_all, stop_all},
    kinds::{Counter, start_node},
};

fn restore_all(configs: &[Config], backup: &Backup) -> Vec<Node<Counter>> {
    configs.iter().map(|config| Node::start_from(backup, config.clone(), Counter(0)).unwrap()).collect()
}

/// Backs up a running cluster whose sum is 12.
fn backup_of_twelve(folder: &Path) -> Backup {
    let nodes = start_all(&cluster(folder, 3));
    assert_eq!(block_on(nodes[0].write(5)), Ok(5));
    assert_eq!(block_on(nodes[1].write(7)), Ok(12));
    let backup = block_on(nodes[2].backup()).unwrap();
    assert_eq!(block_on(nodes[2].write(1)), Ok(13));
    stop_all(&nodes);
    backup
}

#[test]
fn a_cluster_continues_from_the_backup_of_another_one() {
    let old = tempfile::tempdir().unwrap();
    let new = tempfile::tempdir().unwrap();
    let backup = backup_of_twelve(old.path());
    let configs = cluster(new.path(), 3);
    let nodes = restore_all(&configs, &backup);
    assert_eq!(block_on(nodes[0].write(1)), Ok(13));

    stop_all(&nodes);
    let nodes = start_all(&configs);
    for node in &nodes {
        assert_eq!(block_on(node.read(|counter| counter.0)), Ok(13));
    }

    stop_all(&nodes);
    let again = Node::start_from(&backup, configs[0].clone(), Counter(0));
    assert!(matches!(again, Err(StartError::Backup(BackupError::NotNew { .. }))));
    assert_eq!(block_on(start_all(&configs)[0].read(|counter| counter.0)), Ok(13), "nothing has changed");
}

#[test]
fn a_file_with_a_backup_is_read_whole_or_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let backup = backup_of_twelve(folder.path());
    let path = folder.path().join("backup");
    backup.save(&path).unwrap();
    let mut file = fs::read(path).unwrap();
    assert_eq!(Backup::read_from(&file[..]).unwrap(), backup);

    for length in 0..file.len() {
        assert!(Backup::read_from(&file[..length]).is_err(), "{length} of {} bytes", file.len());
        let mut corrupt = file.clone();
        corrupt[length] ^= 1;
        assert!(Backup::read_from(&corrupt[..]).is_err(), "another byte at {length}");
    }

    file.push(0);
    assert!(matches!(Backup::read_from(&file[..]), Err(BackupError::Damaged)));
}

/// The third node was not given the backup, and would begin with another state than the others.
#[test]
fn a_node_that_starts_without_the_backup_delays_the_cluster() {
    let old = tempfile::tempdir().unwrap();
    let new = tempfile::tempdir().unwrap();
    let backup = backup_of_twelve(old.path());
    let configs = cluster(new.path(), 3);
    let empty = start_all(&configs[2..]);
    let restored = restore_all(&configs[..2], &backup);

    for node in restored.iter().chain(&empty) {
        let waits_for = || block_on(node.status()).unwrap().waits_for;
        eventually("the reason", || {
            waits_for().filter(|reason| matches!(reason, Waiting::OtherBackup { .. }))
        });
    }
    assert_eq!(block_on(empty[0].read_stale(|counter| counter.0)), Ok(0));
    stop_all(restored.iter().chain(&empty));
}

#[test]
fn an_interrupted_start_from_a_backup_is_not_treated_as_a_new_node() {
    let old = tempfile::tempdir().unwrap();
    let new = tempfile::tempdir().unwrap();
    let backup = backup_of_twelve(old.path());
    let config = cluster(new.path(), 1).remove(0);
    stop_all(&start_all(std::slice::from_ref(&config)));

    let data = fs::read_dir(new.path()).unwrap().next().unwrap().unwrap().path();
    fs::write(data.join(RESTORE_MARKER), "").unwrap();
    let rejected = start_node(config.clone(), Counter(0));
    assert!(matches!(rejected, Err(StartError::Backup(BackupError::Interrupted { .. }))));

    let nodes = restore_all(&[config], &backup);
    assert_eq!(block_on(nodes[0].read(|counter| counter.0)), Ok(12));
}

/// Two of three nodes are lost permanently.
#[test]
fn a_new_cluster_starts_from_the_rescue_of_one_node() {
    let old = tempfile::tempdir().unwrap();
    let new = tempfile::tempdir().unwrap();
    let mut configs = cluster(old.path(), 3);
    for config in &mut configs {
        config.replica.snapshot_log_bytes_min = 500;
    }

    let nodes = start_all(&configs);
    for (sum, node) in (1..=100).zip(nodes.iter().cycle()) {
        assert_eq!(block_on(node.write(1)), Ok(sum));
    }

    assert_eq!(block_on(nodes[2].read(|counter| counter.0)), Ok(100));
    stop_all(&nodes);
    let missing = Backup::rescue(&cluster(&old.path().join("mistyped"), 1)[0], Counter(0));
    assert!(matches!(missing, Err(BackupError::NoNode { .. })));

    let rescued = Backup::rescue(&configs[2], Counter(0)).unwrap();
    let (_, last_index) = rescued.last();
    assert!(last_index > 100, "{last_index}");

    let nodes = restore_all(&cluster(new.path(), 1), &rescued);
    assert_eq!(block_on(nodes[0].write(1)), Ok(101));
    assert_eq!(
        block_on(start_all(&configs)[0].read(|counter| counter.0)),
        Ok(100),
        "the old nodes are as before"
    );
}
