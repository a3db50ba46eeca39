//! Runs calls with limited concurrency, and retries them until their outcome is known.
//!
//! Each saga has at most one timer, which may fire too early, because a call that is reported in time does
//! not update it. When it fires, the saga checks which of its calls are due.

use core::{
    hash::{Hash, Hasher},
    iter, mem,
};

use bytes::Bytes;
use quorate_machine::{OutboxOf, Tag, Time};

use super::{
    event::{Key, Report},
    executor::{Event, Executor, Run},
    open::{AfterSync, Open, Shared, number},
    plan::Kind,
    record::End,
};

/// A pending call.
#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) undo: bool,
    pub(super) is_stuck: bool,
    /// The number of attempts so far.
    pub(super) attempt: u32,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// It waits for a free slot.
    Queued,
    /// It times out at this time.
    Running(Time),
    /// It is retried at this time.
    Backoff(Time),
}

impl Hash for Call {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.undo, self.is_stuck, self.attempt, mem::discriminant(&self.state)).hash(hasher);
    }
}

impl Call {
    const fn is_running(&self) -> bool {
        matches!(self.state, State::Running(_))
    }
}

impl Open {
    pub(super) fn key(&self, step: usize, undo: bool) -> Key {
        Key { saga: self.name, step: number(step), undo }
    }

    /// The pending call with this key, if any.
    pub(super) fn call_of(&self, key: Key) -> Option<&Call> {
        let call = self.steps.get(key.step as usize)?.call.as_ref();
        call.filter(|call| call.undo == key.undo && key.saga == self.name)
    }

    pub(super) fn stuck(&self) -> impl Iterator<Item = Key> {
        self.steps.iter().enumerate().filter_map(|(step, progress)| {
            let call = progress.call.as_ref().filter(|call| call.is_stuck)?;
            Some(self.key(step, call.undo))
        })
    }

    /// Makes a call, or queues it if no slot is free.
    pub(super) fn call(
        &mut self,
        step: usize,
        undo: bool,
        shared: &mut Shared,
        out: &mut OutboxOf<Executor>,
    ) {
        self.steps[step].call = Some(Call { undo, is_stuck: false, attempt: 0, state: State::Queued });
        if shared.slots.taken() < shared.config.running_max {
            self.run(step, shared, out);
        } else {
            shared.slots.enqueue(self.name_of(step), self.name.number, step);
        }
    }

    /// Makes a call that was queued.
    pub(super) fn run(&mut self, step: usize, shared: &mut Shared, out: &mut OutboxOf<Executor>) {
        let Some(call) = &mut self.steps[step].call else { return };
        if call.state != State::Queued {
            return;
        }

        let until = shared.clock.latest() + shared.config.call_timeout;
        call.attempt = call.attempt.saturating_add(1);
        call.state = State::Running(until);
        let Call { undo, attempt, .. } = *call;

        let name = self.name_of(step);
        shared.slots.take(name);
        self.set_timer(until, shared);

        out.emit(Event::Run(Run {
            key: self.key(step, undo),
            plan: self.compiled.plan.name(),
            step: name,
            index: self.compiled.plan.steps()[step].index,
            input: self.input.clone(),
            takes: if undo {
                // The taken steps still have their results, since they are compensated after this one.
                self.results(iter::once(step).chain(self.compiled.takes(step)))
            } else {
                self.results(self.compiled.takes(step))
            },
            attempt,
        }));
    }

    /// Sets this saga's timer to `at`, unless it fires earlier anyway.
    fn set_timer(&mut self, at: Time, shared: &mut Shared) {
        if self.due.is_none_or(|due| at < due) {
            self.cancel_timer(shared);
            shared.agenda.add(at, self.name.number);
            *self.due = Some(at);
        }
    }

    pub(super) fn cancel_timer(&mut self, shared: &mut Shared) {
        if let Some(due) = self.due.take() {
            shared.agenda.cancel(due, self.name.number);
        }
    }

    /// Times out overdue calls, and retries those whose backoff has passed.
    pub(super) fn on_timer(&mut self, shared: &mut Shared, out: &mut OutboxOf<Executor>) {
        *self.due = None;
        for step in 0..self.steps.len() {
            let Some(call) = &mut self.steps[step].call else { continue };
            match call.state {
                State::Running(until) if until <= shared.clock.latest() => {
                    self.end_attempt(step, &Report::Unknown, shared, out);
                }
                State::Backoff(until) if until <= shared.clock.latest() => {
                    call.state = State::Queued;
                    shared.slots.enqueue(self.name_of(step), self.name.number, step);
                }
                State::Running(until) | State::Backoff(until) => self.set_timer(until, shared),
                State::Queued => {}
            }
        }
    }

