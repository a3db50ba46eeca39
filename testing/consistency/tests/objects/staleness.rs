//! The staleness of reads, compared with oracles that try every order; and the difference between the two
//! bounds.

use crate::common::{
    Rng,
    erased::{ErasedSpec, erased},
    stale::{random_stale_history, smallest_delta, smallest_k, timed_ops},
};
use quorate_consistency::{
    HistoryBuilder, Staleness, Unsuitable, check, measure_staleness,
    spec::{Access, RegisterRet, Registers},
};
use quorate_sim::depth;

#[test]
fn staleness_matches_the_brute_force_oracle() {
    let spec = Registers::new(0);
    let erased_spec = ErasedSpec::new(spec.clone());
    let mut unbounded = 0;
    let mut count_by_k = [0; 8];
    for seed in 0..depth::scaled(20_000) {
        let mut rng = Rng(seed);
        let operations = 3 + rng.below(7);
        let keys = 1 + rng.below(2);
        let history = random_stale_history(&mut rng, operations, keys);
        let found = measure_staleness(&spec, &history, u64::MAX).unwrap();
        let ops_by_key: Vec<_> = (0..keys as u8).map(|key| timed_ops(&history, key)).collect();
        // The k of a history is the largest k of its keys, if each key has one.
        let k_by_key: Option<Vec<_>> = ops_by_key.iter().map(|ops| smallest_k(ops)).collect();
        let k = k_by_key.and_then(|k_by_key| k_by_key.into_iter().max());

        match found {
            Staleness::Unbounded { read } => {
                assert_eq!(k, None, "{history:?}");
                assert!(matches!(history.get(read).unwrap().op, Access::Read(_)));
                unbounded += 1;
            }
            Staleness::Bounded { at_least, at_most, events } => {
                assert_eq!((Some(at_least), Some(at_most)), (k, k), "{history:?}");
                let expected = ops_by_key.iter().map(|timed_ops| smallest_delta(timed_ops).unwrap()).max();
                assert_eq!(Some(events as usize), expected, "{history:?}");
                count_by_k[at_least] += 1;
            }
        }

        let is_linearizable = found == Staleness::Bounded { at_least: 1, at_most: 1, events: 0 };
        assert_eq!(check(&erased_spec, &erased(&history)).is_ok(), is_linearizable, "{history:?}");
    }

    println!("{unbounded} have no k; by k: {:?}", &count_by_k[1..]);
    if depth::is_full() {
        assert!(unbounded > 50, "{unbounded}");
        for (k, count_min) in [(1, 1_000), (2, 1_000), (3, 500), (4, 10)] {
            assert!(count_by_k[k] > count_min, "{count_by_k:?}");
        }
    }
}

/// Three processes write the values 1 to `writes` in turn, and each write returns after two more were
/// invoked. Another process reads the value that is `lag` writes behind the latest invocation.
fn lagging_history(
    writes: usize,
    lag: usize,
) -> quorate_consistency::History<Access<u8, usize>, RegisterRet<usize>> {
    let mut builder = HistoryBuilder::new();
    for nth in 1..=writes {
        builder.invoke(nth as u64 % 3, Access::Write(0, nth)).unwrap();
        if nth > 2 {
            builder.ok((nth as u64 - 2) % 3, RegisterRet::Written).unwrap();
        }
        if nth > lag + 3 {
            builder.invoke(9, Access::Read(0)).unwrap();
            builder.ok(9, RegisterRet::Value(nth - lag)).unwrap();
        }
    }
    builder.finish()
}

#[test]
fn staleness_is_exact_with_enough_steps_and_bounded_with_few() {
    let spec = Registers::new(0);
    for (lag, exact) in [(1, 1), (2, 1), (3, 2), (4, 3), (6, 5)] {
        let history = lagging_history(depth::scaled(20_000), lag);
        let found = measure_staleness(&spec, &history, 10_000_000).unwrap();
        println!("{lag} behind: {found}");
        assert_eq!(found.exact(), Some(exact), "{lag}");
        let Staleness::Bounded { at_least, at_most, .. } = measure_staleness(&spec, &history, 100).unwrap()
        else {
            panic!("every value that is read was written");
        };
        assert!(at_least <= exact && exact <= at_most, "{lag}: {at_least} {at_most}");
    }
}

#[test]
fn staleness_is_displayed_as_a_sentence() {
    let describe = |history| measure_staleness(&Registers::new(0), &history, 1_000_000).unwrap().to_string();
    assert_eq!(describe(lagging_history(10, 1)), "no read is stale");
    let words = "reads see one of the last 3 values that were written, and are late by up to 5 events";
    assert_eq!(describe(lagging_history(10, 4)), words);
    let mut builder = HistoryBuilder::new();
    builder.invoke(1, Access::Read(0)).unwrap();
    builder.ok(1, RegisterRet::Value(7)).unwrap();
    assert_eq!(describe(builder.finish()), "#0 reads a value that had not been written");
}

#[test]
fn measure_staleness_rejects_writes_that_are_not_unique() {
    let mut builder = HistoryBuilder::new();
    let first = builder.invoke(1, Access::Write(0, 1)).unwrap();
    let second = builder.invoke(2, Access::Write(0, 1)).unwrap();
    let found = measure_staleness(&Registers::new(0), &builder.clone().finish(), 10);
    assert_eq!(found, Err(Unsuitable::SameValue { first, second }));
    let found = measure_staleness(&Registers::new(1), &builder.finish(), 10);
    assert_eq!(found, Err(Unsuitable::InitialValue { op: first }));
}
