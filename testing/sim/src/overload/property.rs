//! One run of the property, and what it measures.

use std::{fmt, ops::Range, time::Duration};

use quorate_machine::Chance;

use super::{Call, Cluster, IDS, Scenario, Transport, Trigger, Workload};
use crate::depth;

const SECOND: Duration = Duration::from_secs(1);
/// For how many seconds the load goes on after the trigger.
const RECOVERY_SECONDS_MAX: usize = 25;
/// The same in the quick tier. It must exceed each limit on the recovery.
const QUICK_RECOVERY_SECONDS_MAX: usize = Limits::BASIC.recovery + 1;
/// How many numbers of callers are tried to measure the capacity. Each is twice the one before.
const CAPACITY_ROUNDS: usize = 6;
/// This many consecutive seeds cover all pairs of clients and trigger.
const SEEDS_PER_CYCLE: usize = 12;
/// A second is bad if more than this percentage of its calls fail or are slow.
const SLOW_PERCENT_MAX: usize = 5;

/// What a protocol must achieve. See [`Outcome`] for the meaning of each figure.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The longest recovery from a burst, a stall or an outage, in seconds. An ideal queue needs 4.
    pub recovery: usize,
    /// The longest recovery from an overload, in seconds. A queue that rejects nothing needs 8.
    pub recovery_after_overload: usize,
    /// The lowest goodput.
    pub goodput: f64,
    /// The highest cost.
    pub cost: f64,
}

impl Limits {
    /// What every protocol must achieve.
    pub const BASIC: Self = Self { recovery: 12, recovery_after_overload: 12, goodput: 0.5, cost: 3.0 };
}

/// What a run has measured.
#[derive(Clone, Copy, Debug)]
pub struct Outcome {
    /// The capacity on ordered links, as a share of one link's rate.
    pub capacity: f64,
    /// Seconds from the trigger's end until the end of the last bad second. If the cluster never recovers, that
    /// is 25, or 13 in the quick tier. A second is bad if over 5 % of its calls fail or are slow, or a node lags
    /// by more than a second.
    pub recovery: usize,
    /// Successful writes in the last 4 s of an overload, as a share of the capacity.
    pub goodput: Option<f64>,
    /// See [`Cluster::cost`].
    pub cost: f64,
}

impl Outcome {
    /// Whether the property holds.
    pub fn is_within(&self, limits: Limits) -> bool {
        if self.cost > limits.cost {
            return false;
        }
        match self.goodput {
            Some(goodput) => goodput >= limits.goodput && self.recovery <= limits.recovery_after_overload,
            None => self.recovery <= limits.recovery,
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "capacity {:.2}, recovery {} s, cost {:.2}", self.capacity, self.recovery, self.cost)?;
        if let Some(goodput) = self.goodput {
            write!(f, ", goodput {goodput:.2}")?;
        }
        Ok(())
    }
}

/// Runs one scenario.
pub fn run<W: Workload>(scenario: Scenario) -> Outcome {
    // A protocol that the transport slows down must not get a lighter load.
    let capacity = capacity::<W>(Scenario { transport: Transport::Ordered, ..scenario });

    let mut cluster = Cluster::<W>::start(scenario);
    cluster.offer(capacity / 2.0, 2 * SECOND);
    let goodput = disturb(&mut cluster, scenario, capacity);
    let recovery = recovery(&mut cluster, capacity / 2.0);

    Outcome { capacity: capacity / scenario.link_capacity(), recovery, goodput, cost: cluster.cost() }
}

/// The best rate of writes that some number of waiting callers reaches, up to the rate of one link.
fn capacity<W: Workload>(scenario: Scenario) -> f64 {
    let mut cluster = Cluster::<W>::start(scenario);
    // Start with a quarter of the callers that would keep a link busy.
    let in_flight = scenario.link_capacity() * (scenario.round_trip + scenario.sync).as_secs_f64();
    let mut callers = (in_flight / 4.0).ceil() as usize;

    let mut best = 1.0_f64;
    for _ in 0..CAPACITY_ROUNDS {
        cluster.call(callers.min(W::CALLERS_MAX), SECOND / 2 + W::LATENCY_MAX);
        best = best.max(cluster.goodput(W::LATENCY_MAX));
        if best > 0.95 * scenario.link_capacity() {
            break;
        }
        callers *= 2;
    }

    best.min(scenario.link_capacity())
}

