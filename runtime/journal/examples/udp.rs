//! Three nodes of Raft with threads and UDP. `README.md` shows how to run it. It leaves out compaction,
//! the replacement of a lost disk, `last_ignored`, and the ids in each datagram. It sends only to fixed addresses,
//! does not log unreachable peers, and prints on its event loop, which stalls if the output is not read.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "it answers on the terminal")]
#![allow(clippy::disallowed_methods, reason = "it uses threads")]

use std::net::{SocketAddr, UdpSocket};
use std::{collections::BTreeMap, env, error::Error, io::BufRead as _, io::stdin, mem, thread};

use quorate_journal::{Codec as _, Folder, Identity, Inbox, Limits, NodeId, Output, Postcard, Runner, Tag};
use quorate_raft::{Builder, Command, Event, RaftNode};

fn main() -> Result<(), Box<dyn Error>> {
    let id = env::args().nth(1).ok_or("which node? Run it with 1, 2 or 3")?.parse()?;
    let mut nodes = BTreeMap::new();
    for n in 1..=3 {
        nodes.insert(NodeId(n), format!("127.0.0.1:940{n}").parse()?);
    }
    run(NodeId(id), &nodes)
}

/// Appends typed lines to the log, and prints committed ones.
pub(crate) fn run(id: NodeId, nodes: &BTreeMap<NodeId, SocketAddr>) -> Result<(), Box<dyn Error>> {
    let identity = Identity { cluster: "udp".into(), node: id };
    let folder = Folder::open(format!("quorate-data/udp-{id}").as_ref(), identity)?;

    let members = nodes.iter().map(|(id, address)| (*id, address.to_string()));
    let builder = Builder::new(id, members)?.max_message_bytes(8_000); // fits into a datagram
    let mut node: Runner<RaftNode> = Runner::open(folder, builder, Limits::default())?;

    let socket = UdpSocket::bind(nodes.get(&id).ok_or("no such node")?)?;
    spawn_receiver(socket.try_clone()?, nodes.clone(), node.inbox());
    spawn_line_reader(node.inbox());

    println!("Node {id} is running. Type /new once to create the cluster, or a line to add it.");
    let mut waiting = None;
    while let Some(output) = node.next_output()? {
        let before = mem::replace(&mut waiting, node.visit(|raft, _| raft.waiting()));
        if waiting != before
            && let Some(reason) = waiting
        {
            eprintln!("{reason}");
        }
        match output {
            Output::Send { to, message } => {
                let mut datagram = Vec::new();
                Postcard::encode(&message, &mut datagram)?;
                let _ = socket.send_to(&datagram, nodes[&to]); // Raft retransmits lost messages
            }
            Output::Emit(Event::Committed { entries, .. }) => {
                for line in entries.data() {
                    println!("{}", String::from_utf8_lossy(line));
                }
            }
            Output::Emit(Event::SnapshotNeeded { .. }) => eprintln!("the log is filling up"),
            Output::Emit(Event::Rejected { error, .. }) => eprintln!("a line was rejected: {error}"),
            Output::Emit(Event::Unknown { .. }) => eprintln!("a line may have been lost"),
            Output::Emit(_) => {} // such as leader changes
        }
    }
    Ok(())
}

fn spawn_receiver(socket: UdpSocket, nodes: BTreeMap<NodeId, SocketAddr>, inbox: Inbox<RaftNode>) {
    thread::spawn(move || {
        let mut buffer = vec![0; 65_536];
        loop {
            let Ok((length, from)) = socket.recv_from(&mut buffer) else { continue };
            let Some((sender, _)) = nodes.iter().find(|(_, address)| **address == from) else { continue };
            let datagram = buffer[..length].to_vec().into();
            if let Ok(message) = Postcard::decode(&datagram) {
                let _ = inbox.receive(*sender, message);
            }
        }
    });
}

fn spawn_line_reader(inbox: Inbox<RaftNode>) {
    thread::spawn(move || {
        for (tag, line) in (1..).zip(stdin().lock().split(b'\n').map_while(Result::ok)) {
            let line = line.strip_suffix(b"\r").unwrap_or(&line).to_vec();
            let command = if line == b"/new" { Command::NewCluster } else { Command::Propose(line.into()) };
            if inbox.submit(Tag(tag), command).is_err() {
                return; // the runner has stopped
            }
        }
        let _ = inbox.stop();
    });
}
