//! A node of `quorate-service` with its callers, which are tasks on the main thread.

use core::time::Duration;
use std::sync::Arc;

use quorate_service::{Config, Error, Node, Refusal, Replicated, Role};
use tokio::runtime::{Builder, Runtime};

use crate::{
    NodeOptions, Problem,
    protocol::{Load, Server, run_callers, serve},
};

/// A state whose commands store a value under a key, and return the key.
pub(crate) trait Store: Replicated<Command = (u64, String), Reply = u64> + 'static {
    /// How many commands it has applied.
    fn writes(state: &Self::State) -> Result<u64, Problem>;
    fn value(state: &Self::State, key: u64) -> Result<Option<String>, Problem>;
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

pub(crate) fn run<S: Store>(options: &NodeOptions, node: Node<S>) -> Result<(), Problem> {
    let runtime = Builder::new_current_thread().enable_time().build()?;

    // The benchmark has created all nodes in a temporary directory. It may restart this one.
    if options.id == 1 {
        match runtime.block_on(node.new_cluster()) {
            Ok(()) | Err(Error::Refused(Refusal::ClusterExists)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    serve(Service { node, runtime })
}

impl<S: Store> Server for Service<S> {
    fn is_leader(&mut self) -> Result<bool, Problem> {
        Ok(self.runtime.block_on(self.node.status())?.role == Role::Leader)
    }

    fn write(&mut self, load: Load) -> Result<Vec<Duration>, Problem> {
        run_callers(&self.runtime, load, &Arc::new(self.node.clone()), |node, key, value| async move {
            match node.write((key, value)).await? {
                reply if reply == key => Ok(()),
                reply => Err(format!("the write of key {key} returned {reply}").into()),
            }
        })
    }

    fn writes(&mut self) -> Result<u64, Problem> {
        // After a linearizable read on a follower, the leader would notify it of each commit immediately.
        self.runtime.block_on(self.node.read_stale(S::writes))?
    }

    fn value(&mut self, key: u64) -> Result<Option<String>, Problem> {
        self.runtime.block_on(self.node.read_stale(move |state| S::value(state, key)))?
    }
}
