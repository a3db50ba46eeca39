//! The anomalies of transactions on registers are those of the definitions.

use std::collections::BTreeMap;

use quorate_consistency::txn::{
    Ambiguous, Anomaly, Evidence, HistoryBuilder, Isolation as SolverIsolation, Model, Options, RegisterOp,
    Solver, SolverOptions, check_rw_register,
};
use quorate_sim::depth;

use super::{
    anomaly_oracle::register_discrepancy,
    common::{
        Rng,
        txn::{Kind, SMALL, Shape, as_registers, key_assumptions, lists},
    },
    stores::{self, Isolation},
};

const HISTORIES: u64 = 6_000;

#[test]
fn register_anomalies_match_the_definitions() {
    let mut count_by_anomaly = BTreeMap::new();
    for seed in 0..depth::scaled(HISTORIES) {
        let mut rng = Rng(seed);
        let kind = [Kind::Changed, Kind::AnyPrefix, Kind::AnyPrefix][rng.below(3)];
        let transactions = 2 + rng.below(4);
        let ops = 2 + rng.below(3);
        let keys = 1 + u8::from(rng.chance(70));
        let processes = 1 + rng.below(4);
        let shape = Shape { transactions, keys, ops, processes, ..SMALL };
        let history = as_registers(&lists(&mut rng, kind, shape));
        let options = key_assumptions()[rng.below(3)];
        assert_eq!(register_discrepancy(&history, options), None, "seed {seed}, {options:?}: {history:?}");
        for anomaly in check_rw_register(&history, options).unwrap().anomalies() {
            *count_by_anomaly.entry(anomaly.name()).or_insert(0) += 1;
        }
    }

    println!("{count_by_anomaly:?}");
    assert!(!depth::is_full() || count_by_anomaly.len() > 20, "{count_by_anomaly:?}");
}

#[test]
fn histories_of_a_serializable_store_have_no_anomalies() {
    for seed in 0..depth::scaled(HISTORIES) {
        let mut rng = Rng(seed);
        let transactions = 3 + rng.below(40);
        let processes = 1 + rng.below(6);
        let history = as_registers(&lists(
            &mut rng,
            Kind::Correct,
            Shape { transactions, processes, keys: 4, ..SMALL },
        ));
        for options in key_assumptions() {
            let report = check_rw_register(&history, options).unwrap();
            assert_eq!(report.findings, [], "seed {seed}, {options:?}: {history:?}");
            assert_eq!(report.holds(Model::StrictSerializable), Some(true));
        }
    }
}

#[test]
fn histories_of_a_store_satisfy_its_isolation_level() {
    for isolation in Isolation::ALL {
        let mut count_by_anomaly = BTreeMap::new();
        for seed in 0..depth::scaled(HISTORIES / 4) {
            let mut rng = Rng(seed);
            let transactions = 5 + rng.below(40);
            let keys = 2 + rng.below(3);
            let history = stores::run(&mut rng, isolation, transactions, keys);
            for options in key_assumptions() {
                let report = check_rw_register(&history, options).unwrap();
                let model = match isolation {
                    Isolation::ReadUncommitted => Model::StrongReadUncommitted,
                    Isolation::ReadCommitted => Model::StrongReadCommitted,
                    Isolation::Snapshot => Model::StrongSnapshotIsolation,
                    Isolation::Serializable => Model::StrictSerializable,
                };
                let found = report.anomalies();
                assert_eq!(
                    report.holds(model),
                    Some(true),
                    "seed {seed}, {options:?}: {found:?} in {history:?}"
                );
                for anomaly in found {
                    *count_by_anomaly.entry(anomaly.name()).or_insert(0) += 1;
                }
            }
        }

        println!("{isolation:?}: {count_by_anomaly:?}");
        let expected_anomalies: &[&str] = match isolation {
            Isolation::ReadUncommitted => &["G1a", "G1b", "G1c", "dirty-update", "G-single"],
            Isolation::ReadCommitted => &["internal", "lost-update", "G-single", "G2-item"],
            Isolation::Snapshot => &["G2-item"],
            Isolation::Serializable => &[],
        };

        assert!(
            !depth::is_full()
                || expected_anomalies.iter().all(|anomaly| count_by_anomaly.contains_key(anomaly)),
            "{isolation:?}: {count_by_anomaly:?}"
        );
        if isolation == Isolation::Serializable {
            assert!(count_by_anomaly.is_empty(), "{count_by_anomaly:?}");
        }
    }
}

