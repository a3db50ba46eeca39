//! Sequential consistency, PRAM and the causal models, compared with their definitions.

use std::collections::BTreeMap;

use crate::common::{
    Domain, HistoryOf, Rng, SMALL, Shape,
    accesses::{
        Accesses, OpSet, Oracle, SPEC, Step, for_every_history, in_rounds, parse, partial_orders,
        random_programs, sequentially, simulate_replicas,
    },
    domains::{Kvs, for_every_domain},
    linearizable_history, run_with_small_stack,
};
use quorate_consistency::{
    BadPattern, CausalModel, Flaw, History, HistoryBuilder, Interval, Nondeterministic, Options, Outcome,
    RegisterHistory, Sequencer, SequentialVerdict, Unknown, Unsuitable, check, check_convergence,
    check_sequential,
    spec::{Access, RegisterRet},
};
use quorate_sim::depth;

/// Gives a test other histories than the tests that use the same seeds.
const SEED_SALT: u64 = 0x5e9 << 20;

/// Which models hold for a history.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is the verdict of a checker of its own")]
struct Verdicts {
    linearizable: bool,
    sequential: bool,
    causal_convergent: bool,
    causal_memory: bool,
    causal: bool,
    pram: bool,
}

impl Verdicts {
    const fn of(self, model: CausalModel) -> bool {
        match model {
            CausalModel::CausalConvergent => self.causal_convergent,
            CausalModel::CausalMemory => self.causal_memory,
            CausalModel::Causal => self.causal,
            CausalModel::Pram => self.pram,
        }
    }

    const fn to_array(self) -> [bool; 6] {
        [
            self.linearizable,
            self.sequential,
            self.causal_convergent,
            self.causal_memory,
            self.causal,
            self.pram,
        ]
    }

    /// `y` or `n` for each model, in the order of the fields.
    fn letters(self) -> String {
        self.to_array().into_iter().map(|holds| if holds { 'y' } else { 'n' }).collect()
    }
}

fn verdicts(history: &Accesses) -> Verdicts {
    let sequential = match check_sequential(&SPEC, history).unwrap() {
        SequentialVerdict::Ok(witness) => {
            assert_eq!(witness.verify_sequential(&SPEC, history), Ok(()));
            true
        }
        SequentialVerdict::Violation(_) => false,
        SequentialVerdict::Unknown(why) => panic!("{why:?}"),
    };

    let registers = RegisterHistory::new(&SPEC, history).unwrap();
    let causal = |model| registers.check_causal(model).is_ok();
    Verdicts {
        linearizable: check(&SPEC, history).is_ok(),
        sequential,
        causal_convergent: causal(CausalModel::CausalConvergent),
        causal_memory: causal(CausalModel::CausalMemory),
        causal: causal(CausalModel::Causal),
        pram: causal(CausalModel::Pram),
    }
}

/// Checks that each model that holds implies the weaker ones.
fn assert_lattice(verdicts: Verdicts, history: &Accesses) {
    let Verdicts { linearizable, sequential, causal_convergent, causal_memory, causal, pram } = verdicts;
    for (stronger, weaker) in [
        (linearizable, sequential),
        (sequential, causal_convergent),
        (sequential, causal_memory),
        (causal_convergent, causal),
        (causal_memory, causal),
        (causal_memory, pram),
    ] {
        assert!(!stronger || weaker, "{verdicts:?}: {history:?}");
    }
}

#[test]
fn litmus_tests_get_their_known_verdicts() {
    // The letters stand for linearizability, sequential consistency, CCv, CM, CC and PRAM.
    let table = [
        // Store buffering, message passing, write-to-read causality, independent reads of independent writes.
        ("w x1, r y0 | w y1, r x0", "nnyyyy"),
        ("w x1, w y1 | r y1, r x0", "nnnnnn"),
        ("w x1 | r x1, w y1 | r y1, r x0", "nnnnny"),
        ("w x1 | w y1 | r x1, r y0 | r y1, r x0", "nnyyyy"),
        // Two readers that see two writes in opposite orders, and two writers that do.
        ("w x1 | w x2 | r x1, r x2 | r x2, r x1", "nnnyyy"),
        ("w x1, r x2 | w x2, r x1", "nnnyyy"),
        // The first is convergent but not causal memory. The second is causal, but neither of these, nor
        // PRAM.
        ("w z1, w x1, w y1 | w x2, r z0, r y1, r x2", "nnynyn"),
        ("w x1 | w x2, r x1, r x2", "nnnnyn"),
        ("w x1, r x0", "nnnnnn"),
        // Load buffering.
        ("r x1, w y1 | r y1, w x1", "nnnnny"),
    ];

    for (text, expected) in table {
        let processes = parse(text);
        let history = in_rounds(&processes);
        assert_eq!(verdicts(&history).letters(), expected, "{text}");
    }

    let stale = sequentially(&parse("w x1 | r x0"));
    assert_eq!(verdicts(&stale).letters(), "nyyyyy", "a stale read");
}

