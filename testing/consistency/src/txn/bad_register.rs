//! Anomalies of registers that do not need cycles of dependencies (Elle, §5.2 and §6.1).

use alloc::vec;

use super::{
    anomaly::Anomaly,
    history::{History, RegisterOp},
    intern::NONE,
    register::{Registers, Sight},
    report::{Evidence, Findings},
    version::VersionOrder,
};

pub(super) fn find<K: Clone + Eq, V: Clone + Eq>(
    registers: &Registers<'_, K, V>,
    order: &VersionOrder,
    history: &History<RegisterOp<K, V>>,
    findings: &mut Findings<'_, K, V>,
) {
    let mut bad = Bad { registers, history, findings };
    for sight in &registers.sights {
        bad.internal(sight);
        bad.value(sight);
    }
    bad.updates();
    for versions in &order.cycles {
        bad.cyclic(versions);
    }
}

struct Bad<'a, 'h, 'f, K, V> {
    registers: &'a Registers<'h, K, V>,
    history: &'h History<RegisterOp<K, V>>,
    findings: &'a mut Findings<'f, K, V>,
}

impl<K: Clone + Eq, V: Clone + Eq> Bad<'_, '_, '_, K, V> {
    fn read(&mut self, anomaly: Anomaly, sight: &Sight<'_, V>, value: Option<&V>, writer: Option<u32>) {
        self.findings.read(anomaly, (sight.txn, sight.op, sight.key), value, writer);
    }

    /// A transaction must read the value that it last wrote or read.
    fn internal(&mut self, sight: &Sight<'_, V>) {
        let ops = &self.history.transactions()[sight.txn as usize].ops;
        let expected = match ops.get(sight.previous as usize) {
            None => return,
            Some(RegisterOp::Write(_, value)) => Some(value),
            Some(RegisterOp::Read(_, value)) => value.as_ref(),
        };
        if expected != sight.value {
            self.read(Anomaly::Internal, sight, None, None);
        }
    }

    /// The writer of each value must have committed, and must not have written the key again.
    fn value(&mut self, sight: &Sight<'_, V>) {
        let Some(value) = sight.value else { return };
        let Some(write) = self.registers.writes.get(sight.write as usize) else {
            return self.read(Anomaly::GarbageRead, sight, Some(value), None);
        };
        if write.txn == sight.txn {
            let later = &self.history.transactions()[sight.txn as usize].ops[sight.op as usize..];
            let name = self.registers.interned.keys[sight.key as usize];
            let is_own = |op: &RegisterOp<K, V>| matches!(op, RegisterOp::Write(key, own) if key == name && own == value);
            if later.iter().any(is_own) {
                self.read(Anomaly::FutureRead, sight, Some(value), None);
            }
            return;
        }
        if self.history.is_aborted(write.txn) {
            self.read(Anomaly::G1a, sight, Some(value), Some(write.txn));
        }
        let last = self.registers.versions[write.version as usize].last;
        if last != sight.write {
            self.read(Anomaly::G1b, sight, Some(value), Some(write.txn));
        }
    }

    /// Finds committed transactions that read a version of a key and then wrote it. No two may read the same
    /// version, and none may read one of a transaction that aborted.
    fn updates(&mut self) {
        let registers = self.registers;
        let mut by_base = vec![NONE; registers.versions.len() + registers.keys()];
        for version in &registers.versions {
            let base = registers.base(version);
            let Some(first) = by_base.get_mut(base as usize) else { continue };
            let aborted = registers.versions.get(base as usize).map(|base| base.txn);
            if let Some(one) = aborted.filter(|txn| self.history.is_aborted(*txn)) {
                self.findings.updates(Anomaly::DirtyUpdate, version.key, one, version.txn);
            }
            if *first == NONE {
                *first = version.txn;
            } else {
                self.findings.updates(Anomaly::LostUpdate, version.key, *first, version.txn);
            }
        }
    }

    fn cyclic(&mut self, versions: &[u32]) {
        let registers = self.registers;
        let value = |version: &u32| {
            let version = registers.versions.get(*version as usize)?;
            Some(registers.writes[version.last as usize].value.clone())
        };
        let first = versions.iter().find_map(|version| registers.versions.get(*version as usize));
        let Some(key) = first.map(|version| self.findings.key(version.key)) else { return };
        let evidence = Evidence::Versions { key, versions: versions.iter().map(value).collect() };
        self.findings.add(Anomaly::CyclicVersions, evidence);
    }
}
