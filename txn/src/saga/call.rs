//! Runs calls with limited concurrency, and handles the end of each attempt.
//!
//! Each saga has at most one timer, which may fire too early, because a call that is reported in time does
//! not update it. When it fires, the saga checks which of its calls are due.

use alloc::{boxed::Box, string::String};
use core::{
    hash::{Hash, Hasher},
    iter, mem,
};

use bytes::Bytes;
use quorate_machine::{OutboxOf, Tag, Time};

use super::{
    decoder::Decoder,
    event::{Key, Refusal, Report},
    executor::{Event, Executor, OpenCall, Run},
    open::{AfterSync, Open, Shared, number},
    plan::Kind,
    policy::Policy,
    record::End,
};

/// A call that has not ended.
#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) undo: bool,
    pub(super) is_stuck: bool,
    /// It may have been made before a restart. Attempts are not recorded.
    pub(super) is_resumed: bool,
    pub(super) wait: Wait,
    /// The number of attempts since the node started.
    pub(super) attempt: u32,
    pub(super) state: State,
    /// Why it was last retried.
    pub(super) last_error: Option<Box<str>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    /// A compensation that may have overtaken stuck ones before a restart. It waits for them again.
    Blocked,
    /// It waits for a free slot, or because its step name is at its limit.
    Queued,
    /// It occupies a slot until this time.
    Running(Time),
    /// It has outlasted the node's timeout, and runs without a slot until its step's timeout at this time.
    /// It still counts toward the limit of its step name.
    Slow(Time),
    /// The service will report it later. It times out at this time.
    Pending(Time),
    /// It is retried at this time.
    Backoff(Time),
}

/// A compensable action that is pending until its timeout is called again, because its report may have been
/// lost. Like the attempts, this is not recorded, so a restart begins another wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Wait {
    /// The call has not been pending until its timeout.
    NotOver,
    /// It has yet to be made again.
    Over,
    /// It has been made again, so a notice that it is pending means that it has expired.
    CalledAgain,
}

impl Hash for Call {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.undo, self.is_stuck, self.is_resumed, self.wait, self.attempt).hash(hasher);
        mem::discriminant(&self.state).hash(hasher);
    }
}

impl Call {
    const fn new(undo: bool) -> Self {
        Self {
            undo,
            is_stuck: false,
            is_resumed: false,
            wait: Wait::NotOver,
            attempt: 0,
            state: State::Queued,
            last_error: None,
        }
    }

    pub(super) fn resumed(undo: bool) -> Self {
        Self { is_resumed: true, ..Self::new(undo) }
    }

    /// Whether it was made, or may have been before a restart.
    pub(super) fn may_have_run(&self) -> bool {
        self.attempt > 0 || self.is_resumed
    }

    pub(super) const fn is_blocked(&self) -> bool {
        matches!(self.state, State::Blocked)
    }

    /// Whether it is pending, and has timed out.
    pub(super) fn is_wait_over(&self, now: Time) -> bool {
        matches!(self.state, State::Pending(at) if at <= now)
    }

    fn has_waited(&self) -> bool {
        self.wait != Wait::NotOver
    }

    fn is_running(&self) -> bool {
        matches!(self.state, State::Running(_) | State::Slow(_))
    }
}

/// What `Script::complete` says about a result.
pub(super) struct Completion {
    pub(super) step: &'static str,
    /// The type that was encoded.
    pub(super) given: Decoder,
}

impl Open {
    pub(super) fn key(&self, step: usize, undo: bool) -> Key {
        Key { saga: self.name, step: number(step), undo }
    }

    /// The open call with this key, if any.
    pub(super) fn call_of(&self, key: Key) -> Option<&Call> {
        let call = self.steps.get(key.step as usize)?.call.as_ref();
        call.filter(|call| call.undo == key.undo && key.saga == self.name)
    }

    /// Checks that a report can be due for this key.
    pub(super) fn check_reportable(&self, key: Key) -> Result<(), Refusal> {
        if self.call_of(key).is_some_and(Call::may_have_run) { Ok(()) } else { Err(Refusal::NotRunning) }
    }

    /// Whether this result of an open call has the type of its step. That of a compensation is not stored.
    pub(super) fn decodes_result(&self, key: Key, result: &[u8]) -> bool {
        let step = &self.compiled.plan.steps()[key.step as usize];
        key.undo || step.checked.contains(result) || step.decoder.check(result).is_ok()
    }

    /// Checks a result from `Script::complete`. A key does not show its plan, so another script may have encoded it.
    pub(super) fn check_completion(
        &self,
        key: Key,
        completion: &Completion,
        result: &[u8],
    ) -> Result<(), Refusal> {
        let plan = &self.compiled.plan;
        let step = &plan.steps()[key.step as usize];
        if completion.step != step.name || key.undo {
            return Err(Refusal::OtherCall);
        }

        if !step.decoder.reads_like(completion.given, plan.format, result) {
            return Err(Refusal::InvalidResult);
        }
        Ok(())
    }

