//! The log under bursts and overload on links of finite rate, with the default settings.

use std::time::Duration;

use bytes::Bytes;
use quorate_machine::{Lab, NodeId, Tag};
use quorate_paxos::{
    Voters,
    log::{Body, Command, Config, Event, Log, Message, Role},
};
use quorate_sim::overload::{
    Clients, Cluster, Ended, IDS, Scenario, Snapshots, Workload, mean_latency_with_loss,
};
use quorate_subjects::paxos::log::founded_image;

use crate::links::burst;

const SECOND: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct Proposals {
    pub(crate) elections: usize,
}

impl Workload for Proposals {
    type Node = Log;

    fn start(&mut self, lab: &mut Lab<Log>, id: NodeId) {
        let voters = Voters::majority(IDS).expect("three voters");
        if lab.disk(id).is_none_or(|disk| disk.identity.is_none()) {
            lab.replace_disk(id, founded_image(id, &IDS));
        }
        lab.start(id, Config::new(id, voters)).expect("the defaults are valid");
    }

    fn write(&mut self, lab: &mut Lab<Log>, id: NodeId, _: usize, payload: Bytes) -> Option<Tag> {
        Some(lab.submit(id, Command::Propose(payload)))
    }

    fn read(&mut self, lab: &mut Lab<Log>, id: NodeId, _: usize) -> Option<Tag> {
        Some(lab.submit(id, Command::Read))
    }

    fn on_event(&mut self, lab: &mut Lab<Log>, id: NodeId, event: Event, ended: &mut Ended) {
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

    fn is_leader(node: &Log) -> bool {
        node.status().role == Role::Leader
    }

    fn progress(node: &Log) -> u64 {
        node.status().delivered.0
    }
}

impl Snapshots for Proposals {
    fn compact(lab: &mut Lab<Log>, id: NodeId, parts: Vec<Bytes>) {
        let upto = lab.node(id).expect("it runs").status().delivered;
        lab.submit(id, Command::Compact { upto, state: parts.concat().into() });
    }

    fn snapshot_bytes(message: &Message) -> usize {
        if let Body::Part(chunk) = &message.body { chunk.bytes.len() } else { 0 }
    }
}

#[test]
pub(crate) fn a_follower_forwards_a_burst_once() {
    let mut cluster = Cluster::<Proposals>::start(Scenario::lan(20.0, 20_000));
    burst(&mut cluster, 200);
    cluster.offer(50.0, 10 * SECOND);
    cluster.run(SECOND);

    assert_eq!(cluster.failures(), 0);
    assert!(cluster.cost() < 1.65, "{}", cluster.cost());
}

#[test]
fn lost_messages_are_retransmitted_soon() {
    let mean = mean_latency_with_loss::<Proposals>(0..12, 100.0);
    assert!(mean < Duration::from_millis(66), "{mean:?}");
}

#[test]
fn forwarded_batches_grow_on_a_long_and_fast_link() {
    for (millis, payload, per_second) in [(130, 140_000, 30.0), (230, 10_000, 200.0)] {
        let round_trip = Duration::from_millis(millis);
        let mut cluster =
            Cluster::<Proposals>::start(Scenario { round_trip, ..Scenario::lan(1_000.0, payload) });
        cluster.offer(per_second, 10 * SECOND);
        cluster.run(3 * SECOND);

        assert_eq!(cluster.failures(), 0, "{round_trip:?}");
    }
}

/// Prints and returns the MB/s of 100 callers that write 100 kB each, at 1 Gbit/s and a round trip of 80 ms.
#[allow(clippy::print_stdout, reason = "this is the output of a test")]
fn throughput(clients: Clients) -> f64 {
    let round_trip = Duration::from_millis(80);
    let scenario = Scenario { round_trip, clients, ..Scenario::lan(1_000.0, 100_000) };
    let mut cluster = Cluster::<Proposals>::start(scenario);
    cluster.call(100, 4 * SECOND);

    let megabytes = cluster.goodput(2 * SECOND) / 10.0;
    println!("{clients:?}: {megabytes:.1} MB/s");
    megabytes
}

/// The repository's `testing/bench/docs/overload.md` states these rates.
#[test]
fn throughput_over_distance_is_one_batch_per_round_trip_on_a_follower() {
    assert!(throughput(Clients::OnFollower) > 10.0);
    assert!(throughput(Clients::OnLeader) > 55.0);
}
