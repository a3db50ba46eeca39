//! Sequential specifications (models) of objects.

mod bag;
mod cas_register;
mod counter;
mod joint;
mod keyed;
mod kv;
mod list;
mod log;
mod multi_register;
mod mutex;
mod queue;
mod register;
mod set;
mod stack;
mod unseen;

use alloc::vec::Vec;
use core::hash::Hash;

#[cfg(feature = "formats")]
pub(crate) use self::multi_register::{parse_accesses, parse_reads};
pub use self::{
    bag::{Bag, BagOp, BagRet},
    cas_register::{CasOp, CasRegister, CasRet},
    counter::{Counter, CounterOp, CounterRet},
    joint::Joint,
    keyed::Keyed,
    kv::{Kv, KvOp, KvRet},
    list::{List, ListOp, ListRet},
    log::{Log, LogOp, LogRet},
    multi_register::{Access, MultiRegister},
    mutex::{Mutex, MutexOp},
    queue::{FifoQueue, QueueOp, QueueRet, UnorderedQueue},
    register::{Register, RegisterOp, RegisterRet, Registers},
    set::{Set, SetOp, SetRet},
    stack::{Stack, StackOp, StackRet},
    unseen::Unseen,
};

/// The sequential specification (model) of a deterministic object: in each state, an operation with its
/// result leads to at most one next state.
///
/// All methods must be pure functions. The optional ones speed up the search, which trusts them: each
/// documents what it must satisfy.
#[doc(alias = "model")]
pub trait Spec {
    /// The operations.
    type Op;
    /// The results.
    type Ret;
    /// The state of the object.
    type State: Clone + Eq + Hash;
    /// The key, if the specification describes several independent objects; otherwise `()`.
    type Key: Clone + Ord;

    /// The initial state of the object with this key.
    fn init(&self, key: &Self::Key) -> Self::State;

    /// The state after `op`, or `None` if `op` cannot return `ret` in this state. If `ret` is `None`, the
    /// result is unknown, and the state must be right for every possible result.
    fn step(&self, state: &Self::State, op: &Self::Op, ret: Option<&Self::Ret>) -> Option<Self::State>;

    /// The key of the object that `op` uses. Operations on different keys must not affect each other. Then a
    /// history is linearizable if and only if it is linearizable for each key (Herlihy and Wing,
    /// *Linearizability*, theorem 1).
    fn key(&self, op: &Self::Op) -> Self::Key;

    /// Whether `op` with this result changes **no** state in which it is legal. If so, the search orders it
    /// as soon as it is legal. So this must hold in every state, not only in the current one.
    fn is_read_only(&self, op: &Self::Op, ret: Option<&Self::Ret>) -> bool {
        let _ = (op, ret);
        false
    }

    /// Whether two operations have the same effect in every state. This must be an equivalence relation.
    fn same(&self, one: &Self::Op, other: &Self::Op) -> bool {
        let _ = (one, other);
        false
    }

    /// Returns calls that can be exchanged with one another in **every** order, legal or not, without
    /// affecting which other calls are legal. All calls have the same key. Return only calls that lead from
    /// every state to the same one.
    fn unseen(&self, calls: &[Call<'_, Self::Op, Self::Ret>]) -> Unseen {
        let _ = calls;
        Unseen::default()
    }

    /// Whether `op` with this result only adds to the state, and whether its result reveals earlier
    /// additions.
    fn growth(&self, op: &Self::Op, ret: Option<&Self::Ret>) -> Growth {
        let _ = (op, ret);
        Growth::Other
    }

    /// Whether `op`, which [reveals](Growth::Shows) the state, can return `ret` now, or after calls that only
    /// add to this state. If not, the search abandons the state long before `op` returns. So return `false`
    /// only if it holds whatever is added.
    fn may_show(&self, state: &Self::State, op: &Self::Op, ret: &Self::Ret) -> bool {
        let _ = (state, op, ret);
        true
    }

    /// Like [`may_show`](Self::may_show), after `other` has done [something else](Growth::Other) to the
    /// state, and with only additions in between. `false` must hold for every state that `other` changes.
    fn may_show_after(&self, other: &Self::Op, op: &Self::Op, ret: &Self::Ret) -> bool {
        let _ = (other, op, ret);
        true
    }

    /// A shortcut: checks all calls of one key without a search, if there is a faster method that is just as
    /// exact.
    fn decide(&self, key: &Self::Key, calls: &[Call<'_, Self::Op, Self::Ret>]) -> Option<Decision> {
        let _ = (key, calls);
        None
    }
}

/// The effect of a call on the state, for [`Spec::may_show`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Growth {
    /// Any other effect. After it, anything may be shown.
    Other,
    /// It adds to the state, or leaves it unchanged.
    Adds,
    /// Like `Adds`, and its result reveals the earlier additions.
    Shows,
}

/// An object whose operations may lead to one of several states. Every [`Spec`] implements this, with at most
/// one next state.
pub trait Nondeterministic {
    /// The operations.
    type Op;
    /// The results.
    type Ret;
    /// The state of the object.
    type State: Clone + Eq + Hash;
    /// The key, if the specification describes several independent objects; otherwise `()`.
    type Key: Clone + Ord;

