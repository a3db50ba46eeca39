//! Decides in linear time the histories whose reads show the order of all versions.
//!
//! A transaction that reads a key and then writes it creates the next version. No other version may come
//! between, because all levels except prefix consistency forbid lost updates. If all writers of a key read it
//! first, its versions form a single sequence from the initial value on (MTC, *Boosting End-to-End Database
//! Isolation Checking via Mini-Transactions*, ICDE 2025). This is also true if one writer is blind, which
//! means that it has not read the key, and no other writer has read the initial value: then the blind writer
//! comes first.
//!
//! A known order gives the anti-dependencies: every read of a version must precede the commit of the next
//! version. The history satisfies the level if and only if the graph with these edges has no cycle. That is
//! sufficient because, in a topological order, each writer of a key follows both the writer of the version
//! that it has read and all other readers of that version. So every read returns the latest version.

use alloc::{vec, vec::Vec};

use super::{
    edges::{Cause, Edge},
    explain::{proof_step, proof_steps},
    moments::{MomentId, TxnIndex},
    polygraph::{Polygraph, Read, Version, VersionId},
    proof::{Lemma, Proof},
};
use crate::{
    index::IndexVec,
    txn::{intern::KeyId, isolation::Isolation},
};

/// How many edges to visit in search of a short cycle.
const EDGES_MAX: u64 = 1 << 26;

/// For each version, the transaction that writes the next version of its key.
type Overwriters = IndexVec<VersionId, Option<TxnIndex>>;

enum VersionOrder {
    Known(Overwriters),
    /// Two transactions read the same version of a key, and both write that key.
    LostUpdate {
        read: Read,
        one: TxnIndex,
        other: TxnIndex,
    },
    Unknown,
}

/// Returns a valid order of all moments, or a proof that there is none. Returns `None` if the order of the
/// versions is unknown.
pub(super) fn decide(polygraph: &Polygraph) -> Option<Result<Vec<MomentId>, Proof<KeyId>>> {
    if polygraph.isolation == Isolation::Prefix {
        return None;
    }

    match version_order(polygraph) {
        VersionOrder::Known(overwriters) => Some(sort_with_anti_dependencies(polygraph, &overwriters)),
        VersionOrder::LostUpdate { read, one, other } => {
            Some(Err(prove_lost_update(polygraph, read, one, other)))
        }
        VersionOrder::Unknown => None,
    }
}

/// Derives the order of each key's versions from what its writers have read.
fn version_order(polygraph: &Polygraph) -> VersionOrder {
    let mut overwriters = Overwriters::filled(None, polygraph.versions.len());
    let mut initial_overwriters = IndexVec::filled(None, polygraph.key_count);
    let mut has_blind_writer = IndexVec::filled(false, polygraph.key_count);

    for (txn, details) in polygraph.txns.enumerate() {
        for &key in polygraph.writes.of(txn) {
            let read = if details.has_known_reads { polygraph.read_of(txn, key) } else { None };
            let Some(read) = read else {
                if has_blind_writer[key] {
                    return VersionOrder::Unknown;
                }
                has_blind_writer[key] = true;
                continue;
            };

            let overwriter = match read.version {
                Some(version) => &mut overwriters[version],
                None => &mut initial_overwriters[key],
            };
            if let Some(earlier) = *overwriter {
                return VersionOrder::LostUpdate { read, one: earlier, other: txn };
            }
            *overwriter = Some(txn);
        }
    }

    // If one sequence starts at a blind write and another at the initial value, their order is unknown.
    let has_two_sequences = |key: KeyId| has_blind_writer[key] && initial_overwriters[key].is_some();
    if has_blind_writer.indexes().any(has_two_sequences) {
        return VersionOrder::Unknown;
    }
    VersionOrder::Known(overwriters)
}

/// Adds the anti-dependencies to the graph, and sorts it topologically. A cycle becomes the proof.
fn sort_with_anti_dependencies(
    polygraph: &Polygraph,
    overwriters: &Overwriters,
) -> Result<Vec<MomentId>, Proof<KeyId>> {
    let moments = polygraph.moments;
    let mut edges = polygraph.graph.to_edge_list();
    for (version, overwriter) in overwriters.enumerate() {
        let Some(overwriter) = *overwriter else { continue };
        let Version { key, writer, .. } = polygraph.versions[version];
        let cause = Cause::AntiDependency { key, writer };
        for &reader in polygraph.last_readers.of(version) {
            if moments.txn(reader) != overwriter {
                edges.push(Edge { from: reader, to: moments.commit(overwriter), cause });
            }
        }
    }

    edges.into_graph(moments.count()).sort(EDGES_MAX).map_err(|cycle| {
        let lemmas = cycle.iter().filter_map(|edge| anti_dependency_lemma(polygraph, *edge)).collect();
        Proof { lemmas, cycle: proof_steps(polygraph, cycle) }
    })
}

/// If the edge is an anti-dependency, proves its premise: the overwriter commits after the writer, because
/// it reads the key from that writer.
fn anti_dependency_lemma(polygraph: &Polygraph, edge: Edge) -> Option<Lemma<KeyId>> {
    let Cause::AntiDependency { key, writer } = edge.cause else { return None };
    let moments = polygraph.moments;
    let start = moments.start(moments.txn(edge.to));

    let mut path = vec![Edge { from: moments.commit(writer), to: start, cause: Cause::ReadsFrom { key } }];
    if moments.is_split {
        path.push(Edge { from: start, to: edge.to, cause: Cause::StartBeforeCommit });
    }
    Some(Lemma { step: proof_step(polygraph, edge), since: proof_steps(polygraph, path) })
}

/// Proves that each of two transactions would have to precede the other, because it reads the version that
/// the other overwrites.
fn prove_lost_update(polygraph: &Polygraph, read: Read, one: TxnIndex, other: TxnIndex) -> Proof<KeyId> {
    let moments = polygraph.moments;
    let key = read.key;
    let cause = match read.version {
        Some(version) => Cause::AntiDependency { key, writer: polygraph.versions[version].writer },
        None => Cause::InitialRead { key },
    };

    let mut lemmas = Vec::new();
    let mut cycle = Vec::new();
    for (reader, overwriter) in [(one, other), (other, one)] {
        let commit = moments.commit(overwriter);
        let read_first = Edge { from: moments.start(reader), to: commit, cause };
        lemmas.extend(anti_dependency_lemma(polygraph, read_first));

        if polygraph.isolation.is_exclusive() {
            // Under snapshot isolation, two writers of a key cannot overlap. The reader starts before the
            // overwriter commits, so it must also commit before the overwriter starts.
            let conflict = polygraph.write_order_edge(reader, overwriter, Cause::WriteConflict { key });
            let since = vec![proof_step(polygraph, read_first)];
            lemmas.push(Lemma { step: proof_step(polygraph, conflict), since });
            cycle.push(conflict);
            cycle.push(Edge { from: conflict.to, to: commit, cause: Cause::StartBeforeCommit });
        } else {
            cycle.push(read_first);
        }
    }
    Proof { lemmas, cycle: proof_steps(polygraph, cycle) }
}
