use core::{mem, panic::AssertUnwindSafe, time::Duration};
use std::panic::catch_unwind;

use quorate_machine::{NodeId, Time};

use crate::{
    any_subject::AnySubject,
    plan::{Expect, Plan},
    report::Verdict,
    shrink::{
        components::{SIMPLIFICATIONS, has_valid_ranges, without_node},
        ddmin::ddmin,
    },
};

/// The smallest plan so far, and the remaining budget for shrinking it.
pub(super) struct Search<'a> {
    pub(super) subject: &'a dyn AnySubject,
    /// The failure that every candidate must reproduce.
    verdict: &'a Verdict,
    pub(super) best: Plan,
    /// The duration of the best plan's run.
    best_duration: Duration,
    /// How much time a stuck plan must leave for recovery.
    recovery_time: Duration,
    /// The largest number of runs.
    budget: u64,
    /// The number of runs so far.
    runs: u64,
    /// The number of inputs that those runs have processed.
    events: u64,
    /// The part of the budget that is reserved for later passes.
    reserved: u64,
    /// With how many other seeds a candidate that passes is retried.
    pub(super) reseeds: u64,
    /// Whether the current pass has found a smaller plan.
    progressed: bool,
}

/// The number of events that count as one run. Otherwise a few runs that never end would cost as much as all
/// others together.
const EVENTS_PER_RUN: u64 = 10_000;

impl<'a> Search<'a> {
    /// Returns `None` if the plan does not fail with this verdict, or if the budget is zero.
    pub(super) fn begin(
        subject: &'a dyn AnySubject,
        plan: &Plan,
        verdict: &'a Verdict,
        runs: u64,
    ) -> Option<Self> {
        let mut search = Self {
            subject,
            verdict,
            best: plan.clone(),
            best_duration: Duration::ZERO,
            recovery_time: recovery_time(plan),
            budget: runs,
            runs: 0,
            events: 0,
            reserved: 0,
            reseeds: 0,
            progressed: false,
        };

        // Only a plan that should pass, but fails, is shrunk.
        if plan.expect != Expect::Passed || verdict.is_passed() {
            return None;
        }
        search.try_plan(plan.clone()).then_some(search)
    }

    pub(super) fn end(self) -> (Plan, u64) {
        (self.best, self.runs)
    }

    /// Reserves this many runs for later.
    pub(super) fn reserve(&mut self, runs: u64) {
        self.reserved = runs;
    }

    /// Repeats a pass until it finds nothing smaller, or the budget is spent.
    pub(super) fn until_stable(&mut self, reseeds: u64, pass: impl Fn(&mut Self)) {
        self.reseeds = reseeds;
        self.progressed = true;
        while mem::take(&mut self.progressed) && !self.is_budget_spent() {
            pass(self);
        }
    }

    pub(super) const fn is_stuck(&self) -> bool {
        matches!(self.verdict, Verdict::Stuck { .. } | Verdict::Unrecoverable { .. })
    }

    fn is_budget_spent(&self) -> bool {
        let left = self.budget.saturating_sub(self.reserved);
        self.runs >= left || self.events >= left.saturating_mul(EVENTS_PER_RUN)
    }

    /// Keeps the candidate if it fails in the same way, perhaps with another seed.
    pub(super) fn keep(&mut self, candidate: &Plan) -> bool {
        if *candidate == self.best || !self.is_admissible(candidate) {
            return false;
        }

        let retries = usize::try_from(self.reseeds).unwrap_or(0);
        let other_seeds = (0..=self.reseeds).filter(|seed| *seed != candidate.seed).take(retries);
        let mut seeds = [candidate.seed].into_iter().chain(other_seeds);
        let kept = seeds.any(|seed| self.try_plan(Plan { seed, ..candidate.clone() }));
        self.progressed |= kept;
        kept
    }

    /// Runs the plan. If it fails in the same way, it becomes the best plan, and this returns true.
    fn try_plan(&mut self, plan: Plan) -> bool {
        if self.is_budget_spent() {
            return false;
        }

        self.runs += 1;
        // A panic in the subject itself is another failure.
        let Ok(report) = catch_unwind(AssertUnwindSafe(|| self.subject.run(&plan, 0))) else { return false };
        self.events = self.events.saturating_add(report.events);

        // Another invariant probably means another bug. So does the same invariant if it is now stuck instead
        // of violated, or the reverse.
        let same = mem::discriminant(&report.verdict) == mem::discriminant(self.verdict)
            && report.verdict.invariant() == self.verdict.invariant();
        if same {
            self.best = plan;
            self.best_duration = report.virtual_time;
        }

        same
    }

    fn is_admissible(&self, candidate: &Plan) -> bool {
        if self.is_stuck() && recovery_time(candidate) < self.recovery_time {
            return false;
        }
        has_valid_ranges(candidate)
    }

    pub(super) fn remove_unneeded_parts(&mut self) {
        self.cut_time();
        self.minimize_list(|plan| &mut plan.faults);
        self.minimize_list(|plan| &mut plan.links);
        self.minimize_list(|plan| &mut plan.commands);
        self.drop_nodes();
        self.simplify_rates();
    }

    /// Ends the run at the failure, and drops the liveness phase if the failure does not need it.
    fn cut_time(&mut self) {
        if self.is_stuck() {
            return;
        }
        let best_duration = round_up_to_millis(self.best_duration);
        let safety =
            if self.best.liveness.is_zero() { best_duration.min(self.best.safety) } else { best_duration };
        self.keep(&Plan { safety, liveness: Duration::ZERO, ..self.best.clone() });
    }

    /// Removes items from one of the plan's lists, by delta debugging.
    fn minimize_list<T: Clone>(&mut self, list: impl Fn(&mut Plan) -> &mut Vec<T>) {
        let all = list(&mut self.best).clone();
        ddmin(all.len(), |kept| {
            let mut candidate = self.best.clone();
            *list(&mut candidate) = kept.iter().filter_map(|at| all.get(*at).cloned()).collect();
            self.keep(&candidate)
        });
    }

    /// A stuck plan keeps its nodes, because a smaller cluster may be stuck for being too small.
    fn drop_nodes(&mut self) {
        if self.is_stuck() {
            return;
        }
        for node in (1..=u64::from(self.best.nodes)).rev().map(NodeId) {
            if self.best.nodes > 1 {
                self.keep(&without_node(&self.best, node));
            }
        }
    }

    fn simplify_rates(&mut self) {
        let mut all_simplified = self.best.clone();
        for simplify in SIMPLIFICATIONS {
            simplify(&mut all_simplified);
        }

        if self.keep(&all_simplified) {
            return;
        }

        for simplify in SIMPLIFICATIONS {
            let mut candidate = self.best.clone();
            simplify(&mut candidate);
            self.keep(&candidate);
        }
    }
}

/// The time to recover after the last command and the last fault.
fn recovery_time(plan: &Plan) -> Duration {
    let last = plan.commands.iter().map(|command| command.at.since(Time::ZERO)).max().unwrap_or_default();
    plan.safety.saturating_add(plan.liveness).saturating_sub(last.max(plan.safety))
}

fn round_up_to_millis(span: Duration) -> Duration {
    Duration::from_millis(u64::try_from(span.as_micros().div_ceil(1_000)).unwrap_or(u64::MAX))
}
