//! Random histories of registers: small ones that often have violations, long ones that are correct, and
//! encodings of SAT instances.

use std::collections::BTreeMap;

use quorate_consistency::txn::{HistoryBuilder, RegisterOp, Status};

use super::common::{
    Rng,
    txn::{Registers, random_status},
};

type Op = RegisterOp<u8, u32>;

/// The shape of a small random history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SmallShape {
    pub(crate) transactions: usize,
    pub(crate) processes: usize,
    pub(crate) keys: u8,
    /// The largest number of operations in a transaction.
    pub(crate) ops: usize,
    /// The percentage of snapshots that are old.
    pub(crate) old_percent: usize,
    /// The percentage of reads that return any value.
    pub(crate) wrong_percent: usize,
    /// The percentage of transactions with a separate snapshot for each key.
    pub(crate) torn_percent: usize,
    /// The percentage of transactions whose position in the hidden order differs from that in time.
    pub(crate) moved_percent: usize,
    pub(crate) aborted_percent: usize,
    pub(crate) unknown_percent: usize,
    /// Whether each transaction reads a key before it writes it.
    pub(crate) is_mini: bool,
}

pub(crate) fn random_shape(rng: &mut Rng) -> SmallShape {
    SmallShape {
        transactions: 2 + rng.below(4),
        processes: 1 + rng.below(4),
        keys: 1 + u8::try_from(rng.below(3)).unwrap(),
        ops: 1 + rng.below(4),
        old_percent: [0, 20, 60][rng.below(3)],
        wrong_percent: [0, 0, 20][rng.below(3)],
        torn_percent: [0, 0, 50][rng.below(3)],
        moved_percent: [0, 30][rng.below(2)],
        aborted_percent: [0, 5][rng.below(2)],
        unknown_percent: [0, 15][rng.below(2)],
        is_mini: rng.chance(25),
    }
}

/// A transaction without the results of its reads.
struct Plan {
    process: u64,
    ops: Vec<PlannedOp>,
    status: Status,
    invoked: usize,
    ended: usize,
}

struct PlannedOp {
    is_write: bool,
    key: u8,
    value: u32,
}

impl Plan {
    /// The values that it writes to a key, in their order.
    fn writes(&self, key: u8) -> impl Iterator<Item = u32> {
        self.ops.iter().filter(move |op| op.is_write && op.key == key).map(|op| op.value)
    }
}

/// A history with a hidden commit order, and reads from snapshots of it.
pub(crate) fn random_history(rng: &mut Rng, shape: SmallShape) -> Registers {
    let plans = plans(rng, shape);
    let order = commit_order(rng, shape, &plans);

    let mut executed = Vec::new();
    for (txn, plan) in plans.iter().enumerate() {
        let rank = order.iter().position(|other| *other == txn).unwrap_or(0);
        let mut snapshot_len = if rng.chance(shape.old_percent) { rng.below(rank + 1) } else { rank };
        let is_torn = rng.chance(shape.torn_percent);

        let mut own_writes: BTreeMap<u8, u32> = BTreeMap::new();
        let mut ops = Vec::new();
        for &PlannedOp { is_write, key, value } in &plan.ops {
            if is_write {
                own_writes.insert(key, value);
                ops.push(Op::Write(key, value));
                continue;
            }

            if is_torn {
                snapshot_len = rng.below(rank + 1);
            }
            let in_snapshot =
                order[..snapshot_len].iter().flat_map(|writer| plans[*writer].writes(key)).last();
            let correct_value = own_writes.get(&key).copied().or(in_snapshot);

            let is_wrong = rng.chance(shape.wrong_percent);
            let all_values: Vec<u32> = plans.iter().flat_map(|writer| writer.writes(key)).collect();
            let any_value =
                if rng.chance(30) || all_values.is_empty() { None } else { Some(*rng.pick(&all_values)) };
            ops.push(Op::Read(key, if is_wrong { any_value } else { correct_value }));
        }
        executed.push(ops);
    }
    build_history(&plans, &executed)
}