fn assert_matches_definitions(processes: &[Vec<Step>], orders: &[Vec<OpSet>]) -> Verdicts {
    let history = in_rounds(processes);
    let oracle = Oracle::new(processes);
    let holds = verdicts(&history);
    assert_eq!(holds.sequential, oracle.is_sequential(), "{processes:?}");
    for model in CausalModel::ALL {
        assert_eq!(holds.of(model), oracle.holds_with_any_order(model, orders), "{model:?} {processes:?}");
        assert_eq!(holds.of(model), oracle.holds_with_least_order(model), "{model:?} {processes:?}");
    }

    assert_lattice(holds, &history);
    holds
}

#[test]
fn verdicts_on_all_small_histories_match_the_definitions() {
    let mut total = 0;
    let mut counts = [0_u64; 6];
    let count_max = if depth::is_full() { 4 } else { 3 };
    for count in 1..=count_max {
        let orders = partial_orders(count);
        // The numbers of operations of the processes.
        let shapes: &[&[usize]] = match count {
            1 => &[&[1]],
            2 => &[&[2], &[1, 1]],
            3 => &[&[3], &[2, 1], &[1, 1, 1]],
            _ => &[&[4], &[3, 1], &[2, 2], &[2, 1, 1]],
        };

        for sizes in shapes {
            for_every_history(sizes, |processes| {
                let holds = assert_matches_definitions(processes, &orders);
                total += 1;
                for (holds, count) in holds.to_array().iter().zip(&mut counts) {
                    *count += u64::from(*holds);
                }
            });
        }
    }

    println!("LIN SC CCv CM CC PRAM of {total}: {counts:?}");
    assert!(!depth::is_full() || total > 10_000, "{total}");
}

#[test]
fn verdicts_on_five_operations_match_the_definitions() {
    let orders = partial_orders(5);
    let mut counts = [0_u64; 6];
    for seed in 0..depth::scaled(6_000) {
        let mut rng = Rng(seed);
        let process_count = 2 + rng.below(2);
        let processes = random_programs(&mut rng, process_count, 5, 2);
        let holds = assert_matches_definitions(&processes, &orders);
        for (holds, count) in holds.to_array().iter().zip(&mut counts) {
            *count += u64::from(*holds);
        }
    }

    println!("LIN SC CCv CM CC PRAM: {counts:?}");
    let [_, sequential, convergent, memory, causal, pram] = counts;
    if depth::is_full() {
        assert!(sequential < convergent, "{counts:?}");
        assert!(sequential < memory, "{counts:?}");
        assert!(memory < causal, "{counts:?}");
        assert!(memory < pram, "{counts:?}");
    }
}

#[test]
fn verdicts_on_eight_operations_match_the_brute_force_oracle() {
    for seed in 0..depth::scaled(4_000) {
        let mut rng = Rng(seed);
        let process_count = 2 + rng.below(3);
        let processes = random_programs(&mut rng, process_count, 8, 3);
        let history = in_rounds(&processes);
        let oracle = Oracle::new(&processes);
        let holds = verdicts(&history);
        assert_eq!(holds.sequential, oracle.is_sequential(), "{processes:?}");
        for model in CausalModel::ALL {
            assert_eq!(holds.of(model), oracle.holds_with_least_order(model), "{model:?} {processes:?}");
        }
        assert_lattice(holds, &history);
    }
}

