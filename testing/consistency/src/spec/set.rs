//! The specification of a set.

use alloc::collections::BTreeSet;
use core::{hash::Hash, marker::PhantomData};

use super::{Call, Decision, Growth, Spec};
#[cfg(feature = "formats")]
use crate::format::{
    Entry, Mistake, Recorded, Value,
    need::{boolean, list, unknown},
};
use crate::linear::shortcut::{
    growing_set::{self, Access},
    spans,
};

/// A set, initially empty, that can be read as a whole.
///
/// If no value is added twice, none is removed, and all reads return the whole set, a check needs no search.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Set<V>(PhantomData<V>);

impl<V> Set<V> {
    /// An empty set.
    pub const fn new() -> Self {
        Self(PhantomData)
    }
}

/// An operation on a [`Set`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum SetOp<V> {
    /// Adds a value.
    Add(V),
    /// Removes a value.
    Remove(V),
    /// Looks up a value.
    Contains(V),
    /// Returns all values.
    Read,
}

/// The result of an operation on a [`Set`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum SetRet<V> {
    /// A value was added or removed.
    Done,
    /// A value was added or removed. Says whether this changed the set.
    Changed(bool),
    /// Whether the set contains the value.
    Contains(bool),
    /// All values.
    Elements(BTreeSet<V>),
}

impl<V: Clone + Ord + Hash> Spec for Set<V> {
    type Op = SetOp<V>;
    type Ret = SetRet<V>;
    type State = BTreeSet<V>;
    type Key = ();

    fn init(&self, (): &()) -> BTreeSet<V> {
        BTreeSet::new()
    }

    fn step(&self, state: &BTreeSet<V>, op: &SetOp<V>, ret: Option<&SetRet<V>>) -> Option<BTreeSet<V>> {
        let has = |value: &V| state.contains(value);
        let is_legal = match (op, ret) {
            (_, None) | (SetOp::Add(_) | SetOp::Remove(_), Some(SetRet::Done)) => true,
            (SetOp::Add(value), Some(SetRet::Changed(changed))) => *changed != has(value),
            (SetOp::Remove(value), Some(SetRet::Changed(changed))) => *changed == has(value),
            (SetOp::Contains(value), Some(SetRet::Contains(found))) => *found == has(value),
            (SetOp::Read, Some(SetRet::Elements(elements))) => elements == state,
            (SetOp::Add(_) | SetOp::Remove(_), Some(SetRet::Contains(_) | SetRet::Elements(_)))
            | (SetOp::Contains(_), Some(SetRet::Done | SetRet::Changed(_) | SetRet::Elements(_)))
            | (SetOp::Read, Some(SetRet::Done | SetRet::Changed(_) | SetRet::Contains(_))) => false,
        };
        is_legal.then(|| {
            let mut next = state.clone();
            match op {
                SetOp::Add(value) => {
                    next.insert(value.clone());
                }
                SetOp::Remove(value) => {
                    next.remove(value);
                }
                SetOp::Contains(_) | SetOp::Read => {}
            }
            next
        })
    }

    fn key(&self, _: &SetOp<V>) {}

    fn is_read_only(&self, op: &SetOp<V>, ret: Option<&SetRet<V>>) -> bool {
        matches!(op, SetOp::Contains(_) | SetOp::Read) || ret == Some(&SetRet::Changed(false))
    }

    fn same(&self, one: &SetOp<V>, other: &SetOp<V>) -> bool {
        one == other
    }

    fn growth(&self, op: &SetOp<V>, ret: Option<&SetRet<V>>) -> Growth {
        match (op, ret) {
            (SetOp::Read, Some(SetRet::Elements(_))) => Growth::Shows,
            (SetOp::Read | SetOp::Contains(_) | SetOp::Add(_), _)
            | (SetOp::Remove(_), Some(SetRet::Changed(false))) => Growth::Adds,
            (SetOp::Remove(_), _) => Growth::Other,
        }
    }

    fn may_show(&self, state: &BTreeSet<V>, _: &SetOp<V>, ret: &SetRet<V>) -> bool {
        match ret {
            SetRet::Elements(observed) => state.is_subset(observed),
            SetRet::Done | SetRet::Changed(_) | SetRet::Contains(_) => true,
        }
    }

    fn decide(&self, (): &(), calls: &[Call<'_, SetOp<V>, SetRet<V>>]) -> Option<Decision> {
        let accesses = spans(calls, |op, ret| match (op, ret) {
            (SetOp::Add(value), None | Some(SetRet::Done | SetRet::Changed(true))) => {
                Some(Access::Add(value))
            }
            (SetOp::Read, Some(SetRet::Elements(observed))) => Some(Access::Read(observed)),
            (SetOp::Read, Some(SetRet::Done)) => Some(Access::Illegal),
            (SetOp::Read | SetOp::Contains(_), None) => Some(Access::Nothing),
            (SetOp::Add(_) | SetOp::Remove(_) | SetOp::Contains(_) | SetOp::Read, _) => None,
        });
        growing_set::decide(&accesses?)
    }
}

/// `add V`, `remove V`, `contains V` that returns true or false, `read` that returns a set or a list. A
/// list with duplicates is a violation.
#[cfg(feature = "formats")]
impl Recorded for Set<Value> {
    fn op(&self, entry: &Entry) -> Result<SetOp<Value>, Mistake> {
        match entry.f.as_str() {
            "add" => Ok(SetOp::Add(entry.value.clone())),
            "remove" => Ok(SetOp::Remove(entry.value.clone())),
            "contains" => Ok(SetOp::Contains(entry.value.clone())),
            "read" => Ok(SetOp::Read),
            _ => unknown(entry),
        }
    }

    fn ret(&self, op: &SetOp<Value>, entry: &Entry) -> Result<SetRet<Value>, Mistake> {
        match (op, &entry.value) {
            (SetOp::Add(_) | SetOp::Remove(_), _) => Ok(SetRet::Done),
            (SetOp::Contains(_), _) => boolean(entry).map(SetRet::Contains),
            (SetOp::Read, Value::Set(elements)) => Ok(SetRet::Elements(elements.clone())),
            (SetOp::Read, _) => {
                let values = list(entry)?;
                let elements: BTreeSet<Value> = values.iter().cloned().collect();
                if elements.len() < values.len() {
                    // No set has duplicates, and no read may return this result.
                    return Ok(SetRet::Done);
                }
                Ok(SetRet::Elements(elements))
            }
        }
    }

    fn shown(&self, state: &Self::State) -> Value {
        Value::Set(state.clone())
    }

    fn noun(&self) -> &'static str {
        "the set"
    }
}
