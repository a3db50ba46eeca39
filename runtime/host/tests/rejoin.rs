//! Whether a node with an empty directory bootstraps, rejoins or waits.
//!
//! Hosts exchange *notices* about their directories. A node that rejoins takes a *stamp*, a number that
//! exceeds those of its earlier directories. Its peers store that stamp, and reject a directory with a lower
//! one.

use std::fs;

use quorate_host::{Network, Standing};
use quorate_machine::{NodeId, Tag};

use crate::{
    common::Start,
    site::{
        ALL, FIVE, Launch, Site, assert_stops, assert_waits, empty_of_five, launch, member_of_five,
        poll_until, receive_more_notices, start_of, stop_all, wait_for_decision, wait_for_stamp,
    },
};

#[tokio::test]
pub(crate) async fn a_cluster_bootstraps_only_once_all_initial_members_are_up() {
    let mut site = Site::new(3);
    let [first, second] = [1, 2].map(|node| site.start(launch(node, Standing::Blank)));
    poll_until("the first contact", async || first.handle.has_met(NodeId(2))).await;
    receive_more_notices(&first).await;
    assert_waits(&first, "all other initial members").await;

    let third = site.start(launch(3, Standing::Blank));
    for node in [&first, &second, &third] {
        assert_eq!(wait_for_decision(node).await, Start::New);
    }
    stop_all([first, second, third]).await;
}

#[tokio::test]
pub(crate) async fn a_node_that_stops_before_its_decision_decides_at_its_next_start() {
    let mut site = Site::new(3);
    let first = site.start(launch(1, Standing::Blank));
    let handle = first.handle.clone();
    let checkpoint = tokio::spawn(async move { handle.checkpoint().await });
    let second = site.start(launch(2, Standing::Blank));
    poll_until("the first contact", async || first.handle.has_met(NodeId(2))).await;
    first.stop().await;
    assert!(checkpoint.await.unwrap().is_err());

    let first = site.start(launch(1, Standing::Blank));
    assert_eq!(start_of(&first).await, Start::Held);
    let third = site.start(launch(3, Standing::Blank));
    assert_eq!(wait_for_decision(&first).await, Start::New);
    stop_all([first, second, third]).await;
}

/// The others could otherwise start a cluster with its confirmation, which it would then rejoin.
#[tokio::test]
pub(crate) async fn one_node_with_no_bootstrap_keeps_all_from_bootstrapping() {
    let mut site = Site::new(3);
    let [first, second] = [1, 2].map(|node| site.start(launch(node, Standing::Blank)));
    let third = site.start(Launch { no_bootstrap: true, ..launch(3, Standing::Blank) });
    poll_until("all peers", async || [&first, &second].iter().all(|node| node.handle.has_met(NodeId(3))))
        .await;
    for node in [&third, &first, &first] {
        receive_more_notices(node).await;
    }
    assert_waits(&third, "because `no_bootstrap`").await;
    assert_waits(&first, "all other initial members").await;
    third.stop().await;

    let third = site.start(launch(3, Standing::Blank));
    assert_eq!(wait_for_decision(&third).await, Start::New);
    stop_all([first, second, third]).await;
}

#[tokio::test]
pub(crate) async fn a_node_with_no_bootstrap_rejoins_only_if_it_may() {
    let mut site = Site::bootstrapped().await;
    site.set_aside(3);
    let [leader, second] = site.start_leader_and_follower();
    let existing = |rejoin| Launch { rejoin, no_bootstrap: true, ..launch(3, Standing::Blank) };

    let third = site.start(existing(false));
    poll_until("the empty peer", async || leader.handle.empty_peers() == [NodeId(3)]).await;
    for _ in 0..3 {
        receive_more_notices(&third).await;
    }
    assert_waits(&third, "`rejoin` (--rejoin) is not").await;
    third.stop().await;

    let third = site.start(existing(true));
    wait_for_stamp(&third).await;
    stop_all([leader, second, third]).await;
}

/// The lost directory may have voted in the first election.
#[tokio::test]
pub(crate) async fn a_node_that_is_known_by_another_directory_does_not_bootstrap() {
    let mut site = Site::bootstrapped().await;
    site.set_aside(3);
    let [first, second] = [1, 2].map(|node| site.start(launch(node, Standing::Empty)));
    let third = site.start(launch(3, Standing::Blank));

    poll_until("both peers", async || third.handle.has_met(NodeId(1)) && third.handle.has_met(NodeId(2)))
        .await;
    assert_waits(&third, "knows it by an earlier one").await;
    stop_all([first, second, third]).await;
}