/// Checks the definition: tries every order that keeps the order within each process, with and without
/// pending operations.
fn has_sequential_order<S: Nondeterministic>(spec: &S, history: &History<S::Op, S::Ret>) -> bool {
    let mut processes: BTreeMap<u64, Vec<usize>> = BTreeMap::new();
    for (index, operation) in history.operations().iter().enumerate() {
        if !matches!(operation.outcome, Outcome::Failed) {
            processes.entry(operation.process).or_default().push(index);
        }
    }

    // Each entry has the remaining operations of each process, and the state of each key.
    let mut stack = vec![(processes.into_values().collect::<Vec<_>>(), BTreeMap::new())];
    while let Some((remaining, states)) = stack.pop() {
        if remaining.iter().flatten().all(|index| history.operations()[*index].ret().is_none()) {
            return true;
        }
        for (process, ids) in remaining.iter().enumerate().filter(|(_, ids)| !ids.is_empty()) {
            let operation = &history.operations()[ids[0]];
            let key = spec.key(&operation.op);
            let before = states.get(&key).cloned().unwrap_or_else(|| spec.init(&key));
            let mut next = Vec::new();
            spec.step_all(&before, &operation.op, operation.ret(), &mut next);
            for state in next {
                let mut remaining = remaining.clone();
                let mut states = states.clone();
                remaining[process].remove(0);
                states.insert(key.clone(), state);
                stack.push((remaining, states));
            }
        }
    }
    false
}

/// A linearizable history in which, half of the time, one operation gets a random result.
fn possibly_changed<D: Domain>(domain: &D, rng: &mut Rng, shape: Shape) -> HistoryOf<D> {
    let history = linearizable_history(domain, rng, shape);
    let target = rng.below(history.operations().len() * 2);
    let mut builder = HistoryBuilder::new();
    for event in history.events() {
        match event {
            quorate_consistency::Event::Call(id) => {
                let operation = history.get(*id).unwrap();
                builder.invoke(operation.process, operation.op.clone()).unwrap();
            }
            quorate_consistency::Event::Return(id) => {
                let operation = history.get(*id).unwrap();
                let mut ret = operation.ret().unwrap().clone();
                if id.index() == target {
                    ret = rng.pick(&domain.rets(&operation.op, id.index())).clone();
                }
                builder.ok(operation.process, ret).unwrap();
            }
        }
    }
    builder.finish()
}

#[test]
fn sequential_consistency_of_any_object_matches_the_brute_force_oracle() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let spec = domain.spec();
        let mut consistent = 0;
        let mut without_reductions = Options::default();
        without_reductions.reductions = quorate_consistency::Reductions::NONE;
        without_reductions.exact = true;
        for seed in 0..depth::scaled(600) {
            let history = possibly_changed(domain, &mut Rng(seed ^ SEED_SALT), SMALL);
            let verdict = check_sequential(&spec, &history).unwrap();
            let holds = verdict.is_sequential().unwrap();
            assert_eq!(holds, has_sequential_order(&spec, &history), "{history:?}");
            assert!(holds || !check(&spec, &history).is_ok(), "{history:?}");
            if let SequentialVerdict::Ok(witness) = &verdict {
                assert_eq!(witness.verify_sequential(&spec, &history), Ok(()));
            }

            let unreduced = Sequencer::new(&spec, &history, without_reductions).unwrap().run(u64::MAX);
            assert_eq!(unreduced.is_sequential(), Some(holds), "{history:?}");
            consistent += u32::from(holds);
        }

        println!("{name}: {consistent} are sequentially consistent");
        assert!(!depth::is_full() || consistent > 100, "{name}: {consistent}");
    }
    for_every_domain!(check_domain);
}

#[test]
fn sequential_consistency_is_not_local() {
    // Each key has an order on its own, but there is none for both together.
    let history = in_rounds(&parse("w x1, r y0 | w y1, r x0"));
    assert_eq!(check_sequential(&SPEC, &history).unwrap().is_sequential(), Some(false));
    for key in ["w x1 | r x0", "r y0 | w y1"] {
        let alone = in_rounds(&parse(key));
        assert_eq!(check_sequential(&SPEC, &alone).unwrap().is_sequential(), Some(true), "{key}");
    }
}

#[test]
fn a_sequential_witness_is_verified() {
    let good = sequentially(&parse("w x1, w x2 | r x1"));
    let SequentialVerdict::Ok(witness) = check_sequential(&SPEC, &good).unwrap() else { panic!() };
    assert_eq!(witness.verify_sequential(&SPEC, &good), Ok(()));
    assert!(matches!(witness.verify(&SPEC, &good), Err(Flaw::RealTime { .. })), "not linearizable");
    let other = sequentially(&parse("w x1, w x2 | r x2"));
    assert!(matches!(witness.verify_sequential(&SPEC, &other), Err(Flaw::Illegal { .. })));
}

#[test]
fn a_violation_shows_the_longest_order() {
    let history = in_rounds(&parse("w x1, r x0"));
    let SequentialVerdict::Violation(stuck) = check_sequential(&SPEC, &history).unwrap() else { panic!() };
    let ids = |ids: &[quorate_consistency::OpId]| ids.iter().map(|id| id.index()).collect::<Vec<_>>();
    assert_eq!((ids(&stuck.order), ids(&stuck.waiting)), (vec![0], vec![1]));
}

