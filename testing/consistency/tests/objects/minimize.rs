//! Shrunk violations are still violations, and no more operations can be removed.

use crate::common::{
    Domain, HistoryOf, OpOf, RetOf, Rng, SMALL, Shape,
    domains::for_every_domain,
    erased::{ErasedSpec, ErasedValue, erased},
    is_linearizable_by_oracle, linearizable_history, with_changed_result,
};
use quorate_consistency::{
    Event, History, HistoryBuilder, Keep, Minimized, Minimizer, Nondeterministic, OpId, Options, Outcome,
    Verdict, check,
    spec::{CasOp, CasRegister, CasRet, Kv, KvOp, KvRet},
};
use quorate_sim::depth;

const HISTORIES: u64 = 600;
/// Gives these tests other histories than the tests that use the same seeds.
const SEED_SALT: u64 = 0xde17a << 24;

/// Copies a history, with each operation converted, or left out if `convert` returns `None`. Each operation
/// gets a process of its own.
fn filter_map_operations<O, P, R: Clone>(
    history: &History<O, R>,
    convert: impl Fn(OpId, &O) -> Option<P>,
) -> History<P, R> {
    let mut builder = HistoryBuilder::new();
    for event in history.events() {
        let (Event::Call(id) | Event::Return(id)) = *event;
        let operation = history.get(id).unwrap();
        let Some(op) = convert(id, &operation.op) else { continue };

        let process = id.index() as u64;
        match (event, &operation.outcome) {
            (Event::Call(_), _) => builder.invoke(process, op).unwrap(),
            (Event::Return(_), Outcome::Returned(ret)) => builder.ok(process, ret.clone()).unwrap(),
            _ => panic!("{id} has not returned"),
        };
    }
    builder.finish()
}

/// The same history without an operation.
fn without<O: Clone, R: Clone>(history: &History<O, R>, removed: OpId) -> History<O, R> {
    filter_map_operations(history, |id, op| (id != removed).then(|| op.clone()))
}

/// Generates a linearizable history, and changes a result twice. Returns `None` if it is still linearizable.
fn random_violation<D: Domain>(domain: &D, seed: u64) -> Option<HistoryOf<D>> {
    let mut rng = Rng(seed ^ SEED_SALT);
    let mut history = linearizable_history(domain, &mut rng, Shape { operations: 10, ..SMALL });
    for _ in 0..2 {
        history = with_changed_result(domain, &mut rng, &history);
    }
    check(&domain.spec(), &history).is_violation().then_some(history)
}

/// Histories that are not linearizable. The quick tier takes the first few.
fn violations<D: Domain>(name: &str, domain: &D) -> Vec<HistoryOf<D>> {
    let count_max = if depth::is_full() { usize::MAX } else { 3 };
    let found: Vec<_> =
        (0..HISTORIES).filter_map(|seed| random_violation(domain, seed)).take(count_max).collect();
    // The operations of a mutex have only one possible result, so changing results gives no violation.
    assert!(!found.is_empty() || name == "mutex", "{name}");
    found
}

/// Minimizes a violation, and checks the properties that every result has.
fn minimize<D: Domain>(
    domain: &D,
    history: &HistoryOf<D>,
    minimizer: Minimizer,
) -> Minimized<OpOf<D>, RetOf<D>> {
    let Verdict::Violation(found) = check(&domain.spec(), history) else { panic!("this is no violation") };
    let shrunk = minimizer.minimize(&domain.spec(), history, &found);
    let again = minimizer.minimize(&domain.spec(), history, &found);
    assert_eq!(format!("{shrunk:?}"), format!("{again:?}"), "minimizing is deterministic");

    assert_eq!(shrunk.history.operations().len(), shrunk.kept.len());
    for (operation, id) in shrunk.history.operations().iter().zip(&shrunk.kept) {
        let original = history.get(*id).unwrap();
        assert_eq!(format!("{:?}", operation.op), format!("{:?}", original.op));
        assert_eq!(format!("{:?}", operation.outcome), format!("{:?}", original.outcome));
    }

    assert!(shrunk.steps <= minimizer.steps_max);
    shrunk
}

#[test]
fn a_minimized_violation_is_linearizable_without_any_one_operation() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let mut operations_before = 0;
        let mut operations_after = 0;
        for history in violations(name, domain) {
            let minimizer = Minimizer { keep: Keep::Violation, ..Minimizer::default() };
            let shrunk = minimize(domain, &history, minimizer);
            assert!(shrunk.is_minimal);
            assert!(!is_linearizable_by_oracle(&domain.spec(), &shrunk.history), "{history:?}");
            for event in shrunk.history.events() {
                let Event::Call(removed) = *event else { continue };
                let smaller = without(&shrunk.history, removed);
                assert!(
                    is_linearizable_by_oracle(&domain.spec(), &smaller),
                    "{removed} of {:?}",
                    shrunk.history
                );
            }
            operations_before += history.operations().len();
            operations_after += shrunk.kept.len();
        }

        println!("{name}: {operations_before} operations to {operations_after}");
    }
    for_every_domain!(check_domain);
}

/// An operation of [`WithOptionalOps`].
#[derive(Clone, Debug)]
struct MarkedOp<O> {
    op: O,
    /// Whether the operation may also have no effect, whatever it returns.
    is_optional: bool,
}

/// The object `S`, in which some operations are optional.
struct WithOptionalOps<S>(S);

impl<S: Nondeterministic> Nondeterministic for WithOptionalOps<S> {
    type Op = MarkedOp<S::Op>;
    type Ret = S::Ret;
    type State = S::State;
    type Key = S::Key;

    fn init(&self, key: &S::Key) -> S::State {
        self.0.init(key)
    }

