//! Generates small random histories, correct and wrong ones.

use std::collections::BTreeMap;

use quorate_consistency::txn::{History, HistoryBuilder, ListOp, RegisterOp, Status};

use super::{super::Rng, Lists, Registers, oracles::State};

type Ops = Vec<ListOp<u8, u32>>;

/// The kind of a small history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Each transaction takes effect at one moment.
    Correct,
    /// Like `Correct`, with the result of one read changed.
    Changed,
    /// Reads return any prefix of an order of versions.
    AnyPrefix,
}

#[derive(Clone, Copy, Debug)]
pub struct Shape {
    pub transactions: usize,
    pub keys: u8,
    /// The largest number of operations in a transaction.
    pub ops: usize,
    pub processes: usize,
    pub aborted_percent: usize,
    pub unknown_percent: usize,
    /// Whether a last transaction reads all keys.
    pub is_read_at_end: bool,
}

pub const SMALL: Shape = Shape {
    transactions: 4,
    keys: 2,
    ops: 3,
    processes: 3,
    aborted_percent: 8,
    unknown_percent: 8,
    is_read_at_end: false,
};

/// The operations of a transaction, without the results of its reads. Each append gets a new value.
fn random_ops(rng: &mut Rng, shape: Shape, last_value: &mut u32) -> Ops {
    let count = 1 + rng.below(shape.ops);
    let mut ops = Vec::new();
    for _ in 0..count {
        let key = u8::try_from(rng.below(usize::from(shape.keys))).unwrap();
        if rng.chance(50) {
            *last_value += 1;
            ops.push(ListOp::Append(key, *last_value));
        } else {
            ops.push(ListOp::Read(key, Vec::new()));
        }
    }
    ops
}

/// The status of a transaction, with these chances that it is not `Committed`.
pub fn random_status(rng: &mut Rng, aborted_percent: usize, unknown_percent: usize) -> Status {
    match rng.below(100) {
        roll if roll < aborted_percent => Status::Aborted,
        roll if roll < aborted_percent + unknown_percent => Status::Unknown,
        _ => Status::Committed,
    }
}

/// Decides whether a transaction takes effect. Half of those with an unknown outcome do.
fn takes_effect(rng: &mut Rng, status: Status) -> bool {
    match status {
        Status::Committed => true,
        Status::Unknown => rng.chance(50),
        Status::Aborted => false,
    }
}

/// Fills in the results of reads, and adds the appends to the state.
fn execute(ops: &[ListOp<u8, u32>], state: &mut State) -> Vec<ListOp<u8, u32>> {
    let fill = |op: &ListOp<u8, u32>| match op {
        ListOp::Append(key, value) => {
            state.entry(*key).or_default().push(*value);
            op.clone()
        }
        ListOp::Read(key, _) => ListOp::Read(*key, state.get(key).cloned().unwrap_or_default()),
    };
    ops.iter().map(fill).collect()
}

/// Fills in reads from known versions: a prefix of each list, the same in all reads of the transaction,
/// followed by its own appends.
fn read_any_prefix(rng: &mut Rng, ops: &[ListOp<u8, u32>], versions: &State) -> Vec<ListOp<u8, u32>> {
    let mut view = State::new();
    for (key, values) in versions {
        let is_current = rng.chance(40);
        let length = if is_current { values.len() } else { rng.below(values.len() + 1) };
        view.insert(*key, values[..length].to_vec());
    }
    execute(ops, &mut view)
}

fn shuffle(rng: &mut Rng, values: &mut [u32]) {
    for index in (1..values.len()).rev() {
        values.swap(index, rng.below(index + 1));
    }
}

/// The version order that the reads of [`Kind::AnyPrefix`] see. It may contain aborted appends, and need not
/// agree with any order of the transactions.
fn random_version_order(rng: &mut Rng, plans: &[Ops], outcomes: &[Status]) -> State {
    let mut versions = State::new();
    for (plan, outcome) in plans.iter().zip(outcomes) {
        if takes_effect(rng, *outcome) || rng.chance(5) {
            execute(plan, &mut versions);
        }
    }

    for values in versions.values_mut() {
        if rng.chance(60) {
            shuffle(rng, values);
        }
    }
    versions
}

/// The progress of an open transaction.
enum Progress {
    Invoked { txn: usize },
    Executed { txn: usize, results: Ops },
}

