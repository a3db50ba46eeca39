//! Compares lookups in rings of tokens.

use core::{hint::black_box, num::NonZeroU32};

use conhash::ConsistentHash;
use quorate_hashring::{Hashing, KeyHash, Place as _, PlaceExt as _, Ring, RingDialect};

use super::{
    LazyContest,
    keys::{
        KEYS, Sip13, entrant, first_three, hashing, identity, keys, names, nodes, owner_lookup,
        replica_lookup,
    },
    lazy,
};
use crate::contest::{Contest, Entrant};

pub(super) fn ring(count: u32, tokens: u32) -> Ring {
    let tokens = NonZeroU32::new(tokens).unwrap_or(Ring::TOKENS);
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

/// A node of conhash.
#[derive(Clone, Debug)]
pub(super) struct Named(pub(super) String);

impl Named {
    /// The last four bytes of the name, which tell up to 10,000 nodes apart. conhash has a copy of a node for
    /// each token.
    pub(super) fn suffix(&self) -> u64 {
        self.0.as_bytes().last_chunk().map_or(0, |bytes| u32::from_le_bytes(*bytes).into())
    }
}

impl conhash::Node for Named {
    fn name(&self) -> String {
        self.0.clone()
    }
}

/// The nodes for hash-rings. They are leaked, because its rings keep references to them.
pub(super) fn numbers(count: u32) -> &'static [u32] {
    Box::leak((0..count).collect())
}

/// The hash [`Sip13`] as bytes, which is what conhash expects.
pub(super) fn sip13_bytes(bytes: &[u8]) -> Vec<u8> {
    Hashing::default().key(bytes).get().to_be_bytes().to_vec()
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

    if count <= 1_025 {
        let mut theirs = ConsistentHash::with_hash(sip13_bytes);
        for name in names(count) {
            theirs.add(&Named(name), tokens as usize);
        }
        entrants.push(owner_lookup("conhash", count, move |key| theirs.get(key.0).map(Named::suffix)));

        let mut by_default = ConsistentHash::new();
        for name in names(count) {
            by_default.add(&Named(name), tokens as usize);
        }
        entrants
            .push(owner_lookup("conhash, MD5", count, move |key| by_default.get(key.0).map(Named::suffix)));
    }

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

/// Compares our ring with a binary search in a sorted list of the same tokens. The owners must be equal.
pub(super) fn large_rings() -> Vec<LazyContest> {
    [(10, 160), (1_000, 160), (100_000, 160), (1_000_000, 1)]
        .map(|(count, tokens)| lazy(move || binary_search_contest(count, tokens)))
        .into()
}

fn binary_search_contest(count: u32, tokens: u32) -> Contest {
    let ours = ring(count, tokens);
    let (sorted_tokens, owners): (Vec<u64>, Vec<u32>) =
        ours.tokens().map(|(token, node)| (token, node.get())).unzip();
    let hashing = hashing();
    let batched = ours.clone();
    let entrants = vec![
        entrant("quorate", move |key| ours.locate(ours.hash(key.0)).map_or(0, |node| node.get().into())),
        entrant("sorted lists", move |key| {
            let hash = hashing.key(key.0).get();
            let position = sorted_tokens.partition_point(|&token| token < hash);
            owners.get(position).or(owners.first()).copied().unwrap_or(0).into()
        }),
        Entrant::new("quorate, many at once", move |times| {
            let mut hashes = [KeyHash::default(); 64];
            let mut nodes = [None; 64];
            let mut sum = 0_u64;
            for _ in 0..times {
                for keys in keys().chunks(64) {
                    for (hash, key) in hashes.iter_mut().zip(keys) {
                        *hash = batched.hash(black_box(key.0));
                    }
                    batched.locate_many(&hashes, &mut nodes);
                    for node in nodes.iter().flatten() {
                        sum = sum.rotate_left(1).wrapping_add(node.get().into());
                    }
                }
            }
            sum
        }),
    ];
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
    let ours = Ring::like(RingDialect::Libketama).with_nodes(nodes(count)).expect("the nodes fit");
    let theirs = ketama_of(count);
    let entrants = vec![
        entrant("quorate", move |key| ours.locate(ours.hash(key.0)).map_or(0, |node| node.get().into())),
        entrant("ketama", move |key| theirs.route(key.0) as u64),
    ];
    Contest { label: format!("{count} nodes"), operations: KEYS, entrants }
}

pub(super) fn replicas() -> Vec<LazyContest> {
    [10, 100, 1_000].map(|count| lazy(move || replica_contest(count))).into()
}

fn replica_contest(count: u32) -> Contest {
    let ours = ring(count, 160);
    let for_owners = ours.clone();
    let other = consistent_hash_ring::RingBuilder::new(Sip13).vnodes(160).nodes_iter(0..count).build();
    let mut entrants = vec![
        replica_lookup("quorate", count, move |key| {
            first_three(ours.preferences(key.0).map(|node| node.get().into()))
        }),
        owner_lookup("quorate, one copy", count, move |key| for_owners.owner(key.0).map(identity)),
        replica_lookup("consistent_hash_ring", count, move |key| {
            first_three(other.replicas(key).map(|node| u64::from(*node)))
        }),
    ];

    // hashring copies its ring for each key, so keep it small. It returns the next three tokens even if they
    // belong to one node, so only the last is checked.
    if count <= 100 {
        let mut theirs = hashring::HashRing::with_hasher(Sip13);
        theirs.batch_add(virtuals(count, 160));
        entrants.push(owner_lookup("hashring, with repeated nodes", count, move |key| {
            theirs.get_with_replicas(&key, 2)?.get(2).copied().map(Virtual::node)
        }));
    }
    Contest { label: format!("{count} nodes of 160 tokens"), operations: KEYS, entrants }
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

    let other = mpchash::HashRing::<u32>::new();
    for node in 0..count {
        other.add(node);
    }
    let entrants = vec![
        owner_lookup("quorate", count, move |key| {
            ours.locate_probed(ours.hash(key.0), 21).map(|node| node.get().into())
        }),
        owner_lookup("hash-rings", count, move |key| Some(u64::from(*theirs.get_node(&key)))),
        owner_lookup("mpchash", count, move |key| other.node(&key).map(|token| u64::from(*token))),
    ];
    Contest { label: format!("{count} nodes"), operations: KEYS, entrants }
}
