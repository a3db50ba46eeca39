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

/// An open transaction.
#[derive(Default)]
struct Running {
    /// All its operations, without the results of reads.
    plan: Vec<Op>,
    /// The operations that have run so far, with their results.
    executed: Vec<Op>,
    /// For each key, the number of committed versions when the transaction began.
    snapshot: BTreeMap<u8, usize>,
    /// Its last write of each key.
    written: BTreeMap<u8, u32>,
    /// Whether it has committed, once the store has ended it.
    has_committed: Option<bool>,
}

struct Store {
    isolation: Isolation,
    /// The versions of each key, with the latest last.
    versions: BTreeMap<u8, Vec<u32>>,
    /// The write locks, which only read uncommitted uses.
    locks: BTreeMap<u8, Lock>,
}

struct Lock {
    owner: u64,
    /// How many versions the key had before the owner wrote it.
    version_count: usize,
}

impl Store {
    fn version_count(&self, key: u8) -> usize {
        self.versions.get(&key).map_or(0, Vec::len)
    }

    fn read(&self, txn: &Running, key: u8) -> Option<u32> {
        let version_count = match self.isolation {
            Isolation::ReadUncommitted | Isolation::ReadCommitted => self.version_count(key),
            Isolation::Snapshot | Isolation::Serializable => txn.snapshot.get(&key).copied().unwrap_or(0),
        };

        let committed = || version_count.checked_sub(1).map(|latest| self.versions[&key][latest]);
        txn.written.get(&key).copied().or_else(committed)
    }

    /// Executes one operation. Returns whether the transaction can continue.
    fn step(&mut self, process: u64, txn: &mut Running) -> bool {
        let op = txn.plan[txn.executed.len()].clone();
        match op {
            RegisterOp::Read(key, _) => txn.executed.push(RegisterOp::Read(key, self.read(txn, key))),
            RegisterOp::Write(key, value) => {
                if self.isolation == Isolation::ReadUncommitted {
                    let version_count = self.version_count(key);
                    let lock = self.locks.entry(key).or_insert(Lock { owner: process, version_count });
                    if lock.owner != process {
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
        for (key, lock) in self.locks.iter().filter(|(_, lock)| lock.owner == process) {
            self.versions.entry(*key).or_default().truncate(lock.version_count);
        }
        self.locks.retain(|_, lock| lock.owner != process);
    }

    /// Commits the transaction if the level allows it, and returns whether it did.
    fn commit(&mut self, process: u64, txn: &Running) -> bool {
        let is_unchanged = |key: &u8| txn.snapshot.get(key).copied().unwrap_or(0) == self.version_count(*key);
        let may_commit = match self.isolation {
            Isolation::ReadUncommitted => {
                self.locks.retain(|_, lock| lock.owner != process);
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
    let mut last_value = 0;
    while invoked < transactions || !running.is_empty() {
        let client = rng.below(processes.len());
        let process = processes[client];
        let Some(mut txn) = running.remove(&process) else {
            if invoked < transactions {
                invoked += 1;
                let plan = plan(rng, keys, &mut last_value);
                builder.invoke(process, plan.clone()).unwrap();
                running.insert(process, Running { plan, ..Running::default() });
            }
            continue;
        };

        match txn.has_committed {
            // The client misses the outcome, and continues as a new process.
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
                    txn.snapshot =
                        store.versions.iter().map(|(key, versions)| (*key, versions.len())).collect();
                }

                let mut must_abort = rng.chance(3);
                if !must_abort && txn.executed.len() < txn.plan.len() {
                    must_abort = !store.step(process, &mut txn);
                }

                if must_abort {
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

/// The operations of a random transaction. Each write gets a new value.
fn plan(rng: &mut Rng, keys: usize, last_value: &mut u32) -> Vec<Op> {
    let length = 1 + rng.below(4);
    let mut random_op = || {
        let key = u8::try_from(rng.below(keys)).unwrap();
        if rng.chance(50) {
            return RegisterOp::Read(key, None);
        }
        *last_value += 1;
        RegisterOp::Write(key, *last_value)
    };
    (0..length).map(|_| random_op()).collect()
}