#[tokio::test]
pub(crate) async fn a_directory_that_has_lost_only_its_log_rejoins() {
    let mut site = Site::bootstrapped().await;
    for file in fs::read_dir(site.cluster.data(3)).unwrap().map(Result::unwrap) {
        let name = file.file_name().into_string().unwrap();
        if name == "CURRENT" || name.starts_with("journal-") || name.starts_with("checkpoint-") {
            fs::remove_file(file.path()).unwrap();
        }
    }

    let [first, second] = [1, 2].map(|node| site.start(launch(node, Standing::Following)));
    let third = site.start(launch(3, Standing::Blank));
    poll_until("both peers", async || third.metrics.connections_accepted() >= 2).await;
    receive_more_notices(&third).await;
    assert_waits(&third, "its cluster has already started").await;

    first.handle.enter(|recorder, _| recorder.standing = Standing::Leading).await.unwrap();
    wait_for_stamp(&third).await;
    stop_all([first, second, third]).await;
}

#[tokio::test]
pub(crate) async fn a_node_that_restarts_before_its_barrier_rejoins_again_even_without_the_setting() {
    let mut site = Site::bootstrapped().await;
    site.set_aside(3);
    let [leader, second] = site.start_leader_and_follower();
    let third = site.start(launch(3, Standing::Blank));
    let earlier = wait_for_stamp(&third).await;
    third.stop().await;

    let third = site.start(Launch { rejoin: false, ..launch(3, Standing::Blank) });
    assert!(wait_for_stamp(&third).await > earlier);
    stop_all([leader, second, third]).await;
}

#[tokio::test]
pub(crate) async fn a_stamp_exceeds_that_of_a_directory_whose_clock_was_ahead() {
    const AHEAD: u64 = 8_000_000_000_000_000_000;

    let mut site = Site::bootstrapped().await;
    site.set_aside(3);
    fs::write(site.cluster.data(1).join("REJOIN"), format!("node 3 {AHEAD}\n")).unwrap();

    let [leader, second] = site.start_leader_and_follower();
    let third = site.start(launch(3, Standing::Blank));
    assert!(wait_for_stamp(&third).await > AHEAD);
    stop_all([leader, second, third]).await;
}

#[tokio::test]
pub(crate) async fn a_node_with_another_list_of_members_does_not_rejoin() {
    let mut site = Site::new(4);
    let members = [(1, Standing::Leading), (2, Standing::Following), (4, Standing::Following)];
    let [leader, second, fourth] = members.map(|(node, standing)| {
        site.start(Launch { rejoin: false, initial_members: vec![1, 2, 3, 4], ..launch(node, standing) })
    });
    let third = site.start(launch(3, Standing::Blank));

    assert_waits(&third, "lists other nodes").await;
    stop_all([leader, second, third, fourth]).await;
}

/// Node 3 is an initial member in the first round, and a joining node in the second.
#[tokio::test]
pub(crate) async fn a_node_takes_no_stamp_until_the_leader_has_a_quorum_without_rejoining_nodes() {
    for initial_members in [FIVE.to_vec(), vec![1, 2, 4, 5]] {
        let mut site = Site::new(5);
        let leader = site.start(member_of_five(1, Standing::Leading));
        let [second, fifth] = [2, 5].map(|node| site.start(member_of_five(node, Standing::Following)));
        let fourth = site.start(empty_of_five(4));
        site.wait_until_stamp_is_stored(1, wait_for_stamp(&fourth).await).await;

        let closed = leader.metrics.connections_closed();
        fifth.stop().await;
        poll_until("the disconnect", async || leader.metrics.connections_closed() > closed).await;

        let third = site.start(Launch { initial_members, ..empty_of_five(3) });
        poll_until("all peers", async || third.metrics.connections_accepted() >= 3).await;
        poll_until("the empty peer", async || leader.handle.empty_peers() == [NodeId(3)]).await;
        receive_more_notices(&third).await;
        receive_more_notices(&third).await;
        assert_waits(&third, "its cluster has already started").await;

        let fifth = site.start(member_of_five(5, Standing::Following));
        wait_for_stamp(&third).await;
        stop_all([leader, second, third, fourth, fifth]).await;
    }
}

/// Node 4 has replaced the other initial members, which are then started again with empty directories.
#[tokio::test]
pub(crate) async fn a_member_that_a_node_does_not_list_keeps_it_from_bootstrapping() {
    let mut site = Site::new(4);
    let fourth = site.start(Launch { rejoin: false, ..launch(4, Standing::Following) });
    let first = site.start(launch(1, Standing::Blank));
    let is_rejected = || first.metrics.refused_stranger() > 0;
    poll_until("the notice", async || first.metrics.bytes_received() > 0 || is_rejected()).await;
    assert!(!is_rejected());
    fourth.stop().await;

    let [second, third] = [2, 3].map(|node| site.start(launch(node, Standing::Blank)));
    for node in [&first, &second, &third] {
        assert_waits(node, "its cluster has already started").await;
    }
    stop_all([first, second, third]).await;
}

