//! Limits, long histories, and the contents of counterexamples.

use std::collections::BTreeSet;

use crate::common::{
    Domain, HistoryOf, Rng, SMALL, Shape,
    domains::{Bags, CasRegisters, Kvs, Registers, Sets, for_every_domain},
    erased::{Erased, ErasedSpec, ErasedValue, erased},
    linearizable_history, rebuild, run_with_small_stack, with_changed_result,
};
use quorate_consistency::{
    Counterexample, Event, Flaw, History, HistoryBuilder, Linearizer, OpId, Operation, Options, Outcome,
    Reduction, Reductions, Unknown, Verdict, check,
    spec::{CasRegister, List, ListOp, ListRet, Register, RegisterOp, RegisterRet, Set, SetOp, SetRet},
};
use quorate_sim::depth;

fn without_shortcuts() -> Options {
    let mut options = Options::default();
    options.shortcuts = false;
    options
}

#[test]
fn the_verdict_does_not_depend_on_how_the_steps_are_divided() {
    let kvs = Erased(&Kvs);
    let spec = Erased(&Kvs).spec();
    for seed in 0..depth::scaled(500) {
        let mut rng = Rng(seed);
        let shape = Shape { operations: 40, processes: 6, ..SMALL };
        let history = linearizable_history(&kvs, &mut rng, shape);
        let history = with_changed_result(&kvs, &mut rng, &history);
        let mut uninterrupted = Linearizer::new(&spec, &history, Options::default());
        let verdict = uninterrupted.run(u64::MAX);
        for budget in [1, 7, 1_000] {
            let mut stepwise = Linearizer::new(&spec, &history, Options::default());
            let mut calls = 0;
            let last = loop {
                calls += 1;
                match stepwise.run(budget) {
                    Verdict::Unknown(why) => assert_eq!(why, Unknown::Steps),
                    last => break last,
                }
                assert!(stepwise.steps() <= calls * budget);
            };
            assert_eq!(last, verdict);
            assert_eq!(stepwise.steps(), uninterrupted.steps());
            assert_eq!(stepwise.run(1), verdict, "the verdict is final");
        }
    }
}

#[test]
fn too_few_steps_give_unknown_and_never_a_wrong_verdict() {
    let spec = CasRegisters.spec();
    for seed in 0..depth::scaled(300) {
        let mut rng = Rng(seed);
        let history = linearizable_history(&CasRegisters, &mut rng, SMALL);
        let history = with_changed_result(&CasRegisters, &mut rng, &history);
        let expected = check(&spec, &history);
        for steps in 0..30 {
            let verdict = Linearizer::new(&spec, &history, Options::default()).run(steps);
            assert!(
                verdict == expected || verdict == Verdict::Unknown(Unknown::Steps),
                "{verdict:?} {expected:?}"
            );
        }
    }
}

#[test]
fn a_full_memo_gives_unknown_and_never_a_wrong_verdict() {
    let spec = CasRegister { initial: 0 };
    let mut unknown = 0;
    for seed in 0..200 {
        let mut rng = Rng(seed);
        let shape = Shape { operations: 40, processes: 8, ..SMALL };
        let history = linearizable_history(&CasRegisters, &mut rng, shape);
        let history = with_changed_result(&CasRegisters, &mut rng, &history);
        let expected = check(&spec, &history);
        let mut options = Options::default();
        options.memo_entries_max = 4;
        match Linearizer::new(&spec, &history, options).run(u64::MAX) {
            Verdict::Unknown(why) => {
                assert_eq!(why, Unknown::Memo);
                unknown += 1;
            }
            verdict => assert_eq!(verdict, expected),
        }
    }

    assert!((20..200).contains(&unknown), "{unknown}");
}

#[test]
fn too_many_open_operations_give_unknown() {
    let mut builder = HistoryBuilder::new();
    for process in 0..=quorate_consistency::OPEN_MAX as u64 {
        builder.invoke(process, RegisterOp::Write(process)).unwrap();
    }
    let history = builder.finish();

    // No operation reads these values, so a shortcut or the reduction would omit the writes.
    let mut options = without_shortcuts();
    options.reductions = Reductions::ALL.without(Reduction::UnseenPending);
    let verdict = Linearizer::new(&Register { initial: 0 }, &history, options).run(u64::MAX);
    assert_eq!(verdict, Verdict::Unknown(Unknown::Open));
}