#[test]
fn the_solver_refutes_every_level_that_an_anomaly_rules_out() {
    let mut counts = BTreeMap::new();
    for seed in 0..depth::scaled(HISTORIES / 4) {
        let mut rng = Rng(seed);
        let isolation = Isolation::ALL[rng.below(4)];
        let transactions = 5 + rng.below(20);
        let keys = 2 + rng.below(3);
        let history = stores::run(&mut rng, isolation, transactions, keys);
        let report = check_rw_register(&history, Options::default()).unwrap();
        for (model, level) in [
            (Model::StrongSessionSnapshotIsolation, SolverIsolation::SnapshotIsolation),
            (Model::StrongSnapshotIsolation, SolverIsolation::StrongSnapshotIsolation),
            (Model::StrongSessionSerializable, SolverIsolation::Serializable),
            (Model::StrictSerializable, SolverIsolation::StrictSerializable),
        ] {
            let mut solver = Solver::new(&history, level, SolverOptions::default()).unwrap();
            let is_solved = solver.run(1_000_000).holds() == Some(true);
            let has_anomaly = report.holds(model) == Some(false);
            assert!(!(is_solved && has_anomaly), "seed {seed}, {model}: {history:?}");
            *counts.entry((model, has_anomaly, is_solved)).or_insert(0) += 1;
        }
    }

    println!("model, has an anomaly, is solved: {counts:?}");
}

type Op = RegisterOp<char, char>;

/// `wx1` writes 1 to x, `rx1` reads it, `rx_` reads the initial value.
fn ops(text: &str) -> Vec<Op> {
    let parse_op = |word: &str| match word.chars().collect::<Vec<_>>()[..] {
        ['w', key, value] => Op::Write(key, value),
        ['r', key, '_'] => Op::Read(key, None),
        ['r', key, value] => Op::Read(key, Some(value)),
        _ => panic!("{word}"),
    };
    text.split(' ').map(parse_op).collect()
}

/// The anomalies of overlapping transactions, which are separated by bars. A `!` marks one that aborts, and a
/// `?` one with an unknown outcome.
fn overlapping(text: &str) -> Vec<Anomaly> {
    let mut builder = HistoryBuilder::new();
    let without_marks = |txn: &str| ops(txn.trim_matches(|c| "!? ".contains(c)));
    for (process, txn) in (0..).zip(text.split('|')) {
        builder.invoke(process, without_marks(txn)).unwrap();
    }
    for (process, txn) in (0..).zip(text.split('|')) {
        match txn.trim().chars().next() {
            Some('!') => builder.fail(process).unwrap(),
            Some('?') => builder.info(process).unwrap(),
            _ => builder.ok(process, without_marks(txn)).unwrap(),
        };
    }
    check_rw_register(&builder.finish(), Options::default()).unwrap().anomalies()
}

#[test]
fn each_anomaly_is_found_in_a_minimal_history() {
    use Anomaly as A;
    let table: &[(&str, &[Anomaly])] = &[
        // No anomalies: own reads, initial values, writes without reads in any order, and values that no
        // transaction read.
        ("wx1 rx1 rx1 | rx1 rx1", &[]),
        ("rx_ wx1 rx1 wx2 rx2 | rx2", &[]),
        ("wx1 | wx2 | rx1 | rx2", &[]),
        ("wx1 wy2 | wx2 wy1 | rx1 ry1 | rx2 ry2", &[]),
        ("?wx1 | rx1 | rx_", &[]),
        ("?wx1 wy1 | rx1 ry_", &[A::GSingle]),
        ("!wx1 | rx_", &[]),
        // Reads that are wrong in any order.
        ("rx1 rx2 | wx1 | wx2", &[A::Internal]),
        ("wx1 rx_", &[A::Internal]),
        ("wx1 rx2 | wx2", &[A::Internal]),
        ("rx1 rx_ | wx1", &[A::Internal]),
        ("rx1 wx1", &[A::FutureRead]),
        ("wx1 rx2 wx2", &[A::Internal, A::FutureRead]),
        ("rx7", &[A::GarbageRead]),
        ("wx1 | ry1", &[A::GarbageRead]),
        ("!wx1 | rx1", &[A::G1a]),
        ("!wx1 wy1 | ry1 | rx_", &[A::G1a]),
        ("wx1 wx2 | rx1", &[A::G1b]),
        ("wx1 wx2 | rx1 ry_", &[A::G1b]),
        ("!wx1 wx2 | rx1", &[A::G1a, A::G1b]),
        ("!wx1 | rx1 wx2", &[A::G1a, A::DirtyUpdate]),
        // Two transactions change the same version.
        ("rx_ wx1 | rx_ wx2", &[A::LostUpdate, A::G2Item]),
        ("wx1 | rx1 wx2 | rx1 wx3", &[A::LostUpdate, A::G2Item]),
        ("wx1 | rx1 wx2 | rx1 wx3 | rx1 wx4", &[A::LostUpdate, A::G2Item]),
        ("wx1 | rx1 wx2 | rx2 wx3", &[]),
        ("rx_ wx1 | rx_ wy1", &[]),
        // Versions that come before themselves. The check then ignores the order of these versions.
        ("rx2 wx1 | rx1 wx2", &[A::CyclicVersions, A::G1c]),
        ("rx3 wx1 | rx1 wx2 | rx2 wx3", &[A::CyclicVersions, A::G1c]),
        // Cycles. The order of writers is known because they read before they write.
        ("rx2 wx1 ry_ wy1 | rx_ wx2 ry1 wy2", &[A::G0, A::G1c]),
        ("wx1 ry1 | rx1 wy1", &[A::G1c]),
        ("wx1 rz1 | rx1 wy1 | ry1 wz1", &[A::G1c]),
        ("wx1 wy1 | rx1 ry_", &[A::GSingle]),
        ("wx1 wy1 | rx1 wx2 ry1 wy2 | rx1 ry2", &[A::GSingle]),
        ("wx1 | wy1 | rx1 ry_ | rx_ ry1", &[A::GNonadjacent]),
        ("rx_ wy1 | ry_ wx1", &[A::G2Item]),
        ("rx_ ry_ wx1 | rx_ ry_ wy1", &[A::G2Item]),
        ("rx_ wy1 | ry_ wz1 | rz_ wx1", &[A::G2Item]),
    ];

    for (text, anomalies) in table {
        assert_eq!(overlapping(text), *anomalies, "{text}");
    }
}

