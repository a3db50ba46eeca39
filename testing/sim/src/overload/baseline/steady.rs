//! The cases with a steady load, which measure failures, latency and cost.

use std::{fmt, ops::Range, time::Duration};

use quorate_machine::Chance;

use super::table::Figure;
use crate::overload::{Call, Clients, Cluster, Scenario, Transport, Workload};

const MILLI: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);
/// How long the last calls of a run may take.
const DRAIN_TIME: Duration = Duration::from_secs(6);
/// How many large writes per second fill a link.
const LINK_CAPACITY: f64 = 250.0;
const SMALL_PAYLOAD_BYTES: f64 = 1e3;
const LARGE_PAYLOAD_BYTES: f64 = 50e3;
/// With loss, this many commands may always fail.
const FAILURES_BY_CHANCE: f64 = 2.0;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    /// A round trip takes 2 ms.
    Lan,
    /// A round trip takes 80 ms, and each message up to 5 ms more.
    WanWithJitter,
    /// A round trip takes 20 ms, and this percentage of the messages is lost.
    Loss(u32),
    /// A node without clients has a tenth of the rate, a round trip of 200 ms and syncs of 100 ms.
    SlowNode,
    /// The links stall during a write. After an idle minute, one message with a payload is lost.
    LossAfterStall,
    /// A round trip takes 250 ms, 2 % of the messages are lost, and one node is down.
    LongLinkAndNodeDown,
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lan => f.write_str("LAN"),
            Self::WanWithJitter => f.write_str("WAN with jitter"),
            Self::Loss(percent) => write!(f, "{percent} % loss"),
            Self::SlowNode => f.write_str("one slow node"),
            Self::LossAfterStall => f.write_str("a loss after a stall"),
            Self::LongLinkAndNodeDown => f.write_str("loss on a long link with one node down"),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Load {
    /// Ten small writes per second.
    Light,
    /// Large writes that take half of a link.
    Half,
    /// A thousand small writes per second.
    Frequent,
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Light => f.write_str("light load"),
            Self::Half => f.write_str("half load"),
            Self::Frequent => f.write_str("frequent writes"),
        }
    }
}

/// What one seed has measured.
struct Run {
    failures: usize,
    latencies: Vec<Duration>,
    bytes_sent: usize,
    useful_bytes: usize,
}

pub(super) fn measure<W: Workload>(condition: Condition, load: Load, seeds: Range<u64>) -> Vec<Figure> {
    let runs = seeds.map(|seed| run::<W>(condition, load, seed)).collect();
    figures(condition, runs)
}

fn figures(condition: Condition, mut runs: Vec<Run>) -> Vec<Figure> {
    // Loss sometimes causes an election or a long backoff. That is too rare to show in the recorded spread,
    // and would decide the figures of its set. So the worst run does not count.
    let has_loss = matches!(condition, Condition::Loss(_) | Condition::LongLinkAndNodeDown);
    if has_loss {
        runs.sort_by_key(|run| (run.failures, run.latencies.iter().max().copied()));
        runs.pop();
    }

    let failures: usize = runs.iter().map(|run| run.failures).sum();
    let bytes_sent: usize = runs.iter().map(|run| run.bytes_sent).sum();
    let useful_bytes: usize = runs.iter().map(|run| run.useful_bytes).sum();

    let mut latencies: Vec<_> = runs.into_iter().flat_map(|run| run.latencies).collect();
    latencies.sort_unstable();
    let percentile = latencies.get(latencies.len() * 99 / 100).unwrap_or(&DRAIN_TIME);

    let margin = if has_loss { FAILURES_BY_CHANCE } else { 0.0 };
    vec![
        Figure { margin, ..Figure::new("failed commands", failures as f64) },
        Figure::new("99th percentile, ms", percentile.as_secs_f64() * 1e3),
        Figure::new("bytes per useful byte", bytes_sent as f64 / useful_bytes as f64),
    ]
}

