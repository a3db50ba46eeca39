//! Infers the order of writes from reads of registers to which each value is written only once: Kingsbury and
//! Alvaro, *Elle: Inferring Isolation Anomalies from Experimental Observations*, VLDB 2020, §5.2.

use alloc::vec::Vec;
use core::hash::Hash;

use super::{
    bad_register,
    cycle::{PROCESS, REALTIME, RW, WR, WW},
    fan::Fans,
    graph::Edge,
    history::{History, RegisterOp, Status, TxnId},
    intern::{Ambiguous, Interned, NONE, number},
    order::{process_edges, realtime_edges},
    report::{Dependency, Findings, Options, Report},
    version::VersionOrder,
};

/// A written value. Each occurs only once in a history.
#[derive(Debug)]
pub(super) struct Write<'a, V> {
    pub(super) value: &'a V,
    pub(super) key: u32,
    pub(super) txn: u32,
    /// The version that its transaction creates.
    pub(super) version: u32,
}

/// The last value that a transaction writes to a key. Earlier writes of the same transaction create no
/// version.
#[derive(Debug)]
pub(super) struct Version {
    pub(super) key: u32,
    pub(super) txn: u32,
    /// The last write.
    pub(super) last: u32,
    /// The version that the transaction read before its first write of the key; `NONE` if there is none, or
    /// if it did not commit.
    pub(super) base: u32,
}

/// A read of a committed transaction.
#[derive(Debug)]
pub(super) struct Sight<'a, V> {
    pub(super) txn: u32,
    pub(super) op: u32,
    pub(super) key: u32,
    pub(super) value: Option<&'a V>,
    /// The write of the value; `NONE` for the initial value, and for one that was never written.
    pub(super) write: u32,
    /// The previous operation of the transaction on this key; `NONE` if there is none.
    pub(super) previous: u32,
}

impl<V> Sight<'_, V> {
    /// Whether the transaction had neither read nor written the key before.
    pub(super) const fn is_external(&self) -> bool {
        self.previous == NONE
    }
}

/// Everything that is known about the registers.
#[derive(Debug)]
pub(super) struct Registers<'a, K, V> {
    pub(super) interned: Interned<'a, K, V>,
    /// Sorted by transaction.
    pub(super) writes: Vec<Write<'a, V>>,
    /// Sorted by transaction. The numbers after these are the initial versions, by key.
    pub(super) versions: Vec<Version>,
    pub(super) sights: Vec<Sight<'a, V>>,
    /// Whether a transaction has committed, as far as the history shows.
    pub(super) is_live: Vec<bool>,
}

/// What a transaction has done to a key so far.
#[derive(Clone, Copy)]
struct Touch {
    txn: u32,
    op: u32,
    version: u32,
    sight: u32,
}

const UNTOUCHED: Touch = Touch { txn: NONE, op: NONE, version: NONE, sight: NONE };

impl<'a, K: Hash + Eq, V: Hash + Eq> Registers<'a, K, V> {
    fn new(history: &'a History<RegisterOp<K, V>>) -> Result<Self, Ambiguous> {
        let mut registers = Self {
            interned: Interned::new(),
            writes: Vec::new(),
            versions: Vec::new(),
            sights: Vec::new(),
            is_live: history.transactions().iter().map(|txn| txn.status == Status::Committed).collect(),
        };
        registers.gather(history)?;
        registers.resolve(history);
        Ok(registers)
    }

    fn gather(&mut self, history: &'a History<RegisterOp<K, V>>) -> Result<(), Ambiguous> {
        let operations = history.transactions().iter().flat_map(|txn| &txn.ops);
        self.interned.reserve(operations.filter(|op| matches!(op, RegisterOp::Write(..))).count());
        let mut touched: Vec<Touch> = Vec::new();
        for (txn, transaction) in (0..).zip(history.transactions()) {
            for (op, operation) in (0..).zip(&transaction.ops) {
                let (RegisterOp::Write(name, _) | RegisterOp::Read(name, _)) = operation;
                let key = self.interned.key(name);
                if touched.len() <= key as usize {
                    touched.push(UNTOUCHED);
                }
                let touch = &mut touched[key as usize];
                if touch.txn != txn {
                    *touch = Touch { txn, ..UNTOUCHED };
                }
                match operation {
                    RegisterOp::Write(_, value) => {
                        let write = number(self.writes.len());
                        if let Some(first) = self.interned.write(key, value, write) {
                            let first = TxnId(self.writes[first as usize].txn);
                            return Err(Ambiguous { first, second: TxnId(txn) });
                        }
                        if touch.version == NONE {
                            touch.version = number(self.versions.len());
                            self.versions.push(Version { key, txn, last: write, base: touch.sight });
                        }
                        self.versions[touch.version as usize].last = write;
                        self.writes.push(Write { value, key, txn, version: touch.version });
                    }
                    RegisterOp::Read(..) if transaction.status != Status::Committed => continue,
                    RegisterOp::Read(_, value) => {
                        let (value, previous) = (value.as_ref(), touch.op);
                        if previous == NONE {
                            touch.sight = number(self.sights.len());
                        }
                        self.sights.push(Sight { txn, op, key, value, write: NONE, previous });
                    }
                }
                touch.op = op;
            }
        }
        Ok(())
    }

