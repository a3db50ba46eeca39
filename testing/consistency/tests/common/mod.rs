//! Random histories, correct and changed ones, and an oracle that tries every order.
#![allow(unreachable_pub, reason = "the tests of the mutants include this file too")]

pub mod accesses;
pub mod domains;
pub mod erased;
pub mod intervals;
pub mod stale;
pub mod txn;
pub mod unique;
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
    search.extend(&BTreeMap::new())
}

struct Oracle<'a, S: Nondeterministic> {
    spec: &'a S,
    history: &'a History<S::Op, S::Ret>,
    done: Vec<bool>,
}

impl<S: Nondeterministic> Oracle<'_, S> {
    /// Whether the operations that are not `done` have a legal order from these states.
    fn extend(&mut self, states: &BTreeMap<S::Key, S::State>) -> bool {
        let operations = self.history.operations();
        if operations.iter().zip(&self.done).all(|(op, done)| *done || op.ret().is_none()) {
            return true;
        }
        for (index, operation) in operations.iter().enumerate() {
            // Another operation returned before this one was invoked, so it must come first.
            let is_blocked = operations.iter().zip(&self.done).any(|(other, done)| {
                !done && other.returned().is_some_and(|returned| returned < operation.called())
            });
            if self.done[index] || is_blocked || matches!(operation.outcome, Outcome::Failed) {
                continue;
            }
            let key = self.spec.key(&operation.op);
            let mut next = Vec::new();
            let before = states.get(&key).cloned().unwrap_or_else(|| self.spec.init(&key));
            self.spec.step_all(&before, &operation.op, operation.ret(), &mut next);
            self.done[index] = true;
            for state in next {
                let mut states = states.clone();
                states.insert(key.clone(), state);
                if self.extend(&states) {
                    return true;
                }
            }
            self.done[index] = false;
        }
        false
    }
}

/// The invocation or the return of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    Call(usize),
    Return(usize),
}

/// All orders of the invocations and returns of this many operations. At most `open_max` are open at once,
/// and some never return.
pub fn shapes(operations: usize, open_max: usize) -> Vec<Vec<End>> {
    let mut shapes = Vec::new();
    let mut stack = vec![(Vec::new(), 0, Vec::new())];
    while let Some((ends, called, open)) = stack.pop() {
        let mut push = |end: End, called: usize, open: Vec<usize>| {
            let mut ends: Vec<End> = ends.clone();
            ends.push(end);
            stack.push((ends, called, open));
        };
        if called == operations {
            shapes.push(ends.clone());
        } else if open.len() < open_max {
            push(End::Call(called), called + 1, open.iter().copied().chain([called]).collect());
        }

        for index in 0..open.len() {
            let mut rest = open.clone();
            let done = rest.remove(index);
            push(End::Return(done), called, rest);
        }
    }
    shapes
}
