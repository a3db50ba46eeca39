//! Compensation, which runs the stages in reverse order.
//!
//! A stuck compensation blocks only those of the steps whose results its step has taken.

use alloc::{collections::BTreeSet, vec::Vec};

use quorate_machine::OutboxOf;

use super::{
    executor::Executor,
    open::{Open, Progress, Shared},
    plan::Step,
    record::End,
};

impl Open {
    /// Calls the compensations that are due next. Returns whether all steps are compensated.
    pub(super) fn compensate_next(&mut self, shared: &mut Shared, out: &mut OutboxOf<Executor>) -> bool {
        let compiled = &self.compiled;
        let (mut held, mut next, mut is_over) = (BTreeSet::<&str>::new(), Vec::new(), true);
        let (mut stage, mut highest) = (self.stage, 0);
        loop {
            let mut waits = false;
            for step in compiled.plan.stage_of(stage) {
                let Progress { end: End::Done(_) | End::Unknown, call } = &self.steps[step] else { continue };
                if core::mem::take(&mut is_over) {
                    highest = stage;
                }
                // By name: an indexed step can take hundreds of steps that have one name.
                let Step { name, takes, .. } = &compiled.plan.steps()[step];
                if held.contains(name) || call.as_ref().is_some_and(|call| call.is_stuck) {
                    held.extend(takes.iter().copied());
                } else {
                    waits = true;
                    next.extend(Some(step).filter(|_| call.is_none()));
                }
            }
            if waits || stage == 0 {
                break;
            }
            stage -= 1;
        }
        if is_over {
            return true;
        }
        self.stage = highest;
        for step in next {
            self.call(step, true, shared, out);
        }
        false
    }
}
