//! Wraps any domain in a single type, so that generic code is compiled only once.

use std::{
    any::Any,
    cell::Cell,
    cmp::Ordering,
    fmt,
    hash::{Hash, Hasher},
    rc::Rc,
};

use quorate_consistency::{
    Call, Decision, Event, Growth, History, HistoryBuilder, Nondeterministic, Outcome, spec::Unseen,
};

use super::{Domain, OpOf, Rng, StateOf};

/// A domain with erased types. It behaves like the original one.
#[derive(Clone, Copy)]
pub struct Erased<'a>(pub &'a dyn AnyDomain);

/// An operation or a result.
#[derive(Clone)]
pub struct ErasedValue(Rc<dyn AnyValue>);

/// A state.
#[derive(Clone)]
pub struct ErasedState(Rc<dyn AnyState>);

/// A key.
#[derive(Clone)]
pub struct ErasedKey(Rc<dyn AnyKey>);

/// This trait and the next two are dyn-compatible forms of what values, states and keys must support.
trait AnyValue: fmt::Debug {
    fn as_any(&self) -> &dyn Any;
}

trait AnyState: AnyValue {
    fn equals(&self, other: &ErasedState) -> bool;
    fn hash_dyn(&self, hasher: &mut dyn Hasher);
}

trait AnyKey: AnyValue {
    fn compare(&self, other: &ErasedKey) -> Ordering;
    fn hash_dyn(&self, hasher: &mut dyn Hasher);
}

impl<T: fmt::Debug + 'static> AnyValue for T {
    fn as_any(&self) -> &dyn Any {
        self
    }
}

impl<T: fmt::Debug + Eq + Hash + 'static> AnyState for T {
    fn equals(&self, other: &ErasedState) -> bool {
        self == typed::<T>((*other.0).as_any())
    }

    fn hash_dyn(&self, mut hasher: &mut dyn Hasher) {
        self.hash(&mut hasher);
    }
}

impl<T: fmt::Debug + Ord + Hash + 'static> AnyKey for T {
    fn compare(&self, other: &ErasedKey) -> Ordering {
        self.cmp(typed((*other.0).as_any()))
    }

    fn hash_dyn(&self, mut hasher: &mut dyn Hasher) {
        self.hash(&mut hasher);
    }
}

/// Downcasts a value. Panics if it belongs to another domain, which is a bug in the test.
fn typed<T: 'static>(any: &dyn Any) -> &T {
    any.downcast_ref().unwrap()
}

impl ErasedValue {
    pub fn new(value: impl fmt::Debug + 'static) -> Self {
        Self(Rc::new(value))
    }

    pub fn typed<T: 'static>(&self) -> &T {
        typed((*self.0).as_any())
    }
}

impl ErasedState {
    pub fn typed<T: 'static>(&self) -> &T {
        typed((*self.0).as_any())
    }
}

impl fmt::Debug for ErasedValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (*self.0).fmt(f)
    }
}

impl fmt::Debug for ErasedState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (*self.0).fmt(f)
    }
}

impl fmt::Debug for ErasedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (*self.0).fmt(f)
    }
}

impl PartialEq for ErasedState {
    fn eq(&self, other: &Self) -> bool {
        (*self.0).equals(other)
    }
}

impl Eq for ErasedState {}

impl Hash for ErasedState {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (*self.0).hash_dyn(hasher);
    }
}

impl Hash for ErasedKey {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (*self.0).hash_dyn(hasher);
    }
}

impl PartialEq for ErasedKey {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for ErasedKey {}

impl PartialOrd for ErasedKey {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for ErasedKey {
    fn cmp(&self, other: &Self) -> Ordering {
        (*self.0).compare(other)
    }
}

/// [`Domain`] without associated types.
pub trait AnyDomain {
    fn spec(&self) -> ErasedSpec;
    fn op(&self, rng: &mut Rng, nth: usize) -> ErasedValue;
    fn rets(&self, op: &ErasedValue, nth: usize) -> Vec<ErasedValue>;
    fn answer(&self, state: &ErasedState, op: &ErasedValue) -> Option<ErasedValue>;
}

impl<D> AnyDomain for D
where
    D: Domain<Spec: Erasable>,
{
    fn spec(&self) -> ErasedSpec {
        ErasedSpec::new(Domain::spec(self))
    }

    fn op(&self, rng: &mut Rng, nth: usize) -> ErasedValue {
        ErasedValue::new(Domain::op(self, rng, nth))
    }

    fn rets(&self, op: &ErasedValue, nth: usize) -> Vec<ErasedValue> {
        Domain::rets(self, op.typed::<OpOf<D>>(), nth).into_iter().map(ErasedValue::new).collect()
    }

    fn answer(&self, state: &ErasedState, op: &ErasedValue) -> Option<ErasedValue> {
        Domain::answer(self, state.typed::<StateOf<D>>(), op.typed::<OpOf<D>>()).map(ErasedValue::new)
    }
}

impl Domain for Erased<'_> {
    type Spec = ErasedSpec;

