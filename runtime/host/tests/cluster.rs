//! Up to three hosts in one process, connected over loopback.

use std::time::Duration;

use crate::common::{Cluster, Event, soon, wait_until};
use quorate_machine::Tag;

#[tokio::test]
async fn three_hosts_commit_writes() {
    let mut cluster = Cluster::new(3);
    let mut nodes: Vec<_> = (1..=3).map(|node| cluster.start(node)).collect();
    for value in 1..=100 {
        assert_eq!(nodes[0].write(value).await.number, value);
    }

    for node in nodes {
        assert!(node.metrics.journal_syncs() > 0);
        node.stop().await;
    }
}

#[tokio::test]
async fn committed_writes_survive_a_restart_of_all_hosts() {
    let mut cluster = Cluster::new(3);
    let mut nodes: Vec<_> = (1..=3).map(|node| cluster.start(node)).collect();
    for value in 1..=10 {
        nodes[0].write(value).await;
    }

    for node in nodes {
        node.stop().await;
    }

    let mut nodes: Vec<_> = (1..=3).map(|node| cluster.start(node)).collect();
    assert_eq!(nodes[0].recovery.incarnation, 2);
    assert_eq!(nodes[0].recovery.records, 10);
    assert_eq!(nodes[0].write(11).await.number, 11);

    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test]
async fn writes_need_only_a_majority_and_a_lost_peer_is_connected_again() {
    let mut cluster = Cluster::new(3);
    drop(cluster.listener(3));
    let mut writer = cluster.start(1);
    let second = cluster.start(2);
    writer.write(1).await;
    wait_until("a failed dial", || writer.metrics.dials_failed() > 1).await;
    second.stop().await;

    // The third node has been down until now, and is needed for a majority.
    let third = cluster.start(3);
    writer.write(2).await;
    wait_until("a connection lost", || writer.metrics.connections_lost() > 0).await;

    let events = third.handle.inspect(|_, recorder| recorder.events_received).await.unwrap();
    assert_eq!(events, 0, "only the writer gets events");

    // The writer connects again to the node that was stopped.
    let made = writer.metrics.connections_made();
    let second = cluster.start(2);
    wait_until("a connection made again", || writer.metrics.connections_made() > made).await;
    third.stop().await;
    writer.write(3).await;
    writer.stop().await;
    second.stop().await;
}

#[tokio::test]
async fn messages_for_a_dead_peer_are_limited_and_dropped_ones_are_counted() {
    let mut cluster = Cluster::new(2);
    cluster.limits.peer_queue_messages_max = 1;
    cluster.limits.backoff_min = Duration::from_secs(60);
    cluster.limits.backoff_max = Duration::from_secs(60);
    drop(cluster.listener(2));

    let writer = cluster.start(1);
    wait_until("a failed dial", || writer.metrics.dials_failed() == 1).await;
    writer.handle.submit(Tag(1), 1).await.unwrap();
    wait_until("a full queue", || writer.metrics.dropped_queue_full() >= 3).await;
    assert_eq!(writer.metrics.messages_sent(), 0);

    writer.stop().await;
}

#[tokio::test]
async fn a_stopping_host_finishes_submitted_commands_and_accepts_no_more() {
    let mut cluster = Cluster::new(1);
    let mut node = cluster.start(1);
    node.handle
        .enter(|recorder, commands| {
            recorder.has_pending = true;
            commands.submit(Tag(5), 5);
        })
        .await
        .unwrap();

    let handle = node.handle.clone();
    handle.stop();
    let event = soon("the answer", node.events.recv()).await.unwrap();
    assert!(matches!(event, Event::Written { tag: Tag(5), .. }), "{event:?}");

    node.stop().await;
    assert!(handle.submit(Tag(6), 6).await.is_err());
    assert_eq!(cluster.start(1).recovery.records, 1);
}

#[tokio::test]
async fn a_stopping_host_takes_answers_until_nothing_is_pending() {
    let mut cluster = Cluster::new(1);
    let mut node = cluster.start(1);
    let handle = node.handle.clone();
    handle.enter(|recorder, _| recorder.has_pending = true).await.unwrap();
    handle.stop();
    while handle.enter(|_, _| {}).await.is_ok() {} // until the host has begun to stop
    handle.answer(Tag(5), 5).unwrap();

    let event = soon("the answer", node.events.recv()).await.unwrap();
    assert!(matches!(event, Event::Written { tag: Tag(5), .. }), "{event:?}");

    node.stop().await;
    assert!(handle.answer(Tag(6), 6).is_err());
}

#[tokio::test]
async fn a_stopping_host_ends_after_drain_max() {
    let mut cluster = Cluster::new(2);
    cluster.limits.drain_max = Duration::from_millis(50);
    let mut node = cluster.start(1);

    // This write never completes, since the second node is down.
    node.handle
        .enter(|recorder, commands| {
            recorder.has_pending = true;
            commands.submit(Tag(5), 5);
        })
        .await
        .unwrap();

    node.handle.stop();
    let event = soon("the end", node.events.recv()).await;
    assert!(event.is_none(), "{event:?}");
    node.stop().await;
}

#[tokio::test]
async fn queue_limits_may_be_the_largest_numbers() {
    let mut cluster = Cluster::new(2);
    cluster.limits.inbox_bytes_max = u32::MAX;
    cluster.limits.inbox_messages_max = usize::MAX;
    cluster.limits.commands_max = usize::MAX;
    cluster.limits.connections_max = usize::MAX;

    let mut writer = cluster.start(1);
    let other = cluster.start(2);
    writer.write(1).await;

    writer.stop().await;
    other.stop().await;
}

#[tokio::test]
async fn time_limits_may_be_infinite() {
    let forever = Duration::MAX;
    let mut cluster = Cluster::new(2);
    cluster.limits.turn_max = forever;
    cluster.limits.drain_max = forever;
    cluster.limits.handshake_max = forever;
    cluster.limits.backoff_max = forever;

    let mut writer = cluster.start(1);
    let other = cluster.start(2);
    writer.write(1).await;

    // The pending request makes the host wait with its shutdown deadline.
    let handle = writer.handle.clone();
    handle.enter(|recorder, _| recorder.has_pending = true).await.unwrap();
    handle.stop();
    while handle.enter(|_, _| {}).await.is_ok() {} // until the host has begun to stop
    handle.answer(Tag(5), 5).unwrap();
    writer.stop().await;
    other.stop().await;
}

#[tokio::test]
async fn commands_wait_for_a_slow_disk_and_none_is_lost() {
    let mut cluster = Cluster::new(1);
    cluster.limits.journal_queue_bytes_max = 1;
    cluster.limits.commands_max = 2;
    let mut node = cluster.start(1);
    let handle = node.handle.clone();
    let submitting = tokio::spawn(async move {
        for value in 0..500 {
            handle.submit(Tag(value), value).await.unwrap();
        }
    });

    let mut answered = Vec::new();
    while answered.len() < 500 {
        answered.push(match soon("an answer", node.events.recv()).await.unwrap() {
            Event::Written { tag, .. } | Event::Refused { tag, .. } => tag,
        });
    }

    submitting.await.unwrap();
    answered.sort();
    assert!(answered.iter().copied().eq((0..500).map(Tag)), "an answer is missing, or came twice");

    node.stop().await;
}
