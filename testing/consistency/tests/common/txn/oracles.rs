//! Oracles that decide an isolation level by trying every order of the transactions.

use std::collections::{BTreeMap, BTreeSet};

use quorate_consistency::txn::{History, Level, ListOp, RegisterOp, Status, Transaction};

use super::Registers;

/// All sets of transactions that may have committed: the committed ones with every subset of those that have
/// an unknown outcome. A transaction is given by its index in the history.
pub fn commit_sets<O>(history: &History<O>) -> Vec<Vec<usize>> {
    let with_status = |status: Status| {
        let txns = history.transactions().iter().enumerate();
        txns.filter(move |(_, txn)| txn.status == status).map(|(index, _)| index).collect::<Vec<_>>()
    };

    let committed = with_status(Status::Committed);
    let unknown = with_status(Status::Unknown);
    let subset = |bits: usize| {
        let mut commit_set = committed.clone();
        for (bit, txn) in unknown.iter().enumerate() {
            if bits >> bit & 1 == 1 {
                commit_set.push(*txn);
            }
        }
        commit_set
    };
    (0..1 << unknown.len()).map(subset).collect()
}

/// Whether the predicate holds for any order of the items. Those before `fixed_count` keep their places.
pub fn any_permutation(
    items: &mut [usize],
    fixed_count: usize,
    predicate: &mut dyn FnMut(&[usize]) -> bool,
) -> bool {
    if fixed_count == items.len() {
        return predicate(items);
    }
    for index in fixed_count..items.len() {
        items.swap(fixed_count, index);
        let found = any_permutation(items, fixed_count + 1, predicate);
        items.swap(fixed_count, index);
        if found {
            return true;
        }
    }
    false
}

/// A read of a key that its own transaction has not written before.
struct ExternalRead {
    key: u8,
    /// The transaction that wrote the value; `None` for the initial value.
    writer: Option<usize>,
}

/// The external reads of each transaction, in their order; `None` if a read is wrong in any commit order.
fn external_reads(history: &Registers, commit_set: &[usize]) -> Option<BTreeMap<usize, Vec<ExternalRead>>> {
    let txns = history.transactions();
    let mut reads_by_txn = BTreeMap::new();
    for &reader in commit_set {
        let reads: &mut Vec<_> = reads_by_txn.entry(reader).or_default();
        if txns[reader].status != Status::Committed {
            continue;
        }

        let ops = &txns[reader].ops;
        for (op_index, op) in ops.iter().enumerate() {
            let RegisterOp::Read(key, value) = *op else { continue };
            if let Some(own_value) = last_write(&ops[..op_index], key) {
                if value != Some(own_value) {
                    return None;
                }
            } else if value.is_none() {
                reads.push(ExternalRead { key, writer: None });
            } else {
                let is_writer = |txn: &usize| *txn != reader && last_write(&txns[*txn].ops, key) == value;
                let writer = commit_set.iter().copied().find(is_writer)?;
                reads.push(ExternalRead { key, writer: Some(writer) });
            }
        }
    }
    Some(reads_by_txn)
}

fn last_write(ops: &[RegisterOp<u8, u32>], key: u8) -> Option<u32> {
    ops.iter().rev().find_map(|op| match op {
        RegisterOp::Write(op_key, value) if *op_key == key => Some(*value),
        _ => None,
    })
}

/// Whether this commit order explains the history at a level, directly by the axioms of Biswas and Enea.
pub fn satisfies_axioms(history: &Registers, level: Level, order: &[usize]) -> bool {
    let Some(reads_by_txn) = external_reads(history, order) else { return false };
    let rank: BTreeMap<usize, usize> = order.iter().enumerate().map(|(rank, txn)| (*txn, rank)).collect();
    let txns = history.transactions();

    // The commit order must contain the session order and the reads-from relation.
    let mut precedes = BTreeSet::new();
    for &first in order {
        for &second in order {
            let is_session_order = txns[first].process == txns[second].process && first < second;
            let is_read_from = reads_by_txn[&second].iter().any(|read| read.writer == Some(first));
            if is_session_order || is_read_from {
                precedes.insert((first, second));
            }
        }
    }
    if precedes.iter().any(|(first, second)| rank[first] >= rank[second]) {
        return false;
    }
    if level == Level::Causal {
        precedes = transitive_closure(&precedes);
    }

    // Any other writer of the key that is visible to a read must commit before the writer that it reads from.
    for (&reader, reads) in &reads_by_txn {
        for (read_index, read) in reads.iter().enumerate() {
            for &other in order {
                if Some(other) == read.writer || last_write(&txns[other].ops, read.key).is_none() {
                    continue;
                }
                let is_visible = match level {
                    Level::ReadCommitted => {
                        reads[..read_index].iter().any(|earlier| earlier.writer == Some(other))
                    }
                    Level::ReadAtomic | Level::Causal => precedes.contains(&(other, reader)),
                };
                let commits_earlier = read.writer.is_some_and(|writer| rank[&other] < rank[&writer]);
                if is_visible && !commits_earlier {
                    return false;
                }
            }
        }
    }
    true
}