#[test]
fn hundreds_of_open_operations_are_searched() {
    // The search stores sets of open calls in different ways up to 64 calls, up to 256 calls, and beyond.
    for open in [60, 64, 65, 256, 257, 1_000] {
        let mut builder = HistoryBuilder::new();
        for process in 0..open {
            builder.invoke(process, RegisterOp::Write(process % 7 + 1)).unwrap();
        }
        builder.invoke(open, RegisterOp::Read).unwrap();
        builder.ok(open, RegisterRet::Value(3)).unwrap();
        for process in 0..open / 2 {
            builder.ok(process, RegisterRet::Written).unwrap();
        }
        let history = builder.finish();
        let spec = Register { initial: 0 };
        match Linearizer::new(&spec, &history, without_shortcuts()).run(u64::MAX) {
            Verdict::Ok(witness) => assert_eq!(witness.verify(&spec, &history), Ok(())),
            verdict => panic!("{open}: {verdict:?}"),
        }
    }
}

#[test]
fn a_hundred_thousand_operations_do_not_overflow_the_stack() {
    fn check_domain(domain: &Erased<'_>, seed: u64, shape: Shape) {
        let spec = domain.spec();
        let history = linearizable_history(domain, &mut Rng(seed), shape);
        let mut search = Linearizer::new(&spec, &history, without_shortcuts());
        match search.run(20_000_000) {
            Verdict::Ok(witness) => assert_eq!(witness.verify(&spec, &history), Ok(())),
            verdict => panic!("{:?}", verdict.is_linearizable()),
        }

        println!("{} operations, {} steps", history.operations().len(), search.steps());
    }

    let shape =
        Shape { processes: 10, operations: depth::scaled(100_000), pending_percent: 0, failed_percent: 1 };

    let run = move || {
        check_domain(&Erased(&CasRegisters), 1, shape);
        check_domain(&Erased(&Registers { unique: false }), 2, shape);
        check_domain(&Erased(&Kvs), 3, Shape { operations: depth::scaled(3_000), ..shape });
        check_domain(&Erased(&Bags), 4, shape);
    };
    run_with_small_stack(run);
}

/// Lists to which each value is appended only once.
struct UniqueAppends;

impl Domain for UniqueAppends {
    type Spec = List<u8, usize>;
    fn spec(&self) -> List<u8, usize> {
        List::new()
    }
    fn op(&self, rng: &mut Rng, nth: usize) -> ListOp<u8, usize> {
        let key = rng.below(8) as u8;
        if rng.chance(30) { ListOp::Read(key) } else { ListOp::Append(key, nth) }
    }

    fn rets(&self, op: &ListOp<u8, usize>, _: usize) -> Vec<ListRet<usize>> {
        match op {
            ListOp::Append(..) => vec![ListRet::Appended],
            ListOp::Read(_) => vec![ListRet::Elements(vec![usize::MAX])],
        }
    }

    fn answer(&self, state: &Vec<usize>, op: &ListOp<u8, usize>) -> Option<ListRet<usize>> {
        matches!(op, ListOp::Read(_)).then(|| ListRet::Elements(state.clone()))
    }
}

#[test]
fn lookahead_decides_many_concurrent_appends_within_the_budget() {
    let operations = if depth::is_full() { 2_000 } else { 200 };
    let shape = Shape { processes: 50, operations, pending_percent: 0, failed_percent: 0 };
    let domain = Erased(&UniqueAppends);
    for seed in 0..depth::scaled(10) {
        let mut rng = Rng(seed);
        let history = linearizable_history(&domain, &mut rng, shape);
        // Repeat until the change hits a read, which then returns a value that was never appended.
        let violating = loop {
            let violating = with_changed_result(&domain, &mut rng, &history);
            let mut pairs = history.operations().iter().zip(violating.operations());
            let ret = |operation: &Operation<ErasedValue, ErasedValue>| {
                operation.ret().map(ErasedValue::typed::<ListRet<usize>>).cloned()
            };
            if pairs.any(|(one, other)| ret(one) != ret(other)) {
                break violating;
            }
        };

        let spec = domain.spec();
        let mut steps = Vec::new();
        for (history, is_linearizable) in [(&history, true), (&violating, false)] {
            let mut search = Linearizer::new(&spec, history, Options::default());
            assert_eq!(search.run(1_000_000).is_linearizable(), Some(is_linearizable), "seed {seed}");
            steps.push(search.steps());
        }

        println!("seed {seed}: {steps:?} steps without and with the violation");
    }
}

