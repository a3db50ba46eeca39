//! Registers with stale reads, and oracles for the staleness that use only intervals.

use quorate_consistency::{
    History, HistoryBuilder,
    spec::{Access, RegisterRet},
};

use super::Rng;

pub type StaleHistory = History<Access<u8, u8>, RegisterRet<u8>>;

/// An operation with its value, and the times of its invocation and its return.
#[derive(Clone, Copy, Debug)]
pub struct TimedOp {
    pub is_write: bool,
    pub value: u8,
    pub from: usize,
    pub to: usize,
}

/// A few operations on `keys` registers with the initial value 0. Reads usually return a value from a few
/// writes before.
pub fn random_stale_history(rng: &mut Rng, operations: usize, keys: usize) -> StaleHistory {
    let mut builder = HistoryBuilder::new();
    let mut running: Vec<Option<(u8, Option<u8>)>> = vec![None; 1 + rng.below(4)];
    let mut processes: Vec<u64> = (0..).take(running.len()).collect();
    let mut invoked = 0;
    let mut written = vec![vec![0]; keys];
    while invoked < operations || running.iter().any(Option::is_some) {
        let client = rng.below(running.len());
        match running[client].take() {
            None if invoked < operations => {
                let key = rng.below(keys) as u8;
                invoked += 1;
                if rng.chance(50) {
                    builder.invoke(processes[client], Access::Write(key, invoked as u8)).unwrap();
                    written[usize::from(key)].push(invoked as u8);
                    running[client] = Some((key, None));
                } else {
                    builder.invoke(processes[client], Access::Read(key)).unwrap();
                    running[client] = Some((key, Some(0)));
                }
            }
            None => {}
            Some((_, None)) if rng.chance(8) => {
                builder.info(processes[client]).unwrap();
                processes[client] = 100 + invoked as u64 * 8 + client as u64;
            }
            Some((_, None)) => {
                builder.ok(processes[client], RegisterRet::Written).unwrap();
            }
            Some((key, Some(_))) => {
                let written = &written[usize::from(key)];
                let lag = rng.below(4).min(rng.below(written.len()));
                let value = if rng.chance(1) { 99 } else { written[written.len() - 1 - lag] };
                builder.ok(processes[client], RegisterRet::Value(value)).unwrap();
            }
        }
    }
    builder.finish()
}

/// The relevant operations on one key.
pub fn timed_ops(history: &StaleHistory, key: u8) -> Vec<TimedOp> {
    let timed_op = |operation: &quorate_consistency::Operation<Access<u8, u8>, RegisterRet<u8>>| {
        let from = operation.called() * 2 + 2;
        let to = operation.returned().map_or(usize::MAX, |time| time * 2 + 2);
        match (&operation.op, operation.ret()) {
            (Access::Write(op_key, value), _) if *op_key == key => {
                Some(TimedOp { is_write: true, value: *value, from, to })
            }
            (Access::Read(op_key), Some(RegisterRet::Value(value))) if *op_key == key => {
                Some(TimedOp { is_write: false, value: *value, from, to })
            }
            _ => None,
        }
    };
    history.operations().iter().filter_map(timed_op).collect()
}

/// The smallest k, found by trying every order; `None` if there is none. `written` has the values so far.
pub fn smallest_k(timed_ops: &[TimedOp], done: u16, written: &mut Vec<u8>) -> Option<usize> {
    let is_open = |index: usize| done >> index & 1 == 0;
    let is_required = |timed_op: &TimedOp| !timed_op.is_write || timed_op.to != usize::MAX;
    if (0..timed_ops.len()).all(|index| !is_open(index) || !is_required(&timed_ops[index])) {
        return Some(1);
    }
    let mut best: Option<usize> = None;
    for (index, timed_op) in timed_ops.iter().enumerate() {
        let is_late =
            timed_ops.iter().enumerate().any(|(other, before)| is_open(other) && before.to < timed_op.from);
        if !is_open(index) || is_late {
            continue;
        }
        let found = if timed_op.is_write {
            written.push(timed_op.value);
            let rest = smallest_k(timed_ops, done | 1 << index, written);
            written.pop();
            rest
        } else {
            let distance = written.iter().rev().position(|value| *value == timed_op.value).map(|lag| lag + 1);
            distance.and_then(|k| Some(k.max(smallest_k(timed_ops, done | 1 << index, written)?)))
        };
        best = best.into_iter().chain(found).min();
        if best == Some(1) {
            break;
        }
    }
    best
}

/// The smallest number of events by which reads must begin earlier for the history to be linearizable.
pub fn smallest_delta(timed_ops: &[TimedOp]) -> Option<usize> {
    (0..64).find(|events| {
        let earlier = if *events == 0 { 0 } else { events * 2 + 1 };
        let moved: Vec<_> = timed_ops
            .iter()
            .map(|timed_op| TimedOp {
                from: if timed_op.is_write { timed_op.from } else { timed_op.from.saturating_sub(earlier) },
                ..*timed_op
            })
            .collect();
        smallest_k(&moved, 0, &mut vec![0]) == Some(1)
    })
}
