//! A node of hiqlite for `service.sh`, with the state in memory and the log on disk.
//!
//! The script builds it outside the workspace, because hiqlite links another SQLite than our examples.
#![forbid(unsafe_code)]

#[path = "src/bin/service/protocol.rs"]
mod protocol;

use core::time::Duration;

use hiqlite::{CacheVariants, Client, LogSync, Node, NodeConfig};
use tokio::runtime::Runtime;

use crate::protocol::{Load, Server, run_callers, serve};

type Problem = Box<dyn core::error::Error + Send + Sync>;

#[derive(Debug)]
struct Map;

impl CacheVariants for Map {
    fn hiqlite_cache_index(&self) -> usize {
        0
    }

    fn hiqlite_cache_variants() -> &'static [(usize, &'static str)] {
        &[(0, "Map")]
    }
}

struct Hiqlite {
    client: Client,
    runtime: Runtime,
}

/// The arguments are the node's id, the Raft ports of nodes 1 to 3, and their API ports.
fn main() -> Result<(), Problem> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [id, ports @ ..] = <[String; 7]>::try_from(arguments).map_err(|_| "expected an id and six ports")?;
    let addresses = ports.map(|port| format!("127.0.0.1:{port}"));
    let nodes = (1..).zip(addresses.iter().zip(&addresses[3..]));
    let nodes = nodes.map(|(id, (raft, api))| Node { id, addr_raft: raft.clone(), addr_api: api.clone() });
    let mut config = NodeConfig {
        node_id: id.parse()?,
        nodes: nodes.collect(),
        listen_addr_api: "127.0.0.1".into(),
        listen_addr_raft: "127.0.0.1".into(),
        // By default it acknowledges a write up to 200 ms before the sync.
        wal_sync: LogSync::Immediate,
        secret_raft: "only for the benchmark".to_owned(),
        secret_api: "only for the benchmark".to_owned(),
        ..NodeConfig::default()
    };
    // With the default of one entry, a follower that is slightly behind needs a snapshot.
    config.raft_config.max_in_snapshot_log_to_keep = 16_384;
    config.raft_config.purge_batch_size = 1_024;
    config.raft_config.max_payload_entries = 4_096;
    let runtime = Runtime::new()?;
    let client = runtime.block_on(hiqlite::start_node_with_cache::<Map>(config))?;
    serve(Hiqlite { client, runtime })
}

impl Server for Hiqlite {
    /// The nodes join one by one, and a leader counts only when all have joined.
    fn is_leader(&mut self) -> Result<bool, Problem> {
        let metrics = self.runtime.block_on(self.client.metrics_cache())?;
        let is_complete =
            matches!(&metrics.membership_config.membership().get_joint_config()[..], [all] if all.len() == 3);
        Ok(is_complete && metrics.current_leader == Some(metrics.id))
    }

    fn write(&mut self, load: Load) -> Result<Vec<Duration>, Problem> {
        run_callers(&self.runtime, load, &self.client, |client, key, value| async move {
            Ok(client.put_bytes(Map, key.to_string(), value.into_bytes(), None).await?)
        })
    }

    /// Each entry after the last membership change is a write.
    fn writes(&mut self) -> Result<u64, Problem> {
        let metrics = self.runtime.block_on(self.client.metrics_cache())?;
        let [applied, joined] =
            [metrics.last_applied, *metrics.membership_config.log_id()].map(|id| id.map_or(0, |id| id.index));
        Ok(applied.saturating_sub(joined))
    }

    fn value(&mut self, key: u64) -> Result<Option<String>, Problem> {
        let bytes = self.runtime.block_on(self.client.get_bytes(Map, key.to_string()))?;
        Ok(bytes.map(String::from_utf8).transpose()?)
    }
}
