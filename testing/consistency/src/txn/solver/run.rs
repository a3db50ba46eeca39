use alloc::{boxed::Box, vec, vec::Vec};
use core::{fmt, hash::Hash};

use super::{
    agenda::Agenda,
    conclude,
    explain::{known_circle, prove},
    guess::{Guess, guess},
    polygraph::Polygraph,
    proof::{Refutation, Solution, Unresolved},
    reach::Reach,
    revealed::revealed,
    suppose::{Progress, Suppose},
};
use crate::txn::{
    commit_order::CommitOrder,
    history::{History, RegisterOp},
    intern::Ambiguous,
    isolation::Isolation,
    weak::{Level, WeakOptions, weigh},
    weak_input::WeakInput,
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
    keys: Vec<&'a K>,
    run: Run,
    solution: Solution<K>,
}

/// The search itself. Keys are numbers here, so it is compiled only once.
struct Run {
    polygraph: Polygraph,
    options: SolverOptions,
    work: Work,
    given: u64,
    spent: u64,
    /// The result, until `run` returns it.
    solution: Option<Solution<u32>>,
}

enum Work {
    /// Guess an order from the initial edges.
    Guess,
    /// Derive more edges.
    Conclude(Box<Reach>, Vec<u32>),
    /// Find the pairs that are still open.
    Plan(Box<Reach>),
    Suppose(Box<Reach>, Suppose),
    Done,
}

impl<K> fmt::Debug for Solver<'_, K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Solver").field("spent", &self.run.spent).finish_non_exhaustive()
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
        let (input, keys) = WeakInput::new(history, &outline)?;
        let run = Run::new(&outline, input, isolation, options);
        let mut solver = Self { keys, run, solution: Solution::Unknown(Unresolved::Steps) };
        solver.tell();
        Ok(solver)
    }

    /// Searches for at most this many more steps. The verdict does not depend on how you divide the steps
    /// among calls. After [`Solution::Holds`] or [`Solution::Violated`] it no longer changes.
    pub fn run(&mut self, steps: u64) -> &Solution<K> {
        self.run.go_on(steps);
        self.tell();
        &self.solution
    }

    /// The result so far.
    pub const fn solution(&self) -> &Solution<K> {
        &self.solution
    }

    /// How many steps the search has done.
    pub const fn steps(&self) -> u64 {
        self.run.spent
    }

    fn tell(&mut self) {
        if let Some(solution) = self.run.solution.take() {
            self.solution = solution.named(&self.keys);
        }
    }
}

impl Run {
    fn new(
        history: &History<()>,
        mut input: WeakInput,
        isolation: Isolation,
        options: SolverOptions,
    ) -> Self {
        let (_, violations) = weigh(&mut input, Level::Causal, WeakOptions::default());
        let polygraph = Polygraph::new(history, &input, isolation);
        let mut run = Self { polygraph, options, work: Work::Guess, given: 0, spent: 0, solution: None };
        if !violations.is_empty() {
            run.end(Solution::Violated(Refutation::NotCausal(violations)));
        } else if let Some(circle) = known_circle(&run.polygraph) {
            run.end(Solution::Violated(Refutation::Forced(circle)));
        } else if options.shortcuts {
            match revealed(&run.polygraph) {
                Some(Ok(order)) => run.end_in(&order),
                Some(Err(proof)) => run.end(Solution::Violated(Refutation::Forced(proof))),
                None => {}
            }
        }
        run
    }

    fn go_on(&mut self, steps: u64) {
        self.given = self.given.saturating_add(steps);
        while self.spent < self.given && !matches!(self.work, Work::Done) {
            let cost = self.step();
            self.spent = self.spent.saturating_add(cost);
        }
    }

    fn end(&mut self, solution: Solution<u32>) {
        (self.solution, self.work) = (Some(solution), Work::Done);
    }

    /// The history satisfies the level, because all moments can have this order.
    fn end_in(&mut self, order: &[u32]) {
        let (moments, txns) = (&self.polygraph.moments, &self.polygraph.txns);
        let commits = order.iter().filter(|moment| moments.is_commit(**moment));
        let order = commits.map(|moment| txns[moments.txn(*moment) as usize]).collect();
        self.end(Solution::Holds(CommitOrder { order }));
    }

