//! Starts a node's thread, and reports why it stopped.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, io,
    sync::Arc,
    thread,
};

use quorate_host::{
    AddressError, Folder, Handle, Host, Identity, Metrics, Network, OpenError, Roster, RunError,
};
use quorate_journal::restore;
use quorate_machine::NodeId;
use tokio::sync::{oneshot, watch};

use super::{Callers, Config};
use crate::{
    BackupError, Broken,
    machine::{self, RecoverError},
};

/// The size of a node's largest message or record, which the host must accept.
const HOST_LIMIT_BYTES_MIN: u32 = 3 << 20;
/// For how many election timeouts a removed node stays connected.
const GRACE_TIMEOUTS: u32 = 10;

/// Why a node cannot be started. `{:?}` prints the message, so that a `main` that returns this error prints a
/// readable line.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The list of nodes is not valid.
    #[error(transparent)]
    Nodes(#[from] quorate_service::StartError),
    /// The settings or the state machine cannot be used. The data directory was not touched.
    #[error(transparent)]
    Settings(#[from] RecoverError),
    /// The node's own address cannot be used. The data directory was not touched.
    #[error(transparent)]
    Listen(#[from] AddressError),
    /// The data directory cannot be opened, or its contents cannot be recovered.
    #[error(transparent)]
    Open(#[from] OpenError<RecoverError>),
    /// The operating system could not create the node's thread or event queue.
    #[error("the node's thread cannot be started: {0}")]
    Thread(#[from] io::Error),
    /// The node cannot start from a backup, or an earlier restore did not finish.
    #[error(transparent)]
    Backup(#[from] BackupError),
}

/// Why a node stopped. `{:?}` prints the message, like [`StartError`].
#[derive(Clone, thiserror::Error)]
#[non_exhaustive]
pub enum Ended {
    /// [`Shards::stop`](crate::Shards::stop) was called.
    #[error("the node was stopped")]
    Stopped,
    /// The node failed, for example because its disk is full.
    #[error(transparent)]
    Failed(Arc<RunError>),
    /// A replica on this node could not apply its log.
    #[error(transparent)]
    Broken(Broken),
    /// The node panicked. A panic of the state machine is [`Ended::Broken`].
    #[error("the node panicked")]
    Panicked,
}

pub(super) struct Started {
    pub(super) handle: Handle<Callers>,
    pub(super) host_metrics: Arc<Metrics>,
    pub(super) ended: watch::Receiver<Option<Ended>>,
}

/// Prepares the data directory before it is opened, for example from a backup.
type Prepare<'a> = Box<dyn FnOnce(&Config, &machine::Config) -> Result<(), BackupError> + 'a>;

pub(super) fn start(
    config: &Config,
    mut machine: machine::Config,
    prepare: Prepare<'_>,
) -> Result<Started, StartError> {
    let listen = config.listen_address();
    let Config { cluster, id, data, nodes, certificates, settings, host: limits, .. } = config.clone();
    let founders = initial_members(config)?;
    if limits.message_bytes_max.min(limits.record_bytes_max) < HOST_LIMIT_BYTES_MIN {
        return Err(
            RecoverError::Config("message_bytes_max and record_bytes_max must be at least 3 MiB").into()
        );
    }

    let address = |node| nodes.get(node).map_or_default(ToString::to_string);
    machine.nodes = founders.iter().map(|node| (*node, address(node))).collect();
    machine.settings = settings;
    machine.validate()?;

    let roster = Roster::new(id, nodes.clone(), machine.settings.election_timeout * GRACE_TIMEOUTS);
    let mut network = Network::new(nodes).with_founders(founders);
    if let Some(certificates) = certificates {
        network = network.with_certificates(certificates);
    }

    let listener = network.listen(listen)?;
    prepare(config, &machine)?;

    let slow_sync = machine.settings.election_timeout / 3;
    let identity = Identity { cluster, node: id };
    let config = quorate_host::Config { identity, data, peers: BTreeMap::new(), limits };
    let (broken_sender, broken) = oneshot::channel();
    let host = Host::open_on(&network, config, listener, machine, Callers::new(id.0, roster, broken_sender))?;
    host.warn_of_syncs_above(slow_sync);

    let handle = host.handle();
    let host_metrics = host.metrics();
    let ended = spawn(format!("quorate-{}", id.0), host, broken)?;
    Ok(Started { handle, host_metrics, ended })
}

/// The members that have bootstrapped the cluster. A stored list takes precedence over the configuration:
/// with a shorter one, a node could bootstrap a cluster of its own.
fn initial_members(config: &Config) -> Result<BTreeSet<NodeId>, StartError> {
    let stored = Folder::founders(&config.data).map_err(OpenError::Folder)?;
    let is_founder = |node: &NodeId| !config.is_joining || *node != config.id;
    let founders = match stored {
        Some(stored) if !restore::is_interrupted(&config.data) => stored,
        _ => config.nodes.keys().copied().filter(is_founder).collect(),
    };

    if founders.is_empty() {
        return Err(RecoverError::Config("a joining node must list at least one member").into());
    }
    Ok(founders)
}

/// Runs the host on a new thread, and returns the receiver of the reason why it stops.
fn spawn(
    name: String,
    host: Host<Callers>,
    broken: oneshot::Receiver<Broken>,
) -> io::Result<watch::Receiver<Option<Ended>>> {
    let (report, ended) = watch::channel(None);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;

    // A broken replica stops the host.
    let handle = host.handle();
    let broken = runtime.spawn(async move { broken.await.inspect(|_| handle.stop()) });

    thread::Builder::new().name(name).spawn(move || {
        let run_result = runtime.block_on(host.run());
        let broken_result = runtime.block_on(broken);
        let ended = match (run_result, broken_result) {
            (Err(error), _) => Ended::Failed(Arc::new(error)),
            (Ok(()), Ok(Ok(why))) => Ended::Broken(why),
            (Ok(()), _) => Ended::Stopped,
        };
        drop(runtime); // releases the address and the directory, so that the caller can restart the node
        report.send_replace(Some(ended));
    })?;
    Ok(ended)
}

impl fmt::Debug for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl fmt::Debug for Ended {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}
