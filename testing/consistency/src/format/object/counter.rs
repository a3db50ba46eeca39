//! The counter of [`Object`](super::Object), which may start as `nil`.

use crate::{
    format::{Entry, Mistake, Recorded, Value},
    spec::{Counter, CounterOp, CounterRet, Spec},
};

/// A [`Counter`] in a key-value store. If it does not exist at first, it reads as `nil` or 0 until an
/// addition creates it. Adding 0 changes nothing.
#[derive(Clone, Copy, Debug)]
pub(super) struct StoredCounter {
    pub(super) initial: Option<i64>,
}

/// An ordinary counter. It implements all rules that do not depend on whether the counter exists.
const PLAIN: Counter = Counter { initial: 0 };

impl Spec for StoredCounter {
    type Op = CounterOp;
    /// `None` is a read of `nil`.
    type Ret = Option<CounterRet>;
    /// `None` while the counter does not exist.
    type State = Option<i64>;
    type Key = ();

    fn init(&self, (): &()) -> Option<i64> {
        self.initial
    }

    fn step(&self, state: &Option<i64>, op: &CounterOp, ret: Option<&Self::Ret>) -> Option<Option<i64>> {
        let has_read_nil = ret == Some(&None);
        if has_read_nil && state.is_some() {
            return None;
        }

        let next = PLAIN.step(&state.unwrap_or(0), op, ret.and_then(Option::as_ref))?;
        Some(if Spec::is_read_only(self, op, ret) { *state } else { Some(next) })
    }

    fn key(&self, _: &CounterOp) {}

    fn is_read_only(&self, op: &CounterOp, _: Option<&Self::Ret>) -> bool {
        Spec::is_read_only(&PLAIN, op, None)
    }

    fn same(&self, one: &CounterOp, other: &CounterOp) -> bool {
        one == other
    }
}

impl Recorded for StoredCounter {
    fn op(&self, entry: &Entry) -> Result<CounterOp, Mistake> {
        PLAIN.op(entry)
    }

    fn ret(&self, op: &CounterOp, entry: &Entry) -> Result<Option<CounterRet>, Mistake> {
        if *op == CounterOp::Read && entry.value == Value::Nil {
            return Ok(None);
        }
        PLAIN.ret(op, entry).map(Some)
    }

    fn shown(&self, state: &Option<i64>) -> Value {
        Value::Int(state.unwrap_or(0))
    }

    fn noun(&self) -> &'static str {
        PLAIN.noun()
    }
}
