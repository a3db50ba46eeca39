//! A replicated list of lines that may be too large for memory. The lines are in files, a snapshot is a small
//! manifest of those, and a node fetches the files that it lacks when it restores one. In three terminals:
//!
//! ```text
//! NODES=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
//! cargo run --example raft_files 1 $NODES $NODES new
//! cargo run --example raft_files 2 $NODES $NODES
//! cargo run --example raft_files 3 $NODES $NODES
//! ```
//!
//! The arguments are the node's id, and the addresses of the nodes 1, 2, 3: first for Raft (UDP), then for
//! files (TCP). The first list names the cluster, so it never changes. `new` creates the cluster, so only one node's
//! first start has it. Type a line to append it, or `read` for a checksum of all lines.
//!
//! The node's data is `files-ID` and its write-ahead log (WAL), `files-ID.wal`. Without its WAL, it waits and says why.
//! If that file is lost, type `remove ID` on another node, and `add ID` once that has printed the new voters. Nothing
//! is authenticated, so a node listens only on loopback addresses.
//!
//! The event loop writes, reads and fetches the files itself, so a `read` of a large state can cost the leadership.
//! An unreachable peer is not logged, and `driver/mod.rs` says what else can stall the loop.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "I/O")]
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "I/O")]
#![allow(clippy::wildcard_enum_match_arm, reason = "the other events are for information")]

#[path = "../driver/mod.rs"]
mod driver;
mod files;
mod lines;
#[path = "../driver/udp.rs"]
mod udp;

use std::{net::TcpListener, thread};

use quorate_raft::{Change, Command, Event, NodeId};

use self::driver::{Driver, Output, Result};
use self::{files::Files, lines::Lines};

const USAGE: &str = "usage: raft_files ID RAFT_ADDRESSES FILE_ADDRESSES [new]";

pub(crate) fn main() -> Result<()> {
    let args: Vec<String> = std::env::args().collect();
    let (id, raft_addresses, file_addresses, is_new) = match &args[..] {
        [_, id, raft, files] => (id, raft, files, false),
        [_, id, raft, files, last] if last == "new" => (id, raft, files, true),
        _ => return Err(USAGE.into()),
    };
    let id: NodeId = id.parse()?;
    let listener = TcpListener::bind(udp::loopback(address_of(id, file_addresses)?)?)?;
    let wal = format!("files-{}.wal", id.0);
    let mut driver = udp::start(id, address_of(id, raft_addresses)?, raft_addresses, &wal)?;
    if is_new {
        driver.submit(Command::NewCluster);
    }

    let peers = numbered(file_addresses).filter(|(peer, _)| *peer != id).map(|(_, at)| at.to_owned());
    let files = Files::open(format!("files-{}", id.0).into(), peers.collect())?;
    let mut lines = Lines::new(files.clone()); // the replicated state
    thread::spawn(move || files.serve(&listener));

    loop {
        match driver.next_output()? {
            Output::Message { from, message } => driver.receive(from, message),
            Output::Event(event) => on_event(&mut driver, &mut lines, event)?,
            Output::Typed(line, permit) => {
                driver.submit_typed(parse(line, raft_addresses), permit);
            }
        }
    }
}

/// Any line that is no command is appended.
fn parse(line: String, raft_addresses: &str) -> Command {
    for (id, address) in numbered(raft_addresses) {
        if line == format!("add {}", id.0) {
            return Command::ChangeMembership(vec![Change::AddVoter {
                id,
                address: address.to_owned().into(),
            }]);
        }
        if line == format!("remove {}", id.0) {
            return Command::ChangeMembership(vec![Change::Remove { id }]);
        }
    }
    if line == "read" { Command::Read } else { Command::Propose(line.into()) }
}

fn numbered(addresses: &str) -> impl Iterator<Item = (NodeId, &str)> {
    (1..).map(NodeId).zip(addresses.split(','))
}

fn address_of(id: NodeId, addresses: &str) -> Result<&str> {
    let (_, address) = numbered(addresses).find(|(node, _)| *node == id).ok_or(USAGE)?;
    Ok(address)
}

fn on_event(driver: &mut Driver, lines: &mut Lines, event: Event) -> Result<()> {
    match event {
        Event::Committed { entries, .. } => {
            for line in entries.data() {
                lines.append(line)?;
            }
        }
        Event::SnapshotNeeded { upto } => {
            let state = lines.manifest()?.into();
            driver.submit(Command::Compact { upto, state });
        }
        // This blocks the loop on purpose: a node without its files must not count toward a quorum.
        Event::Restore { snapshot } => lines.restore(&snapshot.parts().concat())?,
        Event::Proposed { .. } => println!("appended"),
        Event::Readable { .. } => println!("checksum {:08x}", lines.checksum()?),
        Event::Membership(new) if !new.are_changing() => eprintln!("the voters are {:?}", new.target()),
        Event::Rejected { error, .. } => println!("rejected: {error}"),
        Event::Unknown { .. } => println!("outcome unknown"),
        _ => {}
    }
    Ok(())
}
