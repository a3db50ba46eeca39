//! Infers the order of writes from reads of registers to which each value is written only once: Kingsbury and
//! Alvaro, *Elle: Inferring Isolation Anomalies from Experimental Observations*, VLDB 2020, §5.2.
//!
//! Unlike a list, a register does not show its earlier versions. So [`VersionOrder`] is only a partial order,
//! and the dependency graph has only the edges that follow from it.

use alloc::vec::Vec;
use core::hash::Hash;

use super::{
    cycle::{DependencyGraph, RW, WR, WW},
    fan::{Fans, Member},
    graph::Edge,
    history::{History, OnKey as _, RegisterOp, Status, TxnId},
    intern::{Ambiguous, Interner, KeyId, WriteId},
    register_anomalies,
    report::{Dependency, Findings, Options, Report},
    version_order::VersionOrder,
};
use crate::index::{Idx as _, IndexVec, index_type};

index_type! {
    /// A [`CommittedRead`].
    pub(super) struct ReadId;
}

index_type! {
    /// A version of a register. The written versions come first, and then the initial version of each key.
    pub(super) struct VersionId;
}

#[derive(Debug)]
pub(super) struct Write<'a, V> {
    pub(super) txn: TxnId,
    key: KeyId,
    pub(super) value: &'a V,
    /// The version of the key that its transaction creates.
    pub(super) version: VersionId,
}

/// The last value that a transaction writes to a key. Its earlier writes of the key create no version.
#[derive(Debug)]
pub(super) struct Version {
    pub(super) txn: TxnId,
    pub(super) key: KeyId,
    pub(super) final_write: WriteId,
    /// The transaction's external read of the key, if it has one and committed.
    pub(super) base_read: Option<ReadId>,
}

/// A read by a committed transaction.
#[derive(Debug)]
pub(super) struct CommittedRead<'a, V> {
    pub(super) txn: TxnId,
    /// The index of the read in its transaction.
    pub(super) op: u32,
    pub(super) key: KeyId,
    pub(super) value: Option<&'a V>,
    /// The write of the value. It is `None` for the initial value, and for one that was never written.
    pub(super) write: Option<WriteId>,
    /// The index of the transaction's previous operation on this key.
    pub(super) previous_op: Option<u32>,
}

impl<V> CommittedRead<'_, V> {
    /// Whether the transaction had neither read nor written the key before.
    pub(super) const fn is_external(&self) -> bool {
        self.previous_op.is_none()
    }
}

/// The writes, reads and versions of all registers.
#[derive(Debug)]
pub(super) struct Registers<'a, K, V> {
    pub(super) interner: Interner<'a, K, V>,
    /// All writes, sorted by transaction.
    pub(super) writes: IndexVec<WriteId, Write<'a, V>>,
    /// The written versions. An initial version has no entry.
    pub(super) versions: IndexVec<VersionId, Version>,
    pub(super) reads: IndexVec<ReadId, CommittedRead<'a, V>>,
    /// Whether each transaction has committed. One of unknown outcome has, if its writes were read.
    pub(super) is_committed: IndexVec<TxnId, bool>,
}

/// What the latest transaction to use a key has done to it.
#[derive(Clone, Copy, Default)]
struct KeyUse {
    txn: Option<TxnId>,
    /// The index of its latest operation on the key.
    last_op: Option<u32>,
    /// The version that it creates, once it has written the key.
    version: Option<VersionId>,
    external_read: Option<ReadId>,
}

impl<'a, K: Hash + Eq, V: Hash + Eq> Registers<'a, K, V> {
    fn new(history: &'a History<RegisterOp<K, V>>) -> Result<Self, Ambiguous> {
        let mut registers = Self {
            interner: Interner::new(),
            writes: IndexVec::new(),
            versions: IndexVec::new(),
            reads: IndexVec::new(),
            is_committed: history.certainly_committed(),
        };
        registers.collect_operations(history)?;
        registers.resolve_reads(history);
        Ok(registers)
    }

    fn collect_operations(&mut self, history: &'a History<RegisterOp<K, V>>) -> Result<(), Ambiguous> {
        let operations = history.transactions().iter().flat_map(|txn| &txn.ops);
        self.interner.reserve_writes(operations.filter(|op| matches!(op, RegisterOp::Write(..))).count());

        let mut key_uses: IndexVec<KeyId, KeyUse> = IndexVec::new();
        for (txn, transaction) in history.enumerate() {
            for (op, operation) in (0..).zip(&transaction.ops) {
                let key = self.interner.intern_key(operation.key());
                if key.index() == key_uses.len() {
                    key_uses.push(KeyUse::default());
                }

                let key_use = &mut key_uses[key];
                if key_use.txn != Some(txn) {
                    *key_use = KeyUse { txn: Some(txn), ..KeyUse::default() };
                }

                match operation {
                    RegisterOp::Write(_, value) => self.add_write(txn, key, value, key_use)?,
                    RegisterOp::Read(..) if transaction.status != Status::Committed => continue,
                    RegisterOp::Read(_, value) => {
                        let previous_op = key_use.last_op;
                        let read = self.reads.push(CommittedRead {
                            txn,
                            op,
                            key,
                            value: value.as_ref(),
                            write: None,
                            previous_op,
                        });
                        if previous_op.is_none() {
                            key_use.external_read = Some(read);
                        }
                    }
                }
                key_use.last_op = Some(op);
            }
        }
        Ok(())
    }

