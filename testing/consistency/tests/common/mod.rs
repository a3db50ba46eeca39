//! Random histories, correct and changed ones, and an oracle that tries every order.
#![allow(unreachable_pub, reason = "the tests of the mutants include this file too")]

pub mod accesses;
pub mod domains;
pub mod erased;
pub mod intervals;
pub mod once;
pub mod stale;
pub mod txn;
pub mod versions;

use std::collections::BTreeMap;

pub use quorate_consistency::generate::{
    Domain, HistoryOf, OpOf, RetOf, Rng, Shape, StateOf, changed, rebuild, right,
};
use quorate_consistency::{History, Nondeterministic, Outcome};

pub const SMALL: Shape = Shape { processes: 3, operations: 7, pending_percent: 15, failed_percent: 5 };

/// Tries every order of every subset that contains all operations with a result. This is the definition of
/// linearizability.
pub fn oracle<S: Nondeterministic>(spec: &S, history: &History<S::Op, S::Ret>) -> bool {
    let mut search = Oracle { spec, history, done: vec![false; history.operations().len()] };
    search.go(&BTreeMap::new())
}

struct Oracle<'a, S: Nondeterministic> {
    spec: &'a S,
    history: &'a History<S::Op, S::Ret>,
    done: Vec<bool>,
}

impl<S: Nondeterministic> Oracle<'_, S> {
    fn go(&mut self, states: &BTreeMap<S::Key, S::State>) -> bool {
        let operations = self.history.operations();
        if operations.iter().zip(&self.done).all(|(op, done)| *done || op.ret().is_none()) {
            return true;
        }
        for (at, operation) in operations.iter().enumerate() {
            // Another operation returned before this one was invoked, so it must come first.
            let is_late = operations.iter().zip(&self.done).any(|(other, done)| {
                !done && other.returned().is_some_and(|returned| returned < operation.called())
            });
            if self.done[at] || is_late || matches!(operation.outcome, Outcome::Failed) {
                continue;
            }
            let key = self.spec.key(&operation.op);
            let mut next = Vec::new();
            let before = states.get(&key).cloned().unwrap_or_else(|| self.spec.init(&key));
            self.spec.step_all(&before, &operation.op, operation.ret(), &mut next);
            self.done[at] = true;
            for state in next {
                let mut states = states.clone();
                states.insert(key.clone(), state);
                if self.go(&states) {
                    return true;
                }
            }
            self.done[at] = false;
        }
        false
    }
}

/// The beginning or the end of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    Call(usize),
    Return(usize),
}

/// All orders of the beginnings and ends of this many operations. At most `open_max` are open at once, and
/// some never return.
pub fn shapes(operations: usize, open_max: usize) -> Vec<Vec<End>> {
    let mut whole = Vec::new();
    let mut work = vec![(Vec::new(), 0, Vec::new())];
    while let Some((ends, called, open)) = work.pop() {
        let mut go_on = |end: End, called: usize, open: Vec<usize>| {
            let mut ends: Vec<End> = ends.clone();
            ends.push(end);
            work.push((ends, called, open));
        };
        if called == operations {
            whole.push(ends.clone());
        } else if open.len() < open_max {
            go_on(End::Call(called), called + 1, open.iter().copied().chain([called]).collect());
        }
        for at in 0..open.len() {
            let mut rest = open.clone();
            let done = rest.remove(at);
            go_on(End::Return(done), called, rest);
        }
    }
    whole
}
