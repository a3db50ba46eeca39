//! The specification of read-write registers.

use core::{hash::Hash, marker::PhantomData};

use super::{
    Access, Call, Decision, Spec, Unseen,
    unseen::{ValueUse, unseen},
};
#[cfg(feature = "formats")]
use crate::format::{
    Entry, Mistake, Recorded, Value,
    need::{key, need, optional, unknown},
};
use crate::linear::shortcut::{spans, zones};

/// A register. A read returns the last written value.
///
/// If no value is written twice, and the initial one never, a check takes O(n log n).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Register<V> {
    /// The initial value.
    pub initial: V,
}

/// An operation on a [`Register`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum RegisterOp<V> {
    /// Returns the value.
    Read,
    /// Sets the value.
    Write(V),
}

/// The result of an operation on a [`Register`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum RegisterRet<V> {
    /// The value.
    Value(V),
    /// The value was written.
    Written,
}

impl<V: Clone + Ord + Hash> Spec for Register<V> {
    type Op = RegisterOp<V>;
    type Ret = RegisterRet<V>;
    type State = V;
    type Key = ();

    fn init(&self, (): &()) -> V {
        self.initial.clone()
    }

    fn step(&self, state: &V, op: &RegisterOp<V>, ret: Option<&RegisterRet<V>>) -> Option<V> {
        step(state, op.written(), ret)
    }

    fn key(&self, _: &RegisterOp<V>) {}

    fn is_read_only(&self, op: &RegisterOp<V>, _: Option<&RegisterRet<V>>) -> bool {
        op.written().is_none()
    }

    fn same(&self, one: &RegisterOp<V>, other: &RegisterOp<V>) -> bool {
        one == other
    }

    fn unseen(&self, calls: &[Call<'_, RegisterOp<V>, RegisterRet<V>>]) -> Unseen {
        unseen(calls.iter().map(|call| value_use(call.op.written(), call.ret)))
    }

    fn decide(&self, (): &(), calls: &[Call<'_, RegisterOp<V>, RegisterRet<V>>]) -> Option<Decision> {
        zones::decide(&self.initial, &spans(calls, |op, ret| access(op.written(), ret))?)
    }
}

/// Registers by key. An operation reads or writes one of them. For linearizability, each key is checked on
/// its own; weaker models need all keys together.
///
/// If no value is written twice to a key, and the initial one never, a check takes O(n log n).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Registers<K, V> {
    /// The initial value of each register.
    pub initial: V,
    keys: PhantomData<K>,
}

impl<K, V> Registers<K, V> {
    /// Registers with this initial value.
    pub const fn new(initial: V) -> Self {
        Self { initial, keys: PhantomData }
    }
}

impl<K: Clone + Ord + Hash, V: Clone + Ord + Hash> Spec for Registers<K, V> {
    type Op = Access<K, V>;
    type Ret = RegisterRet<V>;
    type State = V;
    type Key = K;

    fn init(&self, _: &K) -> V {
        self.initial.clone()
    }

    fn step(&self, state: &V, op: &Access<K, V>, ret: Option<&RegisterRet<V>>) -> Option<V> {
        step(state, op.written(), ret)
    }

    fn key(&self, op: &Access<K, V>) -> K {
        let (Access::Read(key) | Access::Write(key, _)) = op;
        key.clone()
    }

    fn is_read_only(&self, op: &Access<K, V>, _: Option<&RegisterRet<V>>) -> bool {
        op.written().is_none()
    }

    fn same(&self, one: &Access<K, V>, other: &Access<K, V>) -> bool {
        one == other
    }

