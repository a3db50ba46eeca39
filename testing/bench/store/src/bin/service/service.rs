//! A node of `quorate-service` with its callers, which are tasks on the main thread.

use core::time::Duration;
use std::time::Instant;

use quorate_service::{Config, Node, Replicated, Role};
use tokio::runtime::{Builder, Runtime};

use crate::{
    NodeOptions, Problem,
    protocol::{Load, Server, serve},
};

/// A state whose commands store a value under a key, and return the key.
pub(crate) trait Store: Replicated<Command = (u64, String), Reply = u64> + 'static {
    /// How many commands it has applied.
    fn writes(state: &Self::State) -> Result<u64, Problem>;
}

struct Service<S: Store> {
    node: Node<S>,
    runtime: Runtime,
}

/// The default settings with longer timeouts, so that a slow disk or valgrind causes no election.
pub(crate) fn config(options: &NodeOptions) -> Result<Config, Problem> {
    let addresses: Vec<String> = options.ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
    let nodes = (1..).zip(addresses.iter().map(String::as_str));
    let mut config = Config::new("bench", options.id.into(), "wal", nodes)?;
    let raft = &mut config.replica.raft;
    raft.election_timeout = Duration::from_secs(2);
    raft.disk_timeout = Duration::from_secs(30);
    Ok(config)
}

pub(crate) fn run<S: Store>(node: Node<S>) -> Result<(), Problem> {
    serve(Service { node, runtime: Builder::new_current_thread().enable_time().build()? })
}

impl<S: Store> Server for Service<S> {
    fn is_leader(&mut self) -> Result<bool, Problem> {
        Ok(self.runtime.block_on(self.node.status())?.role == Role::Leader)
    }

    fn write(&mut self, load: Load) -> Result<Vec<Duration>, Problem> {
        let spawn = |first| self.runtime.spawn(caller(self.node.clone(), load, first));
        let callers: Vec<_> = (0..load.callers).map(spawn).collect();
        self.runtime.block_on(async {
            let mut latencies = Vec::new();
            for caller in callers {
                latencies.extend(caller.await??);
            }
            Ok(latencies)
        })
    }

    fn writes(&mut self) -> Result<u64, Problem> {
        // After a linearizable read on a follower, the leader would notify it of each commit immediately.
        self.runtime.block_on(self.node.read_stale(S::writes))?
    }
}

/// Makes one caller's share of the writes, from number `first` on, and returns their latencies.
async fn caller<S: Store>(node: Node<S>, load: Load, first: u32) -> Result<Vec<Duration>, Problem> {
    let value = "v".repeat(load.value_bytes as usize);
    let mut latencies = Vec::with_capacity((load.writes / load.callers) as usize);
    let mut last = Instant::now();
    for number in (first..load.writes).step_by(load.callers as usize) {
        // The prime scatters consecutive writes over the keys.
        let key = u64::from(number) * 7_919 % u64::from(load.keys);
        let reply = node.write((key, value.clone())).await?;
        if reply != key {
            return Err(format!("the write of key {key} returned {reply}").into());
        }
        let now = Instant::now();
        latencies.push(now - last);
        last = now;
    }
    Ok(latencies)
}
