//! Three nodes under one fault schedule. Unlike in a `Lab`, every message and record is encoded and decoded.

use alloc::{collections::BTreeMap, format, string::String, vec::Vec};
use core::{convert::Infallible, fmt::Debug, time::Duration};

use bytes::{Bytes, BytesMut};
use quorate_machine::{Durable, Effect, Machine, NodeId, Rng, Seed, Stepper, Time};
use quorate_wire::{Codec, Postcard, frame};
use serde::{Serialize, de::DeserializeOwned};

use crate::{
    digest::{Digest, decode},
    network::{Network, Packet},
};

/// The ids do not fit into 32 bits, and neither does the time in milliseconds.
pub(crate) const IDS: [NodeId; 3] = [NodeId(1 << 40), NodeId(2 << 40), NodeId(3 << 40)];
const UPTIME: Duration = Duration::from_millis(1 << 33);
const FRAME_BYTES_MAX: u32 = 1 << 20;

pub(crate) type Image<A> = <<A as Application>::Machine as Durable>::Image;
type Command<A> = <<A as Application>::Machine as Machine>::Command;
type Event<A> = <<A as Application>::Machine as Machine>::Event;

/// What uses the state machine of one node. It loses its state in a crash.
pub(crate) trait Application: Default {
    type Machine: Durable<
            Message: Serialize + DeserializeOwned,
            Record: Serialize + DeserializeOwned,
            Event: Debug,
            Error: Debug,
        >;
    /// The time between two commands.
    const PACE: Duration = Duration::from_millis(40);

    fn start(id: NodeId, image: Image<Self>, seed: Seed, now: Time) -> Self::Machine;

    /// The command that creates the cluster, if the protocol needs one.
    fn new_cluster() -> Option<Command<Self>> {
        None
    }

    fn command(number: u64) -> Command<Self>;

    fn react(&mut self, _event: Event<Self>) -> Option<Command<Self>> {
        None
    }

    /// Adds the payloads that the `Debug` of an event shortens.
    fn digest(_event: &Event<Self>, _digest: &mut Digest) {}

    /// A name for the tally, if the variant of the event does not show what has happened.
    fn label(_event: &Event<Self>) -> Option<&'static str> {
        None
    }

    /// The node that a message to `id` reaches.
    fn resolve(&self, id: NodeId) -> NodeId {
        id
    }
}

/// A key or value whose length varies with the number.
pub(crate) fn payload(number: u64) -> Bytes {
    format!("value {:x}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (number % 60)).into()
}

/// How often each label or variant of `Event` has been emitted, and how often a message was `Lost`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally(BTreeMap<String, u64>);

impl Tally {
    fn add(&mut self, text: &str) {
        let variant = text.split([' ', '(']).next().unwrap();
        *self.0.entry(variant.into()).or_default() += 1;
    }

    #[track_caller]
    pub(crate) fn assert_at_least(&self, minimum: u64, variant: &str) {
        let count = self.0.get(variant).copied().unwrap_or(0);
        assert!(count >= minimum, "expected {variant} at least {minimum} times: {self:?}");
    }
}

/// Submits 240 commands. One node is down for 100 of them, and each node recovers from a checkpoint and a WAL.
pub(crate) fn run<A: Application>(digest: &mut Digest) -> Tally {
    let mut cluster = Cluster::<A> {
        digest,
        tally: Tally::default(),
        now: Time::ZERO + UPTIME,
        rng: Rng::new(7),
        network: Network::new(),
        processes: [None, None, None],
        wals: Default::default(),
    };
    for node in 0..IDS.len() {
        cluster.restart(node);
    }
    if let (Some(process), Some(command)) = (&mut cluster.processes[0], A::new_cluster()) {
        process.stepper.submit(cluster.now, command);
    }
    cluster.advance(Duration::from_secs(2));

    for number in 0..240 {
        let node = usize::try_from(cluster.rng.below(3)).unwrap();
        if let Some(process) = &mut cluster.processes[node] {
            process.stepper.submit(cluster.now, A::command(number));
        }
        cluster.advance(A::PACE);

        match number {
            40 => cluster.processes[2] = None,
            140 => cluster.restart(2),
            170 => cluster.restart(0),
            205 => cluster.restart(1),
            _ if number % 25 == 0 => cluster.checkpoint(),
            _ => {}
        }
    }
    cluster.advance(Duration::from_secs(4));
    cluster.tally
}

struct Process<A: Application> {
    stepper: Stepper<A::Machine>,
    application: A,
}

struct Cluster<'a, A: Application> {
    digest: &'a mut Digest,
    tally: Tally,
    now: Time,
    rng: Rng,
    network: Network,
    /// `None` while the node is down.
    processes: [Option<Process<A>>; 3],
    wals: [Vec<Vec<u8>>; 3],
}

