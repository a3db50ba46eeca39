//! Determines which transaction reads from which, and reports reads that are wrong at every level.

use alloc::{collections::BTreeMap, vec, vec::Vec};
use core::hash::Hash;

use super::{
    history::{History, RegisterOp, Status, TxnId},
    intern::{Ambiguous, Interned, NONE, number},
    weak::WeakViolation,
};

/// A committed transaction reads a value of another one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seen {
    pub(super) reader: u32,
    pub(super) op: u32,
    pub(super) key: u32,
    /// The writer; `NONE` for the initial value.
    pub(super) writer: u32,
}

/// Lists, grouped by transaction.
#[derive(Debug)]
pub(super) struct ByTxn<T> {
    starts: Vec<u32>,
    pub(super) all: Vec<T>,
}

impl<T> ByTxn<T> {
    pub(super) fn new() -> Self {
        Self { starts: vec![0], all: Vec::new() }
    }

    pub(super) fn close(&mut self) {
        self.starts.push(number(self.all.len()));
    }

    pub(super) fn range(&self, txn: u32) -> core::ops::Range<usize> {
        self.starts[txn as usize] as usize..self.starts[txn as usize + 1] as usize
    }

    pub(super) fn of(&self, txn: u32) -> &[T] {
        &self.all[self.range(txn)]
    }
}

/// The input of the checks. Keys are numbers here, so the checks are compiled only once.
#[derive(Debug)]
pub(super) struct WeakInput {
    /// The number of keys.
    pub(super) keys: usize,
    pub(super) seen: ByTxn<Seen>,
    /// The keys that each transaction writes, without duplicates.
    pub(super) writes: ByTxn<u32>,
    /// Whether a transaction has committed, as far as the history shows.
    pub(super) is_live: Vec<bool>,
    /// The session of each transaction.
    pub(super) session: Vec<u32>,
    /// The previous committed transaction of the same session.
    pub(super) before: Vec<u32>,
    pub(super) sessions: usize,
    pub(super) violations: Vec<WeakViolation<u32>>,
}

/// The source of the value of a read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Found {
    Initial,
    /// The value was never written.
    Nobody,
    Write(u32),
}

struct Read {
    reader: TxnId,
    op: u32,
    key: u32,
    found: Found,
    /// The last earlier write of the key in the same transaction.
    mine: Option<u32>,
}

#[derive(Clone, Copy)]
struct Write {
    txn: u32,
    /// Whether it is the transaction's last write of the key.
    is_last: bool,
}

/// For each key, the last write of a transaction so far.
struct Own(Vec<(u32, u32)>);

impl Own {
    fn get(&self, key: u32, txn: u32) -> Option<u32> {
        self.0.get(key as usize).filter(|own| own.0 == txn).map(|own| own.1)
    }

    fn set(&mut self, key: u32, txn: u32, write: u32) {
        if self.0.len() <= key as usize {
            self.0.resize(key as usize + 1, (NONE, 0));
        }
        self.0[key as usize] = (txn, write);
    }
}

