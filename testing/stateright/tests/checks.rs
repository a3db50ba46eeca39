//! Runs a check at the depth of the tier, and asserts its result.

use quorate_sim::depth;
use quorate_stateright::{App, Budget, Check, Report, Scope, Script};

/// A search that needs more steps fails, instead of exhausting the memory.
const SEARCH_STEPS_MAX: usize = 2_000_000;

/// The quick tier only begins each search.
const QUICK_SEARCH_STEPS: usize = 300;

/// Asserts that the properties hold in every state within the budget, and that some state reaches the coverage
/// `mark`. Without that, a search would pass even if no command ever completed.
#[track_caller]
pub(crate) fn search<A: App>(app: A, scope: Scope, budget: Budget, mark: &str) {
    let Report { states, reached, .. } = search_from(|_| {}, app, scope, budget);
    if depth::is_full() {
        assert!(states > 1_000, "the search has only {states} states");
        assert!(reached.contains(&mark), "the search has not reached the mark `{mark}`");
    }
}

/// Asserts that the properties hold in every state within the budget, from a prepared state.
#[track_caller]
pub(crate) fn search_from<A: App>(
    prepare: fn(&mut Script<'_, A>),
    app: A,
    scope: Scope,
    budget: Budget,
) -> Report {
    let steps_max = if depth::is_full() { SEARCH_STEPS_MAX } else { QUICK_SEARCH_STEPS };
    let report =
        Check::new(app, budget).before_action(crate::inherit_mutant()).search(scope, steps_max, prepare);
    println!("{}: {} states", std::panic::Location::caller(), report.states);

    assert_holds(&report);
    assert!(!depth::is_full() || report.is_complete, "the search has reached its limit");
    report
}

/// Asserts that the properties hold in random walks, and that those reach all marks but the `unreachable` ones.
#[track_caller]
pub(crate) fn walk<A: App>(app: A, budget: Budget, length: u32, walks: u32, unreachable: &[&str]) {
    let walks = depth::scaled(walks);
    let seed = depth::seeds(1).start;
    let report = Check::new(app, budget).before_action(crate::inherit_mutant()).walk(length, walks, seed);

    assert_holds(&report);
    if depth::requires_coverage() {
        assert_eq!(report.unreached, unreachable, "no walk has reached these marks");
    }
}

#[track_caller]
fn assert_holds(report: &Report) {
    if let Some(failure) = report.failures.first() {
        panic!("`{}` fails after these actions:\n{}", failure.property, failure.actions.join("\n"));
    }
}
