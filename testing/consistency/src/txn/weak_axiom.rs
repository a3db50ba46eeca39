//! The axioms of read committed, read atomic and causal consistency (Biswas and Enea, §2.2).
//!
//! All three have one form. If a transaction reads a key from t₁, and another writer t₂ of this key is
//! *visible* to that read, then t₂ commits before t₁. The levels differ in which writers are visible. For
//! each read, the functions here infer only as many of these edges as are needed to imply the others.

use alloc::{vec, vec::Vec};
use core::ops::Range;

use super::{
    graph::{Components, Edge, Graph},
    history::TxnId,
    intern::KeyId,
    reads_from::{ExternalRead, ReadId, ResolvedHistory, SessionId},
    weak::WeakViolation,
};
use crate::index::{Groups, Idx as _, IndexVec, indexes};

/// The kind of an edge of the session order.
pub(super) const SESSION: u8 = 1;
/// The kind of an edge from a writer to its reader. Its cause is the [`ReadId`].
pub(super) const READS_FROM: u8 = 2;
/// The kind of an edge that an axiom requires. Its cause is the [`ReadId`].
pub(super) const INFERRED: u8 = 4;

/// Collects what the axiom of a level requires of the commit order.
pub(super) struct Inference<'a> {
    pub(super) history: &'a ResolvedHistory,
    pub(super) edges: &'a mut Vec<Edge>,
    pub(super) violations: &'a mut Vec<WeakViolation<KeyId>>,
}

/// The nearest later reads of one key in one transaction, during a backward pass over its reads.
#[derive(Clone, Copy)]
struct LaterReads {
    reader: TxnId,
    nearest: ReadId,
    /// The nearest read whose writer is not that of `nearest`.
    nearest_of_other_writer: Option<ReadId>,
}

