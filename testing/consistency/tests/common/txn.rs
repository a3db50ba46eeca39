//! Small histories of transactions, correct and wrong ones, and oracles that try every order.

use std::collections::BTreeMap;

use quorate_consistency::txn::{
    Dependency, Evidence, History, HistoryBuilder, Level, ListOp, Model, Options, RegisterOp, Report, Status,
    Transaction, TxnId, WeakOptions, check_list_append, check_weak,
};

use super::Rng;

pub type Lists = History<ListOp<u8, u32>>;
pub type Registers = History<RegisterOp<u8, u32>>;

/// The committed transactions with every subset of those that have an unknown outcome.
pub fn commit_sets<O>(history: &History<O>) -> Vec<Vec<usize>> {
    let with_status = |status: Status| {
        let txns = history.transactions().iter().enumerate();
        txns.filter(move |(_, txn)| txn.status == status).map(|(index, _)| index).collect::<Vec<_>>()
    };

    let committed = with_status(Status::Committed);
    let unknown = with_status(Status::Unknown);
    let subset = |bits: usize| {
        let some =
            unknown.iter().enumerate().filter(|(nth, _)| bits >> nth & 1 == 1).map(|(_, index)| *index);
        committed.iter().copied().chain(some).collect()
    };
    (0..1 << unknown.len()).map(subset).collect()
}

/// Calls `each` with every order of these items, until it returns true. Returns whether it has.
pub fn permutations(items: &mut [usize], from: usize, each: &mut dyn FnMut(&[usize]) -> bool) -> bool {
    if from == items.len() {
        return each(items);
    }
    for index in from..items.len() {
        items.swap(from, index);
        let found = permutations(items, from + 1, each);
        items.swap(from, index);
        if found {
            return true;
        }
    }
    false
}

/// The writers of each transaction's reads from others: the index of the read, the key, and the writer
/// (`None` for the initial value). `Err` if a read is wrong in any order.
type ReadsFrom = BTreeMap<usize, Vec<(usize, u8, Option<usize>)>>;

fn reads_from(history: &Registers, commit_set: &[usize]) -> Result<ReadsFrom, ()> {
    let last_write = |txn: &Transaction<RegisterOp<u8, u32>>, until: usize, key: u8| {
        txn.ops[..until].iter().rev().find_map(|op| match op {
            RegisterOp::Write(op_key, value) if *op_key == key => Some(*value),
            _ => None,
        })
    };

    let mut reads_from = BTreeMap::new();
    for index in commit_set {
        let txn = &history.transactions()[*index];
        let mut reads = Vec::new();
        for (op_index, op) in txn.ops.iter().enumerate() {
            let RegisterOp::Read(key, value) = op else { continue };
            if txn.status != Status::Committed {
                continue;
            }
            match (last_write(txn, op_index, *key), value) {
                (Some(own), Some(value)) if own == *value => {}
                (Some(_), _) => return Err(()),
                (None, None) => reads.push((op_index, *key, None)),
                (None, Some(value)) => {
                    let writer = commit_set.iter().copied().find(|other| {
                        let txn = &history.transactions()[*other];
                        other != index && last_write(txn, txn.ops.len(), *key) == Some(*value)
                    });
                    reads.push((op_index, *key, Some(writer.ok_or(())?)));
                }
            }
        }
        reads_from.insert(*index, reads);
    }
    Ok(reads_from)
}

