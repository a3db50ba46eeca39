//! The report of the anomaly checkers, and the evidence for each anomaly.

use alloc::vec::Vec;

use super::{
    anomaly::Anomaly,
    cycle::{self, DependencyGraph},
    graph::Edge,
    history::TxnId,
    intern::KeyId,
    model::{Model, Models},
};
use crate::index::IndexVec;

/// Options for a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Options {
    /// How many edges the search for cycles may visit. Beyond that, the report is
    /// [truncated](Report::is_truncated): there is a cycle, but some kinds may be missing.
    pub edges_max: u64,
    /// For registers: assumes that each key is sequentially consistent on its own. So if a process uses two
    /// versions of a key, their order is known. Anomalies then violate the isolation *or* this assumption.
    pub sequential_keys: bool,
    /// For registers: assumes that each key is linearizable on its own. So if one transaction ended before
    /// another began, the order of the versions that they used is known. Without real time, only sessions
    /// give an order. Anomalies then violate the isolation *or* this assumption.
    pub linearizable_keys: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self { edges_max: 1 << 30, sequential_keys: false, linearizable_keys: false }
    }
}

/// The result of a check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report<K, V> {
    /// The anomalies. For cycles, the report has one short example per kind and strongly connected component.
    /// A session or real-time variant is omitted if there is a cycle of the same kind without those edges.
    pub findings: Vec<Finding<K, V>>,
    /// Whether the search for cycles stopped early, so that some kinds may be missing.
    pub is_truncated: bool,
}

impl<K, V> Report<K, V> {
    /// The kinds of anomalies, without duplicates, in the order of [`Anomaly`].
    pub fn anomalies(&self) -> Vec<Anomaly> {
        let mut anomalies: Vec<_> = self.findings.iter().map(|finding| finding.anomaly).collect();
        anomalies.sort_unstable();
        anomalies.dedup();
        anomalies
    }

    /// All models that the history violates.
    pub fn violated(&self) -> Models {
        let direct = |models: Models, anomaly: Anomaly| models.union(anomaly.weakest_violated());
        self.anomalies().into_iter().fold(Models::NONE, direct).and_stronger()
    }

    /// The weakest violated models. This does not prove that the database satisfies even weaker ones.
    pub fn weakest_violated(&self) -> Models {
        self.violated().weakest()
    }

    /// The strongest models for which there is no anomaly.
    pub fn strongest_not_violated(&self) -> Models {
        let violated = self.violated();
        Model::all().filter(|model| !violated.has(*model)).collect::<Models>().strongest()
    }

    /// Whether the report has no anomaly that the model forbids. `Some(false)` is always a real violation.
    /// `Some(true)` proves serializability for lists, with or without sessions and real time; otherwise it
    /// means that no violation was observed. Returns `None` if the report is truncated and has no such
    /// anomaly.
    pub fn holds(&self, model: Model) -> Option<bool> {
        match (self.violated().has(model), self.is_truncated) {
            (true, _) => Some(false),
            (false, true) => None,
            (false, false) => Some(true),
        }
    }
}

/// An anomaly with its evidence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding<K, V> {
    /// The kind.
    pub anomaly: Anomaly,
    /// The evidence.
    pub evidence: Evidence<K, V>,
}

/// The anomalies found so far.
pub(super) struct Findings<'a, K, V> {
    keys: &'a IndexVec<KeyId, &'a K>,
    findings: Vec<Finding<K, V>>,
}

impl<'a, K: Clone, V: Clone> Findings<'a, K, V> {
    pub(super) const fn new(keys: &'a IndexVec<KeyId, &'a K>) -> Self {
        Self { keys, findings: Vec::new() }
    }

    pub(super) fn key(&self, key: KeyId) -> K {
        self.keys[key].clone()
    }

    pub(super) fn add(&mut self, anomaly: Anomaly, evidence: Evidence<K, V>) {
        self.findings.push(Finding { anomaly, evidence });
    }

    /// Adds an anomaly whose evidence is that two transactions update a key.
    pub(super) fn add_updates(&mut self, anomaly: Anomaly, key: KeyId, one: TxnId, other: TxnId) {
        self.add(anomaly, Evidence::Updates { key: self.key(key), one, other });
    }

    /// Finishes the report with the cycles of a graph. `explain` describes a data dependency.
    pub(super) fn into_report(
        mut self,
        graph: &DependencyGraph,
        options: Options,
        explain: impl Fn(Edge) -> Dependency<K, V>,
    ) -> Report<K, V> {
        let cycles = cycle::find(graph, options);
        let is_truncated = cycles.is_truncated;
        self.findings.extend(cycles.into_findings(explain));
        Report { findings: self.findings, is_truncated }
    }
}

/// The operations or transactions that show an anomaly. Operations are numbered from 0 within their
/// transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Evidence<K, V> {
    /// A single read.
    Read {
        /// The transaction with the read.
        reader: TxnId,
        /// The index of the read in the transaction.
        op: usize,
        /// The key.
        key: K,
        /// The wrong value; `None` if the whole result is wrong.
        value: Option<V>,
        /// The writer of that value, if it is another transaction.
        writer: Option<TxnId>,
    },
    /// Two reads that contradict each other. Each is given by its transaction and its index there.
    Reads {
        /// The key.
        key: K,
        /// The longer read.
        one: (TxnId, usize),
        /// The other read.
        other: (TxnId, usize),
    },
    /// Two appends of one transaction. The longest read has the second one without the first one before it.
    Appends {
        /// The transaction.
        txn: TxnId,
        /// The key.
        key: K,
        /// The first value.
        one: V,
        /// The second value.
        other: V,
    },
    /// Two transactions that changed a key. For a dirty update, the first one aborted and the second one
    /// changed its version. For a lost update, both changed the same version.
    Updates {
        /// The key.
        key: K,
        /// The first transaction.
        one: TxnId,
        /// The second transaction.
        other: TxnId,
    },
    /// An order of the versions of a key that contradicts itself.
    Versions {
        /// The key.
        key: K,
        /// Each value would come before the next, and the last one before the first. `None` is the initial
        /// value.
        versions: Vec<Option<V>>,
    },
    /// A cycle of dependencies. Each step begins where the last one ended.
    Cycle(Vec<Step<K, V>>),
}

/// A dependency between two transactions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step<K, V> {
    /// The earlier one.
    pub from: TxnId,
    /// The later one.
    pub to: TxnId,
    /// The reason.
    pub why: Dependency<K, V>,
}

/// Why one transaction comes before another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Dependency<K, V> {
    /// ww: the later one wrote the next version.
    Ww {
        /// The key.
        key: K,
        /// The value of the earlier one.
        before: V,
        /// The value of the later one.
        after: V,
    },
    /// wr: the later one read the version of the earlier one.
    Wr {
        /// The key.
        key: K,
        /// The value of the earlier one.
        value: V,
    },
    /// rw: the earlier one read the version that the later one replaced.
    Rw {
        /// The key.
        key: K,
        /// The value of the later one.
        value: V,
    },
    /// Both belong to one process, in this order.
    Process,
    /// The earlier one had ended before the later one was invoked.
    Realtime,
}

#[cfg(feature = "pages")]
impl<K, V> Dependency<K, V> {
    pub(super) const fn key(&self) -> Option<&K> {
        match self {
            Self::Ww { key, .. } | Self::Wr { key, .. } | Self::Rw { key, .. } => Some(key),
            Self::Process | Self::Realtime => None,
        }
    }
}
