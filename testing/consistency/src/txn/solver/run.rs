//! The public solver, and the phases that it goes through.

use alloc::{boxed::Box, vec::Vec};
use core::{fmt, hash::Hash, mem};

use super::{
    backjumping::{Backjumping, Progress},
    explain::{prove_conflict, prove_initial_cycle},
    greedy,
    known_graph::KnownGraph,
    known_version_order,
    moments::MomentId,
    open_pairs::subproblems,
    polygraph::Polygraph,
    proof::{Refutation, Solution, Unresolved},
    propagate,
    reachability::Reachability,
};
use crate::index::IndexVec;
use crate::txn::{
    commit_order::CommitOrder,
    history::{History, RegisterOp},
    intern::{Ambiguous, KeyId},
    isolation::Isolation,
    reads_from::ResolvedHistory,
    weak::{Level, WeakOptions, check_resolved},
};

/// Options for the search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SolverOptions {
    /// Whether to use the [shortcuts](Solver::new), and to try a guess first.
    pub shortcuts: bool,
    /// The solver stores one number for each moment of each transaction and each chain of sessions. This
    /// limits how many. Each takes 5 bytes, and 13 once a search begins. Beyond the limit, the verdict is
    /// unknown.
    pub cells_max: usize,
    /// How many pairs of writers may be without an order when the search begins. Each takes about 100 bytes.
    /// Beyond the limit, the verdict is unknown.
    pub pairs_max: usize,
}

impl Default for SolverOptions {
    fn default() -> Self {
        Self { shortcuts: true, cells_max: 1 << 27, pairs_max: 1 << 22 }
    }
}

/// Checks a history of register transactions against an isolation level, in at most this many steps. The
/// verdict is exact or unknown.
///
/// # Errors
/// If a value is written to a key twice.
#[doc(alias("serializability", "snapshot isolation"))]
pub fn solve<K: Clone + Hash + Eq, V: Hash + Eq>(
    history: &History<RegisterOp<K, V>>,
    isolation: Isolation,
    steps: u64,
) -> Result<Solution<K>, Ambiguous> {
    let mut solver = Solver::new(history, isolation, SolverOptions::default())?;
    solver.run(steps);
    Ok(solver.solution)
}

/// A search for a commit order that satisfies an isolation level, with a step budget. It is deterministic,
/// and can be resumed after any step.
///
/// A step is a bounded but variable amount of work: one inference, or the update of one row of the
/// reachability table. Work that exceeds the remaining steps is charged to the next call.
pub struct Solver<'a, K> {
    keys: IndexVec<KeyId, &'a K>,
    engine: Engine,
    solution: Solution<K>,
}

/// The part of the solver that does not depend on the type of the keys, and is therefore compiled only once.
struct Engine {
    polygraph: Polygraph,
    options: SolverOptions,
    phase: Phase,
    /// The sum of all budgets so far.
    steps_granted: u64,
    steps_spent: u64,
    /// The result, until the [`Solver`] takes it.
    solution: Option<Solution<KeyId>>,
}

/// What the solver does in its next step.
enum Phase {
    /// It guesses an order from the initial edges.
    Guess,
    /// It derives edges. `inactive` has the moments that it has not visited yet, with the next one last.
    Propagate {
        closure: Box<Reachability>,
        inactive: Vec<MomentId>,
    },
    /// It guesses again, and then lists the pairs of writers that are still open.
    PrepareSearch {
        closure: Box<Reachability>,
    },
    Search {
        closure: Box<Reachability>,
        search: Backjumping,
    },
    Done,
}

impl<K> fmt::Debug for Solver<'_, K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Solver").field("spent", &self.engine.steps_spent).finish_non_exhaustive()
    }
}

impl<'a, K: Clone + Hash + Eq> Solver<'a, K> {
    /// Prepares the search, and immediately decides what needs no search: whether the history is causally
    /// consistent, and whether the initial edges have a cycle. With shortcuts, and at all levels except
    /// prefix consistency, it also decides histories of *mini-transactions* (MTC, ICDE 2025): if each
    /// transaction reads a key before it writes it, the version order is known.
    ///
    /// # Errors
    /// If a value is written to a key twice.
    pub fn new<V: Hash + Eq>(
        history: &'a History<RegisterOp<K, V>>,
        isolation: Isolation,
        options: SolverOptions,
    ) -> Result<Self, Ambiguous> {
        let outline = history.outline();
        let (resolved, keys) = ResolvedHistory::new(history, &outline)?;
        let engine = Engine::new(&outline, resolved, isolation, options);

        let mut solver = Self { keys, engine, solution: Solution::Unknown(Unresolved::Steps) };
        solver.take_solution();
        Ok(solver)
    }

    /// Searches for at most this many more steps. The verdict does not depend on how you divide the steps
    /// among calls. After [`Solution::Holds`] or [`Solution::Violated`] it no longer changes.
    pub fn run(&mut self, steps: u64) -> &Solution<K> {
        self.engine.run(steps);
        self.take_solution();
        &self.solution
    }

    /// The result so far.
    pub const fn solution(&self) -> &Solution<K> {
        &self.solution
    }

    /// How many steps the search has done.
    pub const fn steps(&self) -> u64 {
        self.engine.steps_spent
    }

    fn take_solution(&mut self) {
        if let Some(solution) = self.engine.solution.take() {
            self.solution = solution.with_keys(&self.keys);
        }
    }
}

