//! The specification of append-only lists.

use alloc::vec::Vec;
use core::{hash::Hash, marker::PhantomData};

use super::{Growth, Spec};
#[cfg(feature = "formats")]
use crate::format::{
    Entry, Mistake, Recorded, Value,
    need::{key, list, optional, unknown},
};

/// Lists by key, initially empty. Values are appended, and reads return whole lists.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct List<K, V>(PhantomData<(K, V)>);

impl<K, V> List<K, V> {
    /// Empty lists.
    pub const fn new() -> Self {
        Self(PhantomData)
    }
}

/// An operation on a [`List`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ListOp<K, V> {
    /// Appends a value to the list with this key.
    Append(K, V),
    /// Returns the list with this key.
    Read(K),
}

/// The result of an operation on a [`List`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ListRet<V> {
    /// The value was appended.
    Appended,
    /// The values in the list.
    Elements(Vec<V>),
}

impl<K: Clone + Ord, V: Clone + Eq + Hash> Spec for List<K, V> {
    type Op = ListOp<K, V>;
    type Ret = ListRet<V>;
    type State = Vec<V>;
    type Key = K;

    fn init(&self, _: &K) -> Vec<V> {
        Vec::new()
    }

    fn step(&self, state: &Vec<V>, op: &ListOp<K, V>, ret: Option<&ListRet<V>>) -> Option<Vec<V>> {
        match (op, ret) {
            (ListOp::Append(_, value), None | Some(ListRet::Appended)) => {
                let mut next = state.clone();
                next.push(value.clone());
                Some(next)
            }
            (ListOp::Read(_), None) => Some(state.clone()),
            (ListOp::Read(_), Some(ListRet::Elements(observed))) => {
                (observed == state).then(|| state.clone())
            }
            (ListOp::Append(..), Some(ListRet::Elements(_))) | (ListOp::Read(_), Some(ListRet::Appended)) => {
                None
            }
        }
    }

    fn key(&self, op: &ListOp<K, V>) -> K {
        match op {
            ListOp::Append(key, _) | ListOp::Read(key) => key.clone(),
        }
    }

    fn is_read_only(&self, op: &ListOp<K, V>, _: Option<&ListRet<V>>) -> bool {
        matches!(op, ListOp::Read(_))
    }

    fn same(&self, one: &ListOp<K, V>, other: &ListOp<K, V>) -> bool {
        one == other
    }

    fn growth(&self, op: &ListOp<K, V>, ret: Option<&ListRet<V>>) -> Growth {
        match (op, ret) {
            (ListOp::Read(_), Some(ListRet::Elements(_))) => Growth::Shows,
            (ListOp::Read(_) | ListOp::Append(..), _) => Growth::Adds,
        }
    }

    fn may_show(&self, state: &Vec<V>, _: &ListOp<K, V>, ret: &ListRet<V>) -> bool {
        match ret {
            ListRet::Elements(observed) => observed.starts_with(state),
            ListRet::Appended => true,
        }
    }
}

/// `append V`, `read` that returns a list; with a `:key` if there are several.
#[cfg(feature = "formats")]
impl Recorded for List<Value, Value> {
    fn op(&self, entry: &Entry) -> Result<ListOp<Value, Value>, Mistake> {
        match entry.f.as_str() {
            "append" => Ok(ListOp::Append(key(entry), entry.value.clone())),
            "read" => Ok(ListOp::Read(key(entry))),
            _ => unknown(entry),
        }
    }

    fn ret(&self, op: &ListOp<Value, Value>, entry: &Entry) -> Result<ListRet<Value>, Mistake> {
        match op {
            ListOp::Append(..) => Ok(ListRet::Appended),
            ListOp::Read(_) => list(entry).map(|list| ListRet::Elements(list.to_vec())),
        }
    }

    fn shown(&self, state: &Vec<Value>) -> Value {
        Value::List(state.clone())
    }

    fn shown_key(&self, key: &Value) -> Option<Value> {
        optional(key)
    }

    fn noun(&self) -> &'static str {
        "the list"
    }
}
