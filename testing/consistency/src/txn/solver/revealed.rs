//! Checks histories whose order of versions is known, without a search.

use alloc::{vec, vec::Vec};

use super::{
    explain::{merged, premise, step},
    polygraph::{Cause, Polygraph},
    proof::{Lemma, Proof, ProofStep},
};
use crate::txn::{
    graph::{Components, Edge, Graph},
    intern::{NONE, number},
    search::Search,
    weak::{Any, some_cycle},
};

/// How many edges to visit for a short cycle.
const EDGES_MAX: u64 = 1 << 26;

/// Returns an order of all moments, or a proof that there is none. Returns `None` if the order of versions is
/// unknown. This takes linear time.
///
/// A transaction that reads a key and then writes it creates the next version. No other version may come
/// between, because all levels except prefix consistency forbid lost updates. If all writers of a key read it
/// first, its versions form a single line from the initial value on (MTC, *Boosting End-to-End Database
/// Isolation Checking via Mini-Transactions*, ICDE 2025). This is also true if one writer has not read the
/// key, and no transaction has read the initial value and written: then that writer comes first.
///
/// In addition, each version must be read before the next one is written. The level's order exists if and
/// only if these edges have no cycle. In an order without a cycle, nothing can come between a version and the
/// next one, because each writer of a key comes after the one from which it has read, and after all other
/// readers of that one.
pub(super) fn revealed(polygraph: &Polygraph) -> Option<Result<Vec<u32>, Proof<u32>>> {
    if polygraph.isolation == crate::txn::Isolation::Prefix {
        return None;
    }
    let next = match successors(polygraph)? {
        Successors::Line(next) => next,
        Successors::Fork { key, version, one, other } => {
            return Some(Err(fork(polygraph, key, version, one, other)));
        }
    };
    let moments = &polygraph.moments;
    let mut causes = polygraph.causes.clone();
    let mut edges = polygraph.graph.edges.clone();
    for (version, next) in (0_u32..).zip(&next).filter(|(_, next)| **next != NONE) {
        let writer = polygraph.author[version as usize];
        let key = polygraph.writes.all[version as usize];
        for reader in polygraph.readers.of(version).iter().filter(|reader| moments.txn(**reader) != *next) {
            let cause = number(causes.len());
            causes.push(Cause::Unseen { key, writer });
            edges.push(Edge { from: *reader, to: moments.commit(*next), cause, kind: 1 });
        }
    }
    let graph = Graph::new(moments.len(), &edges);
    let components = Components::new(&graph, u8::MAX);
    let Some(nodes) = components.cyclic().next() else {
        return Some(Ok(components.nodes.iter().rev().copied().collect()));
    };
    let walk = Search::new(&graph, EDGES_MAX).shortest(nodes, &components, &Any, |_| true);
    let walk = walk.unwrap_or_else(|| some_cycle(&graph, &components, nodes));
    let (mut lemmas, mut cycle) = (Vec::new(), Vec::new());
    for place in walk {
        let Edge { from, to, cause, .. } = graph.edges[place];
        let cause = causes[cause as usize];
        let conclusion = step(polygraph, (from, to, cause));
        if let (Cause::Unseen { key, .. }, Some((before, after))) =
            (cause, premise(polygraph, from, to, cause))
        {
            lemmas.push(Lemma { step: conclusion.clone(), since: overwrites(polygraph, key, before, after) });
        }
        cycle.push(conclusion);
    }
    Some(Err(Proof { lemmas, cycle: merged(cycle) }))
}

/// The successor of each version.
enum Successors {
    /// For each version, the transaction that writes the next one.
    Line(Vec<u32>),
    /// Two transactions have read the same version and then written the key.
    Fork { key: u32, version: u32, one: u32, other: u32 },
}

fn successors(polygraph: &Polygraph) -> Option<Successors> {
    let (versions, keys) = (polygraph.author.len(), polygraph.keys);
    let (mut next, mut first, mut blind) = (vec![NONE; versions], vec![NONE; keys], vec![NONE; keys]);
    for (txn, is_committed) in (0_u32..).zip(&polygraph.is_committed) {
        for key in polygraph.writes.of(txn) {
            let read = polygraph.read(txn, *key).filter(|_| *is_committed);
            let place = match read {
                None => &mut blind[*key as usize],
                Some(read) => next.get_mut(read.version as usize).unwrap_or(&mut first[*key as usize]),
            };
            let before = core::mem::replace(place, txn);
            match (before, read) {
                (NONE, _) => {}
                (_, None) => return None,
                (one, Some(read)) => {
                    return Some(Successors::Fork { key: *key, version: read.version, one, other: txn });
                }
            }
        }
    }
    let is_known = |(blind, first): (&u32, &u32)| *blind == NONE || *first == NONE;
    blind.iter().zip(&first).all(is_known).then_some(Successors::Line(next))
}

/// Proves that a transaction comes after the one from which it reads the key.
fn overwrites(polygraph: &Polygraph, key: u32, from: u32, to: u32) -> Vec<ProofStep<u32>> {
    let moments = &polygraph.moments;
    let start = moments.start(moments.txn(to));
    let mut steps = vec![step(polygraph, (from, start, Cause::Read { key }))];
    if start != to {
        steps.push(step(polygraph, (start, to, Cause::Within)));
    }
    steps
}

/// Proves a lost update: each of the two would have to come before the other.
fn fork(polygraph: &Polygraph, key: u32, version: u32, one: u32, other: u32) -> Proof<u32> {
    let moments = &polygraph.moments;
    let writer = polygraph.author.get(version as usize).copied();
    let (mut lemmas, mut cycle) = (Vec::new(), Vec::new());
    for (one, other) in [(one, other), (other, one)] {
        let (start, commit) = (moments.start(one), moments.commit(other));
        let cause = writer.map_or(Cause::Initial { key }, |writer| Cause::Unseen { key, writer });
        let unseen = step(polygraph, (start, commit, cause));
        if let Some(writer) = writer {
            let since = overwrites(polygraph, key, moments.commit(writer), commit);
            lemmas.push(Lemma { step: unseen.clone(), since });
        }
        if !polygraph.isolation.is_exclusive() {
            cycle.push(unseen);
            continue;
        }
        let (from, to) = polygraph.in_order(one, other);
        let conflict = step(polygraph, (from, to, Cause::Conflict { key }));
        lemmas.push(Lemma { step: conflict.clone(), since: vec![unseen] });
        cycle.push(conflict);
        cycle.push(step(polygraph, (to, commit, Cause::Within)));
    }
    Proof { lemmas, cycle }
}
