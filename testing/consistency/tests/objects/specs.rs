//! Property tests of the specifications: their hints about an operation must hold in every state.

use std::collections::BTreeMap;

use crate::common::{
    Domain, Rng, SMALL, Shape, StateOf,
    domains::{Kvs, Registers, for_every_domain},
    erased::{Erasable, Erased},
    linearizable_history,
    unique::ManyValues,
    with_changed_result,
};
use quorate_consistency::{
    Growth, Linearizer, Nondeterministic, Options, Spec,
    spec::{
        CasOp, CasRegister, CasRet, FifoQueue, Kv, KvOp, KvRet, QueueOp, QueueRet, Set, SetOp, SetRet, Stack,
        StackOp, StackRet,
    },
};
use quorate_sim::depth;

/// The exploration adds no more states to a key that has this many.
const STATES_PER_KEY: usize = 200;

/// The reachable states of each key.
type ReachableStates<D> = BTreeMap<<<D as Domain>::Spec as Nondeterministic>::Key, Vec<StateOf<D>>>;

/// Collects some of the reachable states by applying random operations to states that are already known.
fn reachable_states<D: Domain>(domain: &D, seed: u64) -> ReachableStates<D> {
    let spec = domain.spec();
    let mut rng = Rng(seed);
    let mut reachable: ReachableStates<D> = BTreeMap::new();
    for nth in 0..400 {
        let op = domain.op(&mut rng, nth);
        let states = reachable.entry(spec.key(&op)).or_insert_with_key(|key| vec![spec.init(key)]);
        let from = rng.below(states.len());
        let mut next = Vec::new();
        spec.step_all(&states[from], &op, None, &mut next);
        next.retain(|state| !states.contains(state));
        if states.len() < STATES_PER_KEY {
            states.append(&mut next);
        }
    }
    reachable
}

#[test]
fn read_only_operations_change_no_state() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let spec = domain.spec();
        let mut rng = Rng(1);
        let reachable = reachable_states(domain, 1);
        let mut claims = 0;
        let mut legal_steps = 0;

        for nth in 0..depth::scaled(300).max(30) {
            let op = domain.op(&mut rng, nth);
            let Some(states) = reachable.get(&spec.key(&op)) else { continue };
            let rets = domain.rets(&op, nth);
            for ret in rets.iter().map(Some).chain([None]) {
                if !spec.is_read_only(&op, ret) {
                    continue;
                }

                claims += 1;
                for state in states {
                    let mut next = Vec::new();
                    spec.step_all(state, &op, ret, &mut next);
                    assert!(next.iter().all(|next| next == state), "{name}: {op:?} {ret:?} in {state:?}");
                    legal_steps += next.len();
                }
            }
        }

        println!("{name}: {claims} claims, legal in {legal_steps} states");
        // A mutex has no read-only operations.
        assert!(!depth::is_full() || name == "mutex" || legal_steps > 100, "{name}: {claims} {legal_steps}");
    }
    for_every_domain!(check_domain);
}

#[test]
fn same_is_an_equivalence_of_operations_with_equal_effects() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let spec = domain.spec();
        let mut rng = Rng(2);
        let reachable = reachable_states(domain, 2);
        let ops: Vec<_> = (0..depth::scaled(40).max(12)).map(|nth| domain.op(&mut rng, nth)).collect();
        let mut pairs = 0;
        for one in &ops {
            assert!(spec.same(one, one), "{name}: {one:?}");
            for other in &ops {
                assert_eq!(spec.same(one, other), spec.same(other, one), "{name}: {one:?} {other:?}");
                if !spec.same(one, other) {
                    continue;
                }

                pairs += 1;
                assert!(spec.key(one) == spec.key(other), "{name}: {one:?} {other:?}");
                assert!(ops.iter().all(|third| spec.same(one, third) == spec.same(other, third)));

                for state in reachable.get(&spec.key(one)).into_iter().flatten() {
                    for ret in domain.rets(one, 0).iter().map(Some).chain([None]) {
                        let mut after_one = Vec::new();
                        let mut after_other = Vec::new();
                        spec.step_all(state, one, ret, &mut after_one);
                        spec.step_all(state, other, ret, &mut after_other);
                        assert!(after_one == after_other, "{name}: {one:?} {other:?} {ret:?} in {state:?}");
                    }
                }
            }
        }

        assert!(pairs >= ops.len(), "{name}");
    }
    for_every_domain!(check_domain);
}

