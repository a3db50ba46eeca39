//! Checks registers for the levels that need no search. The [axiom](super::weak_axiom) of a level adds edges
//! to the session order and the reads-from relation, and the level holds if they form no cycle.

use alloc::vec::Vec;
use core::{fmt, hash::Hash, mem};

use super::{
    cycle_search::CycleSearch,
    graph::{ALL_KINDS, Components, Edge, Graph},
    history::{History, RegisterOp, TxnId},
    intern::{Ambiguous, KeyId},
    reads_from::{ReadId, ResolvedHistory},
    weak_axiom::{INFERRED, Inference, READS_FROM, SESSION},
};
use crate::index::Idx as _;

/// An isolation level that is weaker than serializability and can be checked in polynomial time: Biswas and
/// Enea, *On the Complexity of Checking Transactional Consistency*, OOPSLA 2019, §2.
///
/// There must be a total commit order that contains the order of each session, and has writers before their
/// readers. If a transaction reads a key from t₁ and *sees* another writer t₂ of this key, then t₂ commits
/// before t₁. The levels differ in which transactions a reader sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Level {
    /// The transactions from which it has read before.
    ReadCommitted,
    /// All transactions from which it reads, and the earlier ones of its session.
    ReadAtomic,
    /// All transactions that lead to it by reads and sessions, directly or indirectly.
    Causal,
}

impl Level {
    /// All levels, the weakest first.
    pub const ALL: [Self; 3] = [Self::ReadCommitted, Self::ReadAtomic, Self::Causal];
}

/// Options for a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct WeakOptions {
    /// How many edges to visit in order to find *short* cycles. This does not affect verdicts: beyond the
    /// limit, the report just contains any cycle.
    pub edges_max: u64,
}

impl Default for WeakOptions {
    fn default() -> Self {
        Self { edges_max: 1 << 28 }
    }
}

/// A violation of a level. Operations are numbered from 0 within their transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum WeakViolation<K> {
    /// A read returned a value that was never written.
    ThinAir {
        /// The transaction with the read.
        reader: TxnId,
        /// The index of the read in the transaction.
        op: usize,
        /// The key.
        key: K,
    },
    /// A read returned a value of a transaction that aborted (Adya's G1a).
    AbortedRead {
        /// The transaction with the read.
        reader: TxnId,
        /// The index of the read in the transaction.
        op: usize,
        /// The key.
        key: K,
        /// The transaction that wrote the value.
        writer: TxnId,
    },
    /// A read returned a value that its writer changed again in the same transaction (Adya's G1b).
    IntermediateRead {
        /// The transaction with the read.
        reader: TxnId,
        /// The index of the read in the transaction.
        op: usize,
        /// The key.
        key: K,
        /// The transaction that wrote the value.
        writer: TxnId,
    },
    /// A read returned a value that its own transaction writes only later.
    FutureRead {
        /// The transaction with the read.
        reader: TxnId,
        /// The index of the read in the transaction.
        op: usize,
        /// The key.
        key: K,
    },
    /// A transaction had written the key before, but did not read its own last write.
    OwnWriteMissed {
        /// The transaction with the read.
        reader: TxnId,
        /// The index of the read in the transaction.
        op: usize,
        /// The key.
        key: K,
    },
    /// A read returned the initial value, although its transaction sees one that wrote the key.
    InitialOverwritten {
        /// The transaction with the read.
        reader: TxnId,
        /// The index of the read in the transaction.
        op: usize,
        /// The key.
        key: K,
        /// The transaction that wrote the key.
        writer: TxnId,
    },
    /// Transactions would have to commit in a cycle.
    Cycle(Vec<WeakStep<K>>),
}

/// One transaction commits before another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WeakStep<K> {
    /// The earlier transaction.
    pub from: TxnId,
    /// The later transaction.
    pub to: TxnId,
    /// The reason.
    pub why: Why<K>,
}

