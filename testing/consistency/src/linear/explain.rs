//! Human-readable explanations of linearizability violations: the operation that cannot be linearized, and
//! the states that the object could have been in.

mod layout;
#[cfg(feature = "pages")]
mod page;
mod timeline;
mod words;

use alloc::{collections::BTreeSet, format, string::String, vec, vec::Vec};
use core::cmp::Reverse;

#[cfg(feature = "pages")]
pub(crate) use self::layout::shorten;
pub use self::words::{Debugged, Words};
use super::verdict::{Counterexample, step_each};
use crate::{
    history::{History, OpId, Operation, Outcome},
    spec::Nondeterministic,
};

/// An explanation of a violation. It refers to operations by their indexes in `operations`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// The key of the object, if there are several.
    pub key: Option<String>,
    /// Some operations on this key, in invocation order: all that could be linearized next, and as many of
    /// the preceding ones as fit.
    pub operations: Vec<Shown>,
    /// The operation that cannot be linearized.
    pub culprit: usize,
    /// Every state that the object could be in when that operation returns.
    pub situations: Vec<Situation>,
    /// Whether `situations` is complete. A [counterexample](Counterexample) holds a limited number.
    pub has_all_situations: bool,
    /// How many operations are not shown.
    pub left_out: LeftOut,
}

/// An operation in an explanation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shown {
    /// Its number in the history.
    pub id: OpId,
    /// The process that invoked it.
    pub process: u64,
    /// The operation.
    pub op: String,
    /// The result, if there is one worth showing.
    pub ret: Option<String>,
    /// Where it was recorded, such as a line number.
    pub whence: Option<String>,
    /// The index of its invocation among all events.
    pub called: usize,
    /// The index of its return; `None` if it is pending.
    pub returned: Option<usize>,
    /// Its position in a partial linearization that leads to the first situation.
    pub place: Option<Place>,
}

/// A position in a linearization.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The number, counted from 1.
    pub number: usize,
    /// The state of the object before the operation.
    pub before: String,
    /// The state after the operation.
    pub after: String,
}

/// A state that the object could be in, and why the failing operation is not legal in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Situation {
    /// The state.
    pub state: String,
    /// The state as a sentence.
    pub holds: String,
    /// The operations that could come next: first the failing one, then the other open ones that are not
    /// linearized yet.
    pub candidates: Vec<Candidate>,
}

/// An operation that could come next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// The operation.
    pub operation: usize,
    /// Its effect in this state.
    pub next: Next,
}

/// The effect of an operation in some state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// The operation is not legal, for this reason.
    Refused(String),
    /// The state would not change.
    Idle,
    /// The next state.
    Leads(String),
}

/// The number of operations that are not shown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LeftOut {
    /// On the same key, before the first one shown, or between those shown.
    pub earlier: usize,
    /// On the same key, invoked after the failing operation returned.
    pub later: usize,
    /// On other keys.
    pub elsewhere: usize,
}

impl Shown {
    /// The operation with its result.
    pub fn label(&self) -> String {
        match &self.ret {
            Some(ret) => format!("{} → {ret}", self.op),
            None => self.op.clone(),
        }
    }
}

impl Explanation {
    /// How many states of a set are listed.
    const LISTED_STATES_MAX: usize = 3;
    /// How many states are tracked along an order whose operations may lead to several.
    const STATES_MAX: usize = 64;

