//! Maglev tables: size, construction, and agreement with Envoy.

use quorate_hashring::{
    AddReason, Elastic, Hashing, KeyHash, Maglev, MaglevSize, MaglevSizeError, Node, NodeIx, Nodes, Place,
    Weight,
};
use quorate_machine::Rng;

fn size(slots: u32) -> MaglevSize {
    MaglevSize::new(slots).unwrap()
}

fn weight(weight: u32) -> Weight {
    Weight::new(weight).unwrap()
}

fn filled(table: Maglev, with: impl IntoIterator<Item = Node>) -> Maglev {
    let nodes = Nodes::of(with).unwrap();
    table.with_nodes(nodes).unwrap()
}

/// The two tables in Envoy's tests: six hosts in seven slots, hashed by address and by name.
#[test]
fn maglev_agrees_with_envoy() {
    for (prefix, expected) in [("127.0.0.1:", [2, 4, 0, 1, 5, 0, 3]), ("", [2, 5, 0, 3, 4, 1, 0])] {
        let hosts = (90..96).map(|port| Node::new(format!("{prefix}{port}")));
        let table = filled(Maglev::envoy(size(7)), hosts);
        let at = |slot| table.locate(KeyHash::new(slot)).map(NodeIx::get);
        assert_eq!([0, 1, 2, 3, 4, 5, 6].map(at), expected.map(Some), "{prefix}");
        // The slot is the remainder of the hash, also for the lowest and highest hashes.
        let remainder = u64::MAX % 7;
        assert_eq!(at(u64::MAX), at(remainder), "the last hash");
        assert_eq!(table.hash(b"a").get(), 0xd24e_c4f1_a98c_6e5b, "its hash");
    }
}

/// With a composite number of slots, a node's steps may miss some of them, and the table might never be full.
#[test]
fn a_table_has_a_prime_number_of_slots() {
    let is_prime = |number: u32| number > 1 && (2..number).all(|divisor| !number.is_multiple_of(divisor));
    for number in 0..2_000 {
        assert_eq!(MaglevSize::new(number).is_ok(), is_prime(number), "{number} slots");

        let next = (number..2 * number + 3).find(|&number| is_prime(number)).unwrap_or(0);
        assert_eq!(MaglevSize::at_least(number).map(MaglevSize::get), Ok(next), "{number} or more");
    }
    let last = MaglevSize::MAX.get();
    assert_eq!(MaglevSize::at_least(last), Ok(MaglevSize::MAX), "the largest");

    let slots = last + 1;
    assert_eq!(MaglevSize::at_least(slots), Err(MaglevSizeError::TooLarge { slots }), "beyond");
    for (slots, divisor) in [(0, 0), (1, 1), (8, 2), (65_536, 2), (9_901 * 11, 11), (8_191 * 8_191, 8_191)] {
        let error = MaglevSizeError::NotPrime { slots, divisor };
        assert_eq!(MaglevSize::new(slots), Err(error), "{slots} slots");
    }
    for (slots, reason) in [(0, "0 is below 2"), (1, "1 is below 2"), (9, "9 is divisible by 3")] {
        let message = MaglevSize::new(slots).expect_err("not a prime").to_string();
        assert!(message.ends_with(reason), "{message}");
    }

    for slots in [67_108_879, u32::MAX] {
        assert_eq!(MaglevSize::new(slots), Err(MaglevSizeError::TooLarge { slots }), "{slots}");
    }
    for named in [MaglevSize::SMALL, MaglevSize::LARGE, MaglevSize::MAX] {
        assert_eq!(MaglevSize::new(named.get()), Ok(named), "{named}");
    }
}

/// With equal weights, the numbers of slots differ by at most one. Otherwise each share is exact to within a
/// slot, apart from the slots that guarantee one to each node.
#[test]
fn slots_are_shared_by_weight() {
    let mut rng = Rng::new(5);
    for slots in [13, 101, 1_009, 10_007] {
        for heaviest in [1, 2, 10, 1_000_000] {
            let count = 1 + rng.below(12);
            let weighed = (0..count).map(|number| {
                let weight = weight(1 + u32::try_from(rng.below(heaviest)).expect("small"));
                Node::new(number.to_string()).weighing(weight)
            });
            let table = filled(Maglev::new(Hashing::default(), size(slots)), weighed);
            let all = i128::from(table.nodes().weight());
            let slots = i128::from(slots);
            let mut shared = 0;
            for (index, node) in table.nodes().iter() {
                let has = i128::try_from(table.slots_of(index)).expect("few");
                let weight = i128::from(node.weight().get());
                let off = (has * all - slots * weight).abs();
                assert_ne!(has, 0, "{weight} of {all} has {has} of {slots} slots");
                assert!(
                    off <= all + i128::from(count) * weight,
                    "{weight} of {all} has {has} of {slots} slots"
                );
                assert!(heaviest != 1 || off < all, "{weight} of {all} has {has} of {slots} slots");
                shared += has;
            }
            assert_eq!(shared, slots, "all slots");
        }
    }
}

