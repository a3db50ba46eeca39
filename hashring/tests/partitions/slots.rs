//! Checks of slot tables.

use quorate_hashring::{
    Node, NodeIx, Place as _, PlaceExt as _, SlotSpec, Slots, UnknownNode, Weight,
    slots::{
        AssignReason, DrainReason, Epoch, HasSlots, PinError, RemoveError, RetargetError, SlotsError,
        StaleEpoch, hash_tag,
    },
};

use super::tables::{drain, nodes, rebalanced, table};

fn spec(count: u32, copies: u32) -> SlotSpec {
    SlotSpec { count, copies, ..SlotSpec::default() }
}

fn abc(copies: u32) -> Slots {
    table(spec(12, copies), nodes(&[1, 1, 1], &[]))
}

/// Each change creates a new epoch. A change with another epoch is rejected.
#[test]
pub(crate) fn a_stale_table_epoch_is_rejected() {
    let mut slots = abc(1);
    let seen = slots.epoch();
    let a = slots.nodes().find("a").unwrap();
    let slot = (0..12).find(|&slot| slots.replicas(slot) != [a]).unwrap();
    let new = slots.assign(seen, slot, &[a]).unwrap();
    assert!(new > seen, "{seen} is followed by {new}");
    assert_eq!(new, slots.epoch(), "{seen} is followed by {new}");

    let before = slots.clone();
    let stale = StaleEpoch { given: seen, current: new };
    assert_eq!(slots.check(seen), Err(stale), "{seen} is taken for {new}");
    let refused = slots.assign(seen, slot + 1, &[a]).map_err(|error| error.reason);
    assert_eq!(refused, Err(AssignReason::Stale(stale)));
    assert_eq!(slots.pin(seen, slot), Err(PinError::Stale(stale)), "an old epoch may pin");
    assert!(slots.unpin(new.next(), slot).is_err(), "an epoch to come may unpin");
    assert_eq!(slots, before, "a rejected change has changed something");

    let mut epochs = vec![slots.epoch()];
    slots.add(Node::new("d")).unwrap();
    epochs.push(slots.epoch());
    slots.set_weight("d", Weight::new(2).unwrap()).unwrap();
    epochs.push(slots.epoch());
    slots = rebalanced(&slots);
    epochs.push(slots.epoch());
    slots = drain(&slots, &["d"]).unwrap();
    epochs.push(slots.epoch());
    slots.remove("d").unwrap();
    epochs.push(slots.epoch());
    slots.pin(slots.epoch(), 3).unwrap();
    epochs.push(slots.epoch());
    slots.pin(slots.epoch(), 3).unwrap(); // changes nothing
    assert!(epochs.is_sorted_by(|a, b| a < b), "epochs {epochs:?}");
    assert_eq!(epochs.last(), Some(&slots.epoch()), "what changes nothing has an epoch of its own");
}

#[test]
fn nodes_come_and_go_without_their_slots() {
    let mut slots = Slots::new(spec(12, 2)).unwrap();
    assert!(slots.locate(slots.hash(b"k")).is_none(), "nobody has slots");
    assert_eq!(slots.shortfall(), 24, "nobody has slots");
    assert_eq!(rebalanced(&slots).shortfall(), 24, "nothing moves among no nodes");

    slots.add(Node::new("a")).unwrap();
    assert_eq!(slots.load("a"), Some(12));
    assert_eq!(slots.shortfall(), 12);
    assert_eq!(
        slots.remove("a"),
        Err(RemoveError::HasSlots(HasSlots { copies: 12 })),
        "the only node may leave"
    );

    let rejected = |reason| Err(RetargetError::Drain { name: "a".into(), reason });
    assert_eq!(drain(&slots, &["a"]), rejected(DrainReason::NobodyLeft));
    slots.add(Node::new("b")).unwrap();
    assert_eq!(slots.load("b"), Some(0), "a new node has slots");

    let again = slots.add(Node::new("b")).map_err(|error| error.node);
    assert_eq!(again, Err(Node::new("b")), "a name is taken twice");
    slots = rebalanced(&slots);
    assert_eq!(slots.load("a"), Some(12), "two nodes have all slots");
    assert_eq!(slots.load("b"), Some(12), "two nodes have all slots");
    assert_eq!(slots.remove("c"), Err(RemoveError::Unknown(UnknownNode)), "a stranger leaves");
    assert_eq!(slots.set_weight("c", Weight::ONE), Err(UnknownNode), "a stranger weighs");

    let drained = drain(&slots, &["b"]).unwrap();
    assert_eq!(drained.shortfall(), 12);

    let mut left = drained;
    assert!(left.remove("b").is_ok_and(|node| node.name() == "b"), "the drained node stays");
    slots.pin(slots.epoch(), 7).unwrap();
    assert_eq!(drain(&slots, &["a"]), rejected(DrainReason::Pinned { slot: 7 }));
}

