//! Algorithms that compare all nodes, for each key or in advance.

use core::hash::{BuildHasher as _, Hash, Hasher as _};

use maglev::ConsistentHasher as _;
use quorate_hashring::{Hrw, Maglev, MaglevSize, Place as _};
use rendezvous_hash::{IdNode, NodeHasher, RendezvousNodes};

use super::{
    Made,
    keys::{KEYS, Sip13, finder, hashing, identity, nodes},
    made,
    rings::numbers,
};
use crate::contest::Contest;

impl NodeHasher<u32> for Sip13 {
    fn hash<T: Hash>(&self, node: &u32, item: &T) -> u64 {
        let mut hasher = self.build_hasher();
        item.hash(&mut hasher);
        node.hash(&mut hasher);
        hasher.finish()
    }
}

pub(super) fn rendezvous() -> Vec<Made> {
    [10, 100, 1_000].map(|count| made(move || scored(count))).into()
}

pub(super) fn maglev() -> Vec<Made> {
    [10, 100].map(|count| made(move || filled(count))).into()
}

fn scored(count: u32) -> Contest {
    let ours = Hrw::new(hashing()).with_nodes(nodes(count)).expect("few");
    let theirs = hrw_hash::HrwNodes::with_build_hasher(Sip13, 0..count);
    let mut other = RendezvousNodes::new(Sip13);
    (0..count).for_each(|node| _ = other.insert(IdNode::new(node)));
    let mut third = hash_rings::rendezvous::Ring::with_hasher(Sip13);
    for node in numbers(count) {
        third.insert_node(node, 1);
    }
    let entrants = vec![
        finder("quorate", count, move |key| ours.owner(key.0).map(identity)),
        finder("hrw-hash", count, move |key| theirs.sorted(&key).next().copied().map(u64::from)),
        finder("rendezvous_hash", count, move |key| {
            other.calc_candidates(&key).next().map(|node| u64::from(**node))
        }),
        finder("hash-rings", count, move |key| Some(u64::from(*third.get_node(&key)))),
    ];
    Contest { what: format!("{count} nodes"), things: KEYS, entrants }
}

/// Uses the usual number of slots. While the other crate fills its table, it needs 512 bytes per slot for 64 nodes.
fn filled(count: u32) -> Contest {
    let size = MaglevSize::new(65_537).expect("a prime");
    let ours = Maglev::new(hashing(), size).with_nodes(nodes(count)).expect("few");
    let theirs = maglev::Maglev::with_capacity_and_hasher(0..count, 65_537, Sip13);
    let entrants = vec![
        finder("quorate", count, move |key| ours.owner(key.0).map(identity)),
        finder("maglev", count, move |key| theirs.get(&key).copied().map(u64::from)),
    ];
    Contest { what: format!("{count} nodes, 65537 slots"), things: KEYS, entrants }
}