    /// Frees the slot of a step's call, if it is running.
    fn free_slot(&self, step: usize, shared: &mut Shared) {
        if self.steps[step].call.as_ref().is_some_and(Call::is_running) {
            shared.slots.release(self.name_of(step));
        }
    }

    /// Handles the end of an attempt. An unknown outcome is never treated as a failure: the call is retried
    /// or compensated.
    pub(super) fn end_attempt(
        &mut self,
        step: usize,
        report: &Report,
        shared: &mut Shared,
        out: &mut OutboxOf<Executor>,
    ) {
        self.free_slot(step, shared);
        let Some(call) = &self.steps[step].call else { return };
        if !call.undo && self.recorded_unknown == Some(step) {
            self.end_recorded_unknown(step, report, shared, out);
            return;
        }

        let kind = self.compiled.plan.steps()[step].kind;
        let is_last_attempt = self.is_compensating || call.attempt >= shared.config.attempts_max;
        let end = match (call.undo, kind, report) {
            (true, _, Report::Done(_)) => End::Undone,
            (false, _, Report::Done(result)) => End::Done(result.clone()),
            // Recovery treats `End::Failed` as the reason for the compensation, and the saga already has one.
            (false, Kind::Undoable, Report::Failed) if self.failure.is_some() => End::Undone,
            (false, Kind::Undoable | Kind::Pivot, Report::Failed) => End::Failed,
            (false, Kind::Undoable, Report::Unknown) if is_last_attempt => End::Unknown,
            _ => {
                self.retry(step, shared, out);
                return;
            }
        };

        if self.failure.is_none() && end.result().is_none() {
            self.failure = Some(self.failure_of(step));
        }
        self.end_step(step, end, shared, out);
    }

    /// Retries a call after a backoff. A call that must succeed but keeps failing is reported once.
    fn retry(&mut self, step: usize, shared: &mut Shared, out: &mut OutboxOf<Executor>) {
        let Some(call) = &mut self.steps[step].call else { return };
        let doublings = (call.attempt - 1).min(6);
        let at = shared.clock.latest() + shared.config.retry_after.saturating_mul(1 << doublings);
        call.state = State::Backoff(at);

        let undo = call.undo;
        let is_newly_stuck = !call.is_stuck && call.attempt >= shared.config.attempts_max;
        if is_newly_stuck {
            call.is_stuck = true;
        }
        self.set_timer(at, shared);

        if is_newly_stuck {
            out.emit(Event::Stuck { key: self.key(step, undo) });
            if undo {
                self.compensate_next(shared, out);
            }
        }
    }

    /// Settles a stuck call. That is confirmed only once it is durable, since an earlier crash would repeat
    /// the call.
    pub(super) fn settle(&mut self, tag: Tag, key: Key, shared: &mut Shared, out: &mut OutboxOf<Executor>) {
        let step = key.step as usize;
        self.free_slot(step, shared);
        let end = if key.undo { End::Undone } else { End::Done(Bytes::new()) };
        self.end_step_then(AfterSync::Settle(tag), step, end, shared, out);
    }

    /// Whether this step of the current stage was called, or may have been before a restart.
    pub(super) fn may_have_run(&self, step: usize) -> bool {
        self.steps[step].call.as_ref().is_none_or(|call| call.attempt > 0 || self.is_resumed)
    }

    /// Ends the steps of this stage that wait for a slot or a retry, and returns their number. Those that
    /// were never called need no compensation. They are recorded as undone, so that [`End::Failed`] always
    /// identifies a step that has failed.
    pub(super) fn abandon_waiting(&mut self, shared: &mut Shared, out: &mut OutboxOf<Executor>) -> usize {
        let mut ended = 0;
        for step in self.compiled.plan.stage_of(self.stage) {
            if self.steps[step].call.as_ref().is_some_and(|call| !call.is_running()) {
                let end = if self.may_have_run(step) { End::Unknown } else { End::Undone };
                self.end_step(step, end, shared, out);
                ended += 1;
            }
        }
        ended
    }
}