/// Whether this commit order explains the history at a level, directly by the axioms.
pub fn satisfies_axioms(history: &Registers, level: Level, order: &[usize]) -> bool {
    let Ok(reads_from) = reads_from(history, order) else { return false };
    let rank: BTreeMap<usize, usize> = order.iter().enumerate().map(|(rank, index)| (*index, rank)).collect();
    let txns = history.transactions();
    let follows = |one: usize, other: usize| {
        let in_session = txns[one].process == txns[other].process && one < other;
        in_session || reads_from[&other].iter().any(|(.., from)| *from == Some(one))
    };

    let mut precedes: BTreeMap<(usize, usize), bool> = BTreeMap::new();
    for one in order {
        for other in order {
            precedes.insert((*one, *other), one != other && follows(*one, *other));
        }
    }
    if precedes.iter().any(|((one, other), precedes)| *precedes && rank[one] >= rank[other]) {
        return false;
    }
    if level == Level::Causal {
        for middle in order {
            for one in order {
                for other in order {
                    if precedes[&(*one, *middle)] && precedes[&(*middle, *other)] {
                        precedes.insert((*one, *other), true);
                    }
                }
            }
        }
    }

    let writes = |index: usize, key: u8| {
        txns[index].ops.iter().any(|op| matches!(op, RegisterOp::Write(op_key, _) if *op_key == key))
    };
    order.iter().all(|reader| {
        reads_from[reader].iter().all(|(op_index, key, from)| {
            order.iter().filter(|other| Some(**other) != *from && writes(**other, *key)).all(|other| {
                let is_seen = match level {
                    Level::ReadCommitted => reads_from[reader]
                        .iter()
                        .any(|(index, _, from)| index < op_index && *from == Some(*other)),
                    Level::ReadAtomic | Level::Causal => precedes[&(*other, *reader)],
                };
                !is_seen || from.is_some_and(|from| rank[other] < rank[&from])
            })
        })
    })
}

/// Whether any commit order explains it.
pub fn weak_oracle(history: &Registers, level: Level) -> bool {
    commit_sets(history).into_iter().any(|mut commit_set| {
        permutations(&mut commit_set, 0, &mut |order| satisfies_axioms(history, level, order))
    })
}

/// The order that a serial execution must respect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    Any,
    Session,
    RealTime,
}

