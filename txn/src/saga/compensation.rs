//! Compensation, which runs the stages in reverse order.
//!
//! A stuck compensation blocks only those of the steps whose results its step has taken.

use alloc::{collections::BTreeSet, vec::Vec};

use quorate_machine::OutboxOf;

use super::{
    call::Call,
    executor::Executor,
    open::{Open, Progress, Shared},
    plan::Step,
    record::End,
};

impl Open {
    /// Calls the compensations that are due next. Returns whether all steps are compensated.
    pub(super) fn compensate_next(&mut self, shared: &mut Shared, out: &mut OutboxOf<Executor>) -> bool {
        let Some(steps) = self.next_compensations() else { return true };
        for step in steps {
            self.call(step, true, shared, out);
        }
        false
    }

    /// Moves to the last stage that is not compensated, and returns the steps whose compensations are due but
    /// have not begun. Returns `None` if all steps are compensated.
    pub(super) fn next_compensations(&mut self) -> Option<Vec<usize>> {
        let plan = &self.compiled.plan;
        // The steps that a stuck compensation holds back. By name: a step can take hundreds that have one name.
        let mut held = BTreeSet::<&str>::new();
        let mut next = Vec::new();
        let mut last_unfinished = None;

        for stage in (0..=self.stage).rev() {
            let mut blocks_earlier_stages = false;
            for step in plan.stage_of(stage) {
                let Progress { end: End::Done(_) | End::Unknown, call } = &self.steps[step] else { continue };
                last_unfinished.get_or_insert(stage);

                let Step { name, takes, .. } = &plan.steps()[step];
                if held.contains(name) || call.as_ref().is_some_and(|call| call.is_stuck) {
                    held.extend(takes.iter().copied());
                    continue;
                }

                blocks_earlier_stages = true;
                if call.as_ref().is_none_or(Call::is_blocked) {
                    next.push(step);
                }
            }
            if blocks_earlier_stages {
                break;
            }
        }

        self.stage = last_unfinished?;
        Some(next)
    }
}
