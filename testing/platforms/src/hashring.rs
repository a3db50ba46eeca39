//! Consistent hashing: the placement of keys, also after a node is removed and the placement is stored and loaded.

use alloc::{format, vec::Vec};
use core::num::NonZeroU32;

use quorate_hashring::{
    Anchor, Elastic, Hashing, Hrw, Jump, JumpBack, KeyHash, Maglev, MaglevSize, ModN, Node, Nodes, Place,
    PlaceExt, Plan, Ring, RingDialect, Rule, SlotSpec, Slots, Spread, Weight, jump, jump_back,
};
use serde::{Serialize, de::DeserializeOwned};

use crate::digest::Digest;

pub(crate) fn tables(digest: &mut Digest) {
    let hashing = Hashing::default();
    let keyed = Hashing::Sip24 { key: [1, 2] };
    let old = change(digest, Ring::new(keyed, NonZeroU32::new(20).unwrap()), weighted_node);
    let mut new = old.clone();
    new.add(weighted_node(9)).unwrap();
    digest.debug(&new.locate_multi_probe(KeyHash::mixed(1), 21));
    let spread = |ring| Spread::new(ring, Rule::copies(2).even(0)).unwrap();
    digest.debug(&Plan::between_spreads(&spread(&old), &spread(&new)).unwrap().fingerprint());

    change(digest, Maglev::new(hashing, MaglevSize::new(1_009).unwrap()), weighted_node);
    change(digest, Hrw::default(), weighted_node);
    change(digest, Anchor::default(), node);
    change(digest, ModN::new(hashing), node);
    look_up(digest, &Jump::new(hashing).with_nodes(nodes(node)).unwrap());
    look_up(digest, &JumpBack::new(hashing).with_nodes(nodes(node)).unwrap());
    for key in 0..20 {
        digest.debug(&jump(KeyHash::mixed(key), u32::MAX));
        digest.debug(&jump_back(KeyHash::mixed(key), u32::MAX));
    }
}

pub(crate) fn compat(digest: &mut Digest) {
    use RingDialect::{
        Envoy, EnvoyMurmur2, Libketama, Libmemcached, LibmemcachedWeighted, Spymemcached, Twemproxy,
    };

    for dialect in [Libmemcached, Spymemcached] {
        look_up(digest, &Ring::with_dialect(dialect).with_nodes(nodes(node)).unwrap());
    }
    let size_min = 1_024;
    for dialect in [Libketama, LibmemcachedWeighted, Twemproxy, Envoy { size_min }, EnvoyMurmur2 { size_min }]
    {
        look_up(digest, &Ring::with_dialect(dialect).with_nodes(nodes(weighted_node)).unwrap());
    }
    change(digest, Maglev::envoy(MaglevSize::new(1_009).unwrap()), weighted_node);
    change(digest, ModN::new(Hashing::RedisSlot), node);
}

pub(crate) fn slots(digest: &mut Digest) {
    let spec = SlotSpec { count: 256, copies: 2, ..SlotSpec::default() };
    let mut old = Slots::new(spec).unwrap().with_nodes(nodes(weighted_node));
    old.add(weighted_node(9)).unwrap();

    let new = digest.round_trip(&old.retargeted_evenly(old.nodes()).unwrap());
    look_up(digest, &new);
    let plan = digest.round_trip(&Plan::between(&old, &new, 2).unwrap());
    assert!(plan.move_count() > 0, "the new node gets no slots");
}

pub(crate) fn node(number: u32) -> Node {
    Node::new(format!("10.0.0.{number}:11211")).within([format!("zone {}", number % 3)])
}

fn weighted_node(number: u32) -> Node {
    node(number).weighing(Weight::new(1 + number % 3).unwrap())
}

pub(crate) fn nodes(node: fn(u32) -> Node) -> Nodes {
    Nodes::of((0..8).map(node)).unwrap()
}

fn change<P: Elastic + Serialize + DeserializeOwned>(
    digest: &mut Digest,
    mut table: P,
    node: fn(u32) -> Node,
) -> P {
    for number in 0..8 {
        table.add(node(number)).unwrap();
    }
    look_up(digest, &table);

    table.remove(node(7).name()).unwrap();
    let loaded = digest.round_trip(&table);
    look_up(digest, &loaded);
    loaded
}

/// The keys have 60 lengths, so that the hash functions take all their paths.
pub(crate) fn look_up(digest: &mut Digest, table: &dyn Place) {
    for length in 0..60 {
        let key = format!("{}{length}", "x".repeat(length));
        let hash = table.hash(key.as_bytes());
        let preferences: Vec<_> = table.preferences(key.as_bytes()).take(3).collect();
        assert_eq!(Some(preferences[0]), table.locate(hash));
        digest.debug(&hash);
        digest.debug(&preferences);
    }
}
