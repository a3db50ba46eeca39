//! Members that return with another data directory.

use std::fs;

use crate::common::{Cluster, loopback, soon, wait_until};
use quorate_host::{Folder, FolderError, Listener, OpenError, RunError, begin_from};
use quorate_machine::{NodeId, Tag};

#[tokio::test]
async fn a_member_with_an_empty_directory_ends_and_can_return_with_the_old_one() {
    let mut cluster = Cluster::new(2);
    let mut writer = cluster.start(1);
    let second = cluster.start(2);
    writer.write(1).await;
    second.stop().await;

    // The writer remembers the second node over a restart.
    writer.stop().await;
    let mut writer = cluster.start(1);

    let kept = cluster.folder.path().join("kept");
    fs::rename(cluster.data(2), &kept).unwrap();
    let replaced = cluster.start(2);
    let error = soon("the end", replaced.running).await.unwrap().unwrap_err();
    assert!(matches!(&error, RunError::OtherFolder { peer: NodeId(1), .. }), "{error}");
    assert!(error.to_string().contains("n2 is not the data directory that node 1 knows"), "{error}");

    fs::remove_dir_all(cluster.data(2)).unwrap();
    fs::rename(kept, cluster.data(2)).unwrap();
    let second = cluster.start(2);
    assert_eq!(writer.write(2).await.number, 2);

    writer.stop().await;
    second.stop().await;
}

#[tokio::test]
pub(crate) async fn messages_of_a_member_with_an_empty_directory_are_rejected() {
    let mut cluster = Cluster::new(2);
    let mut writer = cluster.start(1);
    let second = cluster.start(2);
    writer.write(1).await;
    writer.stop().await;
    second.stop().await;

    fs::remove_dir_all(cluster.data(1)).unwrap();
    // Node 2 cannot reach node 1, so node 1 does not learn that its directory was replaced, and continues.
    let unresponsive = Listener::bind(loopback()).unwrap();
    let mut config = cluster.config(2);
    config.peers.insert(NodeId(1), unresponsive.address());

    let listener = cluster.listener(2);
    let second = cluster.open_with(config, listener).unwrap().start();
    let writer = cluster.start(1);
    writer.handle.submit(Tag(2), 2).await.unwrap();

    let received = || second.metrics.messages_received() > 0;
    wait_until("a message", || second.metrics.dropped_other_folder() > 0 || received()).await;
    assert_eq!(second.metrics.messages_received(), 0);

    writer.stop().await;
    second.stop().await;
}

/// Any one of the files shows that the directory belongs to a cluster.
#[test]
pub(crate) fn a_member_whose_list_of_members_was_deleted_does_not_start_alone() {
    for name in ["CLUSTER", "JOINED", "PEERS"] {
        let mut cluster = Cluster::new(1);
        let folder = Folder::open(&cluster.data(1), cluster.config(1).identity).unwrap();
        folder.write_text(name, "").unwrap();
        drop(folder);

        assert!(matches!(cluster.open(1), Err(OpenError::MembersMissing { .. })), "{name}");
        assert!(!cluster.data(1).join("MEMBERS").exists(), "{name}");
    }
}

#[tokio::test]
async fn a_member_whose_list_of_members_was_deleted_starts_again_with_its_peers() {
    let mut cluster = Cluster::new(2);
    let mut writer = cluster.start(1);
    let second = cluster.start(2);
    writer.write(1).await;
    writer.stop().await;
    fs::remove_file(cluster.data(1).join("MEMBERS")).unwrap();

    let address = cluster.addresses.remove(&NodeId(2)).unwrap();
    assert!(matches!(cluster.open(1), Err(OpenError::MembersMissing { .. })));

    cluster.addresses.insert(NodeId(2), address);
    let mut writer = cluster.start(1);
    assert_eq!(writer.write(2).await.number, 2);

    writer.stop().await;
    second.stop().await;
}

/// The directory is older than its list, like one of the first release.
#[test]
fn a_single_node_corrects_a_wrong_list_that_an_upgrade_has_stored() {
    let mut cluster = Cluster::new(2);
    drop(Folder::open(&cluster.data(1), cluster.config(1).identity).unwrap());
    drop(cluster.open(1).unwrap());

    cluster.addresses.remove(&NodeId(2));
    fs::remove_file(cluster.data(1).join("MEMBERS")).unwrap();
    drop(cluster.open(1).unwrap());
    assert_eq!(Folder::founders(&cluster.data(1)).unwrap(), Some([NodeId(1)].into()));
}

#[test]
fn a_single_node_starts_from_data_in_a_directory_that_was_opened_without_a_list() {
    let mut cluster = Cluster::new(1);
    let folder = Folder::open(&cluster.data(1), cluster.config(1).identity).unwrap();
    begin_from(&folder, &[NodeId(1)].into(), [&b"backup"[..]]).unwrap();
    drop(folder);

    assert!(cluster.open(1).unwrap().host.is_restored());
}

/// An idle host syncs nothing, so its WAL cannot notice.
#[cfg(unix)]
#[tokio::test]
async fn a_host_stops_when_another_directory_takes_the_place_of_its_own() {
    for is_idle in [true, false] {
        let mut cluster = Cluster::new(1);
        let data = cluster.data(1);
        let other = cluster.folder.path().join("other");
        drop(Folder::open(&other, cluster.config(1).identity).unwrap());
        let mut node = cluster.start(1);
        node.write(1).await;

        fs::rename(&data, cluster.folder.path().join("hidden")).unwrap();
        fs::rename(&other, &data).unwrap();
        if !is_idle {
            node.handle.submit(Tag(2), 2).await.unwrap();
        }

        let error = soon("the end", node.running).await.unwrap().unwrap_err();
        assert!(matches!(&error, RunError::DirectoryLost { path, .. } if *path == data), "{error}");
        assert!(node.events.recv().await.is_none(), "a write was acknowledged");
    }
}

#[tokio::test]
pub(crate) async fn a_host_does_not_open_after_a_recorded_conflict() {
    let mut cluster = Cluster::new(1);
    let node = cluster.start(1);
    node.handle.enter(|_, commands| commands.record_conflict()).await.unwrap();
    node.stop().await;

    assert!(matches!(cluster.open(1), Err(OpenError::Folder(FolderError::Conflict { .. }))));
}

#[tokio::test]
async fn a_host_remembers_whom_it_has_met() {
    let mut cluster = Cluster::new(2);
    let mut writer = cluster.start(1);
    assert!(!writer.handle.has_met(NodeId(2)));

    let second = cluster.start(2);
    writer.write(1).await;
    wait_until("the second node to introduce itself", || writer.handle.has_met(NodeId(2))).await;
    second.stop().await;
    writer.stop().await;

    let writer = cluster.start(1);
    assert!(writer.handle.has_met(NodeId(2)));

    writer.stop().await;
}
