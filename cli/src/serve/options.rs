//! The options of `quorate serve`, and the node configuration that they give.

use std::{collections::BTreeMap, net::SocketAddr, path::PathBuf, time::Duration};

use clap::Args;
use quorate_host::{Address, Identity};
use quorate_kv::{Network, NodeConfig};
use quorate_machine::NodeId;

use super::network::NetworkOptions;
use crate::{problem::Problem, units};

const EXAMPLES: &str = "\
A cluster of three, each line in its own terminal. The last one is only for the first start:
  quorate serve --id 1 --data n1 --client 7001 --peer 1=7101 --peer 2=7102 --peer 3=7103
  quorate serve --id 2 --data n2 --client 7002 --peer 1=7101 --peer 2=7102 --peer 3=7103
  quorate serve --id 3 --data n3 --client 7003 --peer 1=7101 --peer 2=7102 --peer 3=7103
  quorate init --client 7001

A node with an empty data directory waits, and logs what to do. It never creates a cluster or takes the place of a \
lost directory by itself.

The node prints `ready …` when clients can connect, and `role …` when its role changes. After Ctrl-C, \
SIGTERM or SIGHUP it transfers leadership, answers pending requests, syncs, and exits with code 0. An \
address is HOST:PORT or PORT. Sizes are in bytes, or look like 64K or 1.5G. Durations look like \
250ms, 1.5s or 1m30s.

On three hosts, after `quorate certificate 1=10.0.0.1 2=10.0.0.2 3=10.0.0.3`; this is the first of them:
  quorate serve --id 1 --data n1 --client 10.0.0.1:7001 \\
    --peer 1=10.0.0.1:7101 --peer 2=10.0.0.2:7101 --peer 3=10.0.0.3:7101 \\
    --certificates node-1 --client-certificates node-1 --client-password-file password

A fourth node for the first cluster. The second command adds it, and waits until it has caught up:
  quorate serve --id 4 --data n4 --client 7004 --peer 4=7104 --peer 1=7101 --peer 2=7102 --peer 3=7103 --join
  quorate member add 4 7104";

pub(crate) const DEFAULT_CLUSTER_ID: &str = "quorate";

/// Run one node in this process
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Options {
    /// Node id
    #[arg(long, value_name = "ID")]
    pub(crate) id: u64,
    /// Data directory; created if missing
    #[arg(long, value_name = "DIR")]
    pub(crate) data: PathBuf,
    /// Address to listen on for clients
    #[arg(long, value_name = "ADDRESS", value_parser = units::listen_address)]
    pub(crate) client: SocketAddr,
    /// Id and peer address of a node; repeat it for each node, including this one. Only `quorate member` can
    /// change the set of ids
    #[arg(long = "peer", value_name = "ID=ADDRESS", value_parser = units::id_and_address, required = true)]
    pub(crate) peers: Vec<(u64, String)>,
    /// Join the running cluster that --peer names, instead of being an initial member; then run
    /// `quorate member add` or `replace`
    #[arg(long)]
    pub(crate) join: bool,
    /// Fill the empty data directory from this dump, or - for standard input. Only for the first start of a new cluster, on
    /// each of its nodes, and instead of `quorate init`
    #[arg(long, value_name = "FILE", conflicts_with = "join")]
    pub(crate) restore: Option<PathBuf>,
    /// Address for Prometheus metrics (/metrics) and health checks (/ready, /health)
    #[arg(long, value_name = "ADDRESS", value_parser = units::listen_address)]
    pub(crate) metrics: Option<SocketAddr>,
    /// Cluster name; nodes of other clusters are rejected
    #[arg(long, value_name = "NAME", default_value = DEFAULT_CLUSTER_ID)]
    pub(crate) cluster_id: String,
    /// Log level on standard error: error, warn, info, debug, or per crate, like `warn,quorate_host=debug`
    #[arg(long, value_name = "FILTER", default_value = "warn")]
    pub(crate) log: String,
    /// Stop when standard input ends, so that the node does not outlive the program that started it
    #[arg(long)]
    pub(crate) until_stdin_closes: bool,
    #[command(flatten)]
    pub(super) network: NetworkOptions,
    #[command(flatten)]
    limits: LimitOptions,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "Limits")]
struct LimitOptions {
    /// Maximum number of clients; fewer if the hard limit on open files is lower
    #[arg(long, value_name = "COUNT", default_value_t = 10_000)]
    connections_max: usize,
    /// Maximum size of a command; incomplete and pending commands of all clients together may use 256 times
    /// this
    #[arg(long, value_name = "BYTES", default_value = "1000000", value_parser = units::bytes)]
    command_bytes_max: u64,
    /// Maximum size of a write-ahead log record or a peer message; must exceed --command-bytes-max
    #[arg(long, value_name = "BYTES", default_value = "4M", value_parser = units::bytes)]
    record_bytes_max: u64,
    /// Maximum size of a frame from a peer; at least --record-bytes-max
    #[arg(long, value_name = "BYTES", default_value = "8M", value_parser = units::bytes)]
    frame_bytes_max: u64,
    /// Memory limit for keys and values; writes that need more are rejected
    #[arg(long, value_name = "BYTES", default_value = "4G", value_parser = units::bytes)]
    memory_bytes_max: u64,
    /// Maximum size of the Raft log in memory; at least twice --snapshot-log-bytes-min
    #[arg(long, value_name = "BYTES", default_value = "256M", value_parser = units::bytes)]
    log_bytes_max: u64,
    /// Size of the Raft log that triggers a snapshot and log compaction; a larger store uses its own size
    #[arg(long, value_name = "BYTES", default_value = "8M", value_parser = units::bytes)]
    snapshot_log_bytes_min: u64,
    /// Size of the write-ahead log (WAL) that triggers a checkpoint
    #[arg(long, value_name = "BYTES", default_value = "64M", value_parser = units::bytes)]
    checkpoint_bytes_min: u64,
    /// Election timeout; each follower waits a random time between once and twice this long
    #[arg(long, value_name = "DURATION", default_value = "300ms", value_parser = units::duration)]
    election_timeout: Duration,
    /// Heartbeat interval; at most half of --election-timeout
    #[arg(long, value_name = "DURATION", default_value = "50ms", value_parser = units::duration)]
    heartbeat: Duration,
    /// Time after which a pending command is rejected, or its outcome is reported as unknown [default: ten times
    /// --election-timeout, and at least 3s]
    #[arg(long, value_name = "DURATION", value_parser = units::duration)]
    outcome_timeout: Option<Duration>,
}

