//! Histories that distinguish the isolation levels, recorded ones, and long ones.

use std::fs;

use super::{
    common::{Rng, run_with_small_stack, txn::Registers},
    executions::{LongShape, long_history},
    isolation_oracle::{axiom_oracle, store_oracle},
    proofs::is_valid_refutation,
};
use quorate_consistency::{
    format::{Format, read_sessions},
    txn::{
        History, HistoryBuilder, Isolation, Level, RegisterOp, Solution, Solver, SolverOptions, WeakOptions,
        check_weak, solve,
    },
};
use quorate_sim::depth;

type Op = RegisterOp<u8, u32>;

/// Parses transactions such as `r x0, w y1`, where 0 is the initial value. Bars separate concurrent ones of
/// different processes, and `;` begins the next transaction of the same process.
fn parse(text: &str) -> Registers {
    let op = |op: &str| {
        let kind = op.as_bytes()[0];
        let key = op.as_bytes()[2];
        let value: u32 = op[3..].parse().unwrap();
        match kind {
            b'w' => Op::Write(key, value),
            _ => Op::Read(key, (value > 0).then_some(value)),
        }
    };

    let txn = |txn: &str| txn.split(", ").map(|text| op(text.trim())).collect::<Vec<_>>();
    History::from_sessions(text.split('|').map(|session| session.split(';').map(txn).collect::<Vec<_>>()))
        .unwrap()
}

/// Like [`parse`], but each transaction ends before the next one begins.
fn sequentially(text: &str) -> Registers {
    let mut builder = HistoryBuilder::new();
    for txn in parse(text).transactions() {
        builder.invoke(txn.process, txn.ops.clone()).unwrap();
        builder.ok(txn.process, txn.ops.clone()).unwrap();
    }
    builder.finish()
}

/// A letter for each level that holds, and `-` for each that does not: causal consistency (`c`), prefix
/// consistency (`p`), snapshot isolation without and with real time (`s`, `S`), and serializability without
/// and with real time (`z`, `Z`). The solver must agree with both oracles.
fn levels_that_hold(history: &Registers) -> String {
    let causal = check_weak(history, Level::Causal, WeakOptions::default()).unwrap().order.is_some();
    let mut held = String::from(if causal { "c" } else { "-" });
    for (isolation, letter) in Isolation::ALL.into_iter().zip(["p", "s", "S", "z", "Z"]) {
        let solution = solve(history, isolation, u64::MAX).unwrap();
        assert_eq!(solution.holds(), Some(axiom_oracle(history, isolation)), "{isolation}: {history:?}");
        assert_eq!(solution.holds(), Some(store_oracle(history, isolation)), "{isolation}: {history:?}");
        if let Solution::Violated(why) = &solution {
            assert!(is_valid_refutation(history, isolation, why), "{isolation}: {why:?}");
        }
        held += if solution.holds() == Some(true) { letter } else { "-" };
    }
    held
}

#[test]
fn litmus_tests_distinguish_the_isolation_levels() {
    for (name, text, expected) in [
        ("nothing wrong", "w x1, w y1 | r x1, r y1", "cpsSzZ"),
        ("write skew", "r x0, r y0, w y1 | r x0, r y0, w x1", "cpsS--"),
        ("read-only transaction anomaly", "r y0, w y1 | r x0, r y0, w x2 | r x0, r y1", "cpsS--"),
        ("lost update", "r x0, w x1 | r x0, w x2", "cp----"),
        ("lost update of a version", "w x1 | r x1, w x2 | r x1, w x3", "cp----"),
        ("long fork", "w x1 | w y1 | r x1, r y0 | r x0, r y1", "c-----"),
        ("long fork in sessions", "w x1; r y0 | w y1; r x0", "c-----"),
        ("fractured read", "w x1, w y1 | r x1, r y0", "------"),
        ("causality violation", "w x1 | r x1, w y1 | r y1, r x0", "------"),
        ("own write missed later", "w x1; r x0", "------"),
        ("writes seen in two orders", "w x1 | w x2 | r x1; r x2 | r x2; r x1", "------"),
        ("blind writes in two orders", "w x1, w y1 | w x2, w y2 | r x1, r y2", "------"),
        ("a version skipped", "w x1; w x2 | r x2; r x1", "------"),
    ] {
        let history = parse(text);
        assert_eq!(levels_that_hold(&history), expected, "{name}");
        println!("| {name} | `{text}` | {expected} |");
    }

    assert_eq!(levels_that_hold(&HistoryBuilder::new().finish()), "cpsSzZ", "the empty history");

    for (name, text, expected) in [
        ("stale read", "w x1 | r x0", "cps-z-"),
        ("write skew one after the other", "r x0, w y1 | r y0, w x1", "cps---"),
        ("nothing wrong", "w x1 | r x1, w x2 | r x2", "cpsSzZ"),
    ] {
        let history = sequentially(text);
        assert_eq!(levels_that_hold(&history), expected, "{name}");
        println!("| {name}, in time | `{text}` | {expected} |");
    }
}