    /// Finds the write of each value that was read. A transaction whose value was read has committed.
    fn resolve(&mut self, history: &History<RegisterOp<K, V>>) {
        for sight in &mut self.sights {
            let found = sight.value.and_then(|value| self.interned.find(sight.key, value));
            sight.write = found.unwrap_or(NONE);
            let Some(write) = self.writes.get(sight.write as usize) else { continue };
            if history.transactions()[write.txn as usize].status == Status::Unknown {
                self.is_live[write.txn as usize] = true;
            }
        }
    }
}

impl<K, V> Registers<'_, K, V> {
    pub(super) fn keys(&self) -> usize {
        self.interned.keys.len()
    }

    /// The initial version of a key.
    pub(super) fn initial(&self, key: u32) -> u32 {
        number(self.versions.len()) + key
    }

    /// The version that was read; `NONE` if it was never written, or only by the reader itself.
    pub(super) fn seen(&self, sight: &Sight<'_, V>) -> u32 {
        match (sight.value, self.writes.get(sight.write as usize)) {
            (None, _) => self.initial(sight.key),
            (Some(_), Some(write)) if write.txn != sight.txn => write.version,
            (Some(_), _) => NONE,
        }
    }

    /// The version that this one replaced; `NONE` if that is unknown.
    pub(super) fn base(&self, version: &Version) -> u32 {
        self.sights.get(version.base as usize).map_or(NONE, |sight| self.seen(sight))
    }

    fn edges<O>(&self, history: &History<O>, order: &VersionOrder) -> (Vec<Edge>, usize) {
        let mut edges = Vec::with_capacity(self.versions.len() + self.sights.len() * 2);
        let next = order.next.iter().filter_map(|(version, next)| {
            let next = self.versions.get(*next as usize)?;
            Some((*version, next.txn, next.last))
        });
        let groups = self.versions.len() + self.keys();
        let fans = Fans::new(groups, next.collect(), history.transactions().len());
        for (at, version) in self.versions.iter().enumerate() {
            if self.is_live[version.txn as usize] {
                fans.follow(at, version.txn, WW, &mut edges);
            }
        }
        for sight in self.sights.iter().filter(|sight| sight.is_external()) {
            let seen = self.seen(sight);
            if seen == NONE {
                continue;
            }
            if let Some(write) = self.writes.get(sight.write as usize) {
                if !history.is_aborted(write.txn) {
                    edges.push(Edge { from: write.txn, to: sight.txn, cause: sight.write, kind: WR });
                }
            }
            fans.follow(seen as usize, sight.txn, RW, &mut edges);
        }
        let nodes = fans.finish(&mut edges);
        let outline = history.outline();
        process_edges(&outline, &self.is_live, PROCESS, &mut edges);
        realtime_edges(&outline, &self.is_live, REALTIME, &mut edges);
        (edges, nodes)
    }
}

impl<K: Clone, V: Clone> Registers<'_, K, V> {
    fn why(&self, edge: Edge) -> Dependency<K, V> {
        let write = &self.writes[edge.cause as usize];
        let key = self.interned.keys[write.key as usize].clone();
        let value = write.value.clone();
        match edge.kind {
            WW => {
                // Writes are sorted by transaction, so this finds the last write of the earlier one.
                let from = self.writes.partition_point(|other| other.txn < edge.from);
                let own = self.writes[from..].iter().take_while(|other| other.txn == edge.from);
                let before = own.filter(|other| other.key == write.key).last();
                let before = before.map_or_else(|| value.clone(), |other| other.value.clone());
                Dependency::Ww { key, before, after: value }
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
    let mut findings = Findings { keys: &registers.interned.keys, all: Vec::new() };
    bad_register::find(&registers, &order, history, &mut findings);
    let txns = history.transactions().len();
    Ok(findings.report(registers.edges(history, &order), txns, options, |edge| registers.why(edge)))
}
