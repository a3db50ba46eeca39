//! Runs the workload in turmoil: the same state machine behind a small async host, with one simulated UDP
//! socket per node.

use core::{cell::Cell, convert::Infallible, time::Duration};
use std::{collections::VecDeque, io::ErrorKind, net::SocketAddr, rc::Rc};

use quorate_machine::{Durable, Effect, Input, InputOf, Machine, NodeId, Outbox, OutboxOf, Seed, Tag, Time};
use tokio::time::{Instant, sleep_until};
use turmoil::{Builder, net::UdpSocket};

use crate::sim::{
    Keyed, Outcome, RegisterSet, RegisterSetConfig, Workload,
    registers::{first_writes, next_write},
    subjects::register::{Message, Version},
    workload::LATENCY,
};

const PORT: u16 = 1;

/// An encoded message: 4 bytes for the register, 1 for the kind, and 8 each for the version number and value.
type Datagram = [u8; 21];

/// The results of all nodes so far.
#[derive(Default)]
struct Counts {
    writes: Cell<u64>,
    messages: Cell<u64>,
}

/// Runs the workload until every write is done and every reply has arrived.
pub(crate) fn run(workload: Workload) -> Outcome {
    let mut sim = Builder::new()
        .rng_seed(1)
        .tick_duration(LATENCY)
        .min_message_latency(LATENCY)
        .max_message_latency(LATENCY)
        .simulation_duration(Duration::from_secs(1_000_000))
        .udp_capacity(
            2 * usize::from(workload.nodes) * usize::try_from(workload.registers).unwrap_or(usize::MAX),
        )
        .build();
    let counts = Rc::new(Counts::default());
    for id in 2..=u64::from(workload.nodes) {
        let counts = Rc::clone(&counts);
        sim.host(name(id), move || Host::serve(workload, NodeId(id), Rc::clone(&counts)));
    }
    sim.client(name(1), Host::serve(workload, NodeId(1), Rc::clone(&counts)));
    let result = sim.run();
    assert!(result.is_ok(), "{workload:?}: {result:?}");
    Outcome { writes: counts.writes.get(), messages: counts.messages.get() }
}

fn name(id: u64) -> String {
    format!("n{id}")
}

/// A node: a machine, a perfect disk and a socket.
struct Host {
    workload: Workload,
    machine: RegisterSet,
    out: OutboxOf<RegisterSet>,
    socket: UdpSocket,
    /// The address of n1, n2, …
    peers: Vec<SocketAddr>,
    start: Instant,
    /// Inputs from the node itself: acknowledgements, and its clients' next commands.
    inputs: VecDeque<InputOf<RegisterSet>>,
    next_tag: u64,
    counts: Rc<Counts>,
}

impl Host {
    /// Runs a node. The writer stops when its clients are done, and the other nodes never stop.
    async fn serve(workload: Workload, id: NodeId, counts: Rc<Counts>) -> turmoil::Result {
        let socket = UdpSocket::bind(("0.0.0.0", PORT)).await?;
        let peers =
            (1..=u64::from(workload.nodes)).map(|id| (turmoil::lookup(name(id)), PORT).into()).collect();
        let config = RegisterSetConfig { id, nodes: workload.nodes, registers: workload.registers };
        let Ok::<_, Infallible>(machine) =
            RegisterSet::recover(config, Vec::new(), Seed::from_parts(id.0, 0), Time::ZERO);
        let start = Instant::now();
        let mut host = Self {
            workload,
            machine,
            out: Outbox::new(),
            socket,
            peers,
            start,
            inputs: VecDeque::new(),
            next_tag: 1,
            counts,
        };
        if id == NodeId(1) {
            for write in first_writes(workload.registers) {
                host.submit(write);
            }
        }
        let mut bytes = Datagram::default();
        loop {
            host.process_inputs(&mut bytes)?;
            match host.machine.deadline() {
                None if host.counts.writes.get() == workload.expected().writes && id == NodeId(1) => {
                    return Ok(());
                }
                None => host.socket.readable().await?,
                Some(deadline) => {
                    let due = host.start + Duration::from_nanos(deadline.as_nanos());
                    tokio::select! {
                        readable = host.socket.readable() => readable?,
                        () = sleep_until(due) => {}
                    }
                }
            }
        }
    }

