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
    let mut count_by_k = [0; 8];
    for seed in 0..depth::scaled(20_000) {
        let mut rng = Rng(seed);
        let operations = 3 + rng.below(7);
        let keys = 1 + rng.below(2);
        let history = random_stale_history(&mut rng, operations, keys);
        let found = measure_staleness(&spec, &history, u64::MAX).unwrap();
        let each: Vec<_> = (0..keys as u8).map(|key| timed_ops(&history, key)).collect();
        let k = each
            .iter()
            .map(|timed_ops| smallest_k(timed_ops, 0, &mut vec![0]))
            .try_fold(1, |max, k| Some(k?.max(max)));
        match found {
            Staleness::Unbounded { read } => {
                assert_eq!(k, None, "{history:?}");
                assert!(matches!(history.get(read).unwrap().op, Access::Read(_)));
                count_by_k[0] += 1;
            }
            Staleness::Bounded { at_least, at_most, events } => {
                assert_eq!((Some(at_least), Some(at_most)), (k, k), "{history:?}");
                let expected = each.iter().map(|timed_ops| smallest_delta(timed_ops).unwrap()).max();
                assert_eq!(Some(events as usize), expected, "{history:?}");
                count_by_k[at_least] += 1;
            }
        }

        let is_linearizable = found == Staleness::Bounded { at_least: 1, at_most: 1, events: 0 };
        assert_eq!(check(&erased_spec, &erased(&history)).is_ok(), is_linearizable, "{history:?}");
    }

    println!("{} have no k; by k: {:?}", count_by_k[0], &count_by_k[1..]);
    assert!(
        !depth::is_full()
            || count_by_k[0] > 50
                && count_by_k[1] > 1_000
                && count_by_k[2] > 1_000
                && count_by_k[3] > 500
                && count_by_k[4] > 10,
        "{count_by_k:?}"
    );
}

/// Reads by overlapping clients that are each this many writes behind.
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
            panic!("all was written");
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
