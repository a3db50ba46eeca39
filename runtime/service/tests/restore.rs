//! Restores that fail, are repeated, or meet leftovers, which are the clients and nodes of an earlier
//! cluster.

use std::{fs, net::TcpListener, path::Path};

use quorate_machine::NodeId;
use quorate_service::{
    Backup, BackupError, Config, Error, Node, Refusal, Request, Response, Session, Sessions, StartError,
    Waiting, block_on,
};
use quorate_sim::harness::eventually;

use crate::{
    common::{RESTORE_MARKER, cluster, stop_all},
    kinds::{Counter, start_node},
};

type Counters = Node<Sessions<Counter>>;

/// Written by an earlier release after one plain write of 12.
const RELEASED_BACKUP: &[u8] = b"quorate backup 1\n\x01\n\x00\x00\x00\xff4R@\xde)\x84c\x06source\x01\x02\x01\
    \x01\x14\x00\x00\x00=\x16\xce?\x7f\x17v\xf0\x03\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x18";

fn counter() -> Sessions<Counter> {
    Sessions::new(Counter(0))
}

fn restore(backup: &Backup, config: &Config) -> Counters {
    Node::start_from(backup, config.clone(), counter()).unwrap()
}

fn single_node_config(folder: &Path, name: &str) -> Config {
    cluster(&folder.join(name), 1).remove(0)
}

fn sum(node: &Counters) -> Result<i64, Error> {
    block_on(node.read(|counter| counter.state().0))
}

fn open_session(node: &Counters) -> Session<Counter> {
    block_on(Session::open(node, 10)).unwrap()
}

/// A backup whose sum is 12.
fn backup_of_twelve(folder: &Path) -> Backup {
    let node = start_node(single_node_config(folder, "source"), counter()).unwrap();
    block_on(node.write_plain(12)).unwrap();
    let backup = block_on(node.backup()).unwrap();
    block_on(node.stop()).unwrap();
    backup
}

/// These clients number their commands from 1, as those behind an HTTP interface do.
#[test]
fn a_session_from_before_a_backup_continues_and_a_later_one_expires() {
    let folder = tempfile::tempdir().unwrap();
    let config = single_node_config(folder.path(), "old");
    let write = |node: &Counters, session, command| {
        block_on(node.write(Request::Once { session, number: 1, command })).unwrap()
    };

    let old = start_node(config.clone(), counter()).unwrap();
    let earlier = open_session(&old).id;
    assert_eq!(write(&old, earlier, 5), Response::Reply(5));

    let online = block_on(old.backup()).unwrap();
    block_on(old.stop()).unwrap();
    let rescued = Backup::rescue(&config, counter()).unwrap();

    // This session is in neither backup.
    let old = start_node(config, counter()).unwrap();
    let later = open_session(&old);
    assert_eq!(later.number, 0);
    block_on(old.stop()).unwrap();

    for (name, backup) in [("online", online), ("rescued", rescued)] {
        let new = restore(&backup, &single_node_config(folder.path(), name));
        let fresh = open_session(&new).id;
        assert_eq!(write(&new, later.id, 1), Response::Expired, "{name}");
        assert_eq!(write(&new, earlier, 5), Response::Reply(5), "a retry, {name}");
        assert_eq!(write(&new, fresh, 100), Response::Reply(105), "{name}");
        block_on(new.stop()).unwrap();
    }
}

#[test]
fn a_client_of_a_first_restore_does_not_swallow_a_write_after_a_second_one() {
    let folder = tempfile::tempdir().unwrap();
    let backup = backup_of_twelve(folder.path());
    let first = restore(&backup, &single_node_config(folder.path(), "first"));
    let mut leftover = open_session(&first);
    block_on(first.stop()).unwrap();

    // A restart does not make a node forget that it was restored.
    let config = single_node_config(folder.path(), "second");
    block_on(restore(&backup, &config).stop()).unwrap();
    let second = start_node(config, counter()).unwrap();
    let mut fresh = open_session(&second);
    leftover.node = second.clone();
    assert_eq!(block_on(fresh.write(100)), Ok(112));
    assert_eq!(block_on(leftover.write(1)), Err(Error::Expired));
    assert_eq!(block_on(fresh.write(100)), Ok(212));
    block_on(second.stop()).unwrap();
}

#[test]
fn a_node_that_joins_a_restored_cluster_keeps_its_clients_apart_too() {
    let folder = tempfile::tempdir().unwrap();
    let config = single_node_config(folder.path(), "new");
    let first = restore(&backup_of_twelve(folder.path()), &config);
    let addresses =
        [config.listen, single_node_config(folder.path(), "free").listen].map(|address| address.to_string());
    let nodes = (1..).zip(addresses.iter().map(String::as_str));
    let joined =
        start_node(Config::joining("new", 2, folder.path().join("2"), nodes).unwrap(), counter()).unwrap();
    block_on(first.add(2, addresses[1].parse().unwrap())).unwrap();

    let mut fresh = open_session(&joined);
    let mut leftover = Session { node: first.clone(), id: fresh.id, number: 0, attempts_max: 1 };
    assert_eq!(block_on(leftover.write(1)), Ok(13));
    assert_eq!(block_on(fresh.write(100)), Ok(113));
    stop_all(&[joined, first]);
}

