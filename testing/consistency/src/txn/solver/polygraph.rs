//! The solver's input: the edges that the history shows directly, and the reads and writes that constrain the
//! remaining ones.
//!
//! This is a *polygraph* (Papadimitriou, *The Serializability of Concurrent Database Updates*, JACM 1979): a
//! graph with choices. For each read and each other writer of its key, that writer either precedes the
//! version that is read, or follows the read. The choices are not stored, because there are quadratically
//! many. [`propagate`](super::propagate) finds them from the tables here.

use alloc::vec::Vec;

use super::{
    chains::{ChainId, Chains, Sessions},
    edges::{Cause, Edge, EdgeList, MomentGraph},
    moments::{MomentId, Moments, TxnIndex},
    writers::Writers,
};
use crate::{
    index::{Groups, Idx, IndexVec, index_type, indexes, indexes_in},
    txn::{
        graph::ALL_KINDS,
        history::{History, Status, TxnId},
        intern::KeyId,
        isolation::Isolation,
        order::realtime_edges,
        reads_from::ResolvedHistory,
    },
};

index_type! {
    /// A version of a key. It is the offset of its write in [`Polygraph::writes`].
    pub(super) struct VersionId;
}

/// The last value that a transaction writes to a key.
#[derive(Clone, Copy, Debug)]
pub(super) struct Version {
    pub(super) key: KeyId,
    pub(super) writer: TxnIndex,
    pub(super) reader_count: u32,
}

/// A read of another transaction's version, or of the initial value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Read {
    pub(super) key: KeyId,
    /// `None` stands for the initial value.
    pub(super) version: Option<VersionId>,
}

/// A transaction that committed, or whose outcome is unknown but whose writes were read.
#[derive(Clone, Copy, Debug)]
pub(super) struct Txn {
    pub(super) id: TxnId,
    /// Whether the history has the results of its reads, which it lacks if the outcome is unknown.
    pub(super) has_known_reads: bool,
    /// When it probably committed, as a position in the history. It is 0 in a history without real time.
    pub(super) commit_time_hint: u32,
}

#[derive(Debug)]
pub(super) struct Polygraph {
    pub(super) isolation: Isolation,
    pub(super) key_count: usize,
    pub(super) txns: IndexVec<TxnIndex, Txn>,
    pub(super) moments: Moments,
    pub(super) chains: Chains,
    /// The *initial edges*, which the history shows directly.
    pub(super) graph: MomentGraph,
    /// The reads of each transaction, one per key, sorted by key.
    pub(super) reads: Groups<TxnIndex, Read>,
    /// The keys that each transaction writes, sorted.
    pub(super) writes: Groups<TxnIndex, KeyId>,
    pub(super) versions: IndexVec<VersionId, Version>,
    /// For each version, the start of its last reader in each chain. An edge from the last reader implies one
    /// from each earlier reader.
    pub(super) last_readers: Groups<VersionId, MomentId>,
    pub(super) writers: Writers,
}

