//! A state machine that contains many replicated registers, and the writes of its clients.

use std::{
    collections::{BTreeSet, VecDeque},
    hash::Hasher,
};

use quorate_machine::{
    Durable, Effect, Input, InputOf, Machine, NodeId, Outbox, OutboxOf, Seed, Tag, Ticket, Time,
};

use crate::sim::{
    subjects::register::{Config, Event, Message, Register, Version},
    workload::RESEND_AFTER,
};

/// The number of a register in a [`RegisterSet`].
pub type RegisterId = u32;

/// A message, command, record or event of one register.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Keyed<T> {
    /// The register.
    pub key: RegisterId,
    /// What the register receives or produces.
    pub inner: T,
}

/// Many registers in one machine, so that a step of the host can carry many messages.
#[derive(Clone, Debug)]
pub struct RegisterSet {
    registers: Vec<Register>,
    /// The registers that have a deadline.
    due: BTreeSet<(Time, usize)>,
    /// The deadline of each register, as it is stored in `due`.
    deadlines: Vec<Option<Time>>,
    /// The tickets that each register waits for, in rising order.
    unsynced: VecDeque<(Ticket, usize)>,
    scratch: OutboxOf<Register>,
}

/// The configuration of a node.
#[derive(Clone, Copy, Debug)]
pub struct RegisterSetConfig {
    /// This node; n1 writes.
    pub id: NodeId,
    /// The number of nodes.
    pub nodes: u8,
    /// The number of registers.
    pub registers: RegisterId,
}

impl RegisterSet {
    fn step_register(
        &mut self,
        position: usize,
        now: Time,
        input: InputOf<Register>,
        out: &mut OutboxOf<Self>,
    ) {
        let Self { registers, due, deadlines, unsynced, scratch } = self;
        let Some(register) = registers.get_mut(position) else { return };
        let key = RegisterId::try_from(position).unwrap_or(RegisterId::MAX);

        out.embed(
            scratch,
            |inner| register.step(now, input, inner),
            |effect, out| match effect {
                Effect::Send { to, message } => out.send(to, Keyed { key, inner: message }),
                Effect::Persist { ticket, record } => {
                    if let Some(ticket) = ticket {
                        unsynced.push_back((ticket, position));
                    }
                    out.place_record(ticket, Keyed { key, inner: record });
                }
                Effect::Emit(event) => out.emit(Keyed { key, inner: event }),
            },
        );

        let deadline = register.deadline();
        if deadlines[position] != deadline {
            if let Some(before) = deadlines[position] {
                due.remove(&(before, position));
            }
            if let Some(deadline) = deadline {
                due.insert((deadline, position));
            }
            deadlines[position] = deadline;
        }
    }
}

impl Machine for RegisterSet {
    type Message = Keyed<Message>;
    type Command = Keyed<u64>;
    type Record = Keyed<Version>;
    type Event = Keyed<Event>;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Receive { from, message: Keyed { key, inner } } => {
                self.step_register(index(key), now, Input::Receive { from, message: inner }, out);
            }
            Input::Submit { tag, command: Keyed { key, inner } } => {
                self.step_register(index(key), now, Input::Submit { tag, command: inner }, out);
            }
            Input::Persisted(ticket) => {
                while let Some(&(issued, position)) = self.unsynced.front()
                    && issued <= ticket
                {
                    self.unsynced.pop_front();
                    self.step_register(position, now, Input::Persisted(issued), out);
                }
            }
            Input::Wake => {
                while let Some(&(deadline, position)) = self.due.first()
                    && deadline <= now
                {
                    self.step_register(position, now, Input::Wake, out);
                }
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.due.first().map(|(deadline, _)| *deadline)
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        for register in &self.registers {
            register.digest(hasher);
        }
    }
}

impl Durable for RegisterSet {
    type Config = RegisterSetConfig;
    type Image = Vec<Version>;
    type Error = core::convert::Infallible;

    fn absorb(image: &mut Vec<Version>, record: Keyed<Version>) -> Result<(), Self::Error> {
        let position = index(record.key);
        if image.len() <= position {
            image.resize(position + 1, Version::default());
        }
        Register::absorb(&mut image[position], record.inner)
    }

    fn recover(
        config: RegisterSetConfig,
        image: Vec<Version>,
        mut seed: Seed,
        now: Time,
    ) -> Result<Self, Self::Error> {
        let RegisterSetConfig { id, nodes, registers } = config;
        let members: Vec<_> = (1..=u64::from(nodes)).map(NodeId).collect();
        let registers: Vec<Register> = (0..index(registers))
            .map(|position| {
                let members = members.clone();
                let config = Config { id, writer: NodeId(1), members, resend_after: RESEND_AFTER };
                Register::recover(
                    config,
                    image.get(position).copied().unwrap_or_default(),
                    seed.derive(),
                    now,
                )
            })
            .collect::<Result<_, _>>()?;

        let deadlines: Vec<_> = registers.iter().map(Machine::deadline).collect();
        let due =
            deadlines.iter().enumerate().filter_map(|(position, due)| Some(((*due)?, position))).collect();
        Ok(Self { registers, due, deadlines, unsynced: VecDeque::new(), scratch: Outbox::new() })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Keyed<Version>)) {
        for (key, register) in (0..).zip(&self.registers) {
            register.checkpoint(&mut |inner| {
                if inner != Version::default() {
                    record(Keyed { key, inner }); // an image ends at its last written register
                }
            });
        }
    }
}

/// The first commands of the clients.
pub(crate) fn first_writes(registers: RegisterId) -> impl Iterator<Item = Keyed<u64>> {
    (0..registers).map(|key| Keyed { key, inner: 1 })
}

/// The next command after this event; `None` when `writes` values are written.
pub(crate) fn next_write(event: &Keyed<Event>, writes: u64) -> Option<Keyed<u64>> {
    match event.inner {
        Event::Written { version, .. } if version.number < writes => {
            Some(Keyed { key: event.key, inner: version.number + 1 })
        }
        Event::Written { .. } | Event::Refused { .. } => None,
    }
}

/// The command that the event answers.
pub(crate) const fn tag_of(event: &Keyed<Event>) -> Tag {
    match event.inner {
        Event::Written { tag, .. } | Event::Refused { tag, .. } => tag,
    }
}

fn index(key: RegisterId) -> usize {
    usize::try_from(key).unwrap_or(usize::MAX)
}