impl<A: Application> Cluster<'_, A> {
    fn restart(&mut self, node: usize) {
        self.processes[node] = None;
        let mut image = Image::<A>::default();
        for record in &self.wals[node] {
            A::Machine::absorb(&mut image, decode(record)).unwrap();
        }
        let stepper = Stepper::new(A::start(
            IDS[node],
            image,
            Seed::from_parts(self.rng.draw(), self.now.as_nanos()),
            self.now,
        ));
        self.processes[node] = Some(Process { stepper, application: A::default() });

        // What the recovery emits is not counted, so a restored snapshot in the tally has come from a peer.
        let tally = self.tally.clone();
        self.poll(node);
        self.tally = tally;
    }

    fn checkpoint(&mut self) {
        for (process, wal) in self.processes.iter_mut().zip(&mut self.wals) {
            let Some(Process { stepper, .. }) = process else { continue };
            let Ok(ticket) = stepper.checkpoint::<Infallible>(|records| {
                *wal = records.iter().map(|record| self.digest.encode(record)).collect();
                Ok(())
            });
            if let Some(ticket) = ticket {
                stepper.persisted(self.now, ticket);
            }
        }
    }

    fn advance(&mut self, duration: Duration) {
        let end = self.now + duration;
        while self.now < end {
            while let Some(packet) = self.network.receive(self.now) {
                self.deliver(&packet);
            }
            for node in 0..IDS.len() {
                self.poll(node);
            }

            let mut next = end.min(self.network.next_arrival());
            for process in self.processes.iter().flatten() {
                next = next.min(self.now + process.stepper.timeout(self.now));
            }
            self.now = next;
        }
    }

    fn deliver(&mut self, packet: &Packet) {
        let Some(node) = IDS.iter().position(|id| *id == packet.to) else { return };
        let Some(process) = &mut self.processes[node] else { return };
        let body = frame::decode(FRAME_BYTES_MAX, &mut BytesMut::from(&packet.bytes[..])).unwrap().unwrap();
        process.stepper.receive(self.now, packet.from, decode(&body));
    }

    fn poll(&mut self, node: usize) {
        let Some(Process { stepper, application }) = &mut self.processes[node] else { return };
        while let Some(effect) = stepper.poll(self.now) {
            self.digest.bytes(&self.now.as_nanos().to_le_bytes());
            match effect {
                Effect::Send { to, message } => {
                    let mut bytes = Vec::new();
                    frame::encode(FRAME_BYTES_MAX, &mut bytes, |body| Postcard::encode(&message, body))
                        .unwrap();
                    self.digest.bytes(&to.0.to_le_bytes());
                    self.digest.bytes(&bytes);

                    let packet = Packet { from: IDS[node], to: application.resolve(to), bytes };
                    if !self.network.send(self.now, &packet) {
                        self.tally.add("Lost");
                    }
                }
                Effect::Persist { ticket, record } => {
                    self.wals[node].push(self.digest.encode(&record));
                    if let Some(ticket) = ticket {
                        stepper.persisted(self.now, ticket);
                    }
                }
                Effect::Emit(event) => {
                    let text = format!("{event:?}");
                    self.digest.bytes(text.as_bytes());
                    A::digest(&event, self.digest);
                    self.tally.add(A::label(&event).unwrap_or(&text));
                    if let Some(command) = application.react(event) {
                        stepper.submit(self.now, command);
                    }
                }
            }
        }
    }
}
