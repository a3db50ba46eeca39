//! Bursts and overload on links of finite rate, with the default settings.

use std::time::Duration;

use bytes::Bytes;
use quorate_machine::{Lab, NodeId, Tag};
use quorate_raft::{Body, Command, Config, Event, Message, RaftNode, Role, Voters};
use quorate_sim::depth;
use quorate_sim::overload::{
    Call, Clients, Cluster, Ended, IDS, Scenario, Snapshots, Workload, mean_latency_with_loss,
};
use quorate_subjects::raft::started_lab;

use crate::{
    links::burst,
    node::{A, MILLI, SECOND, cluster, node},
};

#[derive(Default)]
pub(crate) struct Proposals {
    pub(crate) elections: usize,
    is_created: bool,
}

impl Workload for Proposals {
    type Node = RaftNode;

    fn start(&mut self, lab: &mut Lab<RaftNode>, id: NodeId) {
        let voters = Voters::majority(IDS).expect("three voters");
        lab.start(id, Config::new(id, voters).into()).expect("the defaults are valid");
        if !self.is_created {
            self.is_created = true;
            lab.submit(id, Command::NewCluster);
        }
    }

    fn write(&mut self, lab: &mut Lab<RaftNode>, id: NodeId, _: usize, payload: Bytes) -> Option<Tag> {
        Some(lab.submit(id, Command::Propose(payload)))
    }

    fn read(&mut self, lab: &mut Lab<RaftNode>, id: NodeId, _: usize) -> Option<Tag> {
        Some(lab.submit(id, Command::Read))
    }

    fn on_event(&mut self, lab: &mut Lab<RaftNode>, id: NodeId, event: Event, ended: &mut Ended) {
        if let Event::SnapshotNeeded { upto } = event {
            lab.submit(id, Command::Compact { upto, state: "state".into() });
        }
        if let Event::Role { role: Role::Leader, .. } = event {
            self.elections += 1;
        }
        if let Some(tag) = event.tag() {
            ended.push((tag, matches!(event, Event::Proposed { .. } | Event::Readable { .. })));
        }
    }

    fn is_leader(node: &RaftNode) -> bool {
        node.status().role == Role::Leader
    }

    fn progress(node: &RaftNode) -> u64 {
        node.status().committed.0
    }
}

impl Snapshots for Proposals {
    fn compact(lab: &mut Lab<RaftNode>, id: NodeId, chunks: Vec<Bytes>) {
        let upto = node(lab, id).status().delivered;
        lab.submit(id, Command::Compact { upto, state: chunks.concat().into() });
    }

    fn snapshot_bytes(message: &Message) -> usize {
        if let Body::Snapshot { bytes, .. } = &message.body { bytes.len() } else { 0 }
    }
}

#[test]
pub(crate) fn a_follower_forwards_a_burst_once() {
    let mut cluster = Cluster::<Proposals>::start(Scenario::lan(100.0, 100_000));
    burst(&mut cluster, 60);
    cluster.offer(50.0, 10 * SECOND);
    cluster.run(SECOND);

    assert_eq!(cluster.failures(), 0);
    assert!(cluster.cost() < 1.55, "{}", cluster.cost());
}

#[test]
pub(crate) fn reads_do_not_wait_behind_a_backlog_of_writes() {
    let scenario = Scenario { clients: Clients::OnLeader, ..Scenario::lan(20.0, 100_000) };
    let mut cluster = Cluster::<Proposals>::start(scenario);
    cluster.offer(40.0, 4 * SECOND);
    cluster.run(3 * SECOND);

    let last_read = cluster.calls.iter().rfind(|call| !call.is_write).expect("there are reads");
    assert!(last_read.latency().is_some_and(|latency| latency < SECOND), "{last_read:?}");
}

#[test]
pub(crate) fn an_overloaded_follower_forwards_only_proposals_that_can_succeed() {
    let mut cluster = Cluster::<Proposals>::start(Scenario::lan(50.0, 100_000));
    cluster.offer(125.0, 15 * SECOND);

    let goodput = cluster.goodput(4 * SECOND);
    assert!(goodput > 50.0, "{goodput} of 62 writes per second");
}

