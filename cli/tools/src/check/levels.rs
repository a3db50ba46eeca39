//! Isolation levels of transactions on registers: which hold, and why others do not.

use std::{fmt, hash::Hash};

use quorate_consistency::txn::{
    Anomaly, History, Isolation, Level, Model, Models, Options, RegisterOp, Solution, Solver, SolverOptions,
    WeakOptions, check_rw_register, check_weak,
};

use crate::problem::Problem;

/// The algorithm that checks a level.
#[derive(Clone, Copy)]
enum Checker {
    /// Looks for the anomalies in `READ_UNCOMMITTED`.
    Anomalies,
    /// Checks a level up to causal consistency, which needs no search.
    Weak(Level),
    /// Searches for an order of the transactions.
    Solver(Isolation),
}

/// What read uncommitted forbids: contradictory orders of writes, given that a transaction's write follows
/// the version that it read, and values that were never written.
const READ_UNCOMMITTED: [Anomaly; 3] = [Anomaly::G0, Anomaly::CyclicVersions, Anomaly::GarbageRead];

/// The levels of registers, and how to check them. All but read uncommitted respect session order, even if
/// their names do not say so.
const LEVELS: [(Model, Checker); 11] = [
    (Model::ReadUncommitted, Checker::Anomalies),
    (Model::ReadCommitted, Checker::Weak(Level::ReadCommitted)),
    (Model::ReadAtomic, Checker::Weak(Level::ReadAtomic)),
    (Model::Causal, Checker::Weak(Level::Causal)),
    (Model::Prefix, Checker::Solver(Isolation::Prefix)),
    (Model::SnapshotIsolation, Checker::Solver(Isolation::SnapshotIsolation)),
    (Model::StrongSessionSnapshotIsolation, Checker::Solver(Isolation::SnapshotIsolation)),
    (Model::StrongSnapshotIsolation, Checker::Solver(Isolation::StrongSnapshotIsolation)),
    (Model::Serializable, Checker::Solver(Isolation::Serializable)),
    (Model::StrongSessionSerializable, Checker::Solver(Isolation::Serializable)),
    (Model::StrictSerializable, Checker::Solver(Isolation::StrictSerializable)),
];

/// The levels of `--weakest`. Weaker levels come first.
const DISTINCT_LEVELS: [Model; 8] = [
    Model::ReadCommitted,
    Model::ReadAtomic,
    Model::Causal,
    Model::Prefix,
    Model::SnapshotIsolation,
    Model::StrongSnapshotIsolation,
    Model::Serializable,
    Model::StrictSerializable,
];

/// The result for one level.
pub(super) struct LevelResult {
    pub(super) level: Model,
    /// `None` if the result is unknown.
    pub(super) holds: Option<bool>,
    /// Why the level is violated, or why the result is unknown.
    pub(super) reasons: Vec<String>,
}

/// Checks one level, within this number of search steps.
pub(super) fn check<K, V>(
    history: &History<RegisterOp<K, V>>,
    level: Model,
    steps: u64,
) -> Result<LevelResult, Problem>
where
    K: Clone + Eq + Hash + fmt::Display,
    V: Clone + Eq + Hash + fmt::Display,
{
    let checker = LEVELS.into_iter().find(|(model, _)| *model == level).map(|(_, checker)| checker);
    match checker {
        Some(Checker::Anomalies) => {
            let report = check_rw_register(history, Options::default()).map_err(Problem::new)?;
            let forbidden =
                report.findings.iter().filter(|finding| READ_UNCOMMITTED.contains(&finding.anomaly));
            let reasons: Vec<_> = forbidden.map(ToString::to_string).collect();
            Ok(LevelResult {
                level,
                holds: if reasons.is_empty() { report.holds(level) } else { Some(false) },
                reasons,
            })
        }
        Some(Checker::Weak(weak)) => {
            let report = check_weak(history, weak, WeakOptions::default()).map_err(Problem::new)?;
            let reasons = report.violations.iter().map(ToString::to_string).collect();
            Ok(LevelResult { level, holds: Some(report.order.is_some()), reasons })
        }
        Some(Checker::Solver(isolation)) if isolation.is_real_time() && !history.has_real_time() => {
            Err(Problem::new(format!("{level} needs a real-time order, which this history lacks"))
                .hint("without real time, the strongest level of registers is serializable"))
        }
        Some(Checker::Solver(isolation)) => {
            let options = SolverOptions::default();
            let mut solver = Solver::new(history, isolation, options).map_err(Problem::new)?;
            let solution = solver.run(steps);
            let reasons = match solution {
                Solution::Holds(_) => Vec::new(),
                Solution::Violated(reason) => vec![reason.to_string()],
                Solution::Unknown(reason) => vec![reason.to_string()],
            };
            Ok(LevelResult { level, holds: solution.holds(), reasons })
        }
        None => {
            let names: Vec<_> = LEVELS.iter().map(|(model, _)| model.name()).collect();
            Err(Problem::new(format!("registers cannot be checked for {level}"))
                .hint(format!("the levels of registers are {}", names.join(", "))))
        }
    }
}

/// Checks all levels, weaker ones first. Skips levels that are stronger than a violated one, because they are
/// violated.
pub(super) fn all<K, V>(history: &History<RegisterOp<K, V>>, steps: u64) -> Result<Vec<LevelResult>, Problem>
where
    K: Clone + Eq + Hash + fmt::Display,
    V: Clone + Eq + Hash + fmt::Display,
{
    let mut results: Vec<LevelResult> = Vec::new();
    let needs_real_time =
        |model: Model| matches!(model, Model::StrongSnapshotIsolation | Model::StrictSerializable);

    for level in DISTINCT_LEVELS {
        if needs_real_time(level) && !history.has_real_time() {
            continue;
        }

        let is_violated = |other: &LevelResult| other.holds == Some(false) && level.implies(other.level);
        let result = if results.iter().any(is_violated) {
            LevelResult { level, holds: Some(false), reasons: Vec::new() }
        } else {
            check(history, level, steps)?
        };
        results.push(result);
    }

    Ok(results)
}

/// The strongest levels that hold.
pub(super) fn strongest(results: &[LevelResult]) -> Vec<&'static str> {
    let held: Vec<Model> =
        results.iter().filter(|result| result.holds == Some(true)).map(|result| result.level).collect();
    let is_implied = |level: Model| held.iter().any(|other| *other != level && other.implies(level));
    held.iter().filter(|level| !is_implied(**level)).map(|level| level.name()).collect()
}

/// The weakest levels that are violated.
pub(super) fn weakest_violated(results: &[LevelResult]) -> Vec<&'static str> {
    let violated: Models =
        results.iter().filter(|result| result.holds == Some(false)).map(|result| result.level).collect();
    violated.weakest().iter().map(Model::name).collect()
}
