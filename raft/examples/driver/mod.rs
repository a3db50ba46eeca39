//! The event loop and the UDP transport of the examples `raft_udp` and `raft_files`.

mod wal;

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, BufRead};
use std::net::{SocketAddr, UdpSocket};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::time::{Duration, Instant};
use std::{error::Error, thread};

use postcard::{from_bytes, to_allocvec};
use quorate_raft::Ignored;
use quorate_raft::node::{Builder, Command, Effect, Event, Message, NodeId, RaftNode, Stepper, Time};

use self::wal::Wal;

pub(crate) type Result<T> = std::result::Result<T, Box<dyn Error>>;

const MESSAGE_BYTES_MAX: usize = 8_000;
/// A node that has sent nothing for this long may have been replaced at another address.
const SOURCE_AGE_MAX: Duration = Duration::from_secs(3);
/// How often a lasting reason to ignore messages is reported.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

enum Input {
    Peer { source: SocketAddr, from: NodeId, message: Message },
    Typed(String),
}

/// What the application handles.
pub(crate) enum Output {
    Event(Event),
    Typed(String),
}

/// Where a node's last message came from, and when.
struct Source {
    address: SocketAddr,
    at: Time,
}

pub(crate) struct Driver {
    /// The checksum of the list of initial members.
    cluster: u32,
    id: NodeId,
    node: Stepper<RaftNode>,
    started: Instant,
    socket: UdpSocket,
    inputs: Receiver<Input>,
    sources: HashMap<NodeId, Source>,
    wal: Wal,
    leader: Option<NodeId>,
    logged: Option<Ignored>,
}

impl Driver {
    /// `initial` has the addresses of the initial members 1, 2, 3 and so on, separated by commas.
    pub(crate) fn start(id: NodeId, address: &str, initial: &str, wal: String, rejoin: bool) -> Result<Self> {
        let socket = UdpSocket::bind(address)?;
        let members = (1..).map(NodeId).zip(initial.split(','));
        let mut builder = Builder::new(id, members)?
            .max_message_bytes(MESSAGE_BYTES_MAX)
            .configure(|config| config.log_bytes_max = 16_000); // small, to show snapshots

        let seed = RandomState::new().hash_one(id);
        if rejoin {
            builder = builder.rejoin(seed);
        }
        let mut node = Stepper::new(builder.start(wal::replay(&wal)?, seed, Time::ZERO)?);
        let wal = Wal::create(wal, &mut node, Time::ZERO)?;
        if node.machine().is_rejoining() {
            eprintln!("this node is rejoining, so the other voters must form a majority without it");
        }

        let cluster = crc32fast::hash(initial.as_bytes());
        let (keyboard, inputs) = mpsc::sync_channel(1024);
        let network = keyboard.clone();
        let receiving = socket.try_clone()?;
        thread::spawn(move || read_lines(&keyboard));
        thread::spawn(move || read_datagrams(cluster, id, &receiving, &network));

        let started = Instant::now();
        let sources = HashMap::new();
        Ok(Self { cluster, id, node, started, socket, inputs, sources, wal, leader: None, logged: None })
    }

    pub(crate) fn submit(&mut self, command: Command) {
        self.node.submit(self.now(), command);
    }

    /// Runs the node until there is something for the application.
    pub(crate) fn next_output(&mut self) -> Result<Output> {
        loop {
            while let Some(effect) = self.node.poll(self.now()) {
                match effect {
                    Effect::Send { to, message } => {
                        let Some(address) = self.address(to) else { continue };
                        let datagram = to_allocvec(&(self.cluster, self.id, to, message))?;
                        let _ = self.socket.send_to(&datagram, address); // Raft retransmits
                    }
                    Effect::Persist { ticket, record } => {
                        self.wal.append(&record)?;
                        if let Some(ticket) = ticket {
                            self.wal.sync()?;
                            self.node.persisted(self.now(), ticket);
                        }
                    }
                    Effect::Emit(Event::Role { leader, .. }) => self.log_leader(leader),
                    Effect::Emit(event) => return Ok(Output::Event(event)),
                }
            }

            let now = self.now();
            self.wal.checkpoint_if_doubled(&mut self.node, now)?;

            match self.inputs.recv_timeout(self.node.timeout(self.now())) {
                Ok(Input::Peer { source, from, message }) => {
                    self.sources.insert(from, Source { address: source, at: self.now() });
                    self.node.receive(self.now(), from, message);
                    self.log_ignored();
                }
                Ok(Input::Typed(line)) => return Ok(Output::Typed(line)),
                Err(_) => {} // a timer is due
            }
        }
    }

    /// A node that is behind may have to reply to a leader that has moved, or is not in its log yet. But a node
    /// that rejoins at a new address waits to be contacted, so a source must expire.
    fn address(&self, id: NodeId) -> Option<String> {
        match self.sources.get(&id) {
            Some(source) if self.now() < source.at + SOURCE_AGE_MAX => Some(source.address.to_string()),
            _ => String::from_utf8(self.node.machine().address(id)?.to_vec()).ok(),
        }
    }

    fn log_leader(&mut self, leader: Option<NodeId>) {
        match leader {
            _ if leader == self.leader => {}
            Some(leader) => eprintln!("the leader is {leader}"),
            None => eprintln!("there is no leader"),
        }
        self.leader = leader;
    }

    fn log_ignored(&mut self) {
        let Some(ignored) = self.node.machine().last_ignored() else { return };
        let is_due = self.logged.is_none_or(|last| last != ignored && self.now() >= last.at + LOG_INTERVAL);
        if is_due && ignored.reason.needs_operator() {
            eprintln!("{ignored}");
            self.logged = Some(ignored);
        }
    }

    fn now(&self) -> Time {
        Time::ZERO + self.started.elapsed()
    }
}

fn read_lines(inputs: &SyncSender<Input>) {
    for bytes in io::stdin().lock().split(b'\n').map_while(io::Result::ok) {
        let Ok(text) = String::from_utf8(bytes) else {
            println!("rejected: this line is not UTF-8");
            continue;
        };

        let line = text.trim_start_matches('\u{feff}').trim_end_matches('\r');
        let Ok(()) = inputs.send(Input::Typed(line.to_owned())) else { return };
    }
}

/// Drops what is meant for a node that had this address before.
fn read_datagrams(cluster: u32, id: NodeId, socket: &UdpSocket, inputs: &SyncSender<Input>) {
    let mut buffer = [0; MESSAGE_BYTES_MAX + 100]; // with the cluster and both ids
    let mut has_warned = false;
    loop {
        let Ok((length, source)) = socket.recv_from(&mut buffer) else { continue };
        let Ok((their_cluster, from, to, message)) = from_bytes(&buffer[..length]) else { continue };

        if (their_cluster, to) == (cluster, id) {
            let Ok(()) = inputs.send(Input::Peer { source, from, message }) else { return };
        } else if !has_warned {
            eprintln!("{source} sends messages for another id, or has another list of initial members");
            has_warned = true;
        }
    }
}
