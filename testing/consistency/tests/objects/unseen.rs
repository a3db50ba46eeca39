//! Pending writes that no operation reads: with and without the reduction, compared with the oracle; and how
//! much the reduction saves.

use crate::common::{
    Domain, HistoryOf, Rng, Shape,
    erased::{ErasedSpec, erased},
    is_linearizable_by_oracle, linearizable_history,
    unique::ManyValues,
    with_changed_result,
};
use quorate_consistency::{
    HistoryBuilder, Linearizer, Operation, Options, Reduction, Reductions, Verdict, check,
    spec::{CasOp, CasRegister, CasRet},
};
use quorate_sim::depth;

const HISTORIES: u64 = 40_000;
const MANY_PENDING: Shape = Shape { processes: 5, operations: 8, pending_percent: 45, failed_percent: 0 };

#[test]
fn verdicts_with_unseen_pending_writes_match_the_oracle() {
    let spec = ManyValues.spec();
    let mut violations = 0;
    let mut unseen = 0;
    let mut left_out = 0;
    let option_sets = [
        Reductions::ALL,
        Reductions::ALL.without(Reduction::UnseenPending),
        Reductions::NONE.with(Reduction::UnseenPending),
        Reductions::NONE.with(Reduction::UnseenPending).with(Reduction::Domination),
    ];

    for seed in 0..depth::scaled(HISTORIES) {
        let mut rng = Rng(seed);
        let mut history = linearizable_history(&ManyValues, &mut rng, MANY_PENDING);
        if rng.chance(60) {
            history = with_changed_result(&ManyValues, &mut rng, &history);
        }

        let expected = is_linearizable_by_oracle(&spec, &history);
        let mut culprit = None;
        for reductions in option_sets {
            let mut options = Options::default();
            options.reductions = reductions;
            match Linearizer::new(&spec, &history, options).run(u64::MAX) {
                Verdict::Ok(witness) => {
                    assert!(expected, "{reductions:?} {history:?}");
                    assert_eq!(witness.verify(&spec, &history), Ok(()), "{reductions:?} {history:?}");
                }
                Verdict::Violation(found) => {
                    assert!(!expected, "{reductions:?} {history:?}");
                    assert_eq!(*culprit.get_or_insert(found.op), found.op, "{reductions:?} {history:?}");
                }
                Verdict::Unknown(why) => panic!("{why:?}"),
            }
        }

        violations += u64::from(!expected);
        if unseen_write_count(&history) > 1 {
            unseen += 1;
            // The search can leave such writes out, unless a failed compare-and-set may need one.
            left_out += u64::from(!has_failed_cas(&history));
        }
    }

    println!(
        "{violations} of {HISTORIES} are violations, {unseen} have unseen writes, {left_out} leave them out"
    );
    if depth::is_full() {
        assert!(
            (HISTORIES / 10..HISTORIES / 10 * 9).contains(&violations),
            "{violations} {unseen} {left_out}"
        );
        assert!(unseen > HISTORIES / 10, "{violations} {unseen} {left_out}");
        assert!(left_out > HISTORIES / 20, "{violations} {unseen} {left_out}");
    }
}

fn has_failed_cas(history: &HistoryOf<ManyValues>) -> bool {
    history.operations().iter().any(|operation| operation.ret() == Some(&CasRet::Swapped(false)))
}

/// How many pending writes have values that no other operation reads or compares with.
fn unseen_write_count(history: &HistoryOf<ManyValues>) -> usize {
    let operations = history.operations();
    let is_compared = |value: u8| {
        operations.iter().any(|operation| match (&operation.op, operation.ret()) {
            (CasOp::Read, Some(CasRet::Value(seen))) => *seen == value,
            (CasOp::Cas { from, .. }, _) => *from == value,
            _ => false,
        })
    };

    let is_unseen = |operation: &&Operation<CasOp<u8>, CasRet<u8>>| {
        operation.ret().is_none() && matches!(operation.op, CasOp::Write(value) if !is_compared(value))
    };
    operations.iter().filter(is_unseen).count()
}

#[test]
fn a_hundred_unseen_pending_writes_need_few_steps() {
    for has_mismatches in [false, true] {
        let mut builder = HistoryBuilder::new();
        for process in 0..100 {
            builder.invoke(1_000 + process, CasOp::Write(100 + process)).unwrap();
        }

        // One process writes and reads other values.
        for nth in 0..300 {
            builder.invoke(1, CasOp::Write(nth % 5)).unwrap();
            builder.ok(1, CasRet::Written).unwrap();
            if has_mismatches {
                builder.invoke(1, CasOp::Cas { from: nth % 5 + 1, to: 9 }).unwrap();
                builder.ok(1, CasRet::Swapped(false)).unwrap();
            }
            builder.invoke(1, CasOp::Read).unwrap();
            builder.ok(1, CasRet::Value(nth % 5)).unwrap();
        }

        // Its last read returns a value that was never written.
        builder.invoke(1, CasOp::Read).unwrap();
        builder.ok(1, CasRet::Value(77)).unwrap();

        let spec = ErasedSpec::new(CasRegister { initial: 0_u64 });
        let history = erased(&builder.finish());
        assert!(check(&spec, &history).is_violation());
        let mut search = Linearizer::new(&spec, &history, Options::default());
        assert!(search.run(100_000).is_violation(), "too many steps");
        println!("{} steps", search.steps());
    }
}
