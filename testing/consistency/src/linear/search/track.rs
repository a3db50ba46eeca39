use alloc::{vec, vec::Vec};

use super::layout::{Laid, Layout};
use crate::{
    history::{NEVER, OpId},
    linear::{Options, Reduction},
    spec::{Call, Growth, Nondeterministic, Unseen},
};

/// The calls of one key, with their operations, results and layout.
pub(crate) struct Track<'a, O, R> {
    calls: Vec<(&'a O, Option<&'a R>)>,
    pub(crate) layout: Layout,
}

impl<'a, O, R> Track<'a, O, R> {
    /// Prepares the calls, which are ordered by invocation. Returns `None` if too many are open at once.
    pub(crate) fn new<S>(
        spec: &S,
        calls: &[(OpId, Call<'a, O, R>)],
        options: &Options,
        slots_max: usize,
    ) -> Option<Self>
    where
        S: Nondeterministic<Op = O, Ret = R>,
    {
        let has = |reduction| options.reductions.has(reduction);
        let (is_unseen, superfluous) = unseen(spec, calls, options);
        let (mut kept, mut laid) = (Vec::with_capacity(calls.len()), Vec::with_capacity(calls.len()));
        let mut ends = Vec::with_capacity(calls.len());
        for (nth, (id, call)) in calls.iter().enumerate() {
            let is_unseen = is_unseen.get(nth).is_some_and(|unseen| *unseen);
            let is_read_only = spec.is_read_only(call.op, call.ret);
            let is_dropped = is_read_only && has(Reduction::IdlePending) || is_unseen && superfluous;
            if call.ret.is_none() && is_dropped {
                continue;
            }
            let mut one = Laid::new(*id, call.ret.is_none());
            one.is_read_only = is_read_only && has(Reduction::ReadsAtOnce) && call.ret.is_some();
            one.is_unseen = is_unseen;
            if has(Reduction::LookAhead) {
                one.growth = spec.growth(call.op, call.ret);
            }
            laid.push(one);
            kept.push((call.op, call.ret));
            ends.push((call.called, call.returned));
        }
        let mut track = Self { calls: kept, layout: Layout::new(laid, &ends, slots_max)? };
        let Self { calls, layout } = &mut track;
        let is_unseen: Vec<bool> = layout.calls.iter().map(|call| call.is_unseen).collect();
        layout.find_twins(&|one, other| {
            let (one, other) = (one as usize, other as usize);
            is_unseen[one] && is_unseen[other]
                || has(Reduction::EqualPending) && spec.same(calls[one].0, calls[other].0)
        });
        Some(track)
    }

    /// Assumes that this call returns now, in this state. Returns whether some call that returns before
    /// `horizon`, and is not ordered yet, can then no longer return what it did. A function says which slots
    /// are taken, so that the code is the same for all widths.
    pub(crate) fn is_hopeless<S>(
        &self,
        spec: &S,
        (at, is_taken, state): (u32, &dyn Fn(u16) -> bool, &S::State),
        horizon: u32,
    ) -> bool
    where
        S: Nondeterministic<Op = O, Ret = R>,
    {
        let Some(next) = self.layout.next_shows(at) else { return false };
        let waiting = self.layout.others_open(at).filter(|open| !is_taken(open.slot)).map(|open| open.at);
        let waiting = waiting.chain([at]);
        // Any call that may come between this state and the one that shows it.
        let rules_out = |other: u32, op: &O, ret: &R| {
            let growth = self.layout.calls[other as usize].growth;
            growth != Growth::Other || !spec.may_show_after(self.calls[other as usize].0, op, ret)
        };
        let contradicts = |shown: u32| {
            let laid = &self.layout.calls[shown as usize];
            let (op, ret) = self.calls[shown as usize];
            let Some(ret) = ret.filter(|_| laid.growth == Growth::Shows && laid.place < horizon) else {
                return false;
            };
            let between = self.layout.others_between(at, shown).iter().copied();
            !spec.may_show(state, op, ret)
                && waiting.clone().chain(between).all(|other| rules_out(other, op, ret))
        };
        waiting.clone().chain((next != NEVER).then_some(next)).any(contradicts)
    }

    pub(crate) fn step_all<S>(&self, spec: &S, state: &S::State, at: u32, next: &mut Vec<S::State>)
    where
        S: Nondeterministic<Op = O, Ret = R>,
    {
        let (op, ret) = self.calls[at as usize];
        spec.step_all(state, op, ret, next);
    }
}

/// The pending calls that are unseen, and whether they can be omitted.
fn unseen<O, R, S: Nondeterministic<Op = O, Ret = R>>(
    spec: &S,
    calls: &[(OpId, Call<'_, O, R>)],
    options: &Options,
) -> (Vec<bool>, bool) {
    let is_pending = |(_, call): &(OpId, Call<'_, O, R>)| call.returned.is_none();
    if !options.reductions.has(Reduction::UnseenPending) || !calls.iter().any(is_pending) {
        return (Vec::new(), false);
    }
    let alone: Vec<_> = calls.iter().map(|(_, call)| *call).collect();
    let Unseen { calls: found, superfluous } = spec.unseen(&alone);
    let mut is_unseen = vec![false; calls.len()];
    for at in found {
        if let Some(unseen) = is_unseen.get_mut(at) {
            *unseen = true;
        }
    }
    (is_unseen, superfluous)
}