impl Polygraph {
    pub(super) fn new(history: &History<()>, resolved: &ResolvedHistory, isolation: Isolation) -> Self {
        let key_count = resolved.key_count;
        let txns = committed_txns(history, resolved);
        let moments = Moments { is_split: isolation.has_snapshots(), txn_count: txns.len() };

        // Only the entries of committed transactions are used.
        let mut index_of = IndexVec::filled(TxnIndex(0), resolved.txn_count());
        let mut sessions = Sessions::filled(Vec::new(), resolved.session_count);
        for (index, txn) in txns.enumerate() {
            index_of[txn.id] = index;
            sessions[resolved.session_of[txn.id]].push(index);
        }

        let (writes, mut versions) = collect_writes(resolved, &txns);
        let reads = collect_reads(resolved, &txns, &index_of, &writes);
        for version in reads.items.iter().filter_map(|read| read.version) {
            versions[version].reader_count += 1;
        }

        let mut edges = session_and_read_edges(moments, &sessions, &reads, &versions);
        if isolation.is_real_time() {
            let mut real_time = Vec::new();
            realtime_edges(history, &resolved.is_committed, ALL_KINDS, &mut real_time);
            for edge in real_time {
                let from = moments.commit(index_of[TxnId(edge.from)]);
                let to = moments.start(index_of[TxnId(edge.to)]);
                edges.push(Edge { from, to, cause: Cause::RealTime });
            }
        }

        let chains = Chains::new(moments, &sessions, &edges.to_adjacency(moments.count()));
        let writer_index = Writers::new(key_count, &versions, moments, &chains);
        let (of_versions, of_initial_values) = collect_readers(&reads, moments, &chains);
        let last_readers = last_in_each_chain(of_versions, versions.len());
        let initial_readers = last_in_each_chain(of_initial_values, key_count);
        add_initial_read_edges(key_count, &initial_readers, &writer_index, moments, &mut edges);

        let graph = edges.into_graph(moments.count());
        Self {
            isolation,
            key_count,
            txns,
            moments,
            chains,
            graph,
            reads,
            writes,
            versions,
            last_readers,
            writers: writer_index,
        }
    }

    /// The versions that a transaction writes, sorted by key.
    pub(super) fn versions_of(&self, txn: TxnIndex) -> impl Iterator<Item = VersionId> + use<> {
        indexes_in(self.writes.range(txn))
    }

    /// A transaction's read of a key, if it has one.
    pub(super) fn read_of(&self, txn: TxnIndex, key: KeyId) -> Option<Read> {
        let reads = self.reads.of(txn);
        let index = reads.binary_search_by_key(&key, |read| read.key).ok()?;
        Some(reads[index])
    }

    /// The moment of a writer by which all earlier writers of its keys must have committed. That is its start
    /// if the level forbids concurrent writers of a key, and otherwise its commit.
    pub(super) const fn write_barrier(&self, txn: TxnIndex) -> MomentId {
        if self.isolation.is_exclusive() { self.moments.start(txn) } else { self.moments.commit(txn) }
    }

    /// The edge that orders two writers of a key.
    pub(super) const fn write_order_edge(&self, first: TxnIndex, second: TxnIndex, cause: Cause) -> Edge {
        Edge { from: self.moments.commit(first), to: self.write_barrier(second), cause }
    }
}

fn committed_txns(history: &History<()>, resolved: &ResolvedHistory) -> IndexVec<TxnIndex, Txn> {
    let mut txns = IndexVec::new();
    for (id, transaction) in history.enumerate() {
        if !resolved.is_committed[id] {
            continue;
        }

        let last_event = if transaction.ended().is_some() { transaction.ended } else { transaction.invoked };
        txns.push(Txn {
            id,
            has_known_reads: transaction.status == Status::Committed,
            commit_time_hint: if history.has_real_time { last_event } else { 0 },
        });
    }
    txns
}

/// Returns the keys that each transaction writes, and a version for each of these writes.
fn collect_writes(
    resolved: &ResolvedHistory,
    txns: &IndexVec<TxnIndex, Txn>,
) -> (Groups<TxnIndex, KeyId>, IndexVec<VersionId, Version>) {
    let mut writes = Groups::new();
    let mut versions = IndexVec::with_capacity(resolved.writes.items.len());
    for (writer, txn) in txns.enumerate() {
        let start = writes.items.len();
        writes.items.extend_from_slice(resolved.writes.of(txn.id));
        writes.items[start..].sort_unstable();
        writes.end_group();

        for key in &writes.items[start..] {
            versions.push(Version { key: *key, writer, reader_count: 0 });
        }
    }
    (writes, versions)
}