/// Applies the scenario's trigger. If that is an overload, returns the goodput as a share of the capacity.
fn disturb<W: Workload>(cluster: &mut Cluster<W>, scenario: Scenario, capacity: f64) -> Option<f64> {
    // Each cycle of seeds disturbs another node.
    let victim = scenario.seed as usize / SEEDS_PER_CYCLE;
    match scenario.trigger {
        Trigger::Burst => cluster.offer(capacity * 100.0, SECOND / 100),
        Trigger::Stall => {
            cluster.stall(IDS[victim % IDS.len()], 3 * SECOND);
            cluster.offer(capacity / 2.0, 3 * SECOND);
        }
        Trigger::Outage => {
            let others: Vec<_> = IDS.into_iter().filter(|id| *id != cluster.clients[0]).collect();
            let id = others[victim % others.len()];
            cluster.lab.crash(id);
            cluster.offer(capacity / 2.0, 5 * SECOND);
            cluster.start_node(id);
        }
        Trigger::Overload(seconds) => {
            cluster.offer(capacity * 2.0, seconds * SECOND);
            return Some(cluster.goodput(4 * SECOND) / capacity);
        }
    }

    None
}

/// One second after the trigger.
struct Second {
    /// The positions of its calls in [`Cluster::calls`].
    calls: Range<usize>,
    /// Whether some node ended the second behind where the most advanced node began it.
    has_lagging_node: bool,
}

/// Offers `load` writes per second, and returns [`Outcome::recovery`].
fn recovery<W: Workload>(cluster: &mut Cluster<W>, load: f64) -> usize {
    let seconds_max = if depth::is_full() { RECOVERY_SECONDS_MAX } else { QUICK_RECOVERY_SECONDS_MAX };
    let mut seconds = Vec::new();
    for _ in 0..seconds_max {
        let first = cluster.calls.len();
        let best_progress = cluster.progress().max();
        cluster.offer(load, SECOND);

        let has_lagging_node = cluster.progress().min() < best_progress;
        seconds.push(Second { calls: first..cluster.calls.len(), has_lagging_node });
    }
    cluster.offer(load, W::LATENCY_MAX);

    let last_bad = seconds.into_iter().rposition(|second| {
        second.has_lagging_node || are_slow(&cluster.calls[second.calls], W::LATENCY_MAX)
    });
    last_bad.map_or(0, |second| second + 1)
}

fn are_slow(calls: &[Call], latency_max: Duration) -> bool {
    let slow = calls.iter().filter(|call| call.latency().is_none_or(|latency| latency > latency_max));
    100 * slow.count() > SLOW_PERCENT_MAX * calls.len()
}

/// The mean latency of 400 small writes per seed while 5 % of all messages are lost. A failure counts as 6 s.
///
/// A protocol could satisfy the overload property by never retransmitting. This figure would reveal that.
pub fn mean_latency_with_loss<W: Workload>(seeds: Range<u64>, per_second: f64) -> Duration {
    const DRAIN_TIME: Duration = Duration::from_secs(6);

    let mut latencies = Vec::new();
    for seed in seeds {
        let mut scenario = Scenario::draw::<W>(seed);
        scenario.payload /= 50;

        let mut cluster = Cluster::<W>::start(scenario);
        cluster.loss = Chance::ppm(50_000);
        cluster.offer(per_second, SECOND.mul_f64(400.0 / per_second));
        cluster.run(DRAIN_TIME);

        let writes = cluster.calls.iter().filter(|call| call.is_write);
        latencies.extend(writes.map(|call| call.latency().unwrap_or(DRAIN_TIME)));
    }
    latencies.iter().sum::<Duration>() / latencies.len() as u32
}
