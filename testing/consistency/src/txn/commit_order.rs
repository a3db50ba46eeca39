//! Commit orders, and a check by definition whether they explain a history.
//!
//! The *rank* of a transaction is its position in the order. Its snapshot is a prefix of the order. The check
//! takes the shortest snapshot that the level and the transaction's reads allow, and verifies that each read
//! returns the latest write in it.

use alloc::{collections::BTreeMap, vec::Vec};
use core::hash::Hash;

use thiserror::Error;

use super::{
    history::{History, RegisterOp, Status, TxnId},
    intern::{Interner, KeyId, WriteId},
    isolation::Isolation,
};
use crate::index::IndexVec;

/// An order in which transactions commit. It includes all that certainly committed, and some with an unknown
/// outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitOrder {
    pub(super) order: Vec<TxnId>,
}

/// The reason why a [`CommitOrder`] is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum CommitFlaw {
    /// The order contains a transaction that is not in the history, that aborted, or that occurs twice.
    #[error("{txn} is in the order, but is unknown, aborted or duplicated")]
    Superfluous {
        /// The transaction.
        txn: TxnId,
    },
    /// The order omits a transaction that committed.
    #[error("{txn} committed and is not in the order")]
    Missing {
        /// The transaction.
        txn: TxnId,
    },
    /// A transaction comes before an earlier one of its session.
    #[error("{txn} comes before an earlier transaction of its session")]
    Session {
        /// The transaction.
        txn: TxnId,
    },
    /// A transaction comes before one that had ended before it was invoked.
    #[error("{txn} comes before one that had ended when it was invoked")]
    RealTime {
        /// The transaction.
        txn: TxnId,
    },
    /// A transaction cannot read this value from its snapshot and its own writes.
    #[error("operation {op} of {txn} reads a value that is not visible in this order")]
    Read {
        /// The transaction.
        txn: TxnId,
        /// The index of the read in the transaction.
        op: usize,
    },
}

impl CommitOrder {
    /// Creates an order, to verify it.
    pub const fn new(order: Vec<TxnId>) -> Self {
        Self { order }
    }

    /// The transactions in their order.
    pub fn order(&self) -> &[TxnId] {
        &self.order
    }

    /// Verifies that this commit order satisfies the isolation level, independently of the solver. This takes
    /// O(n log n). If the history has no [real-time order](History::has_real_time), the strong levels require
    /// no more than their plain variants.
    ///
    /// # Errors
    /// Returns the first flaw.
    pub fn verify<K: Hash + Eq, V: Hash + Eq>(
        &self,
        history: &History<RegisterOp<K, V>>,
        isolation: Isolation,
    ) -> Result<(), CommitFlaw> {
        let ranks = self.ranks(history)?;
        let session_prefixes = self.session_prefixes(history)?;
        let real_time_prefixes = if isolation.is_real_time() && history.has_real_time {
            real_time_prefixes(history, &ranks)
        } else {
            IndexVec::filled(0, ranks.len())
        };
        let writes = RankedWrites::new(history, &self.order);

        for (rank, &txn) in (0..).zip(&self.order) {
            if real_time_prefixes[txn] > rank {
                return Err(CommitFlaw::RealTime { txn });
            }

            let mut snapshot_len = session_prefixes[txn].max(real_time_prefixes[txn]);
            if isolation.is_exclusive() {
                snapshot_len = snapshot_len.max(writes.conflict_prefix(txn, rank));
            }
            if !isolation.has_snapshots() {
                snapshot_len = rank;
            }

            let transaction = history.txn(txn);
            if transaction.status == Status::Committed {
                let reads = writes.external_reads(txn, &transaction.ops)?;
                writes.check_reads(txn, rank, &reads, snapshot_len)?;
            }
        }
        Ok(())
    }

    /// The rank of each transaction that is in the order.
    fn ranks<O>(&self, history: &History<O>) -> Result<IndexVec<TxnId, Option<u32>>, CommitFlaw> {
        let mut ranks = IndexVec::filled(None, history.transactions.len());
        for (rank, &txn) in (0..).zip(&self.order) {
            let may_commit =
                history.get(txn).is_some_and(|transaction| transaction.status != Status::Aborted);
            if !may_commit || ranks[txn].is_some() {
                return Err(CommitFlaw::Superfluous { txn });
            }
            ranks[txn] = Some(rank);
        }

        for (txn, transaction) in history.enumerate() {
            if transaction.status == Status::Committed && ranks[txn].is_none() {
                return Err(CommitFlaw::Missing { txn });
            }
        }
        Ok(ranks)
    }

    /// For each transaction, the length of the shortest prefix that has the earlier ones of its session.
    fn session_prefixes<O>(&self, history: &History<O>) -> Result<IndexVec<TxnId, u32>, CommitFlaw> {
        let mut prefixes = IndexVec::filled(0, history.transactions.len());
        let mut last_of_process: BTreeMap<u64, (TxnId, u32)> = BTreeMap::new();
        for (rank, &txn) in (0..).zip(&self.order) {
            if let Some((previous, previous_rank)) =
                last_of_process.insert(history.txn(txn).process, (txn, rank))
            {
                if previous > txn {
                    return Err(CommitFlaw::Session { txn: previous });
                }
                prefixes[txn] = previous_rank + 1;
            }
        }
        Ok(prefixes)
    }
}

