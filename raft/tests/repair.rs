//! What is lost is sent again soon, and what is only late is not.

use std::time::Duration;

use quorate_sim::overload::{
    Clients, Cluster, IDS, Scenario, Transport, after_compaction, assert_snapshot_arrives, repair,
};

use crate::overload::Proposals;

const MILLI: Duration = Duration::from_millis(1);

#[test]
pub(crate) fn a_burst_with_jitter_is_sent_once() {
    let cost = repair::cost_of_burst::<Proposals>(Transport::Jitter);
    assert!(cost < 1.01, "{cost}");
}

#[test]
pub(crate) fn a_burst_with_one_stream_per_message_is_sent_about_once() {
    let cost = repair::cost_of_burst::<Proposals>(Transport::Streams);
    assert!(cost < 1.2, "{cost}");
}

#[test]
pub(crate) fn only_the_lost_part_of_a_burst_is_sent_again() {
    let cost = repair::cost_of_burst_with_one_loss::<Proposals>();
    assert!(cost < 1.03, "{cost}");
}

/// A heartbeat shows the gap, and the follower does not wait for a second one.
#[test]
pub(crate) fn a_lost_write_is_repaired_after_one_heartbeat() {
    let latency = repair::latency_with_one_loss::<Proposals>();
    assert!(latency < 65 * MILLI, "{latency:?}");
}

#[test]
pub(crate) fn earlier_trouble_does_not_delay_the_retransmission_of_a_forwarded_write() {
    let latency = repair::latency_with_one_loss_after_trouble::<Proposals>();
    assert!(latency < 160 * MILLI, "{latency:?}");
}

#[test]
pub(crate) fn a_lost_window_is_repaired_in_two_steps() {
    for outage in [200, 1_000] {
        let latency = repair::catch_up_after_outage::<Proposals>(outage * MILLI);
        assert!(latency < 750 * MILLI, "{latency:?} after {outage} ms");
    }
}

#[test]
pub(crate) fn frequent_losses_are_repaired_together() {
    let latency = repair::latency_with_frequent_loss::<Proposals>();
    assert!(latency < 350 * MILLI, "{latency:?}");
}

/// The follower has missed 5 MB, and new writes take 0.4 of its link's 1.25 MB/s. So it needs at least 6.7 s.
#[test]
pub(crate) fn a_returning_follower_is_sent_its_backlog_about_once() {
    let slow = Scenario::lan(10.0, 2_000);
    let mut cluster =
        Cluster::<Proposals>::start(Scenario { round_trip: 20 * MILLI, clients: Clients::OnLeader, ..slow });
    let follower = IDS[(cluster.leader() + 1) % IDS.len()];
    cluster.lab.crash(follower);
    cluster.offer(250.0, 10_000 * MILLI);

    cluster.start_node(follower);
    cluster.offer(250.0, 7_900 * MILLI);
    cluster.run(100 * MILLI);
    assert_eq!(cluster.progress().min(), cluster.progress().max());
    assert!(cluster.cost() < 1.1, "{}", cluster.cost());
}

#[test]
pub(crate) fn a_snapshot_crosses_a_slow_link_about_once() {
    let lan = Scenario::lan(10.0, 50_000);
    assert_snapshot_arrives::<Proposals>([lan], 1.15);
    assert_snapshot_arrives::<Proposals>([Scenario { transport: Transport::Streams, ..lan }], 1.5);
}

#[test]
pub(crate) fn a_lost_first_chunk_costs_one_chunk() {
    let mut cluster = after_compaction::<Proposals>(Scenario::lan(100.0, 100_000));
    cluster.loses_next_payload = true;
    cluster.forget_calls();
    cluster.run(3_000 * MILLI);

    assert_eq!(cluster.progress().min(), cluster.progress().max());
    assert!(cluster.bytes_sent < 11_000_000, "{} bytes for 10 MB", cluster.bytes_sent);
}

/// At one chunk for each two heartbeats, it would take four seconds.
#[test]
pub(crate) fn retransmissions_grow_if_a_window_of_chunks_is_lost() {
    let mut cluster = after_compaction::<Proposals>(Scenario::lan(1_000.0, 100_000));
    cluster.forget_calls();
    while cluster.bytes_sent < 100_000 {
        cluster.run(MILLI);
    }

    cluster.loses = |_, _, bytes| bytes > 100_000;
    cluster.run(20 * MILLI);
    assert!(cluster.bytes_sent > 10_000_000, "all chunks were sent");

    cluster.loses = |_, _, _| false;
    cluster.run(1_500 * MILLI);
    assert_eq!(cluster.progress().min(), cluster.progress().max());
}
