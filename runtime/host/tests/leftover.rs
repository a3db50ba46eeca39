//! A peer knows a node by another directory. Either the node has lost its directory and must stop, or the peer's is
//! left over from an earlier cluster with the same name and initial members.

use std::fs;

use quorate_machine::NodeId;

use crate::{
    common::Node,
    site::{ALL, Launch, Site, assert_stops, launch, poll_until, receive_more_notices, stop_all},
};

/// A node in a cluster of three initial members to which two nodes were added.
fn grown(node: u64) -> Launch {
    Launch { added: vec![4, 5], ..launch(node) }
}

/// Starts these nodes, and waits until all have met.
async fn start_together(site: &mut Site, ids: &[u64]) -> Vec<Node> {
    let nodes: Vec<Node> = ids.iter().map(|id| site.start(grown(*id))).collect();
    for (id, node) in ids.iter().zip(&nodes) {
        let has_met_all = || ids.iter().all(|peer| peer == id || node.handle.has_met(NodeId(*peer)));
        poll_until("all peers", async || has_met_all()).await;
    }
    nodes
}

/// A stopped cluster in which these nodes have met.
async fn site_of(ids: &[u64]) -> Site {
    let mut site = Site::new(5);
    stop_all(start_together(&mut site, ids).await).await;
    site
}

/// Asserts that a node keeps running, and does not accept node 4, which is its only peer.
async fn assert_rejects_the_fourth(node: &Node) {
    poll_until("a notice", async || node.metrics.bytes_received() > 0).await;
    let before = node.metrics.bytes_received();
    poll_until("another notice", async || {
        node.metrics.bytes_received() > before || node.running.is_finished()
    })
    .await;
    assert!(!node.running.is_finished());
    assert!(!node.handle.has_met(NodeId(4)));
}

#[tokio::test]
pub(crate) async fn an_added_node_with_a_directory_of_an_earlier_cluster_stops_no_member() {
    let earlier = site_of(&[1, 2, 3, 4]).await;
    let mut site = site_of(&ALL).await;
    fs::rename(earlier.cluster.data(4), site.cluster.data(4)).unwrap();

    // No other member is there to vouch for it.
    let member = site.start(grown(2));
    let leftover = site.start(grown(4));
    assert_rejects_the_fourth(&member).await;
    leftover.stop().await;

    site.set_aside(4);
    let fourth = site.start(grown(4));
    let is_rejected = || member.metrics.refused_stale() > 0;
    poll_until("the new directory", async || member.handle.has_met(NodeId(4)) || is_rejected()).await;
    assert!(!is_rejected());
    stop_all([member, fourth]).await;
}

#[tokio::test]
async fn a_leftover_does_not_stop_a_cluster_of_one_node() {
    let earlier = site_of(&[1, 4]).await;
    let mut site = Site::new(5);
    fs::rename(earlier.cluster.data(4), site.cluster.data(4)).unwrap();

    let only = site.start(Launch { initial_members: vec![1], ..grown(1) });
    fs::copy(site.cluster.data(1).join("CLUSTER"), site.cluster.data(4).join("CLUSTER")).unwrap();
    let leftover = site.start(grown(4));
    assert_rejects_the_fourth(&only).await;
    stop_all([only, leftover]).await;
}

#[tokio::test]
pub(crate) async fn a_member_that_is_given_a_directory_of_an_earlier_cluster_stops_alone() {
    let earlier = site_of(&ALL).await;
    let mut site = site_of(&ALL).await;
    site.take_directory_from(&earlier, 3);

    let members = [1, 2].map(|node| site.start(grown(node)));
    assert_stops(site.start(grown(3))).await;
    for member in &members {
        receive_more_notices(member).await;
    }
    stop_all(members).await;
}

#[tokio::test]
pub(crate) async fn initial_members_that_have_started_afresh_stop_for_the_one_with_the_data() {
    let mut site = site_of(&ALL).await;
    for node in [1, 2] {
        site.set_aside(node);
    }

    let afresh = start_together(&mut site, &[1, 2]).await;
    let third = site.start(grown(3));
    for node in afresh {
        assert_stops(node).await;
    }
    third.stop().await;
}

/// Node 3 has lost its directory, and has then met node 5, which had never met it. Node 4 knows the lost directory.
#[tokio::test]
pub(crate) async fn a_node_stops_for_a_later_member_that_knows_the_same_peer() {
    let mut site = site_of(&[3, 4]).await;
    stop_all(start_together(&mut site, &[4, 5]).await).await;
    site.set_aside(3);
    stop_all(start_together(&mut site, &[3, 5]).await).await;

    let fourth = site.start(grown(4));
    assert_stops(site.start(grown(3))).await;
    fourth.stop().await;
}
