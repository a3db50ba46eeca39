//! Computes the reads-from relation of a register history, and reports the reads that are wrong at every
//! isolation level. This is the input of [`check_weak`](super::check_weak) and of the solver.

use alloc::{collections::BTreeMap, vec::Vec};
use core::hash::Hash;

use super::{
    history::{History, RegisterOp, Status, TxnId},
    intern::{Ambiguous, Interner, KeyId, WriteId},
    weak::WeakViolation,
};
use crate::index::{Groups, Idx as _, IndexVec, index_type, indexes, indexes_in};

index_type! {
    /// A session, which consists of the transactions of one process.
    pub(super) struct SessionId;
}

index_type! {
    /// An [`ExternalRead`]. It is the offset of the read in [`ResolvedHistory::reads`].
    pub(super) struct ReadId;
}

/// A committed transaction's read of a key that it has not written before.
#[derive(Clone, Copy, Debug)]
pub(super) struct ExternalRead {
    pub(super) reader: TxnId,
    /// The index of the read in its transaction.
    pub(super) op: u32,
    pub(super) key: KeyId,
    /// `None` stands for the initial value.
    pub(super) writer: Option<TxnId>,
}

/// A history in which each read names its writer. It has no keys or values of the caller's types, so the
/// checks that use it are compiled only once.
#[derive(Debug)]
pub(super) struct ResolvedHistory {
    pub(super) key_count: usize,
    pub(super) session_count: usize,
    /// The external reads of each transaction, in their order, without the wrong ones.
    pub(super) reads: Groups<TxnId, ExternalRead>,
    /// The keys that each transaction writes, without duplicates.
    pub(super) writes: Groups<TxnId, KeyId>,
    /// Whether each transaction has committed. One of unknown outcome has, if its writes were read.
    pub(super) is_committed: IndexVec<TxnId, bool>,
    pub(super) session_of: IndexVec<TxnId, SessionId>,
    /// For each committed transaction, the previous one of its session.
    pub(super) previous_in_session: IndexVec<TxnId, Option<TxnId>>,
    /// The wrong reads.
    pub(super) violations: Vec<WeakViolation<KeyId>>,
}

#[derive(Clone, Copy)]
struct Write {
    txn: TxnId,
    /// Whether it is the transaction's last write of the key.
    is_final: bool,
}

type Writes = IndexVec<WriteId, Write>;

/// A read that has not been checked yet.
struct UncheckedRead {
    reader: TxnId,
    op: u32,
    key: KeyId,
    source: Source,
    /// The last earlier write of the key in the same transaction.
    own_write: Option<WriteId>,
}

/// Where the value of a read comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    Initial,
    NeverWritten,
    Write(WriteId),
}

/// The latest write of each key, during a pass over all transactions.
#[derive(Default)]
struct LatestWrites {
    /// The writer and the write, by the index of the key. This grows as keys are written.
    by_key: Vec<Option<(TxnId, WriteId)>>,
}

impl LatestWrites {
    /// The latest write of a key, if this transaction made it.
    fn get(&self, key: KeyId, txn: TxnId) -> Option<WriteId> {
        match self.by_key.get(key.index()) {
            Some(&Some((writer, write))) if writer == txn => Some(write),
            _ => None,
        }
    }

    fn set(&mut self, key: KeyId, txn: TxnId, write: WriteId) {
        if self.by_key.len() <= key.index() {
            self.by_key.resize(key.index() + 1, None);
        }
        self.by_key[key.index()] = Some((txn, write));
    }
}

