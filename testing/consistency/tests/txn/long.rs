//! Long histories of transactions: the checks do not recurse.

use crate::common::{
    Rng, run_with_small_stack,
    txn::{Kind, Shape, as_registers, key_assumptions, lists},
};
use quorate_consistency::txn::{
    Level, Options, WeakOptions, check_list_append, check_rw_register, check_weak,
};
use quorate_sim::depth;

const LONG: Shape = Shape {
    transactions: 50_000,
    keys: 250,
    ops: 4,
    processes: 20,
    aborted_percent: 2,
    unknown_percent: 0,
    is_read_at_end: true,
};

#[test]
fn long_histories_do_not_overflow_the_stack() {
    let run = || {
        for kind in [Kind::Correct, Kind::AnyPrefix] {
            let history =
                lists(&mut Rng(1), kind, Shape { transactions: depth::scaled(LONG.transactions), ..LONG });
            let report = check_list_append(&history, Options::default()).unwrap();
            println!("{kind:?}: {:?}", report.anomalies());
            assert_eq!(report.findings.is_empty(), kind == Kind::Correct);

            let registers = as_registers(&history);
            for options in key_assumptions() {
                let report = check_rw_register(&registers, options).unwrap();
                println!("{kind:?}, {options:?}: {:?}", report.anomalies());
                assert_eq!(report.findings.is_empty(), kind == Kind::Correct);
                assert!(!report.is_truncated);
            }

            for level in Level::ALL {
                let report = check_weak(&registers, level, WeakOptions::default()).unwrap();
                println!("{kind:?}, {level:?}: {} violations", report.violations.len());
            }
        }
    };
    run_with_small_stack(run);
}
