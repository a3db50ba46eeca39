use alloc::{collections::BTreeMap, vec::Vec};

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
pub(super) enum Step {
    Read(usize),
    Write(usize, i64),
}

/// All values of a key in the order of their writes. A register shows only the last one.
type Values = Vec<i64>;

/// A committed state: the number of values of each key. Values are only ever added at the end.
type State = Vec<usize>;

/// The keys, with the committed versions.
#[derive(Debug)]
pub(super) struct Database {
    isolation: Isolation,
    /// Whether reads return all values.
    has_lists: bool,
    held: Vec<Values>,
    /// The number of versions so far, and the version of each key.
    version: usize,
    changed: Vec<usize>,
    /// Whether an open transaction has written each key.
    is_locked: Vec<bool>,
    /// The states after the last commits, for transactions that read an older state.
    past: Vec<State>,
}

/// An open transaction.
#[derive(Clone, Debug)]
pub(super) struct Open {
    /// The snapshot from which it reads; `None` if it reads the current state.
    snapshot: Option<State>,
    began: usize,
    own: BTreeMap<usize, Values>,
    /// Whether it must abort because it conflicts with another write.
    is_doomed: bool,
}

/// How many commits an older state may be behind.
const PAST_MAX: usize = 4;

impl Database {
    pub(super) fn new(isolation: Isolation, keys: usize, has_lists: bool) -> Self {
        Self {
            isolation,
            has_lists,
            past: alloc::vec![alloc::vec![0; keys]],
            held: alloc::vec![Values::new(); keys],
            version: 0,
            changed: alloc::vec![0; keys],
            is_locked: alloc::vec![false; keys],
        }
    }

    /// The number of values of a key.
    pub(super) fn count(&self, key: usize) -> usize {
        self.held.get(key).map_or(0, Vec::len)
    }

    fn state(&self) -> State {
        self.held.iter().map(Vec::len).collect()
    }

    /// Whether transactions are executed in one step.
    pub(super) const fn is_whole(&self) -> bool {
        matches!(self.isolation, Isolation::StrictSerializable | Isolation::Serializable)
    }

    pub(super) fn begin(&self, steps: &[Step], rng: &mut Rng) -> Open {
        let only_reads = steps.iter().all(|step| matches!(step, Step::Read(_)));
        let snapshot = match self.isolation {
            Isolation::SnapshotIsolation => Some(self.state()),
            Isolation::Serializable if only_reads => self.past.get(rng.below(self.past.len())).cloned(),
            Isolation::StrictSerializable
            | Isolation::Serializable
            | Isolation::ReadCommitted
            | Isolation::ReadUncommitted => None,
        };
        Open { snapshot, began: self.version, own: BTreeMap::new(), is_doomed: false }
    }

    /// Executes one operation. A read returns the current values.
    pub(super) fn step(&mut self, open: &mut Open, step: Step) -> Values {
        match step {
            Step::Read(key) => {
                let end = open.snapshot.as_ref().map_or(self.count(key), |state| state[key]);
                let start = if self.has_lists { 0 } else { end.saturating_sub(1) };
                let mut seen = self.held[key][start..end].to_vec();
                if self.isolation != Isolation::ReadUncommitted {
                    seen.extend(open.own.get(&key).into_iter().flatten());
                }
                seen
            }
            Step::Write(key, value) => {
                let has_locks =
                    matches!(self.isolation, Isolation::ReadCommitted | Isolation::ReadUncommitted);
                if has_locks && self.is_locked[key] && !open.own.contains_key(&key) {
                    open.is_doomed = true;
                    return Values::new();
                }
                open.own.entry(key).or_default().push(value);
                self.is_locked[key] = has_locks;
                if self.isolation == Isolation::ReadUncommitted {
                    self.held[key].push(value);
                }
                Values::new()
            }
        }
    }

    /// Ends the transaction. Returns whether it has committed.
    pub(super) fn end(&mut self, open: Open, is_wanted: bool) -> bool {
        let is_first = |key: &usize| self.changed[*key] <= open.began;
        let is_done =
            is_wanted && !open.is_doomed && (open.snapshot.is_none() || open.own.keys().all(is_first));
        let is_there = self.isolation == Isolation::ReadUncommitted;
        for (key, own) in open.own {
            self.is_locked[key] = false;
            if is_done && !is_there {
                self.held[key].extend(own);
                self.changed[key] = self.version + 1;
            }
        }
        self.version += 1;
        if self.isolation == Isolation::Serializable {
            self.past.push(self.state());
            let old = self.past.len().saturating_sub(PAST_MAX);
            self.past.drain(..old);
        }
        is_done
    }
}