/// Orders the transactions that do not abort. Most take effect between their invocation and their end.
fn commit_order(rng: &mut Rng, shape: SmallShape, plans: &[Plan]) -> Vec<usize> {
    let mut commits = Vec::new();
    for (txn, plan) in plans.iter().enumerate() {
        if plan.status == Status::Aborted {
            continue;
        }
        let time = if rng.chance(shape.moved_percent) {
            rng.below(plans.len() * 2)
        } else {
            plan.invoked + rng.below(plan.ended - plan.invoked + 1)
        };
        commits.push((time, txn));
    }

    commits.sort_unstable();
    commits.into_iter().map(|(_, txn)| txn).collect()
}

/// Random transactions of concurrent clients, in the order of their invocations.
fn plans(rng: &mut Rng, shape: SmallShape) -> Vec<Plan> {
    let mut last_value = 0;
    let mut plan = |rng: &mut Rng, process: u64| {
        let mut ops: Vec<PlannedOp> = Vec::new();
        for _ in 0..=rng.below(shape.ops) {
            let key = u8::try_from(rng.below(usize::from(shape.keys))).unwrap();
            if shape.is_mini && !ops.iter().any(|op| op.key == key) {
                ops.push(PlannedOp { is_write: false, key, value: 0 });
            }
            last_value += 1;
            ops.push(PlannedOp { is_write: rng.chance(50), key, value: last_value });
        }

        let status = random_status(rng, shape.aborted_percent, shape.unknown_percent);
        Plan { process, ops, status, invoked: 0, ended: 0 }
    };

    let mut processes_by_client: Vec<u64> = (0..).take(shape.processes).collect();
    let mut open: BTreeMap<u64, usize> = BTreeMap::new();
    let mut plans: Vec<Plan> = Vec::new();
    let mut now = 0;
    while plans.len() < shape.transactions || !open.is_empty() {
        let client = rng.below(processes_by_client.len());
        let process = processes_by_client[client];
        if let Some(txn) = open.remove(&process) {
            plans[txn].ended = now;
            if plans[txn].status == Status::Unknown {
                processes_by_client[client] += 1_000;
            }
        } else if plans.len() < shape.transactions {
            let mut plan = plan(rng, process);
            plan.invoked = now;
            open.insert(process, plans.len());
            plans.push(plan);
        } else {
            continue;
        }
        now += 1;
    }
    plans
}

fn build_history(plans: &[Plan], executed: &[Vec<Op>]) -> Registers {
    let mut events = Vec::new();
    for (txn, plan) in plans.iter().enumerate() {
        events.push((plan.invoked, txn));
        events.push((plan.ended, txn));
    }
    events.sort_unstable();

    let mut builder = HistoryBuilder::new();
    for (time, txn) in events {
        let plan = &plans[txn];
        let ops = executed[txn].clone();
        match plan.status {
            _ if time == plan.invoked => builder.invoke(plan.process, ops).unwrap(),
            Status::Committed => builder.ok(plan.process, ops).unwrap(),
            Status::Aborted => builder.fail(plan.process).unwrap(),
            Status::Unknown => builder.info(plan.process).unwrap(),
        };
    }
    builder.finish()
}

/// The shape of a long history of a store that executes one transaction at a time, or uses snapshots.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LongShape {
    pub(crate) transactions: usize,
    pub(crate) processes: usize,
    pub(crate) keys: u8,
    /// The largest number of keys that a transaction uses.
    pub(crate) ops: usize,
    /// Whether each transaction reads a key before it writes it (mini-transactions).
    pub(crate) is_mini: bool,
    /// Whether transactions start at one moment and commit at a later one, unless a key that they write has
    /// changed in between.
    pub(crate) has_snapshots: bool,
    pub(crate) unknown_percent: usize,
    /// One of this many transactions has a read that returns the previous value. With 0, none has.
    pub(crate) stale_every: usize,
}

/// The progress of an open transaction.
enum Execution {
    Invoked(Vec<Op>),
    /// The transaction has read a snapshot, in which each key had this many versions.
    Started(Vec<Op>, Vec<usize>),
    Committed(Vec<Op>),
}

