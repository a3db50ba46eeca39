//! The search over the open pairs of writers, with *conflict-directed backjumping* (Prosser, Computational
//! Intelligence 9(3), 1993).
//!
//! A *decision* assumes an order for one pair, and is followed by propagation. Each derived fact records the
//! assumptions on which it depends. After a cycle, the search jumps back to the latest decision on which the
//! cycle depends, and reverses it. If the cycle depends on no decision, the history violates the level.

use alloc::vec::Vec;

use super::{
    edges::Cause,
    explain::prove_conflict,
    open_pairs::Pair,
    polygraph::Polygraph,
    proof::{Proof, Refutation},
    propagate,
    reachability::{Assumptions, Checkpoint, Conflict, NO_ASSUMPTIONS, Reachability},
};
use crate::txn::intern::KeyId;

/// How many pairs to try for a short refutation, in which both orders of one pair lead to a cycle.
const CASE_SPLIT_PAIRS_MAX: usize = 256;
/// How many steps of propagation each order of such a pair gets.
const CASE_SPLIT_STEPS_MAX: u64 = 1 << 14;

/// From this decision level on, the levels share the bits of [`Assumptions`].
const DISTINCT_LEVELS: usize = Assumptions::BITS as usize;

/// The state of the search after a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    Searching,
    /// All pairs have an order, and there is no cycle.
    Solved,
    /// All orders of the current subproblem lead to a cycle.
    Exhausted,
}

/// An assumed order of a pair, with the state from before the assumption.
#[derive(Clone, Copy, Debug)]
struct Decision {
    pair: Pair,
    /// The value of [`Backjumping::cursor`].
    cursor: usize,
    checkpoint: Checkpoint,
}

#[derive(Debug)]
pub(super) struct Backjumping {
    /// The unsolved subproblems. The last one is the current one.
    subproblems: Vec<Vec<Pair>>,
    /// The state of the closure before the current subproblem.
    subproblem_start: Checkpoint,
    /// The decisions in the current subproblem. The index of a decision is its level.
    decisions: Vec<Decision>,
    /// All pairs of the current subproblem before this index have an order.
    cursor: usize,
    /// The pair whose decision was reversed last. If it is open again, it is decided next.
    last_reversed: Option<Pair>,
    conflict_count: u64,
}

impl Backjumping {
    pub(super) fn new(subproblems: Vec<Vec<Pair>>, closure: &mut Reachability) -> Self {
        closure.begin_search();
        Self {
            subproblems,
            subproblem_start: closure.checkpoint(),
            decisions: Vec::new(),
            cursor: 0,
            last_reversed: None,
            conflict_count: 0,
        }
    }

    /// Does one step of propagation or, at the fixed point, makes the next decision. Also returns the cost.
    pub(super) fn step(&mut self, polygraph: &Polygraph, closure: &mut Reachability) -> (Progress, u64) {
        match propagate::step(polygraph, closure) {
            Ok(Some(cost)) => return (Progress::Searching, cost),
            Err(conflict) => return (self.backjump(polygraph, closure, conflict), 1),
            Ok(None) => {}
        }
        if self.subproblems.is_empty() {
            return (Progress::Solved, 1);
        }

        let old_cursor = self.cursor;
        let next_pair = self.next_open_pair(polygraph, closure);
        let cost = 1 + (self.cursor - old_cursor) as u64;

        let Some(pair) = next_pair else {
            self.finish_subproblem(closure);
            return (Progress::Searching, cost);
        };
        (self.decide(polygraph, closure, pair), cost)
    }

    fn next_open_pair(&mut self, polygraph: &Polygraph, closure: &Reachability) -> Option<Pair> {
        let is_open = |pair: Pair| {
            !closure.has_write_order(polygraph, pair.first, pair.second)
                && !closure.has_write_order(polygraph, pair.second, pair.first)
        };

        if let Some(pair) = self.last_reversed.take()
            && is_open(pair)
        {
            return Some(pair);
        }

        let pairs = self.subproblems.last()?;
        self.cursor += pairs[self.cursor..].iter().take_while(|pair| !is_open(**pair)).count();
        pairs.get(self.cursor).copied()
    }

    /// Keeps the orders of the solved subproblem, and turns to the next one.
    fn finish_subproblem(&mut self, closure: &mut Reachability) {
        self.subproblems.pop();
        self.decisions.clear();
        self.cursor = 0;

        closure.discard_trail();
        self.subproblem_start = closure.checkpoint();
    }