#[test]
pub(crate) fn a_follower_forwards_its_queue_after_all_batches_were_rejected() {
    let voters = Voters::majority(IDS).expect("three voters");
    let mut lab = started_lab(0, &IDS, |id| Config::new(id, voters.clone()).into());
    lab.run(2 * SECOND);

    let leader = lab.node(IDS[0]).and_then(|node| node.status().leader).expect("it was elected");
    lab.node_mut(leader).expect("it is up").reject_forwarded(true);
    let follower = NodeId((leader.0 + 1) % 3);
    let payload = Bytes::from(vec![7; 600_000]);
    for _ in 0..100 {
        lab.submit(follower, Command::Propose(payload.clone()));
    }
    lab.run(SECOND);

    let events = lab.take_events();
    let rejections = events.iter().filter(|(_, event)| matches!(event, Event::Rejected { .. }));
    assert_eq!(rejections.count(), 100);
}

#[test]
fn lost_messages_are_retransmitted_soon() {
    let mean = mean_latency_with_loss::<Proposals>(0..3, 100.0);
    assert!(mean < Duration::from_millis(20), "{mean:?}");
}

/// Prints and returns the median latency of writes of 100 bytes on the leader, at 1 Gbit/s.
#[allow(clippy::print_stdout, reason = "this is the output of a test")]
fn median_latency(round_trip: Duration, writes_per_second: f64) -> Duration {
    let scenario = Scenario { round_trip, clients: Clients::OnLeader, ..Scenario::lan(1_000.0, 100) };
    let mut cluster = Cluster::<Proposals>::start(scenario);
    let round_trips = if depth::is_full() { 50 } else { 3 };
    cluster.offer(writes_per_second, round_trips * round_trip);
    cluster.run(SECOND);
    assert_eq!(cluster.failures(), 0);

    let writes = cluster.calls.iter().filter(|call| call.is_write);
    let mut latencies: Vec<_> = writes.filter_map(Call::latency).collect();
    latencies.sort();
    let median = latencies[latencies.len() / 2];
    println!("round trip {round_trip:?}, {writes_per_second} writes/s: median {median:.2?}");
    median
}

/// A round trip and a sync take 81 ms, in which far more writes arrive than the window has messages.
#[test]
fn median_latency_over_distance_is_about_one_round_trip() {
    assert!(median_latency(80 * MILLI, 20_000.0) < 85 * MILLI);
}

/// A round trip and a sync take 3 ms.
#[test]
fn median_latency_in_a_local_network_is_about_one_round_trip() {
    for writes_per_second in [5_000.0, 20_000.0, 100_000.0] {
        assert!(median_latency(2 * MILLI, writes_per_second) < Duration::from_micros(3_300));
    }
}

/// No later write, acknowledgement or heartbeat has to prompt the leader.
#[test]
pub(crate) fn the_last_writes_of_a_burst_are_sent_after_their_pause() {
    let lan = Scenario::lan(1_000.0, 100);
    let scenario = Scenario { round_trip: 80 * MILLI, clients: Clients::OnLeader, ..lan };
    let mut cluster = Cluster::<Proposals>::start(scenario);
    for _ in 0..5 {
        cluster.offer(20_000.0, 10 * MILLI);
        cluster.run(86 * MILLI);
        assert_eq!(cluster.failures(), 0);
    }
}

/// Two of these writes do not fit into one append, and 50 are in flight.
#[test]
pub(crate) fn full_appends_are_not_paced() {
    let mut lab = cluster(|builder| builder.max_message_bytes(1_000));
    lab.delay(|_, _, _| 25 * MILLI);
    for _ in 0..500 {
        lab.submit(A, Command::Propose(vec![7; 600].into()));
        lab.run(MILLI);
    }

    let outstanding = node(&lab, A).status().outstanding;
    assert!(outstanding < 55, "{outstanding}");
}
