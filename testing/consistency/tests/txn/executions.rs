//! Random histories of registers: small ones that often have violations, long ones that are correct, and
//! encodings of SAT instances.

use std::collections::BTreeMap;

use quorate_consistency::txn::{HistoryBuilder, RegisterOp, Status};

use super::common::{Rng, txn::Registers};

type Op = RegisterOp<u8, u32>;

/// The shape of a small random history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SmallShape {
    pub(crate) transactions: usize,
    pub(crate) processes: usize,
    pub(crate) keys: u8,
    pub(crate) ops: usize,
    /// The percentage of snapshots that are old, and of reads that return any value.
    pub(crate) old_percent: usize,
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

/// A random shape.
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

/// A history with a hidden commit order, and reads from snapshots of it.
pub(crate) fn random_history(rng: &mut Rng, shape: SmallShape) -> Registers {
    let plans = plans(rng, shape);
    let mut order: Vec<(usize, usize)> = plans
        .iter()
        .enumerate()
        .filter(|(_, plan)| plan.status != Status::Aborted)
        .map(|(index, plan)| {
            let moved = rng.chance(shape.moved_percent);
            (
                if moved {
                    rng.below(plans.len() * 2)
                } else {
                    plan.invoked + rng.below(plan.ended - plan.invoked + 1)
                },
                index,
            )
        })
        .collect();
    order.sort_unstable();
    let order: Vec<usize> = order.into_iter().map(|(_, index)| index).collect();
    let values = |key: u8| {
        let written = |plan: &Plan| {
            let own = plan.ops.iter().filter(|op| op.is_write && op.key == key);
            own.map(|op| op.value).collect::<Vec<_>>()
        };
        plans.iter().flat_map(written).collect::<Vec<_>>()
    };

    let mut executed = Vec::new();
    for (index, plan) in plans.iter().enumerate() {
        let rank = order.iter().position(|other| *other == index).unwrap_or(0);
        let mut snapshot = if rng.chance(shape.old_percent) { rng.below(rank + 1) } else { rank };
        let is_torn = rng.chance(shape.torn_percent);
        let mut own: BTreeMap<u8, u32> = BTreeMap::new();
        let mut ops = Vec::new();
        for PlannedOp { is_write, key, value } in &plan.ops {
            if *is_write {
                own.insert(*key, *value);
                ops.push(Op::Write(*key, *value));
                continue;
            }
            if is_torn {
                snapshot = rng.below(rank + 1);
            }
            let last = |other: &usize| {
                let written = plans[*other].ops.iter().rev();
                written.clone().find(|op| op.is_write && op.key == *key).map(|op| op.value)
            };
            let seen = own.get(key).copied().or_else(|| order[..snapshot].iter().rev().find_map(last));
            let all = values(*key);
            let is_wrong = rng.chance(shape.wrong_percent);
            let any = if rng.chance(30) || all.is_empty() { None } else { Some(*rng.pick(&all)) };
            ops.push(Op::Read(*key, if is_wrong { any } else { seen }));
        }
        executed.push(ops);
    }
    build_history(&plans, &executed)
}

