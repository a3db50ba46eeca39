//! Rebuilds an open saga from its records, and resumes it.

use alloc::{boxed::Box, collections::BTreeSet, string::String, sync::Arc, vec::Vec};

use quorate_machine::OutboxOf;

use super::{
    call::{Call, State},
    compiled_plan::CompiledPlan,
    decoder::Mismatch,
    event::SagaId,
    executor::{Executor, Failure},
    open::{Open, Progress, Shared},
    plan::{Plan, Step},
    record::{End, StoredSaga},
};

impl Open {
    /// Rebuilds a saga from its records. They must fit the steps and the types of the plan.
    pub(super) fn recovered(
        name: SagaId,
        compiled: Arc<CompiledPlan>,
        kept: StoredSaga,
    ) -> Result<Self, Mismatch> {
        let plan = &compiled.plan;
        if compiled.fingerprint != kept.fingerprint || kept.steps.len() > plan.steps().len() {
            return Err(Mismatch::default());
        }
        check_results(plan, &kept.steps)?;

        let failed = kept.steps.iter().position(|end| *end == End::Failed);
        let is_compensating =
            kept.steps.iter().any(|end| matches!(end, End::Failed | End::Unknown | End::Undone));
        let mut steps: Vec<_> = kept.steps.into_iter().map(|end| Progress { end, call: None }).collect();

        let stage = current_stage(plan, &steps, is_compensating);
        let range = plan.stage_of(stage);
        steps.resize_with(range.end.max(steps.len()), Progress::default);
        let outstanding = steps[range].iter().filter(|step| step.end == End::Open).count();

        let mut saga = Self::new(name, kept.id, compiled, kept.input);
        if !is_compensating {
            saga.void_reason = kept.failure.clone().map(Box::new);
        }

        let failure = match (kept.failure, failed) {
            // A crash can keep a reason, and lose the record that follows it.
            _ if !is_compensating => None,
            (Some(failure), _) => Some(failure),
            (None, Some(step)) => Some(saga.failure_of(step, String::new())),
            (None, None) => Some(Failure::Unrecorded),
        };
        let mut saga = Self { steps, stage, outstanding, failure, is_compensating, ..saga };
        saga.restore_calls();
        Ok(saga)
    }

    /// Restores the calls that may have been open, so that queries show them even before the first step.
    fn restore_calls(&mut self) {
        if !self.is_compensating {
            for step in self.compiled.plan.stage_of(self.stage) {
                if self.steps[step].end == End::Open {
                    self.steps[step].call = Some(Call::resumed(false));
                }
            }
            return;
        }
        if self.outstanding > 0 {
            return;
        }

        self.restore_blocked_compensations();
        for step in self.next_compensations().unwrap_or_default() {
            self.steps[step].call = Some(Call::resumed(true));
        }
    }

    /// Any compensation may have been stuck, so any other may have overtaken it, unless a step that is not
    /// compensated has taken its result. An operator must be able to settle all of those.
    fn restore_blocked_compensations(&mut self) {
        let plan = &self.compiled.plan;
        let mut held = BTreeSet::<&str>::new();
        for stage in (0..=self.stage).rev() {
            let mut taken = Vec::new();
            for step in plan.stage_of(stage) {
                if !matches!(self.steps[step].end, End::Done(_) | End::Unknown) {
                    continue;
                }

                let Step { name, takes, .. } = &plan.steps()[step];
                taken.extend(takes.iter().copied());
                if !held.contains(name) {
                    self.steps[step].call = Some(Call { state: State::Blocked, ..Call::resumed(true) });
                }
            }
            held.extend(taken);
        }
    }

    /// Resumes the steps whose end is unknown after a restart. They may have taken effect, so they are
    /// retried or compensated. Like [`Self::advance`], it returns whether the saga has ended.
    pub(super) fn resume(&mut self, shared: &mut Shared, out: &mut OutboxOf<Executor>) -> bool {
        for step in 0..self.steps.len() {
            if self.steps[step].call.as_ref().is_some_and(|call| call.state == State::Queued) {
                self.run_or_enqueue(step, shared, out);
            }
        }

        if !self.is_compensating {
            return self.outstanding == 0;
        }
        if self.outstanding == 0 {
            return self.compensate_next(shared, out);
        }

        for step in self.compiled.plan.stage_of(self.stage) {
            if self.steps[step].end == End::Open {
                self.end_step(step, End::Unknown, shared, out);
            }
        }
        false
    }
}

fn check_results(plan: &Plan, ends: &[End]) -> Result<(), Mismatch> {
    for (step, end) in plan.steps().iter().zip(ends) {
        let Some(result) = end.result() else { continue };
        let checked = step.decoder.check(result);
        checked.map_err(|mismatch| mismatch.of(format_args!("the result of step {}", step.name)))?;
    }
    Ok(())
}

/// The stage of a recovered saga: the last one that has a recorded step, or the next one if all steps so far
/// are done. Once compensation has begun, no further stage starts.
fn current_stage(plan: &Plan, steps: &[Progress], is_compensating: bool) -> usize {
    let is_done = |step: usize| steps.get(step).is_some_and(|step| matches!(step.end, End::Done(_)));
    let is_over = |stage: usize| {
        let mut range = plan.stage_of(stage);
        let has_later_steps = steps.len() > range.end;
        has_later_steps || (!is_compensating && range.all(is_done))
    };

    let last = plan.stages() - 1;
    (0..last).find(|stage| !is_over(*stage)).unwrap_or(last)
}
