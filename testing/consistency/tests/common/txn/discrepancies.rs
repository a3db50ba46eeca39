//! Compares the verdicts of the checkers with those of the oracles.

use std::collections::BTreeMap;

use quorate_consistency::txn::{
    Dependency, Evidence, History, Level, ListOp, Model, Options, Report, Status, TxnId, WeakOptions,
    check_list_append, check_weak,
};

use super::{
    Lists, Registers,
    oracles::{Order, Replayable, satisfies_axioms, serial_oracle, snapshot_oracle, weak_oracle},
};

/// Describes the error of the checker for weak levels, if it disagrees with the oracle.
pub fn weak_discrepancy(history: &Registers, options: WeakOptions) -> Option<&'static str> {
    for level in Level::ALL.into_iter().rev() {
        let report = check_weak(history, level, options).unwrap();
        assert_eq!(report, check_weak(history, level, options).unwrap(), "the checker is not deterministic");
        match (&report.order, weak_oracle(history, level)) {
            (Some(_), false) => return Some("`weak_oracle`: a violation was missed"),
            (None, true) => return Some("`weak_oracle`: a false violation"),
            _ => {}
        }
        if report.order.is_some() != report.violations.is_empty() {
            return Some("a verdict without violations");
        }
        if let Some(order) = &report.order {
            let order: Vec<_> = order.iter().map(|id| id.index()).collect();
            if !satisfies_axioms(history, level, &order) {
                return Some("`satisfies_axioms`: an invalid order");
            }
        }
        if stronger_level_holds(history, level, options) && report.order.is_none() {
            return Some("a stronger level holds, and a weaker one does not");
        }
    }
    None
}

fn stronger_level_holds(history: &Registers, level: Level, options: WeakOptions) -> bool {
    Level::ALL
        .into_iter()
        .filter(|other| *other > level)
        .any(|other| check_weak(history, other, options).unwrap().order.is_some())
}

/// Whether the order of all versions is known: there are no unknown outcomes, and at most one append per key
/// was never read.
fn is_version_order_known(history: &Lists) -> bool {
    let ops = |status: Status| {
        let txns = history.transactions().iter().filter(move |txn| txn.status == status);
        txns.flat_map(|txn| &txn.ops)
    };

    let is_seen = |key: u8, value: u32| {
        ops(Status::Committed)
            .any(|op| matches!(op, ListOp::Read(op_key, values) if *op_key == key && values.contains(&value)))
    };

    let mut unseen: BTreeMap<u8, usize> = BTreeMap::new();
    for op in ops(Status::Committed) {
        if let ListOp::Append(key, value) = op {
            *unseen.entry(*key).or_default() += usize::from(!is_seen(*key, *value));
        }
    }
    ops(Status::Unknown).next().is_none() && unseen.values().all(|count| *count < 2)
}

/// Whether each acknowledged read ends with the last value that its transaction has appended to the list.
fn reads_own_appends(history: &Lists) -> bool {
    for txn in history.transactions().iter().filter(|txn| txn.status == Status::Committed) {
        let mut last_appends = BTreeMap::new();
        for op in &txn.ops {
            match op {
                ListOp::Append(key, value) => {
                    last_appends.insert(key, value);
                }
                ListOp::Read(key, values) => {
                    if last_appends.get(key).is_some_and(|own| values.last() != Some(own)) {
                        return false;
                    }
                }
            }
        }
    }
    true
}

