//! Small random histories of transactions, compared with oracles that try every order.

use crate::common::{
    Rng,
    txn::{Kind, SMALL, Shape, as_registers, list_discrepancy, lists, weak_discrepancy},
};
use quorate_consistency::txn::{Level, Model, Options, WeakOptions, check_list_append, check_weak};
use quorate_sim::depth;

const HISTORIES: u64 = 6_000;

#[test]
fn weak_isolation_verdicts_match_the_oracle() {
    let mut held = [0; 3];
    for seed in 0..depth::scaled(HISTORIES * 3) {
        let mut rng = Rng(seed);
        let kind = [Kind::Changed, Kind::AnyPrefix, Kind::AnyPrefix][rng.below(3)];
        let transactions = 3 + rng.below(3);
        let ops = 2 + rng.below(3);
        let keys = 2 + u8::from(rng.chance(30));
        let shape = Shape { transactions, keys, ops, ..SMALL };

        let history = as_registers(&lists(&mut rng, kind, shape));
        assert_eq!(weak_discrepancy(&history, WeakOptions::default()), None, "seed {seed}: {history:?}");
        for (level, held) in Level::ALL.into_iter().zip(&mut held) {
            *held += u64::from(check_weak(&history, level, WeakOptions::default()).unwrap().order.is_some());
        }
    }

    println!("of {} histories, the levels hold in {held:?}", HISTORIES * 3);
    if depth::is_full() {
        // Enough histories separate each level from the next.
        let [read_committed, read_atomic, causal] = held;
        assert!(read_committed > read_atomic + 50, "{held:?}");
        assert!(read_atomic > causal + 50, "{held:?}");
        assert!(causal > HISTORIES / 10, "{held:?}");
    }
}

#[test]
fn list_append_verdicts_match_the_oracles() {
    let mut count_by_anomaly = std::collections::BTreeMap::new();
    for seed in 0..depth::scaled(HISTORIES) {
        let mut rng = Rng(seed);
        let kind = [Kind::Changed, Kind::AnyPrefix][rng.below(2)];
        let is_read_at_end = rng.chance(50);
        let unknown_percent = if rng.chance(50) { 0 } else { SMALL.unknown_percent };
        let transactions = 2 + rng.below(3);
        let shape = Shape { transactions, unknown_percent, is_read_at_end, ..SMALL };

        let history = lists(&mut rng, kind, shape);
        assert_eq!(list_discrepancy(&history, Options::default()), None, "seed {seed}: {history:?}");
        for anomaly in check_list_append(&history, Options::default()).unwrap().anomalies() {
            *count_by_anomaly.entry(anomaly.name()).or_insert(0) += 1;
        }
    }

    println!("{count_by_anomaly:?}");
    assert!(!depth::is_full() || count_by_anomaly.len() > 15, "{count_by_anomaly:?}");
}

#[test]
fn histories_of_a_serializable_store_have_no_anomalies() {
    for seed in 0..depth::scaled(HISTORIES) {
        let mut rng = Rng(seed);
        let shape = Shape {
            transactions: 3 + rng.below(40),
            processes: 1 + rng.below(6),
            keys: 4,
            is_read_at_end: rng.chance(50),
            ..SMALL
        };

        let history = lists(&mut rng, Kind::Correct, shape);
        let report = check_list_append(&history, Options::default()).unwrap();
        assert_eq!(report.findings, [], "seed {seed}: {history:?}");
        assert_eq!(report.holds(Model::StrictSerializable), Some(true));

        let registers = as_registers(&history);
        let report = check_weak(&registers, Level::Causal, WeakOptions::default()).unwrap();
        assert_eq!(report.violations, [], "seed {seed}: {registers:?}");
    }
}
