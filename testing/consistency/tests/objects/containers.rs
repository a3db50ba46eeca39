//! Queues and stacks to which each value is added once: compares the shortcuts with the search.

use crate::common::{
    Domain, Endpoint, Rng, Shape,
    erased::{Erasable, Erased, ErasedSpec, ErasedValue, erased},
    interleavings, linearizable_history, rebuild, run_with_small_stack,
    unique::{UniqueQueues, UniqueStacks, UniqueUnorderedQueues},
    with_changed_result,
};
use quorate_consistency::{
    History, HistoryBuilder, Linearizer, Nondeterministic, Options, Verdict,
    spec::{FifoQueue, QueueOp, QueueRet, Stack, StackOp, StackRet, UnorderedQueue},
};
use quorate_sim::depth;

fn without_shortcuts() -> Options {
    let mut options = Options::default();
    options.shortcuts = false;
    options
}

const LONG_HISTORY_OPERATIONS: u64 = 30_000;

/// How many histories the shortcuts decided, and how many were violations.
#[derive(Debug, Default)]
struct Coverage {
    without_search: usize,
    violations: usize,
}

/// Compares verdicts, witnesses and unexplained operations.
fn assert_agrees_with_search(
    spec: &ErasedSpec,
    history: &History<ErasedValue, ErasedValue>,
    coverage: &mut Coverage,
) {
    let mut shortcut = Linearizer::new(spec, history, Options::default());
    let search = Linearizer::new(spec, history, without_shortcuts()).run(u64::MAX);
    match (shortcut.run(u64::MAX), search) {
        (Verdict::Ok(witness), Verdict::Ok(_)) => {
            assert_eq!(witness.verify(spec, history), Ok(()), "{history:?} {witness:?}");
        }
        (Verdict::Violation(one), Verdict::Violation(other)) => {
            assert_eq!(one.op, other.op, "{history:?}");
            coverage.violations += 1;
        }
        (shortcut, search) => panic!("{shortcut:?} {search:?} {history:?}"),
    }
    coverage.without_search += usize::from(shortcut.steps() == 0);
}

/// Exchanges the results of two takes, which are dequeues or pops. `is_take` recognizes them by their result.
fn with_swapped_results(
    rng: &mut Rng,
    history: &History<ErasedValue, ErasedValue>,
    is_take: &dyn Fn(&ErasedValue) -> bool,
) -> History<ErasedValue, ErasedValue> {
    let takes: Vec<_> =
        history.operations().iter().enumerate().filter(|(_, op)| op.ret().is_some_and(is_take)).collect();
    if takes.is_empty() {
        return rebuild(history, |_, outcome| outcome.clone());
    }

    let (first_index, first) = *rng.pick(&takes);
    let (second_index, second) = *rng.pick(&takes);
    rebuild(history, |index, outcome| match index {
        _ if index == first_index => second.outcome.clone(),
        _ if index == second_index => first.outcome.clone(),
        _ => outcome.clone(),
    })
}

fn compare_with_search(name: &str, domain: &Erased<'_>, is_take: &dyn Fn(&ErasedValue) -> bool) {
    const HISTORIES: u64 = 50_000;
    let spec = domain.spec();
    let mut coverage = Coverage::default();
    for seed in 0..depth::scaled(HISTORIES) {
        let mut rng = Rng(seed);
        let shape = Shape {
            operations: 3 + rng.below(10),
            processes: 1 + rng.below(5),
            pending_percent: if rng.chance(50) { 0 } else { 10 },
            failed_percent: 3,
        };

        let mut history = linearizable_history(domain, &mut rng, shape);
        for _ in 0..rng.below(3) {
            history = if rng.chance(30) {
                with_changed_result(domain, &mut rng, &history)
            } else {
                with_swapped_results(&mut rng, &history, is_take)
            };
        }

        assert_agrees_with_search(&spec, &history, &mut coverage);
    }

    println!("{name}: {coverage:?}");
    if depth::is_full() {
        assert!(coverage.without_search > 45_000, "{name}: {coverage:?}");
        assert!((5_000..45_000).contains(&coverage.violations), "{name}: {coverage:?}");
    }
}

