//! Isolation levels of transactions on registers: which hold, and why others do not.

use std::{fmt, hash::Hash};

use quorate_consistency::txn::{
    Anomaly, History, Isolation, Level, Model, Models, Options, RegisterOp, Solution, Solver, SolverOptions,
    WeakOptions, check_rw_register, check_weak,
};

use crate::problem::Problem;

#[derive(Clone, Copy)]
enum Judge {
    /// By the anomalies in `READ_UNCOMMITTED`.
    Anomalies,
    Weak(Level),
    Solver(Isolation),
}

/// What read uncommitted forbids: contradictory orders of writes, given that a transaction's write follows
/// the version that it read, and values that were never written.
const READ_UNCOMMITTED: [Anomaly; 3] = [Anomaly::G0, Anomaly::CyclicVersions, Anomaly::GarbageRead];

/// The levels of registers and how to check them. All but the first respect sessions, whatever their names
/// say.
const LEVELS: [(Model, Judge); 11] = [
    (Model::ReadUncommitted, Judge::Anomalies),
    (Model::ReadCommitted, Judge::Weak(Level::ReadCommitted)),
    (Model::ReadAtomic, Judge::Weak(Level::ReadAtomic)),
    (Model::Causal, Judge::Weak(Level::Causal)),
    (Model::Prefix, Judge::Solver(Isolation::Prefix)),
    (Model::SnapshotIsolation, Judge::Solver(Isolation::SnapshotIsolation)),
    (Model::StrongSessionSnapshotIsolation, Judge::Solver(Isolation::SnapshotIsolation)),
    (Model::StrongSnapshotIsolation, Judge::Solver(Isolation::StrongSnapshotIsolation)),
    (Model::Serializable, Judge::Solver(Isolation::Serializable)),
    (Model::StrongSessionSerializable, Judge::Solver(Isolation::Serializable)),
    (Model::StrictSerializable, Judge::Solver(Isolation::StrictSerializable)),
];

/// The levels of `--weakest`. Weaker levels come first.
const SEPARATE: [Model; 8] = [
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
pub(super) struct Found {
    pub(super) level: Model,
    /// `None` if the result is unknown.
    pub(super) holds: Option<bool>,
    pub(super) why: Vec<String>,
}

pub(super) fn judge<K, V>(
    history: &History<RegisterOp<K, V>>,
    level: Model,
    steps: u64,
) -> Result<Found, Problem>
where
    K: Clone + Eq + Hash + fmt::Display,
    V: Clone + Eq + Hash + fmt::Display,
{
    let judge = LEVELS.into_iter().find(|(model, _)| *model == level).map(|(_, judge)| judge);
    match judge {
        Some(Judge::Anomalies) => {
            let report = check_rw_register(history, Options::default()).map_err(Problem::new)?;
            let forbidden = report.findings.iter().filter(|found| READ_UNCOMMITTED.contains(&found.anomaly));
            let why: Vec<_> = forbidden.map(ToString::to_string).collect();
            Ok(Found { level, holds: if why.is_empty() { report.holds(level) } else { Some(false) }, why })
        }
        Some(Judge::Weak(weak)) => {
            let report = check_weak(history, weak, WeakOptions::default()).map_err(Problem::new)?;
            let why = report.violations.iter().map(ToString::to_string).collect();
            Ok(Found { level, holds: Some(report.order.is_some()), why })
        }
        Some(Judge::Solver(isolation)) if isolation.is_real_time() && !history.has_real_time() => {
            Err(Problem::new(format!("{level} needs a real-time order, which this history lacks"))
                .hint("without real time, the strongest level of registers is serializable"))
        }
        Some(Judge::Solver(isolation)) => {
            let options = SolverOptions::default();
            let mut solver = Solver::new(history, isolation, options).map_err(Problem::new)?;
            let solution = solver.run(steps);
            let why = match solution {
                Solution::Holds(_) => Vec::new(),
                Solution::Violated(why) => vec![why.to_string()],
                Solution::Unknown(why) => vec![why.to_string()],
            };
            Ok(Found { level, holds: solution.holds(), why })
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
pub(super) fn all<K, V>(history: &History<RegisterOp<K, V>>, steps: u64) -> Result<Vec<Found>, Problem>
where
    K: Clone + Eq + Hash + fmt::Display,
    V: Clone + Eq + Hash + fmt::Display,
{
    let mut found: Vec<Found> = Vec::new();
    let is_strong =
        |model: Model| matches!(model, Model::StrongSnapshotIsolation | Model::StrictSerializable);
    for level in SEPARATE.into_iter().filter(|level| history.has_real_time() || !is_strong(*level)) {
        let is_violated = |other: &Found| other.holds == Some(false) && level.implies(other.level);
        let one = if found.iter().any(is_violated) {
            Found { level, holds: Some(false), why: Vec::new() }
        } else {
            judge(history, level, steps)?
        };
        found.push(one);
    }
    Ok(found)
}

/// The strongest levels that hold.
pub(super) fn strongest(found: &[Found]) -> Vec<&'static str> {
    let held: Vec<Model> = found.iter().filter(|one| one.holds == Some(true)).map(|one| one.level).collect();
    let is_implied = |level: Model| held.iter().any(|other| *other != level && other.implies(level));
    held.iter().filter(|level| !is_implied(**level)).map(|level| level.name()).collect()
}

/// The weakest levels that are violated.
pub(super) fn weakest_violated(found: &[Found]) -> Vec<&'static str> {
    let violated: Models = found.iter().filter(|one| one.holds == Some(false)).map(|one| one.level).collect();
    violated.weakest().iter().map(Model::name).collect()
}
