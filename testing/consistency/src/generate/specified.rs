//! Generates histories from a specification, and changes their results.

use alloc::{collections::BTreeMap, vec::Vec};
use core::fmt::Debug;

use super::{Happening, Object, Rng, Shape, run};
use crate::{Event, History, HistoryBuilder, Nondeterministic, Outcome};

/// A specification with a generator of random operations.
pub trait Domain {
    /// The specification.
    type Spec: Nondeterministic<Op: Clone + Debug, Ret: Clone + Debug, Key: Debug, State: Debug>;

    /// Creates the specification.
    fn spec(&self) -> Self::Spec;

    /// A random operation. `nth` is different for each operation of a history.
    fn op(&self, rng: &mut Rng, nth: usize) -> OpOf<Self>;

    /// All results that this operation might have, right or wrong.
    fn rets(&self, op: &OpOf<Self>, nth: usize) -> Vec<RetOf<Self>>;

    /// The result in this state, if `rets` does not contain it.
    fn answer(&self, state: &StateOf<Self>, op: &OpOf<Self>) -> Option<RetOf<Self>> {
        let _ = (state, op);
        None
    }
}

/// An operation of a domain.
pub type OpOf<D> = <<D as Domain>::Spec as Nondeterministic>::Op;
/// What an operation of a domain returns.
pub type RetOf<D> = <<D as Domain>::Spec as Nondeterministic>::Ret;
/// A state of a domain.
pub type StateOf<D> = <<D as Domain>::Spec as Nondeterministic>::State;
/// A history of a domain.
pub type HistoryOf<D> = History<OpOf<D>, RetOf<D>>;

/// The object that a domain describes.
struct Server<'a, D: Domain + ?Sized> {
    domain: &'a D,
    spec: D::Spec,
    states: BTreeMap<<D::Spec as Nondeterministic>::Key, StateOf<D>>,
}

impl<D: Domain> Object for Server<'_, D> {
    type Op = OpOf<D>;
    type Ret = RetOf<D>;

    fn ask(&mut self, rng: &mut Rng, _: usize, nth: usize) -> OpOf<D> {
        self.domain.op(rng, nth)
    }

    fn answer(&mut self, rng: &mut Rng, op: &OpOf<D>) -> Option<RetOf<D>> {
        let spec = &self.spec;
        let state = self.states.entry(spec.key(op)).or_insert_with_key(|key| spec.init(key));
        let mut rets: Vec<_> = self.domain.answer(state, op).into_iter().collect();
        rets.extend(self.domain.rets(op, 0));

        // Take the first legal result, from a random position on.
        let start = rng.below(rets.len());
        let mut next = Vec::new();
        for ret in rets.iter().cycle().skip(start).take(rets.len()) {
            spec.step_all(state, op, Some(ret), &mut next);
            if !next.is_empty() {
                *state = next.swap_remove(rng.below(next.len()));
                return Some(ret.clone());
            }
        }
        None
    }
}

/// Generates a linearizable history. Each operation takes effect at some point between its invocation and its
/// return, or never returns.
pub fn right<D: Domain>(domain: &D, rng: &mut Rng, shape: Shape) -> HistoryOf<D> {
    let mut builder = HistoryBuilder::new();
    let mut server = Server { domain, spec: domain.spec(), states: BTreeMap::new() };
    run(&mut server, rng, shape, |process, happening| {
        // The builder accepts these events, because `run` replaces a process after an unknown outcome.
        let _ = match happening {
            Happening::Call(op) => builder.invoke(process, op).is_ok(),
            Happening::Return(_, ret) => builder.ok(process, ret).is_ok(),
            Happening::Fail(_) => builder.fail(process).is_ok(),
            Happening::Lose(_) => builder.info(process).is_ok(),
        };
    });
    builder.finish()
}

/// Replaces the result of one operation by another one. The history may still be correct.
pub fn changed<D: Domain>(domain: &D, rng: &mut Rng, history: &HistoryOf<D>) -> HistoryOf<D> {
    let operations = history.operations();
    let returned: Vec<usize> =
        (0..operations.len()).filter(|index| operations[*index].ret().is_some()).collect();
    let target = returned.get(rng.below(returned.len())).copied();
    rebuild(history, |index, outcome| {
        if Some(index) != target {
            return outcome.clone();
        }
        let rets = domain.rets(&operations[index].op, index);
        rets.get(rng.below(rets.len())).map_or_else(|| outcome.clone(), |ret| Outcome::Returned(ret.clone()))
    })
}

/// Copies a history, with different outcomes.
pub fn rebuild<O: Clone, R: Clone>(
    history: &History<O, R>,
    mut outcome: impl FnMut(usize, &Outcome<R>) -> Outcome<R>,
) -> History<O, R> {
    let mut builder = HistoryBuilder::new();
    for event in history.events() {
        let (Event::Call(id) | Event::Return(id)) = *event;
        let Some(operation) = history.get(id) else { continue };

        // Each operation has its own process, so the builder accepts every event.
        let process = id.index() as u64;
        let _ = match event {
            Event::Call(_) => builder.invoke(process, operation.op.clone()).is_ok(),
            Event::Return(_) => match outcome(id.index(), &operation.outcome) {
                Outcome::Returned(ret) => builder.ok(process, ret).is_ok(),
                Outcome::Failed => builder.fail(process).is_ok(),
                Outcome::Unknown => builder.info(process).is_ok(),
            },
        };
    }
    builder.finish()
}
