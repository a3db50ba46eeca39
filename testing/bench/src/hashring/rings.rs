//! Compares lookups in rings of tokens.

use core::num::NonZeroU32;

use quorate_hashring::{Place as _, Ring, RingDialect};

use super::{
    LazyContest,
    keys::{KEYS, Sip13, entrant, hashing, identity, names, nodes, owner_lookup},
    lazy,
};
use crate::contest::Contest;

pub(super) fn ring(count: u32, tokens: u32) -> Ring {
    let tokens = NonZeroU32::new(tokens).unwrap_or(Ring::VIRTUAL_NODES);
    Ring::new(hashing(), tokens).with_nodes(nodes(count)).expect("the nodes fit")
}

/// A virtual node: the numbers of a node and of one of its tokens. The crate hashring has one token per entry.
#[derive(Clone, Copy, Debug, Hash, PartialEq, Eq)]
pub(super) struct Virtual(pub(super) u32, pub(super) u32);

impl Virtual {
    pub(super) fn node(self) -> u64 {
        self.0.into()
    }
}

pub(super) fn virtuals(count: u32, tokens: u32) -> Vec<Virtual> {
    (0..count).flat_map(|node| (0..tokens).map(move |token| Virtual(node, token))).collect()
}

/// The nodes for hash-rings. They are leaked, because its rings keep references to them.
pub(super) fn numbers(count: u32) -> &'static [u32] {
    Box::leak((0..count).collect())
}

pub(super) fn lookups() -> Vec<LazyContest> {
    let cases = [(10, 160), (1_000, 160), (1_023, 160), (1_024, 160), (1_025, 160), (100_000, 10)];
    cases.map(|(count, tokens)| lazy(move || lookup_contest(count, tokens))).into()
}

fn lookup_contest(count: u32, tokens: u32) -> Contest {
    let ours = ring(count, tokens);
    let mut entrants = vec![owner_lookup("quorate", count, move |key| ours.owner(key.0).map(identity))];

    let mut theirs = hashring::HashRing::with_hasher(Sip13);
    theirs.batch_add(virtuals(count, tokens));
    entrants.push(owner_lookup("hashring", count, move |key| theirs.get(&key).copied().map(Virtual::node)));

    let mut by_default = hashring::HashRing::new();
    by_default.batch_add(virtuals(count, tokens));
    entrants.push(owner_lookup("hashring, its own hash", count, move |key| {
        by_default.get(&key).copied().map(Virtual::node)
    }));

    let mut theirs = hash_rings::consistent::Ring::with_hasher(Sip13);
    for node in numbers(count) {
        theirs.insert_node(node, tokens as usize);
    }
    entrants.push(owner_lookup("hash-rings", count, move |key| Some(u64::from(*theirs.get_node(&key)))));

    let mut by_default = hash_rings::consistent::Ring::new();
    for node in numbers(count) {
        by_default.insert_node(node, tokens as usize);
    }
    entrants.push(owner_lookup("hash-rings, its own hash", count, move |key| {
        Some(u64::from(*by_default.get_node(&key)))
    }));

    // Building this ring takes time proportional to the square of its tokens.
    if count <= 1_000 {
        let theirs = consistent_hash_ring::RingBuilder::new(Sip13).vnodes(tokens as usize);
        let theirs = theirs.nodes_iter(0..count).build();
        entrants.push(owner_lookup("consistent_hash_ring", count, move |key| {
            theirs.try_get(key).copied().map(u64::from)
        }));
    }
    if count <= 10 {
        let by_default = consistent_hash_ring::RingBuilder::default().vnodes(tokens as usize);
        let by_default = by_default.nodes_iter(0..count).build();
        entrants.push(owner_lookup("consistent_hash_ring, FNV", count, move |key| {
            by_default.try_get(key).copied().map(u64::from)
        }));
    }
    Contest { label: format!("{count} nodes of {tokens} tokens"), operations: KEYS, entrants }
}

pub(super) fn ketama() -> Vec<LazyContest> {
    [10, 1_000].map(|count| lazy(move || ketama_contest(count))).into()
}

pub(super) fn ketama_of(count: u32) -> ketama::Ring {
    names(count).fold(ketama::RingBuilder::new(), |ring, name| ring.node(&name, 1)).build()
}

/// Both rings have the same tokens and hash function, so the owners must be equal.
fn ketama_contest(count: u32) -> Contest {
    let ours = Ring::with_dialect(RingDialect::Libketama).with_nodes(nodes(count)).expect("the nodes fit");
    let theirs = ketama_of(count);
    let entrants = vec![
        entrant("quorate", move |key| ours.locate(ours.hash(key.0)).map_or(0, |node| node.get().into())),
        entrant("ketama", move |key| theirs.route(key.0) as u64),
    ];
    Contest { label: format!("{count} nodes"), operations: KEYS, entrants }
}

/// Compares multi-probe consistent hashing, with one token per node.
pub(super) fn probes() -> Vec<LazyContest> {
    [10, 1_000, 100_000].map(|count| lazy(move || multi_probe_contest(count))).into()
}

fn multi_probe_contest(count: u32) -> Contest {
    let ours = ring(count, 1);

    let mut theirs = hash_rings::mpc::Ring::with_hasher(Sip13, 21);
    for node in numbers(count) {
        theirs.insert_node(node);
    }

    let entrants = vec![
        owner_lookup("quorate", count, move |key| {
            ours.locate_multi_probe(ours.hash(key.0), 21).map(|node| node.get().into())
        }),
        owner_lookup("hash-rings", count, move |key| Some(u64::from(*theirs.get_node(&key)))),
    ];
    Contest { label: format!("{count} nodes"), operations: KEYS, entrants }
}