#[test]
fn a_register_with_unique_writes_is_decided_without_a_search() {
    let mut builder = HistoryBuilder::new();
    for nth in 0..depth::scaled(100_000_u64) {
        let writer = nth % 5;
        let reader = 10 + nth % 3;
        builder.invoke(writer, RegisterOp::Write(nth + 1)).unwrap();
        builder.invoke(reader, RegisterOp::Read).unwrap();
        builder.ok(writer, RegisterRet::Written).unwrap();
        // The reads alternate between the concurrent write and the one before it.
        let seen = if nth % 2 == 0 { nth + 1 } else { nth };
        builder.ok(reader, RegisterRet::Value(seen)).unwrap();
    }

    let good = builder.clone().finish();
    let spec = Register { initial: 0 };
    let mut linearizer = Linearizer::new(&spec, &good, Options::default());
    assert!(matches!(linearizer.run(1_000), Verdict::Ok(witness) if witness.verify(&spec, &good).is_ok()));

    let stale = builder.invoke(20, RegisterOp::Read).unwrap();
    builder.ok(20, RegisterRet::Value(77)).unwrap();
    let violating = builder.finish();
    match Linearizer::new(&spec, &violating, Options::default()).run(1_000) {
        Verdict::Violation(found) => assert_eq!(found.op, stale),
        verdict => panic!("{verdict:?}"),
    }
}

#[test]
fn shortcuts_and_the_search_agree() {
    fn check_domain(name: &str, domain: &Erased<'_>) {
        let spec = domain.spec();
        let mut violations = 0;
        for seed in 0..depth::scaled(20_000) {
            let mut rng = Rng(seed);
            let shape = Shape { operations: 3 + rng.below(20), processes: 1 + rng.below(6), ..SMALL };
            let mut history = linearizable_history(domain, &mut rng, shape);
            for _ in 0..rng.below(3) {
                history = with_changed_result(domain, &mut rng, &history);
            }
            let mut shortcut = Linearizer::new(&spec, &history, Options::default());
            let search = Linearizer::new(&spec, &history, without_shortcuts()).run(u64::MAX);
            match (shortcut.run(1), search) {
                (Verdict::Ok(witness), Verdict::Ok(_)) => assert_eq!(witness.verify(&spec, &history), Ok(())),
                (Verdict::Violation(shortcut), Verdict::Violation(search)) => {
                    assert_eq!(shortcut.op, search.op, "{history:?}");
                    violations += 1;
                }
                (shortcut, search) => panic!("{shortcut:?} {search:?} {history:?}"),
            }
            assert_eq!(shortcut.steps(), 0, "the shortcut has decided");
        }

        println!("{name}: {violations} of 20000 are violations");
        assert!(!depth::is_full() || (2_000..18_000).contains(&violations), "{name}: {violations}");
    }
    check_domain("register", &Erased(&Registers { unique: true }));
    check_domain("set", &Erased(&Sets { growing: true }));
}

#[test]
fn a_large_growing_set_is_decided_without_a_search() {
    let mut builder = HistoryBuilder::new();
    for value in 0..20_000_u32 {
        builder.invoke(u64::from(value % 7), SetOp::Add(value)).unwrap();
        builder.ok(u64::from(value % 7), SetRet::Done).unwrap();
    }

    let lost = builder.invoke(9, SetOp::Read).unwrap();
    let spec = ErasedSpec::new(Set::<u32>::new());
    let all = (0..20_000_u32).collect::<BTreeSet<_>>();
    let mut one_less = all.clone();
    one_less.remove(&11);
    for (seen, expected) in [(all, None), (one_less, Some(lost))] {
        let mut builder = builder.clone();
        builder.ok(9, SetRet::Elements(seen)).unwrap();
        let history = erased(&builder.finish());
        match Linearizer::new(&spec, &history, Options::default()).run(10) {
            Verdict::Ok(_) => assert_eq!(expected, None),
            Verdict::Violation(found) => assert_eq!(Some(found.op), expected),
            Verdict::Unknown(why) => panic!("{why:?}"),
        }
    }
}

/// The first events of a history.
fn prefix<D: Domain>(history: &HistoryOf<D>, event_count: usize) -> HistoryOf<D> {
    let mut builder = HistoryBuilder::new();
    for event in &history.events()[..event_count] {
        match event {
            Event::Call(id) => {
                builder.invoke(id.index() as u64, history.get(*id).unwrap().op.clone()).unwrap()
            }
            Event::Return(id) => {
                builder.ok(id.index() as u64, history.get(*id).unwrap().ret().unwrap().clone()).unwrap()
            }
        };
    }
    builder.finish()
}

