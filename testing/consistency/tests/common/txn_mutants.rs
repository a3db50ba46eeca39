//! The random checks that catch the mutants in `txn`.

use quorate_consistency::txn::{Bank, Options, SolverOptions, WeakOptions};

use super::{
    Discrepancy,
    anomaly_oracle::register_discrepancy,
    common::{
        Rng,
        txn::{Kind, Shape, as_registers, key_assumptions, list_discrepancy, lists, weak_discrepancy},
    },
    executions::{SatSize, random_history, random_shape, sat_history},
    isolation_oracle::{sat_discrepancy, solver_discrepancy},
    workloads::{self, BankBug},
};

/// Compares the checks of lists, registers, banks and groups with oracles.
pub(super) fn transactions(seed: u64) -> Option<Discrepancy> {
    let mut rng = Rng(seed);
    let kind = [Kind::Correct, Kind::Changed, Kind::AnyPrefix][rng.below(3)];
    let is_read_at_end = rng.chance(50);
    let shape = Shape {
        transactions: 2 + rng.below(3),
        keys: 2,
        ops: 3,
        processes: 3,
        aborted_percent: 12,
        unknown_percent: if rng.chance(50) { 0 } else { 8 },
        is_read_at_end,
    };

    let history = lists(&mut rng, kind, shape);
    let registers = as_registers(&history);
    if let Some(discrepancy) = list_discrepancy(&history, Options::default()) {
        return Some(Discrepancy::new(discrepancy, "lists"));
    }
    if let Some(discrepancy) = weak_discrepancy(&registers, WeakOptions::default()) {
        return Some(Discrepancy::new(discrepancy, "registers"));
    }

    let options = *rng.pick(&key_assumptions());
    if let Some(discrepancy) = register_discrepancy(&registers, options) {
        return Some(Discrepancy::new(discrepancy, "registers"));
    }

    let bug = [BankBug::None, BankBug::Torn, BankBug::Overdrawn][rng.below(3)];
    let mut bank = Bank::default();
    bank.total = Some(workloads::TOTAL);
    if let Some(discrepancy) = workloads::bank_discrepancy(&workloads::bank(&mut rng, bug, 10), &bank) {
        return Some(Discrepancy::new(discrepancy, "banks"));
    }

    let groups = workloads::groups(&mut rng, 4);
    workloads::long_fork_discrepancy(&groups, Options::default())
        .map(|discrepancy| Discrepancy::new(discrepancy, "groups"))
}

/// Compares the solver with an oracle, and with SAT instances whose answer is known.
pub(super) fn solver(seed: u64) -> Option<Discrepancy> {
    let mut rng = Rng(seed);
    let mut options = SolverOptions::default();
    options.shortcuts = rng.chance(50);
    if rng.chance(20) {
        let size = SatSize { variables: 6, clauses: 20 + rng.below(8) };
        let (history, holds) = sat_history(&mut rng, &[size]);
        return sat_discrepancy(&history, holds, options)
            .map(|discrepancy| Discrepancy::new(discrepancy, "SAT instances"));
    }

    let shape = random_shape(&mut rng);
    solver_discrepancy(&random_history(&mut rng, shape), options)
        .map(|discrepancy| Discrepancy::new(discrepancy, "registers"))
}