    fn decide(&mut self, polygraph: &Polygraph, closure: &mut Reachability, pair: Pair) -> Progress {
        let level = self.decisions.len();
        self.decisions.push(Decision { pair, cursor: self.cursor, checkpoint: closure.checkpoint() });

        match assume(polygraph, closure, pair, level_bit(level)) {
            Ok(()) => Progress::Searching,
            Err(conflict) => self.backjump(polygraph, closure, conflict),
        }
    }

    /// Returns to the latest decision on which the conflict depends, and reverses it.
    fn backjump(
        &mut self,
        polygraph: &Polygraph,
        closure: &mut Reachability,
        mut conflict: Conflict,
    ) -> Progress {
        self.conflict_count += 1;
        closure.clear_worklists();

        while let Some(decision) = self.decisions.pop() {
            closure.roll_back(decision.checkpoint);
            let level = self.decisions.len();
            if conflict.assumptions & level_bit(level) == 0 {
                continue;
            }

            // The reverse order follows from the other assumptions of the conflict. A bit that an earlier
            // level may share must stay set.
            let mut other_assumptions = conflict.assumptions;
            if level < DISTINCT_LEVELS {
                other_assumptions &= !level_bit(level);
            }

            self.cursor = decision.cursor;
            self.last_reversed = Some(decision.pair);
            match assume(polygraph, closure, decision.pair.reversed(), other_assumptions) {
                Ok(()) => return Progress::Searching,
                Err(next_conflict) => conflict = next_conflict,
            }
            closure.clear_worklists();
        }
        Progress::Exhausted
    }

    /// Explains why the current subproblem has no solution, by a case split on one pair if possible. Also
    /// returns the cost.
    pub(super) fn refute(
        &mut self,
        polygraph: &Polygraph,
        closure: &mut Reachability,
    ) -> (Refutation<KeyId>, u64) {
        closure.clear_worklists();
        closure.roll_back(self.subproblem_start);
        let pairs = self.subproblems.pop().unwrap_or_default();

        let mut cost = 0;
        for pair in pairs.iter().take(CASE_SPLIT_PAIRS_MAX) {
            let Some(forwards) = refute_order(polygraph, closure, *pair, &mut cost) else { continue };
            let Some(backwards) = refute_order(polygraph, closure, pair.reversed(), &mut cost) else {
                continue;
            };
            let one = polygraph.txns[pair.first].id;
            let other = polygraph.txns[pair.second].id;
            return (Refutation::EitherWay { one, other, forwards, backwards }, cost);
        }

        let mut txns = Vec::new();
        for pair in pairs {
            txns.push(polygraph.txns[pair.first].id);
            txns.push(polygraph.txns[pair.second].id);
        }
        txns.sort_unstable();
        txns.dedup();
        (Refutation::Exhausted { txns, circles: self.conflict_count }, cost)
    }
}

const fn level_bit(level: usize) -> Assumptions {
    1 << (level % DISTINCT_LEVELS)
}

/// Orders the first transaction of a pair before the second.
fn assume(
    polygraph: &Polygraph,
    closure: &mut Reachability,
    pair: Pair,
    assumptions: Assumptions,
) -> Result<(), Conflict> {
    closure.add(polygraph.write_order_edge(pair.first, pair.second, Cause::Assumed), assumptions)
}

/// Proves that this order of a pair leads to a cycle, if propagation alone finds one. It leaves the closure
/// unchanged, and adds its steps to `cost`.
fn refute_order(
    polygraph: &Polygraph,
    closure: &mut Reachability,
    pair: Pair,
    cost: &mut u64,
) -> Option<Proof<KeyId>> {
    let checkpoint = closure.checkpoint();
    let mut conflict = assume(polygraph, closure, pair, NO_ASSUMPTIONS).err();

    let mut spent = 0;
    while conflict.is_none() && spent < CASE_SPLIT_STEPS_MAX {
        match propagate::step(polygraph, closure) {
            Ok(Some(step_cost)) => spent += step_cost,
            Ok(None) => break,
            Err(found) => conflict = Some(found),
        }
    }
    *cost += spent;

    let proof = conflict.map(|conflict| prove_conflict(polygraph, closure, conflict));
    closure.clear_worklists();
    closure.roll_back(checkpoint);
    proof
}
