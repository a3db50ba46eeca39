//! The executor of the runner that owns the log, and its changes that the log does not have yet.

use alloc::{collections::VecDeque, vec::Vec};

use quorate_machine::{Effect, Input, InputOf, Machine, OutboxOf, Tag, Ticket, Time};

use super::{
    answer::Answer,
    entry::{Change, Content, Entry, Operation, Position, Request, Retried, StoredStep},
    runner::Action,
};
use crate::saga::{
    Executor, Key, Record, Refusal, Report,
    executor::{Command, Event},
    open::Open,
    plan::Kind,
};

#[derive(Clone, Debug)]
pub(super) struct Owner {
    executor: Executor,
    outbox: OutboxOf<Executor>,
    /// The log's position in the latest view.
    pub(super) position: Position,
    /// The changes after that position, with the tickets of their records.
    unconfirmed: VecDeque<(Change, Option<Ticket>)>,
    /// The sum of their [`Change::bytes`].
    unconfirmed_bytes: usize,
    /// How many of them are answers. Their requests still wait in the log.
    unconfirmed_answers: usize,
    /// How many bytes of changes share an entry.
    batch_bytes: usize,
}

impl Owner {
    pub(super) const fn new(executor: Executor, position: Position, batch_bytes: usize) -> Self {
        Self {
            executor,
            outbox: OutboxOf::<Executor>::new(),
            position,
            unconfirmed: VecDeque::new(),
            unconfirmed_bytes: 0,
            unconfirmed_answers: 0,
            batch_bytes,
        }
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.executor.deadline()
    }

    pub(super) fn has_open_sagas(&self) -> bool {
        self.executor.open() > 0
    }

    /// Resumes the recovered sagas. Otherwise the first request would, and its answer would take their records for its own.
    pub(super) fn resume(&mut self, now: Time, actions: &mut Vec<Action>) {
        self.step(now, Input::Wake, actions);
    }

    /// Tells the executor that the records before `position` are durable.
    pub(super) fn confirm(&mut self, now: Time, position: Position, actions: &mut Vec<Action>) {
        let mut latest = None;
        while self.position.changes < position.changes {
            let Some((change, ticket)) = self.unconfirmed.pop_front() else { break };
            self.position.changes += 1;
            self.unconfirmed_bytes -= change.bytes();
            if matches!(change, Change::Answer { .. }) {
                self.unconfirmed_answers -= 1;
            }
            latest = ticket.or(latest);
        }

        if let Some(ticket) = latest {
            self.step(now, Input::Persisted(ticket), actions);
        }
    }

    /// Passes the end of a call to the executor.
    pub(super) fn report(&mut self, now: Time, command: Command, actions: &mut Vec<Action>) {
        self.step(now, Input::Submit { tag: Tag(0), command }, actions);
    }

    /// Fires the timers, and answers the requests that are new. Both wait while the log is behind, which bounds the memory.
    pub(super) fn work(&mut self, now: Time, requests: Vec<Request>, actions: &mut Vec<Action>) {
        if !self.is_backlogged() && self.deadline().is_some_and(|at| at <= now) {
            self.step(now, Input::Wake, actions);
        }

        for request in requests.into_iter().skip(self.unconfirmed_answers) {
            if self.is_backlogged() || self.must_wait(&request) {
                return;
            }
            self.answer(now, request, actions);
        }
    }

    pub(super) fn heartbeat(&mut self) {
        if self.unconfirmed.is_empty() {
            self.push(Change::Heartbeat, None);
        }
    }

    /// The entry with the oldest changes that the log lacks. Earlier entries with them may still arrive, but only the
    /// first to arrive finds the log at this position.
    pub(super) fn next_entry(&self) -> Option<Entry> {
        let mut changes = Vec::new();
        let mut bytes = 0;
        for (change, _) in &self.unconfirmed {
            bytes += change.bytes();
            if bytes > self.batch_bytes && !changes.is_empty() {
                break;
            }
            changes.push(change.clone());
        }

        if changes.is_empty() {
            None
        } else {
            Some(Entry(Content::Append { position: self.position, changes }))
        }
    }

    const fn is_backlogged(&self) -> bool {
        self.unconfirmed_bytes >= self.batch_bytes
    }

    /// The executor cancels a saga only once its start is durable. Until then, it would say that the saga does not exist.
    fn must_wait(&self, request: &Request) -> bool {
        if request.operation != Operation::Cancel {
            return false;
        }
        self.open_saga(&request.id, Refusal::TooLate).is_ok_and(|saga| !saga.has_started())
    }

    fn push(&mut self, change: Change, ticket: Option<Ticket>) {
        self.unconfirmed_bytes += change.bytes();
        if matches!(change, Change::Answer { .. }) {
            self.unconfirmed_answers += 1;
        }
        self.unconfirmed.push_back((change, ticket));
    }

