//! The specification of a stack.

use alloc::vec::Vec;
use core::{hash::Hash, marker::PhantomData};

use super::{Call, Decision, Spec};
#[cfg(feature = "formats")]
use crate::format::{
    Entry, Mistake, Recorded, Value,
    need::{optional, unknown},
};
use crate::linear::shortcut::{
    container::{self, Access},
    spans, stack,
};

/// A LIFO stack, initially empty.
///
/// If no value is pushed twice, a check takes O(n log n), unless the verdict depends on what a pending pop
/// has removed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stack<V>(PhantomData<V>);

impl<V> Stack<V> {
    /// An empty stack.
    pub const fn new() -> Self {
        Self(PhantomData)
    }
}

/// An operation on a [`Stack`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum StackOp<V> {
    /// Pushes a value.
    Push(V),
    /// Removes the top value.
    Pop,
}

/// The result of an operation on a [`Stack`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum StackRet<V> {
    /// The value was pushed.
    Pushed,
    /// The removed value; `None` if the stack was empty.
    Popped(Option<V>),
}

impl<V: Clone + Ord + Hash> Spec for Stack<V> {
    type Op = StackOp<V>;
    type Ret = StackRet<V>;
    type State = Vec<V>;
    type Key = ();

    fn init(&self, (): &()) -> Vec<V> {
        Vec::new()
    }

    fn step(&self, state: &Vec<V>, op: &StackOp<V>, ret: Option<&StackRet<V>>) -> Option<Vec<V>> {
        let is_legal = match (op, ret) {
            (_, None) | (StackOp::Push(_), Some(StackRet::Pushed)) => true,
            (StackOp::Pop, Some(StackRet::Popped(taken))) => taken.as_ref() == state.last(),
            (StackOp::Push(_), Some(StackRet::Popped(_))) | (StackOp::Pop, Some(StackRet::Pushed)) => false,
        };
        is_legal.then(|| {
            let mut next = state.clone();
            match op {
                StackOp::Push(value) => next.push(value.clone()),
                StackOp::Pop => {
                    next.pop();
                }
            }
            next
        })
    }

    fn key(&self, _: &StackOp<V>) {}

    fn is_read_only(&self, _: &StackOp<V>, ret: Option<&StackRet<V>>) -> bool {
        ret == Some(&StackRet::Popped(None))
    }

    fn same(&self, one: &StackOp<V>, other: &StackOp<V>) -> bool {
        one == other
    }

    fn decide(&self, (): &(), calls: &[Call<'_, StackOp<V>, StackRet<V>>]) -> Option<Decision> {
        let accesses = spans(calls, |op, ret| match (op, ret) {
            (StackOp::Push(value), None | Some(StackRet::Pushed)) => Some(Access::Put(value)),
            (StackOp::Pop, Some(StackRet::Popped(Some(value)))) => Some(Access::Take(value)),
            (StackOp::Pop, Some(StackRet::Popped(None))) => Some(Access::TakeNothing),
            (StackOp::Pop, None) => Some(Access::Unknown),
            (StackOp::Push(_), Some(StackRet::Popped(_))) | (StackOp::Pop, Some(StackRet::Pushed)) => None,
        });
        container::decide(&accesses?, stack::linearize)
    }
}

/// `push V`, `pop` that returns a value, or `nil` if it found nothing.
#[cfg(feature = "formats")]
impl Recorded for Stack<Value> {
    fn op(&self, entry: &Entry) -> Result<StackOp<Value>, Mistake> {
        match entry.f.as_str() {
            "push" => Ok(StackOp::Push(entry.value.clone())),
            "pop" => Ok(StackOp::Pop),
            _ => unknown(entry),
        }
    }

    fn ret(&self, op: &StackOp<Value>, entry: &Entry) -> Result<StackRet<Value>, Mistake> {
        Ok(match op {
            StackOp::Push(_) => StackRet::Pushed,
            StackOp::Pop => StackRet::Popped(optional(&entry.value)),
        })
    }

    fn shown(&self, state: &Vec<Value>) -> Value {
        Value::List(state.clone())
    }

    fn noun(&self) -> &'static str {
        "the stack"
    }
}
