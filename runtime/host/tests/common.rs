//! Hosts that run the replicated register from the examples of `quorate-machine`.
#![allow(dead_code, unreachable_pub, reason = "each test program uses only some of these helpers")]

use std::{collections::BTreeMap, future::Future, net::SocketAddr, path::PathBuf, sync::Arc, time::Duration};

use bytes::Bytes;
use quorate_host::{
    Address, Application, Commands, Config, Handle, Host, Identity, Limits, Listener, Metrics, Network,
    Recovery, RunError, Wal,
};
use quorate_machine::{NodeId, Tag, Time};
use quorate_wire::{Codec, frame};
use tokio::{sync::mpsc, task::JoinHandle, time::timeout};

pub use quorate_machine::register::{Config as RegisterConfig, Event, Message, Register, Version};

/// A codec for the register's types, which do not implement serde's traits.
#[derive(Debug)]
pub struct Plain;

#[derive(Debug, thiserror::Error)]
#[error("not a message or record of the register")]
pub struct NotPlain;

impl Codec<Version> for Plain {
    type Error = NotPlain;

    fn encode(version: &Version, buffer: &mut Vec<u8>) -> Result<(), NotPlain> {
        buffer.extend_from_slice(&version.number.to_le_bytes());
        buffer.extend_from_slice(&version.value.to_le_bytes());
        Ok(())
    }

    fn decode(bytes: &Bytes) -> Result<Version, NotPlain> {
        let (number, value) = bytes.split_first_chunk::<8>().ok_or(NotPlain)?;
        let value = <[u8; 8]>::try_from(value).map_err(|_| NotPlain)?;
        Ok(Version { number: u64::from_le_bytes(*number), value: u64::from_le_bytes(value) })
    }
}

impl Codec<Message> for Plain {
    type Error = NotPlain;

    fn encode(message: &Message, buffer: &mut Vec<u8>) -> Result<(), NotPlain> {
        match message {
            Message::Store(version) => <Self as Codec<Version>>::encode(version, buffer),
            Message::Stored { number } => {
                buffer.extend_from_slice(&number.to_le_bytes());
                Ok(())
            }
        }
    }

    fn decode(bytes: &Bytes) -> Result<Message, NotPlain> {
        match <[u8; 8]>::try_from(&bytes[..]) {
            Ok(number) => Ok(Message::Stored { number: u64::from_le_bytes(number) }),
            Err(_) => <Self as Codec<Version>>::decode(bytes).map(Message::Store),
        }
    }
}

/// The application: passes the register's events to the test.
#[derive(Debug)]
pub struct Recorder {
    events: mpsc::UnboundedSender<Event>,
    pub events_received: usize,
    /// Whether a stopping host must wait. The next event resets it.
    pub has_pending: bool,
    known_at_start: BTreeMap<NodeId, Address>,
    pub wal: Wal,
}

impl Application for Recorder {
    type Machine = Register;
    type Codec = Plain;

    fn on_start(&mut self, _: &Register, commands: &mut Commands<u64>) {
        for (peer, address) in core::mem::take(&mut self.known_at_start) {
            commands.connect(peer, address);
        }
    }

    fn on_event(&mut self, _: Time, event: Event, _: &mut Commands<u64>) {
        self.events_received += 1;
        self.has_pending = false;
        let _ = self.events.send(event);
    }

    fn has_pending(&self) -> bool {
        self.has_pending
    }

    fn wal(&self, _: &Register) -> Wal {
        self.wal
    }

    fn lacks_members(&self, _: &Register) -> bool {
        self.wal == Wal::Waiting
    }
}

/// The addresses and data directories of the nodes, which stay the same over restarts.
pub struct Cluster {
    pub folder: tempfile::TempDir,
    pub addresses: BTreeMap<NodeId, SocketAddr>,
    pub limits: Limits,
    /// The members that the nodes' applications know from the start.
    pub known_at_start: BTreeMap<NodeId, Address>,
    /// What the applications of nodes that start from now on say about their logs.
    pub wal: Wal,
    listeners: BTreeMap<NodeId, Listener>,
}

pub const CLUSTER: &str = "test";

pub fn loopback() -> SocketAddr {
    "127.0.0.1:0".parse().unwrap()
}

/// Encodes a frame of the hosts' protocol.
pub fn frame_with(body: &[u8]) -> Vec<u8> {
    let write_body = |buffer: &mut Vec<u8>| {
        buffer.extend_from_slice(body);
        Ok::<_, core::convert::Infallible>(())
    };

    let mut bytes = Vec::new();
    frame::encode(u32::MAX, &mut bytes, write_body).unwrap();
    bytes
}

/// The frame with which a host accepts an introduction.
pub fn acceptance() -> Vec<u8> {
    frame_with(&[0])
}