impl Inference<'_> {
    /// Applies the axiom to a read, and to a writer of its key that is `visible` to it.
    fn infer(&mut self, visible: TxnId, read: ReadId) {
        let ExternalRead { reader, op, key, writer } = *self.history.read(read);
        match writer {
            None => self.violations.push(WeakViolation::InitialOverwritten {
                reader,
                op: op as usize,
                key,
                writer: visible,
            }),
            Some(writer) if writer == visible => {}
            Some(writer) => {
                self.edges.push(Edge { from: visible.0, to: writer.0, cause: read.0, kind: INFERRED });
            }
        }
    }

    /// Under read committed, a read sees the transactions from which its own transaction has read before.
    ///
    /// This goes backwards through the reads of a transaction. At the first read from t₂, it adds an edge for
    /// each key that t₂ writes, to the writer of the nearest later read from another transaction. That
    /// writer's own edge leads to the next one, so one edge per key is enough. It iterates over the keys that
    /// t₂ writes or over those that the transaction reads, whichever are fewer. This gives O(n^1.5).
    pub(super) fn read_committed(&mut self) {
        let history = self.history;
        let writes = SortedWrites::new(history);
        // These tables are not cleared between transactions, so their entries may be those of an earlier one.
        let mut later_reads: IndexVec<KeyId, Option<LaterReads>> = IndexVec::filled(None, history.key_count);
        let mut first_read_from = IndexVec::filled(ReadId(0), history.txn_count());

        let mut later_keys = Vec::new();
        for reader in indexes(history.txn_count()) {
            for id in history.read_ids(reader).rev() {
                if let Some(writer) = history.read(id).writer {
                    first_read_from[writer] = id;
                }
            }

            later_keys.clear();
            for id in history.read_ids(reader).rev() {
                let read = history.read(id);
                if let Some(writer) = read.writer.filter(|writer| first_read_from[*writer] == id) {
                    writes.for_each_candidate(writer, &later_keys, |key| {
                        let Some(later) = later_reads[key].filter(|later| later.reader == reader) else {
                            return;
                        };
                        if history.read(later.nearest).writer != read.writer {
                            self.infer(writer, later.nearest);
                        } else if let Some(other) = later.nearest_of_other_writer {
                            self.infer(writer, other);
                        }
                    });
                }

                match &mut later_reads[read.key] {
                    Some(later) if later.reader == reader => {
                        if history.read(later.nearest).writer != read.writer {
                            later.nearest_of_other_writer = Some(later.nearest);
                        }
                        later.nearest = id;
                    }
                    stale => {
                        *stale = Some(LaterReads { reader, nearest: id, nearest_of_other_writer: None });
                        later_keys.push(read.key);
                    }
                }
            }
        }
    }

    /// Under read atomic, a read sees all transactions from which its own transaction reads, and the earlier
    /// ones of its session.
    pub(super) fn read_atomic(&mut self) {
        self.infer_from_sessions();

        let history = self.history;
        let writes = SortedWrites::new(history);
        // These tables are not cleared between transactions, so each entry names its reader.
        let mut first_reads: IndexVec<KeyId, Option<(TxnId, ReadId)>> =
            IndexVec::filled(None, history.key_count);
        let mut last_reader_of = IndexVec::filled(None, history.txn_count());

        let mut read_keys = Vec::new();
        for reader in indexes(history.txn_count()) {
            read_keys.clear();
            for id in history.read_ids(reader) {
                let key = history.read(id).key;
                match first_reads[key] {
                    Some((txn, first)) if txn == reader => self.infer_from_repeated_read(first, id),
                    _ => {
                        first_reads[key] = Some((reader, id));
                        read_keys.push(key);
                    }
                }
            }

            for writer in history.reads.of(reader).iter().filter_map(|read| read.writer) {
                if last_reader_of[writer] == Some(reader) {
                    continue;
                }
                last_reader_of[writer] = Some(reader);

                writes.for_each_candidate(writer, &read_keys, |key| match first_reads[key] {
                    Some((txn, first)) if txn == reader => self.infer(writer, first),
                    _ => {}
                });
            }
        }
    }

    /// If a transaction reads a key from two writers, each of them would have to commit before the other.
    fn infer_from_repeated_read(&mut self, first: ReadId, repeated: ReadId) {
        if let Some(writer) = self.history.read(first).writer {
            self.infer(writer, repeated);
        }
        if let Some(writer) = self.history.read(repeated).writer {
            self.infer(writer, first);
        }
    }

    /// Applies the axiom to each read and the latest earlier writer of its key in the same session.
    fn infer_from_sessions(&mut self) {
        let history = self.history;
        let mut sessions = IndexVec::filled(Vec::new(), history.session_count);
        for txn in history.committed_txns() {
            sessions[history.session_of[txn]].push(txn);
        }

        let mut latest_writers: IndexVec<KeyId, Option<(SessionId, TxnId)>> =
            IndexVec::filled(None, history.key_count);
        for (session, txns) in sessions.enumerate() {
            for &txn in txns {
                for id in history.read_ids(txn) {
                    match latest_writers[history.read(id).key] {
                        Some((writer_session, writer)) if writer_session == session => self.infer(writer, id),
                        _ => {}
                    }
                }
                for key in history.writes.of(txn) {
                    latest_writers[*key] = Some((session, txn));
                }
            }
        }
    }

    /// Under causal consistency, a read sees all transactions that precede its own in `causal_order`, which
    /// must have no cycle. Of each session, the latest writer among them is enough.
    pub(super) fn causal(&mut self, causal_order: &Graph, components: &Components) {
        let history = self.history;
        let positions = positions_in_sessions(history);
        let writers = SessionWriters::new(history, &positions);
        let mut clocks = VectorClocks::new(history);

        for txn in components.topological_order().map(TxnId) {
            clocks.allocate(txn, causal_order.edge_range(txn.0).len());
            let read_writers = history.reads.of(txn).iter().filter_map(|read| read.writer);
            for predecessor in history.previous_in_session[txn].into_iter().chain(read_writers) {
                clocks.merge(predecessor, txn, history.session_of[predecessor], positions[predecessor]);
            }

            let clock = clocks.of(txn);
            for id in history.read_ids(txn) {
                for session_writers in writers.by_session(history.read(id).key) {
                    let visible_len = clock[session_writers[0].session.index()];
                    let visible_count =
                        session_writers.partition_point(|writer| writer.position < visible_len);
                    if let Some(latest) = session_writers[..visible_count].last() {
                        self.infer(latest.txn, id);
                    }
                }
            }
            clocks.free_if_unused(txn);
        }
    }
}

/// The keys that each transaction writes, sorted for binary search.
struct SortedWrites(Groups<TxnId, KeyId>);

impl SortedWrites {
    fn new(history: &ResolvedHistory) -> Self {
        let mut writes = history.writes.clone();
        for txn in indexes(history.txn_count()) {
            let range = writes.range(txn);
            writes.items[range].sort_unstable();
        }
        Self(writes)
    }

    /// Visits each of `keys` that `writer` writes. It iterates over the shorter of the two lists, so it may
    /// also visit keys of `writer` that are not in `keys`.
    fn for_each_candidate(&self, writer: TxnId, keys: &[KeyId], mut visit: impl FnMut(KeyId)) {
        let written = self.0.of(writer);
        if written.len() <= keys.len() {
            for key in written {
                visit(*key);
            }
        } else {
            for key in keys {
                if written.binary_search(key).is_ok() {
                    visit(*key);
                }
            }
        }
    }
}