/// The anomalies of transactions that run one after the other, on these processes: without an assumption
/// about keys, with sequential keys, and with linearizable keys.
fn sequentially(txns: &[(u64, &str)]) -> [Vec<Anomaly>; 3] {
    let mut builder = HistoryBuilder::new();
    for (process, txn) in txns {
        builder.invoke(*process, ops(txn)).unwrap();
        builder.ok(*process, ops(txn)).unwrap();
    }

    let history = builder.finish();
    key_assumptions().map(|options| check_rw_register(&history, options).unwrap().anomalies())
}

#[test]
fn sequential_and_linearizable_keys_order_blind_writes() {
    use Anomaly as A;
    // A stale read needs no assumption here, because the initial value is always the first.
    let stale = |process| sequentially(&[(0, "wx1"), (process, "rx_")]);
    assert_eq!(stale(0), [vec![A::GSingleProcess], vec![A::CyclicVersions], vec![A::CyclicVersions]]);
    assert_eq!(stale(1), [vec![A::GSingleRealtime], vec![A::GSingleRealtime], vec![A::CyclicVersions]]);

    // Writes without reads are in order if their key agrees with sessions or real time.
    let skew = |process| sequentially(&[(0, "wx1 wy1"), (process, "wx2 wy2"), (2, "rx1 ry2")]);
    assert_eq!(skew(0), [vec![], vec![A::GSingle], vec![A::CyclicVersions]]);
    assert_eq!(skew(1), [vec![], vec![], vec![A::CyclicVersions]]);
}

#[test]
fn a_value_that_is_written_twice_is_rejected() {
    let mut builder = HistoryBuilder::new();
    let first = builder.invoke(0, ops("wx1 wy1")).unwrap();
    let second = builder.invoke(1, ops("wy2 wx1")).unwrap();
    builder.fail(0).unwrap();
    let refused = check_rw_register(&builder.finish(), Options::default());
    assert_eq!(refused, Err(Ambiguous { first, second }));
}

#[test]
fn a_cyclic_version_order_is_reported_with_its_values() {
    let mut builder = HistoryBuilder::new();
    for (process, txn) in [(0, "rx2 wx1"), (1, "rx1 wx2"), (2, "ry_ wy1"), (3, "ry_ wy2")] {
        builder.invoke(process, ops(txn)).unwrap();
    }
    for (process, txn) in [(0, "rx2 wx1"), (1, "rx1 wx2"), (2, "ry_ wy1"), (3, "ry_ wy2")] {
        builder.ok(process, ops(txn)).unwrap();
    }
    let report = check_rw_register(&builder.finish(), Options::default()).unwrap();
    let versions = Evidence::Versions { key: 'x', versions: vec![Some('1'), Some('2')] };
    assert!(report.findings.iter().any(|finding| finding.evidence == versions), "{report:?}");
    let messages: Vec<String> = report.findings.iter().map(ToString::to_string).collect();
    println!("{}", messages.join("\n"));
    assert_eq!(messages[1], "cyclic-versions: the versions of x form a cycle: 1, 2, 1");
}
