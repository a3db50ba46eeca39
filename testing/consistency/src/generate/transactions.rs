//! Generates histories of transactions on the simulated [database](super::database).

use alloc::{borrow::ToOwned as _, vec, vec::Vec};

use super::{
    FIRST_ENTRY_LINE, Isolation, Rng, Shape,
    database::{Database, OpenTxn, TxnOp},
    run::{is_worth_reading, replacement_process},
};
use crate::format::{Entry, Header, Kind, Recording, Value};

/// The operations in transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TransactionKind {
    /// Appends to lists, and reads.
    ListAppend,
    /// Writes to registers, and reads. No value is written twice.
    RwRegister,
    /// Like `RwRegister`, with at most two reads and two writes per transaction. Each writes only keys that
    /// it has read (Gu and others, *Boosting End-to-End Database Isolation Checking via Mini-Transactions*,
    /// ICDE 2025).
    Mini,
}

/// The transactions of a random history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transactions {
    /// The operations in the transactions.
    pub kind: TransactionKind,
    /// The isolation level of the database.
    pub isolation: Isolation,
    /// The number of keys.
    pub keys: usize,
    /// The largest number of operations per transaction.
    pub length: usize,
}

/// A transaction that has been invoked, and whose completion is not recorded yet.
struct Running {
    ops: Vec<TxnOp>,
    /// The executed operations, with their results.
    results: Vec<Value>,
    /// Its state in the database, between its first and its last operation.
    open: Option<OpenTxn>,
    /// The completion that it gets, unless the database aborts it.
    planned_completion: Kind,
    /// Its actual completion, once the database has ended it.
    completion: Option<Kind>,
}

/// Records the transactions of a simulated database.
pub fn transactions(what: Transactions, rng: &mut Rng, shape: Shape) -> Recording {
    let keys = what.keys.max(1);
    let mut database = Database::new(what.isolation, keys, what.kind == TransactionKind::ListAppend);
    let mut entries: Vec<Entry> = Vec::new();
    let mut running: Vec<Option<Running>> = Vec::new();
    running.resize_with(shape.processes, || None);
    let mut processes: Vec<u64> = (0..).take(shape.processes).collect();
    let mut invoked = 0;
    let mut open_count = 0;
    let mut last_value = 0;

    while shape.processes > 0 && (invoked < shape.operations || open_count > 0) {
        let client = rng.below(shape.processes);
        let mut record = |process, kind, value| {
            let line = FIRST_ENTRY_LINE + entries.len();
            entries.push(Entry {
                line,
                process,
                kind,
                f: "txn".to_owned(),
                value: Value::List(value),
                key: None,
            });
        };

        let Some(mut txn) = running[client].take() else {
            if invoked < shape.operations {
                let ops = random_ops(what, &database, &mut last_value, rng);
                record(
                    processes[client],
                    Kind::Invoke,
                    ops.iter().map(|op| recorded_op(what.kind, *op, None)).collect(),
                );
                let planned_completion = match rng.below(100) {
                    roll if roll < shape.failed_percent => Kind::Fail,
                    roll if roll < shape.failed_percent + shape.pending_percent => Kind::Info,
                    _ => Kind::Ok,
                };
                running[client] = Some(Running {
                    ops,
                    results: Vec::new(),
                    open: None,
                    planned_completion,
                    completion: None,
                });
                invoked += 1;
                open_count += 1;
            }
            continue;
        };

        if let Some(completion) = txn.completion {
            let requested = txn.ops.iter().map(|op| recorded_op(what.kind, *op, None)).collect();
            record(
                processes[client],
                completion,
                if completion == Kind::Ok { txn.results } else { requested },
            );
            open_count -= 1;
            if completion == Kind::Info {
                processes[client] = replacement_process(client, invoked);
            }
            continue;
        }

        advance(&mut database, &mut txn, what.kind, rng);
        running[client] = Some(txn);
    }

    let header = Header { model: Some(what.kind.name().to_owned()), ..Header::default() };
    Recording { header, entries }
}

impl TransactionKind {
    /// The name of the model in `quorate check`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::ListAppend => "list-append",
            Self::RwRegister | Self::Mini => "rw-register",
        }
    }
}

/// Executes one operation of a transaction, or all of them, and ends it after the last one.
fn advance(database: &mut Database, txn: &mut Running, kind: TransactionKind, rng: &mut Rng) {
    let mut open = txn.open.take().unwrap_or_else(|| database.begin(&txn.ops, rng));
    while let Some(op) = txn.ops.get(txn.results.len()).copied() {
        let result = database.execute(&mut open, op);
        txn.results.push(recorded_op(kind, op, Some(&result)));
        if !database.is_serial() {
            break;
        }
    }

    if txn.results.len() < txn.ops.len() {
        txn.open = Some(open);
        return;
    }

    // Half of the transactions with an unknown outcome try to commit.
    let wants_commit = match txn.planned_completion {
        Kind::Ok => true,
        Kind::Info => rng.chance(50),
        Kind::Fail | Kind::Invoke => false,
    };
    let has_committed = database.end(open, wants_commit);
    txn.completion = Some(if txn.planned_completion == Kind::Ok && !has_committed {
        Kind::Fail
    } else {
        txn.planned_completion
    });
}

fn random_ops(what: Transactions, database: &Database, last_value: &mut i64, rng: &mut Rng) -> Vec<TxnOp> {
    let keys = what.keys.max(1);
    let mut write = |key| {
        *last_value += 1;
        TxnOp::Write(key, *last_value)
    };

    if what.kind == TransactionKind::Mini {
        let one = rng.below(keys);
        let other = rng.below(keys);
        let mut ops = vec![TxnOp::Read(one)];
        if rng.chance(60) && one != other {
            ops.push(TxnOp::Read(other));
        }
        if rng.chance(70) {
            ops.push(write(one));
        }
        let reads_both_and_writes_one = ops.len() == 3;
        if reads_both_and_writes_one && rng.chance(30) {
            ops.push(write(other));
        }
        return ops;
    }

    let count = 1 + rng.below(what.length.max(1));
    let mut ops = Vec::with_capacity(count);
    for _ in 0..count {
        let key = rng.below(keys);
        let list_len = if what.kind == TransactionKind::ListAppend { database.count(key) } else { 0 };
        let is_read = rng.chance(50) && is_worth_reading(list_len, rng);
        ops.push(if is_read { TxnOp::Read(key) } else { write(key) });
    }
    ops
}

/// Converts an operation to its recorded form. A read includes the values, if they are known.
fn recorded_op(kind: TransactionKind, op: TxnOp, result: Option<&[i64]>) -> Value {
    let word = |word: &str| Value::Word(word.to_owned());
    let number = |key: usize| Value::Int(i64::try_from(key).unwrap_or(i64::MAX));
    let ints = |values: &[i64]| Value::List(values.iter().copied().map(Value::Int).collect());
    let (f, key, value) = match op {
        TxnOp::Write(key, value) if kind == TransactionKind::ListAppend => ("append", key, Value::Int(value)),
        TxnOp::Write(key, value) => ("w", key, Value::Int(value)),
        TxnOp::Read(key) if kind == TransactionKind::ListAppend => {
            ("r", key, result.map_or(Value::Nil, ints))
        }
        TxnOp::Read(key) => {
            ("r", key, result.and_then(<[i64]>::last).map_or(Value::Nil, |value| Value::Int(*value)))
        }
    };
    Value::List(vec![word(f), number(key), value])
}