    pub(super) fn open_calls(&self) -> impl Iterator<Item = OpenCall> {
        self.steps.iter().enumerate().filter_map(|(step, progress)| {
            let call = progress.call.as_ref()?;
            Some(OpenCall {
                key: self.key(step, call.undo),
                step: self.name_of(step),
                index: self.compiled.plan.steps()[step].index,
                attempts: call.attempt,
                is_stuck: call.is_stuck,
                last_error: call.last_error.as_deref().map(String::from),
            })
        })
    }

    /// A compensation has the settings of the node.
    pub(super) fn policy(&self, step: usize, undo: bool) -> &Policy {
        if undo { &Policy::DEFAULT } else { &self.compiled.plan.steps()[step].policy }
    }

    /// Begins a call, or continues one that was blocked.
    pub(super) fn call(
        &mut self,
        step: usize,
        undo: bool,
        shared: &mut Shared,
        out: &mut OutboxOf<Executor>,
    ) {
        let call = self.steps[step].call.get_or_insert(Call::new(undo));
        call.state = State::Queued;
        self.run_or_enqueue(step, shared, out);
    }

    /// Makes a call, or queues it if no slot is free or its step name is at its limit.
    pub(super) fn run_or_enqueue(&mut self, step: usize, shared: &mut Shared, out: &mut OutboxOf<Executor>) {
        let name = self.name_of(step);
        if shared.slots.taken() < shared.config.running_max && !shared.slots.is_at_limit(name) {
            self.run(step, shared, out);
        } else {
            self.enqueue(step, shared);
        }
    }

