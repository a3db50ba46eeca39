//! Generates valid histories, and times the checkers of transactions and causal models on them.
//!
//! The crate registry has no other checkers of these models.

use std::time::Duration;

use quorate_consistency::{
    CausalModel, HistoryBuilder, RegisterHistory,
    spec::{Access, RegisterRet, Registers},
    txn::{
        History, HistoryBuilder as TxnBuilder, Isolation, Level, ListOp, Options, RegisterOp, WeakOptions,
        check_list_append, check_rw_register, check_weak, solve,
    },
};

use crate::{
    cpu::cpu_time,
    linearizability::{HistoryEvent, Rng, simulate},
};

/// Transactions on lists that grow.
pub type Lists = History<ListOp<u32, u32>>;
/// Transactions on registers.
pub type RegisterTxns = History<RegisterOp<u32, u32>>;
/// Reads and writes of single registers.
pub type Accesses = quorate_consistency::History<Access<u32, u32>, RegisterRet<u32>>;

/// The shape of a history of transactions.
#[derive(Clone, Copy, Debug)]
pub struct Shape {
    /// The number of transactions.
    pub transactions: u32,
    /// The number of concurrent processes.
    pub processes: u32,
    /// The number of keys in use at a time.
    pub keys: u32,
    /// The number of writes after which a new key replaces a key.
    pub writes_per_key: u32,
    /// The maximum number of operations in a transaction. The minimum is one.
    pub operations_max: u32,
    /// Whether a transaction reads each key before it writes it.
    pub reads_first: bool,
}

/// An operation to execute.
#[derive(Clone, Copy, Debug)]
enum Request {
    Read(u32),
    Write(u32, u32),
}

/// Keys that are replaced after a number of writes.
struct Keys {
    shape: Shape,
    in_use: Vec<u32>,
    writes: Vec<u32>,
    next_value: u32,
}

impl Keys {
    fn new(shape: Shape) -> Self {
        let count = shape.keys as usize;
        Self { shape, in_use: (0..shape.keys).collect(), writes: vec![0; count], next_value: 0 }
    }

    /// Draws the operations of one transaction. Every write has a unique value.
    fn draw(&mut self, rng: &mut Rng) -> Vec<Request> {
        let mut requests = Vec::new();
        for _ in 0..=rng.below(self.shape.operations_max) {
            let slot = rng.below(self.shape.keys) as usize;
            let key = self.in_use[slot];
            let was_read =
                requests.iter().any(|request| matches!(request, Request::Read(read) if *read == key));
            if rng.below(2) == 0 || self.shape.reads_first && !was_read {
                requests.push(Request::Read(key));
            }

            // Half of the reads are followed by a write of the same key.
            let follows_read = matches!(requests.last(), Some(Request::Read(last)) if *last == key);
            if follows_read && rng.below(2) == 0 {
                continue;
            }

            self.next_value += 1;
            requests.push(Request::Write(key, self.next_value));

            self.writes[slot] += 1;
            if self.writes[slot] >= self.shape.writes_per_key {
                self.writes[slot] = 0;
                self.in_use[slot] = self.in_use.iter().max().map_or(0, |last| last + 1);
            }
        }
        requests
    }
}

/// The values of each key, in the order of their writes.
#[derive(Default)]
struct Store(Vec<Vec<u32>>);

impl Store {
    fn values(&mut self, key: u32) -> &mut Vec<u32> {
        let key = key as usize;
        if self.0.len() <= key {
            self.0.resize_with(key + 1, Vec::new);
        }
        &mut self.0[key]
    }
}

/// Executes each transaction at one moment between its start and its end.
fn serial_history<O: quorate_consistency::txn::Operation + Clone>(
    shape: Shape,
    seed: u64,
    op: impl Fn(&mut Store, Request) -> O,
) -> History<O> {
    let mut keys = Keys::new(shape);
    let mut store = Store::default();
    let mut builder = TxnBuilder::new();

    let draw = |rng: &mut Rng| keys.draw(rng);
    let effect =
        |requests: &Vec<Request>| requests.iter().map(|request| op(&mut store, *request)).collect::<Vec<O>>();

    simulate(shape.processes, shape.transactions, 0, &mut Rng(seed), draw, effect, |process, event| {
        let is_accepted = match event {
            HistoryEvent::Call(_) => builder.invoke(process.into(), Vec::new()).is_ok(),
            HistoryEvent::Return(ops) => builder.ok(process.into(), ops).is_ok(),
        };
        debug_assert!(is_accepted, "a process runs one transaction at a time");
    });
    builder.finish()
}

/// Transactions that append to lists and read them.
pub fn lists(shape: Shape, seed: u64) -> Lists {
    serial_history(shape, seed, |store, request| match request {
        Request::Read(key) => ListOp::Read(key, store.values(key).clone()),
        Request::Write(key, value) => {
            store.values(key).push(value);
            ListOp::Append(key, value)
        }
    })
}

/// Transactions that write and read registers.
pub fn registers(shape: Shape, seed: u64) -> RegisterTxns {
    serial_history(shape, seed, |store, request| match request {
        Request::Read(key) => RegisterOp::Read(key, store.values(key).last().copied()),
        Request::Write(key, value) => {
            store.values(key).push(value);
            RegisterOp::Write(key, value)
        }
    })
}

