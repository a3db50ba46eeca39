//! Shrinks a failing plan to the parts that the failure needs.

mod components;
mod ddmin;
mod quantities;
mod search;
mod triggers;

use core::{fmt, time::Duration};

use crate::{
    any_subject::AnySubject,
    plan::{Plan, Span},
    report::Verdict,
    runner::quietly,
    shrink::{components::SIMPLIFICATIONS, search::Search},
    subject::Subject,
};

/// With how many other seeds a passing candidate is retried, in each pass that removes parts of the plan.
const RESEEDS_WHILE_REMOVING: [u64; 3] = [0, 8, 64];
/// The same number for the pass that simplifies what is left.
const RESEEDS_WHILE_SIMPLIFYING: u64 = 2;

/// Shrinks a failing plan while it still fails in the same way, in at most `runs` runs.
///
/// It first removes large parts: the time after the violation; then faults, link overrides and commands, by
/// delta debugging; then nodes; then fault rates and latency jitter. Removing one part changes the timing of
/// all others, so a candidate that passes is retried with up to 64 other seeds in later passes. It then
/// simplifies what is left. A timed fault becomes an event-triggered one if that also fails, since such a
/// plan survives changes to the code. Numbers become small and round.
///
/// Failing in the same way means that the same invariant is again violated, or again stuck. The reasons are
/// not compared, so the result may show another bug that the same invariant catches. A stuck plan keeps its
/// nodes and its recovery time, because a correct state machine would get stuck without them. Panics are not
/// printed.
#[doc(alias("minimize", "reduce"))]
pub fn shrink<S: Subject>(subject: &S, plan: &Plan, verdict: &Verdict, runs: u64) -> Shrunk {
    shrink_any(subject, plan, verdict, runs)
}

pub(crate) fn shrink_any(subject: &dyn AnySubject, plan: &Plan, verdict: &Verdict, runs: u64) -> Shrunk {
    quietly(|| minimize(subject, plan, verdict, runs))
}

fn minimize(subject: &dyn AnySubject, plan: &Plan, verdict: &Verdict, runs: u64) -> Shrunk {
    let before = Size::of(plan);
    let Some(mut search) = Search::begin(subject, plan, verdict, runs) else {
        return Shrunk { plan: plan.clone(), runs: 0, before, after: before };
    };

    // Retries with other seeds could use up all runs, so a quarter is reserved for the second stage.
    search.reserve(runs / 4);
    for reseeds in RESEEDS_WHILE_REMOVING {
        search.until_stable(reseeds, Search::remove_unneeded_parts);
    }

    search.reserve(0);
    search.until_stable(RESEEDS_WHILE_SIMPLIFYING, |search| {
        search.prefer_triggers();
        search.simplify_numbers();
        search.remove_unneeded_parts();
    });

    let (plan, runs) = search.end();
    let after = Size::of(&plan);
    Shrunk { plan, runs, before, after }
}

/// The result of [`shrink`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shrunk {
    /// The smallest plan found that fails in the same way.
    pub plan: Plan,
    /// How many runs this took.
    pub runs: u64,
    /// The size of the original plan.
    pub before: Size,
    /// The size of the shrunk plan.
    pub after: Size,
}

/// The size of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Size {
    /// The number of faults, timed or event-triggered.
    pub faults: usize,
    /// Client commands.
    pub commands: usize,
    /// Nodes.
    pub nodes: u8,
    /// How many rates, ranges, links and clock settings differ from those of a fault-free plan.
    pub rates: usize,
    /// The longest duration of a run.
    pub virtual_time: Duration,
}

impl Size {
    /// The size of the plan.
    pub fn of(plan: &Plan) -> Self {
        let changes_plan = |simplify: &&fn(&mut Plan)| {
            let mut simplified = plan.clone();
            simplify(&mut simplified);
            simplified != *plan
        };
        Self {
            faults: plan.faults.len(),
            commands: plan.commands.len(),
            nodes: plan.nodes,
            rates: SIMPLIFICATIONS.iter().filter(changes_plan).count() + plan.links.len(),
            virtual_time: plan.safety.saturating_add(plan.liveness),
        }
    }
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { faults, commands, nodes, rates, virtual_time } = *self;
        let counts =
            [(faults, "fault"), (commands, "command"), (usize::from(nodes), "node"), (rates, "rate")];
        for (count, what) in counts {
            write!(f, "{count} {what}{}, ", if count == 1 { "" } else { "s" })?;
        }
        Span(virtual_time).fmt(f)
    }
}
