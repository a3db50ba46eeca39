//! What each transaction has read. A transaction *sees* those whose values it reads.

use std::collections::BTreeMap;

use quorate_consistency::{
    format::Value,
    txn::{ListOp, Status, Transaction},
};

use super::Lists;

/// An appended value with the key of its list.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Append<'a> {
    pub(super) key: &'a Value,
    pub(super) value: &'a Value,
}

/// The reads of one transaction.
#[derive(Default)]
pub(super) struct View<'a> {
    /// The other transactions that it sees, by rank.
    pub(super) seen: Vec<usize>,
    /// The lists that it reads, by key, without its own values.
    pub(super) snapshot: BTreeMap<&'a Value, &'a [Value]>,
}

/// The reads of all transactions, each of which is given by its index in the history.
///
/// The history must have no anomaly that read atomic forbids. Then each read is a prefix of the longest one,
/// the reads of a transaction agree with each other, and no transactions see each other in a cycle.
pub(super) struct Views<'a> {
    pub(super) history: &'a Lists,
    pub(super) by_txn: Vec<View<'a>>,
    /// The committed transactions, each after those that it sees. One of unknown outcome has committed if it
    /// is seen.
    pub(super) committed: Vec<usize>,
    /// The rank of each committed transaction, which is its index in `committed`.
    pub(super) ranks: Vec<usize>,
    /// The index of each value in its list, if it was read.
    positions: BTreeMap<Append<'a>, usize>,
}

impl<'a> Views<'a> {
    pub(super) fn new(history: &'a Lists) -> Self {
        let mut writers = BTreeMap::new();
        for (txn, transaction) in history.transactions().iter().enumerate() {
            writers.extend(appends(transaction).map(|append| (append, txn)));
        }

        let mut positions = BTreeMap::new();
        let mut writers_by_key: BTreeMap<&Value, Vec<usize>> = BTreeMap::new();
        for (key, values) in longest_reads(history) {
            let of_key = writers_by_key.entry(key).or_default();
            for (position, value) in values.iter().enumerate() {
                let append = Append { key, value };
                positions.insert(append, position);
                of_key.extend(writers.get(&append));
            }
        }

        let mut by_txn = Vec::new();
        for (txn, transaction) in history.transactions().iter().enumerate() {
            let mut view = View::default();
            for (key, values) in reads(transaction) {
                let writers = writers_by_key[key].iter().take(values.len());
                let others: Vec<usize> = writers.copied().take_while(|writer| *writer != txn).collect();
                view.snapshot.insert(key, &values[..others.len()]);
                view.seen.extend(others);
            }

            view.seen.sort_unstable();
            view.seen.dedup();
            by_txn.push(view);
        }

        let committed = committed_in_order(history, &by_txn);
        let mut ranks = vec![0; by_txn.len()];
        for (rank, txn) in committed.iter().enumerate() {
            ranks[*txn] = rank;
        }
        for view in &mut by_txn {
            view.seen.sort_unstable_by_key(|txn| ranks[*txn]);
        }
        Self { history, by_txn, committed, ranks, positions }
    }

    pub(super) fn appends(&self, txn: usize) -> impl Iterator<Item = Append<'a>> + use<'a> {
        appends(&self.history.transactions()[txn])
    }

    /// The index of a value in its list. Values that were never read come last.
    pub(super) fn position(&self, append: Append<'a>) -> usize {
        self.positions.get(&append).copied().unwrap_or(usize::MAX)
    }
}

fn appends(transaction: &Transaction<ListOp<Value, Value>>) -> impl Iterator<Item = Append<'_>> {
    transaction.ops.iter().filter_map(|op| match op {
        ListOp::Append(key, value) => Some(Append { key, value }),
        ListOp::Read(..) => None,
    })
}

/// The key and the result of each read. Results are known only if the transaction was acknowledged.
fn reads(transaction: &Transaction<ListOp<Value, Value>>) -> impl Iterator<Item = (&Value, &[Value])> {
    let ops = if transaction.status == Status::Committed { transaction.ops.as_slice() } else { &[] };
    ops.iter().filter_map(|op| match op {
        ListOp::Read(key, values) => Some((key, values.as_slice())),
        ListOp::Append(..) => None,
    })
}

fn longest_reads(history: &Lists) -> BTreeMap<&Value, &[Value]> {
    let mut longest_reads = BTreeMap::new();
    for (key, values) in history.transactions().iter().flat_map(reads) {
        let longest = longest_reads.entry(key).or_insert(values);
        if longest.len() < values.len() {
            *longest = values;
        }
    }
    longest_reads
}

/// Sorts the committed transactions topologically, with a depth-first search. The result stays close to the
/// order of the history.
fn committed_in_order(history: &Lists, views: &[View<'_>]) -> Vec<usize> {
    enum Task {
        Visit(usize),
        Finish(usize),
    }

    let txns = history.transactions();
    let acknowledged = (0..txns.len()).filter(|txn| txns[*txn].status == Status::Committed);
    let mut tasks: Vec<Task> = acknowledged.rev().map(Task::Visit).collect();
    let mut is_visited = vec![false; txns.len()];
    let mut order = Vec::new();

    while let Some(task) = tasks.pop() {
        match task {
            Task::Visit(txn) if is_visited[txn] => {}
            Task::Visit(txn) => {
                is_visited[txn] = true;
                tasks.push(Task::Finish(txn));
                tasks.extend(views[txn].seen.iter().rev().copied().map(Task::Visit));
            }
            Task::Finish(txn) => order.push(txn),
        }
    }
    order
}