    /// Explains a violation, showing about `operations_max` operations. Those that could come next are always
    /// shown. Returns `None` if the counterexample does not belong to this history.
    ///
    /// If a [shortcut](crate::Spec::decide) found the violation, there are no situations. To get them, search
    /// without [shortcuts](crate::Options::shortcuts).
    pub fn new<S: Nondeterministic>(
        spec: &S,
        history: &History<S::Op, S::Ret>,
        found: &Counterexample<S::Key, S::State>,
        words: &impl Words<S>,
        operations_max: usize,
    ) -> Option<Self> {
        let violation_time = history.get(found.op)?.returned()?;
        let mut left_out = LeftOut::default();
        // The operations on the key that were invoked before the violation.
        let mut relevant = Vec::new();
        for (id, operation) in (0..).map(OpId).zip(history.operations()) {
            if matches!(operation.outcome, Outcome::Failed) {
                continue;
            }
            if spec.key(&operation.op) != found.key {
                left_out.elsewhere += 1;
            } else if operation.called() > violation_time {
                left_out.later += 1;
            } else {
                relevant.push(id);
            }
        }

        let shown = select_operations(&relevant, found, operations_max);
        left_out.earlier = relevant.len() - shown.len();

        let builder = ExplanationBuilder { spec, history, words, shown: &shown };
        let places = builder.places(found);
        let index_of = |id| shown.binary_search(id).ok();
        let operations = shown.iter().zip(places);
        let operations =
            operations.map(|(id, place)| Some(builder.describe_operation(*id, history.get(*id)?, place)));
        Some(Self {
            key: words.key(&found.key),
            operations: operations.collect::<Option<_>>()?,
            culprit: index_of(&found.op)?,
            situations: builder.situations(found),
            has_all_situations: found.configurations.len() < Counterexample::<S::Key, S::State>::SHOWN_MAX,
            left_out,
        })
    }

    /// Shortens the explanation to about this many operations. It omits the earliest ones, but none that
    /// could come next.
    #[must_use]
    pub fn narrowed(&self, operations_max: usize) -> Self {
        let candidates = self.situations.iter().flat_map(|situation| &situation.candidates);
        let mut kept: BTreeSet<usize> = candidates.map(|candidate| candidate.operation).collect();
        kept.insert(self.culprit);

        // Of the other operations, keep the latest ones of the linearization.
        let number = |index: &usize| self.operations[*index].place.as_ref().map(|place| place.number);
        let mut others: Vec<_> = (0..self.operations.len()).filter(|index| !kept.contains(index)).collect();
        others.sort_by_key(|index| Reverse(number(index)));
        kept.extend(others.into_iter().take(operations_max.saturating_sub(kept.len())));

        // `kept` is sorted, so the new index is the number of earlier ones.
        let new_index = |index: usize| kept.range(..index).count();
        let mut narrowed = self.clone();
        narrowed.left_out.earlier += self.operations.len() - kept.len();
        narrowed.operations = kept.iter().map(|index| self.operations[*index].clone()).collect();
        narrowed.culprit = new_index(self.culprit);
        for candidate in narrowed.situations.iter_mut().flat_map(|situation| &mut situation.candidates) {
            candidate.operation = new_index(candidate.operation);
        }
        narrowed
    }

    /// The violation in one sentence.
    pub fn headline(&self) -> String {
        let culprit = self.operations.get(self.culprit);
        let Some(Shown { process, op, ret, .. }) = culprit else { return String::new() };
        let of_key = self.key.as_ref().map_or_default(|key| format!(" of key {key}"));
        match ret {
            Some(ret) => format!("no order{of_key} explains that `{op}` of process {process} returned {ret}"),
            None => format!("no order{of_key} explains that `{op}` of process {process} returned"),
        }
    }

    /// Says how many operations are not shown; `None` if all are.
    pub fn remark(&self) -> Option<String> {
        let LeftOut { earlier, later, elsewhere } = self.left_out;
        let parts = [(earlier, "earlier"), (later, "later"), (elsewhere, "of other keys")]
            .into_iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, which)| format!("{count} {which}"));
        let parts: Vec<_> = parts.collect();
        (!parts.is_empty()).then(|| format!("operations not shown: {}", parts.join(", ")))
    }
}

/// Selects the operations to show: the unexplained one, those that could come next, then the latest ones of
/// the order.
fn select_operations<K, T>(
    relevant: &[OpId],
    found: &Counterexample<K, T>,
    operations_max: usize,
) -> Vec<OpId> {
    let waiting = found.configurations.iter().flat_map(|configuration| &configuration.waiting);
    let mut shown: BTreeSet<OpId> = waiting.copied().chain([found.op]).collect();
    let relevant_set: BTreeSet<OpId> = relevant.iter().copied().collect();
    shown.retain(|id| relevant_set.contains(id));

    let latest = found.order.iter().rev().chain(relevant.iter().rev());
    for id in latest.filter(|id| relevant_set.contains(id)) {
        if shown.len() >= operations_max {
            break;
        }
        shown.insert(*id);
    }
    shown.into_iter().collect()
}