#[test]
fn an_unknown_result_leads_to_the_states_of_all_possible_results() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let spec = domain.spec();
        let mut rng = Rng(3);
        let reachable = reachable_states(domain, 3);
        for nth in 0..depth::scaled(200).max(20) {
            let op = domain.op(&mut rng, nth);
            for state in reachable.get(&spec.key(&op)).into_iter().flatten() {
                let mut after_unknown_result = Vec::new();
                spec.step_all(state, &op, None, &mut after_unknown_result);

                let mut after_known_results = Vec::new();
                let answer = domain.answer(state, &op);
                for ret in domain.rets(&op, nth).iter().chain(&answer) {
                    spec.step_all(state, &op, Some(ret), &mut after_known_results);
                }
                let is_covered = after_known_results.iter().all(|next| after_unknown_result.contains(next));
                assert!(is_covered, "{name}: {op:?} in {state:?}");

                // A domain lists only a few results, so the converse cannot be checked if none of them is
                // legal. It is not required of an unordered queue.
                if after_known_results.is_empty() || name == "unordered queue" {
                    continue;
                }
                let is_covered = after_unknown_result.iter().all(|next| after_known_results.contains(next));
                assert!(is_covered, "{name}: {op:?} in {state:?}");
            }
        }
    }
    for_every_domain!(check_domain);
}

#[test]
fn specifications_are_deterministic_functions() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let one = reachable_states(domain, 4);
        let other = reachable_states(domain, 4);
        assert!(one == other, "{name} is not a function");
    }
    for_every_domain!(check_domain);
}

#[test]
fn specifications_accept_legal_steps_and_reject_illegal_ones() {
    let queue = FifoQueue::new();
    let two = [1, 2].into_iter().collect();
    let dequeued = |value| Some(QueueRet::Dequeued(value));
    assert_eq!(
        queue.step(&two, &QueueOp::Dequeue, dequeued(Some(1)).as_ref()),
        Some([2].into_iter().collect())
    );
    assert_eq!(queue.step(&two, &QueueOp::Dequeue, dequeued(Some(2)).as_ref()), None);
    assert_eq!(queue.step(&two, &QueueOp::Dequeue, dequeued(None).as_ref()), None);

    let stack = Stack::new();
    assert_eq!(stack.step(&vec![1, 2], &StackOp::Pop, Some(&StackRet::Popped(Some(2)))), Some(vec![1]));
    assert_eq!(stack.step(&vec![1, 2], &StackOp::Pop, Some(&StackRet::Popped(Some(1)))), None);

    let cas = CasRegister { initial: 0 };
    let swap = CasOp::Cas { from: 0, to: 1 };
    assert_eq!(cas.step(&0, &swap, Some(&CasRet::Swapped(true))), Some(1));
    assert_eq!(cas.step(&0, &swap, Some(&CasRet::Swapped(false))), None);
    assert_eq!(cas.step(&2, &swap, Some(&CasRet::Swapped(false))), Some(2));
    assert_eq!(cas.step(&2, &swap, None), Some(2));

    let kv = Kv::new(None);
    let append = KvOp::Append("k", "b".to_owned());
    assert_eq!(kv.step(&Some("a".to_owned()), &append, Some(&KvRet::Done)), Some(Some("ab".to_owned())));
    assert_eq!(kv.step(&None, &append, Some(&KvRet::Done)), Some(Some("b".to_owned())));
    assert_eq!(kv.step(&None, &KvOp::Get("k"), Some(&KvRet::Value(Some(String::new())))), None);

    let put_if_absent = KvOp::Cas { key: "k", from: None, to: "b".to_owned() };
    assert_eq!(kv.step(&None, &put_if_absent, Some(&KvRet::Swapped(true))), Some(Some("b".to_owned())));
    assert_eq!(kv.step(&None, &put_if_absent, Some(&KvRet::Swapped(false))), None);
    let present = Some("a".to_owned());
    assert_eq!(kv.step(&present, &put_if_absent, Some(&KvRet::Swapped(false))), Some(present.clone()));
    assert_eq!(kv.step(&present, &put_if_absent, None), Some(present));

    let set = Set::new();
    let one = [1].into();
    assert_eq!(set.step(&one, &SetOp::Add(1), Some(&SetRet::Changed(true))), None);
    assert_eq!(set.step(&one, &SetOp::Add(2), Some(&SetRet::Done)), Some([1, 2].into()));
}

