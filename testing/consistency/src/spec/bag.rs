//! The specification of a multiset.

use core::marker::PhantomData;

use super::Spec;
#[cfg(feature = "formats")]
use crate::format::{
    Entry, Mistake, Recorded, Value,
    need::{boolean, need, number, optional, unknown},
};

/// A bag (multiset), initially empty. Elements are independent, so each one is checked on its own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bag<V>(PhantomData<V>);

impl<V> Bag<V> {
    /// An empty bag.
    pub const fn new() -> Self {
        Self(PhantomData)
    }
}

/// An operation on a [`Bag`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum BagOp<V> {
    /// Adds one occurrence of this element.
    Add(V),
    /// Removes one occurrence of this element.
    Remove(V),
    /// Counts this element.
    Count(V),
}

/// The result of an operation on a [`Bag`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum BagRet {
    /// The element was added.
    Added,
    /// Whether there was such an element.
    Removed(bool),
    /// The number of occurrences.
    Count(u64),
}

impl<V: Clone + Ord> Spec for Bag<V> {
    type Op = BagOp<V>;
    type Ret = BagRet;
    type State = u64;
    type Key = V;

    fn init(&self, _: &V) -> u64 {
        0
    }

    fn step(&self, count: &u64, op: &BagOp<V>, ret: Option<&BagRet>) -> Option<u64> {
        let next = match op {
            BagOp::Add(_) => count.saturating_add(1),
            BagOp::Remove(_) => count.saturating_sub(1),
            BagOp::Count(_) => *count,
        };
        let is_legal = match (op, ret) {
            (_, None) | (BagOp::Add(_), Some(BagRet::Added)) => true,
            (BagOp::Remove(_), Some(BagRet::Removed(removed))) => *removed == (*count > 0),
            (BagOp::Count(_), Some(BagRet::Count(observed))) => observed == count,
            (BagOp::Add(_), Some(BagRet::Removed(_) | BagRet::Count(_)))
            | (BagOp::Remove(_), Some(BagRet::Added | BagRet::Count(_)))
            | (BagOp::Count(_), Some(BagRet::Added | BagRet::Removed(_))) => false,
        };
        is_legal.then_some(next)
    }

    fn key(&self, op: &BagOp<V>) -> V {
        match op {
            BagOp::Add(value) | BagOp::Remove(value) | BagOp::Count(value) => value.clone(),
        }
    }

    fn is_read_only(&self, op: &BagOp<V>, ret: Option<&BagRet>) -> bool {
        matches!(op, BagOp::Count(_)) || ret == Some(&BagRet::Removed(false))
    }

    fn same(&self, one: &BagOp<V>, other: &BagOp<V>) -> bool {
        one == other
    }
}

/// `add V`, `remove V` that returns true or false, `count V` that returns a number.
#[cfg(feature = "formats")]
impl Recorded for Bag<Value> {
    fn op(&self, entry: &Entry) -> Result<BagOp<Value>, Mistake> {
        match entry.f.as_str() {
            "add" => Ok(BagOp::Add(entry.value.clone())),
            "remove" => Ok(BagOp::Remove(entry.value.clone())),
            "count" => Ok(BagOp::Count(entry.value.clone())),
            _ => unknown(entry),
        }
    }

    fn ret(&self, op: &BagOp<Value>, entry: &Entry) -> Result<BagRet, Mistake> {
        match op {
            BagOp::Add(_) => Ok(BagRet::Added),
            BagOp::Remove(_) => boolean(entry).map(BagRet::Removed),
            BagOp::Count(_) => {
                let count = u64::try_from(number(entry)?).ok();
                need(entry, "a count", count).map(BagRet::Count)
            }
        }
    }

    fn shown(&self, count: &u64) -> Value {
        Value::Int(i64::try_from(*count).unwrap_or(i64::MAX))
    }

    fn shown_key(&self, key: &Value) -> Option<Value> {
        optional(key)
    }

    fn noun(&self) -> &'static str {
        "the bag"
    }
}
