//! Jepsen's long fork workload: keys that are written once and read in groups. Parallel snapshot isolation
//! allows long forks, and snapshot isolation does not (Sovran et al., *Transactional Storage for
//! Geo-Replicated Systems*, SOSP 2011, §3).

use alloc::{vec, vec::Vec};
use core::{
    fmt::{self, Display},
    hash::Hash,
};

use thiserror::Error;

use super::{
    history::{History, RegisterOp, Status, TxnId},
    intern::{Interner, KeyId},
    report::Options,
};
use crate::index::IndexVec;

/// Why a history cannot be checked for long forks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum NoLongFork {
    /// A transaction must be a single write, or reads of different keys.
    #[error("{0} must be a single write, or reads of distinct keys")]
    Shape(TxnId),
    /// A key is written twice.
    #[error("{first} and {second} write the same key")]
    WrittenTwice {
        /// The first writer.
        first: TxnId,
        /// The second writer.
        second: TxnId,
    },
    /// Two transactions read a common key, but their groups of keys differ.
    #[error("{one} and {other} read overlapping but different groups of keys")]
    OtherKeys {
        /// The first transaction.
        one: TxnId,
        /// The second transaction.
        other: TxnId,
    },
}

/// An anomaly in a history of keys that are written once each.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LongForkFinding<K> {
    /// Two reads of a group disagree about which of two keys was written first.
    Fork {
        /// The transaction that reads the first key as written, and the second as unwritten.
        one: TxnId,
        /// The transaction that reads the second key as written, and the first as unwritten.
        other: TxnId,
        /// The key that only the first transaction saw.
        first: K,
        /// The key that only the second transaction saw.
        second: K,
    },
    /// A read returned a value that was never written to the key, or only by an aborted transaction.
    Garbage {
        /// The transaction with the read.
        reader: TxnId,
        /// The key.
        key: K,
    },
}

impl<K: Display> Display for LongForkFinding<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fork { one, other, first, second } => write!(
                f,
                "long-fork: {one} sees {first} written and {second} not, {other} sees {second} written and {first} not"
            ),
            Self::Garbage { reader, key } => {
                write!(f, "garbage-read: {reader} reads a value that was never written to {key}")
            }
        }
    }
}

/// Finds long forks. Each transaction must write a single key, or read all keys of a group.
///
/// Each key is written at most once. So if all reads of a group see one order of writes, then of any two
/// reads, one sees everything that the other does. Every finding is real, and violates prefix consistency and
/// snapshot isolation. The time is that of sorting the reads of each group. The options have no effect here.
///
/// # Errors
/// If a transaction has another form, if a key is written twice, or if groups overlap.
pub fn check_long_fork<K: Clone + Hash + Eq, V: Hash + Eq>(
    history: &History<RegisterOp<K, V>>,
    _: Options,
) -> Result<Vec<LongForkFinding<K>>, NoLongFork> {
    let mut keys = Keys { interner: Interner::new(), writes: IndexVec::new() };
    let reads = keys.collect_operations(history)?;
    let mut findings = keys.garbage_reads(history, &reads);

    for mut group in by_group(reads, keys.writes.len())? {
        group.sort_by_key(GroupRead::written_count);
        for pair in group.windows(2) {
            findings.extend(keys.find_fork(&pair[0], &pair[1]));
        }
    }
    Ok(findings)
}

struct Keys<'a, K, V> {
    interner: Interner<'a, K, V>,
    /// The writer of each key, with the value.
    writes: IndexVec<KeyId, Option<(TxnId, &'a V)>>,
}

/// A committed transaction that reads a group of keys.
struct GroupRead<'a, V> {
    txn: TxnId,
    /// The value of each key, sorted by key. This is never empty.
    values: Vec<(KeyId, Option<&'a V>)>,
}

