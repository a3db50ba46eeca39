//! The specification of a counter.

use super::Spec;
#[cfg(feature = "formats")]
use crate::format::{
    Entry, Mistake, Recorded, Value,
    need::{NUMBER, need, number, pair, unknown},
};

/// A counter. It wraps around at the ends of its range.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counter {
    /// The initial value.
    pub initial: i64,
}

/// An operation on a [`Counter`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CounterOp {
    /// Adds this number.
    Add(i64),
    /// Returns the value.
    Read,
}

/// The result of an operation on a [`Counter`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CounterRet {
    /// The number was added.
    Added,
    /// The value. For an addition, the new one.
    Value(i64),
}

impl Spec for Counter {
    type Op = CounterOp;
    type Ret = CounterRet;
    type State = i64;
    type Key = ();

    fn init(&self, (): &()) -> i64 {
        self.initial
    }

    fn step(&self, state: &i64, op: &CounterOp, ret: Option<&CounterRet>) -> Option<i64> {
        let next = match op {
            CounterOp::Add(amount) => state.wrapping_add(*amount),
            CounterOp::Read => *state,
        };
        let is_legal = match ret {
            None => true,
            Some(CounterRet::Added) => matches!(op, CounterOp::Add(_)),
            Some(CounterRet::Value(value)) => *value == next,
        };
        is_legal.then_some(next)
    }

    fn key(&self, _: &CounterOp) {}

    fn is_read_only(&self, op: &CounterOp, _: Option<&CounterRet>) -> bool {
        matches!(op, CounterOp::Read | CounterOp::Add(0))
    }

    fn same(&self, one: &CounterOp, other: &CounterOp) -> bool {
        one == other
    }
}

/// `add N`, `read`; also `add-and-get N` that returns `[N SUM]` or the sum. For a counter that reads as
/// `nil` before its first addition, use an [`Object`](crate::format::Object).
#[cfg(feature = "formats")]
impl Recorded for Counter {
    fn op(&self, entry: &Entry) -> Result<CounterOp, Mistake> {
        match entry.f.as_str() {
            "add" | "add-and-get" => number(entry).map(CounterOp::Add),
            "read" => Ok(CounterOp::Read),
            _ => unknown(entry),
        }
    }

    fn ret(&self, _: &CounterOp, entry: &Entry) -> Result<CounterRet, Mistake> {
        match (entry.f.as_str(), &entry.value) {
            ("add", _) => Ok(CounterRet::Added),
            ("add-and-get", Value::List(_)) => {
                let (_, sum) = pair(entry)?;
                need(entry, NUMBER, sum.int()).map(CounterRet::Value)
            }
            _ => number(entry).map(CounterRet::Value),
        }
    }

    fn shown(&self, state: &i64) -> Value {
        Value::Int(*state)
    }

    fn noun(&self) -> &'static str {
        "the counter"
    }
}
