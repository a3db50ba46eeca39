use alloc::vec::Vec;
use core::{fmt, hash::Hash};

use super::{
    graph::{Components, Edge, Graph},
    history::{History, RegisterOp, TxnId},
    intern::{Ambiguous, NONE},
    search::{Rule, Search},
    weak_axiom::{FORCED, READ, SESSION, causal_edges, read_atomic_edges, read_committed_edges},
    weak_input::WeakInput,
};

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
    /// The earlier one.
    pub from: TxnId,
    /// The later one.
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
    let (mut input, keys) = WeakInput::new(history, &history.outline())?;
    let (order, violations) = weigh(&mut input, level, options);
    let violations = violations.into_iter().map(|violation| violation.named(&keys)).collect();
    Ok(WeakReport { level, order, violations })
}

/// Returns a commit order, if there is one, and all violations.
pub(super) fn weigh(
    input: &mut WeakInput,
    level: Level,
    options: WeakOptions,
) -> (Option<Vec<TxnId>>, Vec<WeakViolation<u32>>) {
    let mut violations = core::mem::take(&mut input.violations);
    let input = &*input;
    let mut edges = input.observed();
    match level {
        Level::ReadCommitted => read_committed_edges(input, &mut edges, &mut violations),
        Level::ReadAtomic => read_atomic_edges(input, &mut edges, &mut violations),
        Level::Causal => {
            let graph = Graph::new(input.is_live.len(), &edges);
            let components = Components::new(&graph, u8::MAX);
            // The past of a transaction exists only if there are no cycles.
            if components.cyclic().next().is_none() {
                causal_edges(input, &graph, &components, &mut edges, &mut violations);
            }
        }
    }
    let graph = Graph::new(input.is_live.len(), &edges);
    let components = Components::new(&graph, u8::MAX);
    let mut search = None;
    for nodes in components.cyclic() {
        let search = search.get_or_insert_with(|| Search::new(&graph, options.edges_max));
        let walk = search.shortest(nodes, &components, &Any, |_| true);
        let walk = walk.unwrap_or_else(|| some_cycle(&graph, &components, nodes));
        let steps = walk.iter().map(|place| input.explain(graph.edges[*place]));
        violations.push(WeakViolation::Cycle(steps.collect()));
    }
    let order = violations.is_empty().then(|| {
        let live = components.nodes.iter().rev().filter(|txn| input.is_live[**txn as usize]);
        live.map(|txn| TxnId(*txn)).collect()
    });
    (order, violations)
}

/// Allows every closed walk.
pub(super) struct Any;

impl Rule for Any {
    fn first(&self, _: u8) -> Option<u8> {
        Some(0)
    }

    fn next(&self, state: u8, _: u8) -> Option<u8> {
        Some(state)
    }

    fn closes(&self, _: u8) -> bool {
        true
    }
}

/// Follows edges within a component until a node occurs again.
pub(super) fn some_cycle(graph: &Graph, components: &Components, nodes: &[u32]) -> Vec<usize> {
    let mut walk: Vec<usize> = Vec::new();
    let mut at = nodes.first().copied().unwrap_or(NONE);
    let home = components.of.get(at as usize).copied();
    loop {
        if let Some(begin) = walk.iter().position(|place| graph.edges[*place].from == at) {
            return walk.split_off(begin);
        }
        let onward = |place: &usize| components.of.get(graph.edges[*place].to as usize).copied() == home;
        let Some(place) = graph.out(at).find(onward) else { return walk };
        at = graph.edges[place].to;
        walk.push(place);
    }
}

impl WeakInput {
    /// The order that every level demands: sessions, and writers before their readers.
    fn observed(&self) -> Vec<Edge> {
        let mut edges = Vec::with_capacity(self.seen.all.len() + self.before.len());
        for (txn, before) in (0..).zip(&self.before).filter(|(_, before)| **before != NONE) {
            edges.push(Edge { from: *before, to: txn, cause: 0, kind: SESSION });
        }
        for (cause, seen) in (0..).zip(&self.seen.all).filter(|(_, seen)| seen.writer != NONE) {
            edges.push(Edge { from: seen.writer, to: seen.reader, cause, kind: READ });
        }
        edges
    }

    fn explain(&self, edge: Edge) -> WeakStep<u32> {
        let seen = self.seen.all.get(edge.cause as usize);
        let why = match (edge.kind, seen) {
            (READ, Some(seen)) => Why::Read(seen.key),
            (FORCED, Some(seen)) => Why::Overwritten { key: seen.key, reader: TxnId(seen.reader) },
            _ => Why::Session,
        };
        WeakStep { from: TxnId(edge.from), to: TxnId(edge.to), why }
    }
}

impl WeakViolation<u32> {
    /// Replaces numbers of keys by the keys.
    pub(super) fn named<K: Clone>(self, keys: &[&K]) -> WeakViolation<K> {
        let name = |key: u32| keys[key as usize].clone();
        match self {
            Self::ThinAir { reader, op, key } => WeakViolation::ThinAir { reader, op, key: name(key) },
            Self::AbortedRead { reader, op, key, writer } => {
                WeakViolation::AbortedRead { reader, op, key: name(key), writer }
            }
            Self::IntermediateRead { reader, op, key, writer } => {
                WeakViolation::IntermediateRead { reader, op, key: name(key), writer }
            }
            Self::FutureRead { reader, op, key } => WeakViolation::FutureRead { reader, op, key: name(key) },
            Self::OwnWriteMissed { reader, op, key } => {
                WeakViolation::OwnWriteMissed { reader, op, key: name(key) }
            }
            Self::InitialOverwritten { reader, op, key, writer } => {
                WeakViolation::InitialOverwritten { reader, op, key: name(key), writer }
            }
            Self::Cycle(steps) => {
                let why = |why| match why {
                    Why::Session => Why::Session,
                    Why::Read(key) => Why::Read(name(key)),
                    Why::Overwritten { key, reader } => Why::Overwritten { key: name(key), reader },
                };
                let step = |WeakStep { from, to, why: reason }| WeakStep { from, to, why: why(reason) };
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