/// The first events of a history, followed by the returns of the operations that are open after them.
fn prefix_with_later_results<D: Domain>(history: &HistoryOf<D>, event_count: usize) -> HistoryOf<D> {
    let called = |id: OpId| history.get(id).unwrap().called() < event_count;
    let mut builder = HistoryBuilder::new();
    for (time, event) in history.events().iter().enumerate() {
        match event {
            Event::Call(id) if time < event_count => {
                builder.invoke(id.index() as u64, history.get(*id).unwrap().op.clone()).unwrap();
            }
            Event::Return(id) if called(*id) => {
                builder.ok(id.index() as u64, history.get(*id).unwrap().ret().unwrap().clone()).unwrap();
            }
            Event::Call(_) | Event::Return(_) => {}
        }
    }
    builder.finish()
}

#[test]
fn prefixes_of_linearizable_histories_are_linearizable() {
    fn check_domain<D: Domain>(_: &str, domain: &D) {
        let spec = domain.spec();
        for seed in 0..depth::scaled(150) {
            let mut rng = Rng(seed);
            let shape = Shape { operations: 12, processes: 4, failed_percent: 0, ..SMALL };
            let history = linearizable_history(domain, &mut rng, shape);
            let history = with_changed_result(domain, &mut rng, &history);
            let verdicts: Vec<_> = (0..=history.events().len())
                .map(|event_count| check(&spec, &prefix::<D>(&history, event_count)).is_ok())
                .collect();
            let mut from_first_violation = verdicts.iter().skip_while(|is_ok| **is_ok);
            assert!(from_first_violation.all(|is_ok| !is_ok), "{history:?}");
        }
    }
    for_every_domain!(check_domain);
}

#[test]
fn the_culprit_is_the_first_return_that_cannot_be_linearized() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let spec = domain.spec();
        let mut violations = 0;
        for seed in 0..depth::scaled(500) {
            let mut rng = Rng(seed);
            let shape = Shape { operations: 15, processes: 4, failed_percent: 0, ..SMALL };
            let history = linearizable_history(domain, &mut rng, shape);
            let history = with_changed_result(domain, &mut rng, &history);
            if let Verdict::Violation(found) = check(&spec, &history) {
                let time = history.get(found.op).unwrap().returned().unwrap();
                assert!(check(&spec, &prefix::<D>(&history, time)).is_ok(), "{history:?}");
                assert!(
                    check(&spec, &prefix_with_later_results::<D>(&history, time)).is_violation(),
                    "{history:?}"
                );
                violations += 1;
            }
        }

        // The operations of a mutex have only one possible result, so changing results gives no violation.
        assert!(!depth::is_full() || violations > 10 || name == "mutex", "{name}: {violations}");
    }
    for_every_domain!(check_domain);
}

#[test]
fn a_counterexample_lists_the_culprit_the_states_and_the_open_calls() {
    let mut builder = HistoryBuilder::new();
    builder.invoke(1, RegisterOp::Write(1)).unwrap();
    builder.ok(1, RegisterRet::Written).unwrap();
    let open = builder.invoke(2, RegisterOp::Write(2)).unwrap();
    let stuck = builder.invoke(3, RegisterOp::Read).unwrap();
    builder.ok(3, RegisterRet::Value(0)).unwrap();
    builder.ok(2, RegisterRet::Written).unwrap();
    let history = builder.finish();

    let Verdict::Violation(Counterexample { op, configurations, .. }) =
        Linearizer::new(&Register { initial: 0_u8 }, &history, without_shortcuts()).run(u64::MAX)
    else {
        panic!("that is a violation");
    };
    assert_eq!(op, stuck);
    let seen: Vec<_> = configurations
        .iter()
        .map(|configuration| (configuration.state, configuration.waiting.clone()))
        .collect();
    assert_eq!(seen, [(1, vec![open, stuck]), (2, vec![stuck])]);
}

