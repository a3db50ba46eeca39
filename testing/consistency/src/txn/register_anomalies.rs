//! Finds the anomalies of registers that are not cycles of dependencies (Elle, §5.2 and §6.1).

use super::{
    anomaly::Anomaly,
    history::{History, RegisterOp, TxnId},
    register::{CommittedRead, Registers, VersionId},
    report::{Evidence, Findings},
    version_order::VersionOrder,
};
use crate::index::IndexVec;

pub(super) fn find<K: Clone + Eq, V: Clone + Eq>(
    registers: &Registers<'_, K, V>,
    order: &VersionOrder,
    history: &History<RegisterOp<K, V>>,
    findings: &mut Findings<'_, K, V>,
) {
    let mut checker = Checker { registers, history, findings };
    for read in registers.reads.iter() {
        checker.check_internal_consistency(read);
        checker.check_writer(read);
    }
    checker.find_lost_and_dirty_updates();
    for cycle in &order.cycles {
        checker.report_version_cycle(cycle);
    }
}

struct Checker<'a, 'h, 'f, K, V> {
    registers: &'a Registers<'h, K, V>,
    history: &'h History<RegisterOp<K, V>>,
    findings: &'a mut Findings<'f, K, V>,
}

impl<K: Clone + Eq, V: Clone + Eq> Checker<'_, '_, '_, K, V> {
    /// Reports a read. `value` is the wrong value, and `writer` the transaction that wrote it.
    fn report(
        &mut self,
        anomaly: Anomaly,
        read: &CommittedRead<'_, V>,
        value: Option<&V>,
        writer: Option<TxnId>,
    ) {
        let key = self.findings.key(read.key);
        let evidence =
            Evidence::Read { reader: read.txn, op: read.op as usize, key, value: value.cloned(), writer };
        self.findings.add(anomaly, evidence);
    }

    /// A transaction must read the value that it last wrote or read.
    fn check_internal_consistency(&mut self, read: &CommittedRead<'_, V>) {
        let Some(previous_op) = read.previous_op else { return };
        let expected = match &self.history.txn(read.txn).ops[previous_op as usize] {
            RegisterOp::Write(_, value) => Some(value),
            RegisterOp::Read(_, value) => value.as_ref(),
        };
        if expected != read.value {
            self.report(Anomaly::Internal, read, None, None);
        }
    }

    /// A value must have been written before it is read. Its writer must not have aborted (G1a), and must not
    /// have written the key again (G1b).
    fn check_writer(&mut self, read: &CommittedRead<'_, V>) {
        let Some(value) = read.value else { return };
        let Some(write_id) = read.write else {
            self.report(Anomaly::GarbageRead, read, Some(value), None);
            return;
        };
        let write = &self.registers.writes[write_id];

        if write.txn == read.txn {
            let read_key = self.registers.interner.keys[read.key];
            let later_ops = &self.history.txn(read.txn).ops[read.op as usize..];
            let is_the_write = |op: &RegisterOp<K, V>| match op {
                RegisterOp::Write(key, written) => key == read_key && written == value,
                RegisterOp::Read(..) => false,
            };
            if later_ops.iter().any(is_the_write) {
                self.report(Anomaly::FutureRead, read, Some(value), None);
            }
            return;
        }

        if self.history.is_aborted(write.txn) {
            self.report(Anomaly::G1a, read, Some(value), Some(write.txn));
        }
        if self.registers.versions[write.version].final_write != write_id {
            self.report(Anomaly::G1b, read, Some(value), Some(write.txn));
        }
    }

    /// Checks the committed transactions that read a version of a key and then wrote the key. No two may read
    /// the same version, and none may read the version of an aborted transaction.
    fn find_lost_and_dirty_updates(&mut self) {
        let registers = self.registers;
        let mut first_updaters = IndexVec::filled(None, registers.version_count());
        for version in registers.versions.iter() {
            let Some(base) = registers.base_of(version) else { continue };

            if let Some(written_base) = registers.versions.get(base)
                && self.history.is_aborted(written_base.txn)
            {
                self.findings.add_updates(Anomaly::DirtyUpdate, version.key, written_base.txn, version.txn);
            }

            match first_updaters[base] {
                None => first_updaters[base] = Some(version.txn),
                Some(first) => {
                    self.findings.add_updates(Anomaly::LostUpdate, version.key, first, version.txn);
                }
            }
        }
    }

    fn report_version_cycle(&mut self, cycle: &[VersionId]) {
        let registers = self.registers;
        let Some(written) = cycle.iter().find_map(|id| registers.versions.get(*id)) else { return };

        // The initial version has no value.
        let value_of = |id: &VersionId| {
            let version = registers.versions.get(*id)?;
            Some(registers.writes[version.final_write].value.clone())
        };
        let evidence = Evidence::Versions {
            key: self.findings.key(written.key),
            versions: cycle.iter().map(value_of).collect(),
        };
        self.findings.add(Anomaly::CyclicVersions, evidence);
    }
}