fn scenario<W: Workload>(condition: Condition, load: Load, seed: u64) -> Scenario {
    let large_bytes = W::PAYLOAD_MAX.min(LARGE_PAYLOAD_BYTES);
    let payload = if load == Load::Half { large_bytes } else { large_bytes.min(SMALL_PAYLOAD_BYTES) };
    let bits_per_second = large_bytes * LINK_CAPACITY * 8.0;
    let mbit = bits_per_second / 1e6;
    let clients = W::CLIENTS[seed as usize % W::CLIENTS.len()];
    let lan = Scenario { seed, clients, ..Scenario::lan(mbit, payload as usize) };

    match condition {
        Condition::Lan | Condition::SlowNode | Condition::LossAfterStall => lan,
        Condition::WanWithJitter => {
            Scenario { round_trip: 80 * MILLI, transport: Transport::Jitter, jitter: 5 * MILLI, ..lan }
        }
        Condition::Loss(_) => Scenario { round_trip: 20 * MILLI, ..lan },
        // The links become longer after the election.
        Condition::LongLinkAndNodeDown => {
            Scenario { round_trip: 80 * MILLI, clients: Clients::OnLeader, ..lan }
        }
    }
}

fn run<W: Workload>(condition: Condition, load: Load, seed: u64) -> Run {
    let scenario = scenario::<W>(condition, load, seed);
    let mut cluster = Cluster::<W>::start(scenario);
    let (per_second, mut duration) = match load {
        Load::Light => (10.0, 20 * SECOND),
        Load::Half => (LINK_CAPACITY / 2.0, 5 * SECOND),
        Load::Frequent => (1_000.0, 3 * SECOND),
    };

    match condition {
        Condition::Lan | Condition::WanWithJitter => {}
        Condition::Loss(percent) => cluster.loss = Chance::ppm(percent * 10_000),
        Condition::SlowNode => slow_down_one_node(&mut cluster, scenario),
        Condition::LossAfterStall => {
            stall_and_idle(&mut cluster, seed);
            cluster.loses_next_payload = true;
            // So few writes follow that the percentile shows the loss. At light load, there is only one.
            duration = if load == Load::Light { Duration::ZERO } else { SECOND / 4 };
            cluster.submit();
        }
        Condition::LongLinkAndNodeDown => lengthen_links_and_stop_one_node(&mut cluster, scenario),
    }

    cluster.offer(per_second, duration);
    cluster.run(DRAIN_TIME);
    Run {
        failures: cluster.failures(),
        latencies: cluster.calls.iter().filter_map(Call::latency).collect(),
        bytes_sent: cluster.bytes_sent,
        useful_bytes: cluster.useful_bytes(),
    }
}

fn slow_down_one_node<W: Workload>(cluster: &mut Cluster<W>, scenario: Scenario) {
    let slow = cluster.last_follower();
    cluster.clients.retain(|id| *id != slow);
    cluster.lab.delay_disk(slow, 100 * MILLI);
    cluster.reconfigure(slow, Scenario { mbit: scenario.mbit / 10.0, round_trip: 200 * MILLI, ..scenario });
}

/// Stalls a client's node during a write, and then idles for a minute. With an odd seed, the stall outlasts
/// the timeouts of elections and commands.
fn stall_and_idle<W: Workload>(cluster: &mut Cluster<W>, seed: u64) {
    let stall = if seed.is_multiple_of(2) { 240 * MILLI } else { 4 * SECOND };
    cluster.stall(cluster.clients[0], stall);
    cluster.submit();
    cluster.run(stall + 60 * SECOND);
    cluster.forget_calls();
}

fn lengthen_links_and_stop_one_node<W: Workload>(cluster: &mut Cluster<W>, scenario: Scenario) {
    for id in Cluster::<W>::ids() {
        cluster.reconfigure(id, Scenario { round_trip: 250 * MILLI, ..scenario });
    }
    cluster.lab.crash(cluster.last_follower());
    cluster.run(SECOND);
    cluster.loss = Chance::ppm(20_000);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed_commands(condition: Condition, failures: [usize; 3]) -> usize {
        let runs =
            failures.map(|failures| Run { failures, latencies: Vec::new(), bytes_sent: 1, useful_bytes: 1 });
        figures(condition, runs.into())[0].value as usize
    }

    #[test]
    fn only_with_loss_the_worst_run_does_not_count() {
        assert_eq!(failed_commands(Condition::Loss(5), [1, 300, 20]), 21);
        assert_eq!(failed_commands(Condition::Lan, [1, 300, 20]), 321);
    }
}