/// Describes the parts of a counterexample in the caller's words.
struct ExplanationBuilder<'a, S: Nondeterministic, W> {
    spec: &'a S,
    history: &'a History<S::Op, S::Ret>,
    words: &'a W,
    /// The operations to show, sorted.
    shown: &'a [OpId],
}

impl<S: Nondeterministic, W: Words<S>> ExplanationBuilder<'_, S, W> {
    fn describe_operation(
        &self,
        id: OpId,
        operation: &Operation<S::Op, S::Ret>,
        place: Option<Place>,
    ) -> Shown {
        Shown {
            id,
            process: operation.process,
            op: self.words.op(id, &operation.op),
            ret: operation.ret().and_then(|ret| self.words.ret(id, &operation.op, ret)),
            whence: self.words.whence(id),
            called: operation.called(),
            returned: operation.returned(),
            place,
        }
    }

    /// The position of each shown operation in the partial linearization, with the states around it.
    fn places(&self, found: &Counterexample<S::Key, S::State>) -> Vec<Option<Place>> {
        let mut places = vec![None; self.shown.len()];
        let mut states = vec![self.spec.init(&found.key)];
        for (number, id) in (1..).zip(found.order.iter().copied()) {
            let Some(operation) = self.history.get(id) else { return places };
            let mut after = step_each(self.spec, &states, operation);
            after.truncate(Explanation::STATES_MAX);
            if let Ok(index) = self.shown.binary_search(&id) {
                places[index] = Some(Place {
                    number,
                    before: self.describe_states(&states),
                    after: self.describe_states(&after),
                });
            }
            states = after;
        }
        places
    }

    /// Lists the first few of these states.
    fn describe_states(&self, states: &[S::State]) -> String {
        let listed = states.iter().take(Explanation::LISTED_STATES_MAX).map(|state| self.words.state(state));
        let mut listed: Vec<_> = listed.collect();
        if states.len() > Explanation::LISTED_STATES_MAX {
            listed.push("…".into());
        }
        listed.join(" or ")
    }

    fn situations(&self, found: &Counterexample<S::Key, S::State>) -> Vec<Situation> {
        let situation = |configuration: &crate::Configuration<S::State>| {
            let others = configuration.waiting.iter().filter(|id| **id != found.op);
            let candidates = [&found.op].into_iter().chain(others).filter_map(|id| {
                let operation = self.shown.binary_search(id).ok()?;
                Some(Candidate { operation, next: self.effect_of(&configuration.state, *id)? })
            });
            Situation {
                state: self.words.state(&configuration.state),
                holds: self.words.holds(&configuration.state),
                candidates: candidates.collect(),
            }
        };
        found.configurations.iter().map(situation).collect()
    }

    /// What an operation would do in this state.
    fn effect_of(&self, state: &S::State, id: OpId) -> Option<Next> {
        let operation = self.history.get(id)?;
        let mut next = Vec::new();
        self.spec.step_all(state, &operation.op, operation.ret(), &mut next);
        Some(match next.as_slice() {
            [] => Next::Refused(self.why_illegal(state, id, operation)),
            [only] if only == state => Next::Idle,
            several => Next::Leads(self.describe_states(several)),
        })
    }

    fn why_illegal(&self, state: &S::State, id: OpId, operation: &Operation<S::Op, S::Ret>) -> String {
        let op = self.words.op(id, &operation.op);
        let holds = self.words.holds(state);
        match operation.ret().map(|ret| self.words.ret(id, &operation.op, ret)) {
            Some(Some(ret)) => format!("`{op}` cannot return {ret}: {holds}"),
            Some(None) => format!("`{op}` cannot return: {holds}"),
            None => format!("`{op}` cannot take effect: {holds}"),
        }
    }
}
