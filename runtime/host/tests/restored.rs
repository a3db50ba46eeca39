//! Two clusters that were restored from the same backup.

use std::fs;

use quorate_host::{Folder, Listener, begin_from};
use quorate_machine::{NodeId, Tag};

use crate::common::{Cluster, Node, loopback, soon, wait_until};

/// Gives a node a new data directory.
fn restore(cluster: &Cluster, node: u64) {
    let data = cluster.data(node);
    let initial_members = cluster.addresses.keys().copied().collect();
    if data.exists() {
        fs::remove_dir_all(&data).unwrap();
    }
    let folder = Folder::open_for(&data, cluster.config(node).identity, &initial_members).unwrap();
    begin_from(&folder, &initial_members, [&b"backup"[..]]).unwrap();
}

fn start_restored(cluster: &mut Cluster, node: u64) -> Node {
    restore(cluster, node);
    cluster.start(node)
}

/// Waits until `node` has rejected a message, accepted one, or stopped, and returns whether it has only
/// rejected.
async fn rejects(node: &Node) -> bool {
    let has_failed = || node.metrics.messages_received() > 0 || node.running.is_finished();
    wait_until("a message", || node.metrics.dropped_other_folder() > 0 || has_failed()).await;
    !has_failed()
}

#[tokio::test]
pub(crate) async fn a_leftover_node_neither_stops_nor_displaces_its_successors() {
    let mut cluster = Cluster::new(2);
    let mut writer = start_restored(&mut cluster, 1);
    let second = start_restored(&mut cluster, 2);
    writer.write(1).await;
    writer.stop().await;
    second.stop().await;

    // Node 1 of the first restore continues at another address, with a higher incarnation than node 1 of the
    // second restore will have.
    let mut config = cluster.config(1);
    config.data = cluster.folder.path().join("leftover");
    fs::rename(cluster.data(1), &config.data).unwrap();

    let leftover = cluster.open_with(config, Listener::bind(loopback()).unwrap()).unwrap().start();
    let second = start_restored(&mut cluster, 2);
    leftover.handle.submit(Tag(2), 2).await.unwrap();
    assert!(rejects(&second).await);

    let mut writer = start_restored(&mut cluster, 1);
    assert_eq!(writer.write(3).await.number, 1);
    assert_eq!(second.metrics.connections_closed(), 0);

    writer.stop().await;
    second.stop().await;
}

/// Node 3 did not run in the first restore. It meets node 2 of the first restore before node 1 of the second,
/// so it belongs to the first.
#[tokio::test]
pub(crate) async fn a_node_is_a_member_of_only_one_of_two_restores() {
    let mut cluster = Cluster::new(3);
    let mut writer = start_restored(&mut cluster, 1);
    let leftover = start_restored(&mut cluster, 2);
    writer.write(1).await;
    writer.stop().await;

    let third = start_restored(&mut cluster, 3);
    wait_until("the two to meet", || third.handle.has_met(NodeId(2))).await;
    leftover.stop().await;
    third.stop().await;

    let third = cluster.start(3);
    let writer = start_restored(&mut cluster, 1);
    writer.handle.submit(Tag(2), 2).await.unwrap();
    assert!(rejects(&third).await);

    third.stop().await;
}

/// Node 1 is down while node 3 runs for the first time, loses its directory, and is restored again. Nodes 1
/// and 3 then lack what node 2 and the lost directory have acknowledged.
#[tokio::test]
pub(crate) async fn a_node_that_was_restored_again_forms_no_majority_with_a_lagging_member() {
    let mut cluster = Cluster::new(3);
    let mut writer = start_restored(&mut cluster, 1);
    let second = start_restored(&mut cluster, 2);
    writer.write(1).await;
    writer.stop().await;

    let third = start_restored(&mut cluster, 3);
    wait_until("the two to meet", || second.handle.has_met(NodeId(3))).await;
    third.stop().await;
    let third = start_restored(&mut cluster, 3);
    wait_until("a notice of the second node", || third.metrics.bytes_received() > 0).await;
    second.stop().await;

    let mut writer = cluster.start(1);
    writer.handle.submit(Tag(2), 2).await.unwrap();
    assert!(rejects(&third).await);

    wait_until("a notice of the third node", || writer.metrics.bytes_received() > 0).await;
    third.stop().await;

    // Node 1 has not stored the id of node 3's new directory, so nodes 1 and 2 still agree.
    let second = cluster.start(2);
    soon("the write", writer.events.recv()).await.unwrap();
    writer.stop().await;
    second.stop().await;
}