#[test]
fn the_queue_shortcut_agrees_with_the_search() {
    compare_with_search("queue", &Erased(&UniqueQueues), &|ret| {
        *ret.typed::<QueueRet<u8>>() != QueueRet::Enqueued
    });
}

#[test]
fn the_unordered_queue_shortcut_agrees_with_the_search() {
    let is_take = |ret: &ErasedValue| *ret.typed::<QueueRet<u8>>() != QueueRet::Enqueued;
    compare_with_search("unordered queue", &Erased(&UniqueUnorderedQueues), &is_take);
}

#[test]
fn the_stack_shortcut_agrees_with_the_search() {
    compare_with_search("stack", &Erased(&UniqueStacks), &|ret| {
        *ret.typed::<StackRet<u8>>() != StackRet::Pushed
    });
}

/// The kind of an operation. A put adds its own index as the value, and a take returns such a value or none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OpKind {
    Put,
    TakeNothing,
    Take(u8),
}

/// Every combination of kinds for this many operations. No operation takes a value that none adds.
fn kind_combinations(operations: usize) -> Vec<Vec<OpKind>> {
    let mut all = Vec::new();
    // Each digit of `number` selects a kind: a put, a take of nothing, or a take of one of the indexes.
    let digits = operations + 2;
    for number in 0..digits.pow(operations as u32) {
        let digit = |index: usize| number / digits.pow(index as u32) % digits;
        let kind_of = |index: usize| match digit(index) {
            0 => OpKind::Put,
            1 => OpKind::TakeNothing,
            taken => OpKind::Take(taken as u8 - 2),
        };

        let choice: Vec<_> = (0..operations).map(kind_of).collect();
        let is_possible = |kind: &OpKind| match kind {
            OpKind::Take(taken) => choice[usize::from(*taken)] == OpKind::Put,
            OpKind::Put | OpKind::TakeNothing => true,
        };
        if choice.iter().all(is_possible) {
            all.push(choice);
        }
    }
    all
}

/// `put` and `take` give the operation and the result that add or remove a value.
fn compare_on_small_histories<S: Erasable>(
    name: &str,
    spec: S,
    put: impl Fn(u8) -> (S::Op, S::Ret),
    take: impl Fn(Option<u8>) -> (S::Op, S::Ret),
) {
    let erase = |(op, ret): (S::Op, S::Ret)| (ErasedValue::new(op), ErasedValue::new(ret));
    compare_on_erased_small_histories(name, &ErasedSpec::new(spec), &|value| erase(put(value)), &|taken| {
        erase(take(taken))
    });
}

fn compare_on_erased_small_histories(
    name: &str,
    spec: &ErasedSpec,
    put: &dyn Fn(u8) -> (ErasedValue, ErasedValue),
    take: &dyn Fn(Option<u8>) -> (ErasedValue, ErasedValue),
) {
    let mut coverage = Coverage::default();
    let mut count = 0;
    let operations_max = if depth::is_full() { 4 } else { 3 };
    for operations in 1..=operations_max {
        let kind_combinations = kind_combinations(operations);
        for shape in interleavings(operations, operations) {
            for choice in &kind_combinations {
                let op_and_result = |index: usize| match choice[index] {
                    OpKind::Put => put(index as u8),
                    OpKind::TakeNothing => take(None),
                    OpKind::Take(taken) => take(Some(taken)),
                };
                let mut builder = HistoryBuilder::new();
                for endpoint in &shape {
                    let (Endpoint::Call(index) | Endpoint::Return(index)) = *endpoint;
                    let (op, ret) = op_and_result(index);
                    match endpoint {
                        Endpoint::Call(_) => builder.invoke(index as u64, op).unwrap(),
                        Endpoint::Return(_) => builder.ok(index as u64, ret).unwrap(),
                    };
                }
                assert_agrees_with_search(spec, &builder.finish(), &mut coverage);
                count += 1;
            }
        }
    }

    println!("{name}: {coverage:?} of {count}");
    assert!(coverage.without_search * 2 > count, "{name}: {coverage:?}");
    assert!(!depth::is_full() || count > 10_000, "{name}: {count}");
}