/// Takes short random walks through the states of a key. A *reset* is an operation that changes the state in
/// another way than by adding to it (`Growth::Other`). If a result that reveals the state (`Growth::Shows`)
/// is legal, `may_show` must accept it in every state since the last reset, and `may_show_after` must accept
/// it after that reset.
#[test]
fn lookahead_hints_never_rule_out_a_legal_result() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let spec = domain.spec();
        let mut rng = Rng(4);
        let mut accepted_states = 0;
        let mut ruled_out = 0;
        for nth in 0..400 {
            let key = spec.key(&domain.op(&mut rng, nth));
            // The states since the last reset.
            let mut states = vec![spec.init(&key)];
            let mut last_reset = None;
            for _ in 0..8 {
                let op = domain.op(&mut rng, nth);
                if spec.key(&op) != key {
                    continue;
                }

                let last = &states[states.len() - 1];
                let rets: Vec<_> =
                    domain.answer(last, &op).into_iter().chain(domain.rets(&op, nth)).collect();
                let legal: Vec<_> = rets
                    .iter()
                    .filter_map(|ret| {
                        let mut next = Vec::new();
                        spec.step_all(last, &op, Some(ret), &mut next);
                        Some((ret, next.pop()?))
                    })
                    .collect();

                // The hints must accept each legal result.
                for (ret, _) in &legal {
                    if spec.growth(&op, Some(ret)) == Growth::Shows {
                        let may_show = |state| spec.may_show(state, &op, ret);
                        assert!(states.iter().all(may_show), "{name}: {op:?} {ret:?} after {states:?}");
                        accepted_states += states.len();

                        let may_show_after = |reset| spec.may_show_after(reset, &op, ret);
                        assert!(
                            last_reset.as_ref().is_none_or(may_show_after),
                            "{name}: {op:?} {ret:?} after {last_reset:?}"
                        );
                    }
                }

                // Count the rejections, to check below that the hints do not simply accept everything.
                for ret in rets.iter().filter(|ret| spec.growth(&op, Some(ret)) == Growth::Shows) {
                    ruled_out += states.iter().filter(|state| !spec.may_show(state, &op, ret)).count();
                }

                // The run continues with one of the legal results.
                if legal.is_empty() {
                    continue;
                }
                let (ret, next) = &legal[rng.below(legal.len())];
                // Sometimes the result is unknown.
                let ret = if rng.chance(20) { None } else { Some(*ret) };
                if spec.growth(&op, ret) == Growth::Other && next != last {
                    states.clear();
                    last_reset = Some(op.clone());
                }
                states.push(next.clone());
            }
        }

        println!("{name}: {accepted_states} states accepted, {ruled_out} ruled out");
        let looks_ahead = ["set", "growing set", "kv", "list", "log"].contains(&name);
        assert_eq!(
            looks_ahead,
            accepted_states > 100 && ruled_out > 100,
            "{name}: {accepted_states} {ruled_out}"
        );
    }
    for_every_domain!(check_domain);
}

#[test]
fn an_erased_domain_gets_the_same_verdicts_and_step_counts() {
    /// The history and the verdict are debug output, so that runs of different types can be compared.
    #[derive(Debug, PartialEq)]
    struct Run {
        history: String,
        verdict: String,
        steps: u64,
    }

    fn run_search<D: Domain>(domain: &D, seed: u64, options: Options) -> Run {
        let mut rng = Rng(seed);
        let history =
            linearizable_history(domain, &mut rng, Shape { operations: 15, pending_percent: 30, ..SMALL });
        let history = with_changed_result(domain, &mut rng, &history);
        let spec = domain.spec();
        let mut search = Linearizer::new(&spec, &history, options);
        let verdict = format!("{:?}", search.run(u64::MAX));
        Run { history: format!("{history:?}"), verdict, steps: search.steps() }
    }

    fn check_domain<D: Domain<Spec: Erasable>>(name: &str, domain: &D) {
        let mut without_search = 0;
        for seed in 0..depth::scaled(1_000) {
            for shortcuts in [false, true] {
                let mut options = Options::default();
                options.shortcuts = shortcuts;
                let typed = run_search(domain, seed, options);
                assert_eq!(typed, run_search(&Erased(domain), seed, options), "{name}");
                without_search += usize::from(typed.steps == 0);
            }
        }

        println!("{name}: {without_search} of 2000 are decided without a search");
    }

    // These have everything that a specification can provide: unseen calls, shortcuts, keys, and states that
    // only grow.
    check_domain("cas-register of many values", &ManyValues);
    check_domain("register", &Registers { unique: true });
    check_domain("kv", &Kvs);
}
