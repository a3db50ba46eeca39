//! The order in which the model compensates steps.

use std::collections::BTreeSet;

use quorate_txn::saga::End;

use super::{
    super::marks,
    Context,
    call::{Call, State},
    saga::OpenSaga,
};

impl OpenSaga {
    /// The steps that may have an effect, in the order of the plan.
    pub(super) fn uncompensated(&self) -> Vec<usize> {
        (0..self.steps.len()).filter(|step| matches!(self.ends[*step], End::Done(_) | End::Unknown)).collect()
    }

    /// Opens the compensations that are due, or ends the saga.
    pub(super) fn compensate(&mut self, cx: &mut Context) {
        let Some(&last) = self.uncompensated().last() else {
            self.finish(cx);
            return;
        };
        self.stage = self.steps[last].stage;

        for step in self.due_compensations(cx) {
            if self.steps[step].stage < self.stage {
                cx.mark(marks::OVERTAKEN);
            }

            let call = self.calls.entry(step).or_insert(Call::new(true, cx));
            if call.state == State::Blocked {
                call.state = State::Queued { since: cx.inputs };
            }
        }
    }

    /// Leaves out the stuck compensations, and the steps that those take, directly or indirectly. Of the others, those
    /// of the last stage are due.
    fn due_compensations(&self, cx: &mut Context) -> Vec<usize> {
        let mut held = BTreeSet::<&str>::new();
        let mut free = Vec::new();
        for step in self.uncompensated().into_iter().rev() {
            let spec = &self.steps[step];
            if held.contains(spec.name) {
                if spec.takes.iter().any(|name| !held.contains(name)) {
                    cx.mark(marks::HELD_INDIRECTLY);
                }
                held.extend(&spec.takes);
            } else if self.calls.get(&step).is_some_and(|call| call.is_stuck) {
                held.extend(&spec.takes);
            } else {
                free.push(step);
            }
        }

        let last_stage = free.first().map(|step| self.steps[*step].stage);
        free.retain(|step| Some(self.steps[*step].stage) == last_stage);
        free
    }
}