#[test]
fn sequential_steps_can_be_divided_and_limited() {
    let spec = Kvs.spec();
    let mut unknown = 0;
    let mut memo_full = 0;
    for seed in 0..300 {
        let history = possibly_changed(&Kvs, &mut Rng(seed), Shape { operations: 14, ..SMALL });
        let mut uninterrupted = Sequencer::new(&spec, &history, Options::default()).unwrap();
        let verdict = uninterrupted.run(u64::MAX);
        let mut stepwise = Sequencer::new(&spec, &history, Options::default()).unwrap();
        loop {
            match stepwise.run(3) {
                SequentialVerdict::Unknown(why) => assert_eq!(why, Unknown::Steps),
                last => {
                    assert_eq!(last, verdict);
                    break;
                }
            }
            unknown += 1;
        }

        assert_eq!(stepwise.steps(), uninterrupted.steps());
        assert_eq!(stepwise.run(1), verdict, "the verdict is final");

        let mut options = Options::default();
        options.memo_entries_max = 12;
        match Sequencer::new(&spec, &history, options).unwrap().run(u64::MAX) {
            SequentialVerdict::Unknown(why) => {
                assert_eq!(why, Unknown::Memo);
                memo_full += 1;
            }
            other => assert_eq!(other, verdict),
        }
    }

    assert!(unknown > 300 && memo_full > 30, "{unknown} {memo_full}");
}

#[test]
fn histories_of_simulated_replicas_satisfy_their_model() {
    for model in CausalModel::ALL {
        let mut rejected_by_another_model = 0;
        for seed in 0..depth::scaled(1_500) {
            let mut rng = Rng(seed);
            let processes = 2 + rng.below(5);
            let operations = 10 + rng.below(80);
            let steps = simulate_replicas(&mut rng, model, processes, operations);
            let history = in_rounds(&steps);
            let registers = RegisterHistory::new(&SPEC, &history).unwrap();
            assert_eq!(registers.check_causal(model), Ok(()), "{model:?} {steps:?}");
            let holds = CausalModel::ALL.map(|model| registers.check_causal(model).is_ok());
            let [pram, causal, convergent, memory] = holds;
            if memory {
                assert!(causal && pram, "{steps:?}");
            }
            if convergent {
                assert!(causal, "{steps:?}");
            }
            rejected_by_another_model += u64::from(holds.contains(&false));
        }

        println!("{model:?}: {rejected_by_another_model} of 1500 violate another model");
        assert!(!depth::is_full() || rejected_by_another_model > 0, "{model:?}");
    }
}

#[test]
fn bad_patterns_name_their_operations() {
    let found = |text: &str, model| {
        let history = in_rounds(&parse(text));
        RegisterHistory::new(&SPEC, &history).unwrap().check_causal(model).unwrap_err()
    };

    let message = |text: &str, model| found(text, model).to_string();
    // Operations are numbered round by round.
    assert_eq!(message("r x7", CausalModel::Pram), "#0 reads a value that was never written");
    assert!(
        matches!(found("r x1, w y1 | r y1, w x1", CausalModel::Causal), BadPattern::CyclicCo { cycle } if cycle.len() == 4)
    );
    assert_eq!(
        message("w x1, w y1 | r y1, r x0", CausalModel::Causal),
        "#3 reads the initial value although #0 is causally before it"
    );
    assert_eq!(
        message("w x1, w x2, w y3 | r y3, r x1", CausalModel::Causal),
        "#3 reads from #0 although #2 is causally between them"
    );
    assert!(matches!(
        found("w x1, r x2 | w x2, r x1", CausalModel::CausalConvergent),
        BadPattern::CyclicCf { cycle } if cycle.len() == 2
    ));
    assert_eq!(
        message("w z1, w x1, w y1 | w x2, r z0, r y1, r x2", CausalModel::CausalMemory),
        "for process 1, #0 is before #3, which reads the initial value"
    );
    assert!(matches!(
        found("w x1 | w x2, r x1, r x2", CausalModel::CausalMemory),
        BadPattern::CyclicHb { process: 1, cycle } if cycle.len() >= 2
    ));
}