#[tokio::test]
pub(crate) async fn an_unlisted_node_is_rejected_once_a_node_has_bootstrapped() {
    let mut site = Site::new(4);
    let stranger =
        site.start(Launch { rejoin: false, unreachable: vec![2, 3], ..launch(4, Standing::Blank) });
    let first = site.start(launch(1, Standing::Blank));
    poll_until("the notice", async || first.metrics.bytes_received() > 0).await;

    let [second, third] = [2, 3].map(|node| site.start(launch(node, Standing::Blank)));
    assert_eq!(wait_for_decision(&first).await, Start::New);
    let is_accepted = || first.handle.has_met(NodeId(4));
    poll_until("the verdict", async || first.metrics.refused_stranger() > 0 || is_accepted()).await;
    assert!(!is_accepted());
    stop_all([first, second, third, stranger]).await;
}

#[tokio::test]
pub(crate) async fn an_unlisted_node_is_rejected_once_a_node_has_rejoined() {
    let mut site = Site::new(4);
    let stranger =
        site.start(Launch { rejoin: false, unreachable: vec![1, 2], ..launch(4, Standing::Blank) });
    let third = site.start(launch(3, Standing::Blank));
    poll_until("the notice", async || third.metrics.bytes_received() > 0).await;

    let leader = site.start(Launch { rejoin: false, ..launch(1, Standing::Leading) });
    let second = site.start(Launch { rejoin: false, ..launch(2, Standing::Following) });
    leader.handle.enter(|recorder, _| recorder.voters = 3).await.unwrap();
    wait_for_stamp(&third).await;
    poll_until("both peers", async || third.handle.has_met(NodeId(1)) && third.handle.has_met(NodeId(2)))
        .await;
    receive_more_notices(&third).await;
    assert_eq!(third.metrics.refused_stranger(), 0);

    third.handle.enter(|recorder, _| recorder.standing = Standing::Following).await.unwrap();
    poll_until("the rejection", async || third.metrics.refused_stranger() > 0).await;
    stop_all([leader, second, third, stranger]).await;
}

#[tokio::test]
pub(crate) async fn a_rejoined_directory_of_another_cluster_is_rejected_and_leaves_no_trace() {
    let earlier = Site::after_losses(&[2, 3]).await;
    let mut site = Site::after_losses(&[1]).await;
    let own = site.take_directory_from(&earlier, 3);
    let files = ALL.map(|node| site.stored_stamps_and_ids(node));

    let [mut first, stray] = [1, 3].map(|node| site.start(launch(node, Standing::Following)));
    first.handle.submit(Tag(2), 2).await.unwrap();
    let is_received = || stray.metrics.messages_received() > 0;
    poll_until("the messages", async || stray.metrics.dropped_other_folder() > 0 || is_received()).await;
    receive_more_notices(&first).await;
    assert!(!is_received());
    assert!(first.events.try_recv().is_err());
    first.stop().await;

    let second = site.start(launch(2, Standing::Following));
    receive_more_notices(&second).await;
    stop_all([second, stray]).await;
    assert_eq!(ALL.map(|node| site.stored_stamps_and_ids(node)), files);

    site.put_back(3, own);
    let [mut first, third] = [1, 3].map(|node| site.start(launch(node, Standing::Following)));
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

    let [second, stray] = [2, 3].map(|node| site.start(launch(node, Standing::Following)));
    receive_more_notices(&second).await;
    assert_eq!(site.stored_stamps_and_ids(2), files);
    stop_all([second, stray]).await;
}

#[tokio::test]
pub(crate) async fn joining_nodes_that_have_met_each_other_first_accept_a_member_with_stamps() {
    let grown = |node, standing| Launch { rejoin: false, added: vec![4, 5], ..launch(node, standing) };
    let mut site = Site::new(5);
    site.start(grown(1, Standing::Following)).stop().await;
    fs::write(site.cluster.data(1).join("REJOIN"), "node 3 7\n").unwrap();

    let [fourth, fifth] = [4, 5].map(|node| site.start(grown(node, Standing::Blank)));
    poll_until("the first contact", async || fourth.handle.has_met(NodeId(5))).await;
    fifth.stop().await;

    let member = site.start(grown(1, Standing::Following));
    poll_until("the member", async || fourth.metrics.connections_accepted() >= 2).await;
    receive_more_notices(&fourth).await;
    receive_more_notices(&fourth).await;
    assert!(fourth.handle.has_met(NodeId(1)));
    stop_all([member, fourth]).await;
}