impl WeakInput {
    /// Converts a history. Also returns the keys by their numbers.
    pub(super) fn new<'a, K: Hash + Eq, V: Hash + Eq>(
        history: &'a History<RegisterOp<K, V>>,
        outline: &History<()>,
    ) -> Result<(Self, Vec<&'a K>), Ambiguous> {
        let mut interned = Interned::new();
        let (writes, written) = write_all(history, &mut interned)?;
        let mut input = Self {
            keys: 0,
            seen: ByTxn::new(),
            writes: written,
            is_live: history.transactions().iter().map(|txn| txn.status == Status::Committed).collect(),
            session: Vec::new(),
            before: Vec::new(),
            sessions: 0,
            violations: Vec::new(),
        };
        let mut own = Own(Vec::new());
        for (txn, transaction) in (0..).zip(history.transactions()) {
            for (op, operation) in (0..).zip(&transaction.ops) {
                match operation {
                    RegisterOp::Write(key, value) => {
                        let key = interned.key(key);
                        own.set(key, txn, interned.find(key, value).unwrap_or(NONE));
                    }
                    RegisterOp::Read(..) if transaction.status != Status::Committed => {}
                    RegisterOp::Read(name, value) => {
                        let key = interned.key(name);
                        let found = match value.as_ref().map(|value| interned.find(key, value)) {
                            None => Found::Initial,
                            Some(None) => Found::Nobody,
                            Some(Some(write)) => Found::Write(write),
                        };
                        let read = Read { reader: TxnId(txn), op, key, found, mine: own.get(key, txn) };
                        input.see(outline, &writes, &read);
                    }
                }
            }
            input.seen.close();
        }
        input.keys = interned.keys.len();
        input.order_sessions(outline);
        Ok((input, interned.keys))
    }

    /// Checks one read by the axioms of every level (Møldrup and Pavlogiannis, *AWDIT*, PLDI 2025, read
    /// consistency).
    fn see(&mut self, history: &History<()>, writes: &[Write], read: &Read) {
        let Read { reader, op, key, .. } = *read;
        let place = op as usize;
        let wrong = match (read.mine, read.found) {
            (Some(mine), found) if found != Found::Write(mine) => {
                Some(WeakViolation::OwnWriteMissed { reader, op: place, key })
            }
            (Some(_), _) => return,
            (None, Found::Initial) => None,
            (None, Found::Nobody) => Some(WeakViolation::ThinAir { reader, op: place, key }),
            (None, Found::Write(write)) => {
                let Write { txn, is_last } = writes[write as usize];
                let author = TxnId(txn);
                let is_aborted = history.is_aborted(txn);
                if author == reader {
                    Some(WeakViolation::FutureRead { reader, op: place, key })
                } else if is_aborted {
                    Some(WeakViolation::AbortedRead { reader, op: place, key, writer: author })
                } else if is_last {
                    None
                } else {
                    Some(WeakViolation::IntermediateRead { reader, op: place, key, writer: author })
                }
            }
        };
        if let Some(wrong) = wrong {
            self.violations.push(wrong);
            return;
        }
        let from = match read.found {
            Found::Write(write) => writes[write as usize].txn,
            Found::Initial | Found::Nobody => NONE,
        };
        if let Some(live) = self.is_live.get_mut(from as usize) {
            *live = true;
        }
        self.seen.all.push(Seen { reader: reader.0, op, key, writer: from });
    }

    fn order_sessions(&mut self, history: &History<()>) {
        let mut names: BTreeMap<u64, u32> = BTreeMap::new();
        let mut last: Vec<u32> = Vec::new();
        for (txn, transaction) in (0..).zip(history.transactions()) {
            let next = number(names.len());
            let session = *names.entry(transaction.process).or_insert(next);
            if session == next {
                last.push(NONE);
            }
            self.session.push(session);
            self.before.push(NONE);
            if self.is_live[txn as usize] {
                self.before[txn as usize] = last[session as usize];
                last[session as usize] = txn;
            }
        }
        self.sessions = last.len();
    }
}

/// Numbers all writes, including those of transactions that did not commit.
fn write_all<'a, K: Hash + Eq, V: Hash + Eq>(
    history: &'a History<RegisterOp<K, V>>,
    interned: &mut Interned<'a, K, V>,
) -> Result<(Vec<Write>, ByTxn<u32>), Ambiguous> {
    let operations = history.transactions().iter().flat_map(|txn| &txn.ops);
    interned.reserve(operations.filter(|op| matches!(op, RegisterOp::Write(..))).count());
    let mut writes: Vec<Write> = Vec::new();
    let mut keys = ByTxn::new();
    let mut own = Own(Vec::new());
    for (txn, transaction) in (0..).zip(history.transactions()) {
        for operation in &transaction.ops {
            let RegisterOp::Write(key, value) = operation else { continue };
            let key = interned.key(key);
            let number = number(writes.len());
            if let Some(first) = interned.write(key, value, number) {
                let first = writes.get(first as usize).map_or(txn, |write| write.txn);
                return Err(Ambiguous { first: TxnId(first), second: TxnId(txn) });
            }
            match own.get(key, txn) {
                Some(earlier) => writes[earlier as usize].is_last = false,
                None => keys.all.push(key),
            }
            own.set(key, txn, number);
            writes.push(Write { txn, is_last: true });
        }
        keys.close();
    }
    Ok((writes, keys))
}
