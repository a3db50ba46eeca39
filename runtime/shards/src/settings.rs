use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::request::BYTES_MAX;

/// The most shards in a cluster.
pub(crate) const PARTS_MAX: u32 = 16_384;
/// The most nodes in a cluster. All of them vote in the directory, and connect to each other.
pub(crate) const NODES_MAX: usize = 48;

/// How keys are partitioned into shards.
#[doc(alias("partitioning", "sharding"))]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Layout {
    /// By hash into this many shards, 1 to 16,384. The number never changes: choose ten or more for each node
    /// that the cluster will ever have.
    Hash(u32),
    /// By key ranges. There is one at first; [`Shards::split`](crate::Shards::split) creates more.
    Ranges,
}

/// The layout of a cluster, its timeouts and its limits. The defaults suit a local network.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// Default: by hash into 64 shards. Used only when the cluster is bootstrapped.
    pub layout: Layout,
    /// The replication factor: 1 to 7, by default 3. With fewer nodes, each shard is on all of them. Used
    /// only when the cluster is bootstrapped.
    #[doc(alias("replicas", "replication_factor"))]
    pub copies: u32,
    /// How many shards move concurrently. Default: 4.
    pub moves_max: u32,
    /// The interval of heartbeats between nodes, and within groups that are not quiescent. Default: 100 ms.
    pub heartbeat: Duration,
    /// A node that is unresponsive for this long counts as down, and its groups elect new leaders within the
    /// same time again. It must be at least four times the `heartbeat` of any node, and should be several
    /// times as long as the snapshot of one shard takes. Default: 1 s.
    pub election_timeout: Duration,
    /// How long a node retries a request before it gives up. Default: 10 s.
    pub call_timeout: Duration,
    /// How many requests may be pending on this node, and in each shard that it leads. Requests for
    /// shards that have lost their majority, and for keys that stay locked, get half of that.
    /// Default: 16,384.
    pub calls_max: usize,
    /// Like `calls_max`, for the total size of the requests' keys, changes and queries. One request may
    /// exceed it. Default: 256 MiB.
    pub calls_bytes_max: usize,
    /// How many bytes of log a shard applies before its next snapshot, unless its last snapshot was larger.
    /// Default: 256 KiB.
    pub snapshot_log_bytes_min: usize,
    /// How many bytes of log a shard may hold in memory, at least 2 MiB. It takes a snapshot after a quarter of that at the
    /// latest, so the log only becomes [full](crate::Error::LogFull) while its state cannot be stored. Default: 256 MiB.
    pub log_bytes_max: usize,
    /// The size in bytes of the chunks in which a shard is sent when it moves or splits, up to 1 MiB.
    /// Default: 256 KiB.
    ///
    /// A node sends about 16 chunks at a time to another that is catching up. Lower this if the link takes
    /// more than a fraction of `election_timeout` for them.
    #[doc(alias = "chunk_bytes")]
    pub piece_bytes: usize,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            layout: Layout::Hash(64),
            copies: 3,
            moves_max: 4,
            heartbeat: Duration::from_millis(100),
            election_timeout: Duration::from_secs(1),
            call_timeout: Duration::from_secs(10),
            calls_max: 16_384,
            calls_bytes_max: 256 << 20,
            snapshot_log_bytes_min: 256 << 10,
            log_bytes_max: 256 << 20,
            piece_bytes: 256 << 10,
        }
    }
}

impl Settings {
    /// The first rule that these settings violate.
    pub(crate) fn violated_rule(&self) -> Option<&'static str> {
        let elections = self.heartbeat.saturating_mul(4)..=Duration::from_secs(3_600);
        let rules = [
            ((1..=PARTS_MAX).contains(&self.layout.first_parts()), "layout must have 1 to 16384 shards"),
            ((1..=7).contains(&self.copies), "copies must be 1 to 7"),
            (self.moves_max > 0, "moves_max must not be zero"),
            (self.heartbeat >= Duration::from_millis(1), "heartbeat must be at least 1 ms"),
            (
                elections.contains(&self.election_timeout),
                "election_timeout must be four heartbeats to an hour",
            ),
            (!self.call_timeout.is_zero(), "call_timeout must not be zero"),
            (self.calls_max > 0, "calls_max must not be zero"),
            (self.calls_bytes_max > 0, "calls_bytes_max must not be zero"),
            (self.log_bytes_max >= 2 * BYTES_MAX, "log_bytes_max must be at least 2 MiB"),
            ((1..=BYTES_MAX).contains(&self.piece_bytes), "piece_bytes must be 1 to 1048576"),
        ];
        rules.into_iter().find(|(holds, _)| !holds).map(|(_, rule)| rule)
    }
}

impl Layout {
    /// How many shards a new cluster has.
    pub(crate) const fn first_parts(self) -> u32 {
        match self {
            Self::Hash(parts) => parts,
            Self::Ranges => 1,
        }
    }
}