/// Why a transaction commits before another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Why<K> {
    /// Both are in one session, in this order.
    Session,
    /// The later one reads this key from the earlier one.
    Read(K),
    /// Both write this key. A third transaction sees the earlier one, and reads the key from the later one.
    Overwritten {
        /// The key.
        key: K,
        /// The third transaction.
        reader: TxnId,
    },
}

/// The result of checking a history for a level.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WeakReport<K> {
    /// The level.
    pub level: Level,
    /// A valid commit order that contains all transactions that certainly committed, or `None` if there is
    /// none.
    pub order: Option<Vec<TxnId>>,
    /// All wrong reads, and a short cycle for each group of transactions that would have to commit before one
    /// another. Empty if and only if there is an order.
    pub violations: Vec<WeakViolation<K>>,
}

/// Checks a history of register transactions against a weak isolation level. The verdict is exact.
///
/// This has the best known running time (Møldrup and Pavlogiannis, *AWDIT: An Optimal Weak Database Isolation
/// Tester*, PLDI 2025). With n operations and k sessions, it is O(n^1.5) for read committed and read atomic,
/// and O(n·k) times a binary search for causal.
///
/// # Errors
/// If a value is written to a key twice.
pub fn check_weak<K: Clone + Hash + Eq, V: Hash + Eq>(
    history: &History<RegisterOp<K, V>>,
    level: Level,
    options: WeakOptions,
) -> Result<WeakReport<K>, Ambiguous> {
    let (mut resolved, keys) = ResolvedHistory::new(history, &history.outline())?;
    let report = check_resolved(&mut resolved, level, options);
    let violations = report.violations.into_iter().map(|violation| violation.with_keys(&keys)).collect();
    Ok(WeakReport { level, order: report.order, violations })
}

/// Checks a level. It moves the wrong reads from `history` into the report.
pub(super) fn check_resolved(
    history: &mut ResolvedHistory,
    level: Level,
    options: WeakOptions,
) -> WeakReport<KeyId> {
    let mut violations = mem::take(&mut history.violations);
    let mut edges = causal_order_edges(history);

    let mut inference = Inference { history, edges: &mut edges, violations: &mut violations };
    match level {
        Level::ReadCommitted => inference.read_committed(),
        Level::ReadAtomic => inference.read_atomic(),
        Level::Causal => {
            let causal_order = Graph::new(history.txn_count(), inference.edges);
            let components = Components::new(&causal_order, ALL_KINDS);
            // The axiom needs a causal order without cycles. A cycle is reported below.
            if components.cyclic().next().is_none() {
                inference.causal(&causal_order, &components);
            }
        }
    }

    let graph = Graph::new(history.txn_count(), &edges);
    let components = Components::new(&graph, ALL_KINDS);
    let mut search = None;
    for nodes in components.cyclic() {
        let search = search.get_or_insert_with(|| CycleSearch::new(&graph, options.edges_max));
        let cycle = search.short_cycle(nodes, &components);
        let steps = cycle.iter().map(|edge| explain_edge(history, graph.edges[*edge]));
        violations.push(WeakViolation::Cycle(steps.collect()));
    }

    let mut order = None;
    if violations.is_empty() {
        let txns = components.topological_order().map(TxnId);
        order = Some(txns.filter(|txn| history.is_committed[*txn]).collect());
    }
    WeakReport { level, order, violations }
}

/// The edges that every level requires: the session order, and each writer before its readers.
fn causal_order_edges(history: &ResolvedHistory) -> Vec<Edge> {
    let mut edges = Vec::with_capacity(history.reads.items.len() + history.txn_count());
    for (txn, previous) in history.previous_in_session.enumerate() {
        if let Some(previous) = previous {
            edges.push(Edge { from: previous.0, to: txn.0, cause: 0, kind: SESSION });
        }
    }
    for (cause, read) in (0..).zip(&history.reads.items) {
        if let Some(writer) = read.writer {
            edges.push(Edge { from: writer.0, to: read.reader.0, cause, kind: READS_FROM });
        }
    }
    edges
}