impl ResolvedHistory {
    /// Resolves the reads of a history, whose [outline](History::outline) is given too. Also returns the key
    /// of each [`KeyId`].
    pub(super) fn new<'a, K: Hash + Eq, V: Hash + Eq>(
        history: &'a History<RegisterOp<K, V>>,
        outline: &History<()>,
    ) -> Result<(Self, IndexVec<KeyId, &'a K>), Ambiguous> {
        let mut interner = Interner::new();
        let (all_writes, written_keys) = collect_writes(history, &mut interner)?;
        let mut resolved = Self {
            key_count: 0,
            session_count: 0,
            reads: Groups::new(),
            writes: written_keys,
            is_committed: history.certainly_committed(),
            session_of: IndexVec::new(),
            previous_in_session: IndexVec::filled(None, history.transactions.len()),
            violations: Vec::new(),
        };

        let mut latest_writes = LatestWrites::default();
        // This pass meets the writes in the order in which they were numbered.
        let mut next_write = WriteId(0);
        for (txn, transaction) in history.enumerate() {
            for (op, operation) in (0..).zip(&transaction.ops) {
                match operation {
                    RegisterOp::Write(key, _) => {
                        latest_writes.set(interner.intern_key(key), txn, next_write);
                        next_write.0 += 1;
                    }
                    RegisterOp::Read(..) if transaction.status != Status::Committed => {}
                    RegisterOp::Read(key, value) => {
                        let key = interner.intern_key(key);
                        let source = match value {
                            None => Source::Initial,
                            Some(value) => {
                                interner.find_write(key, value).map_or(Source::NeverWritten, Source::Write)
                            }
                        };
                        let own_write = latest_writes.get(key, txn);
                        resolved.add_read(
                            outline,
                            &all_writes,
                            &UncheckedRead { reader: txn, op, key, source, own_write },
                        );
                    }
                }
            }
            resolved.reads.end_group();
        }

        resolved.key_count = interner.keys.len();
        resolved.assign_sessions(outline);
        Ok((resolved, interner.keys))
    }

    pub(super) fn txn_count(&self) -> usize {
        self.is_committed.len()
    }

    pub(super) fn committed_txns(&self) -> impl Iterator<Item = TxnId> {
        indexes(self.txn_count()).filter(|txn| self.is_committed[*txn])
    }

    /// The external reads of a transaction, in their order.
    pub(super) fn read_ids(&self, txn: TxnId) -> impl DoubleEndedIterator<Item = ReadId> + use<> {
        indexes_in(self.reads.range(txn))
    }

    pub(super) fn read(&self, id: ReadId) -> &ExternalRead {
        &self.reads.items[id.index()]
    }

    /// Reports a read if it is wrong, and otherwise stores it if it is external.
    fn add_read(&mut self, history: &History<()>, all_writes: &Writes, read: &UncheckedRead) {
        if let Some(violation) = check_read_consistency(history, all_writes, read) {
            self.violations.push(violation);
            return;
        }
        if read.own_write.is_some() {
            return;
        }

        let writer = match read.source {
            Source::Write(write) => Some(all_writes[write].txn),
            Source::Initial | Source::NeverWritten => None,
        };
        if let Some(writer) = writer {
            self.is_committed[writer] = true;
        }
        self.reads.items.push(ExternalRead { reader: read.reader, op: read.op, key: read.key, writer });
    }

    fn assign_sessions(&mut self, history: &History<()>) {
        let mut session_of_process: BTreeMap<u64, SessionId> = BTreeMap::new();
        let mut last_in_session: IndexVec<SessionId, Option<TxnId>> = IndexVec::new();
        for (txn, transaction) in history.enumerate() {
            let session =
                *session_of_process.entry(transaction.process).or_insert_with(|| last_in_session.push(None));
            self.session_of.push(session);

            if self.is_committed[txn] {
                self.previous_in_session[txn] = last_in_session[session];
                last_in_session[session] = Some(txn);
            }
        }
        self.session_count = last_in_session.len();
    }
}

/// Checks one read against the axioms that all levels share (Møldrup and Pavlogiannis, *AWDIT*, PLDI 2025,
/// read consistency).
fn check_read_consistency(
    history: &History<()>,
    all_writes: &Writes,
    read: &UncheckedRead,
) -> Option<WeakViolation<KeyId>> {
    let UncheckedRead { reader, key, source, .. } = *read;
    let op = read.op as usize;

    if let Some(own_write) = read.own_write {
        let is_missed = source != Source::Write(own_write);
        return is_missed.then_some(WeakViolation::OwnWriteMissed { reader, op, key });
    }

    let Write { txn: writer, is_final } = match source {
        Source::Initial => return None,
        Source::NeverWritten => return Some(WeakViolation::ThinAir { reader, op, key }),
        Source::Write(write) => all_writes[write],
    };
    if writer == reader {
        Some(WeakViolation::FutureRead { reader, op, key })
    } else if history.is_aborted(writer) {
        Some(WeakViolation::AbortedRead { reader, op, key, writer })
    } else if !is_final {
        Some(WeakViolation::IntermediateRead { reader, op, key, writer })
    } else {
        None
    }
}

/// Numbers all writes, including those of transactions that did not commit. Also returns the keys that each
/// transaction writes.
fn collect_writes<'a, K: Hash + Eq, V: Hash + Eq>(
    history: &'a History<RegisterOp<K, V>>,
    interner: &mut Interner<'a, K, V>,
) -> Result<(Writes, Groups<TxnId, KeyId>), Ambiguous> {
    let operations = history.transactions().iter().flat_map(|txn| &txn.ops);
    interner.reserve_writes(operations.filter(|op| matches!(op, RegisterOp::Write(..))).count());

    let mut all_writes = Writes::new();
    let mut written_keys = Groups::new();
    let mut latest_writes = LatestWrites::default();
    for (txn, transaction) in history.enumerate() {
        for operation in &transaction.ops {
            let RegisterOp::Write(key, value) = operation else { continue };
            let key = interner.intern_key(key);
            let write = all_writes.push(Write { txn, is_final: true });
            if let Some(duplicate) = interner.insert_write(key, value, write) {
                return Err(Ambiguous { first: all_writes[duplicate].txn, second: txn });
            }

            match latest_writes.get(key, txn) {
                Some(earlier) => all_writes[earlier].is_final = false,
                None => written_keys.items.push(key),
            }
            latest_writes.set(key, txn, write);
        }
        written_keys.end_group();
    }
    Ok((all_writes, written_keys))
}
