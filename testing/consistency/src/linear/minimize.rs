use alloc::{vec, vec::Vec};

use super::{
    linearizer::Linearizer,
    options::Options,
    verdict::{Counterexample, Verdict},
};
use crate::{
    history::{Event, History, NEVER, OpId, Operation, Outcome},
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
    /// A single search gets at most this part of the remaining steps, so that a hard one does not use them
    /// up.
    const SHARE: u64 = 16;

    /// Shrinks a violation. `found` must come from a search of this history.
    pub fn minimize<S: Nondeterministic<Op: Clone, Ret: Clone>>(
        &self,
        spec: &S,
        history: &History<S::Op, S::Ret>,
        found: &Counterexample<S::Key, S::State>,
    ) -> Minimized<S::Op, S::Ret> {
        let mut work = Work::new(self, spec, history, found);
        // Remove reads first, while all writes are still there. So each value that was read can be related to
        // its write.
        work.reduce(Part::Readers);
        let is_minimal = work.reduce(Part::All);
        let (history, kept) = work.left();
        let steps = self.steps_max - work.left;
        Minimized { history, kept, is_minimal, steps }
    }
}

/// The part of an operation in a reduced history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Kept,
    /// Removed. For [`Keep::Evidence`], it may have taken effect or not.
    LeftOut,
    /// Irrelevant, because it failed, was invoked too late, or has another key.
    Gone,
}

/// The operations to remove.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Part {
    Readers,
    All,
}

struct Work<'a, S: Nondeterministic> {
    minimizer: &'a Minimizer,
    spec: &'a S,
    history: &'a History<S::Op, S::Ret>,
    fates: Vec<Fate>,
    /// The index of the unexplained return.
    end: u32,
    left: u64,
}

impl<'a, S: Nondeterministic<Op: Clone, Ret: Clone>> Work<'a, S> {
    /// Immediately removes operations on other keys (linearizability is local), and those invoked after the
    /// unexplained return. The returns of operations that were open then remain: they may be the reason why
    /// these operations explain nothing.
    fn new(
        minimizer: &'a Minimizer,
        spec: &'a S,
        history: &'a History<S::Op, S::Ret>,
        found: &Counterexample<S::Key, S::State>,
    ) -> Self {
        let end = history.get(found.op).map_or(NEVER, |culprit| culprit.returned);
        let fates = history.operations.iter().map(|operation| {
            let matters = !matches!(operation.outcome, Outcome::Failed)
                && operation.called < end
                && spec.key(&operation.op) == found.key;
            if matters { Fate::Kept } else { Fate::Gone }
        });
        Self { minimizer, spec, history, fates: fates.collect(), end, left: minimizer.steps_max }
    }

    fn kept(&self, part: Part) -> Vec<usize> {
        let is_in = |at: &usize| {
            let operation = &self.history.operations[*at];
            self.fates[*at] == Fate::Kept
                && (part == Part::All || self.spec.is_read_only(&operation.op, operation.ret()))
        };
        (0..self.fates.len()).filter(is_in).collect()
    }

    /// Removes ever smaller groups, and finally single operations until none can be removed. Returns whether
    /// that is certain.
    fn reduce(&mut self, part: Part) -> bool {
        let mut size = self.kept(part).len().div_ceil(2).max(1);
        loop {
            let (mut is_changed, mut is_known) = (false, true);
            for piece in self.kept(part).chunks(size) {
                let found = self.is_violation_without(piece);
                is_changed |= found == Some(true);
                is_known &= found.is_some();
            }
            if size == 1 && (!is_changed || self.left == 0) {
                return is_known && !is_changed;
            }
            size = size.div_ceil(2).min(self.kept(part).len().max(1));
        }
    }

    /// Removes these operations if the rest is still a violation.
    fn is_violation_without(&mut self, piece: &[usize]) -> Option<bool> {
        self.mark(piece, Fate::LeftOut);
        let found = self.is_violation();
        if found != Some(true) {
            self.mark(piece, Fate::Kept);
        }
        found
    }

