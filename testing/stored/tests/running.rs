//! Runs state machines on copies of the stored data directories.

use std::{
    collections::BTreeMap,
    fmt,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_host::{Application, Commands, Config, Handle, Host, Identity, Limits, Listener, RunError};
use quorate_machine::{Durable, NodeId, Tag, Time};
use quorate_sim::{harness::copy_directory, ports::free_addresses};
use quorate_wire::Postcard;
use serde::{Serialize, de::DeserializeOwned};
use tempfile::TempDir;
use tokio::{
    sync::mpsc::{self, UnboundedReceiver, UnboundedSender},
    task::JoinHandle,
};

pub(crate) fn path_of(stored: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(stored)
}

/// Copies the stored data, one directory per node, so that the test can write to it.
pub(crate) fn copy(stored: &str) -> TempDir {
    let copy = tempfile::tempdir().unwrap();
    copy_directory(&path_of(stored), copy.path());
    copy
}

pub(crate) fn any_port() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], 0))
}

/// A free address for each of these nodes.
pub(crate) fn addresses<const N: usize>(ids: [u64; N]) -> [(u64, String); N] {
    let mut free = free_addresses::<N>().into_iter();
    ids.map(|id| (id, free.next().unwrap()))
}

/// Waits for a future, and fails the test instead of hanging if it never completes.
pub(crate) async fn soon<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_secs(20), future).await.expect("this never happened")
}

/// A machine that a host can run on a thread of its own, with the codec of the examples.
pub(crate) trait Runs:
    Durable<
        Message: Serialize + DeserializeOwned + Send + 'static,
        Record: Serialize + DeserializeOwned + Send + 'static,
        Command: Send + 'static,
        Event: Send + 'static,
        Error: fmt::Display + fmt::Debug,
    > + Send
    + 'static
{
}

impl<M> Runs for M where
    M: Durable<
            Message: Serialize + DeserializeOwned + Send + 'static,
            Record: Serialize + DeserializeOwned + Send + 'static,
            Command: Send + 'static,
            Event: Send + 'static,
            Error: fmt::Display + fmt::Debug,
        > + Send
        + 'static
{
}

/// Passes the machine's events to the test.
pub(crate) struct Events<M: Runs>(UnboundedSender<M::Event>);

impl<M: Runs> Application for Events<M> {
    type Machine = M;
    type Codec = Postcard;

    fn on_event(&mut self, _: Time, event: M::Event, _: &mut Commands<M::Command>) {
        let _ = self.0.send(event); // fails if the test has seen enough
    }
}

pub(crate) struct Node<M: Runs> {
    pub(crate) handle: Handle<Events<M>>,
    events: UnboundedReceiver<M::Event>,
    running: JoinHandle<Result<(), RunError>>,
}

/// Starts all nodes of a cluster, each on its own directory.
pub(crate) fn start<M: Runs>(
    data: &Path,
    cluster: &str,
    nodes: u64,
    machine: impl Fn(NodeId) -> M::Config,
) -> Vec<Node<M>> {
    let listeners: BTreeMap<_, _> =
        (1..=nodes).map(|node| (NodeId(node), Listener::bind(any_port()).unwrap())).collect();
    let addresses: BTreeMap<_, _> =
        listeners.iter().map(|(node, listener)| (*node, listener.address())).collect();
    let start = |(node, listener): (NodeId, Listener)| {
        let config = Config {
            identity: Identity { cluster: cluster.into(), node },
            data: data.join(node.0.to_string()),
            peers: addresses
                .iter()
                .map(|(id, address)| (*id, *address))
                .filter(|(id, _)| *id != node)
                .collect(),
            limits: Limits::default(),
        };
        let (sender, events) = mpsc::unbounded_channel();
        let host = Host::open(config, listener, machine(node), Events::<M>(sender)).unwrap();
        Node { handle: host.handle(), events, running: tokio::spawn(host.run()) }
    };
    listeners.into_iter().map(start).collect()
}

impl<M: Runs> Node<M> {
    pub(crate) async fn event(&mut self) -> M::Event {
        soon(self.events.recv()).await.expect("the host has ended")
    }

    /// Submits a command, and returns the next event, which is its outcome if nothing else happens.
    pub(crate) async fn call(&mut self, command: M::Command) -> M::Event {
        self.handle.submit(Tag(1), command).await.unwrap();
        self.event().await
    }
}

pub(crate) async fn stop<M: Runs>(nodes: Vec<Node<M>>) {
    for node in nodes {
        node.handle.stop();
        soon(node.running).await.unwrap().unwrap();
    }
}