    fn step(&mut self) -> u64 {
        let whole = 1 + self.polygraph.moments.len() as u64;
        match core::mem::replace(&mut self.work, Work::Done) {
            Work::Guess => {
                self.begin();
                whole
            }
            Work::Conclude(reach, order) => self.conclude(reach, order),
            Work::Plan(reach) => {
                let before = reach.added.len() as u64;
                whole + before + self.plan(reach)
            }
            Work::Suppose(reach, search) => self.suppose(reach, search),
            Work::Done => 1,
        }
    }

    fn begin(&mut self) {
        if self.options.shortcuts {
            let Guess { order, is_right } = guess(&self.polygraph, None);
            if is_right {
                return self.end_in(&order);
            }
        }
        let moments = &self.polygraph.moments;
        if moments.len().saturating_mul(moments.chains) > self.options.cells_max {
            return self.end(Solution::Unknown(Unresolved::Cells));
        }
        let mut order = sorted(&self.polygraph, None);
        order.reverse();
        self.work = Work::Conclude(Box::new(Reach::new(moments)), order);
    }

    fn conclude(&mut self, mut reach: Box<Reach>, mut asleep: Vec<u32>) -> u64 {
        match conclude::step(&self.polygraph, &mut reach) {
            Err(conflict) => {
                let proof = prove(&self.polygraph, &reach, conflict.moment);
                self.end(Solution::Violated(Refutation::Forced(proof)));
                1
            }
            Ok(cost) => {
                let is_over = cost.is_none() && asleep.is_empty();
                if let Some(moment) = cost.is_none().then(|| asleep.pop()).flatten() {
                    reach.wake(moment);
                }
                self.work = if is_over { Work::Plan(reach) } else { Work::Conclude(reach, asleep) };
                cost.unwrap_or(1)
            }
        }
    }

    fn plan(&mut self, mut reach: Box<Reach>) -> u64 {
        let options = self.options;
        let found = guess(&self.polygraph, Some(&reach));
        if options.shortcuts && found.is_right {
            self.end_in(&found.order);
            return 0;
        }
        match Agenda::new(&self.polygraph, &reach, &found, options) {
            Err(_) => {
                self.end(Solution::Unknown(Unresolved::Pairs));
                options.pairs_max as u64
            }
            Ok(agenda) => {
                let pairs: usize = agenda.parts.iter().map(Vec::len).sum();
                let search = Suppose::new(agenda, &mut reach);
                self.work = Work::Suppose(reach, search);
                pairs as u64
            }
        }
    }

    fn suppose(&mut self, mut reach: Box<Reach>, mut search: Suppose) -> u64 {
        let (progress, cost) = search.step(&self.polygraph, &mut reach);
        match progress {
            Progress::More => {
                self.work = Work::Suppose(reach, search);
                cost
            }
            Progress::Ordered => {
                let order = sorted(&self.polygraph, Some(&reach));
                self.end_in(&order);
                cost
            }
            Progress::Exhausted => {
                let (refutation, more) = search.refute(&self.polygraph, &mut reach);
                self.end(Solution::Violated(refutation));
                cost + more
            }
        }
    }
}

/// All moments, in an order that agrees with the known edges.
fn sorted(polygraph: &Polygraph, reach: Option<&Reach>) -> Vec<u32> {
    let (graph, count) = (&polygraph.graph, polygraph.moments.len());
    let added = reach.map_or(&[][..], |reach| &reach.added[..]);
    let mut missing = vec![0_u32; count];
    graph.edges.iter().for_each(|edge| missing[edge.to as usize] += 1);
    for edge in added {
        missing[edge.to as usize] += 1;
    }
    let mut order: Vec<u32> = (0..).take(count).filter(|at| missing[*at as usize] == 0).collect();
    let mut at = 0;
    while let Some(moment) = order.get(at).copied() {
        at += 1;
        let known = graph.edges[graph.out(moment)].iter().map(|edge| edge.to);
        let added = reach
            .into_iter()
            .flat_map(|reach| reach.out(moment).map(|number| reach.added[number as usize].to));
        for to in known.chain(added) {
            missing[to as usize] -= 1;
            if missing[to as usize] == 0 {
                order.push(to);
            }
        }
    }
    order
}