/// Single reads and writes of registers by processes that share one store.
pub fn accesses(operations: u32, processes: u32, keys: u32, seed: u64) -> Accesses {
    let mut next_value = 0;
    let mut store = vec![0; keys as usize];
    let mut builder = HistoryBuilder::new();

    let draw = |rng: &mut Rng| {
        let key = rng.below(keys);
        if rng.below(2) == 0 {
            return Access::Read(key);
        }
        next_value += 1;
        Access::Write(key, next_value)
    };
    let effect = |access: &Access<u32, u32>| match access {
        Access::Read(key) => RegisterRet::Value(store[*key as usize]),
        Access::Write(key, value) => {
            store[*key as usize] = *value;
            RegisterRet::Written
        }
    };

    simulate(processes, operations, 0, &mut Rng(seed), draw, effect, |process, event| {
        let is_accepted = match event {
            HistoryEvent::Call(access) => builder.invoke(process.into(), access).is_ok(),
            HistoryEvent::Return(ret) => builder.ok(process.into(), ret).is_ok(),
        };
        debug_assert!(is_accepted, "a process has one operation at a time");
    });
    builder.finish()
}

/// Two transactions that each read the other's append, which no isolation level allows (G1c).
pub fn invalid_lists() -> Lists {
    history_of([
        vec![ListOp::Append(0, 1), ListOp::Read(1, vec![2])],
        vec![ListOp::Append(1, 2), ListOp::Read(0, vec![1])],
    ])
}

/// Two transactions that each read the other's write, which no isolation level allows (G1c).
pub fn invalid_registers() -> RegisterTxns {
    history_of([
        vec![RegisterOp::Write(0, 1), RegisterOp::Read(1, Some(2))],
        vec![RegisterOp::Write(1, 2), RegisterOp::Read(0, Some(1))],
    ])
}

/// A history in which each of two processes commits one transaction.
fn history_of<O: quorate_consistency::txn::Operation + Clone>(transactions: [Vec<O>; 2]) -> History<O> {
    let mut builder = TxnBuilder::new();
    for (process, ops) in (0..).zip(transactions) {
        assert!(builder.invoke(process, Vec::new()).is_ok(), "the process is idle");
        assert!(builder.ok(process, ops).is_ok(), "the transaction is open");
    }
    builder.finish()
}

/// A process reads a value that it has overwritten, which no causal model allows.
pub fn invalid_accesses() -> Accesses {
    let mut builder = HistoryBuilder::new();
    for (access, ret) in [
        (Access::Write(0, 1), RegisterRet::Written),
        (Access::Write(0, 2), RegisterRet::Written),
        (Access::Read(0), RegisterRet::Value(1)),
    ] {
        assert!(builder.invoke(0, access).is_ok(), "the process is idle");
        assert!(builder.ok(0, ret).is_ok(), "the access is open");
    }
    builder.finish()
}

/// How transactions are checked.
#[derive(Clone, Copy, Debug)]
pub enum Checker {
    /// For anomalies.
    Anomalies,
    /// By the axioms of a level.
    Weak(Level),
    /// By a search with this number of steps.
    Exact(Isolation, u64),
}

/// Whether the history is correct (`None` if unknown), and the time of the check.
pub type Answer = (Option<bool>, Duration);

/// The time of a checker on a valid history.
///
/// # Panics
/// Unless the checker has found the history correct.
pub fn time_of((is_correct, time): Answer) -> Duration {
    assert_eq!(is_correct, Some(true), "the verdict is wrong");
    time
}

/// Checks the answer of a checker on an invalid history. All measured histories are valid, so a checker that
/// accepts everything would pass without this.
///
/// # Panics
/// Unless the checker has found the history incorrect.
pub fn assert_rejected((is_correct, _): Answer) {
    assert_eq!(is_correct, Some(false), "the verdict on an invalid history is wrong");
}

fn timed(checker: impl FnOnce() -> Option<bool>) -> Answer {
    let start = cpu_time();
    let answer = checker();
    (answer, cpu_time().saturating_sub(start))
}

/// Checks lists for anomalies.
pub fn check_lists(history: &Lists) -> Answer {
    timed(|| check_list_append(history, Options::default()).ok().map(|report| report.findings.is_empty()))
}

/// Checks registers.
pub fn check_registers(history: &RegisterTxns, checker: Checker) -> Answer {
    timed(|| match checker {
        Checker::Anomalies => {
            check_rw_register(history, Options::default()).ok().map(|report| report.findings.is_empty())
        }
        Checker::Weak(level) => {
            check_weak(history, level, WeakOptions::default()).ok().map(|report| report.order.is_some())
        }
        Checker::Exact(isolation, steps) => {
            solve(history, isolation, steps).ok().and_then(|solution| solution.holds())
        }
    })
}

/// Checks accesses for a causal model. This includes finding the write that each read returns.
pub fn check_accesses(history: &Accesses, model: CausalModel) -> Answer {
    timed(|| {
        let history = RegisterHistory::new(&Registers::new(0), history).ok()?;
        Some(history.check_causal(model).is_ok())
    })
}
