//! Isolation levels of transactions on lists.
//!
//! The kinds of anomalies decide most levels. But read atomic, causal and prefix consistency forbid only some
//! cycles of a kind, and read committed only some internal anomalies. These levels have checks of their own.

mod missed_appends;
mod prefix;
mod views;

use std::collections::BTreeMap;

use quorate_consistency::{
    format::Value,
    txn::{Ambiguous, Anomaly, History, ListOp, Model, Models, Options, Report, Status, check_list_append},
};

use self::views::Views;
use super::{
    anomalies::{PageOptions, names},
    txn::TxnReport,
};

type Lists = History<ListOp<Value, Value>>;

/// The result of the check of one level.
enum Outcome {
    Holds,
    /// The level is violated for this reason.
    Violated(String),
    /// The step limit was reached.
    Unknown,
}

/// What the checks have shown so far.
struct Knowledge {
    violated: Models,
    /// The levels whose checks did not finish, and all stronger ones.
    undecided: Models,
    findings: Vec<String>,
}

impl Knowledge {
    fn new(report: &Report<Value, Value>) -> Self {
        Self {
            violated: report.violated(),
            undecided: if report.is_truncated { Model::all().collect() } else { Models::NONE },
            findings: report.findings.iter().map(ToString::to_string).collect(),
        }
    }

    fn holds(&self, level: Model) -> Option<bool> {
        if self.violated.has(level) {
            Some(false)
        } else if self.undecided.has(level) {
            None
        } else {
            Some(true)
        }
    }

    fn add(&mut self, level: Model, outcome: Outcome) {
        let affected = Models::NONE.with(level).and_stronger();
        match outcome {
            Outcome::Holds => {}
            Outcome::Violated(reason) => {
                self.violated = self.violated.union(affected);
                self.findings.push(reason);
            }
            Outcome::Unknown => {
                self.undecided = self.undecided.union(affected);
                self.findings.push(format!("the step limit was reached for {level}"));
            }
        }
    }
}

/// The strongest level that `level` implies and that this history can show. Without real time, that is the
/// variant for sessions.
pub(super) fn checkable_level(history: &Lists, level: Model) -> Model {
    let implied = Model::all().filter(|other| level.implies(*other) && is_checkable(history, *other));
    implied.last().unwrap_or(level)
}

fn is_checkable(history: &Lists, level: Model) -> bool {
    let needs_real_time = level.implies(Model::StrongReadUncommitted);
    history.has_real_time() || !needs_real_time
}

/// Checks one level, or all if `level` is `None`.
pub(super) fn check(
    history: &Lists,
    level: Option<Model>,
    steps: u64,
    page_options: Option<&PageOptions<'_>>,
) -> Result<TxnReport, Ambiguous> {
    let report = check_list_append(history, Options::default())?;
    let mut knowledge = Knowledge::new(&report);
    if report.anomalies().contains(&Anomaly::Internal) {
        knowledge.add(Model::ReadCommitted, check_own_appends(history));
    }
    check_snapshots(history, level, steps, &mut knowledge)?;

    let mut strongest = Models::NONE;
    let holds = if let Some(level) = level {
        knowledge.holds(level)
    } else {
        let checkable = || Model::all().filter(|level| is_checkable(history, *level));
        let held: Models = checkable().filter(|level| knowledge.holds(*level) == Some(true)).collect();
        let is_unknown = checkable().any(|level| knowledge.holds(level).is_none());
        strongest = held.strongest();
        if is_unknown { None } else { Some(!held.is_empty()) }
    };

    Ok(TxnReport {
        level,
        holds,
        strongest: names(strongest),
        violated: names(knowledge.violated.weakest()),
        findings: knowledge.findings,
        page: page_options.and_then(|options| options.page(&report, history)),
    })
}

/// From read committed on, a read must end with the last value that its transaction has appended to the list.
fn check_own_appends(history: &Lists) -> Outcome {
    for (txn, transaction) in history.ids().zip(history.transactions()) {
        if transaction.status != Status::Committed {
            continue;
        }

        let mut last_appends = BTreeMap::new();
        for op in &transaction.ops {
            match op {
                ListOp::Append(key, value) => {
                    last_appends.insert(key, value);
                }
                ListOp::Read(key, values) => {
                    if let Some(&own) = last_appends.get(key)
                        && values.last() != Some(own)
                    {
                        return Outcome::Violated(format!(
                            "{txn} appends {own} to {key}, and then reads a list that does not end with it"
                        ));
                    }
                }
            }
        }
    }
    Outcome::Holds
}

/// Checks read atomic, causal and prefix consistency, as far as they are wanted and still open.
fn check_snapshots(
    history: &Lists,
    wanted: Option<Model>,
    steps: u64,
    knowledge: &mut Knowledge,
) -> Result<(), Ambiguous> {
    // Snapshot isolation implies all three levels.
    if knowledge.holds(Model::SnapshotIsolation) == Some(true) {
        return Ok(());
    }

    let mut views = None;
    for level in [Model::ReadAtomic, Model::Causal, Model::Prefix] {
        let is_wanted = wanted.is_none_or(|wanted| wanted == level);
        if !is_wanted || knowledge.holds(level) != Some(true) {
            continue;
        }

        let views = views.get_or_insert_with(|| Views::new(history));
        let outcome = match level {
            Model::ReadAtomic => missed_appends::check_read_atomic(views),
            Model::Causal => missed_appends::check_causal(views, steps),
            _ => prefix::check(views, steps)?,
        };
        knowledge.add(level, outcome);
    }
    Ok(())
}