/// Stored logs that continue from such a backup contain these session ids.
#[test]
fn a_released_backup_gives_the_released_ids_and_loses_no_write() {
    let folder = tempfile::tempdir().unwrap();
    let node =
        restore(&Backup::read_from(RELEASED_BACKUP).unwrap(), &single_node_config(folder.path(), "new"));
    let mut fresh = open_session(&node);
    assert_eq!(fresh.id, 2);

    let mut leftover = Session { node: node.clone(), id: 2, number: 0, attempts_max: 1 };
    assert_eq!(block_on(leftover.write(1)), Ok(13));
    assert_eq!(block_on(fresh.write(100)), Ok(113));
    assert_eq!(block_on(leftover.write(1)), Err(Error::Expired));
    block_on(node.stop()).unwrap();
}

#[test]
fn a_failed_restore_can_be_retried_with_the_same_backup_and_nodes() {
    let folder = tempfile::tempdir().unwrap();
    let backup = backup_of_twelve(folder.path());
    let config = single_node_config(folder.path(), "new");
    let taken = TcpListener::bind(config.listen).unwrap();
    for _ in 0..2 {
        let failed = Node::start_from(&backup, config.clone(), counter());
        assert!(matches!(failed, Err(StartError::Listen(_))), "{failed:?}");
    }
    drop(taken);

    let other_backup = Backup::read_from(RELEASED_BACKUP).unwrap();
    let other_nodes = cluster(&folder.path().join("new"), 3).remove(0);
    for (backup, config) in [(&other_backup, config.clone()), (&backup, other_nodes)] {
        let rejected = Node::start_from(backup, config, counter());
        assert!(matches!(rejected, Err(StartError::Backup(BackupError::NotNew { .. }))), "{rejected:?}");
    }
    let node = restore(&backup, &config);
    assert_eq!(sum(&node), Ok(12));
    block_on(node.stop()).unwrap();
}

/// A running node with the marker file stands for a process that is still writing the backup.
#[test]
fn a_retry_does_not_delete_the_files_of_a_process_that_still_runs() {
    let folder = tempfile::tempdir().unwrap();
    let backup = backup_of_twelve(folder.path());
    let node = restore(&backup, &single_node_config(folder.path(), "new"));
    let data = folder.path().join("new/1");
    fs::write(data.join(RESTORE_MARKER), "").unwrap();
    let id = fs::read(data.join("ID")).unwrap();

    let second = Node::start_from(&backup, single_node_config(folder.path(), "new"), counter());
    assert!(second.is_err_and(|error| error.to_string().contains("in use by another process")));
    assert_eq!(fs::read(data.join("ID")).unwrap(), id);
    block_on(node.stop()).unwrap();
}

#[cfg(unix)]
#[test]
fn only_the_owner_can_read_the_directories_of_a_restore() {
    use std::os::unix::fs::PermissionsExt as _;
    let folder = tempfile::tempdir().unwrap();
    block_on(restore(&backup_of_twelve(folder.path()), &single_node_config(folder.path(), "new")).stop())
        .unwrap();
    for created in ["new", "new/1"] {
        let mode = fs::metadata(folder.path().join(created)).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o700, "{created}");
    }
}

fn wait_for(node: &Counters, is_expected: impl Fn(Waiting) -> bool) {
    eventually("the reason", || block_on(node.status()).unwrap().waits_for.filter(|it| is_expected(*it)));
}

#[test]
fn an_addition_rejects_a_restored_node() {
    let folder = tempfile::tempdir().unwrap();
    let backup = backup_of_twelve(folder.path());
    let configs = cluster(folder.path(), 3);
    let nodes: Vec<_> = configs.iter().map(|config| restore(&backup, config)).collect();
    let address = quorate_service::Address::from(configs[2].listen);
    eventually("the removal", || block_on(nodes[0].remove(3)).ok());
    block_on(nodes[2].stop()).unwrap();

    fs::remove_dir_all(folder.path().join("3")).unwrap();
    let restored = restore(&backup, &configs[2]);
    let rejection = Error::Refused(Refusal::Restored { node: NodeId(3) });
    eventually("the rejection", || {
        (block_on(nodes[0].add(3, address.clone())) == Err(rejection)).then_some(())
    });
    stop_all(nodes[..2].iter().chain([&restored]));
}

#[test]
fn a_restored_cluster_needs_all_its_nodes_and_none_of_an_earlier_restore() {
    let folder = tempfile::tempdir().unwrap();
    let backup = backup_of_twelve(folder.path());
    let configs = cluster(folder.path(), 3);
    let restore_again = |nth: usize| {
        fs::remove_dir_all(folder.path().join((nth + 1).to_string())).unwrap();
        restore(&backup, &configs[nth])
    };

    let mut first = vec![restore(&backup, &configs[0]), restore(&backup, &configs[1])];
    wait_for(&first[0], |waiting| matches!(waiting, Waiting::InitialMember { node, .. } if node.0 == 3));
    first.push(restore(&backup, &configs[2]));
    for node in &first {
        block_on(open_session(node).write(1)).unwrap();
    }
    stop_all(&first);

    let leftover = start_node(configs[2].clone(), counter()).unwrap();
    let second = [restore_again(0), restore_again(1)];
    for node in &second {
        wait_for(node, |waiting| matches!(waiting, Waiting::Restored { node, .. } if node.0 == 3));
    }
    block_on(leftover.stop()).unwrap();

    let successor = restore_again(2);
    assert_eq!(eventually("a read", || sum(&successor).ok()), 12);
    stop_all(second.iter().chain([&successor]));
}
