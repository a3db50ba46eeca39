//! A replicated list of lines that may be too large for memory. The lines are in files, a snapshot is a small
//! manifest of those, and a node fetches the files that it lacks when it restores one. In three terminals, for
//! the ids 1 to 3:
//!
//! ```text
//! NODES=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
//! cargo run --example raft_files 1 $NODES $NODES
//! ```
//!
//! The arguments are the node's id, and the addresses of the nodes 1, 2, 3: first for Raft (UDP), then for
//! files (TCP). Type a line to append it, or `read` for a checksum of all lines. The node's data is `files-ID`
//! and `files-ID.wal`. Nothing is authenticated, so this is for a trusted network.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "I/O")]
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "I/O")]
#![allow(clippy::wildcard_enum_match_arm, reason = "the other events are for information")]

mod files;
mod lines;
#[path = "../wal/mod.rs"]
mod wal;

use std::hash::{BuildHasher, RandomState};
use std::net::{TcpListener, UdpSocket};
use std::sync::mpsc::{self, SyncSender};
use std::{error::Error, fs, io, thread, time::Instant};

use postcard::{from_bytes, to_allocvec};
use quorate_raft::node::{Builder, Command, Effect, Event, Message, NodeId, RaftNode, Stepper, Time};

use self::{files::Files, lines::Lines};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const USAGE: &str = "usage: raft_files ID RAFT_ADDRESSES FILE_ADDRESSES";
const MESSAGE_BYTES_MAX: usize = 8_000;

enum Input {
    Peer { from: NodeId, message: Message },
    Typed(String),
}

struct Server {
    id: NodeId,
    node: Stepper<RaftNode>,
    started: Instant,
    socket: UdpSocket,
    wal_path: String,
    wal: fs::File,
    /// The replicated state.
    lines: Lines,
}

pub(crate) fn main() -> Result<()> {
    let args: Vec<String> = std::env::args().collect();
    let [_, id, raft_addresses, file_addresses] = &args[..] else { return Err(USAGE.into()) };
    let id: NodeId = id.parse()?;
    let socket = UdpSocket::bind(address_of(id, raft_addresses)?)?;
    let listener = TcpListener::bind(address_of(id, file_addresses)?)?;

    let peers = numbered(file_addresses).filter(|(peer, _)| *peer != id).map(|(_, at)| at.to_owned());
    let files = Files::open(format!("files-{}", id.0).into(), peers.collect())?;
    let mut server = Server::start(id, socket.try_clone()?, raft_addresses, files.clone())?;

    let (keyboard, inputs) = mpsc::sync_channel(1024);
    let network = keyboard.clone();
    thread::spawn(move || read_lines(&keyboard));
    thread::spawn(move || read_datagrams(id, &socket, &network));
    thread::spawn(move || files.serve(&listener));

    loop {
        server.perform_effects()?;
        if let Ok(input) = inputs.recv_timeout(server.node.timeout(server.now())) {
            server.on_input(input);
        }
    }
}

fn numbered(addresses: &str) -> impl Iterator<Item = (NodeId, &str)> {
    (1..).map(NodeId).zip(addresses.split(','))
}

fn address_of(id: NodeId, addresses: &str) -> Result<&str> {
    let (_, address) = numbered(addresses).find(|(node, _)| *node == id).ok_or(USAGE)?;
    Ok(address)
}

impl Server {
    fn start(id: NodeId, socket: UdpSocket, addresses: &str, files: Files) -> Result<Self> {
        let builder = Builder::new(id, numbered(addresses))?
            .max_message_bytes(MESSAGE_BYTES_MAX)
            .configure(|config| config.log_bytes_max = 16_000); // small, to show snapshots

        let wal_path = format!("files-{}.wal", id.0);
        let seed = RandomState::new().hash_one(id);
        let mut node = Stepper::new(builder.start(wal::replay(&wal_path)?, seed, Time::ZERO)?);
        let wal = wal::compact(&wal_path, &mut node, Time::ZERO)?; // also removes a torn record
        Ok(Self { id, node, started: Instant::now(), socket, wal_path, wal, lines: Lines::new(files) })
    }

    fn now(&self) -> Time {
        Time::ZERO + self.started.elapsed()
    }

    fn on_input(&mut self, input: Input) {
        let now = self.now();
        match input {
            Input::Peer { from, message } => self.node.receive(now, from, message),
            Input::Typed(line) => {
                let command = if line == "read" { Command::Read } else { Command::Propose(line.into()) };
                self.node.submit(now, command);
            }
        }
    }

    fn perform_effects(&mut self) -> Result<()> {
        while let Some(effect) = self.node.poll(self.now()) {
            match effect {
                Effect::Send { to, message } => {
                    let Some(address) = self.node.machine().address(to) else { continue };
                    let datagram = to_allocvec(&(self.id, to, message))?;
                    let _ = self.socket.send_to(&datagram, std::str::from_utf8(address)?); // Raft retransmits
                }
                Effect::Persist { ticket, record } => {
                    wal::append(&mut self.wal, &record)?;
                    if let Some(ticket) = ticket {
                        self.wal.sync_data()?;
                        self.node.persisted(self.now(), ticket);
                    }
                }
                Effect::Emit(event) => self.on_event(event)?,
            }
        }
        Ok(())
    }

    fn on_event(&mut self, event: Event) -> Result<()> {
        let now = self.now();
        match event {
            Event::Committed { entries, .. } => {
                for line in entries.data() {
                    self.lines.append(line)?;
                }
            }
            Event::SnapshotNeeded { upto } => {
                let state = self.lines.manifest()?.into();
                self.node.submit(now, Command::Compact { upto, state });
            }
            // This blocks the loop on purpose: a node without its files must not count toward a quorum.
            Event::Restore { snapshot } => self.lines.restore(&snapshot.parts().concat())?,
            Event::Compacted { .. } => self.wal = wal::compact(&self.wal_path, &mut self.node, now)?,
            Event::Proposed { .. } => println!("appended"),
            Event::Readable { .. } => println!("checksum {:08x}", self.lines.checksum()?),
            Event::Rejected { error, .. } => println!("rejected: {error}"),
            Event::Unknown { .. } => println!("outcome unknown"),
            _ => {}
        }
        Ok(())
    }
}

fn read_lines(inputs: &SyncSender<Input>) {
    for line in io::stdin().lines().map_while(io::Result::ok) {
        let Ok(()) = inputs.send(Input::Typed(line)) else { return };
    }
}

fn read_datagrams(id: NodeId, socket: &UdpSocket, inputs: &SyncSender<Input>) {
    let mut buffer = [0; MESSAGE_BYTES_MAX + 100]; // with both ids
    loop {
        let Ok(length) = socket.recv(&mut buffer) else { continue };
        let Ok((from, to, message)) = from_bytes::<(NodeId, NodeId, Message)>(&buffer[..length]) else {
            continue;
        };
        if to == id {
            let Ok(()) = inputs.send(Input::Peer { from, message }) else { return };
        }
    }
}
