//! Shrinks a history that is not linearizable, by delta debugging: it removes ever smaller groups of
//! operations, and keeps each removal after which a search still finds a violation.

use alloc::{vec, vec::Vec};

use super::{
    linearizer::Linearizer,
    options::Options,
    verdict::{Counterexample, Verdict},
};
use crate::{
    history::{Event, History, NEVER, OpId, Operation, Outcome},
    index::to_u32,
    spec::Nondeterministic,
};

/// What a shrunk history must still show.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Keep {
    /// A proof of the original violation. An operation is removed only if the violation remains whether or
    /// not it took effect. For a stale read, the result includes a write that the read should have seen.
    #[default]
    Evidence,
    /// Any violation, even one that exists only because operations were removed. This is shorter. For a stale
    /// read, it keeps only the read, because no remaining operation writes its value.
    Violation,
}

/// Shrinks a violation by delta debugging (Zeller and Hildebrandt, *Simplifying and Isolating
/// Failure-Inducing Input*, 2002). Operations on other keys, and those invoked after the violation, are
/// removed first. The result is deterministic.
#[doc(alias = "shrink")]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Minimizer {
    /// What the shrunk history must show.
    pub keep: Keep,
    /// Options for the searches.
    pub options: Options,
    /// The step budget of all searches together. Each search costs its own steps, plus one per operation.
    pub steps_max: u64,
}

impl Default for Minimizer {
    fn default() -> Self {
        Self { keep: Keep::default(), options: Options::default(), steps_max: 20_000_000 }
    }
}

/// A shrunk violation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Minimized<O, R> {
    /// The remaining operations. This history is not linearizable.
    pub history: History<O, R>,
    /// The numbers of the remaining operations in the original history.
    pub kept: Vec<OpId>,
    /// Whether no more operations can be removed: without any one of them, the rest would be linearizable.
    /// For [`Keep::Evidence`], the whole history would be linearizable if that operation and all removed ones
    /// were optional. `false` means that the budget ran out first.
    pub is_minimal: bool,
    /// How many steps shrinking took.
    pub steps: u64,
}

impl Minimizer {
    /// A single search gets only the remaining steps divided by this, so that a hard one does not use them
    /// up.
    const BUDGET_DIVISOR: u64 = 16;

    /// Shrinks a violation. `found` must come from a search of this history.
    pub fn minimize<S: Nondeterministic<Op: Clone, Ret: Clone>>(
        &self,
        spec: &S,
        history: &History<S::Op, S::Ret>,
        found: &Counterexample<S::Key, S::State>,
    ) -> Minimized<S::Op, S::Ret> {
        let mut shrinker = Shrinker::new(self, spec, history, found);

        // Remove reads first, while all writes are still there. So each value that was read can be related to
        // its write.
        shrinker.reduce(Scope::Reads);
        let is_minimal = shrinker.reduce(Scope::All);

        let (history, kept) = shrinker.remaining_history();
        let steps = self.steps_max - shrinker.steps_left;
        Minimized { history, kept, is_minimal, steps }
    }
}

/// The role of an operation in the shrunk history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Kept,
    /// It was removed. For [`Keep::Evidence`], it may have taken effect or not.
    Removed,
    /// It failed, was invoked too late, or has another key.
    Irrelevant,
}

/// The operations that a pass tries to remove.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scope {
    Reads,
    All,
}

struct Shrinker<'a, S: Nondeterministic> {
    minimizer: &'a Minimizer,
    spec: &'a S,
    history: &'a History<S::Op, S::Ret>,
    roles: Vec<Role>,
    /// The position of the unexplained return among the events.
    violation_time: u32,
    steps_left: u64,
}

impl<'a, S: Nondeterministic<Op: Clone, Ret: Clone>> Shrinker<'a, S> {
    /// Immediately removes operations on other keys (linearizability is local), and those invoked after the
    /// unexplained return. The returns of operations that were open then remain: they may be the reason why
    /// these operations explain nothing.
    fn new(
        minimizer: &'a Minimizer,
        spec: &'a S,
        history: &'a History<S::Op, S::Ret>,
        found: &Counterexample<S::Key, S::State>,
    ) -> Self {
        let violation_time = history.get(found.op).map_or(NEVER, |culprit| culprit.returned);
        let roles = history.operations.iter().map(|operation| {
            let is_relevant = !matches!(operation.outcome, Outcome::Failed)
                && operation.called < violation_time
                && spec.key(&operation.op) == found.key;
            if is_relevant { Role::Kept } else { Role::Irrelevant }
        });
        Self {
            minimizer,
            spec,
            history,
            roles: roles.collect(),
            violation_time,
            steps_left: minimizer.steps_max,
        }
    }

    /// The indexes of the operations in this scope that have not been removed.
    fn kept(&self, scope: Scope) -> Vec<usize> {
        let is_selected = |index: &usize| {
            let operation = &self.history.operations[*index];
            let is_in_scope =
                || scope == Scope::All || self.spec.is_read_only(&operation.op, operation.ret());
            self.roles[*index] == Role::Kept && is_in_scope()
        };
        (0..self.roles.len()).filter(is_selected).collect()
    }

    /// Removes ever smaller groups, and finally single operations until none can be removed. Returns `false`
    /// if the budget did not suffice to show that.
    fn reduce(&mut self, scope: Scope) -> bool {
        let mut size = self.kept(scope).len().div_ceil(2).max(1);
        loop {
            let mut has_removed = false;
            let mut is_conclusive = true;
            for group in self.kept(scope).chunks(size) {
                let found = self.try_removing(group);
                has_removed |= found == Some(true);
                is_conclusive &= found.is_some();
            }

            let is_stuck = !has_removed || self.steps_left == 0;
            if size == 1 && is_stuck {
                return is_conclusive && !has_removed;
            }
            size = size.div_ceil(2).min(self.kept(scope).len().max(1));
        }
    }

