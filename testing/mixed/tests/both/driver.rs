//! Drives a state machine of one version, and encodes its messages and records. The types of `machine` are those of
//! that version, and the others are those of the `Lab`.

use std::{any::type_name, fmt::Debug};

use quorate_machine::{Input, InputOf, NodeId, OutboxOf, Seed, Tag, Time};
use serde::{Serialize, de::DeserializeOwned};

use super::machine;
use crate::node::{Node, Packet, Process, Report, Request, Start, Status, Version};

/// What differs between the protocols.
pub trait Adapter:
    machine::Durable<
        Message: Serialize + DeserializeOwned + Debug + PartialEq,
        Record: Serialize + DeserializeOwned,
        Error: Debug,
    > + 'static
{
    fn start(start: &Start, image: Self::Image, seed: machine::Seed, now: machine::Time) -> Self;

    /// Returns the command for a request, or `None` if it has none.
    fn command(&self, request: Request) -> Option<Self::Command>;

    fn report(event: Self::Event) -> Option<Report>;

    fn summary(&self) -> Status;
}

struct Driver<M: Adapter> {
    machine: M,
    version: Version,
    out: machine::OutboxOf<M>,
}

pub fn start<M: Adapter>(start: &Start, wal: &[Vec<u8>], seed: &Seed, now: Time) -> Box<dyn Process> {
    let mut image = M::Image::default();
    for record in wal {
        M::absorb(&mut image, decode(record)).expect("the WAL must replay");
    }

    let seed = machine::Seed::from_parts(seed.number(), seed.unix_nanos());
    let machine = M::start(start, image, seed, machine::Time::from_nanos(now.as_nanos()));
    Box::new(Driver { machine, version: start.version, out: machine::Outbox::new() })
}

impl<M: Adapter> Process for Driver<M> {
    fn step(&mut self, now: Time, input: InputOf<Node>, out: &mut OutboxOf<Node>) {
        let now = machine::Time::from_nanos(now.as_nanos());
        let input = match input {
            Input::Receive { from, message } => {
                let decoded = decode(&message.bytes);
                if message.sender != self.version {
                    out.emit(Report::Received(message));
                }
                machine::Input::Receive { from: machine::NodeId(from.0), message: decoded }
            }
            Input::Submit { tag: Tag(tag), command: request } => {
                let Some(command) = self.machine.command(request) else { return };
                machine::Input::Submit { tag: machine::Tag(tag), command }
            }
            Input::Persisted(ticket) => machine::Input::Persisted(machine::Ticket(ticket.0)),
            Input::Wake => machine::Input::Wake,
        };

        self.machine.step(now, input, &mut self.out);
        self.translate_effects(out);
    }

    fn deadline(&self) -> Option<Time> {
        self.machine.deadline().map(|deadline| Time::from_nanos(deadline.as_nanos()))
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Vec<u8>)) {
        self.machine.checkpoint(&mut |next| record(encode(&next)));
    }

    fn status(&self) -> Status {
        self.machine.summary()
    }
}

impl<M: Adapter> Driver<M> {
    fn translate_effects(&mut self, out: &mut OutboxOf<Node>) {
        for effect in self.out.drain() {
            match effect {
                machine::Effect::Send { to, message } => {
                    let bytes = encode(&message);
                    assert_eq!(decode::<M::Message>(&bytes), message, "the encoding has changed a message");
                    out.send(NodeId(to.0), Packet { sender: self.version, bytes });
                }
                machine::Effect::Persist { ticket: Some(ticket), record } => {
                    let issued = out.persist(encode(&record));
                    assert_eq!(issued.0, ticket.0, "both outboxes must number their tickets alike");
                }
                machine::Effect::Persist { ticket: None, record } => out.note(encode(&record)),
                machine::Effect::Emit(event) => {
                    if let Some(report) = M::report(event) {
                        out.emit(report);
                    }
                }
            }
        }
    }
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(value).unwrap()
}

pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> T {
    let Ok((value, [])) = postcard::take_from_bytes(bytes) else {
        panic!("{} cannot decode all of this {}: {bytes:?}", module_path!(), type_name::<T>());
    };
    value
}
