//! Retries calls after a backoff.
//!
//! Attempts and their errors are kept in memory only.

use quorate_machine::OutboxOf;

use super::{
    call::{Call, State},
    event::Report,
    executor::{Event, Executor},
    open::{Open, Shared},
};

impl Open {
    /// Whether a call whose attempt has just failed is abandoned or stuck. A pending call that has timed out
    /// has reached its service, so further attempts would only multiply the wait.
    pub(super) fn is_exhausted(&self, step: usize, call: &Call, shared: &Shared) -> bool {
        let has_expired = call.is_wait_over(shared.clock.latest());
        has_expired || call.attempt >= self.policy(step, call.undo).attempts_max(&shared.config)
    }

    /// Retries a call after a backoff. A call that must succeed but keeps failing is reported once.
    pub(super) fn retry(
        &mut self,
        step: usize,
        report: &Report,
        shared: &mut Shared,
        out: &mut OutboxOf<Executor>,
    ) {
        let Some(mut call) = self.steps[step].call.take() else { return };
        let undo = call.undo;
        let key = self.key(step, undo);
        let error = report.reason();
        call.last_error = Some(error.as_str().into());
        out.emit(Event::Retrying { key, step: self.name_of(step), attempt: call.attempt, error });

        let is_hopeless = matches!(report, Report::Unstorable(_)) && self.must_succeed(key);
        let is_newly_stuck = !call.is_stuck && (is_hopeless || self.is_exhausted(step, &call, shared));
        if is_newly_stuck {
            call.is_stuck = true;
        }

        let backoff = self.policy(step, undo).backoff(&shared.config, call.attempt, &mut shared.rng);
        let at = shared.clock.latest() + backoff;
        call.state = State::Backoff(at);
        self.steps[step].call = Some(call);
        self.set_timer(at, shared);

        if is_newly_stuck {
            out.emit(Event::Stuck { key });
            if undo {
                self.compensate_next(shared, out);
            }
        }
    }
}
