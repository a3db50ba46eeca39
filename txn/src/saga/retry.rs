//! Retries calls after a backoff, and records their failed attempts so that a restart does not forget them.

use core::time::Duration;

use quorate_machine::OutboxOf;

use super::{
    attempts::Attempts,
    call::{Call, State},
    executor::{Event, Executor},
    open::{Open, Shared, number},
    record::Record,
};

impl Open {
    /// Whether a call whose attempt has just failed is abandoned or stuck. A pending call that has timed out
    /// has reached its service, so further attempts would only multiply the wait.
    pub(super) fn is_exhausted(&self, step: usize, call: &Call, shared: &Shared) -> bool {
        let has_expired = matches!(call.state, State::Pending(at) if at <= shared.clock.latest());
        has_expired || call.attempt >= self.policy(step, call.undo).attempts_max(&shared.config)
    }

    /// Retries a call after a backoff. A call that must succeed but keeps failing is reported once.
    pub(super) fn retry(&mut self, step: usize, shared: &mut Shared, out: &mut OutboxOf<Executor>) {
        let Some(mut call) = self.steps[step].call.take() else { return };
        let undo = call.undo;
        let is_newly_stuck = !call.is_stuck && self.is_exhausted(step, &call, shared);

        // A stuck call is retried forever, so recording its attempts would fill the WAL.
        if !call.is_stuck {
            call.is_stuck = is_newly_stuck;
            self.record_attempts(step, &call, shared, out);
        }

        let backoff = self.policy(step, undo).jittered_backoff(&shared.config, call.attempt, &mut shared.rng);
        self.steps[step].call = Some(call);
        self.back_off(step, backoff, shared);

        if is_newly_stuck {
            out.emit(Event::Stuck { key: self.key(step, undo) });
            if undo {
                self.compensate_next(shared, out);
            }
        }
    }

    fn back_off(&mut self, step: usize, backoff: Duration, shared: &mut Shared) {
        let at = shared.clock.latest() + backoff;
        self.set_state(step, State::Backoff(at));
        self.set_timer(at, shared);
    }

    /// Nothing waits for these records, but they get a ticket so that they are synced during an outage too.
    fn record_attempts(
        &mut self,
        step: usize,
        call: &Call,
        shared: &mut Shared,
        out: &mut OutboxOf<Executor>,
    ) {
        let recorded = self.attempts.get(&step).filter(|attempts| attempts.undo == call.undo);
        let failed_before = recorded.map_or(0, |attempts| attempts.failed);
        if call.attempt == failed_before && !call.is_stuck {
            return; // a duplicate report
        }

        shared.begun += 1;
        let attempts = Attempts {
            number: shared.begun,
            position: number(self.compiled.plan.steps().len() + step),
            failed: call.attempt,
            undo: call.undo,
            is_stuck: call.is_stuck,
        };
        self.attempts.insert(step, attempts);
        out.note(attempts.record(self.name.number));
        out.persist(Record::Ended { number: attempts.number });
    }

    /// Continues a step's call after a restart, if it has one. It is unknown how much of a backoff had passed,
    /// so a random part remains. That spreads the retries as they were before.
    pub(super) fn resume_call(&mut self, step: usize, shared: &mut Shared, out: &mut OutboxOf<Executor>) {
        let Some(Call { undo, is_stuck, attempt, .. }) = self.steps[step].call else { return };
        if is_stuck {
            out.emit(Event::Stuck { key: self.key(step, undo) });
        }

        if attempt == 0 {
            self.run_or_enqueue(step, shared, out);
            return;
        }
        let backoff = self.policy(step, undo).backoff(&shared.config, attempt);
        let remaining = shared.rng.span(Duration::from_nanos(1)..backoff);
        self.back_off(step, remaining, shared);
    }
}