#[test]
fn the_shortcuts_agree_with_the_search_on_all_small_histories() {
    let put = |value| (QueueOp::Enqueue(value), QueueRet::Enqueued);
    let take = |taken| (QueueOp::Dequeue, QueueRet::Dequeued(taken));
    compare_on_small_histories("queue", FifoQueue::new(), put, take);
    compare_on_small_histories("unordered queue", UnorderedQueue::new(), put, take);
    let put = |value| (StackOp::Push(value), StackRet::Pushed);
    compare_on_small_histories("stack", Stack::new(), put, |taken| (StackOp::Pop, StackRet::Popped(taken)));
}

/// A long history in which each operation takes effect at its return. `take` gives the legal operation and
/// result for a state. If `wrong` is given, that operation and result come last.
fn long_history<S: Nondeterministic<Key = ()>>(
    spec: &S,
    put: impl Fn(u32) -> (S::Op, S::Ret),
    take: impl Fn(&S::State) -> (S::Op, S::Ret),
    wrong: Option<(S::Op, S::Ret)>,
) -> History<S::Op, S::Ret> {
    const CONCURRENCY: u64 = 20;

    let mut builder = HistoryBuilder::new();
    let mut rng = Rng(7);
    let mut state = spec.init(&());
    let mut next = Vec::new();
    let mut open = Vec::new();
    let operations = depth::scaled(LONG_HISTORY_OPERATIONS);
    for nth in 0..operations + CONCURRENCY {
        if nth < operations {
            let is_put = rng.chance(50);
            let (op, _) = if is_put { put(nth as u32) } else { take(&state) };
            builder.invoke(nth, op).unwrap();
            open.push((nth, is_put));
        }
        if nth >= CONCURRENCY {
            let (process, is_put) = open.swap_remove(rng.below(open.len()));
            let (op, ret) = if is_put { put(process as u32) } else { take(&state) };
            next.clear();
            spec.step_all(&state, &op, Some(&ret), &mut next);
            state = next.pop().unwrap();
            builder.ok(process, ret).unwrap();
        }
    }
    if let Some((op, ret)) = wrong {
        let unused_process = operations;
        builder.invoke(unused_process, op).unwrap();
        builder.ok(unused_process, ret).unwrap();
    }
    builder.finish()
}

#[test]
fn long_queue_and_stack_histories_are_decided_without_a_search() {
    fn check_domain<S: Erasable + Nondeterministic<Op: Clone, Ret: Clone, Key = ()> + Clone>(
        name: &str,
        spec: &S,
        put: impl Fn(u32) -> (S::Op, S::Ret),
        take: impl Fn(&S::State) -> (S::Op, S::Ret),
        wrong: (S::Op, S::Ret),
    ) {
        for wrong in [None, Some(wrong)] {
            let is_wrong = wrong.is_some();
            let history = erased(&long_history(spec, &put, &take, wrong));
            let spec = &ErasedSpec::new(spec.clone());
            let mut linearizer = Linearizer::new(spec, &history, Options::default());
            match linearizer.run(1) {
                Verdict::Ok(witness) => {
                    assert!(!is_wrong && witness.verify(spec, &history).is_ok(), "{name}");
                }
                Verdict::Violation(found) => {
                    assert!(is_wrong, "{name}");
                    assert_eq!(found.op.index() as u64, depth::scaled(LONG_HISTORY_OPERATIONS), "{name}");
                }
                Verdict::Unknown(why) => panic!("{name}: {why:?}"),
            }
            assert_eq!(linearizer.steps(), 0, "{name} is decided without a search");
        }
    }

    const NEVER_ADDED: u32 = 1 << 30;
    let run = || {
        let put = |value| (QueueOp::Enqueue(value), QueueRet::Enqueued);
        let wrong = (QueueOp::Dequeue, QueueRet::Dequeued(Some(NEVER_ADDED)));
        let first = |state: &std::collections::VecDeque<u32>| {
            (QueueOp::Dequeue, QueueRet::Dequeued(state.front().copied()))
        };
        check_domain("queue", &FifoQueue::new(), put, first, wrong);

        let push = |value| (StackOp::Push(value), StackRet::Pushed);
        let wrong = (StackOp::Pop, StackRet::Popped(Some(NEVER_ADDED)));
        let top = |state: &Vec<u32>| (StackOp::Pop, StackRet::Popped(state.last().copied()));
        check_domain("stack", &Stack::new(), push, top, wrong);
    };
    run_with_small_stack(run);
}
