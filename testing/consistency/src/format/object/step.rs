//! A step function that passes the next states to a callback.

use crate::{
    format::Value,
    spec::{Keyed, Nondeterministic, Spec, UnorderedQueue},
};

/// Visits the possible next states one by one, because a list would be allocated in every step of the search.
pub(super) trait Step: Nondeterministic {
    fn step_each(
        &self,
        state: &Self::State,
        op: &Self::Op,
        ret: Option<&Self::Ret>,
        visit: impl FnMut(Self::State),
    );
}

impl<S: Spec> Step for S {
    fn step_each(&self, state: &S::State, op: &S::Op, ret: Option<&S::Ret>, mut visit: impl FnMut(S::State)) {
        if let Some(next) = self.step(state, op, ret) {
            visit(next);
        }
    }
}

impl<S: Spec> Step for Keyed<Value, S> {
    fn step_each(
        &self,
        state: &S::State,
        (_, op): &(Value, S::Op),
        ret: Option<&S::Ret>,
        visit: impl FnMut(S::State),
    ) {
        self.each.step_each(state, op, ret, visit);
    }
}

impl Step for Keyed<Value, UnorderedQueue<Value>> {
    fn step_each(
        &self,
        state: &Self::State,
        (_, op): &Self::Op,
        ret: Option<&Self::Ret>,
        visit: impl FnMut(Self::State),
    ) {
        UnorderedQueue::step_each(state, op, ret, visit);
    }
}