/// The operations of a transaction.
fn random_ops(rng: &mut Rng, shape: LongShape, last_value: &mut u32) -> Vec<Op> {
    let mut ops = Vec::new();
    for _ in 0..=rng.below(shape.ops) {
        let key = u8::try_from(rng.below(usize::from(shape.keys))).unwrap();
        let is_read = ops.iter().any(|op| matches!(op, Op::Read(read_key, _) if *read_key == key));
        let must_read = shape.is_mini && !is_read;
        if !rng.chance(50) || must_read {
            ops.push(Op::Read(key, None));
        }
        if rng.chance(50) {
            *last_value += 1;
            ops.push(Op::Write(key, *last_value));
        }
    }
    ops
}

/// The versions of each key, with the latest last.
struct Store(Vec<Vec<u32>>);

impl Store {
    /// Fills in the results of a transaction's reads. If `is_stale`, the first read of a key with several
    /// versions gets the previous one. Returns whether a read did.
    fn execute_reads(&self, ops: &mut [Op], is_stale: bool) -> bool {
        let mut own_writes: BTreeMap<u8, u32> = BTreeMap::new();
        let mut has_stale_read = false;
        for op in ops {
            match op {
                Op::Write(key, value) => {
                    own_writes.insert(*key, *value);
                }
                Op::Read(key, result) => {
                    let mut versions = &self.0[usize::from(*key)][..];
                    if is_stale && !has_stale_read && versions.len() > 1 {
                        has_stale_read = true;
                        versions = &versions[..versions.len() - 1];
                    }
                    *result = own_writes.get(key).or(versions.last()).copied();
                }
            }
        }
        has_stale_read
    }

    /// The number of versions of each key.
    fn snapshot(&self) -> Vec<usize> {
        self.0.iter().map(Vec::len).collect()
    }

    /// Whether another transaction has written one of the same keys since the snapshot.
    fn has_write_conflict(&self, ops: &[Op], snapshot: &[usize]) -> bool {
        final_writes(ops).into_keys().any(|key| self.0[key].len() != snapshot[key])
    }

    fn commit(&mut self, ops: &[Op]) {
        for (key, value) in final_writes(ops) {
            self.0[key].push(value);
        }
    }
}

/// The last value that a transaction writes to each key.
fn final_writes(ops: &[Op]) -> BTreeMap<usize, u32> {
    let mut writes = BTreeMap::new();
    for op in ops {
        if let Op::Write(key, value) = op {
            writes.insert(usize::from(*key), *value);
        }
    }
    writes
}

pub(crate) fn long_history(rng: &mut Rng, shape: LongShape) -> Registers {
    let mut builder = HistoryBuilder::new();
    let mut store = Store(vec![Vec::new(); usize::from(shape.keys)]);
    let mut open: BTreeMap<usize, Execution> = BTreeMap::new();
    let mut processes_by_client: Vec<u64> = (0..).take(shape.processes).collect();
    let mut invoked = 0;
    let mut last_value = 0;
    let mut last_stale = 0;

    while invoked < shape.transactions || !open.is_empty() {
        let client = rng.below(shape.processes);
        let process = processes_by_client[client];
        match open.remove(&client) {
            None if invoked < shape.transactions => {
                let ops = random_ops(rng, shape, &mut last_value);
                builder.invoke(process, ops.clone()).unwrap();
                open.insert(client, Execution::Invoked(ops));
                invoked += 1;
            }
            None => {}
            Some(Execution::Invoked(mut ops)) => {
                let is_stale =
                    shape.stale_every > 0 && invoked % shape.stale_every == 0 && last_stale != invoked;
                if store.execute_reads(&mut ops, is_stale) {
                    last_stale = invoked;
                }

                if shape.has_snapshots {
                    open.insert(client, Execution::Started(ops, store.snapshot()));
                } else {
                    store.commit(&ops);
                    open.insert(client, Execution::Committed(ops));
                }
            }
            Some(Execution::Started(ops, snapshot)) => {
                if store.has_write_conflict(&ops, &snapshot) {
                    builder.fail(process).unwrap();
                } else {
                    store.commit(&ops);
                    open.insert(client, Execution::Committed(ops));
                }
            }
            Some(Execution::Committed(ops)) => {
                if rng.chance(shape.unknown_percent) {
                    builder.info(process).unwrap();
                    processes_by_client[client] += 1_000;
                } else {
                    builder.ok(process, ops).unwrap();
                }
            }
        }
    }
    builder.finish()
}

