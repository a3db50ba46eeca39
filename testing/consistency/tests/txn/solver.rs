//! Prefix consistency, snapshot isolation and serializability of registers: small histories, compared with
//! oracles that try every order.

use super::{
    common::{Rng, txn::Registers},
    executions::{SatSize, SmallShape, random_history, random_shape, sat_history},
    isolation_oracle::{
        axiom_oracle, sat_discrepancy, solver_discrepancy, store_oracle, verify_disagrees_with_axioms,
    },
};
use quorate_consistency::txn::{Isolation, Refutation, Solution, Solver, SolverOptions, Unresolved, solve};
use quorate_sim::depth;

const HISTORIES: u64 = 10_000;

fn without_shortcuts() -> SolverOptions {
    let mut options = SolverOptions::default();
    options.shortcuts = false;
    options
}

#[test]
fn solver_verdicts_on_small_histories_match_the_oracle() {
    let mut holds_count = [0; 5];
    for seed in 0..depth::scaled(HISTORIES) {
        let mut rng = Rng(seed);
        let shape = random_shape(&mut rng);
        let history = random_history(&mut rng, shape);
        for options in [SolverOptions::default(), without_shortcuts()] {
            assert_eq!(solver_discrepancy(&history, options), None, "seed {seed}: {history:?}");
        }
        for (isolation, holds_count) in Isolation::ALL.into_iter().zip(&mut holds_count) {
            *holds_count += u64::from(axiom_oracle(&history, isolation));
        }
    }

    println!("of {HISTORIES} histories, the levels hold in {holds_count:?}");
    if depth::is_full() {
        let balanced = HISTORIES / 10..HISTORIES * 9 / 10;
        assert!(holds_count.iter().all(|count| balanced.contains(count)), "{holds_count:?}");
    }
}

#[test]
fn the_axiomatic_and_the_operational_oracle_agree() {
    for seed in 0..depth::scaled(HISTORIES / 10) {
        let mut rng = Rng(seed + 1_000_000);
        let shape = SmallShape { transactions: 2 + rng.below(3), ..random_shape(&mut rng) };
        let history = random_history(&mut rng, shape);
        for isolation in Isolation::ALL {
            let axioms = axiom_oracle(&history, isolation);
            let store = store_oracle(&history, isolation);
            assert_eq!(axioms, store, "{isolation}, seed {seed}: {history:?}");
            if history.transactions().len() < 5 {
                assert!(
                    !verify_disagrees_with_axioms(&history, isolation),
                    "{isolation}, seed {seed}: {history:?}"
                );
            }
        }
    }
}

#[test]
fn the_solver_decides_encoded_sat_instances() {
    let mut solved = 0;
    let mut forced = 0;
    let mut case_splits = 0;
    let mut exhausted = 0;
    for seed in 0..depth::scaled(HISTORIES / 20) {
        let mut rng = Rng(seed);
        // Every fourth history has several independent instances.
        let sizes = if seed % 4 == 0 {
            [(3, 5), (5, 10), (4, 12), (3, 4)]
                .map(|(variables, clauses)| SatSize { variables, clauses })
                .to_vec()
        } else {
            let variables = 3 + rng.below(7);
            vec![SatSize { variables, clauses: variables * 2 + rng.below(variables * 4) }]
        };

        let (history, holds) = sat_history(&mut rng, &sizes);
        for options in [SolverOptions::default(), without_shortcuts()] {
            assert_eq!(sat_discrepancy(&history, holds, options), None, "seed {seed}: {history:?}");
        }
        match solve(&history, Isolation::Serializable, u64::MAX).unwrap() {
            Solution::Violated(Refutation::Forced(_)) => forced += 1,
            Solution::Violated(Refutation::EitherWay { .. }) => case_splits += 1,
            Solution::Violated(Refutation::Exhausted { .. }) => exhausted += 1,
            _ => solved += 1,
        }
    }

    println!("solved: {solved}, forced: {forced}, case splits: {case_splits}, exhausted: {exhausted}");
    if depth::is_full() {
        assert!(solved > 100);
        assert!(case_splits > 100);
        assert!(exhausted > 0);
    }
}

#[test]
fn the_solution_does_not_depend_on_how_the_steps_are_divided() {
    let mut unknown = 0;
    for seed in 0..60 {
        let mut rng = Rng(seed);
        let (sat, _) = sat_history(&mut rng, &[SatSize { variables: 5, clauses: 18 }]);
        let shape = SmallShape { transactions: 8, ..random_shape(&mut rng) };
        for (history, isolation) in
            [(sat, Isolation::ALL[rng.below(5)]), (random_history(&mut rng, shape), Isolation::Serializable)]
        {
            let mut uninterrupted = Solver::new(&history, isolation, without_shortcuts()).unwrap();
            let expected = uninterrupted.run(u64::MAX).clone();

            let mut stepwise = Solver::new(&history, isolation, without_shortcuts()).unwrap();
            let mut granted = 0_u64;
            while matches!(stepwise.run(1), Solution::Unknown(Unresolved::Steps)) {
                granted += 1;
                assert!(granted <= uninterrupted.steps(), "seed {seed}");
                unknown += 1;
            }
            assert_eq!(
                (stepwise.solution(), stepwise.steps()),
                (&expected, uninterrupted.steps()),
                "seed {seed}"
            );

            // A decided verdict no longer changes.
            assert_eq!(stepwise.run(1), &expected);
            if uninterrupted.steps() > 0 {
                assert_eq!(
                    solve_with(&history, isolation, uninterrupted.steps() / 2),
                    Solution::Unknown(Unresolved::Steps)
                );
            }
        }
    }

    println!("unknown after {unknown} steps");
    assert!(unknown > 10_000);
}

fn solve_with(history: &Registers, isolation: Isolation, steps: u64) -> Solution<u8> {
    Solver::new(history, isolation, without_shortcuts()).unwrap().run(steps).clone()
}

#[test]
fn exceeding_a_solver_limit_gives_unknown() {
    let (history, _) = sat_history(&mut Rng(1), &[SatSize { variables: 9, clauses: 12 }]);
    let mut options = without_shortcuts();
    options.cells_max = 10;
    let mut solver = Solver::new(&history, Isolation::Serializable, options).unwrap();
    assert_eq!(solver.run(u64::MAX), &Solution::Unknown(Unresolved::Cells));

    options = without_shortcuts();
    options.pairs_max = 8;
    let mut solver = Solver::new(&history, Isolation::Serializable, options).unwrap();
    assert_eq!(solver.run(u64::MAX), &Solution::Unknown(Unresolved::Pairs));
    assert_eq!(solve(&history, Isolation::Serializable, 0).unwrap().holds(), None);
}
