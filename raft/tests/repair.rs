//! What is lost is sent again soon, and what is only late is not.

use std::time::Duration;

use quorate_sim::overload::{Clients, Cluster, IDS, Scenario, after_compaction, repair};

use crate::overload::Proposals;

const MILLI: Duration = Duration::from_millis(1);

/// A heartbeat shows the gap, and the follower does not wait for a second one.
#[test]
pub(crate) fn a_lost_write_is_repaired_after_one_heartbeat() {
    let latency = repair::latency_with_one_loss::<Proposals>();
    assert!(latency < 65 * MILLI, "{latency:?}");
}

#[test]
pub(crate) fn a_lost_window_is_repaired_in_two_steps() {
    for outage in [200, 1_000] {
        let latency = repair::catch_up_after_outage::<Proposals>(outage * MILLI);
        assert!(latency < 750 * MILLI, "{latency:?} after {outage} ms");
    }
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
