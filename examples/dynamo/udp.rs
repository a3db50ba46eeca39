//! Runs one node on a UDP socket. Two threads wait for datagrams and for the console, and the loop waits for both.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a driver has a clock and threads")]

use std::{
    collections::{BTreeMap, BTreeSet},
    error::Error,
    io::{self, Write as _},
    net::{SocketAddr, UdpSocket},
    sync::mpsc::{self, Receiver, Sender, SyncSender},
    thread,
    time::Instant,
};

use quorate_gossip as gossip;
use quorate_machine::{
    Durable, Effect,
    Either::{First, Second},
    Machine, NodeId, Seed, Stepper, Time,
};

use super::{
    console,
    message::{Command, Event, Outcome},
    node::{self, Node},
};

type Result<T> = std::result::Result<T, Box<dyn Error>>;
type Message = <Node as Machine>::Message;

/// Distinguishes this cluster's datagrams from stray ones. A datagram is the label, the sender, the receiver and the message.
const LABEL: &str = "dynamo";

pub(super) enum Arrival {
    Message(NodeId, Message),
    Command(Command),
    EndOfInput(io::Result<()>),
}

pub(super) fn run(arguments: &[String]) -> Result<()> {
    let [id, address, seeds @ ..] = arguments else {
        return Err("the arguments are: ID IP:PORT [IP:PORT of another node]...".into());
    };
    let id: NodeId = id.parse()?;
    let mut seed_addresses = Vec::new();
    for seed in seeds {
        seed_addresses.push(parse_address(seed)?.to_string().into());
    }

    let socket = UdpSocket::bind(parse_address(address)?);
    let socket = socket.map_err(|error| format!("cannot listen on {address}: {error}"))?;
    let address = socket.local_addr()?;
    let pair =
        Node::recover(node::config(id, address.to_string()), Default::default(), Seed::random(), Time::ZERO)?;
    let mut node = Stepper::new(pair);
    node.submit(Time::ZERO, First(gossip::Command::Join(seed_addresses)));
    writeln!(io::stdout(), "{id} listens on {address}")?;

    let (to_loop, arrivals) = mpsc::sync_channel(256);
    let (to_console, outcomes) = mpsc::channel();
    let from_socket = to_loop.clone();
    let receiving = socket.try_clone()?;
    thread::spawn(move || receive(id, &receiving, &from_socket));
    thread::spawn(move || {
        let result = console::run(&to_loop, &outcomes);
        let _ = to_loop.send(Arrival::EndOfInput(result)); // the loop may have failed already
    });
    drive(id, node, &socket, &arrivals, &to_console)
}

fn parse_address(text: &str) -> Result<SocketAddr> {
    let invalid = format!("{text:?} is not an address that other nodes can reach, such as 127.0.0.1:7001");
    let address = match text.parse::<SocketAddr>() {
        Ok(address) if !address.ip().is_unspecified() => address,
        _ => return Err(invalid.into()),
    };
    if !address.ip().is_loopback() {
        return Err(format!("{address} is not a loopback address, and peers are not authenticated").into());
    }
    Ok(address)
}

fn drive(
    id: NodeId,
    mut node: Stepper<Node>,
    socket: &UdpSocket,
    arrivals: &Receiver<Arrival>,
    console: &Sender<Outcome>,
) -> Result<()> {
    let started = Instant::now();
    let now = || Time::ZERO + started.elapsed();
    // Gossip reports the addresses, and both halves use them.
    let mut routes = BTreeMap::new();
    let mut has_caught_up = false;
    // The addresses for which an error has been logged since the peers last changed.
    let mut failing = BTreeSet::new();

    loop {
        while let Some(effect) = node.poll(now()) {
            match effect {
                Effect::Send { to, message } => {
                    let Some(address) = routes.get(&to) else { continue };
                    let datagram = postcard::to_vec(&(LABEL, id, to, message))?;

                    // Both halves tolerate loss, but an error can last, as with an address of another IP version.
                    if let Err(error) = send(socket, address, &datagram)
                        && failing.insert(address.clone())
                    {
                        eprintln!("cannot send a datagram to {}: {error}", String::from_utf8_lossy(address));
                    }
                }
                Effect::Persist { .. } => {} // neither half writes records
                Effect::Emit(event) => {
                    if let Some(command) = node::react(&event) {
                        node.submit(now(), command);
                    }
                    match event {
                        First(event) => {
                            routes.extend(event.route());
                            report(&event)?;
                        }
                        Second(Event { outcome: Outcome::PeersChanged, .. }) => failing.clear(),
                        Second(Event { outcome, .. }) => console.send(outcome)?,
                    }
                }
            }
        }
        routes.retain(|id, _| node.machine().first().member(*id).is_some());

        if !has_caught_up && node.machine().second().has_caught_up {
            has_caught_up = true;
            eprintln!("{id} has fetched its keys, and serves requests");
        }

        match arrivals.recv_timeout(node.timeout(now())) {
            Ok(Arrival::Message(from, message)) => node.receive(now(), from, message),
            Ok(Arrival::Command(command)) => _ = node.submit(now(), Second(command)),
            Ok(Arrival::EndOfInput(result)) => return Ok(result?),
            Err(_) => {} // a timer is due
        }
    }
}

/// Logs membership changes. Fails if the node cannot continue.
#[expect(clippy::wildcard_enum_match_arm, reason = "this example uses few of gossip's features")]
fn report(event: &gossip::Event) -> Result<()> {
    match event {
        gossip::Event::Up(member) => eprintln!("{} is up", member.id),
        gossip::Event::Gone { id, .. } => eprintln!("{id} is gone"),
        gossip::Event::Refused { refusal, .. } => return Err(refusal.to_string().into()),
        gossip::Event::Replaced { by } => {
            return Err(format!("the node at {:?} has the same id", String::from_utf8_lossy(by)).into());
        }
        _ => {}
    }
    Ok(())
}

fn send(socket: &UdpSocket, address: &gossip::Bytes, datagram: &[u8]) -> Result<()> {
    let address: SocketAddr = std::str::from_utf8(address)?.parse()?;
    socket.send_to(datagram, address)?;
    Ok(())
}

fn receive(id: NodeId, socket: &UdpSocket, arrivals: &SyncSender<Arrival>) {
    let mut buffer = vec![0; 1 << 16];
    loop {
        // Windows reports here that an earlier datagram has found a closed port.
        let Ok(length) = socket.recv(&mut buffer) else { continue };
        let datagram = postcard::from_bytes::<(&str, NodeId, NodeId, Message)>(&buffer[..length]);
        let Ok((LABEL, from, to, message)) = datagram else { continue };

        // Another node may have had this address. Only gossip also sends to addresses whose id it does not know.
        let is_for_this_node = to == id && from != id;
        if is_for_this_node || matches!(message, First(_)) {
            let _ = arrivals.try_send(Arrival::Message(from, message)); // a full queue drops it
        }
    }
}
