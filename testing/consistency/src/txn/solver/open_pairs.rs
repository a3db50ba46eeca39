//! Finds the pairs of writers that propagation has left without an order, and divides them into independent
//! subproblems.
//!
//! Consider the graph of all known edges, and of all edges that either order of an open pair would add. Every
//! cycle that the search can find lies within one of its strongly connected components. So the pairs of each
//! component can be searched on their own.

use alloc::{vec, vec::Vec};
use core::cmp::{Ordering, Reverse};

use super::{
    moments::{MomentId, TxnIndex},
    polygraph::Polygraph,
    reachability::Reachability,
    writers::Writer,
};
use crate::index::{IndexVec, indexes};

/// Two transactions that write the same key. The search first tries `first` before `second`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Pair {
    pub(super) first: TxnIndex,
    pub(super) second: TxnIndex,
}

impl Pair {
    pub(super) const fn reversed(self) -> Self {
        Self { first: self.second, second: self.first }
    }
}

/// There are more open pairs than the limit allows.
#[derive(Clone, Copy, Debug)]
pub(super) struct TooManyPairs;

/// Returns the open pairs of each subproblem, with the smallest subproblem last. The pairs are oriented and
/// sorted by `guessed_order`.
pub(super) fn subproblems(
    polygraph: &Polygraph,
    closure: &Reachability,
    guessed_order: &[MomentId],
    pairs_max: usize,
) -> Result<Vec<Vec<Pair>>, TooManyPairs> {
    let moments = polygraph.moments;
    let mut ranks = IndexVec::filled(0, moments.count());
    for (rank, moment) in (0_u32..).zip(guessed_order) {
        ranks[*moment] = rank;
    }
    let rank = |txn: TxnIndex| ranks[moments.commit(txn)];

    let mut pairs = open_pairs(polygraph, closure, pairs_max)?;
    for pair in &mut pairs {
        if rank(pair.first) >= rank(pair.second) {
            *pair = pair.reversed();
        }
    }
    pairs.sort_unstable_by_key(|pair| (rank(pair.second), rank(pair.first)));
    pairs.dedup();

    let component_of = polygraph.graph.components_with(&possible_edges(polygraph, closure, &pairs));
    let mut subproblem_of_component = vec![None; moments.count()];
    let mut subproblems: Vec<Vec<Pair>> = Vec::new();
    for pair in pairs {
        let component = component_of[moments.commit(pair.first)] as usize;
        let subproblem = *subproblem_of_component[component].get_or_insert(subproblems.len());
        if subproblem == subproblems.len() {
            subproblems.push(Vec::new());
        }
        subproblems[subproblem].push(pair);
    }

    subproblems.sort_by_key(|pairs| Reverse(pairs.len()));
    Ok(subproblems)
}

/// The pairs of writers whose order is unknown and matters. A pair occurs once for each key that both write.
///
/// The order of two versions does not matter if no transaction reads either, unless the level forbids
/// concurrent writers of a key.
fn open_pairs(
    polygraph: &Polygraph,
    closure: &Reachability,
    pairs_max: usize,
) -> Result<Vec<Pair>, TooManyPairs> {
    let is_exclusive = polygraph.isolation.is_exclusive();
    let needs_order = |writer: &Writer| is_exclusive || polygraph.versions[writer.version].reader_count > 0;

    let mut pairs = Vec::new();
    for key in indexes(polygraph.key_count) {
        let chains: Vec<&[Writer]> = polygraph.writers.by_chain(key).collect();
        for (index, chain) in chains.iter().enumerate() {
            for writer in *chain {
                for other_chain in &chains[index + 1..] {
                    for other in concurrent_writers(polygraph, closure, writer.txn, other_chain) {
                        if needs_order(writer) || needs_order(other) {
                            pairs.push(Pair { first: writer.txn, second: other.txn });
                        }
                    }
                    if pairs.len() > pairs_max {
                        return Err(TooManyPairs);
                    }
                }
            }
        }
    }
    Ok(pairs)
}

/// Those of one chain's `writers` that are not known to precede or to follow `txn`.
fn concurrent_writers<'a>(
    polygraph: &Polygraph,
    closure: &Reachability,
    txn: TxnIndex,
    writers: &'a [Writer],
) -> impl Iterator<Item = &'a Writer> {
    let prefix_len = closure.prefix_len(polygraph.write_barrier(txn), writers[0].chain);
    let earlier_count = writers.partition_point(|writer| writer.position < prefix_len);
    writers[earlier_count..]
        .iter()
        .take_while(move |writer| !closure.has_write_order(polygraph, txn, writer.txn))
}

/// The derived edges, and the edges that either order of each pair would add.
fn possible_edges(
    polygraph: &Polygraph,
    closure: &Reachability,
    pairs: &[Pair],
) -> Vec<(MomentId, MomentId)> {
    let mut edges: Vec<_> = closure.added_edges().map(|edge| (edge.from, edge.to)).collect();
    for pair in pairs {
        add_implied_edges(polygraph, *pair, &mut edges);
        add_implied_edges(polygraph, pair.reversed(), &mut edges);
    }
    edges
}

/// Adds the edge that orders a pair, and the anti-dependencies on each key that both write.
fn add_implied_edges(polygraph: &Polygraph, pair: Pair, edges: &mut Vec<(MomentId, MomentId)>) {
    let moments = polygraph.moments;
    edges.push((moments.commit(pair.first), polygraph.write_barrier(pair.second)));

    // Both transactions have their writes sorted by key, so one pass finds the common keys.
    let mut second_keys = polygraph.writes.of(pair.second);
    for version in polygraph.versions_of(pair.first) {
        while let Some((second_key, rest)) = second_keys.split_first() {
            match second_key.cmp(&polygraph.versions[version].key) {
                Ordering::Less => {}
                Ordering::Greater => break,
                Ordering::Equal => {
                    for &reader in polygraph.last_readers.of(version) {
                        if moments.txn(reader) != pair.second {
                            edges.push((reader, moments.commit(pair.second)));
                        }
                    }
                }
            }
            second_keys = rest;
        }
    }
}