fn explain_edge(history: &ResolvedHistory, edge: Edge) -> WeakStep<KeyId> {
    let why = match edge.kind {
        READS_FROM => Why::Read(history.read(ReadId(edge.cause)).key),
        INFERRED => {
            let read = history.read(ReadId(edge.cause));
            Why::Overwritten { key: read.key, reader: read.reader }
        }
        _ => Why::Session,
    };
    WeakStep { from: TxnId(edge.from), to: TxnId(edge.to), why }
}

impl WeakViolation<KeyId> {
    /// Replaces the ids of keys by the keys.
    pub(super) fn with_keys<K: Clone>(self, keys: &[&K]) -> WeakViolation<K> {
        let key_of = |key: KeyId| keys[key.index()].clone();
        match self {
            Self::ThinAir { reader, op, key } => WeakViolation::ThinAir { reader, op, key: key_of(key) },
            Self::AbortedRead { reader, op, key, writer } => {
                WeakViolation::AbortedRead { reader, op, key: key_of(key), writer }
            }
            Self::IntermediateRead { reader, op, key, writer } => {
                WeakViolation::IntermediateRead { reader, op, key: key_of(key), writer }
            }
            Self::FutureRead { reader, op, key } => {
                WeakViolation::FutureRead { reader, op, key: key_of(key) }
            }
            Self::OwnWriteMissed { reader, op, key } => {
                WeakViolation::OwnWriteMissed { reader, op, key: key_of(key) }
            }
            Self::InitialOverwritten { reader, op, key, writer } => {
                WeakViolation::InitialOverwritten { reader, op, key: key_of(key), writer }
            }
            Self::Cycle(steps) => {
                let convert_why = |why| match why {
                    Why::Session => Why::Session,
                    Why::Read(key) => Why::Read(key_of(key)),
                    Why::Overwritten { key, reader } => Why::Overwritten { key: key_of(key), reader },
                };
                let step = |WeakStep { from, to, why }| WeakStep { from, to, why: convert_why(why) };
                WeakViolation::Cycle(steps.into_iter().map(step).collect())
            }
        }
    }
}

impl<K: fmt::Display> fmt::Display for WeakViolation<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ThinAir { reader, op, key } => {
                write!(
                    f,
                    "thin-air read: operation {op} of {reader} reads a value of {key} that was never written"
                )
            }
            Self::AbortedRead { reader, op, key, writer } => {
                write!(f, "aborted read: operation {op} of {reader} reads {key} from {writer}, which aborted")
            }
            Self::IntermediateRead { reader, op, key, writer } => write!(
                f,
                "intermediate read: operation {op} of {reader} reads a value of {key} that {writer} later overwrote"
            ),
            Self::FutureRead { reader, op, key } => {
                write!(
                    f,
                    "future read: operation {op} of {reader} reads a value of {key} that {reader} writes later"
                )
            }
            Self::OwnWriteMissed { reader, op, key } => {
                write!(
                    f,
                    "own write missed: operation {op} of {reader} does not read its own last write of {key}"
                )
            }
            Self::InitialOverwritten { reader, op, key, writer } => write!(
                f,
                "stale read: operation {op} of {reader} reads the initial value of {key}, although {reader} sees \
                 {writer}, which wrote it"
            ),
            Self::Cycle(steps) => {
                f.write_str("cycle of commits:")?;
                steps.iter().try_for_each(|step| write!(f, "\n  {step}"))
            }
        }
    }
}

impl<K: fmt::Display> fmt::Display for WeakStep<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { from, to, why } = self;
        write!(f, "{from} commits before {to}, since ")?;
        match why {
            Why::Session => f.write_str("it comes first in their session"),
            Why::Read(key) => write!(f, "{to} reads {key} from it"),
            Why::Overwritten { key, reader } => {
                write!(f, "both write {key}, and {reader}, which sees {from}, reads it from {to}")
            }
        }
    }
}