    fn mark(&mut self, piece: &[usize], fate: Fate) {
        for at in piece {
            self.fates[*at] = fate;
        }
    }

    fn is_violation(&mut self) -> Option<bool> {
        match self.minimizer.keep {
            Keep::Violation => {
                let (history, _) = self.left();
                self.search(self.spec, &history, |_| true)
            }
            Keep::Evidence => {
                let (history, names) = self.assemble(|operation, fate| match fate {
                    Fate::Kept => Some(Maybe { op: operation.op.clone(), is_certain: true }),
                    Fate::LeftOut if !self.spec.is_read_only(&operation.op, operation.ret()) => {
                        Some(Maybe { op: operation.op.clone(), is_certain: false })
                    }
                    Fate::LeftOut | Fate::Gone => None,
                });
                // A later return may be unexplained only because operations that were invoked too late are
                // gone.
                let end = self.end;
                let whole = self.history;
                let is_early = |id: OpId| {
                    let op = names.get(id.index()).and_then(|name| whole.get(*name));
                    op.is_some_and(|op| op.returned <= end)
                };
                self.search(&Evidence(self.spec), &history, is_early)
            }
        }
    }

    /// Whether there is a violation, and its unexplained return is one that counts.
    fn search<M: Nondeterministic>(
        &mut self,
        spec: &M,
        history: &History<M::Op, M::Ret>,
        counts: impl FnOnce(OpId) -> bool,
    ) -> Option<bool> {
        if self.left == 0 {
            return None;
        }
        self.left = self.left.saturating_sub(history.operations.len() as u64);
        let mut linearizer = Linearizer::new(spec, history, self.minimizer.options);
        let verdict = linearizer.run(self.left.div_ceil(Minimizer::SHARE));
        self.left = self.left.saturating_sub(linearizer.steps());
        match verdict {
            Verdict::Ok(_) => Some(false),
            Verdict::Violation(found) => Some(counts(found.op)),
            Verdict::Unknown(_) => None,
        }
    }

    /// The remaining history.
    fn left(&self) -> (History<S::Op, S::Ret>, Vec<OpId>) {
        self.assemble(|operation, fate| (fate == Fate::Kept).then(|| operation.op.clone()))
    }

    /// Makes a history of the relevant operations, with their original numbers.
    fn assemble<O>(
        &self,
        keep: impl Fn(&Operation<S::Op, S::Ret>, Fate) -> Option<O>,
    ) -> (History<O, S::Ret>, Vec<OpId>) {
        let mut names = vec![None; self.fates.len()];
        let (mut operations, mut events, mut kept) = (Vec::new(), Vec::new(), Vec::new());
        for event in &self.history.events {
            match *event {
                Event::Call(id) => {
                    let Operation { process, outcome, .. } = &self.history.operations[id.index()];
                    let Some(op) = keep(&self.history.operations[id.index()], self.fates[id.index()]) else {
                        continue;
                    };
                    let name = OpId(u32::try_from(operations.len()).unwrap_or(NEVER));
                    let (process, outcome) = (*process, outcome.clone());
                    operations.push(Operation { process, op, outcome, called: 0, returned: NEVER });
                    events.push(Event::Call(name));
                    kept.push(id);
                    names[id.index()] = Some(name);
                }
                Event::Return(id) => events.extend(names[id.index()].map(Event::Return)),
            }
        }
        (History::assemble(operations, events), kept)
    }
}

/// An operation that took effect, or may have.
#[derive(Clone)]
struct Maybe<O> {
    op: O,
    is_certain: bool,
}

/// An object on which the uncertain operations may have no effect.
struct Evidence<'a, S>(&'a S);

impl<S: Nondeterministic> Nondeterministic for Evidence<'_, S> {
    type Op = Maybe<S::Op>;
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