/// For each transaction, the length of the shortest prefix that has all those that had ended before it was
/// invoked.
fn real_time_prefixes<O>(history: &History<O>, ranks: &IndexVec<TxnId, Option<u32>>) -> IndexVec<TxnId, u32> {
    let mut events = Vec::new();
    for (txn, transaction) in history.enumerate() {
        let Some(rank) = ranks[txn] else { continue };
        events.push((transaction.invoked, txn, rank));
        if transaction.status == Status::Committed {
            events.push((transaction.ended, txn, rank));
        }
    }
    events.sort_unstable();

    let mut prefixes = IndexVec::filled(0, ranks.len());
    let mut ended_prefix = 0;
    for (time, txn, rank) in events {
        if time == history.txn(txn).invoked {
            prefixes[txn] = ended_prefix;
        } else {
            ended_prefix = ended_prefix.max(rank + 1);
        }
    }
    prefixes
}

/// The writes of the transactions in a commit order.
struct RankedWrites<'a, K, V> {
    interner: Interner<'a, K, V>,
    writes: IndexVec<WriteId, Write>,
    /// The versions of each key, in commit order.
    versions: IndexVec<KeyId, Vec<Version>>,
    written_keys: IndexVec<TxnId, Vec<KeyId>>,
}

#[derive(Clone, Copy)]
struct Write {
    rank: u32,
    /// Whether it is its transaction's last write of the key.
    is_final: bool,
}

/// The last write of a key by the transaction with this rank.
struct Version {
    rank: u32,
    final_write: WriteId,
}

/// A read of a key that its transaction has not written before.
struct ExternalRead {
    /// The index of the read in its transaction.
    op: usize,
    key: KeyId,
    /// `None` stands for the initial value.
    write: Option<WriteId>,
}

impl<'a, K: Hash + Eq, V: Hash + Eq> RankedWrites<'a, K, V> {
    fn new(history: &'a History<RegisterOp<K, V>>, order: &[TxnId]) -> Self {
        let mut ranked = Self {
            interner: Interner::new(),
            writes: IndexVec::new(),
            versions: IndexVec::new(),
            written_keys: IndexVec::filled(Vec::new(), history.transactions.len()),
        };
        for (rank, &txn) in (0..).zip(order) {
            for operation in &history.txn(txn).ops {
                if let RegisterOp::Write(key, value) = operation {
                    ranked.add_write(txn, rank, key, value);
                }
            }
        }
        ranked
    }

    fn add_write(&mut self, txn: TxnId, rank: u32, key: &'a K, value: &'a V) {
        let key = self.interner.intern_key(key);
        if self.versions.get(key).is_none() {
            self.versions.push(Vec::new());
        }
        let write = self.writes.push(Write { rank, is_final: true });
        self.interner.insert_write(key, value, write);

        match self.versions[key].last_mut() {
            Some(version) if version.rank == rank => {
                self.writes[version.final_write].is_final = false;
                version.final_write = write;
            }
            _ => {
                self.versions[key].push(Version { rank, final_write: write });
                self.written_keys[txn].push(key);
            }
        }
    }

    /// The length of the shortest prefix that has all earlier writers of the keys that a transaction writes.
    fn conflict_prefix(&self, txn: TxnId, rank: u32) -> u32 {
        let mut prefix = 0;
        for key in &self.written_keys[txn] {
            let versions = &self.versions[*key];
            let earlier_count = versions.partition_point(|version| version.rank < rank);
            if let Some(previous) = versions[..earlier_count].last() {
                prefix = prefix.max(previous.rank + 1);
            }
        }
        prefix
    }

    /// Returns the external reads of the keys that are written at all, and checks all other reads.
    fn external_reads(
        &self,
        txn: TxnId,
        ops: &'a [RegisterOp<K, V>],
    ) -> Result<Vec<ExternalRead>, CommitFlaw> {
        let mut own_writes: BTreeMap<KeyId, WriteId> = BTreeMap::new();
        let mut reads = Vec::new();
        for (op, operation) in ops.iter().enumerate() {
            let flaw = CommitFlaw::Read { txn, op };
            match operation {
                RegisterOp::Write(key, value) => {
                    let key = self.interner.find_key(key).ok_or(flaw)?;
                    own_writes.insert(key, self.interner.find_write(key, value).ok_or(flaw)?);
                }
                RegisterOp::Read(key, value) => {
                    let (key, write) = match (self.interner.find_key(key), value) {
                        (None, None) => continue,
                        (None, Some(_)) => return Err(flaw),
                        (Some(key), None) => (key, None),
                        (Some(key), Some(value)) => {
                            (key, Some(self.interner.find_write(key, value).ok_or(flaw)?))
                        }
                    };
                    match own_writes.get(&key) {
                        None => reads.push(ExternalRead { op, key, write }),
                        Some(own_write) if write == Some(*own_write) => {}
                        Some(_) => return Err(flaw),
                    }
                }
            }
        }
        Ok(reads)
    }

    /// Checks that the reads return the latest versions in one snapshot with at least `snapshot_len`
    /// transactions.
    fn check_reads(
        &self,
        txn: TxnId,
        rank: u32,
        reads: &[ExternalRead],
        mut snapshot_len: u32,
    ) -> Result<(), CommitFlaw> {
        // The snapshot must contain each writer that is read.
        for read in reads {
            let Some(write) = read.write else { continue };
            let write = self.writes[write];
            if !write.is_final || write.rank >= rank {
                return Err(CommitFlaw::Read { txn, op: read.op });
            }
            snapshot_len = snapshot_len.max(write.rank + 1);
        }

        // It must not contain the next version of any key that is read.
        for read in reads {
            let versions = &self.versions[read.key];
            let next_version = match read.write {
                Some(write) => versions.partition_point(|version| version.rank <= self.writes[write].rank),
                None => 0,
            };
            let is_stale =
                versions.get(next_version).is_some_and(|next| next.rank < snapshot_len && next.rank != rank);
            if is_stale {
                return Err(CommitFlaw::Read { txn, op: read.op });
            }
        }
        Ok(())
    }
}
