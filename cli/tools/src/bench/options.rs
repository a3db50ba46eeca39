//! The options of `quorate bench`.

use std::time::Duration;

use clap::Args;

use crate::{
    connection::{Access, DEFAULT_CLIENTS},
    units,
};

const EXAMPLES: &str = "\
Examples:
  quorate bench                                      64 clients write for ten seconds
  quorate bench --write-percent 0 --clients 8        eight clients read
  quorate bench --write-percent 0 --readonly         local reads, without a quorum round trip
  quorate bench --client 7001 --client 7002 --client 7003 --seconds 30
                                                     kill -9 a node: the longest gap is the outage

Each client sends a request, or several with --pipeline, and waits for the reply before the next. When its connection breaks or \
a reply is late, it continues with the next node. Only successful requests count for latencies.";

/// Measure throughput, latency and outages
#[derive(Clone, Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct Options {
    /// Client address of a node; if repeated, the load is spread over all of them
    #[arg(long = "client", value_name = "ADDRESS", value_parser = units::reachable, default_values = DEFAULT_CLIENTS)]
    pub clients: Vec<String>,
    /// Number of clients
    #[arg(
        long = "clients",
        value_name = "COUNT",
        default_value_t = 64,
        value_parser = clap::value_parser!(u64).range(1..=10_000)
    )]
    pub connections: u64,
    /// Duration in seconds
    #[arg(long, value_name = "COUNT", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub seconds: u64,
    /// Value size
    #[arg(long, value_name = "BYTES", default_value = "256", value_parser = units::bytes)]
    pub value_bytes: u64,
    /// Percentage of writes (SET); the other requests are reads (GET)
    #[arg(long, value_name = "PERCENT", default_value_t = 100, value_parser = clap::value_parser!(u64).range(0..=100))]
    pub write_percent: u64,
    /// Number of keys, from which requests choose at random
    #[arg(long, value_name = "COUNT", default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..))]
    pub keys: u64,
    /// Number of requests that a client pipelines
    #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    pub pipeline: u64,
    /// Send READONLY first, so that each node serves reads locally
    #[arg(long)]
    pub readonly: bool,
    /// Timeout for a reply, after which the client reconnects
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = units::duration)]
    pub timeout: Duration,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub access: Access,
}
