//! The specification of logs that are read by offset.

use alloc::vec::Vec;
use core::{hash::Hash, marker::PhantomData};

use super::{Growth, Spec};
#[cfg(feature = "formats")]
use crate::format::{
    Entry, Mistake, Recorded, Value,
    need::{key, need, number, optional, pair, unknown},
};

/// Logs by key, initially empty. An append returns its offset, and a read returns the value at one offset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Log<K, V>(PhantomData<(K, V)>);

impl<K, V> Log<K, V> {
    /// Empty logs.
    pub const fn new() -> Self {
        Self(PhantomData)
    }
}

/// An operation on a [`Log`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum LogOp<K, V> {
    /// Appends a value to the log with this key.
    Append(K, V),
    /// Returns the value at this offset.
    Read(K, u64),
    /// Returns the length of the log with this key.
    Len(K),
}

/// The result of an operation on a [`Log`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum LogRet<V> {
    /// The offset of the appended value. For a length, the offset of the next value.
    Offset(u64),
    /// The value at the offset; `None` after the end.
    Value(Option<V>),
}

impl<K: Clone + Ord, V: Clone + Eq + Hash> Spec for Log<K, V> {
    type Op = LogOp<K, V>;
    type Ret = LogRet<V>;
    type State = Vec<V>;
    type Key = K;

    fn init(&self, _: &K) -> Vec<V> {
        Vec::new()
    }

    fn step(&self, state: &Vec<V>, op: &LogOp<K, V>, ret: Option<&LogRet<V>>) -> Option<Vec<V>> {
        let is_legal = match (op, ret) {
            (_, None) => true,
            (LogOp::Append(..) | LogOp::Len(_), Some(LogRet::Offset(offset))) => {
                *offset == state.len() as u64
            }
            (LogOp::Read(_, offset), Some(LogRet::Value(observed))) => {
                usize::try_from(*offset).ok().and_then(|index| state.get(index)) == observed.as_ref()
            }
            (LogOp::Append(..) | LogOp::Len(_), Some(LogRet::Value(_)))
            | (LogOp::Read(..), Some(LogRet::Offset(_))) => false,
        };
        is_legal.then(|| {
            let mut next = state.clone();
            if let LogOp::Append(_, value) = op {
                next.push(value.clone());
            }
            next
        })
    }

    fn key(&self, op: &LogOp<K, V>) -> K {
        match op {
            LogOp::Append(key, _) | LogOp::Read(key, _) | LogOp::Len(key) => key.clone(),
        }
    }

    fn is_read_only(&self, op: &LogOp<K, V>, _: Option<&LogRet<V>>) -> bool {
        matches!(op, LogOp::Read(..) | LogOp::Len(_))
    }

    fn same(&self, one: &LogOp<K, V>, other: &LogOp<K, V>) -> bool {
        one == other
    }

    fn growth(&self, _: &LogOp<K, V>, ret: Option<&LogRet<V>>) -> Growth {
        if ret.is_some() { Growth::Shows } else { Growth::Adds }
    }

    fn may_show(&self, state: &Vec<V>, op: &LogOp<K, V>, ret: &LogRet<V>) -> bool {
        match (op, ret) {
            // Values in a log never change.
            (LogOp::Read(_, offset), LogRet::Value(observed)) => {
                let held = usize::try_from(*offset).ok().and_then(|index| state.get(index));
                held.is_none() || held == observed.as_ref()
            }
            (LogOp::Append(..) | LogOp::Len(_), LogRet::Offset(offset)) => *offset >= state.len() as u64,
            (LogOp::Append(..) | LogOp::Len(_), LogRet::Value(_)) | (LogOp::Read(..), LogRet::Offset(_)) => {
                true
            }
        }
    }
}

/// `append V` that returns its offset, `read OFFSET` that returns `[OFFSET V]`, `len` that returns a number;
/// with a `:key` if there are several.
#[cfg(feature = "formats")]
impl Recorded for Log<Value, Value> {
    fn op(&self, entry: &Entry) -> Result<LogOp<Value, Value>, Mistake> {
        match entry.f.as_str() {
            "append" => Ok(LogOp::Append(key(entry), entry.value.clone())),
            "read" => Ok(LogOp::Read(key(entry), offset(entry)?)),
            "len" => Ok(LogOp::Len(key(entry))),
            _ => unknown(entry),
        }
    }

    fn ret(&self, op: &LogOp<Value, Value>, entry: &Entry) -> Result<LogRet<Value>, Mistake> {
        match op {
            LogOp::Append(..) | LogOp::Len(_) => offset(entry).map(LogRet::Offset),
            LogOp::Read(_, requested) => {
                let (offset, value) = pair(entry)?;
                let is_requested =
                    offset.int().and_then(|offset| u64::try_from(offset).ok()) == Some(*requested);
                need(entry, "the offset it was invoked with", is_requested.then_some(()))?;
                Ok(LogRet::Value(optional(&value)))
            }
        }
    }

    fn shown(&self, state: &Vec<Value>) -> Value {
        Value::List(state.clone())
    }

    fn shown_key(&self, key: &Value) -> Option<Value> {
        optional(key)
    }

    fn noun(&self) -> &'static str {
        "the log"
    }
}

#[cfg(feature = "formats")]
fn offset(entry: &Entry) -> Result<u64, Mistake> {
    let offset = u64::try_from(number(entry)?).ok();
    need(entry, "an offset", offset)
}
