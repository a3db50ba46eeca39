//! A breadth-first search, so that the first failing trace is a shortest one.

use super::{
    Explored, Scope,
    action::Action,
    names::Names,
    report::{Breach, Counterexample, Coverage, Exploration},
    state::State,
    transition::Explorer,
};

/// How a state was first reached. Once its successors are known, the search keeps only this and its hash.
#[derive(Clone, Copy)]
struct Origin {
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
    let end = match explorer.begin() {
        Ok(state) => search(&mut explorer, state, &mut origins, &mut report),
        Err(_) => End::Broken(Vec::new()),
    };
    report.closed = matches!(end, End::Closed);
    report.node_states = explorer.met.len() as u64;
    if let End::Broken(actions) = end {
        report.counterexample = Some(replay(subject, scope, &actions));
    }
    report
}

enum End {
    Closed,
    Capped,
    /// These actions lead to the breach.
    Broken(Vec<Action>),
}

fn search<S: Explored>(
    explorer: &mut Explorer<'_, S>,
    first: State<S>,
    origins: &mut Vec<Origin>,
    report: &mut Exploration,
) -> End {
    let most = report.scope.states as usize;
    let (mut visited, mut actions) = (Names::new(), Vec::new());
    visited.insert(first.name);
    report.states = 1;
    // State n has its origin in `origins[n - 1]`. State 0 is the first one.
    let (mut layer, mut next) = (vec![(0_u32, first)], Vec::new());
    while !layer.is_empty() {
        for (parent, mut state) in layer.drain(..) {
            state.actions(&mut actions);
            for action in actions.drain(..) {
                report.transitions += 1;
                report.coverage.count(action, unsynced(&state, action));
                let Ok(change) = explorer.transition(&mut state, action) else {
                    return End::Broken(path(origins, parent, action));
                };
                if change.changes_nothing(&state, action) || !visited.insert(change.name) {
                    continue;
                }
                if visited.len() > most {
                    return End::Capped;
                }
                origins.push(Origin { parent, action });
                report.states += 1;
                let number = u32::try_from(origins.len()).unwrap_or(u32::MAX);
                next.push((number, change.made(&state)));
            }
        }
        core::mem::swap(&mut layer, &mut next);
        if !layer.is_empty() {
            report.depth += 1;
        }
    }
    End::Closed
}

fn unsynced<S: Explored>(state: &State<S>, action: Action) -> usize {
    let Action::Crash { node, .. } = action else { return 0 };
    state.nodes[usize::from(node)].unsynced.len()
}

/// The actions that lead from the first state to `state`, followed by `last`.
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
    explorer.play = Some(Vec::new());
    let mut played = 0;
    let breach = play(&mut explorer, actions, &mut played).err().unwrap_or_else(|| {
        Breach::new("deterministic", "the violation did not recur when the trace was replayed")
    });
    Counterexample { breach, actions: played, play: explorer.play.take().unwrap_or_default() }
}

fn play<S: Explored>(
    explorer: &mut Explorer<'_, S>,
    actions: &[Action],
    played: &mut u32,
) -> Result<(), Breach> {
    let mut state = explorer.begin()?;
    let mut possible = Vec::new();
    for action in actions {
        state.actions(&mut possible);
        if !possible.contains(action) {
            return Err(Breach::new("deterministic", format!("in a second run, {action:?} is not possible")));
        }
        *played += 1;
        state = explorer.transition(&mut state, *action)?.made(&state);
    }
    Ok(())
}
