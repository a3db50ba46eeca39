//! Small histories of transactions, correct and wrong ones, and oracles that try every order.

use std::collections::{BTreeMap, BTreeSet};

use quorate_consistency::txn::{
    Dependency, Evidence, History, HistoryBuilder, Level, ListOp, Model, Options, RegisterOp, Report, Status,
    Transaction, TxnId, WeakOptions, check_list_append, check_weak,
};

use super::Rng;

pub type Lists = History<ListOp<u8, u32>>;
pub type Registers = History<RegisterOp<u8, u32>>;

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
type State = BTreeMap<u8, Vec<u32>>;
type Ops = Vec<ListOp<u8, u32>>;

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

/// Describes the error of the checker for weak levels, if it disagrees with the oracle.
pub fn weak_discrepancy(history: &Registers, options: WeakOptions) -> Option<&'static str> {
    for level in Level::ALL.into_iter().rev() {
        let report = check_weak(history, level, options).unwrap();
        assert_eq!(report, check_weak(history, level, options).unwrap(), "the checker is not deterministic");
        match (&report.order, weak_oracle(history, level)) {
            (Some(_), false) => return Some("`weak_oracle`: a violation was missed"),
            (None, true) => return Some("`weak_oracle`: a false violation"),
            _ => {}
        }
        if report.order.is_some() != report.violations.is_empty() {
            return Some("a verdict without violations");
        }
        if let Some(order) = &report.order {
            let order: Vec<_> = order.iter().map(|id| id.index()).collect();
            if !satisfies_axioms(history, level, &order) {
                return Some("`satisfies_axioms`: an invalid order");
            }
        }
        if stronger_level_holds(history, level, options) && report.order.is_none() {
            return Some("a stronger level holds, and a weaker one does not");
        }
    }
    None
}

fn stronger_level_holds(history: &Registers, level: Level, options: WeakOptions) -> bool {
    Level::ALL
        .into_iter()
        .filter(|other| *other > level)
        .any(|other| check_weak(history, other, options).unwrap().order.is_some())
}

/// Whether the order of all versions is known: there are no unknown outcomes, and at most one append per key
/// was never read.
fn is_version_order_known(history: &Lists) -> bool {
    let ops = |status: Status| {
        let txns = history.transactions().iter().filter(move |txn| txn.status == status);
        txns.flat_map(|txn| &txn.ops)
    };

    let is_seen = |key: u8, value: u32| {
        ops(Status::Committed)
            .any(|op| matches!(op, ListOp::Read(op_key, values) if *op_key == key && values.contains(&value)))
    };

    let mut unseen: BTreeMap<u8, usize> = BTreeMap::new();
    for op in ops(Status::Committed) {
        if let ListOp::Append(key, value) = op {
            *unseen.entry(*key).or_default() += usize::from(!is_seen(*key, *value));
        }
    }
    ops(Status::Unknown).next().is_none() && unseen.values().all(|count| *count < 2)
}

/// Describes the list checker's error, if it disagrees with the oracles. If the order of all versions is
/// known, it must find every violation.
pub fn list_discrepancy(history: &Lists, options: Options) -> Option<&'static str> {
    let is_version_order_known = is_version_order_known(history);
    let report = check_list_append(history, options).unwrap();
    assert_eq!(report, check_list_append(history, options).unwrap(), "the checker is not deterministic");
    assert!(!report.is_truncated);

    let appends = |ops: &[ListOp<u8, u32>], key, value| ops.contains(&ListOp::Append(key, value));
    let accept_any_read = |_: &[ListOp<u8, u32>], _, _| true;
    if !cycles_are_closed(history, &report, appends, accept_any_read) {
        return Some("an invalid cycle");
    }
    oracle_discrepancy(history, &report, is_version_order_known)
}

/// Options without an assumption about keys, with sequential keys, and with linearizable keys.
pub fn key_assumptions() -> [Options; 3] {
    let mut sequential = Options::default();
    sequential.sequential_keys = true;
    let mut linearizable = Options::default();
    linearizable.linearizable_keys = true;
    [Options::default(), sequential, linearizable]
}

/// Compares a report with the oracles. It may miss a violation, unless `is_complete` is set.
pub fn oracle_discrepancy<O: Replayable>(
    history: &History<O>,
    report: &Report<u8, u32>,
    is_complete: bool,
) -> Option<&'static str> {
    for (model, holds) in [
        (Model::Serializable, serial_oracle(history, Order::Any)),
        (Model::StrongSessionSerializable, serial_oracle(history, Order::Session)),
        (Model::StrictSerializable, serial_oracle(history, Order::RealTime)),
        (Model::SnapshotIsolation, snapshot_oracle(history)),
    ] {
        match (report.holds(model), holds) {
            (Some(false), true) => return Some("an oracle: a false violation"),
            (Some(true), false) if is_complete => return Some("an oracle: a violation was missed"),
            _ => {}
        }
    }
    None
}

/// Whether each reported cycle is closed, and each of its steps is in the history. `writes` and `reads` say
/// whether these operations access a key, with this value if one is given.
pub fn cycles_are_closed<O>(
    history: &History<O>,
    report: &Report<u8, u32>,
    writes: impl Fn(&[O], u8, u32) -> bool,
    reads: impl Fn(&[O], u8, Option<u32>) -> bool,
) -> bool {
    let is_in_history = |from: TxnId, to: TxnId, dependency: &Dependency<u8, u32>| {
        let from = history.get(from).unwrap();
        let to = history.get(to).unwrap();
        match *dependency {
            Dependency::Ww { key, before, after } => {
                writes(&from.ops, key, before) && writes(&to.ops, key, after)
            }
            Dependency::Wr { key, value } => {
                writes(&from.ops, key, value) && reads(&to.ops, key, Some(value))
            }
            Dependency::Rw { key, value } => writes(&to.ops, key, value) && reads(&from.ops, key, None),
            Dependency::Process => from.process == to.process && from.invoked() < to.invoked(),
            Dependency::Realtime => from.ended().is_some_and(|ended| ended < to.invoked()),
        }
    };

    report.findings.iter().all(|finding| {
        let Evidence::Cycle(steps) = &finding.evidence else { return true };
        let next_steps = steps.iter().cycle().skip(1);
        let is_closed =
            steps.len() > 1 && steps.iter().zip(next_steps).all(|(step, next)| step.to == next.from);
        is_closed && steps.iter().all(|step| is_in_history(step.from, step.to, &step.why))
    })
}
