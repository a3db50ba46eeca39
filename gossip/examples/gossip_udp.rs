//! A cluster member over UDP that prints joins and failures. Run each line in its own terminal, then kill a
//! process:
//!
//! ```sh
//! cargo run -p quorate-gossip --example gossip_udp -- 1 127.0.0.1:7001
//! cargo run -p quorate-gossip --example gossip_udp -- 2 127.0.0.1:7002 127.0.0.1:7001
//! ```
//!
//! The arguments are the id, the address at which others reach this process, and the addresses of any members
//! to join. Datagrams are not authenticated: see `quorate_gossip::guide::security`.
#![expect(clippy::disallowed_types, clippy::print_stdout, reason = "a program reads the clock and prints")]

use std::hash::{BuildHasher, RandomState};
use std::net::{SocketAddr, UdpSocket};
use std::{collections::BTreeMap, env, error::Error, time::Instant};

use quorate_gossip::{Builder, Command, Effect, Event, Message, Stepper, Time};

pub(crate) fn main() -> Result<(), Box<dyn Error>> {
    let args: Vec<String> = env::args_os().map(|arg| arg.to_string_lossy().into()).collect();
    let [_, id, bind, peers @ ..] = &args[..] else { return Err("arguments: ID IP:PORT [PEER]...".into()) };
    let socket = UdpSocket::bind(bind.parse::<SocketAddr>()?)?;
    let (address, started, seed) = (socket.local_addr()?, Instant::now(), RandomState::new().hash_one(()));
    let now = || Time::ZERO + started.elapsed();
    let mut node = Stepper::new(Builder::lan(id.parse()?, address.to_string()).start(seed, now())?);
    let peers = peers.iter().map(|peer| peer.parse::<SocketAddr>().map(|peer| peer.to_string().into()));
    node.submit(now(), Command::Join(peers.collect::<Result<_, _>>()?));
    println!("listening on {address}");

    let (mut routes, mut buffer) = (BTreeMap::new(), [0; 1500]);
    loop {
        while let Some(effect) = node.poll(now()) {
            if let Effect::Emit(event) = effect {
                routes.extend(event.route());
                if let Event::Up(_) | Event::Gone { .. } = event {
                    println!("{event:?}");
                } else if let Event::Replaced { .. } | Event::Refused { .. } = event {
                    return Err(format!("{event:?}").into());
                }
            } else if let Effect::Send { to, message } = effect {
                // The label distinguishes this group's datagrams from stray ones. A failed send counts as a
                // lost datagram.
                let datagram = postcard::to_allocvec(&("example", message))?;
                let address = String::from_utf8_lossy(&routes[&to]).parse::<SocketAddr>();
                _ = address.map(|address| socket.send_to(&datagram, address));
            }
        }
        socket.set_read_timeout(Some(node.timeout(now())))?;
        // An error is a timeout, or on Windows the report that an earlier datagram found a closed port.
        let length = socket.recv(&mut buffer).unwrap_or(0);
        if let Ok(("example", message)) = postcard::from_bytes::<(&str, Message)>(&buffer[..length]) {
            node.receive(now(), message.sender.node, message);
        }
    }
}