#[test]
#[ignore = "needs QUORATE_TEST_DATA"]
fn solver_verdicts_on_recorded_transactions_match_the_oracles() {
    let directory = quorate_subjects::test_data("histories/awdit");
    let mut files: Vec<_> = fs::read_dir(directory).unwrap().map(|file| file.unwrap().path()).collect();
    files.sort();
    for file in &files {
        let recorded = read_sessions(&fs::read_to_string(file).unwrap(), Format::Awdit).unwrap().history;
        let convert_value = |number: &u64| u32::try_from(*number).unwrap() + 1;
        let key = |key: &u64| u8::try_from(*key).unwrap();
        let ops = |ops: &[RegisterOp<u64, u64>]| {
            let convert = |op: &RegisterOp<u64, u64>| match op {
                RegisterOp::Write(op_key, value) => Op::Write(key(op_key), convert_value(value)),
                RegisterOp::Read(op_key, value) => Op::Read(key(op_key), value.as_ref().map(convert_value)),
            };
            ops.iter().map(convert).collect::<Vec<_>>()
        };

        let all = recorded.transactions();
        let sessions = all.chunk_by(|one, other| one.process == other.process);
        let sessions = sessions.map(|session| session.iter().map(|txn| ops(&txn.ops)).collect::<Vec<_>>());
        let held = levels_that_hold(&History::from_sessions(sessions).unwrap());
        let name = file.file_stem().unwrap().to_str().unwrap();
        println!("{name}: {held}");
        let expected = match name {
            "causal-lost-update" => "cp----",
            _ if name.starts_with("causal") => "c-----",
            _ => "------",
        };

        assert_eq!(held, expected, "{name}");
    }

    assert_eq!(files.len(), 7);
}

const LONG: LongShape = LongShape {
    transactions: 10_000,
    processes: 8,
    keys: 200,
    ops: 4,
    is_mini: false,
    has_snapshots: false,
    unknown_percent: 0,
    stale_every: 0,
};

fn without_shortcuts() -> SolverOptions {
    let mut options = SolverOptions::default();
    options.shortcuts = false;
    options
}

/// Whether the level holds. The solver's commit order or refutation must be valid.
fn verified_verdict(history: &Registers, isolation: Isolation, options: SolverOptions) -> bool {
    let mut solver = Solver::new(history, isolation, options).unwrap();
    match solver.run(100_000_000) {
        Solution::Holds(order) => {
            assert_eq!(order.verify(history, isolation), Ok(()));
            true
        }
        Solution::Violated(why) => {
            assert!(is_valid_refutation(history, isolation, why), "{why:?}");
            false
        }
        Solution::Unknown(why) => panic!("{isolation}: {why}"),
    }
}

