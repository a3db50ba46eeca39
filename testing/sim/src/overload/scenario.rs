//! The conditions of one run.

use std::{fmt, time::Duration};

use quorate_machine::{Chance, Rng};

use super::Workload;

/// Payloads are so large that a link carries at most this many per second. This bounds the cost of a run.
const WRITES_PER_SECOND_MAX: f64 = 500.0;
/// A link carries at least this many payloads per second, so that one takes at most a heartbeat interval.
const WRITES_PER_SECOND_MIN: f64 = 20.0;
const BYTES_PER_MBIT: f64 = 125e3;

/// Where the clients are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clients {
    /// On the first leader.
    OnLeader,
    /// On one of its followers.
    OnFollower,
    /// On all nodes in turn.
    OnAll,
}

/// How a link carries messages. A message is lost as a whole, and there is no congestion control.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// One queue, like a TCP connection.
    Ordered,
    /// Each message takes a random time of up to [`Scenario::jitter`] longer, so others can overtake it.
    Jitter,
    /// One stream for each message. They share the rate equally, so small messages overtake large ones.
    Streams,
    /// Like `Jitter`, but [`Scenario::loss`] of the messages are lost, and 1 % arrive twice.
    Lossy,
}

/// What disturbs the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trigger {
    /// The work of one second arrives within 10 ms.
    Burst,
    /// The links of one node stall for 3 s.
    Stall,
    /// One node is down for 5 s.
    Outage,
    /// Twice the capacity is offered for this many seconds.
    Overload(u32),
}

/// The conditions of one run.
#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    /// Seeds the nodes and the arrivals, and selects the node that stalls or is down.
    pub seed: u64,
    /// The rate of each link in each direction, in Mbit/s.
    pub mbit: f64,
    /// The round-trip time of an idle link.
    pub round_trip: Duration,
    /// How long a disk takes to sync.
    pub sync: Duration,
    /// The size of a write, in bytes.
    pub payload: usize,
    /// Where the clients are.
    pub clients: Clients,
    /// What disturbs the cluster.
    pub trigger: Trigger,
    /// How the links carry messages.
    pub transport: Transport,
    /// The longest further delay of a message, on the transports that have one.
    pub jitter: Duration,
    /// The share of messages that [`Transport::Lossy`] loses.
    pub loss: Chance,
}

impl Scenario {
    /// Twelve consecutive seeds cover all pairs of clients and trigger. The numbers are log-uniform, and the
    /// links are ordered.
    pub fn draw<W: Workload>(seed: u64) -> Self {
        const TRIGGERS: [Trigger; 4] =
            [Trigger::Burst, Trigger::Stall, Trigger::Outage, Trigger::Overload(5)];

        let mut rng = Rng::new(seed);
        let mut log_uniform = |low: f64, high: f64| low * (high / low).powf(rng.below(1_001) as f64 / 1e3);
        let mbit = log_uniform(10.0, W::MBIT_MAX);
        // The size of a payload of which the link carries this many per second.
        let payload_at = |writes: f64| (mbit * BYTES_PER_MBIT / writes).min(W::PAYLOAD_MAX);

        Self {
            seed,
            mbit,
            round_trip: Duration::from_secs_f64(log_uniform(0.001, 0.1)),
            sync: Duration::from_secs_f64(log_uniform(0.000_1, 0.02)),
            payload: log_uniform(payload_at(WRITES_PER_SECOND_MAX), payload_at(WRITES_PER_SECOND_MIN))
                as usize,
            clients: W::CLIENTS[seed as usize % W::CLIENTS.len()],
            trigger: TRIGGERS[seed as usize % TRIGGERS.len()],
            transport: Transport::Ordered,
            jitter: Duration::from_secs_f64(log_uniform(0.000_05, 0.005)),
            loss: Chance::ppm(log_uniform(10_000.0, 20_000.0) as u32),
        }
    }

    /// A burst on a follower in a local network, as the basis of a regression test.
    pub const fn lan(mbit: f64, payload: usize) -> Self {
        Self {
            seed: 0,
            mbit,
            round_trip: Duration::from_millis(2),
            sync: Duration::from_millis(1),
            payload,
            clients: Clients::OnFollower,
            trigger: Trigger::Burst,
            transport: Transport::Ordered,
            jitter: Duration::from_micros(100),
            loss: Chance::ppm(15_000),
        }
    }

    /// How long a link takes to transmit this much.
    pub fn time_for(&self, bytes: usize) -> Duration {
        Duration::from_secs_f64(bytes as f64 / (self.mbit * BYTES_PER_MBIT))
    }

    /// How many payloads per second one link carries.
    pub fn link_capacity(&self) -> f64 {
        self.mbit * BYTES_PER_MBIT / self.payload as f64
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, mbit, round_trip, sync, payload, clients, trigger, transport, jitter, .. } = self;
        write!(f, "seed {seed}, {mbit:.0} Mbit/s, round trip {round_trip:.0?}, sync {sync:.0?}, ")?;
        write!(f, "{payload} bytes, {clients:?}, {trigger:?}, {transport:?}")?;
        if matches!(transport, Transport::Jitter | Transport::Lossy) {
            write!(f, " by {jitter:.0?}")?;
        }
        Ok(())
    }
}
