//! Lookups, including the hash of the key, and changes of a table with 100 nodes.

use std::hint::black_box;

use quorate_hashring::{Elastic, Hrw, Maglev, Node, PlaceExt, Ring};

use super::{Group, OPERATIONS};

pub(super) fn measure(group: &mut Group<'_>) {
    lookups::<Ring>(group, "ring");
    lookups::<Maglev>(group, "Maglev");
    lookups::<Hrw>(group, "rendezvous");
    let ring: Ring = table();
    group.bench(
        "ring, add and remove a node",
        2,
        || ring.clone(),
        |changed| {
            changed.add_node("new").expect("the name is new");
            changed.remove_node("node-50").expect("it is a member");
            assert_eq!(changed.token_count(), ring.token_count());
        },
    );
}

fn table<P: Elastic + Default>() -> P {
    let mut table = P::default();
    for node in 0..100 {
        table.add(Node::new(format!("node-{node}"))).expect("the name is new");
    }
    table
}

fn lookups<P: Elastic + Default>(group: &mut Group<'_>, name: &str) {
    let table: P = table();
    let keys = (0..OPERATIONS).map(|key| format!("user:{key}"));
    // The first node of a key's preference list is its owner.
    let owners: Vec<_> = keys.map(|key| (table.preferences(key.as_bytes()).next(), key)).collect();
    group.bench(
        &format!("{name}, lookup"),
        OPERATIONS,
        || (),
        |()| {
            for (owner, key) in &owners {
                assert!(owner.is_some() && table.locate(table.hash(black_box(key.as_bytes()))) == *owner);
            }
        },
    );
}
