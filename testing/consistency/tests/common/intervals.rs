//! Intervals of one clock that often touch, and an oracle for them that does not use events.

use quorate_consistency::{
    Interval,
    spec::{RegisterOp, RegisterRet},
};

use super::Rng;

pub type RegisterInterval = Interval<RegisterOp<u8>, RegisterRet<u8>>;

/// Reads and writes of a register with the initial value 0. No interval is shorter than `shortest`.
pub fn random_intervals(rng: &mut Rng, shortest: u64) -> Vec<RegisterInterval> {
    let operations = 2 + rng.below(5) as u64;
    (0..operations)
        .map(|process| {
            let called = rng.below(6) as u64;
            let ended = called + shortest + rng.below(3) as u64;
            let value = rng.below(3) as u8;
            let (op, ret) = if rng.chance(50) {
                (RegisterOp::Read, RegisterRet::Value(value))
            } else {
                (RegisterOp::Write(value), RegisterRet::Written)
            };
            let is_pending = rng.chance(15);
            let returned = if is_pending { None } else { Some((ended, ret)) };
            Interval { process, op, called, returned }
        })
        .collect()
}

/// Whether the intervals are linearizable. Tries every order in which no operation comes after one that was
/// called only after its return.
pub fn interval_oracle(intervals: &[RegisterInterval]) -> bool {
    let all: Vec<_> = intervals.iter().collect();
    has_legal_order(&all, 0)
}

/// Whether the remaining operations can be linearized on a register that holds `value`.
fn has_legal_order(remaining: &[&RegisterInterval], value: u8) -> bool {
    let return_times = remaining.iter().filter_map(|interval| interval.returned.as_ref());
    let Some(first_return) = return_times.map(|(time, _)| *time).min() else {
        // Operations that never return need not take effect.
        return true;
    };

    for (index, interval) in remaining.iter().enumerate() {
        if interval.called > first_return {
            continue;
        }
        let next_value = match (&interval.op, &interval.returned) {
            (RegisterOp::Read, Some((_, RegisterRet::Value(seen)))) if *seen != value => continue,
            (RegisterOp::Read, _) => value,
            (RegisterOp::Write(written), _) => *written,
        };

        let mut rest = remaining.to_vec();
        rest.remove(index);
        if has_legal_order(&rest, next_value) {
            return true;
        }
    }
    false
}