/// The most bytes that a log entry adds to its command, and a batch to its entry.
const OVERHEAD_BYTES: usize = 4096;

impl Options {
    pub(crate) fn config(&self) -> Result<(Network, NodeConfig), Problem> {
        let identity = Identity { cluster: self.cluster_id.clone(), node: NodeId(self.id) };
        let peers = self.address_book()?;
        let mut config =
            NodeConfig::for_nodes(identity, self.data.clone(), self.client, peers.keys().copied())
                .map_err(Problem::new)?;
        config.metrics = self.metrics;
        self.limits.apply(&mut config)?;

        config.core.raft.validate().map_err(Problem::new)?;
        config.core.validate().map_err(Problem::new)?;
        config.host.check().map_err(Problem::new)?;
        config.validate().map_err(|error| {
            Problem::new(error)
                .hint("--command-bytes-max must fit into --record-bytes-max, and that into --frame-bytes-max")
        })?;

        if self.join {
            config = config
                .joining()
                .map_err(|_| Problem::new("--join needs a --peer for a member of the running cluster"))?;
        }

        Ok((self.network.network(self.id, peers)?, config))
    }

    fn address_book(&self) -> Result<BTreeMap<NodeId, Address>, Problem> {
        let mut addresses = BTreeMap::new();
        for (id, address) in &self.peers {
            let address = address.parse().map_err(Problem::new)?;
            if addresses.insert(NodeId(*id), address).is_some() {
                return Err(Problem::new(format!("--peer names node {id} twice")));
            }
        }

        if !addresses.contains_key(&NodeId(self.id)) {
            return Err(Problem::new(format!("no --peer gives the address of node {} itself", self.id))
                .hint(format!("add --peer {}=127.0.0.1:PORT, the same on every node", self.id)));
        }
        Ok(addresses)
    }
}

impl LimitOptions {
    fn apply(&self, config: &mut NodeConfig) -> Result<(), Problem> {
        let record_bytes_max = to_u32("--record-bytes-max", self.record_bytes_max)?;
        config.host.record_bytes_max = record_bytes_max;
        config.host.message_bytes_max = record_bytes_max;
        config.host.frame_bytes_max = to_u32("--frame-bytes-max", self.frame_bytes_max)?;
        config.host.checkpoint_bytes_min = self.checkpoint_bytes_min;
        config.clients.connections_max = self.connections_max;
        config.clients.command_bytes_max = to_u32("--command-bytes-max", self.command_bytes_max)? as usize;
        config.core.memory_bytes_max = self.memory_bytes_max;
        config.core.snapshot_log_bytes_min = self.snapshot_log_bytes_min;

        // This also raises the time that a leader waits for its disk, and a command for its outcome.
        config.core.raft = config.core.raft.clone().with_election_timeout(self.election_timeout);

        let raft = &mut config.core.raft;
        raft.proposal_bytes_max =
            raft.proposal_bytes_max.max(config.clients.command_bytes_max + OVERHEAD_BYTES);
        raft.batch_bytes_max = raft.batch_bytes_max.max(raft.proposal_bytes_max + OVERHEAD_BYTES);
        raft.log_bytes_max = usize::try_from(self.log_bytes_max).unwrap_or(usize::MAX);
        raft.heartbeat = self.heartbeat;
        raft.outcome_timeout = self.outcome_timeout.unwrap_or(raft.outcome_timeout);
        config.core.give_up_after = raft.outcome_timeout;
        Ok(())
    }
}

fn to_u32(option: &str, bytes: u64) -> Result<u32, Problem> {
    u32::try_from(bytes)
        .map_err(|_| Problem::new(format!("{option} is {bytes} bytes, at most {} are possible", u32::MAX)))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use clap::{Args as _, Command, FromArgMatches as _};

    use super::Options;

    #[test]
    fn a_long_election_timeout_raises_the_timeouts_that_are_not_given() {
        for (timeouts, disk_seconds, outcome_seconds) in [
            ("--election-timeout 100ms", 1, 3),
            ("--election-timeout 300ms", 1, 3),
            ("--election-timeout 6s", 18, 60),
            ("--election-timeout 6s --outcome-timeout 2s", 18, 2),
        ] {
            let line = format!("serve --id 1 --data n1 --client 7001 --peer 1=7101 {timeouts}");
            let matches = Options::augment_args(Command::new("serve")).get_matches_from(line.split(' '));
            let (_, config) = Options::from_arg_matches(&matches).unwrap().config().unwrap();

            let raft = config.core.raft;
            assert_eq!(raft.disk_timeout, Duration::from_secs(disk_seconds));
            assert_eq!(raft.heartbeat, Duration::from_millis(50));
            assert_eq!(raft.outcome_timeout, Duration::from_secs(outcome_seconds));
            assert_eq!(config.core.give_up_after, raft.outcome_timeout);
        }
    }
}
