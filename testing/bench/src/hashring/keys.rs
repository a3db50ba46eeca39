//! The keys, their hashes, and the entrants that look them up.

use core::{
    hash::{BuildHasher, Hash, Hasher},
    hint::black_box,
    ptr,
};
use std::sync::OnceLock;

use quorate_hashring::{Hashing, KeyHash, Node, Nodes};
use siphasher::sip::SipHasher13;

use super::check::{self, Owner};
use crate::{
    contest::{Entrant, Measurement},
    cpu::timed,
};

/// The bytes of a key. It hashes only these bytes, without a length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Key(pub(super) &'static [u8]);

impl Hash for Key {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write(self.0);
    }
}

/// The hash of [`Hashing::default`] as a standard `Hasher`, for the other crates.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Sip13;

impl BuildHasher for Sip13 {
    type Hasher = SipHasher13;

    fn build_hasher(&self) -> SipHasher13 {
        SipHasher13::new_with_keys(0, 0)
    }
}

/// The number of keys per repetition.
pub(super) const KEYS: u64 = 4_096;

pub(super) fn keys() -> &'static [Key] {
    static ALL: OnceLock<Vec<Key>> = OnceLock::new();
    ALL.get_or_init(|| {
        let key =
            |number| Key(Box::leak(format!("user:{:011}", number * 7_919).into_bytes().into_boxed_slice()));
        (0..KEYS).map(key).collect()
    })
}

/// The default hash function. `black_box` keeps the compiler from treating its secret key as a constant.
pub(super) fn hashing() -> Hashing {
    black_box(Hashing::default())
}

/// A fast hash without a secret key, for keys that are trusted.
pub(super) fn xxh3(key: Key) -> KeyHash {
    KeyHash::new(xxhash_rust::xxh3::xxh3_64(key.0))
}

pub(super) fn nodes(count: u32) -> Nodes {
    Nodes::of(names(count).map(Node::new)).unwrap_or_default()
}

pub(super) fn names(count: u32) -> impl Iterator<Item = String> {
    (0..count).map(|number| format!("node-{number}"))
}

/// An entrant that looks up all keys. `look_up` returns the result for one key as a number.
pub(super) fn entrant(name: &'static str, mut look_up: impl FnMut(Key) -> u64 + 'static) -> Entrant {
    let keys = keys();
    Entrant::new(name, move |times| {
        let mut sum = 0_u64;
        for _ in 0..times {
            for key in keys {
                sum = sum.rotate_left(1).wrapping_add(look_up(black_box(*key)));
            }
        }
        sum
    })
}

/// An entrant that looks up the owner of each key among `nodes`, for crates that place keys differently. It
/// checks the owners after each turn.
pub(super) fn owner_lookup(
    name: &'static str,
    nodes: u32,
    mut owner: impl FnMut(Key) -> Owner + 'static,
) -> Entrant {
    replica_lookup(name, nodes, move |key| [owner(key)])
}

/// An entrant that looks up `N` replicas of each key among `nodes`. It checks them after each turn.
pub(super) fn replica_lookup<const N: usize>(
    name: &'static str,
    nodes: u32,
    mut replicas: impl FnMut(Key) -> [Owner; N] + 'static,
) -> Entrant {
    let keys = keys();
    let mut lists = vec![[None; N]; keys.len()];
    let mut first_lists = None;
    Entrant::prepared(name, move |times| {
        let (time, ()) = timed(|| {
            for _ in 0..times {
                for (list, key) in lists.iter_mut().zip(keys) {
                    *list = replicas(black_box(*key));
                }
            }
        });

        check::replicas(name, nodes, &lists);
        let first_lists = first_lists.get_or_insert_with(|| lists.clone());
        assert!(*first_lists == lists, "{name}: the owners have changed between two turns");
        Measurement { time, sum: times }
    })
}

/// The first three of these nodes.
#[inline(always)]
#[expect(clippy::inline_always, reason = "a call would copy the iterator, which the peer's driver does not")]
pub(super) fn first_three(mut nodes: impl Iterator<Item = u64>) -> [Owner; 3] {
    let mut list = [None; 3];
    for replica in &mut list {
        *replica = nodes.next();
    }
    list
}

/// Identifies a node by where its table stores it, which costs nothing.
pub(super) fn identity(node: &Node) -> u64 {
    ptr::from_ref(node).addr() as u64
}

#[cfg(test)]
mod tests {
    use super::{entrant, xxh3};
    use crate::contest::check_all;

    #[test]
    #[should_panic(expected = "the results differ")]
    fn an_entrant_with_other_owners_is_rejected_if_all_compute_one_function() {
        check_all([entrant("right", |key| xxh3(key).get() % 10), entrant("wrong", |_| 0)]);
    }
}