    fn add_write(
        &mut self,
        txn: TxnId,
        key: KeyId,
        value: &'a V,
        key_use: &mut KeyUse,
    ) -> Result<(), Ambiguous> {
        let write = WriteId::new(self.writes.len());
        if let Some(duplicate) = self.interner.insert_write(key, value, write) {
            return Err(Ambiguous { first: self.writes[duplicate].txn, second: txn });
        }

        let version = match key_use.version {
            Some(version) => version,
            None => {
                self.versions.push(Version { txn, key, final_write: write, base_read: key_use.external_read })
            }
        };
        key_use.version = Some(version);
        self.versions[version].final_write = write;
        self.writes.push(Write { txn, key, value, version });
        Ok(())
    }

    /// Finds the write of each value that was read.
    fn resolve_reads(&mut self, history: &History<RegisterOp<K, V>>) {
        for id in self.reads.indexes() {
            let read = &mut self.reads[id];
            read.write = read.value.and_then(|value| self.interner.find_write(read.key, value));

            let Some(write) = read.write else { continue };
            let writer = self.writes[write].txn;
            if history.txn(writer).status == Status::Unknown {
                self.is_committed[writer] = true;
            }
        }
    }
}

impl<K, V> Registers<'_, K, V> {
    /// The number of versions, including the initial ones.
    pub(super) fn version_count(&self) -> usize {
        self.versions.len() + self.interner.keys.len()
    }

    pub(super) fn initial_version(&self, key: KeyId) -> VersionId {
        VersionId::new(self.versions.len() + key.index())
    }

    /// The version that a read returned. It is `None` if the value was never written, or only by the reader.
    pub(super) fn version_of(&self, read: &CommittedRead<'_, V>) -> Option<VersionId> {
        if read.value.is_none() {
            return Some(self.initial_version(read.key));
        }

        let write = &self.writes[read.write?];
        (write.txn != read.txn).then_some(write.version)
    }

    /// The version that the writer of this one read before it wrote, if there is one.
    pub(super) fn base_of(&self, version: &Version) -> Option<VersionId> {
        self.version_of(&self.reads[version.base_read?])
    }

    fn dependency_graph<O>(&self, history: &History<O>, order: &VersionOrder) -> DependencyGraph {
        let txn_count = history.transactions().len();
        let mut members = Vec::with_capacity(order.successors.len());
        for &(version, successor) in &order.successors {
            if let Some(successor) = self.versions.get(successor) {
                members.push((version, Member { txn: successor.txn, write: successor.final_write }));
            }
        }
        let overwriters = Fans::new(self.version_count(), members, txn_count);

        let mut edges = Vec::with_capacity(self.versions.len() + self.reads.len() * 2);
        for (id, version) in self.versions.enumerate() {
            if self.is_committed[version.txn] {
                overwriters.precede(version.txn, id, WW, &mut edges);
            }
        }

        for read in self.reads.iter().filter(|read| read.is_external()) {
            let Some(version) = self.version_of(read) else { continue };
            if let Some(write) = read.write {
                let writer = self.writes[write].txn;
                if !history.is_aborted(writer) {
                    edges.push(Edge { from: writer.0, to: read.txn.0, cause: write.0, kind: WR });
                }
            }
            overwriters.precede(read.txn, version, RW, &mut edges);
        }

        let mut graph = overwriters.into_graph(edges, txn_count);
        graph.add_order_edges(&history.outline(), &self.is_committed);
        graph
    }
}

impl<K: Clone, V: Clone> Registers<'_, K, V> {
    /// Describes a data dependency.
    fn explain(&self, edge: Edge) -> Dependency<K, V> {
        let write = &self.writes[WriteId(edge.cause)];
        let key = self.interner.keys[write.key].clone();
        let value = write.value.clone();
        match edge.kind {
            WW => {
                // Find the last write of the earlier transaction to this key.
                let earlier_txn = TxnId(edge.from);
                let start = self.writes.partition_point(|other| other.txn < earlier_txn);
                let earlier_writes =
                    self.writes.iter().skip(start).take_while(|other| other.txn == earlier_txn);
                let last = earlier_writes.filter(|other| other.key == write.key).last();
                Dependency::Ww { key, before: last.unwrap_or(write).value.clone(), after: value }
            }
            WR => Dependency::Wr { key, value },
            _ => Dependency::Rw { key, value },
        }
    }
}

/// Checks a read-write register workload for anomalies, using the dependencies that its reads reveal.
///
/// The reader of a value depends on its writer. The order of two values of a key is often unknown. The
/// initial value comes before all others, and a value that a transaction reads comes before the one that it
/// then writes. (Otherwise writer and reader would each come before the other, which read committed forbids.)
/// [`Options::sequential_keys`] and [`Options::linearizable_keys`] also use sessions and real time. Every
/// anomaly is real, if these assumptions are true. If values were written without reading the key first, a
/// report without anomalies proves nothing.
///
/// Without cycles, the time and memory are linear in the length of the history. With one of these options,
/// they also grow with the number of concurrent transactions.
///
/// # Errors
/// If a value is written to a key twice.
pub fn check_rw_register<K: Clone + Hash + Eq, V: Clone + Hash + Eq>(
    history: &History<RegisterOp<K, V>>,
    options: Options,
) -> Result<Report<K, V>, Ambiguous> {
    let registers = Registers::new(history)?;
    let order = VersionOrder::new(&registers, history, options);

    let mut findings = Findings::new(&registers.interner.keys);
    register_anomalies::find(&registers, &order, history, &mut findings);
    Ok(findings
        .into_report(&registers.dependency_graph(history, &order), options, |edge| registers.explain(edge)))
}