fn collect_reads(
    resolved: &ResolvedHistory,
    txns: &[Txn],
    index_of: &IndexVec<TxnId, TxnIndex>,
    writes: &Groups<TxnIndex, KeyId>,
) -> Groups<TxnIndex, Read> {
    let find_version = |writer: TxnIndex, key: KeyId| {
        let offset = writes.of(writer).binary_search(&key).ok()?;
        Some(VersionId::new(writes.range(writer).start + offset))
    };

    let mut reads = Groups::new();
    let mut txn_reads = Vec::new();
    for txn in txns {
        txn_reads.clear();
        for read in resolved.reads.of(txn.id) {
            let version = read.writer.and_then(|writer| find_version(index_of[writer], read.key));
            txn_reads.push(Read { key: read.key, version });
        }
        txn_reads.sort_unstable();
        txn_reads.dedup();

        reads.items.extend_from_slice(&txn_reads);
        reads.end_group();
    }
    reads
}

/// The edges of the session order and of the reads-from relation, and those from each start to its commit.
fn session_and_read_edges(
    moments: Moments,
    sessions: &Sessions,
    reads: &Groups<TxnIndex, Read>,
    versions: &IndexVec<VersionId, Version>,
) -> EdgeList {
    let mut edges = EdgeList::default();
    for session in sessions.iter() {
        for pair in session.windows(2) {
            edges.push(Edge {
                from: moments.commit(pair[0]),
                to: moments.start(pair[1]),
                cause: Cause::Session,
            });
        }

        for txn in session {
            let start = moments.start(*txn);
            if moments.is_split {
                edges.push(Edge { from: start, to: moments.commit(*txn), cause: Cause::StartBeforeCommit });
            }
            for read in reads.of(*txn) {
                if let Some(version) = read.version {
                    let from = moments.commit(versions[version].writer);
                    edges.push(Edge { from, to: start, cause: Cause::ReadsFrom { key: read.key } });
                }
            }
        }
    }
    edges
}

/// Orders the readers of each key's initial value before the key's first writer in each chain.
fn add_initial_read_edges(
    key_count: usize,
    initial_readers: &Groups<KeyId, MomentId>,
    writers: &Writers,
    moments: Moments,
    edges: &mut EdgeList,
) {
    for key in indexes(key_count) {
        for chain_writers in writers.by_chain(key) {
            let first_writer = chain_writers[0].txn;
            for reader in initial_readers.of(key) {
                if moments.txn(*reader) != first_writer {
                    let to = moments.commit(first_writer);
                    edges.push(Edge { from: *reader, to, cause: Cause::InitialRead { key } });
                }
            }
        }
    }
}

/// A transaction that reads `source`, which is a version or the initial value of a key. The order of the
/// fields is the sort order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Reader<I> {
    source: I,
    chain: ChainId,
    position: u32,
    start: MomentId,
}

/// Returns the readers of versions, and the readers of initial values.
fn collect_readers(
    reads: &Groups<TxnIndex, Read>,
    moments: Moments,
    chains: &Chains,
) -> (Vec<Reader<VersionId>>, Vec<Reader<KeyId>>) {
    let mut of_versions = Vec::new();
    let mut of_initial_values = Vec::new();
    for txn in indexes(moments.txn_count) {
        let start = moments.start(txn);
        let chain = chains.chain_of[start];
        let position = chains.position_of[start];
        for read in reads.of(txn) {
            match read.version {
                Some(version) => of_versions.push(Reader { source: version, chain, position, start }),
                None => of_initial_values.push(Reader { source: read.key, chain, position, start }),
            }
        }
    }
    (of_versions, of_initial_values)
}

/// For each source, the start of its last reader in each chain.
fn last_in_each_chain<I: Idx + Ord>(mut readers: Vec<Reader<I>>, source_count: usize) -> Groups<I, MomentId> {
    readers.sort_unstable();
    let mut chunks =
        readers.chunk_by(|one, other| one.source == other.source && one.chain == other.chain).peekable();

    let mut last_readers = Groups::new();
    for source in indexes::<I>(source_count) {
        while let Some([.., last]) = chunks.next_if(|chunk| chunk[0].source == source) {
            last_readers.items.push(last.start);
        }
        last_readers.end_group();
    }
    last_readers
}
