//! Generated histories: correct ones are accepted, planted violations are found, and databases have the
//! isolation level that they claim.

use quorate_consistency::{
    Options as SearchOptions,
    format::{Case, Entry, FailedCas, Format, Kind, Object, Recording, Value},
    generate::{
        Isolation, ObjectKind, Objects, Rng, Shape, TransactionKind, Transactions, objects, plant,
        transactions,
    },
    txn::{Level, ListOp, Model, Options, RegisterOp, WeakOptions, check_list_append, check_weak},
};
use quorate_sim::depth;

fn is_linearizable(kind: ObjectKind, entries: &[Entry]) -> bool {
    let object = Object::new(kind, None).unwrap();
    let case = Case::new(&object, entries, FailedCas::Mismatch).unwrap();
    case.trial(SearchOptions::default()).run(u64::MAX).is_linearizable().unwrap()
}

#[test]
fn generated_histories_are_linearizable_until_a_violation_is_planted() {
    let mut operations = 0;
    let mut planted = 0;
    for kind in ObjectKind::ALL {
        for seed in 0..depth::scaled(60) {
            let mut rng = Rng(seed);
            let workload = Objects { kind, keys: 1 + rng.below(3), values: *rng.pick(&[0, 2, 5]) };
            let pending_percent = *rng.pick(&[0, 10]);
            let shape =
                Shape { processes: 1 + rng.below(4), operations: 25, pending_percent, failed_percent: 5 };

            let mut recording = objects(workload, &mut rng, shape);
            assert_eq!(objects(workload, &mut Rng(seed), shape).header, recording.header);
            assert!(is_linearizable(kind, &recording.entries), "{kind:?} {seed}");
            operations += recording.entries.iter().filter(|entry| entry.kind == Kind::Invoke).count();

            let Some(line) = plant(&mut recording, kind, &mut rng) else { continue };
            let text = recording.write(Format::Native).unwrap();
            assert!(!is_linearizable(kind, &recording.entries), "{kind:?} {seed}: line {line}: {text}");
            let again = Recording::read(&text, Format::Native).unwrap();
            assert_eq!(again, recording, "the entries have the line numbers of the text");
            planted += 1;
        }
    }

    println!("{operations} operations, {planted} planted violations");
    assert!(!depth::is_full() || planted > 600);
}

#[test]
fn generated_histories_have_concurrent_failed_and_pending_calls() {
    let shape = Shape { processes: 8, operations: 2_000, pending_percent: 10, failed_percent: 5 };
    let workload = Objects { kind: ObjectKind::CasRegister, keys: 1, values: 5 };
    let entries = objects(workload, &mut Rng(1), shape).entries;
    let count = |kind| entries.iter().filter(|entry| entry.kind == kind).count();
    let [invoked, returned, failed, pending] = [Kind::Invoke, Kind::Ok, Kind::Fail, Kind::Info].map(count);
    println!("{invoked} invoked, {returned} returned, {failed} failed, {pending} pending");
    assert_eq!(invoked, shape.operations);
    assert!(pending > 100 && failed > 200);

    let mut open = 0;
    let mut open_max = 0;
    for entry in &entries {
        open = if entry.kind == Kind::Invoke { open + 1 } else { open - 1 };
        open_max = open_max.max(open);
    }

    assert_eq!(open_max, shape.processes);
}

#[test]
fn simulated_databases_satisfy_their_level_and_not_the_next_stronger_one() {
    // The strongest level comes first.
    let models = [
        (Isolation::StrictSerializable, Model::StrictSerializable),
        (Isolation::Serializable, Model::Serializable),
        (Isolation::SnapshotIsolation, Model::SnapshotIsolation),
        (Isolation::ReadCommitted, Model::ReadCommitted),
        (Isolation::ReadUncommitted, Model::ReadUncommitted),
    ];

    let mut stronger = None;
    for (isolation, model) in models {
        let mut stronger_violated = 0;
        let mut aborted = 0;
        for seed in 0..depth::scaled(40) {
            let shape = Shape { processes: 5, operations: 120, pending_percent: 2, failed_percent: 5 };
            let workload = Transactions { kind: TransactionKind::ListAppend, isolation, keys: 3, length: 4 };
            let recording = transactions(workload, &mut Rng(seed), shape);
            let history = recording.transactions::<ListOp<Value, Value>>().unwrap().history;
            let report = check_list_append(&history, Options::default()).unwrap();
            assert_ne!(report.holds(model), Some(false), "{isolation:?} {seed}: {:?}", report.anomalies());
            stronger_violated +=
                usize::from(stronger.is_some_and(|model| report.holds(model) == Some(false)));
            aborted += recording.entries.iter().filter(|entry| entry.kind == Kind::Fail).count();
        }

        println!(
            "{isolation:?}: the next stronger model is broken in {stronger_violated} of 40, {aborted} aborted"
        );
        if depth::is_full() && stronger.is_some() {
            assert!(stronger_violated > 20, "{isolation:?}");
        }
        stronger = Some(model);
    }
}

#[test]
fn mini_transactions_write_only_keys_that_they_have_read() {
    let shape = Shape { processes: 4, operations: 200, pending_percent: 0, failed_percent: 5 };
    let workload = Transactions {
        kind: TransactionKind::Mini,
        isolation: Isolation::SnapshotIsolation,
        keys: 4,
        length: 4,
    };

    let history = transactions(workload, &mut Rng(5), shape)
        .transactions::<RegisterOp<Value, Value>>()
        .unwrap()
        .history;
    for txn in history.transactions() {
        let mut read = Vec::new();
        let mut writes = 0;
        for op in &txn.ops {
            match op {
                RegisterOp::Read(key, _) => read.push(key),
                RegisterOp::Write(key, _) => {
                    assert!(read.contains(&key), "{:?}", txn.ops);
                    writes += 1;
                }
            }
        }

        assert!(read.len() <= 2 && writes <= 2);
    }

    assert!(check_weak(&history, Level::Causal, WeakOptions::default()).unwrap().order.is_some());
}