/// Warshall's algorithm, for a relation that is given as pairs.
pub fn transitive_closure<T: Copy + Ord>(pairs: &BTreeSet<(T, T)>) -> BTreeSet<(T, T)> {
    let mut closure = pairs.clone();
    let middles: BTreeSet<T> = pairs.iter().map(|(from, _)| *from).collect();
    for middle in middles {
        let sources: Vec<T> = closure.iter().filter(|(_, to)| *to == middle).map(|(from, _)| *from).collect();
        let targets: Vec<T> = closure.iter().filter(|(from, _)| *from == middle).map(|(_, to)| *to).collect();
        for source in sources {
            closure.extend(targets.iter().map(|target| (source, *target)));
        }
    }
    closure
}

/// Whether any commit order explains the history at this level.
pub fn weak_oracle(history: &Registers, level: Level) -> bool {
    commit_sets(history).into_iter().any(|mut commit_set| {
        any_permutation(&mut commit_set, 0, &mut |order| satisfies_axioms(history, level, order))
    })
}

/// The order that a serial execution must respect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    Any,
    Session,
    RealTime,
}

fn may_precede<O>(history: &History<O>, order: Order, first: usize, second: usize) -> bool {
    let first = &history.transactions()[first];
    let second = &history.transactions()[second];
    match order {
        Order::Any => true,
        Order::Session => first.process != second.process || first.invoked() < second.invoked(),
        Order::RealTime => second.ended().is_none_or(|ended| ended > first.invoked()),
    }
}

/// The versions of each key.
pub(super) type State = BTreeMap<u8, Vec<u32>>;

/// An operation that can be executed on a state.
pub trait Replayable {
    /// The value that it adds, with its key.
    fn added(&self) -> Option<(u8, u32)>;
    /// Whether its result agrees with the state.
    fn result_agrees_with(&self, state: &State) -> bool;
}

impl Replayable for ListOp<u8, u32> {
    fn added(&self) -> Option<(u8, u32)> {
        if let Self::Append(key, value) = self { Some((*key, *value)) } else { None }
    }

    fn result_agrees_with(&self, state: &State) -> bool {
        let Self::Read(key, values) = self else { return true };
        state.get(key).map_or(&[][..], Vec::as_slice) == values
    }
}

impl Replayable for RegisterOp<u8, u32> {
    fn added(&self) -> Option<(u8, u32)> {
        if let Self::Write(key, value) = self { Some((*key, *value)) } else { None }
    }

    fn result_agrees_with(&self, state: &State) -> bool {
        let Self::Read(key, value) = self else { return true };
        state.get(key).and_then(|versions| versions.last()) == value.as_ref()
    }
}

/// The state after a transaction; `None` if its reads do not agree with the state.
fn replay<O: Replayable>(txn: &Transaction<O>, mut state: State) -> Option<State> {
    for op in &txn.ops {
        if txn.status == Status::Committed && !op.result_agrees_with(&state) {
            return None;
        }
        if let Some((key, value)) = op.added() {
            state.entry(key).or_default().push(value);
        }
    }
    Some(state)
}

/// Whether any serial order of all committed transactions, and some with an unknown outcome, explains a
/// history.
pub fn serial_oracle<O: Replayable>(history: &History<O>, order: Order) -> bool {
    fn search<O: Replayable>(history: &History<O>, order: Order, remaining: &[usize], state: &State) -> bool {
        if remaining.is_empty() {
            return true;
        }
        remaining.iter().any(|next| {
            let rest: Vec<_> = remaining.iter().copied().filter(|other| other != next).collect();
            if !rest.iter().all(|other| may_precede(history, order, *next, *other)) {
                return false;
            }
            let Some(state) = replay(&history.transactions()[*next], state.clone()) else { return false };
            search(history, order, &rest, &state)
        })
    }
    commit_sets(history).iter().any(|commit_set| search(history, order, commit_set, &State::new()))
}

/// Whether any order of starts and commits explains a history. Each transaction reads what had been committed
/// at its start, and no transaction commits a key that another one has committed since (Berenson et al.,
/// SIGMOD 1995, §4.2).
pub fn snapshot_oracle<O: Replayable>(history: &History<O>) -> bool {
    #[derive(Clone)]
    struct Running {
        index: usize,
        snapshot: State,
    }

    fn search<O: Replayable>(
        history: &History<O>,
        waiting: &[usize],
        running: &[Running],
        state: &State,
    ) -> bool {
        if waiting.is_empty() && running.is_empty() {
            return true;
        }

        let can_start = |txn: &usize| {
            if replay(&history.transactions()[*txn], state.clone()).is_none() {
                return false;
            }
            let waiting: Vec<_> = waiting.iter().copied().filter(|other| other != txn).collect();
            let mut running = running.to_vec();
            running.push(Running { index: *txn, snapshot: state.clone() });
            search(history, &waiting, &running, state)
        };

        let can_commit = |txn: &Running| {
            let mut next_state = state.clone();
            for (key, value) in history.transactions()[txn.index].ops.iter().filter_map(O::added) {
                if txn.snapshot.get(&key) != state.get(&key) {
                    return false;
                }
                next_state.entry(key).or_default().push(value);
            }
            let running: Vec<_> = running.iter().filter(|other| other.index != txn.index).cloned().collect();
            search(history, waiting, &running, &next_state)
        };

        waiting.iter().any(can_start) || running.iter().any(can_commit)
    }
    commit_sets(history).iter().any(|commit_set| search(history, commit_set, &[], &State::new()))
}
