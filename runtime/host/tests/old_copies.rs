//! Nodes that start from an old copy of their data directory.

use std::{
    fs,
    path::{Path, PathBuf},
};

use quorate_host::{Listener, OpenError, RunError};
use quorate_machine::{NodeId, Tag};
use quorate_sim::harness::copy_directory;

use crate::common::{Cluster, Node, loopback, soon, wait_until};

async fn write_and_stop(cluster: &mut Cluster, value: u64) {
    let [mut writer, other] = [1, 2].map(|node| cluster.start(node));
    writer.write(value).await;
    writer.stop().await;
    other.stop().await;
}

/// Two nodes that have stopped, and a copy of the directory of node 1 that node 2 knows to be old.
async fn cluster_and_old_copy() -> (Cluster, PathBuf) {
    let mut cluster = Cluster::new(2);
    write_and_stop(&mut cluster, 1).await;
    let copy = cluster.folder.path().join("copy");
    copy_directory(&cluster.data(1), &copy);

    // A node reports its records at the latest when it starts again.
    write_and_stop(&mut cluster, 2).await;
    write_and_stop(&mut cluster, 3).await;
    (cluster, copy)
}

fn start_from(cluster: &mut Cluster, copy: &Path) -> Node {
    let mut config = cluster.config(1);
    config.data = copy.into();
    let listener = cluster.listener(1);
    cluster.open_with(config, listener).unwrap().start()
}

#[tokio::test]
pub(crate) async fn an_old_copy_stops_permanently_and_the_latest_directory_returns() {
    let (mut cluster, copy) = cluster_and_old_copy().await;
    let wal = fs::read(copy.join("journal-0")).unwrap();

    let witness = cluster.start(2);
    let node = start_from(&mut cluster, &copy);
    let error = soon("the end", node.running).await.unwrap().unwrap_err();
    let RunError::OldCopy(old_copy) = error else { panic!("{error}") };
    assert_eq!(old_copy.peer, NodeId(2));
    assert_eq!(old_copy.path, copy);
    witness.stop().await;

    let mut config = cluster.config(1);
    config.data = copy.clone();
    let opened = cluster.open_with(config, Listener::bind(loopback()).unwrap());
    assert!(matches!(opened, Err(OpenError::OldCopy(again)) if again == old_copy));
    assert_eq!(fs::read(copy.join("journal-0")).unwrap(), wal);

    write_and_stop(&mut cluster, 4).await;
}

#[tokio::test]
pub(crate) async fn an_old_copy_that_cannot_be_notified_stays_rejected_despite_writes_and_restarts() {
    let (mut cluster, copy) = cluster_and_old_copy().await;
    let unresponsive = Listener::bind(loopback()).unwrap();
    let mut config = cluster.config(2);
    config.peers.insert(NodeId(1), unresponsive.address());
    let listener = cluster.listener(2);
    let witness = cluster.open_with(config, listener).unwrap().start();
    let arrived = || witness.metrics.dropped_other_folder() + witness.metrics.messages_received();

    for value in 10..14 {
        let before = arrived();
        let node = start_from(&mut cluster, &copy);
        node.handle.submit(Tag(value), value).await.unwrap();
        wait_until("a message", || arrived() > before).await;
        node.stop().await;

        let metrics = &witness.metrics;
        wait_until("the disconnection", || metrics.connections_closed() == metrics.connections_accepted())
            .await;
        assert_eq!(metrics.messages_received(), 0);
    }
    witness.stop().await;
}

#[tokio::test]
async fn checkpoints_restarts_and_a_restore_of_all_stopped_nodes_raise_no_false_alarm() {
    let mut cluster = Cluster::new(2);
    cluster.limits.checkpoint_bytes_min = 50;
    let mut writer = cluster.start(1);
    for value in 1..=8 {
        let other = cluster.start(2);
        writer.write(2 * value).await;
        writer.write(2 * value + 1).await;
        other.running.abort();
        assert!(other.running.await.unwrap_err().is_cancelled());
    }
    assert!(writer.metrics.checkpoints() > 0);
    writer.stop().await;

    let copies = tempfile::tempdir().unwrap();
    for name in ["n1", "n2"] {
        copy_directory(&cluster.folder.path().join(name), &copies.path().join(name));
    }
    write_and_stop(&mut cluster, 100).await;
    write_and_stop(&mut cluster, 101).await;

    cluster.folder = copies;
    write_and_stop(&mut cluster, 102).await;
}
