//! The deprecated [`Sagas`], with its commands and events. Use [`Executor`] instead.
#![allow(deprecated, reason = "this module implements the deprecated items")]

use alloc::vec::Vec;
use core::hash::Hasher;

use bytes::Bytes;
use quorate_machine::{
    Durable, Effect, Input, InputOf, Machine, Outbox, OutboxOf, Rejected, Seed, Tag, Time,
};

use super::{
    config::{Config, ConfigError},
    error::RecoverError,
    event::{Key, Refusal, Report, SagaId},
    executor::{self, Executor},
    record::{Image, Record},
};

/// Runs sagas with fixed plans. It wraps an [`Executor`], which also has cancellation, outcomes and plans
/// built from the input.
///
/// Both have the same configuration and records, so an `Executor` continues the sagas in an existing
/// write-ahead log (WAL).
#[derive(Clone, Debug)]
#[deprecated(since = "0.1.2", note = "use `saga::Executor`")]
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

    fn recover(config: Config, image: Image, seed: Seed, now: Time) -> Result<Self, RecoverError> {
        // `Run` has no field for the index of a step, or for the results that a compensation takes.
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
            Effect::Emit(event) => {
                if let Some(event) = old_event(event) {
                    out.emit(event);
                }
            }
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

/// A command for [`Sagas`].
///
/// Each ends in exactly one event with its tag.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[deprecated(since = "0.1.2", note = "use `saga::executor::Command`")]
pub enum Command {
    /// Begins a saga. Ends in [`Event::Started`].
    Start {
        /// The name of its plan.
        plan: &'static str,
        /// The input, which is passed to every step.
        input: Bytes,
    },
    /// Responds to [`Event::Run`].
    Report {
        /// The call.
        key: Key,
        /// How it ended.
        report: Report,
    },
    /// Marks a [stuck](Event::Stuck) call as done, after an operator has done its work by hand.
    Settle {
        /// The call.
        key: Key,
    },
}

/// A call that [`Sagas`] asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
#[deprecated(since = "0.1.2", note = "use `saga::executor::Run`")]
pub struct Run {
    /// The idempotency key.
    pub key: Key,
    /// The name of the step.
    pub step: &'static str,
    /// The saga's input.
    pub input: Bytes,
    /// The results that the step takes, in that order. A compensation gets the result of its own step, or
    /// none if it is unknown whether the step has taken effect or, after a crash, whether it was called.
    pub takes: Vec<Bytes>,
    /// The number of this attempt, from 1. It starts again after a restart.
    pub attempt: u32,
}

/// An event of [`Sagas`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[deprecated(since = "0.1.2", note = "use `saga::executor::Event`")]
pub enum Event {
    /// The saga is durable and running.
    Started {
        /// The caller's tag.
        tag: Tag,
        /// Its id.
        saga: SagaId,
    },
    /// Make this call, and respond with [`Command::Report`].
    Run(Run),
    /// A call that must succeed keeps failing: a compensation, a step after the pivot, or a pivot whose
    /// outcome stays unknown. It is retried until it succeeds or is [settled](Command::Settle). The saga's
    /// other calls continue, except for the compensation of steps whose results this one has taken.
    Stuck {
        /// The call.
        key: Key,
    },
    /// A saga has ended. A crash can duplicate or lose this event; a saga that no longer runs has ended.
    Ended {
        /// Its id.
        saga: SagaId,
        /// `true` if all its steps are done, and `false` if it was compensated.
        is_done: bool,
    },
    /// A report was accepted, though a crash can repeat its call. Or a call is durably
    /// [settled](Command::Settle).
    Noted {
        /// The caller's tag.
        tag: Tag,
    },
    /// The command was rejected and had no effect.
    Refused {
        /// The caller's tag.
        tag: Tag,
        /// The command, unchanged.
        command: Command,
        /// The reason.
        refusal: Refusal,
    },
}

impl Event {
    /// The tag of the command that this event responds to, if any.
    pub const fn tag(&self) -> Option<Tag> {
        match self {
            Self::Started { tag, .. } | Self::Noted { tag } | Self::Refused { tag, .. } => Some(*tag),
            Self::Run(_) | Self::Stuck { .. } | Self::Ended { .. } => None,
        }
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

/// `None` for the answers to commands that [`Command`] lacks.
fn old_event(event: executor::Event) -> Option<Event> {
    Some(match event {
        executor::Event::Started { tag, saga } => Event::Started { tag, saga },
        executor::Event::Run(executor::Run { key, step, input, mut takes, attempt, .. }) => {
            if key.undo {
                takes.entries.retain(|entry| entry.step == step);
            }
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
                executor::Command::Pending { .. }
                | executor::Command::Cancel { .. }
                | executor::Command::Complete { .. } => return None,
            };
            Event::Refused { tag, command, refusal: reason }
        }
    })
}