    /// Removes these operations if the rest is still a violation. Returns whether it is, or `None` if the
    /// search ran out of steps.
    fn try_removing(&mut self, group: &[usize]) -> Option<bool> {
        self.set_roles(group, Role::Removed);
        let found = self.is_violation();
        if found != Some(true) {
            self.set_roles(group, Role::Kept);
        }
        found
    }

    fn set_roles(&mut self, group: &[usize], role: Role) {
        for index in group {
            self.roles[*index] = role;
        }
    }

    /// Whether the kept operations still show the violation; `None` if the search ran out of steps.
    fn is_violation(&mut self) -> Option<bool> {
        match self.minimizer.keep {
            Keep::Violation => {
                let (history, _) = self.remaining_history();
                self.search(self.spec, &history, |_| true)
            }
            Keep::Evidence => {
                let (history, original_ids) = self.assemble(|operation, role| match role {
                    Role::Kept => Some(OptionalOp { op: operation.op.clone(), is_certain: true }),
                    Role::Removed if !self.spec.is_read_only(&operation.op, operation.ret()) => {
                        Some(OptionalOp { op: operation.op.clone(), is_certain: false })
                    }
                    Role::Removed | Role::Irrelevant => None,
                });

                // A later return may be unexplained only because operations that were invoked too late are
                // missing.
                let violation_time = self.violation_time;
                let original = self.history;
                let returns_by_violation = |id: OpId| {
                    let op = original_ids.get(id.index()).and_then(|original_id| original.get(*original_id));
                    op.is_some_and(|op| op.returned <= violation_time)
                };
                self.search(&WithOptionalOps(self.spec), &history, returns_by_violation)
            }
        }
    }

    /// Whether there is a violation, and its unexplained return `is_relevant`.
    fn search<M: Nondeterministic>(
        &mut self,
        spec: &M,
        history: &History<M::Op, M::Ret>,
        is_relevant: impl FnOnce(OpId) -> bool,
    ) -> Option<bool> {
        if self.steps_left == 0 {
            return None;
        }

        self.steps_left = self.steps_left.saturating_sub(history.operations.len() as u64);
        let mut linearizer = Linearizer::new(spec, history, self.minimizer.options);
        let verdict = linearizer.run(self.steps_left.div_ceil(Minimizer::BUDGET_DIVISOR));
        self.steps_left = self.steps_left.saturating_sub(linearizer.steps());

        match verdict {
            Verdict::Ok(_) => Some(false),
            Verdict::Violation(found) => Some(is_relevant(found.op)),
            Verdict::Unknown(_) => None,
        }
    }

    /// The history of the kept operations, and their original ids.
    fn remaining_history(&self) -> (History<S::Op, S::Ret>, Vec<OpId>) {
        self.assemble(|operation, role| (role == Role::Kept).then(|| operation.op.clone()))
    }

    /// Builds a history of the operations for which `convert` returns one. Also returns their original ids.
    fn assemble<O>(
        &self,
        convert: impl Fn(&Operation<S::Op, S::Ret>, Role) -> Option<O>,
    ) -> (History<O, S::Ret>, Vec<OpId>) {
        let mut operations = Vec::new();
        let mut events = Vec::new();
        let mut original_ids = Vec::new();
        let mut new_ids = vec![None; self.roles.len()];
        for event in &self.history.events {
            match *event {
                Event::Call(id) => {
                    let original = &self.history.operations[id.index()];
                    let Some(op) = convert(original, self.roles[id.index()]) else { continue };

                    let new_id = OpId(to_u32(operations.len()));
                    let outcome = original.outcome.clone();
                    operations.push(Operation {
                        process: original.process,
                        op,
                        outcome,
                        called: 0,
                        returned: NEVER,
                    });
                    events.push(Event::Call(new_id));
                    original_ids.push(id);
                    new_ids[id.index()] = Some(new_id);
                }
                Event::Return(id) => events.extend(new_ids[id.index()].map(Event::Return)),
            }
        }
        (History::assemble(operations, events), original_ids)
    }
}

/// An operation that took effect, or may have.
#[derive(Clone)]
struct OptionalOp<O> {
    op: O,
    is_certain: bool,
}

/// An object on which the uncertain operations may have no effect.
struct WithOptionalOps<'a, S>(&'a S);

impl<S: Nondeterministic> Nondeterministic for WithOptionalOps<'_, S> {
    type Op = OptionalOp<S::Op>;
    type Ret = S::Ret;
    type State = S::State;
    type Key = S::Key;

    fn init(&self, key: &S::Key) -> S::State {
        self.0.init(key)
    }

    fn step_all(&self, state: &S::State, op: &Self::Op, ret: Option<&S::Ret>, next: &mut Vec<S::State>) {
        self.0.step_all(state, &op.op, ret, next);
        if !op.is_certain {
            next.push(state.clone());
        }
    }

    fn key(&self, op: &Self::Op) -> S::Key {
        self.0.key(&op.op)
    }

    fn is_read_only(&self, op: &Self::Op, ret: Option<&S::Ret>) -> bool {
        self.0.is_read_only(&op.op, ret)
    }

    fn same(&self, one: &Self::Op, other: &Self::Op) -> bool {
        one.is_certain == other.is_certain && self.0.same(&one.op, &other.op)
    }
}