#[test]
fn invalid_assignments_change_nothing() {
    for (bad, expected) in [
        (spec(0, 1), SlotsError::Count { count: 0 }),
        (spec(Slots::COUNT_MAX + 1, 1), SlotsError::Count { count: Slots::COUNT_MAX + 1 }),
        (spec(8, 0), SlotsError::Copies { copies: 0 }),
        (spec(8, Slots::COPIES_MAX + 1), SlotsError::Copies { copies: Slots::COPIES_MAX + 1 }),
        (spec(Slots::COUNT_MAX, 5), SlotsError::Entries { entries: 5 << 24 }),
    ] {
        let made = Slots::new(bad).map(|_| ());
        assert_eq!(made, Err(expected.clone()));
    }

    let spec = SlotSpec { apart: Some(0), ..spec(12, 2) };
    let mut slots = table(spec, nodes(&[1, 1, 1], &["n", "n", "s"]));
    let before = slots.clone();
    let [a, b, c, d] = [0, 1, 2, 3].map(NodeIx::new);
    let now = slots.epoch();

    for (slot, replicas, expected) in [
        (12, vec![a], AssignReason::NoSuchSlot { count: 12 }),
        (u32::MAX, vec![a], AssignReason::NoSuchSlot { count: 12 }),
        (0, vec![], AssignReason::Nobody),
        (0, vec![a, c, b], AssignReason::TooMany { copies: 2 }),
        (0, vec![d], AssignReason::UnknownNode { node: d }),
        (0, vec![NodeIx::new(u32::MAX)], AssignReason::UnknownNode { node: NodeIx::new(u32::MAX) }),
        (0, vec![a, a], AssignReason::Twice { node: a }),
        (0, vec![a, b], AssignReason::Together { first: a, second: b }),
    ] {
        let refused = slots.assign(now, slot, &replicas).map_err(|error| error.reason);
        assert_eq!(refused, Err(expected.clone()));
    }
    assert_eq!(slots.pin(now, 12), Err(PinError::NoSuchSlot { count: 12 }), "a slot that is none is pinned");
    assert!(
        slots.replicas(12).is_empty() && slots.replicas(u32::MAX).is_empty(),
        "a slot that is none has nodes"
    );
    assert_eq!(slots, before, "a rejected assignment has changed something");

    slots.pin(now, 0).unwrap();
    let other = if slots.replicas(0) == [c] { a } else { c };
    let refused = slots.assign(slots.epoch(), 0, &[other]).map_err(|error| error.reason);
    assert_eq!(refused, Err(AssignReason::Pinned), "a pinned slot is assigned");

    let mut none = Slots::new(spec).unwrap();
    assert_eq!(none.pin(none.epoch(), 0), Err(PinError::Nobody), "nobody's slot is pinned");
    assert_eq!(Epoch::new(u64::MAX).next(), Epoch::new(u64::MAX), "epochs do not begin again");
}

#[test]
fn the_order_of_nodes_does_not_matter() {
    let all = nodes(&[1, 2, 3, 1, 2], &["n", "n", "s", "s", "w"]);
    let mut backwards = all.clone();
    backwards.reverse();
    let names = |slots: &Slots| -> Vec<Vec<String>> {
        let name = |node: &NodeIx| slots.nodes().get(*node).map_or("", Node::name).to_owned();
        (0..64).map(|slot| slots.replicas(slot).iter().map(name).collect()).collect()
    };
    let one = table(spec(64, 3), all.clone());
    let other = table(spec(64, 3), backwards.clone());
    assert_eq!(names(&one), names(&other), "a table depends on the order of nodes");
    assert!(one.clone().with_nodes(other.nodes().clone()).epoch() > one.epoch(), "epochs rise");

    // With other indexes, the same names get the same slots.
    let grown = |nodes: &[Node]| -> Vec<Vec<String>> {
        let mut slots = table(spec(64, 3), [Node::new("first")]);
        for node in nodes {
            slots.add(node.clone()).unwrap();
        }
        names(&rebalanced(&slots))
    };
    assert_eq!(grown(&all), grown(&backwards), "what moves depends on the order of nodes");
}

