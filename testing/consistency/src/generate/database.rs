//! A simulated multi-version database with a choice of isolation levels.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use super::Rng;

/// The isolation level of a simulated database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Isolation {
    /// Each transaction takes effect atomically between its invocation and its completion.
    StrictSerializable,
    /// Like `StrictSerializable`, but read-only transactions may see an older state.
    Serializable,
    /// Each transaction reads a snapshot taken after its invocation. Of two concurrent writers of a key, only
    /// one commits.
    SnapshotIsolation,
    /// Each read returns the latest committed value, and writes become visible at commit. A transaction
    /// cannot write a key that another open transaction has written.
    ReadCommitted,
    /// Like `ReadCommitted`, but writes are visible to all immediately, and remain even if the transaction
    /// aborts.
    ReadUncommitted,
}

impl Isolation {
    /// All levels, the strongest first.
    pub const ALL: [Self; 5] = [
        Self::StrictSerializable,
        Self::Serializable,
        Self::SnapshotIsolation,
        Self::ReadCommitted,
        Self::ReadUncommitted,
    ];

    /// The name in `quorate check`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::StrictSerializable => "strict-serializable",
            Self::Serializable => "serializable",
            Self::SnapshotIsolation => "snapshot-isolation",
            Self::ReadCommitted => "read-committed",
            Self::ReadUncommitted => "read-uncommitted",
        }
    }
}

/// An operation in a transaction.
#[derive(Clone, Copy, Debug)]
pub(super) enum TxnOp {
    /// Reads this key.
    Read(usize),
    /// Writes this value to this key.
    Write(usize, i64),
}

/// All values of a key in the order of their writes. A register shows only the last one.
type Values = Vec<i64>;

/// A committed state: the number of values of each key. Values are only ever added at the end.
type State = Vec<usize>;

#[derive(Debug)]
pub(super) struct Database {
    isolation: Isolation,
    /// Whether reads return all values.
    has_lists: bool,
    values: Vec<Values>,
    /// A logical clock, which counts the transactions that have ended.
    clock: usize,
    /// The time of the last commit that wrote each key.
    last_commits: Vec<usize>,
    /// Whether an open transaction has written each key.
    is_locked: Vec<bool>,
    /// The states after the last commits, for transactions that read an older state.
    recent_states: Vec<State>,
}

/// An open transaction.
#[derive(Clone, Debug)]
pub(super) struct OpenTxn {
    /// The snapshot from which it reads; `None` if it reads the current state.
    snapshot: Option<State>,
    start_time: usize,
    writes: BTreeMap<usize, Values>,
    /// Whether it must abort because it conflicts with another write.
    is_doomed: bool,
}

/// How many commits an older state may be behind.
const RECENT_STATES_MAX: usize = 4;

impl Database {
    pub(super) fn new(isolation: Isolation, keys: usize, has_lists: bool) -> Self {
        Self {
            isolation,
            has_lists,
            recent_states: vec![vec![0; keys]],
            values: vec![Values::new(); keys],
            clock: 0,
            last_commits: vec![0; keys],
            is_locked: vec![false; keys],
        }
    }

    /// The number of values of a key.
    pub(super) fn count(&self, key: usize) -> usize {
        self.values.get(key).map_or(0, Vec::len)
    }

    fn state(&self) -> State {
        self.values.iter().map(Vec::len).collect()
    }

    /// Whether transactions are executed in one step.
    pub(super) const fn is_serial(&self) -> bool {
        matches!(self.isolation, Isolation::StrictSerializable | Isolation::Serializable)
    }

    pub(super) fn begin(&self, ops: &[TxnOp], rng: &mut Rng) -> OpenTxn {
        let only_reads = ops.iter().all(|op| matches!(op, TxnOp::Read(_)));
        let snapshot = match self.isolation {
            Isolation::SnapshotIsolation => Some(self.state()),
            Isolation::Serializable if only_reads => {
                self.recent_states.get(rng.below(self.recent_states.len())).cloned()
            }
            Isolation::StrictSerializable
            | Isolation::Serializable
            | Isolation::ReadCommitted
            | Isolation::ReadUncommitted => None,
        };
        OpenTxn { snapshot, start_time: self.clock, writes: BTreeMap::new(), is_doomed: false }
    }

    /// Executes one operation. A read returns the current values.
    pub(super) fn execute(&mut self, txn: &mut OpenTxn, op: TxnOp) -> Values {
        match op {
            TxnOp::Read(key) => {
                let end = txn.snapshot.as_ref().map_or(self.count(key), |state| state[key]);
                let start = if self.has_lists { 0 } else { end.saturating_sub(1) };
                let mut result = self.values[key][start..end].to_vec();
                if self.isolation != Isolation::ReadUncommitted {
                    result.extend(txn.writes.get(&key).into_iter().flatten());
                }
                result
            }
            TxnOp::Write(key, value) => {
                let has_locks =
                    matches!(self.isolation, Isolation::ReadCommitted | Isolation::ReadUncommitted);
                if has_locks && self.is_locked[key] && !txn.writes.contains_key(&key) {
                    txn.is_doomed = true;
                    return Values::new();
                }

                txn.writes.entry(key).or_default().push(value);
                self.is_locked[key] = has_locks;
                if self.isolation == Isolation::ReadUncommitted {
                    self.values[key].push(value);
                }
                Values::new()
            }
        }
    }

    /// Ends the transaction. Returns whether it has committed. It aborts unless `wants_commit`.
    pub(super) fn end(&mut self, txn: OpenTxn, wants_commit: bool) -> bool {
        let is_first_committer = |key: &usize| self.last_commits[*key] <= txn.start_time;
        let wins_conflicts = txn.snapshot.is_none() || txn.writes.keys().all(is_first_committer);
        let commits = wants_commit && !txn.is_doomed && wins_conflicts;

        // Under read uncommitted, `execute` has already applied the writes.
        let are_writes_applied = self.isolation == Isolation::ReadUncommitted;
        for (key, writes) in txn.writes {
            self.is_locked[key] = false;
            if commits && !are_writes_applied {
                self.values[key].extend(writes);
                self.last_commits[key] = self.clock + 1;
            }
        }

        self.clock += 1;
        if self.isolation == Isolation::Serializable {
            self.recent_states.push(self.state());
            let excess = self.recent_states.len().saturating_sub(RECENT_STATES_MAX);
            self.recent_states.drain(..excess);
        }
        commits
    }
}