    fn step_all(&self, state: &S::State, marked: &Self::Op, ret: Option<&S::Ret>, next: &mut Vec<S::State>) {
        self.0.step_all(state, &marked.op, ret, next);
        if marked.is_optional {
            next.push(state.clone());
        }
    }

    fn key(&self, marked: &Self::Op) -> S::Key {
        self.0.key(&marked.op)
    }
}

/// The evidence is the set of operations that the minimizer keeps by default. The original history must stay
/// a violation if all other operations are optional, and become linearizable if one more is.
#[test]
fn the_minimized_evidence_is_sufficient_and_necessary() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let mut operations_before = 0;
        let mut operations_after = 0;
        for history in violations(name, domain) {
            let shrunk = minimize(domain, &history, Minimizer::default());
            assert!(shrunk.is_minimal);
            assert!(!is_linearizable_by_oracle(&domain.spec(), &shrunk.history), "{history:?}");

            let check_with_required = |required: &[OpId]| {
                let marked = filter_map_operations(&history, |id, op| {
                    Some(MarkedOp { op: op.clone(), is_optional: !required.contains(&id) })
                });
                check(&WithOptionalOps(domain.spec()), &marked)
            };
            assert!(check_with_required(&shrunk.kept).is_violation(), "{:?} of {history:?}", shrunk.kept);
            for omitted in &shrunk.kept {
                let others: Vec<_> = shrunk.kept.iter().copied().filter(|id| id != omitted).collect();
                assert!(check_with_required(&others).is_ok(), "{omitted} of {history:?}");
            }

            operations_before += history.operations().len();
            operations_after += shrunk.kept.len();
        }

        println!("{name}: {operations_before} operations to {operations_after}");
    }
    for_every_domain!(check_domain);
}

#[test]
fn minimizing_with_too_few_steps_keeps_a_violation_and_is_not_minimal() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let mut not_minimal = 0;
        for history in
            (0..HISTORIES).filter_map(|seed| random_violation(domain, seed)).take(depth::scaled(20))
        {
            let steps_needed = minimize(domain, &history, Minimizer::default()).steps;
            let ample_steps = 20_000 + steps_needed * 64;
            let mut is_minimal = false;
            for steps_max in [0, 1, 7, 20, 60, 200, 600, ample_steps] {
                let shrunk = minimize(domain, &history, Minimizer { steps_max, ..Minimizer::default() });
                assert!(check(&domain.spec(), &shrunk.history).is_violation());
                assert!(steps_max > 0 || !shrunk.is_minimal);
                not_minimal += usize::from(!shrunk.is_minimal);
                is_minimal = shrunk.is_minimal;
            }
            assert!(is_minimal, "{name}: the largest budget must suffice");
        }

        println!("{name}: {not_minimal} times too few");
    }
    for_every_domain!(check_domain);
}

/// A stale read among many other operations.
fn stale_read_history() -> (ErasedSpec, History<ErasedValue, ErasedValue>) {
    let mut history = HistoryBuilder::new();
    for value in 1..=100 {
        history.invoke(1, CasOp::<u64>::Write(value)).unwrap();
        history.invoke(2, CasOp::Read).unwrap();
        history.ok(2, CasRet::Value(value)).unwrap();
        history.ok(1, CasRet::Written).unwrap();
    }
    history.invoke(2, CasOp::Read).unwrap();
    history.ok(2, CasRet::Value(60)).unwrap();
    history.invoke(2, CasOp::Read).unwrap();
    history.ok(2, CasRet::Value(70)).unwrap();
    (ErasedSpec::new(CasRegister { initial: 0_u64 }), erased(&history.finish()))
}

#[test]
fn the_evidence_of_a_stale_read_includes_a_later_write() {
    let (spec, history) = stale_read_history();
    let Verdict::Violation(found) = check(&spec, &history) else { panic!("it is stale") };
    let shrunk = Minimizer::default().minimize(&spec, &history, &found);
    let kept: Vec<_> =
        shrunk.history.operations().iter().map(|operation| operation.op.typed::<CasOp<u64>>()).collect();
    assert!(matches!(kept[..], [CasOp::Write(61..), CasOp::Read]), "{kept:?}");

    let any_violation =
        Minimizer { keep: Keep::Violation, ..Minimizer::default() }.minimize(&spec, &history, &found);
    assert_eq!(any_violation.kept, [found.op], "without the writes, nobody has written what was read");
    assert!(shrunk.is_minimal && any_violation.is_minimal);
}

#[test]
fn other_keys_and_later_operations_are_removed_without_a_search() {
    let spec = ErasedSpec::new(Kv::<u64>::new(None));
    let mut history = HistoryBuilder::new();
    for key in 0..50 {
        history.invoke(key, KvOp::Put(key, "a".to_owned())).unwrap();
        history.ok(key, KvRet::Done).unwrap();
    }

    let wrong = history.invoke(7, KvOp::Get(7)).unwrap();
    history.ok(7, KvRet::Value(None)).unwrap();
    history.invoke(7, KvOp::Get(7)).unwrap();
    let history = erased(&history.finish());
    let Verdict::Violation(found) = check(&spec, &history) else { panic!("it is lost") };
    assert_eq!(found.op, wrong);

    let unsearched = Minimizer { steps_max: 0, ..Minimizer::default() }.minimize(&spec, &history, &found);
    assert_eq!(unsearched.kept.len(), 2);
    assert_eq!(unsearched.steps, 0);
    assert!(!unsearched.is_minimal);

    let mut options = Options::default();
    options.exact = true;
    let shrunk = Minimizer { options, ..Minimizer::default() }.minimize(&spec, &history, &found);
    assert_eq!(shrunk.kept, unsearched.kept);
    assert!(shrunk.is_minimal);
}