/// The first bytes of a notice, which is a frame for the other host instead of its state machine.
pub const NOTICE_PREFIX: [u8; 20] = [0xFF; 20];

impl Cluster {
    pub fn new(nodes: u64) -> Self {
        let listeners: BTreeMap<NodeId, Listener> =
            (1..=nodes).map(|node| (NodeId(node), Listener::bind(loopback()).unwrap())).collect();
        let addresses = listeners.iter().map(|(node, listener)| (*node, listener.address())).collect();
        let folder = tempfile::tempdir().unwrap();
        Self {
            folder,
            addresses,
            limits: Limits::default(),
            known_at_start: BTreeMap::new(),
            wal: Wal::Anonymous,
            listeners,
        }
    }

    pub fn data(&self, node: u64) -> PathBuf {
        self.folder.path().join(format!("n{node}"))
    }

    pub fn config(&self, node: u64) -> Config {
        Config {
            identity: Identity { cluster: CLUSTER.into(), node: NodeId(node) },
            data: self.data(node),
            peers: self.addresses.clone(),
            limits: self.limits.clone(),
        }
    }

    pub fn register(&self, node: u64) -> RegisterConfig {
        RegisterConfig {
            id: NodeId(node),
            writer: NodeId(1),
            members: self.addresses.keys().copied().collect(),
            resend_after: Duration::from_millis(20),
        }
    }

    pub fn listener(&mut self, node: u64) -> Listener {
        let id = NodeId(node);
        self.listeners.remove(&id).unwrap_or_else(|| Listener::bind(self.addresses[&id]).unwrap())
    }

    pub fn open(&mut self, node: u64) -> Opening {
        let listener = self.listener(node);
        self.open_with(self.config(node), listener)
    }

    pub fn open_with(&self, config: Config, listener: Listener) -> Opening {
        self.open_on(&Network::default(), config, listener)
    }

    pub fn open_on(&self, network: &Network, config: Config, listener: Listener) -> Opening {
        let (recorder, events) = self.recorder();
        let register = self.register(config.identity.node.0);
        let host = Host::open_on(network, config, listener, register, recorder)?;
        Ok(Opened { host, events })
    }

    pub fn open_with_dialer(&self, node: u64, dialer: quorate_host::Dialer) -> Opening {
        let (recorder, events) = self.recorder();
        let network = Network::default();
        let register = self.register(node);
        let host = Host::open_with_dialer(&network, self.config(node), dialer, register, recorder)?;
        Ok(Opened { host, events })
    }

    fn recorder(&self) -> (Recorder, mpsc::UnboundedReceiver<Event>) {
        let (event_sender, events) = mpsc::unbounded_channel();
        let known_at_start = self.known_at_start.clone();
        let recorder = Recorder {
            events: event_sender,
            events_received: 0,
            has_pending: false,
            known_at_start,
            wal: self.wal,
        };
        (recorder, events)
    }

    pub fn start(&mut self, node: u64) -> Node {
        self.open(node).unwrap().start()
    }
}

pub type Opening = Result<Opened, quorate_host::OpenError<core::convert::Infallible>>;

pub struct Opened {
    pub host: Host<Recorder>,
    pub events: mpsc::UnboundedReceiver<Event>,
}

impl Opened {
    pub fn start(self) -> Node {
        let Self { host, events } = self;
        Node {
            handle: host.handle(),
            metrics: host.metrics(),
            recovery: host.recovery(),
            events,
            running: tokio::spawn(host.run()),
        }
    }
}

pub struct Node {
    pub handle: Handle<Recorder>,
    pub metrics: Arc<Metrics>,
    pub recovery: Recovery,
    pub events: mpsc::UnboundedReceiver<Event>,
    pub running: JoinHandle<Result<(), RunError>>,
}

/// Waits for a future. Only a bug takes this long, so the test then fails instead of hanging.
pub async fn soon<T>(what: &str, future: impl Future<Output = T>) -> T {
    timeout(Duration::from_secs(20), future).await.unwrap_or_else(|_| panic!("not in time: {what}"))
}

/// Lets the hosts run until the condition holds.
pub async fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    soon(what, async {
        while !holds() {
            tokio::task::yield_now().await;
        }
    })
    .await;
}

impl Node {
    /// Writes a value, and waits until a majority has it.
    pub async fn write(&mut self, value: u64) -> Version {
        self.handle.submit(Tag(value), value).await.unwrap();
        match soon("an event", self.events.recv()).await.unwrap() {
            Event::Written { tag, version } => {
                assert_eq!(tag, Tag(value));
                assert_eq!(version.value, value);
                version
            }
            Event::Refused { .. } => panic!("{value} was rejected"),
        }
    }

    pub async fn stop(self) {
        self.handle.stop();
        soon("the end", self.running).await.unwrap().unwrap();
    }
}