fn plans(rng: &mut Rng, shape: SmallShape) -> Vec<Plan> {
    let mut next = 0;
    let mut plan = |rng: &mut Rng, process: u64| {
        let mut ops: Vec<PlannedOp> = Vec::new();
        for _ in 0..=rng.below(shape.ops) {
            let key = u8::try_from(rng.below(usize::from(shape.keys))).unwrap();
            if shape.is_mini && !ops.iter().any(|op| op.key == key) {
                ops.push(PlannedOp { is_write: false, key, value: 0 });
            }
            next += 1;
            ops.push(PlannedOp { is_write: rng.chance(50), key, value: next });
        }

        let status = match rng.below(100) {
            index if index < shape.aborted_percent => Status::Aborted,
            index if index < shape.aborted_percent + shape.unknown_percent => Status::Unknown,
            _ => Status::Committed,
        };
        Plan { process, ops, status, invoked: 0, ended: 0 }
    };

    let mut processes_by_client: Vec<u64> = (0..).take(shape.processes).collect();
    let mut open: BTreeMap<u64, usize> = BTreeMap::new();
    let mut plans: Vec<Plan> = Vec::new();
    let mut now = 0;
    while plans.len() < shape.transactions || !open.is_empty() {
        let index = rng.below(processes_by_client.len());
        let process = processes_by_client[index];
        if let Some(txn) = open.remove(&process) {
            plans[txn].ended = now;
            if plans[txn].status == Status::Unknown {
                processes_by_client[index] += 1_000;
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
    let mut events: Vec<_> =
        plans.iter().enumerate().map(|(index, plan)| (plan.invoked, index, false)).collect();
    events.extend(plans.iter().enumerate().map(|(index, plan)| (plan.ended, index, true)));
    events.sort_unstable();
    let mut builder = HistoryBuilder::new();
    for (_, index, is_end) in events {
        let plan = &plans[index];
        let ops = executed[index].clone();
        match (is_end, plan.status) {
            (false, _) => {
                builder.invoke(plan.process, ops).unwrap();
            }
            (true, Status::Committed) => {
                builder.ok(plan.process, ops).unwrap();
            }
            (true, Status::Aborted) => {
                builder.fail(plan.process).unwrap();
            }
            (true, Status::Unknown) => {
                builder.info(plan.process).unwrap();
            }
        }
    }
    builder.finish()
}

/// A long history of a store that executes one transaction at a time, or uses snapshots.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LongShape {
    pub(crate) transactions: usize,
    pub(crate) processes: usize,
    pub(crate) keys: u8,
    pub(crate) ops: usize,
    /// Whether each transaction reads a key before it writes it (mini-transactions).
    pub(crate) is_mini: bool,
    /// Whether transactions start at one moment and commit at a later one, unless a key that they write has
    /// changed in between.
    pub(crate) has_snapshots: bool,
    pub(crate) unknown_percent: usize,
    /// One of this many transactions has a read that returns the previous value.
    pub(crate) stale_every: usize,
}

enum Execution {
    Invoked(Vec<Op>),
    Started(Vec<Op>, Vec<u32>),
    Committed(Vec<Op>),
}

/// The operations of a transaction.
fn random_ops(rng: &mut Rng, shape: LongShape, next: &mut u32) -> Vec<Op> {
    let mut ops = Vec::new();
    for _ in 0..=rng.below(shape.ops) {
        let key = u8::try_from(rng.below(usize::from(shape.keys))).unwrap();
        let is_read = ops.iter().any(|op| matches!(op, Op::Read(of, _) if *of == key));
        if !rng.chance(50) || shape.is_mini && !is_read {
            ops.push(Op::Read(key, None));
        }
        if rng.chance(50) {
            *next += 1;
            ops.push(Op::Write(key, *next));
        }
    }
    ops
}

pub(crate) fn long_history(rng: &mut Rng, shape: LongShape) -> Registers {
    let mut builder = HistoryBuilder::new();
    let keys = usize::from(shape.keys);
    // For each key, all values so far.
    let mut store: Vec<Vec<u32>> = vec![Vec::new(); keys];
    let mut open: BTreeMap<usize, Execution> = BTreeMap::new();
    let mut processes_by_client: Vec<u64> = (0..).take(shape.processes).collect();
    let mut begun = 0;
    let mut next = 0;
    let mut last_stale = 0;
    while begun < shape.transactions || !open.is_empty() {
        let index = rng.below(shape.processes);
        let process = processes_by_client[index];
        match open.remove(&index) {
            None if begun < shape.transactions => {
                let ops = random_ops(rng, shape, &mut next);
                builder.invoke(process, ops.clone()).unwrap();
                open.insert(index, Execution::Invoked(ops));
                begun += 1;
            }
            None => {}
            Some(Execution::Invoked(mut ops)) => {
                let is_stale = shape.stale_every > 0 && begun % shape.stale_every == 0 && last_stale != begun;
                let mut own: BTreeMap<u8, u32> = BTreeMap::new();
                for op in &mut ops {
                    match op {
                        Op::Write(key, value) => {
                            own.insert(*key, *value);
                        }
                        Op::Read(key, seen) => {
                            let values = &store[usize::from(*key)];
                            let skipped = usize::from(is_stale && values.len() > 1 && last_stale != begun);
                            last_stale = if skipped > 0 { begun } else { last_stale };
                            *seen =
                                own.get(key).copied().or_else(|| values.iter().rev().nth(skipped).copied());
                        }
                    }
                }
                let versions = store.iter().map(|values| u32::try_from(values.len()).unwrap()).collect();
                open.insert(index, Execution::Started(ops, versions));
                if !shape.has_snapshots {
                    let Some(Execution::Started(ops, _)) = open.remove(&index) else { continue };
                    for (key, value) in own {
                        store[usize::from(key)].push(value);
                    }
                    open.insert(index, Execution::Committed(ops));
                }
            }
            Some(Execution::Started(ops, versions)) => {
                let mut own: BTreeMap<u8, u32> = BTreeMap::new();
                for op in &ops {
                    if let Op::Write(key, value) = op {
                        own.insert(*key, *value);
                    }
                }
                let is_same =
                    |key: &u8| store[usize::from(*key)].len() == versions[usize::from(*key)] as usize;
                if own.keys().all(is_same) {
                    for (key, value) in own {
                        store[usize::from(key)].push(value);
                    }
                    open.insert(index, Execution::Committed(ops));
                } else {
                    builder.fail(process).unwrap();
                }
            }
            Some(Execution::Committed(ops)) => {
                if rng.chance(shape.unknown_percent) {
                    builder.info(process).unwrap();
                    processes_by_client[index] += 1_000;
                } else {
                    builder.ok(process, ops).unwrap();
                }
            }
        }
    }
    builder.finish()
}

/// Encodes 3-SAT instances as a history, and also returns whether all are satisfiable. They have these
/// numbers of variables and clauses. For each variable, two transactions write a key, and two others read it,
/// one from each. If one writer comes first, its reader comes before the other writer. For each clause, these
/// are connected to a cycle that closes if all literals are false. So every level gives the same answer, and
/// trying all assignments finds it.
pub(crate) fn sat_history(rng: &mut Rng, shapes: &[(usize, usize)]) -> (Registers, bool) {
    let mut builder = HistoryBuilder::new();
    let mut keys = 0_u8;
    let mut values = 0_u32;
    let mut holds = true;
    for (variables, clauses) in shapes.iter().copied() {
        let mut txns: Vec<Vec<Op>> = Vec::new();
        for _ in 0..variables {
            let one = values + 1;
            let other = values + 2;
            txns.push(vec![Op::Write(keys, one)]);
            txns.push(vec![Op::Write(keys, other)]);
            txns.push(vec![Op::Read(keys, Some(one))]);
            txns.push(vec![Op::Read(keys, Some(other))]);
            keys += 1;
            values = other;
        }

        // For each literal, the next ones in some clause. A false literal is an edge from its reader to its
        // writer.
        let mut next = vec![Vec::new(); variables * 2];
        for _ in 0..clauses {
            let mut literals: Vec<usize> = Vec::new();
            while literals.len() < 3.min(variables) {
                let literal = rng.below(variables * 2);
                if literals.iter().all(|other| other / 2 != literal / 2) {
                    literals.push(literal);
                }
            }
            for (index, literal) in literals.iter().enumerate() {
                let after = literals[(index + 1) % literals.len()];
                let writer = literal / 2 * 4 + 1 - literal % 2;
                let reader = after / 2 * 4 + 2 + after % 2;
                values += 1;
                txns[writer].push(Op::Write(keys, values));
                txns[reader].push(Op::Read(keys, Some(values)));
                next[*literal].push(after);
                keys += 1;
            }
        }

        for (process, ops) in (0..).zip(&txns) {
            builder.invoke(process, ops.clone()).unwrap();
        }
        for (process, ops) in (0..).zip(&txns) {
            builder.ok(process, ops.clone()).unwrap();
        }
        holds &= (0..1 << variables).any(|assignment| satisfies(assignment, &next));
    }
    (builder.finish(), holds)
}

/// Whether the false literals form no cycle.
fn satisfies(assignment: usize, next: &[Vec<usize>]) -> bool {
    let is_false = |literal: &usize| assignment >> (literal / 2) & 1 == literal % 2;
    let mut remaining: Vec<usize> = (0..next.len()).filter(is_false).collect();
    loop {
        let kept = remaining.clone();
        remaining.retain(|literal| next[*literal].iter().any(|after| kept.contains(after)));
        if remaining.is_empty() || remaining.len() == kept.len() {
            return remaining.is_empty();
        }
    }
}
