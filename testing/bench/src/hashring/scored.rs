//! Compares rendezvous hashing, which ranks all nodes for each key, and Maglev, which fills a table in advance.

use maglev::ConsistentHasher as _;
use quorate_hashring::{Hrw, Maglev, MaglevSize, Place as _};

use super::{
    LazyContest,
    keys::{KEYS, Sip13, hashing, identity, nodes, owner_lookup},
    lazy,
    rings::numbers,
};
use crate::contest::Contest;

pub(super) fn rendezvous() -> Vec<LazyContest> {
    [10, 100, 1_000].map(|count| lazy(move || rendezvous_contest(count))).into()
}

pub(super) fn maglev() -> Vec<LazyContest> {
    [10, 100].map(|count| lazy(move || maglev_contest(count))).into()
}

fn rendezvous_contest(count: u32) -> Contest {
    let ours = Hrw::new(hashing()).with_nodes(nodes(count)).expect("the nodes fit");

    let mut hash_rings = hash_rings::rendezvous::Ring::with_hasher(Sip13);
    for node in numbers(count) {
        hash_rings.insert_node(node, 1);
    }

    let entrants = vec![
        owner_lookup("quorate", count, move |key| ours.owner(key.0).map(identity)),
        owner_lookup("hash-rings", count, move |key| Some(u64::from(*hash_rings.get_node(&key)))),
    ];
    Contest { label: format!("{count} nodes"), operations: KEYS, entrants }
}

/// Uses the usual number of slots. While the other crate fills its table, it needs 512 bytes per slot for 64 nodes.
fn maglev_contest(count: u32) -> Contest {
    let size = MaglevSize::new(65_537).expect("it is a prime");
    let ours = Maglev::new(hashing(), size).with_nodes(nodes(count)).expect("the nodes fit");
    let theirs = maglev::Maglev::with_capacity_and_hasher(0..count, 65_537, Sip13);

    let entrants = vec![
        owner_lookup("quorate", count, move |key| ours.owner(key.0).map(identity)),
        owner_lookup("maglev", count, move |key| theirs.get(&key).copied().map(u64::from)),
    ];
    Contest { label: format!("{count} nodes, 65537 slots"), operations: KEYS, entrants }
}