    /// The initial state of the object with this key.
    fn init(&self, key: &Self::Key) -> Self::State;

    /// Appends every possible state after `op` has returned `ret` in this state, or none if it cannot. If
    /// `ret` is `None`, the result is unknown.
    fn step_all(
        &self,
        state: &Self::State,
        op: &Self::Op,
        ret: Option<&Self::Ret>,
        next: &mut Vec<Self::State>,
    );

    /// As [`Spec::key`].
    fn key(&self, op: &Self::Op) -> Self::Key;

    /// As [`Spec::is_read_only`].
    fn is_read_only(&self, op: &Self::Op, ret: Option<&Self::Ret>) -> bool {
        let _ = (op, ret);
        false
    }

    /// As [`Spec::same`].
    fn same(&self, one: &Self::Op, other: &Self::Op) -> bool {
        let _ = (one, other);
        false
    }

    /// As [`Spec::unseen`].
    fn unseen(&self, calls: &[Call<'_, Self::Op, Self::Ret>]) -> Unseen {
        let _ = calls;
        Unseen::default()
    }

    /// As [`Spec::growth`].
    fn growth(&self, op: &Self::Op, ret: Option<&Self::Ret>) -> Growth {
        let _ = (op, ret);
        Growth::Other
    }

    /// As [`Spec::may_show`].
    fn may_show(&self, state: &Self::State, op: &Self::Op, ret: &Self::Ret) -> bool {
        let _ = (state, op, ret);
        true
    }

    /// As [`Spec::may_show_after`].
    fn may_show_after(&self, other: &Self::Op, op: &Self::Op, ret: &Self::Ret) -> bool {
        let _ = (other, op, ret);
        true
    }

    /// As [`Spec::decide`].
    fn decide(&self, key: &Self::Key, calls: &[Call<'_, Self::Op, Self::Ret>]) -> Option<Decision> {
        let _ = (key, calls);
        None
    }
}

impl<S: Spec> Nondeterministic for S {
    type Op = S::Op;
    type Ret = S::Ret;
    type State = S::State;
    type Key = S::Key;

    fn init(&self, key: &S::Key) -> S::State {
        Spec::init(self, key)
    }

    fn step_all(&self, state: &S::State, op: &S::Op, ret: Option<&S::Ret>, next: &mut Vec<S::State>) {
        next.extend(self.step(state, op, ret));
    }

    fn key(&self, op: &S::Op) -> S::Key {
        Spec::key(self, op)
    }

    fn is_read_only(&self, op: &S::Op, ret: Option<&S::Ret>) -> bool {
        Spec::is_read_only(self, op, ret)
    }

    fn same(&self, one: &S::Op, other: &S::Op) -> bool {
        Spec::same(self, one, other)
    }

    fn unseen(&self, calls: &[Call<'_, S::Op, S::Ret>]) -> Unseen {
        Spec::unseen(self, calls)
    }

    fn growth(&self, op: &S::Op, ret: Option<&S::Ret>) -> Growth {
        Spec::growth(self, op, ret)
    }

    fn may_show(&self, state: &S::State, op: &S::Op, ret: &S::Ret) -> bool {
        Spec::may_show(self, state, op, ret)
    }

    fn may_show_after(&self, other: &S::Op, op: &S::Op, ret: &S::Ret) -> bool {
        Spec::may_show_after(self, other, op, ret)
    }

    fn decide(&self, key: &S::Key, calls: &[Call<'_, S::Op, S::Ret>]) -> Option<Decision> {
        Spec::decide(self, key, calls)
    }
}

/// A call in a history, for [`Spec::decide`]. Calls are ordered by invocation.
#[derive(Debug)]
pub struct Call<'a, O, R> {
    /// The operation.
    pub op: &'a O,
    /// The result; `None` if the call is pending.
    pub ret: Option<&'a R>,
    /// The index of its invocation among all events.
    pub called: usize,
    /// The index of its return; `None` if it is pending.
    pub returned: Option<usize>,
}

impl<O, R> Clone for Call<'_, O, R> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<O, R> Copy for Call<'_, O, R> {}

/// The result of [`Spec::decide`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// The calls are linearizable in this order, given as indexes into the list.
    Linearizable(Vec<usize>),
    /// The calls are not linearizable.
    Illegal {
        /// The first call, in order of returns, that cannot be linearized.
        call: usize,
    },
}