/// Describes the list checker's error, if it disagrees with the oracles. It must find every violation of
/// serializability, and every violation of snapshot isolation if the order of all versions is known.
pub fn list_discrepancy(history: &Lists, options: Options) -> Option<&'static str> {
    let is_version_order_known = is_version_order_known(history);
    let report = check_list_append(history, options).unwrap();
    assert_eq!(report, check_list_append(history, options).unwrap(), "the checker is not deterministic");
    assert!(!report.is_truncated);

    let appends = |ops: &[ListOp<u8, u32>], key, value| ops.contains(&ListOp::Append(key, value));
    let accept_any_read = |_: &[ListOp<u8, u32>], _, _| true;
    if !cycles_are_closed(history, &report, appends, accept_any_read) {
        return Some("an invalid cycle");
    }

    let is_serializable = serial_oracle(history, Order::Any);
    for (model, holds) in [
        (Model::Serializable, is_serializable),
        (Model::StrongSessionSerializable, serial_oracle(history, Order::Session)),
        (Model::StrictSerializable, serial_oracle(history, Order::RealTime)),
    ] {
        if report.holds(model) != Some(holds) {
            return Some("`serial_oracle`: another verdict");
        }
    }

    // Without predicates, repeatable read is serializability. But a read that misses an own append is only an
    // internal anomaly, which a report does not count against that level.
    if reads_own_appends(history) && report.holds(Model::RepeatableRead) != Some(is_serializable) {
        return Some("`serial_oracle`: another verdict for repeatable read");
    }
    oracle_discrepancy(history, &report, is_version_order_known)
}

/// Options without an assumption about keys, with sequential keys, and with linearizable keys.
pub fn key_assumptions() -> [Options; 3] {
    let mut sequential = Options::default();
    sequential.sequential_keys = true;
    let mut linearizable = Options::default();
    linearizable.linearizable_keys = true;
    [Options::default(), sequential, linearizable]
}

/// Compares a report with the oracles. It may miss a violation, unless `is_complete` is set.
pub fn oracle_discrepancy<O: Replayable>(
    history: &History<O>,
    report: &Report<u8, u32>,
    is_complete: bool,
) -> Option<&'static str> {
    for (model, holds) in [
        (Model::Serializable, serial_oracle(history, Order::Any)),
        (Model::StrongSessionSerializable, serial_oracle(history, Order::Session)),
        (Model::StrictSerializable, serial_oracle(history, Order::RealTime)),
        (Model::SnapshotIsolation, snapshot_oracle(history)),
    ] {
        match (report.holds(model), holds) {
            (Some(false), true) => return Some("an oracle: a false violation"),
            (Some(true), false) if is_complete => return Some("an oracle: a violation was missed"),
            _ => {}
        }
    }
    None
}

/// Whether each reported cycle is closed, and each of its steps is in the history. `writes` and `reads` say
/// whether these operations access a key, with this value if one is given.
pub fn cycles_are_closed<O>(
    history: &History<O>,
    report: &Report<u8, u32>,
    writes: impl Fn(&[O], u8, u32) -> bool,
    reads: impl Fn(&[O], u8, Option<u32>) -> bool,
) -> bool {
    let is_in_history = |from: TxnId, to: TxnId, dependency: &Dependency<u8, u32>| {
        let from = history.get(from).unwrap();
        let to = history.get(to).unwrap();
        match *dependency {
            Dependency::Ww { key, before, after } => {
                writes(&from.ops, key, before) && writes(&to.ops, key, after)
            }
            Dependency::Wr { key, value } => {
                writes(&from.ops, key, value) && reads(&to.ops, key, Some(value))
            }
            Dependency::Rw { key, value } => writes(&to.ops, key, value) && reads(&from.ops, key, None),
            Dependency::Process => from.process == to.process && from.invoked() < to.invoked(),
            Dependency::Realtime => from.ended().is_some_and(|ended| ended < to.invoked()),
        }
    };

    report.findings.iter().all(|finding| {
        let Evidence::Cycle(steps) = &finding.evidence else { return true };
        let next_steps = steps.iter().cycle().skip(1);
        let is_closed =
            steps.len() > 1 && steps.iter().zip(next_steps).all(|(step, next)| step.to == next.from);
        is_closed && steps.iter().all(|step| is_in_history(step.from, step.to, &step.why))
    })
}
