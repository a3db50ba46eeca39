//! Registers with stale reads, and oracles for the staleness that use only intervals.

use quorate_consistency::{
    History, HistoryBuilder,
    spec::{Access, RegisterRet},
};

use super::Rng;

pub type StaleHistory = History<Access<u8, u8>, RegisterRet<u8>>;

const INITIAL_VALUE: u8 = 0;
const NEVER_WRITTEN: u8 = 99;
/// The return time of a write that never returns.
const NEVER: usize = usize::MAX;

/// A write or a read with its value. Its times are even and positive, so that an invocation can be moved
/// between any two events.
#[derive(Clone, Copy, Debug)]
pub struct TimedOp {
    is_write: bool,
    value: u8,
    invoked: usize,
    returned: usize,
}

/// The operation that a client has invoked.
#[derive(Clone, Copy)]
enum OpenOp {
    Write,
    Read { key: u8 },
}

/// A few operations on `keys` registers with the initial value 0. Reads usually return a value from a few
/// writes before.
pub fn random_stale_history(rng: &mut Rng, operations: usize, keys: usize) -> StaleHistory {
    let clients = 1 + rng.below(4);
    let mut open_ops: Vec<Option<OpenOp>> = vec![None; clients];
    let mut processes: Vec<u64> = (0..).take(clients).collect();
    let mut written = vec![vec![INITIAL_VALUE]; keys];
    let mut invoked = 0;

    let mut builder = HistoryBuilder::new();
    while invoked < operations || open_ops.iter().any(Option::is_some) {
        let client = rng.below(clients);
        match open_ops[client].take() {
            None if invoked < operations => {
                let key = rng.below(keys) as u8;
                invoked += 1;
                if rng.chance(50) {
                    builder.invoke(processes[client], Access::Write(key, invoked as u8)).unwrap();
                    written[usize::from(key)].push(invoked as u8);
                    open_ops[client] = Some(OpenOp::Write);
                } else {
                    builder.invoke(processes[client], Access::Read(key)).unwrap();
                    open_ops[client] = Some(OpenOp::Read { key });
                }
            }
            None => {}
            Some(OpenOp::Write) if rng.chance(8) => {
                // The outcome stays unknown, so the client continues as a new process.
                builder.info(processes[client]).unwrap();
                processes[client] += clients as u64;
            }
            Some(OpenOp::Write) => {
                builder.ok(processes[client], RegisterRet::Written).unwrap();
            }
            Some(OpenOp::Read { key }) => {
                let written = &written[usize::from(key)];
                let lag = rng.below(4).min(rng.below(written.len()));
                let value = if rng.chance(1) { NEVER_WRITTEN } else { written[written.len() - 1 - lag] };
                builder.ok(processes[client], RegisterRet::Value(value)).unwrap();
            }
        }
    }
    builder.finish()
}

/// The writes of one key, and its reads that have returned.
pub fn timed_ops(history: &StaleHistory, key: u8) -> Vec<TimedOp> {
    let time_of = |event_index: usize| (event_index + 1) * 2;

    let mut ops = Vec::new();
    for operation in history.operations() {
        let invoked = time_of(operation.called());
        let returned = operation.returned().map_or(NEVER, time_of);
        match (&operation.op, operation.ret()) {
            (Access::Write(op_key, value), _) if *op_key == key => {
                ops.push(TimedOp { is_write: true, value: *value, invoked, returned });
            }
            (Access::Read(op_key), Some(RegisterRet::Value(value))) if *op_key == key => {
                ops.push(TimedOp { is_write: false, value: *value, invoked, returned });
            }
            _ => {}
        }
    }
    ops
}

/// The smallest k for which the operations are k-atomic: in some order that respects real time, each read
/// returns one of the last k written values. Tries every order, and returns `None` if there is no such k.
pub fn smallest_k(ops: &[TimedOp]) -> Option<usize> {
    smallest_k_after(&mut vec![INITIAL_VALUE], ops)
}

/// Like [`smallest_k`], for the operations that remain after the values in `written` were written.
fn smallest_k_after(written: &mut Vec<u8>, remaining: &[TimedOp]) -> Option<usize> {
    let first_return = remaining.iter().map(|op| op.returned).min().unwrap_or(NEVER);
    if first_return == NEVER {
        return Some(1);
    }

    let mut best: Option<usize> = None;
    for (index, op) in remaining.iter().enumerate() {
        if op.invoked > first_return {
            continue;
        }
        let mut rest = remaining.to_vec();
        rest.remove(index);

        let k = if op.is_write {
            written.push(op.value);
            let k_of_rest = smallest_k_after(written, &rest);
            written.pop();
            k_of_rest
        } else {
            let Some(lag) = written.iter().rev().position(|value| *value == op.value) else { continue };
            smallest_k_after(written, &rest).map(|k_of_rest| k_of_rest.max(lag + 1))
        };

        let Some(k) = k else { continue };
        if k == 1 {
            return Some(1);
        }
        best = Some(best.map_or(k, |best| best.min(k)));
    }
    best
}

/// The smallest number of events by which reads must begin earlier for the history to be linearizable.
pub fn smallest_delta(ops: &[TimedOp]) -> Option<usize> {
    const EVENTS_MAX: usize = 64;
    (0..EVENTS_MAX).find(|events| {
        // An odd shift moves an invocation to just before the last event that it passes.
        let shift = if *events == 0 { 0 } else { events * 2 + 1 };
        let mut moved = ops.to_vec();
        for read in moved.iter_mut().filter(|op| !op.is_write) {
            read.invoked = read.invoked.saturating_sub(shift);
        }
        smallest_k(&moved) == Some(1)
    })
}