impl<V> GroupRead<'_, V> {
    fn keys(&self) -> impl Iterator<Item = KeyId> {
        self.values.iter().map(|(key, _)| *key)
    }

    /// How many of the keys it sees as written.
    fn written_count(&self) -> usize {
        self.values.iter().filter(|(_, value)| value.is_some()).count()
    }

    /// The first key that it sees as written, and that another read of the same group does not.
    fn key_missed_by(&self, other: &Self) -> Option<KeyId> {
        for ((key, value), (_, other_value)) in self.values.iter().zip(&other.values) {
            if value.is_some() && other_value.is_none() {
                return Some(*key);
            }
        }
        None
    }
}

impl<'a, K: Clone + Hash + Eq, V: Hash + Eq> Keys<'a, K, V> {
    /// Records the writes, and returns the reads.
    fn collect_operations(
        &mut self,
        history: &'a History<RegisterOp<K, V>>,
    ) -> Result<Vec<GroupRead<'a, V>>, NoLongFork> {
        let mut reads = Vec::new();
        for (txn, transaction) in history.enumerate() {
            if let [RegisterOp::Write(key, value)] = &transaction.ops[..] {
                let key = self.intern(key);
                if let Some((first, _)) = self.writes[key] {
                    return Err(NoLongFork::WrittenTwice { first, second: txn });
                }
                self.writes[key] = Some((txn, value));
                continue;
            }

            let mut values = Vec::with_capacity(transaction.ops.len());
            for operation in &transaction.ops {
                let RegisterOp::Read(key, value) = operation else { return Err(NoLongFork::Shape(txn)) };
                values.push((self.intern(key), value.as_ref()));
            }
            values.sort_unstable_by_key(|(key, _)| *key);

            let has_duplicate_key = values.windows(2).any(|pair| pair[0].0 == pair[1].0);
            if has_duplicate_key {
                return Err(NoLongFork::Shape(txn));
            }
            if transaction.status == Status::Committed && !values.is_empty() {
                reads.push(GroupRead { txn, values });
            }
        }
        Ok(reads)
    }

    fn intern(&mut self, key: &'a K) -> KeyId {
        let key = self.interner.intern_key(key);
        if self.writes.get(key).is_none() {
            self.writes.push(None);
        }
        key
    }

    fn key(&self, key: KeyId) -> K {
        self.interner.keys[key].clone()
    }

    fn garbage_reads(
        &self,
        history: &History<RegisterOp<K, V>>,
        reads: &[GroupRead<'a, V>],
    ) -> Vec<LongForkFinding<K>> {
        let was_written = |key: KeyId, value: &V| {
            self.writes[key].is_some_and(|(writer, written)| written == value && !history.is_aborted(writer))
        };

        let mut findings = Vec::new();
        for read in reads {
            for &(key, value) in &read.values {
                if value.is_some_and(|value| !was_written(key, value)) {
                    findings.push(LongForkFinding::Garbage { reader: read.txn, key: self.key(key) });
                }
            }
        }
        findings
    }

    /// Two reads of a group form a fork if each saw a write that the other did not.
    fn find_fork(&self, one: &GroupRead<'a, V>, other: &GroupRead<'a, V>) -> Option<LongForkFinding<K>> {
        let first = self.key(one.key_missed_by(other)?);
        let second = self.key(other.key_missed_by(one)?);
        Some(LongForkFinding::Fork { one: one.txn, other: other.txn, first, second })
    }
}

/// The reads of each group. A group consists of the keys that are read together.
fn by_group<V>(
    reads: Vec<GroupRead<'_, V>>,
    key_count: usize,
) -> Result<Vec<Vec<GroupRead<'_, V>>>, NoLongFork> {
    let mut groups: Vec<Vec<GroupRead<'_, V>>> = Vec::new();
    let mut group_of: IndexVec<KeyId, Option<usize>> = IndexVec::filled(None, key_count);
    for read in reads {
        let overlapping_group = read.keys().find_map(|key| group_of[key]);
        if let Some(group) = overlapping_group {
            let first = &groups[group][0];
            if !first.keys().eq(read.keys()) {
                return Err(NoLongFork::OtherKeys { one: first.txn, other: read.txn });
            }
            groups[group].push(read);
        } else {
            for key in read.keys() {
                group_of[key] = Some(groups.len());
            }
            groups.push(vec![read]);
        }
    }
    Ok(groups)
}