#[test]
fn histories_of_a_serial_store_satisfy_every_level() {
    let shapes = [
        LONG,
        LongShape { keys: 10, ..LONG },
        LongShape { processes: 16, unknown_percent: 1, ..LONG },
        LongShape { is_mini: true, keys: 50, ..LONG },
    ];
    for (seed, shape) in (0..).zip(shapes) {
        let history = long_history(
            &mut Rng(seed),
            LongShape { transactions: depth::scaled(shape.transactions), ..shape },
        );
        for isolation in Isolation::ALL {
            assert!(
                verified_verdict(&history, isolation, SolverOptions::default()),
                "{isolation}: {shape:?}"
            );
        }
    }
}

#[test]
fn histories_of_a_snapshot_store_satisfy_the_levels_up_to_snapshot_isolation() {
    let transactions = if depth::is_full() { 2_000 } else { 200 };
    for (seed, is_mini) in [(0, false), (1, true)] {
        let shape = LongShape { keys: 10, has_snapshots: true, is_mini, transactions, ..LONG };
        let history = long_history(&mut Rng(seed), shape);
        for isolation in Isolation::ALL {
            let expected = Isolation::StrongSnapshotIsolation.implies(isolation);
            // A short history may happen to hold at a stronger level.
            if expected || depth::is_full() {
                assert_eq!(
                    verified_verdict(&history, isolation, SolverOptions::default()),
                    expected,
                    "{isolation}: {shape:?}"
                );
            }
        }
    }
}

#[test]
fn stale_reads_are_found_in_long_histories() {
    let mut found = [0; 5];
    for seed in 0..depth::scaled(30) {
        let shape = LongShape { transactions: 400, keys: 5, stale_every: 60, is_mini: seed % 2 == 0, ..LONG };
        let history = long_history(&mut Rng(seed), shape);
        for (isolation, found) in Isolation::ALL.into_iter().zip(&mut found) {
            let holds = verified_verdict(&history, isolation, SolverOptions::default());
            assert_eq!(
                holds,
                verified_verdict(&history, isolation, without_shortcuts()),
                "{isolation}, seed {seed}"
            );
            *found += u64::from(!holds);
        }
    }

    println!("violated: {found:?} of 30");
    let [_, _, strong_snapshot, _, strict_serializable] = found;
    if depth::is_full() {
        assert!(strong_snapshot > 20, "{found:?}");
        assert!(strict_serializable > 20, "{found:?}");
    }
}

#[test]
fn mini_transactions_are_decided_without_a_search() {
    let mut total = 0;
    let mut held = 0;
    for seed in 0..depth::scaled(200) {
        let mut rng = Rng(seed);
        let shape = LongShape {
            transactions: 10 + rng.below(60),
            keys: 3,
            is_mini: true,
            has_snapshots: rng.chance(60),
            stale_every: [0, 20][rng.below(2)],
            ops: 2,
            processes: 2 + rng.below(5),
            ..LONG
        };

        let history = long_history(&mut rng, shape);
        for isolation in Isolation::ALL {
            let holds = verified_verdict(&history, isolation, SolverOptions::default());
            assert_eq!(
                holds,
                verified_verdict(&history, isolation, without_shortcuts()),
                "{isolation}, seed {seed}"
            );

            // Except for prefix consistency, the verdict is known before the first step.
            let solver = Solver::new(&history, isolation, SolverOptions::default()).unwrap();
            assert!(isolation == Isolation::Prefix || solver.solution().holds().is_some());
            total += 1;
            held += u64::from(holds);
        }
    }

    println!("{held} of {total} hold");
    if depth::is_full() {
        assert!(held > total / 4);
        assert!(held < total * 3 / 4);
    }
}

#[test]
fn long_histories_do_not_overflow_the_stack() {
    let run = || {
        for (seed, has_snapshots) in [(1, false), (2, true)] {
            let history = long_history(
                &mut Rng(seed),
                LongShape { transactions: depth::scaled(20_000), keys: 30, has_snapshots, ..LONG },
            );
            for isolation in [Isolation::SnapshotIsolation, Isolation::StrictSerializable] {
                let holds = verified_verdict(&history, isolation, without_shortcuts());
                println!("{isolation}: {holds}");
            }
        }
    };
    run_with_small_stack(run);
}