    /// Feeds the machine with all inputs in the order of its contract: first the messages, then a wake.
    fn process_inputs(&mut self, bytes: &mut Datagram) -> turmoil::Result {
        loop {
            while let Some(input) = self.inputs.pop_front() {
                self.feed(input)?;
            }
            match self.socket.try_recv_from(bytes) {
                Ok((_, from)) => self.receive(from, bytes)?,
                Err(error) if error.kind() != ErrorKind::WouldBlock => return Err(error.into()),
                Err(_) if self.machine.deadline().is_some_and(|at| at <= self.now()) => {
                    self.feed(Input::Wake)?;
                }
                Err(_) => return Ok(()),
            }
        }
    }

    fn receive(&mut self, from: SocketAddr, bytes: &Datagram) -> turmoil::Result {
        self.counts.messages.set(self.counts.messages.get() + 1);
        let sender = self.peers.iter().zip(1..).find(|(peer, _)| **peer == from);
        match (sender, decode(bytes)) {
            (Some((_, id)), Some(message)) => self.feed(Input::Receive { from: NodeId(id), message }),
            _ => Ok(()),
        }
    }

    fn feed(&mut self, input: InputOf<RegisterSet>) -> turmoil::Result {
        self.machine.step(self.now(), input, &mut self.out);
        let mut out = core::mem::take(&mut self.out);
        for effect in out.drain() {
            match effect {
                Effect::Send { to, message } => self.send(to, message)?,
                Effect::Persist { ticket, .. } => self.inputs.extend(ticket.map(Input::Persisted)),
                Effect::Emit(event) => {
                    self.counts.writes.set(self.counts.writes.get() + 1);
                    if let Some(write) = next_write(&event, self.workload.writes) {
                        self.submit(write);
                    }
                }
            }
        }
        self.out = out;
        Ok(())
    }

    fn send(&self, to: NodeId, message: Keyed<Message>) -> turmoil::Result {
        let index = usize::try_from(to.0).unwrap_or(0).wrapping_sub(1);
        if let Some(peer) = self.peers.get(index) {
            self.socket.try_send_to(&encode(message), *peer)?;
        }
        Ok(())
    }

    fn submit(&mut self, command: Keyed<u64>) {
        let tag = Tag(self.next_tag);
        self.next_tag += 1;
        self.inputs.push_back(Input::Submit { tag, command });
    }

    fn now(&self) -> Time {
        Time::ZERO + self.start.elapsed()
    }
}

fn encode(Keyed { key, inner }: Keyed<Message>) -> Datagram {
    let (kind, number, value) = match inner {
        Message::Store(Version { number, value }) => (0, number, value),
        Message::Stored { number } => (1, number, 0),
    };
    let mut bytes = Datagram::default();
    bytes[..4].copy_from_slice(&key.to_le_bytes());
    bytes[4] = kind;
    bytes[5..13].copy_from_slice(&number.to_le_bytes());
    bytes[13..].copy_from_slice(&value.to_le_bytes());
    bytes
}

fn decode(bytes: &Datagram) -> Option<Keyed<Message>> {
    let key = u32::from_le_bytes(bytes[..4].try_into().ok()?);
    let number = u64::from_le_bytes(bytes[5..13].try_into().ok()?);
    let value = u64::from_le_bytes(bytes[13..].try_into().ok()?);
    let inner = match bytes[4] {
        0 => Message::Store(Version { number, value }),
        _ => Message::Stored { number },
    };
    Some(Keyed { key, inner })
}
