//! A breadth-first search, so that the first failing trace is a shortest one.

use super::{
    Explored, Scope,
    action::Action,
    report::{Breach, Counterexample, Coverage, Exploration},
    state::State,
    transition::Explorer,
    visited::VisitedSet,
};

/// How a state was first reached. Once its successors are known, the search keeps only this and its hash.
#[derive(Clone, Copy)]
struct Origin {
    /// The number of the state before it. States are numbered in the order of their discovery.
    parent: u32,
    action: Action,
}

/// Model-checks a subject: visits every state that is reachable within the scope, up to its state limit.
///
/// The result depends only on the two arguments. The search needs memory for the states of two successive
/// depths, and about 40 bytes for each earlier state.
#[doc(alias("model_check", "stateright"))]
pub fn explore<S: Explored>(subject: &S, scope: &Scope) -> Exploration {
    let mut explorer = Explorer::new(subject, scope);
    let mut report = Exploration {
        scope: *scope,
        states: 0,
        transitions: 0,
        node_states: 0,
        depth: 0,
        closed: false,
        coverage: Coverage::default(),
        counterexample: None,
    };

    let mut origins = Vec::new();
    let outcome = match explorer.begin() {
        Ok(state) => search(&mut explorer, state, &mut origins, &mut report),
        // The initial state violates an invariant, so the trace has no actions.
        Err(_) => Outcome::Violation(Vec::new()),
    };
    report.closed = matches!(outcome, Outcome::Complete);
    report.node_states = explorer.checked_nodes.len() as u64;
    if let Outcome::Violation(actions) = outcome {
        report.counterexample = Some(replay(subject, scope, &actions));
    }

    report
}

enum Outcome {
    Complete,
    LimitReached,
    /// These actions lead to a violation.
    Violation(Vec<Action>),
}

fn search<S: Explored>(
    explorer: &mut Explorer<'_, S>,
    first: State<S>,
    origins: &mut Vec<Origin>,
    report: &mut Exploration,
) -> Outcome {
    let states_max = report.scope.states as usize;
    let mut visited = VisitedSet::new();
    let mut actions = Vec::new();
    visited.insert(first.hash);
    report.states = 1;

    // State n has its origin in `origins[n - 1]`. State 0 is the first one.
    let mut frontier = vec![(0_u32, first)];
    let mut next_frontier = Vec::new();
    while !frontier.is_empty() {
        for (parent, mut state) in frontier.drain(..) {
            state.actions(&mut actions);
            for action in actions.drain(..) {
                report.transitions += 1;
                report.coverage.count(action, unsynced_at_crash(&state, action));

                let Ok(delta) = explorer.transition(&mut state, action) else {
                    return Outcome::Violation(path(origins, parent, action));
                };

                if delta.changes_nothing(&state, action) {
                    continue;
                }
                let is_new = visited.insert(delta.hash);
                if !is_new {
                    continue;
                }
                if visited.len() > states_max {
                    return Outcome::LimitReached;
                }

                origins.push(Origin { parent, action });
                report.states += 1;

                let number = u32::try_from(origins.len()).unwrap_or(u32::MAX);
                next_frontier.push((number, delta.apply(&state)));
            }
        }

        core::mem::swap(&mut frontier, &mut next_frontier);
        if !frontier.is_empty() {
            report.depth += 1;
        }
    }

    Outcome::Complete
}

/// If the action crashes a node, the number of that node's unsynced records. Otherwise 0.
fn unsynced_at_crash<S: Explored>(state: &State<S>, action: Action) -> usize {
    let Action::Crash { node, .. } = action else { return 0 };
    state.nodes[usize::from(node)].unsynced.len()
}

/// The actions that lead from the first state to the state with this `number`, followed by `last`.
fn path(origins: &[Origin], mut number: u32, last: Action) -> Vec<Action> {
    let mut actions = vec![last];
    while let Some(origin) = number.checked_sub(1).and_then(|at| origins.get(at as usize)) {
        actions.push(origin.action);
        number = origin.parent;
    }
    actions.reverse();
    actions
}

/// Runs the actions again from the start, and records the steps as text.
fn replay<S: Explored>(subject: &S, scope: &Scope, actions: &[Action]) -> Counterexample {
    let mut explorer = Explorer::new(subject, scope);
    explorer.trace = Some(Vec::new());
    let mut actions_run = 0;
    let breach = run_actions(&mut explorer, actions, &mut actions_run).err().unwrap_or_else(|| {
        Breach::new("deterministic", "the violation did not recur when the trace was replayed")
    });
    Counterexample { breach, actions: actions_run, play: explorer.trace.take().unwrap_or_default() }
}

fn run_actions<S: Explored>(
    explorer: &mut Explorer<'_, S>,
    actions: &[Action],
    actions_run: &mut u32,
) -> Result<(), Breach> {
    let mut state = explorer.begin()?;
    let mut possible = Vec::new();
    for action in actions {
        state.actions(&mut possible);
        if !possible.contains(action) {
            return Err(Breach::new("deterministic", format!("in a second run, {action:?} is not possible")));
        }
        *actions_run += 1;
        state = explorer.transition(&mut state, *action)?.apply(&state);
    }

    Ok(())
}
