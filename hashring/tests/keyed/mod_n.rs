//! Modulo hashing with the hash functions that fill only the top of a `KeyHash`.

use quorate_hashring::{Hashing, KeyHash, ModN, Node, Nodes, Place as _};

const SHORT: [(Hashing, u32); 4] =
    [(Hashing::Md5, 32), (Hashing::OneAtATime, 32), (Hashing::Fnv1a64, 32), (Hashing::RedisSlot, 14)];

/// The number of the hash's node.
fn place(hashing: Hashing, count: u64, hash: KeyHash) -> u64 {
    let nodes = Nodes::of((0..count).map(|number| Node::new(number.to_string()))).expect("new names");
    let table = ModN::new(hashing).with_nodes(nodes).expect("no weights");
    table.locate(hash).expect("a node").index() as u64
}

#[test]
pub(crate) fn only_an_even_number_of_nodes_divides_the_short_hash() {
    for (hashing, bits) in SHORT {
        for number in 0..20 {
            let hash = hashing.key(format!("user:{number}").as_bytes());
            let short = hash.get() >> (64 - bits);
            for count in [2, 4, 6, 8] {
                assert_eq!(place(hashing, count, hash), short % count, "{hashing:?}");
            }
            for count in [3, 5, 7, 9] {
                assert_eq!(place(hashing, count, hash), hash.get() % count, "{hashing:?}");
            }
        }
    }
}

#[test]
pub(crate) fn a_hash_of_the_caller_is_divided_as_a_whole() {
    for (hashing, _) in SHORT {
        for hash in (1..20).map(KeyHash::mixed) {
            assert_eq!(place(hashing, 8, hash), hash.get() % 8, "{hashing:?}");
        }
    }
}
