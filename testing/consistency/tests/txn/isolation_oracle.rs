//! Oracles that try every order of a small history of registers, for every isolation level, and comparisons
//! with the solver.

use std::collections::BTreeMap;

use quorate_consistency::txn::{
    CommitOrder, Isolation, Level, RegisterOp, Solution, Solver, SolverOptions, Status, TxnId, WeakOptions,
    check_weak,
};

use super::{
    common::txn::{Registers, any_permutation, commit_sets},
    proofs::is_valid_refutation,
};

/// The information that an oracle needs about a transaction.
struct TxnSummary {
    /// Its index in the history.
    index: usize,
    /// Each key that it reads from others, with the writer's index in the history; `None` for the initial
    /// value.
    reads: Vec<(u8, Option<usize>)>,
    /// The keys that it writes.
    writes: Vec<u8>,
}

/// The operations of these transactions; `None` if a read is wrong in any order.
fn summarize(history: &Registers, commit_set: &[usize]) -> Option<Vec<TxnSummary>> {
    // The transaction whose last write of a key has this value.
    let mut final_writers: BTreeMap<(u8, u32), usize> = BTreeMap::new();
    for index in commit_set {
        let mut own = BTreeMap::new();
        for op in &history.transactions()[*index].ops {
            if let RegisterOp::Write(key, value) = op {
                own.insert(*key, *value);
            }
        }
        final_writers.extend(own.into_iter().map(|written| (written, *index)));
    }

    let summary = |index: &usize| {
        let txn = &history.transactions()[*index];
        let mut reads = Vec::new();
        let mut own = BTreeMap::new();
        for op in &txn.ops {
            match op {
                RegisterOp::Write(key, value) => {
                    own.insert(*key, Some(*value));
                }
                RegisterOp::Read(..) if txn.status != Status::Committed => {}
                RegisterOp::Read(key, value) => match (own.get(key), value) {
                    (Some(own_value), value) if own_value == value => {}
                    (Some(_), _) => return None,
                    (None, None) => reads.push((*key, None)),
                    (None, Some(value)) => {
                        let from = *final_writers.get(&(*key, *value))?;
                        if from == *index {
                            return None;
                        }
                        reads.push((*key, Some(from)));
                    }
                },
            }
        }
        Some(TxnSummary { index: *index, reads, writes: own.into_keys().collect() })
    };
    commit_set.iter().map(summary).collect()
}

fn is_in_session(history: &Registers, one: usize, other: usize) -> bool {
    let txns = history.transactions();
    txns[one].process == txns[other].process && one < other
}

fn ended_before(history: &Registers, one: usize, other: usize) -> bool {
    let txns = history.transactions();
    history.has_real_time()
        && txns[one].status == Status::Committed
        && txns[one].ended().is_some_and(|ended| ended < txns[other].invoked())
}

/// Whether the level requires `one` to commit before `other` starts, because of their session or real time.
fn ends_before_start(history: &Registers, isolation: Isolation, one: usize, other: usize) -> bool {
    let is_real_time_order = REAL_TIME_LEVELS.contains(&isolation) && ended_before(history, one, other);
    is_real_time_order || is_in_session(history, one, other)
}

pub(crate) const REAL_TIME_LEVELS: [Isolation; 2] =
    [Isolation::StrongSnapshotIsolation, Isolation::StrictSerializable];
pub(crate) const SNAPSHOT_LEVELS: [Isolation; 2] =
    [Isolation::SnapshotIsolation, Isolation::StrongSnapshotIsolation];

/// Whether there is a commit order by the axioms of Biswas and Enea.
pub(crate) fn axiom_oracle(history: &Registers, isolation: Isolation) -> bool {
    commit_sets(history).into_iter().any(|commit_set| {
        summarize(history, &commit_set).is_some_and(|summaries| {
            let mut order = Vec::new();
            can_complete_order(history, isolation, &summaries, &mut order)
        })
    })
}

/// Whether `order`, which holds indexes of `summaries`, is the beginning of a commit order that the axioms
/// allow.
fn can_complete_order(
    history: &Registers,
    isolation: Isolation,
    summaries: &[TxnSummary],
    order: &mut Vec<usize>,
) -> bool {
    if order.len() == summaries.len() {
        return true;
    }
    (0..summaries.len()).any(|next| {
        if order.contains(&next) || !may_commit_next(history, isolation, summaries, order, next) {
            return false;
        }
        order.push(next);
        let found = can_complete_order(history, isolation, summaries, order);
        order.pop();
        found
    })
}

