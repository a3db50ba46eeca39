//! A replicated sum with its own socket, write-ahead log (WAL) and event loop. In three terminals, for the
//! ids 1 to 3:
//!
//! ```text
//! cargo run -p quorate-raft --example raft_udp -- \
//!     1 127.0.0.1:7001 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
//! ```
//!
//! The arguments are the node's id and address, and the addresses of the initial members 1, 2, 3. Type a
//! number to add it, `read`, `remove 2`, or `add 4 127.0.0.1:7004` after starting node 4 with the same list.
//! Kill any node and start it again: its WAL is the file `raft-ID.wal`. Datagrams are not authenticated, so
//! this is for a trusted network.
#![allow(clippy::print_stdout, clippy::disallowed_methods, clippy::disallowed_types, reason = "I/O")]
#![allow(clippy::wildcard_enum_match_arm, reason = "the other events are for information")]

use std::{collections::HashMap, error::Error, fs, hash::BuildHasher, io, io::Write, net::UdpSocket};
use std::{hash::RandomState, net::SocketAddr, sync::mpsc, thread, time::Instant};

use bytes::{Buf, Bytes};
use postcard::{from_bytes, to_allocvec};
use quorate_raft::node::{Builder, Change, Command, Event, RaftNode};
use quorate_raft::{Durable, Effect, Image, Message, NodeId, Record, Stepper, Time};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

enum Input {
    /// The source address, and the datagram: sender, receiver, message.
    Peer(SocketAddr, (NodeId, NodeId, Message)),
    Typed(String),
}

pub(crate) fn main() -> Result<()> {
    let args: Vec<String> = std::env::args().collect();
    let [_, id, address, initial] = &args[..] else { return Err("usage: raft_udp ID ADDRESS LIST".into()) };
    let (id, socket): (NodeId, _) = (id.parse()?, UdpSocket::bind(address)?);
    let (path, started) = (format!("raft-{}.wal", id.0), Instant::now());
    let now = || Time::ZERO + started.elapsed();

    let builder = Builder::new(id, (1..).map(NodeId).zip(initial.split(',')))?.max_message_bytes(8_000);
    let builder = builder.configure(|config| config.log_bytes_max = 16_000); // small, to show snapshots
    let mut node = Stepper::new(builder.start(replay(&path)?, RandomState::new().hash_one(id), now())?);
    let mut wal = compact_wal(&path, &mut node, now())?; // also removes a torn record

    let (keyboard, inputs) = mpsc::sync_channel(1024);
    let (network, receiver, mut buffer) = (keyboard.clone(), socket.try_clone()?, [0; 8_100]);
    thread::spawn(move || {
        io::stdin().lines().try_for_each(|line| keyboard.send(Input::Typed(line.ok()?)).ok())
    });
    thread::spawn(move || {
        loop {
            let Ok((length, source)) = receiver.recv_from(&mut buffer) else { continue };
            let _ = from_bytes(&buffer[..length]).map(|sent| network.send(Input::Peer(source, sent)).ok());
        }
    });

    let (mut sum, mut sources) = (0_i64, HashMap::new());
    loop {
        while let Some(effect) = node.poll(now()) {
            match effect {
                Effect::Send { to, message } => {
                    // A node that is behind may have to reply to a leader that is not in its log yet.
                    let listed = || String::from_utf8(node.machine().address(to)?.to_vec()).ok();
                    let Some(address) = sources.get(&to).cloned().or_else(listed) else { continue };
                    let _ = socket.send_to(&to_allocvec(&(id, to, message))?, address); // Raft retransmits
                }
                Effect::Persist { ticket, record } => {
                    append(&mut wal, &record)?;
                    let Some(ticket) = ticket else { continue };
                    wal.sync_data()?;
                    node.persisted(now(), ticket);
                }
                Effect::Emit(event) => match event {
                    Event::Committed { entries, .. } => {
                        for data in entries.data() {
                            sum = sum.wrapping_add(from_bytes(data)?);
                        }
                    }
                    Event::SnapshotNeeded { upto } => {
                        node.submit(now(), Command::Compact { upto, state: to_allocvec(&sum)?.into() });
                    }
                    Event::Restore { snapshot } => sum = from_bytes(&snapshot.parts().concat())?,
                    Event::Compacted { .. } => wal = compact_wal(&path, &mut node, now())?,
                    Event::Proposed { .. } | Event::Readable { .. } => println!("sum {sum}"),
                    Event::Membership(new) if !new.are_changing() => println!("voters {:?}", new.target()),
                    Event::Rejected { error, .. } => println!("rejected: {error}"),
                    Event::Unknown { .. } => println!("outcome unknown"),
                    _ => {}
                },
            }
        }
        match inputs.recv_timeout(node.timeout(now())) {
            // Messages for a node that had this address before are dropped.
            Ok(Input::Peer(source, (from, to, message))) if to == id => {
                sources.insert(from, source.to_string());
                node.receive(now(), from, message);
            }
            Ok(Input::Typed(line)) => match parse(&line) {
                Ok(command) => _ = node.submit(now(), command),
                Err(error) => println!("rejected: {error}; type NUMBER, read, add ID ADDRESS or remove ID"),
            },
            _ => {}
        }
    }
}

fn parse(line: &str) -> Result<Command> {
    let change = match line.split_whitespace().collect::<Vec<_>>()[..] {
        ["add", id, at] => Change::AddVoter { id: id.parse()?, address: at.to_owned().into() },
        ["remove", id] => Change::Remove { id: id.parse()? },
        ["read"] => return Ok(Command::Read),
        _ => return Ok(Command::Propose(to_allocvec(&line.trim().parse::<i64>()?)?.into())),
    };
    Ok(Command::ChangeMembership(vec![change]))
}

/// A record follows a header of its length, the length's complement, and its checksum.
fn append(wal: &mut fs::File, record: &Record) -> Result<()> {
    let bytes = to_allocvec(record)?;
    let length = u32::try_from(bytes.len())?;
    let header = [length, !length, crc32fast::hash(&bytes)].map(u32::to_le_bytes);
    Ok(wal.write_all(&[header.as_flattened(), &bytes].concat())?)
}

/// A crash can leave the last record incomplete; it was never acknowledged. Anything else is corruption.
fn replay(path: &str) -> Result<Image> {
    let mut rest = Bytes::from(if fs::exists(path)? { fs::read(path)? } else { Vec::new() });
    let mut image = Image::default();
    while let [Ok(length), Ok(complement), Ok(checksum)] = [(); 3].map(|()| rest.try_get_u32_le()) {
        let record = rest.split_to(rest.len().min(length as usize));
        match (length == !complement, crc32fast::hash(&record) == checksum) {
            (true, true) => RaftNode::absorb(&mut image, from_bytes(&record)?)?,
            (true, false) if record.len() < length as usize => break,
            _ => return Err(format!("{path} is corrupt: replace this node by one with a new id").into()),
        }
    }
    Ok(image)
}

/// Replaces the WAL by a checkpoint, atomically.
fn compact_wal(path: &str, node: &mut Stepper<RaftNode>, now: Time) -> Result<fs::File> {
    let mut wal = fs::File::create(format!("{path}.new"))?;
    let ticket = node.checkpoint(|records| records.iter().try_for_each(|record| append(&mut wal, record)))?;
    wal.sync_all()?;
    fs::rename(format!("{path}.new"), path)?;
    #[cfg(unix)]
    fs::File::open(".")?.sync_all()?;
    node.persisted(now, ticket);
    Ok(wal)
}
