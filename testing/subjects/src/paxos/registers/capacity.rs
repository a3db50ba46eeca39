//! A node rejects a command or ignores a request only when that is due, by an independent count of its commands,
//! registers and records.

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;
use litemap::LiteMap;
use quorate_machine::{Effect, Input, InputOf, Machine as _, NodeId, Outbox, Tag, Ticket, Time};
use quorate_paxos::registers::{Command, Config, Counters, Event, Image, Record, Refusal, Registers};
use quorate_sim::{Invariant, Step, StepKind, Subject as _, View};

use super::Cluster;

#[derive(Default)]
pub(super) struct RejectionsAreDue {
    loads: LiteMap<NodeId, Load>,
    /// The command that the current step submits.
    submitted: Option<Command>,
}

/// What occupies a node since its start.
struct Load {
    config: Config,
    /// The node ignores a clock that goes backwards.
    now: Time,
    /// The commands without an outcome, each with the time of its submission.
    open: LiteMap<Tag, Time>,
    /// The registers with a promise or a vote.
    stored: BTreeSet<Bytes>,
    /// The registers with a vote.
    written: BTreeSet<Bytes>,
    unsynced: VecDeque<Ticket>,
    counters: Counters,
}

impl Invariant<Cluster> for RejectionsAreDue {
    fn name(&self) -> &'static str {
        "rejections are due"
    }

    fn before(&mut self, _: NodeId, input: &InputOf<Registers>) {
        if let Input::Submit { command, .. } = input {
            self.submitted = Some(command.clone());
        }
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        let Some(registers) = node.machine() else { return Ok(()) };
        if step.kind == StepKind::Started {
            let config = Cluster.config(step.node, view.plan(), node.app());
            self.loads.insert(step.node, Load::new(config, node.image()));
        }
        let Some(load) = self.loads.get_mut(&step.node) else { return Ok(()) };

        load.now = load.now.max(step.local);
        match (step.kind, self.submitted.take()) {
            (StepKind::Submit(tag), Some(command)) => load.on_submit(tag, &command, step)?,
            (StepKind::Persisted(upto), _) => load.unsynced.retain(|ticket| *ticket > upto),
            _ => {}
        }

        let written_before = load.written.len();
        for effect in step.effects {
            match effect {
                Effect::Persist { ticket, record } => load.on_record(*ticket, record),
                Effect::Emit(event) => load.on_outcome(event)?,
                Effect::Send { .. } => {}
            }
        }

        if step.kind == StepKind::Started || load.written.len() > written_before {
            load.check_creation(registers)?;
        }
        load.check_status(registers)
    }
}

impl Load {
    fn new(config: Config, image: &Image) -> Self {
        let voted = image.registers.iter().filter(|(_, acceptor)| acceptor.vote.is_some());
        Self {
            config,
            now: Time::ZERO,
            open: LiteMap::new(),
            stored: image.registers.keys().cloned().collect(),
            written: voted.map(|(key, _)| key.clone()).collect(),
            unsynced: VecDeque::new(),
            counters: Counters::default(),
        }
    }

    fn is_full(&self) -> bool {
        self.written.len() >= self.config.registers_max
    }

    fn is_busy(&self) -> bool {
        self.open.len() >= self.config.outstanding_max
    }

    /// A command is rejected immediately if it is too large or has no slot, and for no other reason.
    fn on_submit(&mut self, tag: Tag, command: &Command, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some(key) = command.key() else { return Ok(()) };
        let key_bytes = key.len();
        let value_bytes =
            if let Command::Swap { value: Some(value), .. } = command { value.len() } else { 0 };
        let due = if key_bytes > self.config.key_bytes_max {
            Some(Refusal::TooLarge { bytes: key_bytes, max: self.config.key_bytes_max })
        } else if value_bytes > self.config.value_bytes_max {
            Some(Refusal::TooLarge { bytes: value_bytes, max: self.config.value_bytes_max })
        } else {
            self.is_busy().then_some(Refusal::Busy)
        };

        let given = step.effects.iter().find_map(|effect| match effect {
            Effect::Emit(Event::Refused { refusal, .. }) => Some(*refusal),
            _ => None,
        });
        if given != due {
            return Err(format!("{} responds to {command:?} with {given:?} instead of {due:?}", step.node));
        }

        if due.is_none() {
            self.open.insert(tag, self.now);
        }
        Ok(())
    }

    fn on_record(&mut self, ticket: Option<Ticket>, record: &Record) {
        self.unsynced.extend(ticket);
        if let Record::Promise { key, .. } | Record::Vote { key, .. } = record {
            self.stored.insert(key.clone());
        }
        if let Record::Vote { key, .. } = record {
            self.written.insert(key.clone());
        }
    }

    fn on_outcome(&mut self, event: &Event) -> Result<(), String> {
        let Some(since) = event.tag().and_then(|tag| self.open.remove(&tag)) else { return Ok(()) };
        let Event::Refused { command, refusal, .. } = event else { return Ok(()) };

        let creates = matches!(command, Command::Swap { key, version: 0, .. } if !self.written.contains(key));
        let is_due = match refusal {
            Refusal::Full => creates && self.is_full(),
            Refusal::NoQuorum | Refusal::Waiting(_) => since + self.config.outcome_timeout <= self.now,
            _ => false,
        };
        if is_due {
            return Ok(());
        }
        Err(format!("{event:?} is not due on {}, which has voted for {:?}", self.config.id, self.written))
    }

    /// Asks a copy of the node to create another register. It must reject that exactly if it is full.
    fn check_creation(&self, registers: &Registers) -> Result<(), String> {
        if self.is_busy() {
            return Ok(());
        }

        let tag = Tag(u64::MAX);
        let command = Command::Swap { key: Bytes::from_static(b"unused"), version: 0, value: None };
        let mut copy = registers.clone();
        let mut out = Outbox::new();
        copy.step(self.now, Input::Submit { tag, command: command.clone() }, &mut out);
        copy.step(self.now, Input::Wake, &mut out);

        let rejection = Effect::Emit(Event::Refused { tag, command, refusal: Refusal::Full });
        if out.effects().contains(&rejection) == self.is_full() {
            return Ok(());
        }
        let Config { id, registers_max, .. } = self.config;
        Err(format!(
            "{id} miscounts its registers: it has voted for {:?}, of at most {registers_max}",
            self.written
        ))
    }

    /// The node's counts are right, so they return to zero at rest. It ignores requests only at its limits.
    fn check_status(&mut self, registers: &Registers) -> Result<(), String> {
        let status = registers.status();
        let stored_max = 2 * self.config.registers_max;
        let checks = [
            ("commands", status.outstanding == self.open.len()),
            ("registers", status.registers == self.stored.len() && self.stored.len() <= stored_max),
            ("records", status.unsynced == self.unsynced.len()),
            ("free registers", status.counters.full == self.counters.full || self.stored.len() == stored_max),
            (
                "free records",
                status.counters.busy == self.counters.busy || self.unsynced.len() >= self.config.unsynced_max,
            ),
        ];
        self.counters = status.counters;

        match checks.iter().find(|(_, holds)| !holds) {
            Some((what, _)) => Err(format!("a node miscounts its {what}: {status:?}")),
            None => Ok(()),
        }
    }
}
