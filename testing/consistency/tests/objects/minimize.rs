//! Shrunk violations are still violations, and no more operations can be removed.

use crate::common::{
    Domain, HistoryOf, OpOf, RetOf, Rng, SMALL, Shape, changed,
    domains::for_every_domain,
    erased::{ErasedSpec, ErasedValue, erased},
    oracle, right,
};
use quorate_consistency::{
    Event, History, HistoryBuilder, Keep, Minimized, Minimizer, Nondeterministic, OpId, Options, Outcome,
    Verdict, check,
    spec::{CasOp, CasRegister, CasRet, Kv, KvOp, KvRet},
};
use quorate_sim::depth;

const HISTORIES: u64 = 600;

/// The same history without an operation.
fn without<O: Clone, R: Clone>(history: &History<O, R>, removed: OpId) -> History<O, R> {
    let mut builder = HistoryBuilder::new();
    for event in history.events() {
        let (Event::Call(id) | Event::Return(id)) = *event;
        let operation = history.get(id).unwrap();
        match (event, &operation.outcome) {
            _ if id == removed => {}
            (Event::Call(_), _) => {
                builder.invoke(id.index() as u64, operation.op.clone()).unwrap();
            }
            (_, Outcome::Returned(ret)) => {
                builder.ok(id.index() as u64, ret.clone()).unwrap();
            }
            _ => panic!("{id} has not returned"),
        }
    }
    builder.finish()
}

/// A violation for this object; `None` if this seed gives none.
fn random_violation<D: Domain>(domain: &D, seed: u64) -> Option<HistoryOf<D>> {
    let mut rng = Rng(seed ^ 0xde17a << 24);
    let mut history = right(domain, &mut rng, Shape { operations: 10, ..SMALL });
    for _ in 0..2 {
        history = changed(domain, &mut rng, &history);
    }
    check(&domain.spec(), &history).is_violation().then_some(history)
}

/// Histories that are not linearizable. The quick tier takes the first few.
fn violations<D: Domain>(name: &str, domain: &D) -> Vec<HistoryOf<D>> {
    let most = if depth::is_full() { usize::MAX } else { 3 };
    let found: Vec<_> = (0..HISTORIES).filter_map(|seed| random_violation(domain, seed)).take(most).collect();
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
    assert_eq!(format!("{shrunk:?}"), format!("{again:?}"), "the same every time");
    assert_eq!(shrunk.history.operations().len(), shrunk.kept.len());
    for (operation, id) in shrunk.history.operations().iter().zip(&shrunk.kept) {
        let before = history.get(*id).unwrap();
        assert_eq!(format!("{:?}", operation.op), format!("{:?}", before.op));
        assert_eq!(format!("{:?}", operation.outcome), format!("{:?}", before.outcome));
    }

    assert!(shrunk.steps <= minimizer.steps_max);
    shrunk
}

#[test]
fn a_minimized_violation_is_linearizable_without_any_one_operation() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let mut before = 0;
        let mut after = 0;
        for history in violations(name, domain) {
            let minimizer = Minimizer { keep: Keep::Violation, ..Minimizer::default() };
            let shrunk = minimize(domain, &history, minimizer);
            assert!(shrunk.is_minimal);
            assert!(!oracle(&domain.spec(), &shrunk.history), "{history:?}");
            for event in shrunk.history.events() {
                let Event::Call(removed) = *event else { continue };
                let less = without(&shrunk.history, removed);
                assert!(oracle(&domain.spec(), &less), "{removed} of {:?}", shrunk.history);
            }
            before += history.operations().len();
            after += shrunk.kept.len();
        }

        println!("{name}: {before} operations to {after}");
    }
    for_every_domain!(check_domain);
}

/// An object whose operations have a flag. Without it, they may have no effect.
struct WithOptionalOps<S>(S);

impl<S: Nondeterministic> Nondeterministic for WithOptionalOps<S> {
    type Op = (S::Op, bool);
    type Ret = S::Ret;
    type State = S::State;
    type Key = S::Key;

    fn init(&self, key: &S::Key) -> S::State {
        self.0.init(key)
    }

    fn step_all(&self, state: &S::State, op: &Self::Op, ret: Option<&S::Ret>, next: &mut Vec<S::State>) {
        self.0.step_all(state, &op.0, ret, next);
        if !op.1 {
            next.push(state.clone());
        }
    }

    fn key(&self, op: &Self::Op) -> S::Key {
        self.0.key(&op.0)
    }
}

#[test]
fn the_minimized_evidence_is_sufficient_and_necessary() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let mut before = 0;
        let mut after = 0;
        for history in violations(name, domain) {
            let shrunk = minimize(domain, &history, Minimizer::default());
            assert!(shrunk.is_minimal);
            assert!(!oracle(&domain.spec(), &shrunk.history), "{history:?}");
            let check_with_optional = |certain: &dyn Fn(OpId) -> bool| {
                let mut builder = HistoryBuilder::new();
                for event in history.events() {
                    let (Event::Call(id) | Event::Return(id)) = *event;
                    let operation = history.get(id).unwrap();
                    match (event, &operation.outcome) {
                        (Event::Call(_), _) => {
                            builder.invoke(id.index() as u64, (operation.op.clone(), certain(id))).unwrap()
                        }
                        (_, Outcome::Returned(ret)) => builder.ok(id.index() as u64, ret.clone()).unwrap(),
                        _ => panic!("{id} has not returned"),
                    };
                }
                check(&WithOptionalOps(domain.spec()), &builder.finish())
            };
            assert!(
                check_with_optional(&|id| shrunk.kept.contains(&id)).is_violation(),
                "{:?} of {history:?}",
                shrunk.kept
            );
            for needed in &shrunk.kept {
                let less = check_with_optional(&|id| id != *needed && shrunk.kept.contains(&id));
                assert!(less.is_ok(), "{needed} of {history:?}");
            }
            before += history.operations().len();
            after += shrunk.kept.len();
        }

        println!("{name}: {before} operations to {after}");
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
            let whole = minimize(domain, &history, Minimizer::default());
            let mut is_minimal = false;
            for steps_max in [0, 1, 7, 20, 60, 200, 600, 20_000 + whole.steps * 64] {
                let part = minimize(domain, &history, Minimizer { steps_max, ..Minimizer::default() });
                assert!(check(&domain.spec(), &part.history).is_violation());
                assert!(steps_max > 0 || !part.is_minimal);
                not_minimal += usize::from(!part.is_minimal);
                is_minimal = part.is_minimal;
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
    let any = Minimizer { keep: Keep::Violation, ..Minimizer::default() }.minimize(&spec, &history, &found);
    assert_eq!(any.kept, [found.op], "without the writes, nobody has written what was read");
    assert!(shrunk.is_minimal && any.is_minimal);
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
    let none = Minimizer { steps_max: 0, ..Minimizer::default() }.minimize(&spec, &history, &found);
    assert_eq!((none.kept.len(), none.is_minimal, none.steps), (2, false, 0));
    let mut options = Options::default();
    options.exact = true;
    let shrunk = Minimizer { options, ..Minimizer::default() }.minimize(&spec, &history, &found);
    assert_eq!((shrunk.kept, shrunk.is_minimal), (none.kept, true));
}
