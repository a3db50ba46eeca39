//! Stores on links of finite rate.
#![allow(clippy::cast_precision_loss, reason = "counts of bytes are far below 2^52")]

use core::time::Duration;

use bytes::Bytes;
use quorate_machine::{Lab, NodeId, Tag};
use quorate_replication::{
    Seen,
    store::{Command, Config, Copies, Event, Store},
};
use quorate_sim::overload::{Clients, Cluster, Ended, IDS, Scenario, Workload};

/// Majority writes of new keys, and majority reads of the key that was written last.
#[derive(Debug, Default)]
pub(crate) struct QuorumsOf<const NODES: usize>;

pub(crate) type Quorums = QuorumsOf<3>;

impl<const NODES: usize> Workload for QuorumsOf<NODES> {
    type Node = Store;

    const NODES: usize = NODES;

    fn start(&mut self, lab: &mut Lab<Store>, id: NodeId) {
        let defaults = Config::new(id, Cluster::<Self>::ids());
        let config = Config { bytes_max: usize::MAX, value_bytes_max: 2 << 20, ..defaults };
        lab.start(id, config).expect("the settings are valid");
    }

    fn write(&mut self, lab: &mut Lab<Store>, id: NodeId, nth: usize, payload: Bytes) -> Option<Tag> {
        let key = nth.to_string().into();
        let put = Command::Put { key, value: Some(payload), copies: Copies::Majority, seen: Seen::default() };
        Some(lab.submit(id, put))
    }

    fn read(&mut self, lab: &mut Lab<Store>, id: NodeId, nth: usize) -> Option<Tag> {
        let key = nth.saturating_sub(1).to_string().into();
        Some(lab.submit(id, Command::Get { key, copies: Copies::Majority, seen: Seen::default() }))
    }

    fn on_event(&mut self, _: &mut Lab<Store>, _: NodeId, event: Event, ended: &mut Ended) {
        if let Some(tag) = event.tag() {
            ended.push((tag, matches!(event, Event::Stored { .. } | Event::Got { .. })));
        }
    }

    fn progress(node: &Store) -> u64 {
        node.status().keys as u64
    }
}

/// The size of a value in [`wan`].
pub(crate) const VALUE_BYTES: usize = 50_000;

/// The node that is down in [`after_outage`].
pub(crate) const LATE: NodeId = IDS[2];

/// Links of this rate and round-trip time, with clients on the first node.
pub(crate) const fn wan(mbit: f64, round_trip_ms: u64) -> Scenario {
    let round_trip = Duration::from_millis(round_trip_ms);
    Scenario { round_trip, clients: Clients::OnLeader, ..Scenario::lan(mbit, VALUE_BYTES) }
}

/// A cluster in which [`LATE`] has missed this much, and has just restarted.
pub(crate) fn after_outage(scenario: Scenario, megabytes: usize) -> Cluster<Quorums> {
    let mut cluster = Cluster::start(scenario);
    cluster.lab.crash(LATE);
    for _ in 0..megabytes * 1_000_000 / scenario.payload {
        cluster.submit();
        cluster.run(4 * scenario.time_for(scenario.payload));
    }
    cluster.run(Duration::from_secs(1));

    cluster.bytes_sent = 0;
    cluster.start_node(LATE);
    cluster
}

/// How long it takes until all nodes have the same number of keys; `None` if that is over `limit`. With
/// `has_reads`, [`LATE`] gets 200 reads per second.
pub(crate) fn catch_up(cluster: &mut Cluster<Quorums>, has_reads: bool, limit: Duration) -> Option<Duration> {
    let start = cluster.lab.now();
    while cluster.progress().min() < cluster.progress().max() {
        if cluster.lab.now().since(start) > limit {
            return None;
        }
        if has_reads {
            cluster.workload.read(&mut cluster.lab, LATE, 0);
        }
        cluster.run(Duration::from_millis(5));
    }
    Some(cluster.lab.now().since(start))
}

/// The bytes that all nodes send per byte written, with 1,000 writes of 1 kB and 1,000 reads per second on all
/// nodes in turn. The links have 1 Gbit/s and a round trip of 80 ms.
pub(crate) fn traffic_with_reads(writes: usize) -> f64 {
    let scenario = Scenario { payload: 1_000, ..wan(1_000.0, 80) };
    let payload = Bytes::from(vec![7; scenario.payload]);
    let mut cluster = Cluster::<Quorums>::start(scenario);
    for nth in 0..writes {
        let id = IDS[nth % IDS.len()];
        cluster.workload.write(&mut cluster.lab, id, nth, payload.clone());
        cluster.workload.read(&mut cluster.lab, id, nth);
        cluster.run(Duration::from_millis(1));
    }
    cluster.run(4 * scenario.round_trip);
    cluster.bytes_sent as f64 / (writes * scenario.payload) as f64
}
