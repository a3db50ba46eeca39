//! The specification of a FIFO queue and of an unordered queue.

use alloc::{
    collections::{BTreeMap, VecDeque},
    vec::Vec,
};
use core::{hash::Hash, marker::PhantomData};

use super::{Call, Decision, Nondeterministic, Spec};
#[cfg(feature = "formats")]
use crate::format::{
    Entry, Mistake, Recorded, Value,
    need::{optional, unknown},
};
use crate::linear::shortcut::{
    Span,
    container::{self, Access},
    fifo, spans, unordered_queue,
};

/// A FIFO queue, initially empty.
///
/// If no value is enqueued twice, a check takes O(n log n), unless a dequeue is pending in a history that is
/// not linearizable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FifoQueue<V>(PhantomData<V>);

impl<V> FifoQueue<V> {
    /// An empty queue.
    pub const fn new() -> Self {
        Self(PhantomData)
    }
}

/// An operation on a queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum QueueOp<V> {
    /// Adds a value at the end.
    Enqueue(V),
    /// Removes a value.
    Dequeue,
}

/// The result of an operation on a queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum QueueRet<V> {
    /// The value was added.
    Enqueued,
    /// The removed value; `None` if the queue was empty.
    Dequeued(Option<V>),
}

impl<V: Clone + Ord + Hash> Spec for FifoQueue<V> {
    type Op = QueueOp<V>;
    type Ret = QueueRet<V>;
    type State = VecDeque<V>;
    type Key = ();

    fn init(&self, (): &()) -> VecDeque<V> {
        VecDeque::new()
    }

    fn step(&self, state: &VecDeque<V>, op: &QueueOp<V>, ret: Option<&QueueRet<V>>) -> Option<VecDeque<V>> {
        let is_legal = match (op, ret) {
            (_, None) | (QueueOp::Enqueue(_), Some(QueueRet::Enqueued)) => true,
            (QueueOp::Dequeue, Some(QueueRet::Dequeued(taken))) => taken.as_ref() == state.front(),
            (QueueOp::Enqueue(_), Some(QueueRet::Dequeued(_)))
            | (QueueOp::Dequeue, Some(QueueRet::Enqueued)) => false,
        };
        is_legal.then(|| {
            let mut next = state.clone();
            match op {
                QueueOp::Enqueue(value) => next.push_back(value.clone()),
                QueueOp::Dequeue => {
                    next.pop_front();
                }
            }
            next
        })
    }

    fn key(&self, _: &QueueOp<V>) {}

    fn is_read_only(&self, _: &QueueOp<V>, ret: Option<&QueueRet<V>>) -> bool {
        ret == Some(&QueueRet::Dequeued(None))
    }

    fn same(&self, one: &QueueOp<V>, other: &QueueOp<V>) -> bool {
        one == other
    }

    fn decide(&self, (): &(), calls: &[Call<'_, QueueOp<V>, QueueRet<V>>]) -> Option<Decision> {
        container::decide(&accesses(calls)?, fifo::linearize)
    }
}

/// An unordered queue, initially empty. A dequeue removes any element.
///
/// The specification is nondeterministic: a pending dequeue may have removed any element.
///
/// If no value is enqueued twice, a check takes O(n log n), unless a dequeue is pending in a history that is
/// not linearizable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UnorderedQueue<V>(PhantomData<V>);

impl<V> UnorderedQueue<V> {
    /// An empty queue.
    pub const fn new() -> Self {
        Self(PhantomData)
    }
}

impl<V: Clone + Ord> UnorderedQueue<V> {
    /// Visits every possible next state.
    pub(crate) fn step_each(
        state: &BTreeMap<V, usize>,
        op: &QueueOp<V>,
        ret: Option<&QueueRet<V>>,
        mut visit: impl FnMut(BTreeMap<V, usize>),
    ) {
        match (op, ret) {
            (QueueOp::Enqueue(value), None | Some(QueueRet::Enqueued)) => {
                let mut next = state.clone();
                *next.entry(value.clone()).or_default() += 1;
                visit(next);
            }
            (QueueOp::Dequeue, None) if !state.is_empty() => {
                state.keys().filter_map(|value| without_one(state, value)).for_each(visit);
            }
            (QueueOp::Dequeue, Some(QueueRet::Dequeued(Some(value)))) => {
                if let Some(next) = without_one(state, value) {
                    visit(next);
                }
            }
            (QueueOp::Dequeue, None | Some(QueueRet::Dequeued(None))) => {
                if state.is_empty() {
                    visit(state.clone());
                }
            }
            (QueueOp::Enqueue(_), Some(QueueRet::Dequeued(_)))
            | (QueueOp::Dequeue, Some(QueueRet::Enqueued)) => {}
        }
    }
}

impl<V: Clone + Ord + Hash> Nondeterministic for UnorderedQueue<V> {
    type Op = QueueOp<V>;
    type Ret = QueueRet<V>;
    /// How many times each value is in the queue.
    type State = BTreeMap<V, usize>;
    type Key = ();