#[test]
fn a_hard_key_does_not_hide_a_violation_on_another_key() {
    use quorate_consistency::spec::{Kv, KvOp, KvRet};
    let mut builder = HistoryBuilder::new();
    // Appends in all orders, and a read that none of them explains. This takes a long search.
    for process in 0..18 {
        builder.invoke(process, KvOp::Append("hard", format!("{process},"))).unwrap();
    }
    for process in 0..18 {
        builder.ok(process, KvRet::Done).unwrap();
    }
    builder.invoke(50, KvOp::Get("hard")).unwrap();
    builder.ok(50, KvRet::Value(Some("nonsense".to_owned()))).unwrap();

    let violating = builder.invoke(51, KvOp::Get("wrong")).unwrap();
    builder.ok(51, KvRet::Value(Some("nonsense".to_owned()))).unwrap();

    let spec = ErasedSpec::new(Kv::<&str>::new(None));
    let history = erased(&builder.finish());
    match Linearizer::new(&spec, &history, Options::default()).run(10_000) {
        Verdict::Violation(found) => {
            assert_eq!((format!("{:?}", found.key), found.op), ("\"wrong\"".to_owned(), violating));
        }
        verdict => panic!("{verdict:?}"),
    }
}

#[test]
fn a_pending_write_is_optional_until_a_read_observes_it() {
    type Builder = HistoryBuilder<RegisterOp<u8>, RegisterRet<u8>>;
    fn read(builder: &mut Builder, process: u64, value: u8) {
        builder.invoke(process, RegisterOp::Read).unwrap();
        builder.ok(process, RegisterRet::Value(value)).unwrap();
    }

    let verdict_of = |history: &History<_, _>| {
        let spec = Register { initial: 0 };
        let zones = check(&spec, history);
        let search = Linearizer::new(&spec, history, without_shortcuts()).run(u64::MAX);
        assert_eq!(zones.is_ok(), search.is_ok());
        zones.is_ok()
    };

    let mut builder = Builder::new();
    builder.invoke(1, RegisterOp::Write(1)).unwrap();
    builder.invoke(2, RegisterOp::Read).unwrap();
    builder.info(1).unwrap();
    builder.info(2).unwrap();
    read(&mut builder, 3, 0);
    assert!(verdict_of(&builder.clone().finish()), "the write may never take effect");
    read(&mut builder, 3, 1);
    assert!(verdict_of(&builder.clone().finish()), "the write may take effect late");
    read(&mut builder, 3, 0);
    assert!(!verdict_of(&builder.finish()), "an observed write cannot be undone");
}

#[test]
fn a_witness_with_a_flaw_is_rejected() {
    let spec = Register { initial: 0_u8 };
    let mut builder = HistoryBuilder::new();
    builder.invoke(1, RegisterOp::Write(1)).unwrap();
    builder.ok(1, RegisterRet::Written).unwrap();
    let read = builder.invoke(1, RegisterOp::Read).unwrap();
    builder.ok(1, RegisterRet::Value(1)).unwrap();
    let history = builder.finish();
    let Verdict::Ok(witness) = check(&spec, &history) else { panic!("it is linearizable") };
    assert_eq!(witness.verify(&spec, &history), Ok(()));

    let stale = rebuild(&history, |index, outcome| {
        if index == 1 { Outcome::Returned(RegisterRet::Value(0)) } else { outcome.clone() }
    });
    assert_eq!(witness.verify(&spec, &stale), Err(Flaw::Illegal { op: read }));

    let mut with_extra_read = HistoryBuilder::new();
    with_extra_read.invoke(1, RegisterOp::Write(1)).unwrap();
    with_extra_read.invoke(2, RegisterOp::Read).unwrap();
    let third = with_extra_read.invoke(3, RegisterOp::Read).unwrap();
    for (process, ret) in [(1, RegisterRet::Written), (2, RegisterRet::Value(1)), (3, RegisterRet::Value(1))]
    {
        with_extra_read.ok(process, ret).unwrap();
    }
    assert_eq!(witness.verify(&spec, &with_extra_read.finish()), Err(Flaw::Missing { op: third }));

    let mut with_failed_write = HistoryBuilder::new();
    with_failed_write.invoke(1, RegisterOp::Write(1)).unwrap();
    with_failed_write.invoke(2, RegisterOp::Read).unwrap();
    with_failed_write.ok(2, RegisterRet::Value(1)).unwrap();
    with_failed_write.fail(1).unwrap();
    assert!(matches!(witness.verify(&spec, &with_failed_write.finish()), Err(Flaw::Superfluous { .. })));
}

#[test]
fn equal_histories_give_equal_witnesses() {
    for seed in 0..100 {
        let history = linearizable_history(&CasRegisters, &mut Rng(seed), Shape { operations: 30, ..SMALL });
        let spec = CasRegisters.spec();
        assert_eq!(check(&spec, &history), check(&spec, &history.clone()));
    }
}
