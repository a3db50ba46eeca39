//! The calls on one key, prepared for the search. Linearizability is local, so each key has a search of its
//! own (Herlihy and Wing, TOPLAS 1990, theorem 1).

use alloc::{vec, vec::Vec};

use super::{
    events::{CallId, ReturnId, Span, sorted_events},
    layout::{Layout, PreparedCall},
    lookahead::Lookahead,
    slots::Slot,
};
use crate::{
    history::OpId,
    index::IndexVec,
    linear::{Options, Reduction},
    spec::{Call, Nondeterministic, Unseen},
};

pub(crate) struct Subhistory<'a, O, R> {
    /// The operation and the result of each call.
    operations: IndexVec<CallId, (&'a O, Option<&'a R>)>,
    pub(super) layout: Layout,
    lookahead: Option<Lookahead>,
}

impl<'a, O, R> Subhistory<'a, O, R> {
    /// Prepares the calls, which are ordered by invocation. It drops the pending calls that cannot matter.
    /// Returns `None` if more than `slots_max` calls are open at once.
    pub(crate) fn new<S>(
        spec: &S,
        calls: &[(OpId, Call<'a, O, R>)],
        options: &Options,
        slots_max: usize,
    ) -> Option<Self>
    where
        S: Nondeterministic<Op = O, Ret = R>,
    {
        let is_enabled = |reduction| options.reductions.has(reduction);
        let unseen = UnseenCalls::new(spec, calls, options);

        let mut operations = IndexVec::with_capacity(calls.len());
        let mut prepared = IndexVec::with_capacity(calls.len());
        let mut spans = Vec::with_capacity(calls.len());
        let mut growths = IndexVec::with_capacity(calls.len());
        for (index, (id, call)) in calls.iter().enumerate() {
            let is_pending = call.ret.is_none();
            let is_unseen = unseen.contains(index);
            let is_read_only = spec.is_read_only(call.op, call.ret);
            let is_irrelevant =
                (is_read_only && is_enabled(Reduction::IdlePending)) || (is_unseen && unseen.are_superfluous);
            if is_pending && is_irrelevant {
                continue;
            }

            let is_eager_read = is_read_only && !is_pending && is_enabled(Reduction::ReadsAtOnce);
            prepared.push(PreparedCall { id: *id, is_pending, is_eager_read, is_unseen, slot: Slot::new(0) });
            operations.push((call.op, call.ret));
            spans.push(Span { invoked: call.called, returned: call.returned });
            if is_enabled(Reduction::LookAhead) {
                growths.push(spec.growth(call.op, call.ret));
            }
        }

        let events = sorted_events(&spans);
        let layout = Layout::new(prepared, &events, slots_max)?;
        Some(Self { operations, layout, lookahead: Lookahead::new(growths, &events) })
    }

    /// How many slots the search needs.
    pub(crate) const fn slot_count(&self) -> usize {
        self.layout.slot_count
    }

    /// Completes the layout, once the `capacity` of the search's slot sets is known.
    pub(super) fn prepare_pending<S>(&mut self, spec: &S, options: &Options, capacity: usize)
    where
        S: Nondeterministic<Op = O, Ret = R>,
    {
        self.layout.assign_pending_slots(capacity);

        let is_enabled = options.reductions.has(Reduction::EqualPending);
        let operations = &self.operations;
        self.layout.link_equal_pending(&|one, other| {
            is_enabled && spec.same(operations[one].0, operations[other].0)
        });
    }

    /// Appends the states to which a call may lead.
    pub(super) fn step_all<S>(&self, spec: &S, state: &S::State, call: CallId, next: &mut Vec<S::State>)
    where
        S: Nondeterministic<Op = O, Ret = R>,
    {
        let (op, ret) = self.operations[call];
        spec.step_all(state, op, ret, next);
    }

    /// Whether an [observer](super::lookahead) rules out this state at the return `position`, whose call is
    /// not linearized yet. Only observers that return before `horizon` count.
    ///
    /// `is_linearized` is a function instead of a slot set, so that this is compiled once for all widths.
    pub(super) fn is_dead_end<S>(
        &self,
        spec: &S,
        state: &S::State,
        position: ReturnId,
        is_linearized: &dyn Fn(Slot) -> bool,
        horizon: ReturnId,
    ) -> bool
    where
        S: Nondeterministic<Op = O, Ret = R>,
    {
        let Some(lookahead) = &self.lookahead else { return false };
        let others = self.layout.other_open_calls(position).filter(|open| !is_linearized(open.slot));
        let unlinearized = others.map(|open| open.call).chain([self.layout.returning_call(position).call]);

        let rules_out_state = |observer: CallId| {
            let Some(observer_return) = lookahead.observer_return(observer) else { return false };
            let (op, Some(ret)) = self.operations[observer] else { return false };
            if observer_return >= horizon || spec.may_show(state, op, ret) {
                return false;
            }

            // Only a reset that comes before the observer can still explain its result.
            let explains_result = |call: CallId| {
                lookahead.is_reset(call) && spec.may_show_after(self.operations[call].0, op, ret)
            };
            let later_resets = lookahead.resets_between(position, observer_return).iter().copied();
            !unlinearized.clone().chain(later_resets).any(explains_result)
        };
        unlinearized.clone().chain(lookahead.next_observer(position)).any(rules_out_state)
    }
}

/// The calls whose effects no call can distinguish: see [`Reduction::UnseenPending`].
#[derive(Default)]
struct UnseenCalls {
    /// This has an entry for each call, or is empty if the reduction does not apply.
    is_unseen: Vec<bool>,
    /// Whether these calls can be omitted.
    are_superfluous: bool,
}

impl UnseenCalls {
    fn new<O, R, S: Nondeterministic<Op = O, Ret = R>>(
        spec: &S,
        calls: &[(OpId, Call<'_, O, R>)],
        options: &Options,
    ) -> Self {
        let has_pending = calls.iter().any(|(_, call)| call.returned.is_none());
        if !has_pending || !options.reductions.has(Reduction::UnseenPending) {
            return Self::default();
        }

        let without_ids: Vec<_> = calls.iter().map(|(_, call)| *call).collect();
        let Unseen { calls: indexes, superfluous } = spec.unseen(&without_ids);
        let mut is_unseen = vec![false; calls.len()];
        for index in indexes {
            if let Some(entry) = is_unseen.get_mut(index) {
                *entry = true;
            }
        }
        Self { is_unseen, are_superfluous: superfluous }
    }

    fn contains(&self, index: usize) -> bool {
        self.is_unseen.get(index) == Some(&true)
    }
}
