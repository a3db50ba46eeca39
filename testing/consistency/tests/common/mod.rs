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
    Domain, HistoryOf, OpOf, RetOf, Rng, Shape, StateOf, changed as with_changed_result, rebuild,
    right as linearizable_history,
};
use quorate_consistency::{History, Nondeterministic, Outcome};

/// Histories that are small enough for the oracle.
pub const SMALL: Shape = Shape { processes: 3, operations: 7, pending_percent: 15, failed_percent: 5 };

/// Runs a test on a thread whose stack is so small that recursion over a long history overflows it.
pub fn run_with_small_stack(test: impl FnOnce() + Send + 'static) {
    const STACK_BYTES: usize = 256 << 10;
    std::thread::Builder::new().stack_size(STACK_BYTES).spawn(test).unwrap().join().unwrap();
}

/// Tries every order of every subset that contains all operations with a result. This is the definition of
/// linearizability.
pub fn is_linearizable_by_oracle<S: Nondeterministic>(spec: &S, history: &History<S::Op, S::Ret>) -> bool {
    let mut search = Oracle { spec, history, done: vec![false; history.operations().len()] };
    search.extend(&BTreeMap::new())
}

struct Oracle<'a, S: Nondeterministic> {
    spec: &'a S,
    history: &'a History<S::Op, S::Ret>,
    /// For each operation, whether it is in the order so far.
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

/// The invocation or the return of the operation with this index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Endpoint {
    Call(usize),
    Return(usize),
}

/// All orders of the invocations and returns of this many operations. At most `open_max` are open at once,
/// and some never return.
pub fn interleavings(operations: usize, open_max: usize) -> Vec<Vec<Endpoint>> {
    #[derive(Clone, Default)]
    struct Prefix {
        endpoints: Vec<Endpoint>,
        called_count: usize,
        /// The operations that were called and have not returned.
        open: Vec<usize>,
    }

    let mut interleavings = Vec::new();
    let mut stack = vec![Prefix::default()];
    while let Some(prefix) = stack.pop() {
        if prefix.called_count == operations {
            interleavings.push(prefix.endpoints.clone());
        } else if prefix.open.len() < open_max {
            let mut longer = prefix.clone();
            longer.endpoints.push(Endpoint::Call(prefix.called_count));
            longer.open.push(prefix.called_count);
            longer.called_count += 1;
            stack.push(longer);
        }

        for position in 0..prefix.open.len() {
            let mut longer = prefix.clone();
            let returning = longer.open.remove(position);
            longer.endpoints.push(Endpoint::Return(returning));
            stack.push(longer);
        }
    }
    interleavings
}
