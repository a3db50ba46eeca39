//! The work of the clients, and how it is measured.

use core::time::Duration;
use std::{net::SocketAddr, time::Instant};

use serde::Serialize;
use tokio::task::JoinSet;

use crate::{Problem, client::Client, engine::Cluster, process::CpuTime};

/// The request that a client repeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Workload {
    Put,
    Get,
    /// A pipeline of puts.
    Puts,
    /// A pipeline in which puts and gets alternate.
    PutsAndGets,
}

pub(crate) const WORKLOADS: [Workload; 4] =
    [Workload::Put, Workload::Get, Workload::Puts, Workload::PutsAndGets];

/// The number of commands in a pipeline.
const PIPELINE: usize = 100;
/// How many keys there are.
const KEYS: usize = 10_000;
pub(crate) const VALUE: &[u8] = &[b'v'; 100];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Load {
    pub(crate) work: Workload,
    pub(crate) clients: u16,
    #[serde(skip)]
    pub(crate) length: Duration,
}

/// The result of one turn.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Outcome {
    /// Commands per second.
    pub(crate) per_second: f64,
    /// The median latency in microseconds. A pipeline has the latency of its last reply.
    pub(crate) median_us: f64,
    /// The latency in microseconds that 99 % of the calls do not exceed.
    pub(crate) p99_us: f64,
    /// The CPU time of all servers per command in microseconds, in user mode.
    pub(crate) user_us: f64,
    /// The CPU time of all servers per command in microseconds, in the kernel.
    pub(crate) kernel_us: f64,
}

impl Workload {
    pub(crate) const fn commands(self) -> usize {
        match self {
            Self::Put | Self::Get => 1,
            Self::Puts | Self::PutsAndGets => PIPELINE,
        }
    }

    /// Whether the command at this position in the pipeline is a put.
    pub(crate) const fn is_put(self, position: usize) -> bool {
        match self {
            Self::Put | Self::Puts => true,
            Self::Get => false,
            Self::PutsAndGets => position.is_multiple_of(2),
        }
    }
}

pub(crate) fn key_name(key: usize) -> String {
    format!("key-{:06}", key % KEYS)
}

/// Creates all keys.
pub(crate) async fn fill(cluster: &mut Cluster) -> Result<(), Problem> {
    const CLIENTS: usize = 100;
    let leader = cluster.leader().await?;
    let mut running = JoinSet::new();
    for first in 0..CLIENTS {
        let mut client = Client::connect(cluster.engine, leader).await?;
        running.spawn(async move {
            for key in (first..KEYS).step_by(CLIENTS) {
                client.call(Workload::Put, key).await?;
            }
            Ok::<_, Problem>(())
        });
    }
    while let Some(result) = running.join_next().await {
        result??;
    }
    Ok(())
}

/// How long an engine can work after its turn. That work counts as its CPU time, and must not slow down the next
/// engine. etcd commits to its database file every 100 ms.
const DEFERRED_WORK: Duration = Duration::from_millis(250);

/// Connects the clients to the servers in rotation, and lets them work for the length of a turn.
pub(crate) async fn run(cluster: &Cluster, servers: &[SocketAddr], load: Load) -> Result<Outcome, Problem> {
    let mut clients = Vec::new();
    for server in servers.iter().cycle().take(load.clients.into()) {
        clients.push(Client::connect(cluster.engine, *server).await?);
    }

    let start = Instant::now();
    let cpu = cluster.cpu_time()?;
    let mut running = JoinSet::new();
    for (position, client) in clients.into_iter().enumerate() {
        let first = position * (KEYS / usize::from(load.clients));
        running.spawn(repeat(client, load.work, first, start + load.length));
    }

    let mut latencies = Vec::new();
    while let Some(result) = running.join_next().await {
        latencies.extend(result??);
    }
    let elapsed = start.elapsed();

    tokio::time::sleep(DEFERRED_WORK).await;
    Ok(Outcome::new(latencies, load.work, elapsed, cluster.cpu_time()? - cpu))
}

/// Does the work until the end, with other keys each time, and returns the latencies.
async fn repeat(
    mut client: Client,
    work: Workload,
    first: usize,
    end: Instant,
) -> Result<Vec<Duration>, Problem> {
    let mut latencies = Vec::new();
    let mut key = first;
    let mut now = Instant::now();
    while now < end {
        client.call(work, key).await?;
        let answered = Instant::now();
        latencies.push(answered - now);
        key += work.commands();
        now = answered;
    }
    Ok(latencies)
}

impl Outcome {
    #[expect(clippy::cast_precision_loss, reason = "figures for a table")]
    pub(crate) fn new(mut latencies: Vec<Duration>, work: Workload, length: Duration, cpu: CpuTime) -> Self {
        latencies.sort_unstable();
        let percentile = |percent: usize| {
            let position = latencies.len() * percent / 100;
            latencies.get(position).copied().unwrap_or_default().as_secs_f64() * 1e6
        };

        let commands = (latencies.len() * work.commands()) as f64;
        Self {
            per_second: commands / length.as_secs_f64(),
            median_us: percentile(50),
            p99_us: percentile(99),
            user_us: cpu.user.as_secs_f64() * 1e6 / commands,
            kernel_us: cpu.kernel.as_secs_f64() * 1e6 / commands,
        }
    }
}