#[test]
fn unsuitable_histories_are_rejected() {
    let rejection =
        |text: &str| RegisterHistory::new(&SPEC, &in_rounds(&parse(text))).unwrap_err().to_string();
    assert_eq!(rejection("w x1, r x1 | w x1"), "operations #0 and #1 write the same value to the same key");
    assert_eq!(rejection("w x1, w x0"), "operation #1 writes the initial value of its key");
    RegisterHistory::new(&SPEC, &in_rounds(&parse("w x1 | w y1"))).unwrap();

    let interval = |process, op, called, returned| Interval { process, op, called, returned };
    let wrong = [interval(0, Access::Read('x'), 0, Some((1, RegisterRet::Written)))];
    let wrong = RegisterHistory::new(&SPEC, &History::from_intervals(wrong).unwrap()).unwrap_err();
    assert!(matches!(wrong, Unsuitable::WrongReturn { op } if op.index() == 0));
    let twice = [
        interval(7, Access::Write('x', 1), 0, Some((5, RegisterRet::Written))),
        interval(7, Access::Read('x'), 3, Some((9, RegisterRet::Value(1)))),
    ];

    let twice = History::from_intervals(twice).unwrap();
    let error = RegisterHistory::new(&SPEC, &twice).unwrap_err();
    assert!(matches!(error, Unsuitable::Overlapping { process: 7, .. }));
    assert_eq!(check_sequential(&SPEC, &twice).unwrap_err(), error);
}

#[test]
fn a_pending_write_may_be_read_and_a_failed_one_may_not() {
    let history = |is_failed: bool| {
        let mut builder = HistoryBuilder::new();
        builder.invoke(0, Access::Write('x', 1)).unwrap();
        if is_failed {
            builder.fail(0).unwrap()
        } else {
            builder.info(0).unwrap()
        };
        builder.invoke(1, Access::Read('x')).unwrap();
        builder.ok(1, RegisterRet::Value(1)).unwrap();
        builder.invoke(2, Access::Read('x')).unwrap();
        builder.info(2).unwrap();
        builder.finish()
    };

    assert_eq!(verdicts(&history(true)).letters(), "nnnnnn", "the write has failed");
    assert_eq!(verdicts(&history(false)).letters(), "yyyyyy", "the write is pending");
}

#[test]
fn long_histories_do_not_overflow_the_stack() {
    let check_history = || {
        let mut rng = Rng(1);
        let mut builder = HistoryBuilder::new();
        let mut values = [0_u64; 16];
        for nth in 0..depth::scaled(100_000_u64) {
            let process = nth % 10;
            let key = rng.below(16);
            if rng.chance(50) {
                values[key] = nth + 1;
                builder.invoke(process, Access::Write(key, nth + 1)).unwrap();
                builder.ok(process, RegisterRet::Written).unwrap();
            } else {
                builder.invoke(process, Access::Read(key)).unwrap();
                builder.ok(process, RegisterRet::Value(values[key])).unwrap();
            }
        }

        let spec = quorate_consistency::spec::Registers::new(0);
        let history = builder.finish();
        let registers = RegisterHistory::new(&spec, &history).unwrap();
        for model in CausalModel::ALL {
            assert_eq!(registers.check_causal(model), Ok(()), "{model:?}");
        }
        assert_eq!(check_sequential(&spec, &history).unwrap().is_sequential(), Some(true));
    };
    run_with_small_stack(check_history);
}

#[test]
fn check_convergence_counts_agreeing_keys_and_reports_divergent_reads() {
    let converge = |text: &str| check_convergence(&sequentially(&parse(text)));
    let agreed = converge("w x1, w y2 | r x1 | r x1, r y2").unwrap();
    assert_eq!((agreed.agreed, agreed.unread, agreed.unsettled), (1, 1, 0));

    let diverged = converge("w x1 | w x2 | r x1, r x2 | r x2, r x1").unwrap_err();
    assert_eq!((diverged.one.index(), diverged.other.index()), (3, 5));

    // Reads before the return of the last write do not count.
    assert_eq!(converge("r x0 | w x1 | r x1").unwrap().agreed, 0);

    // A pending write may still take effect, so reads that differ are no divergence.
    let mut builder = HistoryBuilder::new();
    builder.invoke(0, Access::Write('x', 1)).unwrap();
    builder.info(0).unwrap();
    for (process, seen) in [(1, 0), (2, 1)] {
        builder.invoke(process, Access::Read('x')).unwrap();
        builder.ok(process, RegisterRet::Value(seen)).unwrap();
    }

    assert_eq!(check_convergence(&builder.finish()).unwrap().unsettled, 1);
}