    fn step(&mut self, now: Time, input: InputOf<Executor>, actions: &mut Vec<Action>) {
        self.executor.step(now, input, &mut self.outbox);
        let effects: Vec<_> = self.outbox.drain().collect();
        self.perform(effects, actions);
    }

    /// The answer shares its change with the request's records, up to the first that must be durable. That one gives the
    /// request its effect; a cancellation can cause more than fit into an entry.
    fn answer(&mut self, now: Time, request: Request, actions: &mut Vec<Action>) {
        let command = match self.command(request) {
            Ok(command) => command,
            Err(refusal) => {
                self.push(Change::Answer { answer: refusal.into(), records: Vec::new() }, None);
                return;
            }
        };
        self.executor.step(now, Input::Submit { tag: Tag(0), command }, &mut self.outbox);

        let mut answer = Answer::Accepted;
        let mut records = Vec::new();
        let mut first_ticket = None;
        let mut others = Vec::new();
        for effect in self.outbox.drain() {
            match effect {
                Effect::Persist { ticket, record } if first_ticket.is_none() => {
                    records.push(record);
                    first_ticket = ticket;
                }
                Effect::Emit(Event::Rejected { error, .. }) => answer = error.reason.into(),
                other @ (Effect::Persist { .. } | Effect::Emit(_) | Effect::Send { .. }) => {
                    others.push(other);
                }
            }
        }

        self.push(Change::Answer { answer, records }, first_ticket);
        self.perform(others, actions);
    }

    fn perform(&mut self, effects: Vec<Effect<(), Record, Event>>, actions: &mut Vec<Action>) {
        for effect in effects {
            match effect {
                Effect::Persist { ticket, record } => self.push(Change::Record(record), ticket),
                Effect::Emit(Event::Run(run)) => actions.push(Action::Run(run)),
                Effect::Emit(Event::Retrying { key, step, attempt, error }) => {
                    let Some(saga) = self.executor.open.get(&key.saga.number) else { continue };
                    let id = saga.id.clone().unwrap_or_default();
                    let is_stuck = saga.call_of(key).is_some_and(|call| call.is_stuck);
                    actions.push(Action::Retrying { id, key, step, attempt, error: error.clone(), is_stuck });

                    let retried = Retried {
                        number: key.saga.number,
                        step: key.step,
                        attempts: attempt,
                        error,
                        is_stuck,
                    };
                    self.push(Change::Retried(retried), None);
                }
                Effect::Emit(_) | Effect::Send { .. } => {}
            }
        }
    }

    fn command(&self, Request { id, operation }: Request) -> Result<Command, Refusal> {
        match operation {
            Operation::Start { plan, input } => {
                let (plan, _) = self.executor.plans.get_key_value(&*plan).ok_or(Refusal::UnknownPlan)?;
                Ok(Command::Start { id: Some(id), plan, input })
            }
            Operation::Complete { plan, step, result } => {
                let saga = self.open_saga(&id, Refusal::NotRunning)?;
                if saga.compiled.plan.name() != plan {
                    return Err(Refusal::OtherPlan);
                }

                self.executor.shared.check_size(&result)?;
                Ok(Command::Report { key: action_key(saga, &step)?, report: Report::Done(result) })
            }
            Operation::Refuse { step, reason } => {
                let saga = self.open_saga(&id, Refusal::NotRunning)?;
                let key = action_key(saga, &step)?;

                // The executor would only retry a step after the pivot.
                if saga.compiled.plan.steps()[key.step as usize].kind == Kind::Surely {
                    return Err(Refusal::TooLate);
                }
                Ok(Command::Report { key, report: Report::Failed(reason) })
            }
            Operation::Settle { step } => {
                let saga = self.open_saga(&id, Refusal::NotStuck)?;
                Ok(Command::Settle { key: open_key(saga, &step).ok_or(Refusal::NotStuck)? })
            }
            Operation::Cancel => Ok(Command::Cancel { saga: self.open_saga(&id, Refusal::TooLate)?.name }),
        }
    }

    /// `if_ended` is the refusal for a saga that is only remembered.
    fn open_saga(&self, id: &str, if_ended: Refusal) -> Result<&Open, Refusal> {
        let number = self.executor.ids.number_of(id).ok_or(Refusal::UnknownSaga)?;
        self.executor.open.get(&number).ok_or(if_ended)
    }
}

/// The key of a step's open call, which is its action or its compensation.
fn open_key(saga: &Open, step: &StoredStep) -> Option<Key> {
    let steps = saga.compiled.plan.steps();
    let position = steps.iter().position(|other| other.name == step.name && other.index == step.index)?;
    let call = saga.steps.get(position)?.call.as_ref()?;
    Some(saga.key(position, call.undo))
}

/// The key of an action that can still decide the saga. That of a failed or cancelled saga cannot.
fn action_key(saga: &Open, step: &StoredStep) -> Result<Key, Refusal> {
    if saga.failure.is_some() {
        return Err(Refusal::NotRunning);
    }
    open_key(saga, step).ok_or(Refusal::NotRunning)
}
