//! Scenarios in which a protocol must retransmit a lost message, or must not treat reordering as loss.

use std::time::Duration;

use quorate_machine::Chance;

use super::{Call, Clients, Cluster, IDS, Scenario, Transport, Workload};

const MILLI: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

/// A cluster whose clients write 100 kB at a time on the leader. A link carries 125 such writes per second.
fn start_cluster<W: Workload>(transport: Transport) -> Cluster<W> {
    let lan = Scenario::lan(100.0, 100_000);
    Cluster::start(Scenario { transport, jitter: 5 * MILLI, clients: Clients::OnLeader, ..lan })
}

/// Submits 80 writes (8 MB) concurrently, and then 50 per second, which use 40 % of a link's bandwidth.
/// Asserts that all writes succeed, and returns the [`Cluster::cost`].
#[track_caller]
fn run_burst<W: Workload>(mut cluster: Cluster<W>) -> f64 {
    for _ in 0..80 {
        cluster.submit();
    }
    cluster.offer(50.0, 3 * SECOND);
    cluster.run(2 * SECOND);

    assert_eq!(cluster.failures(), 0);
    assert_eq!(cluster.progress().min(), cluster.progress().max(), "a node lags");
    cluster.cost()
}

/// The cost of a burst on this transport. Asserts that all calls succeed.
#[track_caller]
pub fn cost_of_burst<W: Workload>(transport: Transport) -> f64 {
    run_burst(start_cluster::<W>(transport))
}

/// The cost of a burst on ordered links that lose its first payload. Asserts that all calls succeed.
#[track_caller]
pub fn cost_of_burst_with_one_loss<W: Workload>() -> f64 {
    let mut cluster = start_cluster::<W>(Transport::Ordered);
    cluster.loses_next_payload = true;
    run_burst(cluster)
}

/// The latency of a write on the leader whose payload is lost once, while only one follower is up.
pub fn latency_with_one_loss<W: Workload>() -> Duration {
    let mut cluster = start_cluster::<W>(Transport::Ordered);
    cluster.lab.crash(IDS[(cluster.leader() + 1) % IDS.len()]);
    cluster.loses_next_payload = true;
    cluster.submit();
    cluster.run(3 * SECOND);
    cluster.calls[0].latency().unwrap_or(Duration::MAX)
}

/// How long a small write on a follower takes if it is lost once. A minute earlier, one write of that
/// follower was delayed, and the next one never arrived. Neither may still inflate the retransmission
/// timeout.
pub fn latency_with_one_loss_after_trouble<W: Workload>() -> Duration {
    let mut cluster = Cluster::<W>::start(Scenario::lan(100.0, 1_000));
    let follower = cluster.clients[0];
    cluster.stall(follower, 240 * MILLI);
    cluster.submit();
    cluster.run(SECOND);

    // Every transmission of this write is lost.
    cluster.submit();
    let end = cluster.lab.now() + 4 * SECOND;
    while cluster.lab.now() < end {
        cluster.loses_next_payload = true;
        cluster.run(MILLI);
    }
    cluster.run(60 * SECOND);

    // `loses_next_payload` is still set, so the first transmission of this write is lost.
    cluster.forget_calls();
    cluster.submit();
    cluster.run(3 * SECOND);
    assert!(!cluster.loses_next_payload, "the write was not lost");
    cluster.calls[0].latency().unwrap_or(Duration::MAX)
}

/// The 99th percentile of the write latency, at 1,000 writes of 10 kB per second, with a round trip of 80 ms
/// and 5 % message loss. Each follower's log gets several gaps per round trip.
pub fn latency_with_frequent_loss<W: Workload>() -> Duration {
    let lan = Scenario::lan(1_000.0, 10_000);
    let mut cluster =
        Cluster::<W>::start(Scenario { round_trip: 80 * MILLI, clients: Clients::OnLeader, ..lan });
    cluster.loss = Chance::ppm(50_000);
    cluster.offer(1_000.0, 3 * SECOND);
    cluster.run(3 * SECOND);

    let writes = cluster.calls.iter().filter(|call| call.is_write);
    let mut latencies: Vec<_> =
        writes.map(Call::latency).map(|latency| latency.unwrap_or(Duration::MAX)).collect();
    latencies.sort();
    latencies[latencies.len() * 99 / 100]
}

/// How long a follower takes to catch up after it was down for `duration` and has missed 8 MB. A round trip
/// takes 150 ms, and a link transmits 8 MB in 64 ms.
pub fn catch_up_after_outage<W: Workload>(duration: Duration) -> Duration {
    let lan = Scenario::lan(1_000.0, 50_000);
    let scenario = Scenario { round_trip: 150 * MILLI, clients: Clients::OnLeader, ..lan };
    let mut cluster = Cluster::<W>::start(scenario);
    let follower = IDS[(cluster.leader() + 1) % IDS.len()];
    cluster.lab.crash(follower);

    // 160 writes of 50 kB are 8 MB.
    cluster.offer(160.0 / duration.as_secs_f64(), duration);

    cluster.start_node(follower);
    let start = cluster.lab.now();
    while cluster.progress().min() < cluster.progress().max() && cluster.lab.now() < start + 10 * SECOND {
        cluster.run(MILLI);
    }
    cluster.lab.now().since(start)
}
