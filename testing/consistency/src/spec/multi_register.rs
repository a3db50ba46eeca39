//! The specification of registers that are accessed together, atomically.

use alloc::{collections::BTreeMap, vec::Vec};
use core::hash::Hash;

use super::Spec;
#[cfg(feature = "formats")]
use crate::format::{
    Entry, Mistake, Recorded, Value,
    need::{list, need, optional, unknown},
};

/// Several registers. One call reads and writes any of them atomically, in the given order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MultiRegister<K, V> {
    /// The initial values. Registers that are not named have none.
    pub initial: BTreeMap<K, V>,
}

impl<K, V> MultiRegister<K, V> {
    /// Registers with these initial values.
    pub const fn new(initial: BTreeMap<K, V>) -> Self {
        Self { initial }
    }
}

impl<K, V> Default for MultiRegister<K, V> {
    fn default() -> Self {
        Self::new(BTreeMap::new())
    }
}

/// A part of an operation on a [`MultiRegister`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Access<K, V> {
    /// Returns the value of this register.
    Read(K),
    /// Sets the value of this register.
    Write(K, V),
}

impl<K: Clone + Ord, V: Clone + Eq> MultiRegister<K, V> {
    /// The step function. A write of a value for which `is_removal` holds leaves its register without a
    /// value.
    pub(crate) fn step_with_removal(
        state: &BTreeMap<K, V>,
        op: &[Access<K, V>],
        ret: Option<&Vec<Option<V>>>,
        is_removal: impl Fn(&V) -> bool,
    ) -> Option<BTreeMap<K, V>> {
        let mut next = state.clone();
        // The results of the reads that are still to come, or `None` if the call's result is unknown.
        let mut observed = ret.map(|ret| ret.iter());
        for access in op {
            match access {
                Access::Write(key, value) if is_removal(value) => {
                    next.remove(key);
                }
                Access::Write(key, value) => {
                    next.insert(key.clone(), value.clone());
                }
                Access::Read(key) => {
                    let Some(results) = &mut observed else { continue };
                    // A missing result is as illegal as a wrong one.
                    if results.next()?.as_ref() != next.get(key) {
                        return None;
                    }
                }
            }
        }

        let has_extra_results = observed.is_some_and(|mut results| results.next().is_some());
        if has_extra_results { None } else { Some(next) }
    }
}

impl<K: Clone + Ord + Hash, V: Clone + Eq + Hash> Spec for MultiRegister<K, V> {
    type Op = Vec<Access<K, V>>;
    /// The values of all reads, in order.
    type Ret = Vec<Option<V>>;
    type State = BTreeMap<K, V>;
    type Key = ();

    fn init(&self, (): &()) -> Self::State {
        self.initial.clone()
    }

    fn step(&self, state: &Self::State, op: &Self::Op, ret: Option<&Self::Ret>) -> Option<Self::State> {
        Self::step_with_removal(state, op, ret, |_| false)
    }

    fn key(&self, _: &Self::Op) {}

    fn is_read_only(&self, op: &Self::Op, _: Option<&Self::Ret>) -> bool {
        op.iter().all(|access| matches!(access, Access::Read(_)))
    }

    fn same(&self, one: &Self::Op, other: &Self::Op) -> bool {
        one == other
    }
}

/// `txn [[:r K nil] [:w K V] …]`, or `read` and `write` with a map of keys and values, as in Knossos.
///
/// A read of `nil` after another operation has written `nil` is a false violation, unless the register has an
/// initial value, which may be `nil`. An [`Object`](crate::format::Object) has no such limit.
#[cfg(feature = "formats")]
impl Recorded for MultiRegister<Value, Value> {
    fn op(&self, entry: &Entry) -> Result<Vec<Access<Value, Value>>, Mistake> {
        parse_accesses(entry)
    }

    fn ret(&self, op: &Vec<Access<Value, Value>>, entry: &Entry) -> Result<Vec<Option<Value>>, Mistake> {
        let mut values = parse_reads(op, entry)?.into_iter();
        let mut written = Vec::new();
        let mut results = Vec::new();
        for access in op {
            match access {
                Access::Write(key, _) => written.push(key),
                Access::Read(key) => {
                    // If the register certainly has a value, `nil` is that value.
                    let has_value = self.initial.contains_key(key) || written.contains(&key);
                    let value = values.next().flatten();
                    results.push(if has_value { Some(value.unwrap_or(Value::Nil)) } else { value });
                }
            }
        }
        Ok(results)
    }

    fn shown(&self, state: &Self::State) -> Value {
        Value::Map(state.iter().map(|(key, value)| (key.clone(), value.clone())).collect())
    }

    fn noun(&self) -> &'static str {
        "the multi-register"
    }
}

/// Parses the accesses of an invocation.
#[cfg(feature = "formats")]
pub(crate) fn parse_accesses(entry: &Entry) -> Result<Vec<Access<Value, Value>>, Mistake> {
    match (entry.f.as_str(), &entry.value) {
        ("txn", _) => {
            list(entry)?.iter().map(|part| parse_access(entry, part).map(|(access, _)| access)).collect()
        }
        ("read", Value::Map(map)) => Ok(map.iter().map(|(key, _)| Access::Read(key.clone())).collect()),
        ("write", Value::Map(map)) => {
            Ok(map.iter().map(|(key, value)| Access::Write(key.clone(), value.clone())).collect())
        }
        ("read" | "write", _) => need(entry, "a map", None),
        _ => unknown(entry),
    }
}

/// Parses the result of each read of a completion. The result `nil` becomes `None`.
#[cfg(feature = "formats")]
pub(crate) fn parse_reads(op: &[Access<Value, Value>], entry: &Entry) -> Result<Vec<Option<Value>>, Mistake> {
    // Each access of the completion, with the value that it read.
    let parts: Vec<(Access<Value, Value>, Option<Value>)> = match (entry.f.as_str(), &entry.value) {
        ("txn", _) => list(entry)?.iter().map(|part| parse_access(entry, part)).collect::<Result<_, _>>()?,
        ("read", Value::Map(map)) => {
            map.iter().map(|(key, value)| (Access::Read(key.clone()), optional(value))).collect()
        }
        _ => op.iter().map(|access| (access.clone(), None)).collect(),
    };

    // The completion must list the same accesses as the invocation.
    let is_same = parts.len() == op.len() && parts.iter().zip(op).all(|((part, _), access)| part == access);
    need(entry, "what it was invoked with", is_same.then_some(()))?;

    let reads = parts.into_iter().filter(|(access, _)| matches!(access, Access::Read(_)));
    Ok(reads.map(|(_, value)| value).collect())
}

/// Parses `[:r K V]` or `[:w K V]`. Also returns the value that was read, if there is one.
#[cfg(feature = "formats")]
fn parse_access(entry: &Entry, part: &Value) -> Result<(Access<Value, Value>, Option<Value>), Mistake> {
    let expected = "a list of [:r KEY VALUE] and [:w KEY VALUE]";
    let (f, key, value) = match part.list() {
        Some([f, key, value]) => (f, key, value),
        Some([f, key]) if matches!(f.name(), Some("r" | "read")) => (f, key, &Value::Nil),
        _ => return need(entry, expected, None),
    };

    match f.name() {
        Some("r" | "read") => Ok((Access::Read(key.clone()), optional(value))),
        Some("w" | "write") => Ok((Access::Write(key.clone(), value.clone()), None)),
        _ => need(entry, expected, None),
    }
}