/// More than 65,536 nodes need wider slots, and nothing else changes. The table is built once.
#[test]
fn a_table_of_many_nodes_is_wide() {
    let many = |count: u32| (0..count).map(|number| Node::new(number.to_string()));
    let slots = size(65_543);
    let narrow = filled(Maglev::new(Hashing::default(), slots), many(65_536));
    let wide = filled(Maglev::new(Hashing::default(), slots), many(65_537));
    assert_eq!((narrow.table_bytes(), wide.table_bytes()), (2 * 65_543, 4 * 65_543), "bytes");

    for table in [narrow, wide] {
        let mut seen = vec![0_u8; table.nodes().span()];
        for slot in 0..65_543_u64 {
            // A hash for each slot, the reverse of `scaled`.
            let hash =
                KeyHash::new(u64::try_from((u128::from(slot) << 64) / 65_543 + 1).expect("below 2^64"));
            let index = table.locate(hash).unwrap();
            *seen.get_mut(index.index()).unwrap() += 1;
        }
        assert!(seen.iter().all(|&seen| (1..3).contains(&seen)), "every node has one slot or two");
    }
}

/// At most a few slots in a thousand move between nodes that stay.
#[test]
fn few_slots_move_unnecessarily() {
    for count in [10_u32, 100, 655] {
        let all: Vec<_> =
            (0..count).map(|number| Node::new(format!("10.0.{}.{}", number / 256, number % 256))).collect();
        let table = filled(Maglev::new(Hashing::default(), MaglevSize::SMALL), all.clone());
        let slots = u64::from(MaglevSize::SMALL.get());
        let hashes: Vec<_> = (0..slots)
            .map(|slot| {
                KeyHash::new(u64::try_from((u128::from(slot) << 64) / u128::from(slots) + 1).expect("small"))
            })
            .collect();
        for gone in [0, count / 2, count - 1] {
            let name = all.get(gone as usize).map(|node| node.name().to_owned()).unwrap();
            let gone = table.nodes().find(&name);
            let mut rest = table.clone();
            rest.remove(&name).unwrap();
            let moved =
                |&&hash: &&KeyHash| table.locate(hash) != gone && rest.locate(hash) != table.locate(hash);
            let extra = hashes.iter().filter(moved).count();
            assert!(
                extra as u64 * 100 <= slots,
                "{extra} slots moved without need, one of {count} nodes having left"
            );
        }
    }
}

/// Invalid changes are rejected with the reason, and change nothing. An empty table has no owner.
#[test]
fn maglev_rejects_invalid_nodes() {
    let mut table = Maglev::new(Hashing::default(), size(2));
    assert_eq!(table.owner(b"key"), None, "no nodes");
    for name in ["a", "b"] {
        table.add(Node::new(name)).unwrap();
    }

    let before = table.clone();
    for (name, reason) in [("a", AddReason::Duplicate), ("c", AddReason::TooManyNodes { max: 2 })] {
        let refused = table.add(Node::new(name)).map_err(|error| (error.node, error.reason));
        assert_eq!(refused, Err((Node::new(name), reason)), "{name}");
    }
    assert!(table.remove("c").is_err(), "unknown");
    assert!(table.set_weight("c", Weight::ONE).is_err(), "unknown");

    let three = Nodes::of(["a", "b", "c"].map(Node::new)).unwrap();
    let refused = Maglev::new(Hashing::default(), size(2)).with_nodes(three);
    let refused = refused.map_err(|error| (error.node, error.reason));
    assert_eq!(refused, Err((Node::new("c"), AddReason::TooManyNodes { max: 2 })), "three");
    assert_eq!(table, before, "what is rejected changes nothing");

    for name in ["a", "b"] {
        table.remove(name).unwrap();
    }
    assert_eq!((table.owner(b"key"), table.table_bytes()), (None, 0), "all are gone");
}
