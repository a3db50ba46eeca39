//! Rings from iterators, and nodes from the types that programs have.
#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

use std::{net::SocketAddr, num::NonZeroU32, sync::Arc};

use quorate_hashring::{Hashing, Node, Place as _, Ring, RingDialect, Weight};

#[test]
fn collecting_is_adding_one_by_one() {
    let names = ["c", "a", "c", "b", "a"];
    let mut added = Ring::new(Hashing::default(), Ring::VIRTUAL_NODES);
    let duplicates = names.iter().filter(|name| added.add_node(**name).is_err()).count();
    assert_eq!(duplicates, 2);
    let collected: Ring = names.iter().collect();
    assert_eq!(collected, added);
}

#[test]
fn extending_keeps_the_nodes_that_a_ring_has() {
    let mut given = Ring::default();
    given.add_at(Node::new("given"), vec![1, 2]).unwrap();
    for mut ring in [given, Ring::with_dialect(RingDialect::Twemproxy)] {
        ring.add_node(Node::new("heavy").weighing(Weight::new(3).unwrap()).within(["north"])).unwrap();
        let mut added = ring.clone();
        added.add_node("new").unwrap();
        ring.extend(["heavy", "new"]);
        assert_eq!(ring, added);
    }
}

#[test]
#[should_panic(expected = "TooManyTokens")]
fn extending_a_ring_beyond_its_limit_panics() {
    Ring::new(Hashing::default(), NonZeroU32::MAX).extend(["a"]);
}

#[test]
#[allow(clippy::needless_borrows_for_generic_args, reason = "references are what is tested")]
fn strings_and_addresses_are_nodes() {
    let address: SocketAddr = "[::1]:80".parse().unwrap();
    let string = address.to_string();
    let shared = Arc::<str>::from("[::1]:80");
    let nodes: [Node; 5] =
        [(&string).into(), (&shared).into(), (&address).into(), shared.into(), address.into()];
    assert!(nodes.iter().all(|node| *node == Node::new("[::1]:80")));

    let mut ring = Ring::default();
    ring.add_node(&string).unwrap();
    assert_eq!(ring.node_for("key"), Some("[::1]:80"));
    for name in &["a", "b"] {
        ring.add_node(name).unwrap(); // a `&&str`
    }
    assert!(ring.nodes().find("b").is_some());
}