/// The size of a random 3-SAT instance.
#[derive(Clone, Copy)]
pub(crate) struct SatSize {
    pub(crate) variables: usize,
    pub(crate) clauses: usize,
}

/// Encodes random 3-SAT instances as one history, and also returns whether all are satisfiable.
///
/// For each variable, two transactions write a key, and two others read it, one from each. If one writer
/// comes first, its reader comes before the other writer. For each clause, these are connected to a cycle
/// that closes if all literals are false. So every level gives the same answer, and trying all assignments
/// finds it.
///
/// The two literals of the variable `v` have the numbers `2 * v` and `2 * v + 1`.
pub(crate) fn sat_history(rng: &mut Rng, sizes: &[SatSize]) -> (Registers, bool) {
    let mut builder = HistoryBuilder::new();
    let mut next_key = 0_u8;
    let mut last_value = 0_u32;
    let mut is_satisfiable = true;
    for &SatSize { variables, clauses } in sizes {
        let mut txns: Vec<Vec<Op>> = Vec::new();
        for _ in 0..variables {
            let one = last_value + 1;
            let other = last_value + 2;
            txns.push(vec![Op::Write(next_key, one)]);
            txns.push(vec![Op::Write(next_key, other)]);
            txns.push(vec![Op::Read(next_key, Some(one))]);
            txns.push(vec![Op::Read(next_key, Some(other))]);
            next_key += 1;
            last_value = other;
        }

        // For each literal, the next ones in some clause. A false literal is an edge from its reader to its
        // writer.
        let mut successors = vec![Vec::new(); variables * 2];
        for _ in 0..clauses {
            let mut literals: Vec<usize> = Vec::new();
            while literals.len() < 3.min(variables) {
                let literal = rng.below(variables * 2);
                if literals.iter().all(|other| other / 2 != literal / 2) {
                    literals.push(literal);
                }
            }
            for (index, literal) in literals.iter().enumerate() {
                let successor = literals[(index + 1) % literals.len()];
                // Each variable has four transactions: two writers, and then their readers.
                let writer = literal / 2 * 4 + 1 - literal % 2;
                let reader = successor / 2 * 4 + 2 + successor % 2;
                last_value += 1;
                txns[writer].push(Op::Write(next_key, last_value));
                txns[reader].push(Op::Read(next_key, Some(last_value)));
                successors[*literal].push(successor);
                next_key += 1;
            }
        }

        for (process, ops) in (0..).zip(&txns) {
            builder.invoke(process, ops.clone()).unwrap();
        }
        for (process, ops) in (0..).zip(&txns) {
            builder.ok(process, ops.clone()).unwrap();
        }
        is_satisfiable &= (0..1 << variables).any(|assignment| satisfies(assignment, &successors));
    }
    (builder.finish(), is_satisfiable)
}

/// Whether the false literals form no cycle. `assignment` has one bit for each variable.
fn satisfies(assignment: usize, successors: &[Vec<usize>]) -> bool {
    let is_false = |literal: &usize| assignment >> (literal / 2) & 1 == literal % 2;
    let mut remaining: Vec<usize> = (0..successors.len()).filter(is_false).collect();

    // Remove literals without a remaining successor. Only cycles, and the literals that lead to them, stay.
    loop {
        let kept = remaining.clone();
        remaining.retain(|literal| successors[*literal].iter().any(|successor| kept.contains(successor)));
        if remaining.is_empty() || remaining.len() == kept.len() {
            return remaining.is_empty();
        }
    }
}