#[tokio::test]
pub(crate) async fn a_joining_node_that_has_met_a_member_takes_no_stamp_from_another_cluster() {
    let grown = |node, standing| Launch { rejoin: false, added: vec![4], ..launch(node, standing) };
    let mut site = Site::new(4);
    site.start(grown(3, Standing::Following)).stop().await;
    fs::write(site.cluster.data(3).join("REJOIN"), "own 7\nnode 3 7\n").unwrap();

    let member = site.start(grown(1, Standing::Following));
    let fourth = site.start(grown(4, Standing::Blank));
    poll_until("the first contact", async || fourth.handle.has_met(NodeId(1))).await;
    member.stop().await;
    let files = site.stored_stamps_and_ids(4);

    let stray = site.start(grown(3, Standing::Following));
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

    let [first, leftover] = [1, 3].map(|node| site.start(launch(node, Standing::Following)));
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
pub(crate) async fn a_node_forgets_the_stamps_of_a_cluster_that_it_has_only_begun_to_rejoin() {
    let mut earlier = Site::after_losses(&[2]).await;
    earlier.set_aside(3);
    let [leader, second] = earlier.start_leader_and_follower();
    let third = earlier.start(launch(3, Standing::Blank));
    wait_for_stamp(&third).await;
    stop_all([leader, second, third]).await;

    let mut site = Site::bootstrapped().await;
    site.take_directory_from(&earlier, 3);
    let [leader, second] = site.start_leader_and_follower();
    let third = site.start(launch(3, Standing::Blank));
    site.wait_until_stamp_is_stored(1, wait_for_stamp(&third).await).await;

    let [stamps, _] = site.stored_stamps_and_ids(1);
    assert!(!stamps.contains("node 2"), "{stamps}");
    stop_all([leader, second, third]).await;
}

/// The directories may be empty only because their disks are not mounted.
#[tokio::test]
pub(crate) async fn a_majority_that_has_waited_with_empty_directories_can_return_with_the_old_ones() {
    let mut site = Site::bootstrapped().await;
    let kept = [1, 2].map(|node| (node, site.set_aside(node)));
    let third = site.start(launch(3, Standing::Leading));
    let empty = [1, 2].map(|node| site.start(launch(node, Standing::Blank)));
    for node in &empty {
        assert_waits(node, "If a majority has lost its data").await;
    }
    poll_until("both peers", async || third.handle.empty_peers().len() == 2).await;
    stop_all(empty).await;

    for (node, kept) in kept {
        site.put_back(node, kept);
    }
    let mut writer = site.start(launch(1, Standing::Following));
    assert_eq!(writer.write(2).await.number, 2);
    stop_all([writer, third]).await;
}

#[tokio::test]
pub(crate) async fn lost_directories_stop_at_a_member_that_has_never_met_the_latest_one() {
    let mut site = Site::bootstrapped().await;
    let [leader, second] = site.start_leader_and_follower();
    let mut lost = Vec::new();
    for _ in 0..2 {
        lost.push(site.set_aside(3));
        let third = site.start(Launch { unreachable: vec![2], ..launch(3, Standing::Blank) });
        let stamp = wait_for_stamp(&third).await;
        site.wait_until_stamp_is_stored(1, stamp).await;
        third.handle.checkpoint().await.unwrap();
        third.stop().await;
        receive_more_notices(&second).await;
    }
    stop_all([leader, second]).await;

    let second = site.start(launch(2, Standing::Following));
    for kept in lost {
        site.put_back(3, kept);
        assert_stops(site.start(launch(3, Standing::Following))).await;
    }
    second.stop().await;
}

/// The old process cannot be told to stop, because the others dial the address of the new one.
#[tokio::test]
pub(crate) async fn messages_of_a_process_that_still_runs_with_the_lost_directory_are_rejected() {
    let mut site = Site::bootstrapped().await;
    let lost = site.set_aside(1);
    let second = site.start(launch(2, Standing::Following));
    let leader = site.start(launch(3, Standing::Leading));
    let mut zombie =
        site.start(Launch { unreachable: vec![3], zombie: Some(lost), ..launch(1, Standing::Following) });
    poll_until("the old process", async || second.metrics.connections_accepted() == 2).await;

    let first = site.start(Launch { unreachable: vec![2], ..launch(1, Standing::Blank) });
    site.wait_until_stamp_is_stored(2, wait_for_stamp(&first).await).await;
    zombie.handle.submit(Tag(2), 2).await.unwrap();

    // Enough for the writer's retransmissions to outlast one of its notices.
    let received = second.metrics.messages_received();
    let is_received = || second.metrics.messages_received() > received;
    poll_until("the messages", async || second.metrics.dropped_other_folder() > 60 || is_received()).await;
    assert!(!is_received());
    assert!(zombie.events.try_recv().is_err());
    stop_all([first, second, leader, zombie]).await;
}

#[test]
fn a_list_of_two_nodes_is_rejected_with_the_reason() {
    let error = Network::default().with_rejoin(2).unwrap_err().to_string();
    assert!(error.contains("at least three nodes"), "{error}");
    assert!(error.contains("majority"), "{error}");
}