    /// Makes a call that was queued.
    pub(super) fn run(&mut self, step: usize, shared: &mut Shared, out: &mut OutboxOf<Executor>) {
        let Some(call) = &mut self.steps[step].call else { return };
        if call.state != State::Queued {
            return;
        }

        if call.wait == Wait::Over {
            call.wait = Wait::CalledAgain;
        }

        call.attempt = call.attempt.saturating_add(1);
        let Call { undo, attempt, .. } = *call;
        let until = shared.clock.latest() + self.policy(step, undo).time_in_slot(&shared.config);
        self.set_state(step, State::Running(until));

        let name = self.name_of(step);
        shared.slots.take(name);
        self.set_timer(until, shared);

        let times_out_at = self.times_out_at(step, shared).unwrap_or(until);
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
            timeout: times_out_at.since(shared.clock.latest()),
            result_bytes_max: shared.config.data_bytes_max,
        }));
    }

    fn set_state(&mut self, step: usize, state: State) {
        if let Some(call) = &mut self.steps[step].call {
            call.state = state;
        }
    }

    /// Sets this saga's timer to `at`, unless it fires earlier anyway.
    pub(super) fn set_timer(&mut self, at: Time, shared: &mut Shared) {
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
        let now = shared.clock.latest();
        for step in 0..self.steps.len() {
            let Some(call) = &self.steps[step].call else { continue };
            match call.state {
                State::Blocked | State::Queued => {}
                State::Running(at) | State::Slow(at) | State::Pending(at) | State::Backoff(at)
                    if at > now =>
                {
                    self.set_timer(at, shared);
                }
                State::Running(_) | State::Slow(_) | State::Pending(_) => self.on_overdue(step, shared, out),
                State::Backoff(_) => self.enqueue_again(step, shared),
            }
        }
    }

    fn enqueue_again(&mut self, step: usize, shared: &mut Shared) {
        self.set_state(step, State::Queued);
        self.enqueue(step, shared);
    }

    fn enqueue(&mut self, step: usize, shared: &mut Shared) {
        self.queued += 1;
        shared.slots.enqueue(self.name_of(step), self.name.number, step);
    }

    /// Calls a pending step again before it is abandoned, because its report may have been lost.
    fn call_after_wait(&mut self, step: usize, shared: &mut Shared) {
        if let Some(call) = &mut self.steps[step].call {
            call.wait = Wait::Over;
        }
        self.enqueue_again(step, shared);
    }

    /// Times out a call. If its step has a longer timeout than the node, it only gives up its slot for now.
    fn on_overdue(&mut self, step: usize, shared: &mut Shared, out: &mut OutboxOf<Executor>) {
        let Some(at) = self.times_out_at(step, shared) else { return };
        if at <= shared.clock.latest() {
            self.end_attempt(step, &Report::Unknown("the call has timed out".into()), shared, out);
            return;
        }

        self.free_slot(step, shared);
        shared.slots.add_slow(self.name_of(step));
        self.set_state(step, State::Slow(at));
        self.set_timer(at, shared);
    }

    /// When the current attempt of a call times out. `None` between attempts.
    fn times_out_at(&self, step: usize, shared: &Shared) -> Option<Time> {
        let call = self.steps[step].call.as_ref()?;
        match call.state {
            // If the step has a longer timeout than the node, that was for its wait.
            State::Running(until) if call.has_waited() => Some(until),
            State::Running(until) => {
                Some(until + self.policy(step, call.undo).time_after_slot(&shared.config))
            }
            State::Slow(at) | State::Pending(at) => Some(at),
            State::Blocked | State::Queued | State::Backoff(_) => None,
        }
    }

    /// Lets a call wait for its report without a slot. If its attempt has already timed out, it is retried
    /// as planned, unless it has already waited.
    pub(super) fn set_pending(&mut self, key: Key, shared: &mut Shared, out: &mut OutboxOf<Executor>) {
        let step = key.step as usize;

        // A compensable step waits only once. That also holds between attempts: otherwise a service that is
        // slower than the node's timeout could be called forever.
        if self.call_of(key).is_some_and(|call| call.wait == Wait::CalledAgain) {
            self.expire(step, "the wait for its result has timed out".into(), shared, out);
            return;
        }

        let Some(at) = self.times_out_at(step, shared) else { return };

        // Compensation does not wait for a pending action.
        let is_abandoned = self.is_compensating || self.recorded_unknown == Some(step);
        if is_abandoned && !key.undo {
            self.end_attempt(step, &Report::Unknown(String::new()), shared, out);
            return;
        }

        self.free_slot(step, shared);
        self.set_state(step, State::Pending(at));
    }

    /// Ends an action whose wait has brought no result. Its service had accepted the call, so it is compensated.
    fn expire(&mut self, step: usize, reason: String, shared: &mut Shared, out: &mut OutboxOf<Executor>) {
        self.free_slot(step, shared);
        if self.recorded_unknown == Some(step) {
            self.end_recorded_unknown(step, &Report::Unknown(reason), shared, out);
            return;
        }

        self.fail(self.failure_of(step, reason), out);
        self.end_step(step, End::Unknown, shared, out);
    }

    /// Frees the slot of a step's call, if it has one, and stops counting the call toward the limit of its name.
    fn free_slot(&self, step: usize, shared: &mut Shared) {
        let Some(call) = &self.steps[step].call else { return };
        match call.state {
            State::Running(_) => shared.slots.release(self.name_of(step)),
            State::Slow(_) => shared.slots.remove_slow(self.name_of(step)),
            State::Blocked | State::Queued | State::Pending(_) | State::Backoff(_) => {}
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
        let Some(call) = &self.steps[step].call else { return };
        if call.has_waited() && matches!(report, Report::Failed(_)) {
            self.expire(step, report.reason(), shared, out);
            return;
        }

        self.free_slot(step, shared);
        if !call.undo && self.recorded_unknown == Some(step) {
            self.end_recorded_unknown(step, report, shared, out);
            return;
        }

        let kind = self.compiled.plan.steps()[step].kind;
        let is_last_attempt = self.is_compensating || self.is_exhausted(step, call, shared);
        let is_wait_over = call.is_wait_over(shared.clock.latest());
        let end = match (call.undo, kind, report) {
            (true, _, Report::Done(_)) => End::Undone,
            (true, _, _) if call.is_blocked() => return,
            (false, _, Report::Done(result)) => End::Done(result.clone()),
            // Recovery treats `End::Failed` as the reason for the compensation, and the saga already has one.
            (false, Kind::Undoable, Report::Failed(_)) if self.failure.is_some() => End::Undone,
            (false, Kind::Undoable | Kind::Pivot, Report::Failed(_)) => End::Failed,
            // From here on, the outcome of a compensable step is unknown.
            (false, Kind::Undoable, _) if is_wait_over => {
                self.call_after_wait(step, shared);
                return;
            }
            (false, Kind::Undoable, _) if is_last_attempt => End::Unknown,
            _ => {
                self.retry(step, report, shared, out);
                return;
            }
        };

        if end.result().is_none() {
            self.fail(self.failure_of(step, report.reason()), out);
        }
        self.end_step(step, end, shared, out);
    }

    /// Whether an operator may settle this call. After a restart, that is any call that must succeed,
    /// because the records do not show which ones were stuck.
    pub(super) fn can_settle(&self, key: Key) -> bool {
        let Some(call) = self.call_of(key) else { return false };
        call.is_stuck || (call.is_resumed && self.must_succeed(key))
    }

    /// Whether this call is never abandoned.
    pub(super) fn must_succeed(&self, key: Key) -> bool {
        key.undo || self.compiled.plan.steps()[key.step as usize].kind != Kind::Undoable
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
        self.steps[step].call.as_ref().is_none_or(Call::may_have_run)
    }

    /// Ends the steps of this stage that are pending or wait for a slot or a retry, and returns their number.
    /// Those that were never called need no compensation. They are recorded as undone, so that
    /// [`End::Failed`] always identifies a step that has failed.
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
