//! Clusters in which a node has rejoined under 0.1.13. Its directory then has a *stamp*, a number that exceeds those of its
//! earlier directories. Its peers store that stamp, and reject a directory with a lower one.

use std::fs;

use quorate_machine::{NodeId, Tag};

use crate::site::{ALL, Launch, Site, assert_stops, launch, poll_until, receive_more_notices, stop_all};

#[tokio::test]
async fn a_member_that_was_down_during_a_rejoin_accepts_the_new_directory() {
    let mut site = Site::bootstrapped().await;
    site.set_aside(3);
    site.rejoin(3, 2);

    let [mut writer, third] = [1, 3].map(|node| site.start(launch(node)));
    writer.write(2).await;
    stop_all([writer, third]).await;
}

#[tokio::test]
pub(crate) async fn a_rejoined_directory_of_another_cluster_is_rejected_and_leaves_no_trace() {
    let earlier = Site::after_losses(&[2, 3]).await;
    let mut site = Site::after_losses(&[1]).await;
    let own = site.take_directory_from(&earlier, 3);
    let files = ALL.map(|node| site.stored_stamps_and_ids(node));

    let [mut first, stray] = [1, 3].map(|node| site.start(launch(node)));
    first.handle.submit(Tag(2), 2).await.unwrap();
    let is_received = || stray.metrics.messages_received() > 0;
    poll_until("the messages", async || stray.metrics.dropped_other_folder() > 0 || is_received()).await;
    receive_more_notices(&first).await;
    assert!(!is_received());
    assert!(first.events.try_recv().is_err());
    first.stop().await;

    let second = site.start(launch(2));
    receive_more_notices(&second).await;
    stop_all([second, stray]).await;
    assert_eq!(ALL.map(|node| site.stored_stamps_and_ids(node)), files);

    site.put_back(3, own);
    let [mut first, third] = [1, 3].map(|node| site.start(launch(node)));
    first.write(3).await;
    stop_all([first, third]).await;
}

#[tokio::test]
pub(crate) async fn a_member_takes_no_stamp_from_a_node_of_another_cluster_that_has_never_met_it() {
    let earlier = Site::after_losses(&[3]).await;
    let mut site = Site::bootstrapped().await;
    site.take_directory_from(&earlier, 3);
    fs::write(site.cluster.data(3).join("PEERS"), "").unwrap();
    let files = site.stored_stamps_and_ids(2);

    let [second, stray] = [2, 3].map(|node| site.start(launch(node)));
    receive_more_notices(&second).await;
    assert_eq!(site.stored_stamps_and_ids(2), files);
    stop_all([second, stray]).await;
}

#[tokio::test]
pub(crate) async fn a_joining_node_that_has_met_a_member_takes_no_stamp_from_another_cluster() {
    let grown = |node| Launch { added: vec![4], ..launch(node) };
    let mut site = Site::new(4);
    site.start(grown(3)).stop().await;
    fs::write(site.cluster.data(3).join("REJOIN"), "own 7\nnode 3 7\n").unwrap();

    let member = site.start(grown(1));
    let fourth = site.start(grown(4));
    poll_until("the first contact", async || fourth.handle.has_met(NodeId(1))).await;
    member.stop().await;
    let files = site.stored_stamps_and_ids(4);

    let stray = site.start(grown(3));
    poll_until("the other node", async || fourth.metrics.connections_accepted() >= 2).await;
    receive_more_notices(&fourth).await;
    assert_eq!(site.stored_stamps_and_ids(4), files);
    stop_all([fourth, stray]).await;
}

#[tokio::test]
pub(crate) async fn a_rejoined_leftover_does_not_stop_a_node_of_a_second_restore() {
    let earlier = Site::after_losses(&ALL).await;
    let mut site = Site::bootstrapped().await;
    site.take_directory_from(&earlier, 3);

    // Restores from one backup share a cluster id that is not derived from the members alone.
    let cluster = fs::read(site.cluster.data(2).join("ID")).unwrap();
    for node in [1, 3] {
        fs::write(site.cluster.data(node).join("CLUSTER"), &cluster).unwrap();
    }
    fs::write(site.cluster.data(1).join("PEERS"), "").unwrap(); // as at the first start after its restore
    let files = site.stored_stamps_and_ids(1);

    let [first, leftover] = [1, 3].map(|node| site.start(launch(node)));
    for _ in 0..2 {
        let before = first.metrics.bytes_received();
        poll_until("a notice", async || {
            first.metrics.bytes_received() > before || first.running.is_finished()
        })
        .await;
    }
    assert!(!first.running.is_finished());
    assert_eq!(site.stored_stamps_and_ids(1), files);
    stop_all([first, leftover]).await;
}

#[tokio::test]
pub(crate) async fn lost_directories_stop_at_a_member_that_has_never_met_the_latest_one() {
    let mut site = Site::bootstrapped().await;
    let [leader, second] = [1, 2].map(|node| site.start(launch(node)));
    let mut lost = Vec::new();
    for _ in 0..2 {
        lost.push(site.set_aside(3));
        let stamp = site.rejoin(3, 1);
        let third = site.start(Launch { unreachable: vec![2], ..launch(3) });
        site.wait_until_stamp_is_stored(2, stamp).await;
        third.stop().await;
    }
    stop_all([leader, second]).await;

    let second = site.start(launch(2));
    for kept in lost {
        site.put_back(3, kept);
        assert_stops(site.start(launch(3))).await;
    }
    second.stop().await;
}

/// The old process cannot be told to stop, because the others dial the address of the new one.
#[tokio::test]
pub(crate) async fn messages_of_a_process_that_still_runs_with_the_lost_directory_are_rejected() {
    let mut site = Site::bootstrapped().await;
    let lost = site.set_aside(1);
    let second = site.start(launch(2));
    let leader = site.start(launch(3));
    let mut zombie = site.start(Launch { unreachable: vec![3], zombie: Some(lost), ..launch(1) });
    poll_until("the old process", async || second.metrics.connections_accepted() == 2).await;

    let stamp = site.rejoin(1, 3);
    let first = site.start(Launch { unreachable: vec![2], ..launch(1) });
    site.wait_until_stamp_is_stored(2, stamp).await;
    zombie.handle.submit(Tag(2), 2).await.unwrap();

    // Enough for the writer's retransmissions to outlast one of its notices.
    let received = second.metrics.messages_received();
    let is_received = || second.metrics.messages_received() > received;
    poll_until("the messages", async || second.metrics.dropped_other_folder() > 60 || is_received()).await;
    assert!(!is_received());
    assert!(zombie.events.try_recv().is_err());
    stop_all([first, second, leader, zombie]).await;
}
