//! Bursts, loss and reordering on links of finite rate, with the default settings.
//!
//! The tests of Raft and of Paxos both include this file. Their module `protocol` supplies what differs. A
//! test whose scenario or limit depends on the protocol is with that crate's tests.

use std::time::Duration;

use quorate_machine::NodeId;
use quorate_sim::overload::{
    Clients, Cluster, Limits, Scenario, Transport, assert_recovers, assert_snapshot_arrives, repair,
    scenarios,
};

use crate::protocol::Proposals;

const MILLI: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

pub(crate) fn burst(cluster: &mut Cluster<Proposals>, writes: usize) {
    for _ in 0..writes {
        cluster.submit();
    }
}

#[test]
fn a_cluster_recovers_from_a_disturbance() {
    assert_recovers::<Proposals>(scenarios::<Proposals>(120), Limits::BASIC);
}

#[test]
pub(crate) fn a_burst_of_small_writes_keeps_the_leader() {
    let scenario = Scenario { clients: Clients::OnLeader, ..Scenario::lan(20.0, 10_000) };
    let mut cluster = Cluster::<Proposals>::start(scenario);
    burst(&mut cluster, 256);
    cluster.run(3 * SECOND);

    assert_eq!(cluster.failures(), 0);
    assert_eq!(cluster.workload.elections, 1);
}

/// The acknowledgements that the leader needs wait behind the forwarded proposals.
#[test]
pub(crate) fn a_burst_on_the_only_follower_keeps_the_leader() {
    let mut cluster = Cluster::<Proposals>::start(Scenario::lan(20.0, 10_000));
    let other_follower = NodeId((cluster.clients[0].0 + 1) % 3);
    cluster.lab.crash(other_follower);
    burst(&mut cluster, 256);
    cluster.run(3 * SECOND);

    assert_eq!(cluster.failures(), 0);
    assert_eq!(cluster.workload.elections, 1);
}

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

#[test]
pub(crate) fn earlier_trouble_does_not_delay_the_retransmission_of_a_forwarded_write() {
    let latency = repair::latency_with_one_loss_after_trouble::<Proposals>();
    assert!(latency < 160 * MILLI, "{latency:?}");
}

#[test]
pub(crate) fn frequent_losses_are_repaired_together() {
    let latency = repair::latency_with_frequent_loss::<Proposals>();
    assert!(latency < 350 * MILLI, "{latency:?}");
}

#[test]
pub(crate) fn a_snapshot_crosses_a_slow_link_about_once() {
    let lan = Scenario::lan(10.0, 50_000);
    assert_snapshot_arrives::<Proposals>([lan], 1.15);
    assert_snapshot_arrives::<Proposals>([Scenario { transport: Transport::Streams, ..lan }], 1.5);
}