    fn init(&self, (): &()) -> Self::State {
        BTreeMap::new()
    }

    fn step_all(
        &self,
        state: &Self::State,
        op: &QueueOp<V>,
        ret: Option<&QueueRet<V>>,
        next: &mut Vec<Self::State>,
    ) {
        Self::step_each(state, op, ret, |state| next.push(state));
    }

    fn key(&self, _: &QueueOp<V>) {}

    fn is_read_only(&self, _: &QueueOp<V>, ret: Option<&QueueRet<V>>) -> bool {
        ret == Some(&QueueRet::Dequeued(None))
    }

    fn same(&self, one: &QueueOp<V>, other: &QueueOp<V>) -> bool {
        one == other
    }

    fn decide(&self, (): &(), calls: &[Call<'_, QueueOp<V>, QueueRet<V>>]) -> Option<Decision> {
        container::decide(&accesses(calls)?, |contents| Some(unordered_queue::linearize(contents)))
    }
}

/// The state without one occurrence of this value, or `None` if it has none.
fn without_one<V: Clone + Ord>(state: &BTreeMap<V, usize>, value: &V) -> Option<BTreeMap<V, usize>> {
    let count = *state.get(value)?;
    let mut next = state.clone();
    if count > 1 {
        next.insert(value.clone(), count - 1);
    } else {
        next.remove(value);
    }
    Some(next)
}

/// The puts and takes of the calls; `None` if a result is not one of a queue.
fn accesses<'a, V>(calls: &[Call<'a, QueueOp<V>, QueueRet<V>>]) -> Option<Vec<Span<Access<'a, V>>>> {
    spans(calls, |op, ret| match (op, ret) {
        (QueueOp::Enqueue(value), None | Some(QueueRet::Enqueued)) => Some(Access::Put(value)),
        (QueueOp::Dequeue, Some(QueueRet::Dequeued(Some(value)))) => Some(Access::Take(value)),
        (QueueOp::Dequeue, Some(QueueRet::Dequeued(None))) => Some(Access::TakeNothing),
        (QueueOp::Dequeue, None) => Some(Access::Unknown),
        (QueueOp::Enqueue(_), Some(QueueRet::Dequeued(_))) | (QueueOp::Dequeue, Some(QueueRet::Enqueued)) => {
            None
        }
    })
}

#[cfg(feature = "formats")]
fn read_op(entry: &Entry) -> Result<QueueOp<Value>, Mistake> {
    match entry.f.as_str() {
        "enqueue" => Ok(QueueOp::Enqueue(entry.value.clone())),
        "dequeue" => Ok(QueueOp::Dequeue),
        _ => unknown(entry),
    }
}

#[cfg(feature = "formats")]
fn read_ret(op: &QueueOp<Value>, entry: &Entry) -> QueueRet<Value> {
    match op {
        QueueOp::Enqueue(_) => QueueRet::Enqueued,
        QueueOp::Dequeue => QueueRet::Dequeued(optional(&entry.value)),
    }
}

/// The operations are `enqueue V` and `dequeue`. A dequeue returns a value, or `nil` if the queue was empty.
#[cfg(feature = "formats")]
impl Recorded for FifoQueue<Value> {
    fn op(&self, entry: &Entry) -> Result<QueueOp<Value>, Mistake> {
        read_op(entry)
    }

    fn ret(&self, op: &QueueOp<Value>, entry: &Entry) -> Result<QueueRet<Value>, Mistake> {
        Ok(read_ret(op, entry))
    }

    fn shown(&self, state: &Self::State) -> Value {
        Value::List(state.iter().cloned().collect())
    }

    fn noun(&self) -> &'static str {
        "the queue"
    }
}

/// As for [`FifoQueue`].
#[cfg(feature = "formats")]
impl Recorded for UnorderedQueue<Value> {
    fn op(&self, entry: &Entry) -> Result<QueueOp<Value>, Mistake> {
        read_op(entry)
    }

    fn ret(&self, op: &QueueOp<Value>, entry: &Entry) -> Result<QueueRet<Value>, Mistake> {
        Ok(read_ret(op, entry))
    }

    fn shown(&self, state: &Self::State) -> Value {
        let all = state.iter().flat_map(|(value, count)| core::iter::repeat_n(value.clone(), *count));
        Value::List(all.collect())
    }

    fn noun(&self) -> &'static str {
        "the queue"
    }
}