    fn unseen(&self, calls: &[Call<'_, Access<K, V>, RegisterRet<V>>]) -> Unseen {
        unseen(calls.iter().map(|call| value_use(call.op.written(), call.ret)))
    }

    fn decide(&self, _: &K, calls: &[Call<'_, Access<K, V>, RegisterRet<V>>]) -> Option<Decision> {
        zones::decide(&self.initial, &spans(calls, |op, ret| access(op.written(), ret))?)
    }
}

impl<V> RegisterOp<V> {
    /// The written value; `None` for a read.
    const fn written(&self) -> Option<&V> {
        match self {
            Self::Read => None,
            Self::Write(value) => Some(value),
        }
    }
}

impl<K, V> Access<K, V> {
    /// The written value; `None` for a read.
    const fn written(&self) -> Option<&V> {
        match self {
            Self::Read(_) => None,
            Self::Write(_, value) => Some(value),
        }
    }
}

/// The step function of both specifications. Here and below, `written` is the value of a write, or `None` for
/// a read.
fn step<V: Clone + Eq>(state: &V, written: Option<&V>, ret: Option<&RegisterRet<V>>) -> Option<V> {
    match (written, ret) {
        (None, None) => Some(state.clone()),
        (None, Some(RegisterRet::Value(observed))) => (observed == state).then(|| state.clone()),
        (Some(value), None | Some(RegisterRet::Written)) => Some(value.clone()),
        (None, Some(RegisterRet::Written)) | (Some(_), Some(RegisterRet::Value(_))) => None,
    }
}

fn value_use<'a, V>(written: Option<&'a V>, ret: Option<&'a RegisterRet<V>>) -> ValueUse<'a, V> {
    match (written, ret) {
        (Some(value), _) => ValueUse::Write(value),
        (None, Some(RegisterRet::Value(observed))) => ValueUse::Compare(observed),
        (None, None | Some(RegisterRet::Written)) => ValueUse::Nothing,
    }
}

/// Returns `None` if a result is not one of a register.
fn access<'a, V>(written: Option<&'a V>, ret: Option<&'a RegisterRet<V>>) -> Option<zones::Access<'a, V>> {
    match (written, ret) {
        (Some(value), None | Some(RegisterRet::Written)) => Some(zones::Access::Write(value)),
        (None, Some(RegisterRet::Value(observed))) => Some(zones::Access::Read(observed)),
        (None, None) => Some(zones::Access::Nothing),
        (None, Some(RegisterRet::Written)) | (Some(_), Some(RegisterRet::Value(_))) => None,
    }
}

/// `read`, `write V`.
#[cfg(feature = "formats")]
impl Recorded for Register<Value> {
    fn op(&self, entry: &Entry) -> Result<RegisterOp<Value>, Mistake> {
        match entry.f.as_str() {
            "read" => Ok(RegisterOp::Read),
            "write" => Ok(RegisterOp::Write(entry.value.clone())),
            _ => unknown(entry),
        }
    }

    fn ret(&self, op: &RegisterOp<Value>, entry: &Entry) -> Result<RegisterRet<Value>, Mistake> {
        Ok(match op {
            RegisterOp::Read => RegisterRet::Value(entry.value.clone()),
            RegisterOp::Write(_) => RegisterRet::Written,
        })
    }

    fn shown(&self, state: &Value) -> Value {
        state.clone()
    }

    fn noun(&self) -> &'static str {
        "the register"
    }
}

/// `read [K nil]`, `write [K V]`. Or `read` and `write V` with a separate key, or without one if there is a
/// single register.
#[cfg(feature = "formats")]
impl Recorded for Registers<Value, Value> {
    fn op(&self, entry: &Entry) -> Result<Access<Value, Value>, Mistake> {
        let (key, value) = keyed(entry);
        match entry.f.as_str() {
            "read" => Ok(Access::Read(key)),
            "write" => Ok(Access::Write(key, value)),
            _ => unknown(entry),
        }
    }

    fn ret(&self, op: &Access<Value, Value>, entry: &Entry) -> Result<RegisterRet<Value>, Mistake> {
        let (key, value) = keyed(entry);
        match op {
            Access::Read(requested) => {
                need(entry, "the key that was asked for", (key == *requested).then_some(()))?;
                Ok(RegisterRet::Value(value))
            }
            Access::Write(..) => Ok(RegisterRet::Written),
        }
    }

    fn shown(&self, state: &Value) -> Value {
        state.clone()
    }

    fn shown_key(&self, key: &Value) -> Option<Value> {
        optional(key)
    }
}

/// The key and the value of an entry. Unless the entry has a separate key, a value that is a pair holds both.
#[cfg(feature = "formats")]
fn keyed(entry: &Entry) -> (Value, Value) {
    match (&entry.key, entry.value.list()) {
        (None, Some([key, value])) => (key.clone(), value.clone()),
        _ => (key(entry), entry.value.clone()),
    }
}