/// Whether the axioms allow `next` to commit after `order`. The names `t1` to `t4` and `phi` are those of
/// Biswas and Enea: `t3` reads from `t1`, and `phi` says whether the writer `t2` is visible to it.
fn may_commit_next(
    history: &Registers,
    isolation: Isolation,
    summaries: &[TxnSummary],
    order: &[usize],
    next: usize,
) -> bool {
    let t3 = &summaries[next];
    let must_precede = |one: &TxnSummary, other: &TxnSummary| {
        let is_read_from = other.reads.iter().any(|(_, from)| *from == Some(one.index));
        is_read_from || ends_before_start(history, isolation, one.index, other.index)
    };

    // The commit order agrees with sessions, reads and, at strong levels, real time.
    let is_placed = |index: usize| order.contains(&index);
    if (0..summaries.len())
        .any(|index| index != next && !is_placed(index) && must_precede(&summaries[index], t3))
    {
        return false;
    }

    let position = |index: usize| order.iter().position(|placed| *placed == index).unwrap();
    let phi = |t2: usize| {
        order.iter().any(|t4| {
            let is_t2_up_to_t4 = position(t2) <= position(*t4);
            let has_write_conflict = summaries[*t4].writes.iter().any(|key| t3.writes.contains(key));
            match isolation {
                Isolation::Serializable | Isolation::StrictSerializable => true,
                Isolation::Prefix => is_t2_up_to_t4 && must_precede(&summaries[*t4], t3),
                Isolation::SnapshotIsolation | Isolation::StrongSnapshotIsolation => {
                    is_t2_up_to_t4 && (must_precede(&summaries[*t4], t3) || has_write_conflict)
                }
            }
        })
    };

    // Every other writer of the key that is visible to `t3` must commit before `t1`.
    t3.reads.iter().all(|(key, from)| {
        let t1 = from.map(|from| summaries.iter().position(|txn| txn.index == from).unwrap());
        order.iter().all(|t2| {
            let is_visible_writer = Some(*t2) != t1 && summaries[*t2].writes.contains(key) && phi(*t2);
            !is_visible_writer || t1.is_some_and(|t1| position(*t2) < position(t1))
        })
    })
}

/// Simulates a store instead: transactions start and commit one after the other, and read what had been
/// committed when they started. At serializable levels they do everything at one moment.
pub(crate) fn store_oracle(history: &Registers, isolation: Isolation) -> bool {
    commit_sets(history).into_iter().any(|commit_set| {
        summarize(history, &commit_set).is_some_and(|summaries| {
            let stages = vec![Stage::Waiting; summaries.len()];
            simulate(history, isolation, &summaries, &stages, &BTreeMap::new())
        })
    })
}

/// The last writer of each key.
type Store = BTreeMap<u8, usize>;

#[derive(Clone)]
enum Stage {
    Waiting,
    /// The transaction has read this snapshot.
    Started(Store),
    Done,
}

/// Whether all transactions can finish, from these stages and this store.
fn simulate(
    history: &Registers,
    isolation: Isolation,
    summaries: &[TxnSummary],
    stages: &[Stage],
    store: &Store,
) -> bool {
    if stages.iter().all(|stage| matches!(stage, Stage::Done)) {
        return true;
    }

    let is_done = |index: usize| matches!(stages[index], Stage::Done);
    let is_serial = matches!(isolation, Isolation::Serializable | Isolation::StrictSerializable);
    (0..summaries.len()).any(|index| {
        let txn = &summaries[index];
        let mut next_stages = stages.to_vec();
        let written = || {
            let mut store = store.clone();
            store.extend(txn.writes.iter().map(|key| (*key, txn.index)));
            store
        };

        match &stages[index] {
            Stage::Waiting => {
                let may_start = (0..summaries.len()).all(|other| {
                    is_done(other)
                        || !ends_before_start(history, isolation, summaries[other].index, txn.index)
                });
                let reads_agree = txn.reads.iter().all(|(key, from)| store.get(key) == from.as_ref());
                if !may_start || !reads_agree {
                    return false;
                }
                if is_serial {
                    next_stages[index] = Stage::Done;
                    return simulate(history, isolation, summaries, &next_stages, &written());
                }
                next_stages[index] = Stage::Started(store.clone());
                simulate(history, isolation, summaries, &next_stages, store)
            }
            Stage::Started(snapshot) => {
                let is_unchanged = txn.writes.iter().all(|key| snapshot.get(key) == store.get(key));
                if SNAPSHOT_LEVELS.contains(&isolation) && !is_unchanged {
                    return false;
                }
                next_stages[index] = Stage::Done;
                simulate(history, isolation, summaries, &next_stages, &written())
            }
            Stage::Done => false,
        }
    })
}