    fn spec(&self) -> ErasedSpec {
        self.0.spec()
    }

    fn op(&self, rng: &mut Rng, nth: usize) -> ErasedValue {
        self.0.op(rng, nth)
    }

    fn rets(&self, op: &ErasedValue, nth: usize) -> Vec<ErasedValue> {
        self.0.rets(op, nth)
    }

    fn answer(&self, state: &ErasedState, op: &ErasedValue) -> Option<ErasedValue> {
        self.0.answer(state, op)
    }
}

/// A specification with erased types.
#[derive(Clone)]
pub struct ErasedSpec(Rc<dyn AnySpec>);

/// A specification whose types can be erased.
pub trait Erasable:
    Nondeterministic<
        Op: fmt::Debug + 'static,
        Ret: fmt::Debug + 'static,
        State: fmt::Debug + 'static,
        Key: fmt::Debug + Hash + 'static,
    > + 'static
{
}

impl<S> Erasable for S where
    S: Nondeterministic<
            Op: fmt::Debug + 'static,
            Ret: fmt::Debug + 'static,
            State: fmt::Debug + 'static,
            Key: fmt::Debug + Hash + 'static,
        > + 'static
{
}

impl ErasedSpec {
    pub fn new(spec: impl Erasable) -> Self {
        Self(Rc::new(TypedSpec { spec, next: Cell::default() }))
    }
}

/// The same events with erased types. Failed operations have no events and are omitted.
pub fn erased<O, R>(history: &History<O, R>) -> History<ErasedValue, ErasedValue>
where
    O: Clone + fmt::Debug + 'static,
    R: Clone + fmt::Debug + 'static,
{
    let mut builder = HistoryBuilder::new();
    for event in history.events() {
        let (Event::Call(id) | Event::Return(id)) = *event;
        let operation = history.get(id).unwrap();
        let process = operation.process;
        match (event, &operation.outcome) {
            (Event::Call(_), _) => {
                builder.invoke(process, ErasedValue::new(operation.op.clone())).unwrap();
            }
            (_, Outcome::Returned(ret)) => {
                builder.ok(process, ErasedValue::new(ret.clone())).unwrap();
            }
            (_, Outcome::Failed | Outcome::Unknown) => panic!("{id} has not returned"),
        }
    }
    builder.finish()
}

/// All methods of [`Nondeterministic`]. If one were missing here, the search would use its default.
trait AnySpec {
    fn init(&self, key: &ErasedKey) -> ErasedState;
    fn step_all(
        &self,
        state: &ErasedState,
        op: &ErasedValue,
        ret: Option<&ErasedValue>,
        next: &mut Vec<ErasedState>,
    );
    fn key(&self, op: &ErasedValue) -> ErasedKey;
    fn is_read_only(&self, op: &ErasedValue, ret: Option<&ErasedValue>) -> bool;
    fn same(&self, one: &ErasedValue, other: &ErasedValue) -> bool;
    fn unseen(&self, calls: &[Call<'_, ErasedValue, ErasedValue>]) -> Unseen;
    fn growth(&self, op: &ErasedValue, ret: Option<&ErasedValue>) -> Growth;
    fn may_show(&self, state: &ErasedState, op: &ErasedValue, ret: &ErasedValue) -> bool;
    fn may_show_after(&self, other: &ErasedValue, op: &ErasedValue, ret: &ErasedValue) -> bool;
    fn decide(&self, key: &ErasedKey, calls: &[Call<'_, ErasedValue, ErasedValue>]) -> Option<Decision>;
}

/// Wraps a specification. It downcasts the arguments of each call, and erases the types of the results.
struct TypedSpec<S: Nondeterministic> {
    spec: S,
    /// A buffer for the states after a step.
    next: Cell<Vec<S::State>>,
}

impl<S: Erasable> AnySpec for TypedSpec<S> {
    fn init(&self, key: &ErasedKey) -> ErasedState {
        ErasedState(Rc::new(self.spec.init(typed((*key.0).as_any()))))
    }

    fn step_all(
        &self,
        state: &ErasedState,
        op: &ErasedValue,
        ret: Option<&ErasedValue>,
        next: &mut Vec<ErasedState>,
    ) {
        let mut states = self.next.take();
        self.spec.step_all(state.typed(), op.typed(), ret.map(ErasedValue::typed), &mut states);
        next.extend(states.drain(..).map(|state| ErasedState(Rc::new(state))));
        self.next.set(states);
    }

    fn key(&self, op: &ErasedValue) -> ErasedKey {
        ErasedKey(Rc::new(self.spec.key(op.typed())))
    }

    fn is_read_only(&self, op: &ErasedValue, ret: Option<&ErasedValue>) -> bool {
        self.spec.is_read_only(op.typed(), ret.map(ErasedValue::typed))
    }

    fn same(&self, one: &ErasedValue, other: &ErasedValue) -> bool {
        self.spec.same(one.typed(), other.typed())
    }

    fn unseen(&self, calls: &[Call<'_, ErasedValue, ErasedValue>]) -> Unseen {
        self.spec.unseen(&typed_calls(calls))
    }

    fn growth(&self, op: &ErasedValue, ret: Option<&ErasedValue>) -> Growth {
        self.spec.growth(op.typed(), ret.map(ErasedValue::typed))
    }

    fn may_show(&self, state: &ErasedState, op: &ErasedValue, ret: &ErasedValue) -> bool {
        self.spec.may_show(state.typed(), op.typed(), ret.typed())
    }

    fn may_show_after(&self, other: &ErasedValue, op: &ErasedValue, ret: &ErasedValue) -> bool {
        self.spec.may_show_after(other.typed(), op.typed(), ret.typed())
    }

    fn decide(&self, key: &ErasedKey, calls: &[Call<'_, ErasedValue, ErasedValue>]) -> Option<Decision> {
        self.spec.decide(typed((*key.0).as_any()), &typed_calls(calls))
    }
}

fn typed_calls<'a, O: 'static, R: 'static>(
    calls: &[Call<'a, ErasedValue, ErasedValue>],
) -> Vec<Call<'a, O, R>> {
    let typed = calls.iter().map(|call| Call {
        op: call.op.typed(),
        ret: call.ret.map(ErasedValue::typed),
        called: call.called,
        returned: call.returned,
    });
    typed.collect()
}

impl Nondeterministic for ErasedSpec {
    type Op = ErasedValue;
    type Ret = ErasedValue;
    type State = ErasedState;
    type Key = ErasedKey;

    fn init(&self, key: &ErasedKey) -> ErasedState {
        self.0.init(key)
    }

    fn step_all(
        &self,
        state: &ErasedState,
        op: &ErasedValue,
        ret: Option<&ErasedValue>,
        next: &mut Vec<ErasedState>,
    ) {
        self.0.step_all(state, op, ret, next);
    }

    fn key(&self, op: &ErasedValue) -> ErasedKey {
        self.0.key(op)
    }

    fn is_read_only(&self, op: &ErasedValue, ret: Option<&ErasedValue>) -> bool {
        self.0.is_read_only(op, ret)
    }

    fn same(&self, one: &ErasedValue, other: &ErasedValue) -> bool {
        self.0.same(one, other)
    }

    fn unseen(&self, calls: &[Call<'_, ErasedValue, ErasedValue>]) -> Unseen {
        self.0.unseen(calls)
    }

    fn growth(&self, op: &ErasedValue, ret: Option<&ErasedValue>) -> Growth {
        self.0.growth(op, ret)
    }

    fn may_show(&self, state: &ErasedState, op: &ErasedValue, ret: &ErasedValue) -> bool {
        self.0.may_show(state, op, ret)
    }

    fn may_show_after(&self, other: &ErasedValue, op: &ErasedValue, ret: &ErasedValue) -> bool {
        self.0.may_show_after(other, op, ret)
    }

    fn decide(&self, key: &ErasedKey, calls: &[Call<'_, ErasedValue, ErasedValue>]) -> Option<Decision> {
        self.0.decide(key, calls)
    }
}