#[test]
fn preferences_are_the_replicas() {
    let slots = table(spec(64, 3), nodes(&[1, 2, 3, 1, 2], &[]));
    for key in 0..1_000_u32 {
        let key = key.to_le_bytes();
        let all: Vec<_> = slots.preferences(&key).collect();
        assert_eq!(all, slots.replicas(slots.slot(&key)), "the preferences of {key:?} are {all:?}");
        assert_eq!(all.first().copied(), slots.locate(slots.hash(&key)), "the first is not the owner");
        assert_eq!(all.len(), 3);
    }
    for hash in [0, 1, 1 << 63, u64::MAX] {
        let slot = slots.slot_of(quorate_hashring::KeyHash::new(hash));
        assert!(slot < 64, "hash {hash} is in slot {slot}");
    }
}

/// Keys and hash tags with known slots in Redis Cluster.
#[test]
fn keys_are_in_the_slots_of_redis() {
    let slots = table(SlotSpec::redis(1), nodes(&[1, 1, 1], &[]));
    let tagged = SlotSpec { tags: true, ..spec(997, 1) };
    let tagged = Slots::new(tagged).unwrap();
    let known: [(&str, u32); 15] = [
        ("", 0),
        ("123456789", 12739),
        ("foo", 12182),
        ("bar", 5061),
        ("hello", 866),
        ("{user1000}.following", 3443),
        ("{user1000}.followers", 3443),
        ("user1000", 3443),
        ("foo{}{bar}", 8363),
        ("foo{{bar}}zap", 4015),
        ("foo{bar}{zap}", 5061),
        ("{}", 15257),
        ("a{}b", 13694),
        ("}{", 12793),
        ("6ZJ", 16383),
    ];

    for (key, slot) in known {
        let found = slots.slot(key.as_bytes());
        assert_eq!(found, slot, "{key:?} is in slot {found}, not {slot}");
        let tag = hash_tag(key.as_bytes());
        assert_eq!(tagged.slot(key.as_bytes()), tagged.slot(tag), "{key:?} is not with its tag");
    }
    assert_eq!(hash_tag(b"foo{{bar}}zap"), b"{bar", "the tag goes from the first brace to the next");
}

/// Removing an unknown node must not reduce the number of nodes or replicas.
#[test]
fn removing_an_unknown_node_changes_nothing() {
    let mut slots = table(spec(32, 2), nodes(&[1, 1], &[]));
    let before = slots.clone();
    for stranger in ["c", "", "A", "a "] {
        assert_eq!(slots.remove(stranger), Err(RemoveError::Unknown(UnknownNode)), "{stranger:?} has left");
    }
    assert_eq!(slots, before, "what was rejected has changed something");
    for key in 0..100_u8 {
        assert_eq!(slots.preferences(&[key]).count(), 2, "key {key} has lost a copy");
    }
}

/// With more replicas than zones, the table reports the shortfall, and never panics or uses a node twice.
#[test]
fn more_replicas_than_zones_are_a_shortfall() {
    let zones = ["n", "n", "n", "s", "s"];
    let apart = SlotSpec { apart: Some(0), ..spec(60, 3) };
    let slots = table(apart, nodes(&[1, 1, 1, 1, 1], &zones));
    assert_eq!(slots.shortfall(), 60);
    assert!((0..60).all(|slot| slots.replicas(slot).len() == 2), "a slot has a copy too few or too many");

    // A zone is removed. Every slot keeps a replica, and reports that two are missing.
    let mut one = drain(&slots, &["d", "e"]).unwrap();
    assert_eq!(one.shortfall(), 120);
    for name in ["d", "e"] {
        one.remove(name).unwrap();
    }
    assert!((0..60).all(|slot| one.replicas(slot).len() == 1), "a slot is lost with a zone");

    // Two zones are added, so no replica is missing any more.
    for (name, zone) in [("f", "w"), ("g", "e")] {
        one.add(Node::new(name).within([zone])).unwrap();
    }

    let three = rebalanced(&one);
    assert_eq!(three.shortfall(), 0);

    // A zone with one node next to a zone with many must take a replica of each slot.
    let weights = [1; 21];
    let zones: Vec<&str> = (0..21).map(|i| if i == 20 { "s" } else { "n" }).collect();
    let lopsided = table(SlotSpec { copies: 2, ..apart }, nodes(&weights, &zones));
    assert_eq!(lopsided.shortfall(), 0);
    assert_eq!(lopsided.load("u"), Some(60));

    // Without the rule, there are at most as many replicas as nodes, each on another node.
    let few = table(spec(60, 5), nodes(&[1, 1, 1], &[]));
    assert_eq!(few.shortfall(), 120);
}
