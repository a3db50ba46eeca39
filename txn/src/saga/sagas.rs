use alloc::{collections::VecDeque, string::String, vec::Vec};
use core::hash::{Hash, Hasher};

use bytes::Bytes;
use foldhash::fast::FixedState;
use indexmap::IndexMap;
use quorate_machine::{Agenda, Clock, Durable, Input, InputOf, Machine, OutboxOf, Tag, Ticket, Time};
use thiserror::Error;

use super::{
    config::{Config, ConfigError},
    event::{Command, Event, Key, Refusal, Report, Saga},
    open::{Open, Shared, Then},
    places::Places,
    plan::Shape,
    record::{Image, Record, RecordError},
};

/// Runs sagas, as a [`Machine`]. It sends no messages: another node can take over its journal, but not part of its work.
#[derive(Clone, Debug)]
pub struct Sagas {
    /// When to start, until the node has started.
    starts_at: Option<Time>,
    /// How many sagas have begun.
    begun: u64,
    /// The open sagas, in any order.
    open: IndexMap<u64, Open, FixedState>,
    shared: Shared,
}

/// Why a node cannot be recovered.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RecoverError {
    /// The configuration or a plan is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A record does not follow from those before it.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// An open saga has a plan that the configuration lacks, or that has changed. Keep the old plan under its name until its sagas have
    /// ended.
    #[error("saga {saga} follows plan {plan}, which has changed or is gone")]
    PlanChanged {
        /// The saga.
        saga: Saga,
        /// The name of its plan.
        plan: String,
    },
}

impl Durable for Sagas {
    type Config = Config;
    type Image = Image;
    type Error = RecoverError;

    fn absorb(image: &mut Image, record: Record) -> Result<(), RecoverError> {
        Ok(image.absorb(record)?)
    }

    fn recover(config: Config, image: Image, _: u64, now: Time) -> Result<Self, RecoverError> {
        config.validate()?;
        let shapes: Vec<_> = config.plans.iter().map(Shape::new).collect();
        let mut open = IndexMap::default();
        for (number, kept) in image.sagas {
            let name = Saga { node: config.id, number };
            let is_same = |shape: &Shape| {
                shape.plan.name() == kept.plan
                    && shape.fingerprint == kept.fingerprint
                    && kept.steps.len() <= shape.takes.len()
            };
            let Some(place) = shapes.iter().position(is_same) else {
                return Err(RecoverError::PlanChanged { saga: name, plan: kept.plan.into_owned() });
            };
            open.insert(number, Open::recovered(name, place, &shapes[place], kept));
        }
        let shared = Shared {
            config,
            shapes,
            clock: Clock::starting(now),
            waits: VecDeque::new(),
            places: Places::default(),
            agenda: Agenda::new(),
        };
        Ok(Self { starts_at: Some(now), begun: image.begun, open, shared })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Record)) {
        for saga in self.in_order() {
            saga.describe(&self.shared.shapes[saga.shape], record);
        }
        if self.begun > 0 && !self.open.contains_key(&self.begun) {
            // The numbers of sagas that have ended are not used again.
            record(Record::Begun {
                number: self.begun,
                plan: "".into(),
                fingerprint: 0,
                input: Bytes::new(),
            });
            record(Record::Ended { number: self.begun });
        }
    }
}

impl Machine for Sagas {
    /// There are none.
    type Message = ();
    type Command = Command;
    type Record = Record;
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        self.shared.clock.advance(now);
        if self.starts_at.take().is_some() {
            self.resume(out);
        }
        match input {
            Input::Receive { .. } => {}
            Input::Submit { tag, command } => self.on_command(tag, command, out),
            Input::Persisted(ticket) => self.on_persisted(ticket, out),
            Input::Wake => self.on_wake(out),
        }
        self.run_queued(out);
    }

    fn deadline(&self) -> Option<Time> {
        self.starts_at.or_else(|| self.shared.agenda.deadline())
    }

    fn digest(&self, mut hasher: &mut dyn Hasher) {
        (self.starts_at.is_some(), self.begun, self.open.len()).hash(&mut hasher);
        self.in_order().for_each(|saga| saga.hash(&mut hasher));
        (&self.shared.waits, &self.shared.places).hash(&mut hasher);
    }
}

impl Sagas {
    /// The calls that keep failing although they must succeed.
    pub fn stuck(&self) -> impl Iterator<Item = Key> {
        self.in_order().flat_map(Open::stuck)
    }

    /// How many sagas are open.
    pub fn open(&self) -> usize {
        self.open.len()
    }

    fn in_order(&self) -> impl Iterator<Item = &Open> {
        let mut sagas: Vec<_> = self.open.values().collect();
        sagas.sort_unstable_by_key(|saga| saga.name.number);
        sagas.into_iter()
    }