/// Describes the solver's error, if it gets a history with a known verdict wrong.
pub(crate) fn sat_discrepancy(
    history: &Registers,
    holds: bool,
    options: SolverOptions,
) -> Option<&'static str> {
    Isolation::ALL.into_iter().find_map(|isolation| {
        let mut solver = Solver::new(history, isolation, options).unwrap();
        match solver.run(u64::MAX) {
            Solution::Holds(_) if !holds => Some("SAT: a violation was missed"),
            Solution::Violated(_) if holds => Some("SAT: a false violation"),
            Solution::Holds(order) if order.verify(history, isolation).is_err() => {
                Some("`CommitOrder::verify`: an invalid order")
            }
            Solution::Violated(why) if !is_valid_refutation(history, isolation, why) => {
                Some("`is_valid_refutation`: an invalid refutation")
            }
            Solution::Unknown(_) => Some("unknown"),
            Solution::Holds(_) | Solution::Violated(_) => None,
        }
    })
}

/// Describes the solver's error, if it disagrees with the oracle.
pub(crate) fn solver_discrepancy(history: &Registers, options: SolverOptions) -> Option<&'static str> {
    let mut verdicts = BTreeMap::new();
    for isolation in Isolation::ALL {
        let mut solver = Solver::new(history, isolation, options).unwrap();
        let solution = solver.run(u64::MAX).clone();
        let holds = axiom_oracle(history, isolation);
        match &solution {
            Solution::Holds(_) if !holds => return Some("`axiom_oracle`: a violation was missed"),
            Solution::Holds(order) if order.verify(history, isolation).is_err() => {
                return Some("`CommitOrder::verify`: an invalid order");
            }
            Solution::Violated(_) if holds => return Some("`axiom_oracle`: a false violation"),
            Solution::Violated(why) if !is_valid_refutation(history, isolation, why) => {
                return Some("`is_valid_refutation`: an invalid refutation");
            }
            Solution::Unknown(_) => return Some("unknown"),
            Solution::Holds(_) | Solution::Violated(_) => {}
        }
        verdicts.insert(isolation, holds);
    }

    // Each level that holds implies the weaker ones, down to causal consistency.
    for stronger in Isolation::ALL.into_iter().filter(|level| verdicts[level]) {
        for weaker in Isolation::ALL.into_iter().filter(|level| stronger.implies(*level)) {
            assert!(verdicts[&weaker], "{stronger} without {weaker}: {history:?}");
        }
    }
    let is_causal = check_weak(history, Level::Causal, WeakOptions::default()).unwrap().order.is_some();
    assert!(is_causal || !verdicts[&Isolation::Prefix], "{history:?}");
    None
}

/// Whether the verification of some order gives the wrong result. It tries all orders of a small history.
pub(crate) fn verify_disagrees_with_axioms(history: &Registers, isolation: Isolation) -> bool {
    let ids: Vec<TxnId> = history.ids().collect();
    commit_sets(history).into_iter().any(|commit_set| {
        let summaries = summarize(history, &commit_set);
        any_permutation(&mut (0..commit_set.len()).collect::<Vec<_>>(), 0, &mut |order| {
            let holds = summaries.as_ref().is_some_and(|summaries| {
                (0..order.len()).all(|index| {
                    may_commit_next(history, isolation, summaries, &order[..index], order[index])
                })
            });
            let given = CommitOrder::new(order.iter().map(|index| ids[commit_set[*index]]).collect());
            given.verify(history, isolation).is_ok() != holds
        })
    })
}
