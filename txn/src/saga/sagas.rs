//! An adapter that exposes the executor through the superseded commands and events.

use core::hash::Hasher;

use quorate_machine::{Durable, Effect, Input, InputOf, Machine, Outbox, OutboxOf, Rejected, Time};

use super::{
    config::{Config, ConfigError},
    error::RecoverError,
    event::{Command, Event, Key, Run},
    executor::{self, Executor},
    record::{Image, Record},
};

/// Runs sagas with fixed plans. Superseded by [`Executor`], which adds cancellation, outcomes and plans built
/// from the input.
///
/// Both have the same configuration and records, so an `Executor` continues the sagas in an existing
/// write-ahead log (WAL).
#[derive(Clone, Debug)]
pub struct Sagas {
    executor: Executor,
    /// Empty between steps.
    inner: OutboxOf<Executor>,
}

impl Sagas {
    /// The calls that keep failing although they must succeed.
    pub fn stuck(&self) -> impl Iterator<Item = Key> {
        self.executor.stuck()
    }

    /// How many sagas are open.
    pub fn open(&self) -> usize {
        self.executor.open()
    }
}

impl Durable for Sagas {
    type Config = Config;
    type Image = Image;
    type Error = RecoverError;

    fn absorb(image: &mut Image, record: Record) -> Result<(), RecoverError> {
        Executor::absorb(image, record)
    }

    fn recover(config: Config, image: Image, seed: u64, now: Time) -> Result<Self, RecoverError> {
        // `Run` has no field for the index, so a worker could not distinguish these steps.
        if let Some(plan) = config.plans.iter().find(|plan| plan.needs_executor()) {
            return Err(ConfigError::NeedsExecutor { plan: plan.name() }.into());
        }
        Ok(Self { executor: Executor::recover(config, image, seed, now)?, inner: Outbox::new() })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Record)) {
        self.executor.checkpoint(record);
    }
}

impl Machine for Sagas {
    /// An executor sends no messages.
    type Message = ();
    type Command = Command;
    type Record = Record;
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let input = match input {
            Input::Receive { from, message } => Input::Receive { from, message },
            Input::Submit { tag, command } => Input::Submit { tag, command: command.into() },
            Input::Persisted(ticket) => Input::Persisted(ticket),
            Input::Wake => Input::Wake,
        };
        let place = |effect, out: &mut OutboxOf<Self>| match effect {
            Effect::Persist { ticket, record } => out.place_record(ticket, record),
            Effect::Emit(event) => old_event(event).into_iter().for_each(|event| out.emit(event)),
            Effect::Send { to, message } => out.send(to, message),
        };
        out.embed(&mut self.inner, |inner| self.executor.step(now, input, inner), place);
    }

    fn deadline(&self) -> Option<Time> {
        self.executor.deadline()
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        self.executor.digest(hasher);
    }
}

impl From<Command> for executor::Command {
    fn from(command: Command) -> Self {
        match command {
            Command::Start { plan, input } => Self::Start { plan, input },
            Command::Report { key, report } => Self::Report { key, report },
            Command::Settle { key } => Self::Settle { key },
        }
    }
}

/// `None` for the answers to a cancellation, which no [`Command`] can ask for.
fn old_event(event: executor::Event) -> Option<Event> {
    Some(match event {
        executor::Event::Started { tag, saga } => Event::Started { tag, saga },
        executor::Event::Run(executor::Run { key, step, input, takes, attempt, .. }) => {
            Event::Run(Run { key, step, input, takes: takes.into_values(), attempt })
        }
        executor::Event::Stuck { key } => Event::Stuck { key },
        executor::Event::Ended { saga, outcome, .. } => Event::Ended { saga, is_done: outcome.is_ok() },
        executor::Event::Noted { tag } => Event::Noted { tag },
        executor::Event::CancelAccepted { .. } => return None,
        executor::Event::Rejected { tag, error: Rejected { command, reason, .. } } => {
            let command = match command {
                executor::Command::Start { plan, input } => Command::Start { plan, input },
                executor::Command::Report { key, report } => Command::Report { key, report },
                executor::Command::Settle { key } => Command::Settle { key },
                executor::Command::Cancel { .. } => return None,
            };
            Event::Refused { tag, command, refusal: reason }
        }
    })
}