    fn on_command(&mut self, tag: Tag, command: Command, out: &mut OutboxOf<Self>) {
        let result = match &command {
            Command::Start { plan, input } => self.start(tag, plan, input, out),
            Command::Report { key, report } => self.on_report(tag, *key, report, out),
            Command::Settle { key } => self.settle(tag, *key, out),
        };
        if let Err(refusal) = result {
            out.emit(Event::Refused { tag, command, refusal });
        }
    }

    fn start(
        &mut self,
        tag: Tag,
        plan: &str,
        input: &Bytes,
        out: &mut OutboxOf<Self>,
    ) -> Result<(), Refusal> {
        let shapes = &self.shared.shapes;
        let place = shapes.iter().position(|shape| shape.plan.name() == plan).ok_or(Refusal::UnknownPlan)?;
        self.shared.check_size(input)?;
        if self.open.len() >= self.shared.config.sagas_max {
            return Err(Refusal::Busy);
        }
        self.begun += 1;
        let saga = Open::new(Saga { node: self.shared.config.id, number: self.begun }, place, input.clone());
        let ticket = out.persist(saga.begun(&shapes[place]));
        self.shared.waits.push_back((ticket, self.begun, Then::Start(tag)));
        self.open.insert(self.begun, saga);
        Ok(())
    }

    fn on_report(
        &mut self,
        tag: Tag,
        key: Key,
        report: &Report,
        out: &mut OutboxOf<Self>,
    ) -> Result<(), Refusal> {
        let saga = self.open.get_mut(&key.saga.number).ok_or(Refusal::NotRunning)?;
        saga.call_of(key).filter(|call| call.attempt > 0).ok_or(Refusal::NotRunning)?;
        if let Report::Done(result) = report {
            self.shared.check_size(result)?;
        }
        saga.judge(key.step as usize, report, &mut self.shared, out);
        out.emit(Event::Noted { tag });
        Ok(())
    }

    fn settle(&mut self, tag: Tag, key: Key, out: &mut OutboxOf<Self>) -> Result<(), Refusal> {
        let saga = self.open.get_mut(&key.saga.number).ok_or(Refusal::NotStuck)?;
        saga.call_of(key).filter(|call| call.is_stuck).ok_or(Refusal::NotStuck)?;
        saga.settle(tag, key, &mut self.shared, out);
        Ok(())
    }

    fn resume(&mut self, out: &mut OutboxOf<Self>) {
        for number in self.open.keys().copied().collect::<Vec<_>>() {
            let ended = self.open.get_mut(&number).and_then(|saga| saga.resume(&mut self.shared, out));
            self.finish(number, ended, out);
        }
    }

    fn on_persisted(&mut self, ticket: Ticket, out: &mut OutboxOf<Self>) {
        if !out.has_issued(ticket) {
            return;
        }
        while self.shared.waits.front().is_some_and(|(waiting, ..)| *waiting <= ticket) {
            let Some((_, number, then)) = self.shared.waits.pop_front() else { return };
            if let Then::Settle(tag, _) = then {
                out.emit(Event::Noted { tag });
            }
            let Some(saga) = self.open.get_mut(&number) else { continue };
            let ended = match then {
                Then::Start(tag) => {
                    out.emit(Event::Started { tag, saga: saga.name });
                    saga.begin_stage(0, &mut self.shared, out);
                    None
                }
                Then::GoOn(step) | Then::Settle(_, step) => saga.go_on(step, &mut self.shared, out),
            };
            self.finish(number, ended, out);
        }
    }

    /// Forgets a saga if it has ended.
    fn finish(&mut self, number: u64, ended: Option<bool>, out: &mut OutboxOf<Self>) {
        let Some(is_done) = ended else { return };
        if let Some(mut saga) = self.open.swap_remove(&number) {
            saga.leave_agenda(&mut self.shared);
            out.note(Record::Ended { number });
            out.emit(Event::Ended { saga: saga.name, is_done });
        }
    }

    fn on_wake(&mut self, out: &mut OutboxOf<Self>) {
        let now = self.shared.clock.latest();
        // At the end of time nothing could be due later.
        if now == Time::MAX {
            return;
        }
        while let Some(number) = self.shared.agenda.pop_due(now) {
            if let Some(saga) = self.open.get_mut(&number) {
                saga.on_time(&mut self.shared, out);
            }
        }
    }

    fn run_queued(&mut self, out: &mut OutboxOf<Self>) {
        while self.shared.places.taken() < self.shared.config.running_max {
            let Some((number, step)) = self.shared.places.next() else { return };
            if let Some(saga) = self.open.get_mut(&number) {
                saga.run(step, &mut self.shared, out);
            }
        }
    }
}