impl Engine {
    fn new(
        history: &History<()>,
        mut resolved: ResolvedHistory,
        isolation: Isolation,
        options: SolverOptions,
    ) -> Self {
        let causal = check_resolved(&mut resolved, Level::Causal, WeakOptions::default());
        let polygraph = Polygraph::new(history, &resolved, isolation);
        let mut engine = Self {
            polygraph,
            options,
            phase: Phase::Guess,
            steps_granted: 0,
            steps_spent: 0,
            solution: None,
        };

        if !causal.violations.is_empty() {
            engine.finish(Solution::Violated(Refutation::NotCausal(causal.violations)));
        } else if let Some(proof) = prove_initial_cycle(&engine.polygraph) {
            engine.finish(Solution::Violated(Refutation::Forced(proof)));
        } else if options.shortcuts {
            match known_version_order::decide(&engine.polygraph) {
                Some(Ok(order)) => engine.finish_with_order(&order),
                Some(Err(proof)) => engine.finish(Solution::Violated(Refutation::Forced(proof))),
                None => {}
            }
        }
        engine
    }

    fn run(&mut self, steps: u64) {
        self.steps_granted = self.steps_granted.saturating_add(steps);
        while self.steps_spent < self.steps_granted && !matches!(self.phase, Phase::Done) {
            let cost = self.step();
            self.steps_spent = self.steps_spent.saturating_add(cost);
        }
    }

    /// Does the next piece of work, and returns its cost in steps. Each phase sets the next one.
    fn step(&mut self) -> u64 {
        let cost_of_guess = 1 + self.polygraph.moments.count() as u64;
        match mem::replace(&mut self.phase, Phase::Done) {
            Phase::Guess => {
                self.guess();
                cost_of_guess
            }
            Phase::Propagate { closure, inactive } => self.propagate(closure, inactive),
            Phase::PrepareSearch { closure } => {
                let derived_edges = closure.added_edges().len() as u64;
                cost_of_guess + derived_edges + self.prepare_search(closure)
            }
            Phase::Search { closure, search } => self.search(closure, search),
            Phase::Done => 1,
        }
    }

    fn guess(&mut self) {
        let graph = KnownGraph { polygraph: &self.polygraph, closure: None };
        if self.options.shortcuts {
            let guess = greedy::guess(graph);
            if guess.is_valid {
                self.finish_with_order(&guess.order);
                return;
            }
        }

        let cell_count = self.polygraph.moments.count().saturating_mul(self.polygraph.chains.count);
        if cell_count > self.options.cells_max {
            self.finish(Solution::Unknown(Unresolved::Cells));
            return;
        }

        let mut inactive = graph.topological_order();
        inactive.reverse();
        self.phase = Phase::Propagate { closure: Box::new(Reachability::new(&self.polygraph)), inactive };
    }

    fn propagate(&mut self, mut closure: Box<Reachability>, mut inactive: Vec<MomentId>) -> u64 {
        match propagate::step(&self.polygraph, &mut closure) {
            Ok(Some(cost)) => {
                self.phase = Phase::Propagate { closure, inactive };
                cost
            }
            Ok(None) => {
                if let Some(moment) = inactive.pop() {
                    closure.activate(moment);
                    self.phase = Phase::Propagate { closure, inactive };
                } else {
                    self.phase = Phase::PrepareSearch { closure };
                }
                1
            }
            Err(conflict) => {
                let proof = prove_conflict(&self.polygraph, &closure, conflict);
                self.finish(Solution::Violated(Refutation::Forced(proof)));
                1
            }
        }
    }

    /// Returns the number of pairs that it has listed, as their cost.
    fn prepare_search(&mut self, mut closure: Box<Reachability>) -> u64 {
        let guess = greedy::guess(KnownGraph { polygraph: &self.polygraph, closure: Some(&closure) });
        if self.options.shortcuts && guess.is_valid {
            self.finish_with_order(&guess.order);
            return 0;
        }

        let Ok(subproblems) = subproblems(&self.polygraph, &closure, &guess.order, self.options.pairs_max)
        else {
            self.finish(Solution::Unknown(Unresolved::Pairs));
            return self.options.pairs_max as u64;
        };

        let pair_count: usize = subproblems.iter().map(Vec::len).sum();
        let search = Backjumping::new(subproblems, &mut closure);
        self.phase = Phase::Search { closure, search };
        pair_count as u64
    }

    fn search(&mut self, mut closure: Box<Reachability>, mut search: Backjumping) -> u64 {
        let (progress, cost) = search.step(&self.polygraph, &mut closure);
        match progress {
            Progress::Searching => {
                self.phase = Phase::Search { closure, search };
                cost
            }
            Progress::Solved => {
                let order =
                    KnownGraph { polygraph: &self.polygraph, closure: Some(&closure) }.topological_order();
                self.finish_with_order(&order);
                cost
            }
            Progress::Exhausted => {
                let (refutation, cost_of_refutation) = search.refute(&self.polygraph, &mut closure);
                self.finish(Solution::Violated(refutation));
                cost + cost_of_refutation
            }
        }
    }

    /// Reports that the history satisfies the level, with the commits in this order of all moments.
    fn finish_with_order(&mut self, order: &[MomentId]) {
        let moments = self.polygraph.moments;
        let commits = order.iter().filter(|moment| moments.is_commit(**moment));
        let order = commits.map(|commit| self.polygraph.txns[moments.txn(*commit)].id).collect();
        self.finish(Solution::Holds(CommitOrder { order }));
    }

    fn finish(&mut self, solution: Solution<KeyId>) {
        self.solution = Some(solution);
        self.phase = Phase::Done;
    }
}