fn may_follow<O>(history: &History<O>, order: Order, one: usize, other: usize) -> bool {
    let one = &history.transactions()[one];
    let other = &history.transactions()[other];
    match order {
        Order::Any => true,
        Order::Session => one.process != other.process || one.invoked() < other.invoked(),
        Order::RealTime => other.ended().is_none_or(|ended| ended > one.invoked()),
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
    fn sees(&self, state: &State) -> bool;
}

impl Replayable for ListOp<u8, u32> {
    fn added(&self) -> Option<(u8, u32)> {
        if let Self::Append(key, value) = self { Some((*key, *value)) } else { None }
    }

    fn sees(&self, state: &State) -> bool {
        let Self::Read(key, values) = self else { return true };
        state.get(key).map_or(&[][..], Vec::as_slice) == values
    }
}

impl Replayable for RegisterOp<u8, u32> {
    fn added(&self) -> Option<(u8, u32)> {
        if let Self::Write(key, value) = self { Some((*key, *value)) } else { None }
    }

    fn sees(&self, state: &State) -> bool {
        let Self::Read(key, value) = self else { return true };
        state.get(key).and_then(|versions| versions.last()) == value.as_ref()
    }
}

/// The state after a transaction; `None` if its reads do not agree with the state.
fn run<O: Replayable>(txn: &Transaction<O>, mut state: State) -> Option<State> {
    for op in &txn.ops {
        if txn.status == Status::Committed && !op.sees(&state) {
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
        remaining.is_empty()
            || remaining.iter().any(|index| {
                let rest: Vec<_> = remaining.iter().copied().filter(|other| other != index).collect();
                rest.iter().all(|other| may_follow(history, order, *index, *other))
                    && run(&history.transactions()[*index], state.clone())
                        .is_some_and(|state| search(history, order, &rest, &state))
            })
    }
    commit_sets(history).iter().any(|commit_set| search(history, order, commit_set, &State::new()))
}

/// Whether any order of starts and commits explains it. Each transaction reads what had been committed at its
/// start, and no transaction commits a key that another one has committed since (Berenson et al., SIGMOD
/// 1995, §4.2).
pub fn snapshot_oracle<O: Replayable>(history: &History<O>) -> bool {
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
        let copy = |without: usize| {
            let kept = running.iter().filter(|txn| txn.index != without);
            kept.map(|txn| Running { index: txn.index, snapshot: txn.snapshot.clone() }).collect::<Vec<_>>()
        };

        let starts = waiting.iter().any(|index| {
            let rest: Vec<_> = waiting.iter().copied().filter(|other| other != index).collect();
            let mut running = copy(usize::MAX);
            running.push(Running { index: *index, snapshot: state.clone() });
            run(&history.transactions()[*index], state.clone()).is_some()
                && search(history, &rest, &running, state)
        });
        starts
            || running.iter().any(|txn| {
                let ops = &history.transactions()[txn.index].ops;
                let mut next = state.clone();
                for (key, value) in ops.iter().filter_map(O::added) {
                    if txn.snapshot.get(&key) != state.get(&key) {
                        return false;
                    }
                    next.entry(key).or_default().push(value);
                }
                search(history, waiting, &copy(txn.index), &next)
            })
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

fn random_ops(rng: &mut Rng, shape: Shape, next: &mut u32) -> Vec<ListOp<u8, u32>> {
    let count = 1 + rng.below(shape.ops);
    let mut one = || {
        let key = u8::try_from(rng.below(usize::from(shape.keys))).unwrap();
        if rng.chance(50) {
            *next += 1;
            ListOp::Append(key, *next)
        } else {
            ListOp::Read(key, Vec::new())
        }
    };
    (0..count).map(|_| one()).collect()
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

/// A small history of lists.
pub fn lists(rng: &mut Rng, kind: Kind, shape: Shape) -> Lists {
    let mut next = 0;
    let plans: Vec<_> = (0..shape.transactions).map(|_| random_ops(rng, shape, &mut next)).collect();
    let outcomes: Vec<_> = plans
        .iter()
        .map(|_| match rng.below(100) {
            roll if roll < shape.aborted_percent => Status::Aborted,
            roll if roll < shape.aborted_percent + shape.unknown_percent => Status::Unknown,
            _ => Status::Committed,
        })
        .collect();
    let mut versions = State::new();
    for (plan, outcome) in plans.iter().zip(&outcomes) {
        if *outcome == Status::Committed || *outcome == Status::Unknown && rng.chance(50) || rng.chance(5) {
            execute(plan, &mut versions);
        }
    }

    for values in versions.values_mut() {
        if rng.chance(60) {
            shuffle(rng, values);
        }
    }

    let mut builder = HistoryBuilder::new();
    let mut state = State::new();
    let mut open: BTreeMap<u64, (usize, Option<Ops>)> = BTreeMap::new();
    let mut processes_by_client: Vec<u64> = (0..).take(shape.processes).collect();
    let mut begun = 0;
    while begun < plans.len() || !open.is_empty() {
        let client = rng.below(processes_by_client.len());
        let process = processes_by_client[client];
        match open.remove(&process) {
            None if begun < plans.len() => {
                builder.invoke(process, plans[begun].clone()).unwrap();
                open.insert(process, (begun, None));
                begun += 1;
            }
            None => {}
            Some((txn, None)) => {
                let is_done =
                    outcomes[txn] == Status::Committed || outcomes[txn] == Status::Unknown && rng.chance(50);
                let done = match kind {
                    Kind::Correct | Kind::Changed if is_done => execute(&plans[txn], &mut state),
                    Kind::AnyPrefix => read_any_prefix(rng, &plans[txn], &versions),
                    Kind::Correct | Kind::Changed => plans[txn].clone(),
                };
                open.insert(process, (txn, Some(done)));
            }
            Some((txn, Some(done))) => match outcomes[txn] {
                Status::Committed => {
                    builder.ok(process, done).unwrap();
                }
                Status::Aborted => {
                    builder.fail(process).unwrap();
                }
                Status::Unknown => {
                    builder.info(process).unwrap();
                    processes_by_client[client] += 1_000;
                }
            },
        }
    }
    if shape.is_read_at_end {
        let whole = if kind == Kind::AnyPrefix { &versions } else { &state };
        let all: Vec<_> = (0..shape.keys)
            .map(|key| ListOp::Read(key, whole.get(&key).cloned().unwrap_or_default()))
            .collect();
        builder.invoke(999_999, all.clone()).unwrap();
        builder.ok(999_999, all).unwrap();
    }

    let history = builder.finish();
    if kind == Kind::Changed { with_changed_read(rng, &history, next, shape.is_read_at_end) } else { history }
}

/// Changes one read, but not in the last transaction if `keeps_last` is set.
fn with_changed_read(rng: &mut Rng, history: &Lists, values: u32, keeps_last: bool) -> Lists {
    let count = history.transactions().len() - usize::from(keeps_last);
    let mut reads = Vec::new();
    for (index, txn) in history.transactions()[..count].iter().enumerate() {
        for (op_index, op) in txn.ops.iter().enumerate() {
            if txn.status == Status::Committed && matches!(op, ListOp::Read(..)) {
                reads.push((index, op_index));
            }
        }
    }

    let target = if reads.is_empty() { (usize::MAX, 0) } else { *rng.pick(&reads) };
    rebuilt(history, |index, ops| {
        let mut ops = ops.to_vec();
        if index == target.0 {
            if let ListOp::Read(_, seen) = &mut ops[target.1] {
                match rng.below(5) {
                    0 => {
                        seen.pop();
                    }
                    1 => seen.clear(),
                    2 => seen.push(1 + u32::try_from(rng.below(values as usize + 1)).unwrap()),
                    3 => shuffle(rng, seen),
                    _ if seen.is_empty() => {}
                    _ => {
                        seen.remove(0);
                    }
                }
            }
        }
        ops
    })
}

/// The same events with other operations.
pub fn rebuilt<O: quorate_consistency::txn::Operation + Clone, P>(
    history: &History<P>,
    mut ops: impl FnMut(usize, &[P]) -> Vec<O>,
) -> History<O> {
    let mut builder = HistoryBuilder::new();
    let mut events = Vec::new();
    for (index, txn) in history.transactions().iter().enumerate() {
        events.push((txn.invoked(), index, false));
        events.push((txn.ended().unwrap_or(usize::MAX), index, true));
    }
    events.sort_unstable();
    let done: Vec<_> =
        history.transactions().iter().enumerate().map(|(index, txn)| ops(index, &txn.ops)).collect();
    for (_, index, is_end) in events {
        let txn = &history.transactions()[index];
        match (is_end, txn.status) {
            (false, _) => builder.invoke(txn.process, done[index].clone()).unwrap(),
            (true, Status::Committed) => builder.ok(txn.process, done[index].clone()).unwrap(),
            (true, Status::Aborted) => builder.fail(txn.process).unwrap(),
            (true, Status::Unknown) => builder.info(txn.process).unwrap(),
        };
    }
    builder.finish()
}

/// Converts a history of lists to one of registers. Appends become writes, and reads return the last value.
pub fn as_registers(history: &Lists) -> Registers {
    rebuilt(history, |_, ops| {
        let one = |op: &ListOp<u8, u32>| match op {
            ListOp::Append(key, value) => RegisterOp::Write(*key, *value),
            ListOp::Read(key, values) => RegisterOp::Read(*key, values.last().copied()),
        };
        ops.iter().map(one).collect()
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
                return Some("`explains`: an invalid order");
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
    let is_closed = cycles_are_closed(history, &report, appends, |_, _, _| true);
    oracle_discrepancy(history, &report, is_version_order_known)
        .or((!is_closed).then_some("an invalid cycle"))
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
    let get = |id: TxnId| history.get(id).unwrap();
    report.findings.iter().all(|finding| {
        let Evidence::Cycle(steps) = &finding.evidence else { return true };
        let next = steps.iter().cycle().skip(1);
        steps.len() > 1
            && steps.iter().zip(next).all(|(step, next)| {
                let from = get(step.from);
                let to = get(step.to);
                step.to == next.from
                    && match step.why {
                        Dependency::Ww { key, before, after } => {
                            writes(&from.ops, key, before) && writes(&to.ops, key, after)
                        }
                        Dependency::Wr { key, value } => {
                            writes(&from.ops, key, value) && reads(&to.ops, key, Some(value))
                        }
                        Dependency::Rw { key, value } => {
                            writes(&to.ops, key, value) && reads(&from.ops, key, None)
                        }
                        Dependency::Process => from.process == to.process && from.invoked() < to.invoked(),
                        Dependency::Realtime => from.ended().is_some_and(|ended| ended < to.invoked()),
                    }
            })
    })
}