/// For each committed transaction, the number of earlier ones in its session.
fn positions_in_sessions(history: &ResolvedHistory) -> IndexVec<TxnId, u32> {
    let mut positions = IndexVec::filled(0, history.txn_count());
    let mut session_lens = IndexVec::filled(0, history.session_count);
    for txn in history.committed_txns() {
        let session = history.session_of[txn];
        positions[txn] = session_lens[session];
        session_lens[session] += 1;
    }
    positions
}

/// For each transaction, how many transactions of each session causally precede it. The memory of a clock is
/// reused after it has been merged into all its successors.
struct VectorClocks {
    session_count: usize,
    entries: Vec<u32>,
    /// The offset of each transaction's clock in `entries`.
    offsets: IndexVec<TxnId, usize>,
    /// How many more times each clock will be merged into another.
    remaining_uses: IndexVec<TxnId, usize>,
    free_offsets: Vec<usize>,
}

impl VectorClocks {
    fn new(history: &ResolvedHistory) -> Self {
        Self {
            session_count: history.session_count,
            entries: Vec::new(),
            offsets: IndexVec::filled(0, history.txn_count()),
            remaining_uses: IndexVec::filled(0, history.txn_count()),
            free_offsets: Vec::new(),
        }
    }

    fn of(&self, txn: TxnId) -> &[u32] {
        &self.entries[self.offsets[txn]..][..self.session_count]
    }

    /// Gives a transaction a clock of zeros.
    fn allocate(&mut self, txn: TxnId, successor_count: usize) {
        self.remaining_uses[txn] = successor_count;
        if let Some(offset) = self.free_offsets.pop() {
            self.offsets[txn] = offset;
            self.entries[offset..][..self.session_count].fill(0);
        } else {
            self.offsets[txn] = self.entries.len();
            self.entries.extend(vec![0; self.session_count]);
        }
    }

    /// Records that `from`, which has this `position` in this `session`, and all its predecessors precede
    /// `to`.
    fn merge(&mut self, from: TxnId, to: TxnId, session: SessionId, position: u32) {
        let from_offset = self.offsets[from];
        let to_offset = self.offsets[to];
        for column in 0..self.session_count {
            let incoming = self.entries[from_offset + column];
            let entry = &mut self.entries[to_offset + column];
            *entry = incoming.max(*entry);
        }
        let entry = &mut self.entries[to_offset + session.index()];
        *entry = (position + 1).max(*entry);

        self.remaining_uses[from] -= 1;
        self.free_if_unused(from);
    }

    fn free_if_unused(&mut self, txn: TxnId) {
        if self.remaining_uses[txn] == 0 {
            self.free_offsets.push(self.offsets[txn]);
        }
    }
}

/// A committed transaction that writes a key. The order of the fields is the sort order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SessionWriter {
    key: KeyId,
    session: SessionId,
    /// The position of the transaction in its session.
    position: u32,
    txn: TxnId,
}

/// All writers, grouped by key and session.
struct SessionWriters {
    sorted: Vec<SessionWriter>,
    /// For each key, the part of `sorted` for each session that writes it.
    ranges: Groups<KeyId, Range<usize>>,
}

impl SessionWriters {
    fn new(history: &ResolvedHistory, positions: &IndexVec<TxnId, u32>) -> Self {
        let mut sorted = Vec::with_capacity(history.writes.items.len());
        for txn in history.committed_txns() {
            for &key in history.writes.of(txn) {
                sorted.push(SessionWriter {
                    key,
                    session: history.session_of[txn],
                    position: positions[txn],
                    txn,
                });
            }
        }
        sorted.sort_unstable();

        let mut chunks =
            sorted.chunk_by(|one, other| one.key == other.key && one.session == other.session).peekable();
        let mut ranges = Groups::new();
        let mut start = 0;
        for key in indexes::<KeyId>(history.key_count) {
            while let Some(chunk) = chunks.next_if(|chunk| chunk[0].key == key) {
                ranges.items.push(start..start + chunk.len());
                start += chunk.len();
            }
            ranges.end_group();
        }
        Self { sorted, ranges }
    }

    /// The writers of a key, as one slice for each session that has any.
    fn by_session(&self, key: KeyId) -> impl Iterator<Item = &[SessionWriter]> {
        self.ranges.of(key).iter().map(|range| &self.sorted[range.clone()])
    }
}
