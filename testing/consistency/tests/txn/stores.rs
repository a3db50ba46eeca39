//! Simulates stores that are exactly as strict as an isolation level, one operation at a time.

use std::collections::BTreeMap;

use quorate_consistency::txn::{HistoryBuilder, RegisterOp};

use super::common::{Rng, txn::Registers};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Isolation {
    /// Writes are visible immediately, and undone after an abort. No other transaction can write the key in
    /// between.
    ReadUncommitted,
    /// Reads return the last committed value.
    ReadCommitted,
    /// Reads return what had been committed when the transaction began. No other transaction has written the
    /// same keys since.
    Snapshot,
    /// Like `Snapshot`, and no other transaction has written a key that this one read.
    Serializable,
}

impl Isolation {
    pub(super) const ALL: [Self; 4] =
        [Self::ReadUncommitted, Self::ReadCommitted, Self::Snapshot, Self::Serializable];
}

type Op = RegisterOp<u8, u32>;

struct Running {
    plan: Vec<Op>,
    executed: Vec<Op>,
    /// For each key, the number of committed versions when the transaction began.
    began: BTreeMap<u8, usize>,
    written: BTreeMap<u8, u32>,
    /// Whether it has committed, once the store has ended it.
    has_committed: Option<bool>,
}

struct Store {
    isolation: Isolation,
    versions: BTreeMap<u8, Vec<u32>>,
    /// For each key, its current writer and the number of earlier versions.
    locks: BTreeMap<u8, (u64, usize)>,
}

impl Store {
    fn count(&self, key: u8) -> usize {
        self.versions.get(&key).map_or(0, Vec::len)
    }

    fn read(&self, txn: &Running, key: u8) -> Option<u32> {
        let count = match self.isolation {
            Isolation::ReadUncommitted | Isolation::ReadCommitted => self.count(key),
            Isolation::Snapshot | Isolation::Serializable => txn.began.get(&key).copied().unwrap_or(0),
        };

        let committed = || count.checked_sub(1).map(|client| self.versions[&key][client]);
        txn.written.get(&key).copied().or_else(committed)
    }

    /// Executes one operation. Returns whether the transaction can continue.
    fn step(&mut self, process: u64, txn: &mut Running) -> bool {
        let op = txn.plan[txn.executed.len()].clone();
        match op {
            RegisterOp::Read(key, _) => txn.executed.push(RegisterOp::Read(key, self.read(txn, key))),
            RegisterOp::Write(key, value) => {
                if self.isolation == Isolation::ReadUncommitted {
                    let count = self.count(key);
                    if self.locks.entry(key).or_insert((process, count)).0 != process {
                        return false;
                    }
                    self.versions.entry(key).or_default().push(value);
                }
                txn.written.insert(key, value);
                txn.executed.push(RegisterOp::Write(key, value));
            }
        }
        true
    }

    fn undo(&mut self, process: u64) {
        for (key, (_, count)) in self.locks.iter().filter(|(_, (owner, _))| *owner == process) {
            self.versions.entry(*key).or_default().truncate(*count);
        }
        self.locks.retain(|_, (owner, _)| *owner != process);
    }

    /// Commits the transaction if the level allows it.
    fn commit(&mut self, process: u64, txn: &Running) -> bool {
        let is_unchanged = |key: &u8| txn.began.get(key).copied().unwrap_or(0) == self.count(*key);
        let may_commit = match self.isolation {
            Isolation::ReadUncommitted => {
                self.locks.retain(|_, (owner, _)| *owner != process);
                return true;
            }
            Isolation::ReadCommitted => true,
            Isolation::Snapshot => txn.written.keys().all(is_unchanged),
            Isolation::Serializable => txn.plan.iter().all(|op| {
                let (RegisterOp::Read(key, _) | RegisterOp::Write(key, _)) = op;
                is_unchanged(key)
            }),
        };
        if may_commit {
            for (key, value) in &txn.written {
                self.versions.entry(*key).or_default().push(*value);
            }
        }
        may_commit
    }
}

/// The history of the clients of such a store.
pub(super) fn run(rng: &mut Rng, isolation: Isolation, transactions: usize, keys: usize) -> Registers {
    let mut store = Store { isolation, versions: BTreeMap::new(), locks: BTreeMap::new() };
    let mut builder = HistoryBuilder::new();
    let mut running: BTreeMap<u64, Running> = BTreeMap::new();
    let mut processes: Vec<u64> = (0..4).collect();
    let mut invoked = 0;
    let mut next = 0;
    while invoked < transactions || !running.is_empty() {
        let client = rng.below(processes.len());
        let process = processes[client];
        let Some(mut txn) = running.remove(&process) else {
            if invoked < transactions {
                invoked += 1;
                let plan = plan(rng, keys, &mut next);
                builder.invoke(process, plan.clone()).unwrap();
                let began = BTreeMap::new();
                running.insert(
                    process,
                    Running {
                        plan,
                        executed: Vec::new(),
                        began,
                        written: BTreeMap::new(),
                        has_committed: None,
                    },
                );
            }
            continue;
        };

        match txn.has_committed {
            Some(_) if rng.chance(4) => {
                builder.info(process).unwrap();
                processes[client] += 1_000;
            }
            Some(true) => {
                builder.ok(process, txn.executed).unwrap();
            }
            Some(false) => {
                builder.fail(process).unwrap();
            }
            None => {
                if txn.executed.is_empty() {
                    txn.began = store.versions.iter().map(|(key, versions)| (*key, versions.len())).collect();
                }
                let may_continue =
                    !rng.chance(3) && (txn.executed.len() == txn.plan.len() || store.step(process, &mut txn));
                if !may_continue {
                    store.undo(process);
                    txn.has_committed = Some(false);
                } else if txn.executed.len() == txn.plan.len() && rng.chance(50) {
                    txn.has_committed = Some(store.commit(process, &txn));
                }
                running.insert(process, txn);
            }
        }
    }
    builder.finish()
}

fn plan(rng: &mut Rng, keys: usize, next: &mut u32) -> Vec<Op> {
    let count = 1 + rng.below(4);
    let mut one = || {
        let key = u8::try_from(rng.below(keys)).unwrap();
        if rng.chance(50) {
            return RegisterOp::Read(key, None);
        }
        *next += 1;
        RegisterOp::Write(key, *next)
    };
    (0..count).map(|_| one()).collect()
}