/// A random history of transactions that append to lists and read them.
pub fn lists(rng: &mut Rng, kind: Kind, shape: Shape) -> Lists {
    const FINAL_READER: u64 = 999_999;

    let mut last_value = 0;
    let plans: Vec<_> = (0..shape.transactions).map(|_| random_ops(rng, shape, &mut last_value)).collect();
    let outcomes: Vec<_> =
        plans.iter().map(|_| random_status(rng, shape.aborted_percent, shape.unknown_percent)).collect();
    let versions = random_version_order(rng, &plans, &outcomes);

    let mut builder = HistoryBuilder::new();
    let mut state = State::new();
    let mut open: BTreeMap<u64, Progress> = BTreeMap::new();
    let mut processes_by_client: Vec<u64> = (0..).take(shape.processes).collect();
    let mut begun = 0;
    while begun < plans.len() || !open.is_empty() {
        let client = rng.below(processes_by_client.len());
        let process = processes_by_client[client];
        match open.remove(&process) {
            None if begun < plans.len() => {
                builder.invoke(process, plans[begun].clone()).unwrap();
                open.insert(process, Progress::Invoked { txn: begun });
                begun += 1;
            }
            None => {}
            Some(Progress::Invoked { txn }) => {
                let is_effective = takes_effect(rng, outcomes[txn]);
                let results = match kind {
                    Kind::Correct | Kind::Changed if is_effective => execute(&plans[txn], &mut state),
                    Kind::Correct | Kind::Changed => plans[txn].clone(),
                    Kind::AnyPrefix => read_any_prefix(rng, &plans[txn], &versions),
                };
                open.insert(process, Progress::Executed { txn, results });
            }
            Some(Progress::Executed { txn, results }) => match outcomes[txn] {
                Status::Committed => {
                    builder.ok(process, results).unwrap();
                }
                Status::Aborted => {
                    builder.fail(process).unwrap();
                }
                Status::Unknown => {
                    builder.info(process).unwrap();
                    // The client continues as a new process.
                    processes_by_client[client] += 1_000;
                }
            },
        }
    }

    if shape.is_read_at_end {
        let final_state = if kind == Kind::AnyPrefix { &versions } else { &state };
        let reads: Vec<_> = (0..shape.keys)
            .map(|key| ListOp::Read(key, final_state.get(&key).cloned().unwrap_or_default()))
            .collect();
        builder.invoke(FINAL_READER, reads.clone()).unwrap();
        builder.ok(FINAL_READER, reads).unwrap();
    }

    let history = builder.finish();
    if kind == Kind::Changed {
        with_changed_read(rng, &history, last_value, shape.is_read_at_end)
    } else {
        history
    }
}

/// Changes one read, but not in the last transaction if `keeps_last` is set. The values from 1 to
/// `last_value` are in use.
fn with_changed_read(rng: &mut Rng, history: &Lists, last_value: u32, keeps_last: bool) -> Lists {
    let count = history.transactions().len() - usize::from(keeps_last);
    let mut reads = Vec::new();
    for (index, txn) in history.transactions()[..count].iter().enumerate() {
        for (op_index, op) in txn.ops.iter().enumerate() {
            if txn.status == Status::Committed && matches!(op, ListOp::Read(..)) {
                reads.push((index, op_index));
            }
        }
    }

    if reads.is_empty() {
        return map_operations(history, |_, ops| ops.to_vec());
    }

    let (changed_txn, changed_op) = *rng.pick(&reads);
    map_operations(history, |txn, ops| {
        let mut ops = ops.to_vec();
        if txn == changed_txn {
            let ListOp::Read(_, list) = &mut ops[changed_op] else { unreachable!("a read was picked") };
            corrupt_list(rng, list, last_value);
        }
        ops
    })
}

/// Removes, adds or reorders elements. An added one may never have been appended.
fn corrupt_list(rng: &mut Rng, list: &mut Vec<u32>, last_value: u32) {
    match rng.below(5) {
        0 => {
            list.pop();
        }
        1 => list.clear(),
        2 => list.push(1 + u32::try_from(rng.below(last_value as usize + 1)).unwrap()),
        3 => shuffle(rng, list),
        _ if list.is_empty() => {}
        _ => {
            list.remove(0);
        }
    }
}

/// The same events with other operations. `convert` gets the index and the operations of each transaction.
pub fn map_operations<O: quorate_consistency::txn::Operation + Clone, P>(
    history: &History<P>,
    mut convert: impl FnMut(usize, &[P]) -> Vec<O>,
) -> History<O> {
    let txns = history.transactions();
    let converted: Vec<_> = txns.iter().enumerate().map(|(index, txn)| convert(index, &txn.ops)).collect();

    let mut events = Vec::new();
    for (index, txn) in txns.iter().enumerate() {
        events.push((txn.invoked(), index));
        events.push((txn.ended().unwrap_or(usize::MAX), index));
    }
    events.sort_unstable();

    let mut builder = HistoryBuilder::new();
    for (time, index) in events {
        let txn = &txns[index];
        match txn.status {
            _ if time == txn.invoked() => builder.invoke(txn.process, converted[index].clone()).unwrap(),
            Status::Committed => builder.ok(txn.process, converted[index].clone()).unwrap(),
            Status::Aborted => builder.fail(txn.process).unwrap(),
            Status::Unknown => builder.info(txn.process).unwrap(),
        };
    }
    builder.finish()
}

/// Converts a history of lists to one of registers. Appends become writes, and reads return the last value.
pub fn as_registers(history: &Lists) -> Registers {
    map_operations(history, |_, ops| {
        let convert = |op: &ListOp<u8, u32>| match op {
            ListOp::Append(key, value) => RegisterOp::Write(*key, *value),
            ListOp::Read(key, values) => RegisterOp::Read(*key, values.last().copied()),
        };
        ops.iter().map(convert).collect()
    })
}
