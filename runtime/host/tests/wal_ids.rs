//! Nodes whose write-ahead logs (WALs) have ids. Their state machines reject a lost directory, so the hosts let them talk,
//! and store nothing that could keep the right directory out.

use std::{fs, time::Duration};

use quorate_host::{Wal, fixed_founders};
use quorate_machine::{NodeId, Tag};

use crate::{
    common::{Node, soon},
    site::{Launch, Site, launch, poll_until, receive_more_notices, stop_all},
};

fn with_wal(node: u64, wal: Wal) -> Launch {
    Launch { wal, ..launch(node) }
}

/// Lets node 1 write, and asserts that `receiver` keeps running, and drops its messages.
async fn assert_drops(writer: &Node, receiver: &Node) {
    writer.handle.submit(Tag(2), 2).await.unwrap();
    let has_failed = || receiver.metrics.messages_received() > 0 || receiver.running.is_finished();
    poll_until("the messages", async || receiver.metrics.dropped_other_folder() > 0 || has_failed()).await;
    assert!(!has_failed());
}

#[tokio::test]
pub(crate) async fn a_wrong_path_stops_no_node_and_leaves_no_trace() {
    for mut site in [Site::bootstrapped().await, Site::after_losses(&[3]).await] {
        let right = site.set_aside(3);
        let files = site.stored_stamps_and_ids(1);

        // The wrong directory has been started more often than the right one.
        for _ in 0..5 {
            site.start(with_wal(3, Wal::Waiting)).stop().await;
        }
        let mut writer = site.start(launch(1));
        let wrong = site.start(with_wal(3, Wal::Waiting));
        writer.write(2).await;
        wrong.stop().await;
        assert_eq!(site.stored_stamps_and_ids(1), files);

        site.put_back(3, right);
        let third = site.start(launch(3));
        writer.write(3).await;
        assert_eq!(writer.metrics.refused_stale(), 0);
        stop_all([writer, third]).await;
    }
}

#[tokio::test]
pub(crate) async fn a_second_process_does_not_displace_a_member() {
    let mut site = Site::new(3);
    let mut writer = site.start(with_wal(1, Wal::InCluster(7)));
    let member = site.start(with_wal(2, Wal::InCluster(7)));
    writer.write(1).await;

    let elsewhere = site.cluster.folder.path().join("elsewhere");
    let second = site.start(Launch { zombie: Some(elsewhere), ..with_wal(2, Wal::Waiting) });
    poll_until("both", async || writer.metrics.connections_accepted() + writer.metrics.refused_stale() >= 2)
        .await;
    writer.write(2).await;
    assert_eq!(writer.metrics.connections_closed() + writer.metrics.refused_stale(), 0);
    stop_all([writer, member, second]).await;
}

#[tokio::test]
pub(crate) async fn a_peer_with_another_cluster_id_is_rejected() {
    for wal in [Wal::InCluster(8), Wal::Anonymous] {
        let mut site = Site::new(3);
        let writer = site.start(with_wal(1, Wal::InCluster(7)));
        let other = site.start(with_wal(2, wal));

        assert_drops(&writer, &other).await;
        assert_eq!(soon("the verdict", writer.handle.stranger_among(&[NodeId(2)].into())).await, NodeId(2));
        stop_all([writer, other]).await;
    }
}

/// Both clusters have the id zero, so a state machine would accept its messages.
#[tokio::test]
pub(crate) async fn a_node_that_has_joined_an_anonymous_cluster_is_rejected_by_another() {
    let mut earlier = Site::bootstrapped().await;
    earlier.set_aside(1);
    let member = earlier.start(launch(2));
    let mut joined = earlier.start(with_wal(1, Wal::InCluster(0)));
    joined.write(2).await;
    stop_all([member, joined]).await;

    // Node 1 has met only node 2 of its own cluster.
    let mut site = Site::bootstrapped().await;
    site.take_directory_from(&earlier, 1);
    for receiver in [2, 3] {
        let stray = site.start(Launch { unreachable: vec![5 - receiver], ..with_wal(1, Wal::InCluster(0)) });
        let receiver = site.start(launch(receiver));
        assert_drops(&stray, &receiver).await;
        stop_all([stray, receiver]).await;
    }
}

#[tokio::test]
pub(crate) async fn a_node_with_another_list_adopts_the_id_of_an_anonymous_cluster() {
    let mut site = Site::bootstrapped().await;
    site.set_aside(3);
    let mut writer = site.start(launch(1));
    let third = site.start(Launch { initial_members: vec![1, 3], ..with_wal(3, Wal::Waiting) });
    writer.write(2).await;

    let read = |node, name| fs::read_to_string(site.cluster.data(node).join(name)).unwrap();
    assert_eq!(read(3, "JOINED"), read(1, "CLUSTER"));
    stop_all([writer, third]).await;
}

#[tokio::test]
async fn only_the_list_of_an_anonymous_wal_is_fixed() {
    let mut site = Site::new(3);
    stop_all([site.start(launch(1)), site.start(with_wal(2, Wal::Waiting))]).await;
    assert!(fixed_founders(&site.cluster.data(1)).unwrap().is_some());
    assert_eq!(fixed_founders(&site.cluster.data(2)).unwrap(), None);

    site.start(Launch { initial_members: vec![1, 2], ..with_wal(2, Wal::Waiting) }).stop().await;
}

#[tokio::test]
pub(crate) async fn an_unlisted_node_is_accepted_only_until_the_membership_is_known() {
    let mut site = Site::new(4);
    let unlisted = site.start(with_wal(4, Wal::InCluster(7)));
    let first = site.start(with_wal(1, Wal::Waiting));
    let is_rejected = || first.metrics.refused_stranger() > 0;
    poll_until("the notice", async || first.metrics.bytes_received() > 0 || is_rejected()).await;
    receive_more_notices(&first).await;
    assert!(!is_rejected());

    first.handle.enter(|recorder, _| recorder.wal = Wal::InCluster(7)).await.unwrap();
    poll_until("the rejection", async || is_rejected()).await;
    stop_all([first, unlisted]).await;
}

/// The other node starts later, and sends no message.
#[tokio::test]
pub(crate) async fn a_sole_initial_member_waits_for_a_member_and_ignores_a_joining_node() {
    let mut site = Site::new(2);
    let founded_by_first = |node, wal| Launch { initial_members: vec![1], ..with_wal(node, wal) };
    let first = site.start(founded_by_first(1, Wal::Waiting));
    let joining = site.start(founded_by_first(2, Wal::Waiting));
    let listened = soon("the end of the wait", first.handle.listen_for_cluster(Duration::from_secs(1))).await;
    assert_eq!(listened, Ok(None));
    joining.stop().await;

    let member = site.start(founded_by_first(2, Wal::InCluster(7)));
    let listened = soon("a member", first.handle.listen_for_cluster(Duration::MAX)).await;
    assert_eq!(listened, Ok(Some(NodeId(2))));
    stop_all([first, member]).await;
}
