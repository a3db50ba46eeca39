//! Three nodes of Raft with threads and UDP. `README.md` shows how to run it.
#![allow(clippy::print_stdout, reason = "it answers on the terminal")]
#![allow(clippy::disallowed_methods, reason = "it uses threads")]

use std::{collections::BTreeMap, env, error::Error, io::stdin, net::SocketAddr, net::UdpSocket, thread};

use quorate_journal::{Codec as _, Folder, Identity, Limits, NodeId, Output, Postcard, Runner, Tag};
use quorate_raft::node::{Builder, Command, Event, RaftNode};

fn main() -> Result<(), Box<dyn Error>> {
    let id = env::args().nth(1).ok_or("which node? Run it with 1, 2 or 3")?.parse()?;
    let nodes = (1..=3).map(|id| (NodeId(id.into()), ([127, 0, 0, 1], 9400 + id).into()));
    run(NodeId(id), &nodes.collect())
}

/// Adds each line that is typed to a log, and prints the lines of all nodes.
pub(crate) fn run(id: NodeId, nodes: &BTreeMap<NodeId, SocketAddr>) -> Result<(), Box<dyn Error>> {
    let founders = nodes.keys().copied().collect();
    let identity = Identity { cluster: "udp".into(), node: id };
    let folder = Folder::open_for(format!("quorate-data/udp-{id}").as_ref(), identity, &founders)?;
    let builder = Builder::new(id, nodes.iter().map(|(id, address)| (*id, address.to_string())))?;
    let builder = builder.max_message_bytes(8_000); // so that a message fits into a datagram
    let mut node: Runner<RaftNode> = Runner::open(folder, builder, Limits::default())?;

    let socket = UdpSocket::bind(nodes.get(&id).ok_or("no such node")?)?;
    let (inbox, receiver, senders) = (node.inbox(), socket.try_clone()?, nodes.clone());
    thread::spawn(move || {
        let mut buffer = vec![0; 1 << 16];
        loop {
            let Ok((length, from)) = receiver.recv_from(&mut buffer) else { continue };
            let sender = senders.iter().find(|(_, address)| **address == from);
            let message = Postcard::decode(&buffer[..length].to_vec().into());
            if let (Some((id, _)), Ok(message)) = (sender, message) {
                let _ = inbox.receive(*id, message);
            }
        }
    });
    let inbox = node.inbox();
    thread::spawn(move || {
        for (tag, line) in (1..).zip(stdin().lines().map_while(Result::ok)) {
            let _ = inbox.submit(Tag(tag), Command::Propose(line.into()));
        }
        inbox.stop()
    });

    println!("Node {id} is running. Type a line to add it on all nodes.");
    while let Some(output) = node.next_output()? {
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
            Output::Emit(_) => {} // leader changes and the outcomes of commands
        }
    }
    Ok(())
}
