//! Measures how long it takes to build rings, and to add and remove nodes.

use core::hint::black_box;

use quorate_hashring::{Elastic as _, Node, NodeMap, Place as _, Ring};

use super::{
    LazyContest,
    check::{self, Owner},
    keys::{Key, Sip13, hashing, identity, names, nodes},
    lazy,
    rings::{Virtual, ketama_of, numbers, ring, virtuals},
};
use crate::{
    contest::{Contest, Entrant, Measurement},
    cpu::timed,
};

/// The number of nodes of a ring that is changed, or whose memory is measured.
const NODES: u32 = 1_000;

/// An entrant that builds a new ring of `nodes` each time. The time does not include checking and dropping it.
pub(super) fn ring_builder<T>(
    name: &'static str,
    nodes: u32,
    mut build: impl FnMut() -> T + 'static,
    owner: impl Fn(&T, Key) -> Owner + 'static,
) -> Entrant {
    Entrant::prepared(name, move |times| {
        let mut work = Measurement::default();
        for _ in 0..times {
            let (time, ring) = timed(&mut build);
            work.time += time;
            work.sum += 1;
            check::balance(name, nodes, &check::owners(|key| owner(&ring, key)));
        }
        work
    })
}

pub(super) fn contests() -> Vec<LazyContest> {
    vec![lazy(|| build(100)), lazy(|| build(1_000)), lazy(remove_and_add)]
}

type HashRing = hashring::HashRing<Virtual, Sip13>;
type HashRings = hash_rings::consistent::Ring<'static, u32, Sip13>;

fn build(count: u32) -> Contest {
    let members = nodes(count);
    let batch =
        move || Ring::new(hashing(), Ring::VIRTUAL_NODES).with_nodes(members.clone()).expect("the nodes fit");
    let one_by_one = move || {
        let mut map = NodeMap::new();
        for name in names(count) {
            map.insert(name, ()).expect("the name is new");
        }
        map
    };

    let mut entrants = vec![
        ring_builder("quorate", count, batch, |ring, key| ring.owner(key.0).map(identity)),
        ring_builder("quorate, one by one", count, one_by_one, |map, key| {
            map.table().owner(key.0).map(identity)
        }),
        ring_builder("hashring", count, move || hashring_of(count), MutableRing::owner_of),
        ring_builder("hash-rings", count, move || hash_rings_of(count), MutableRing::owner_of),
    ];
    if count <= 100 {
        let build =
            move || consistent_hash_ring::RingBuilder::new(Sip13).vnodes(160).nodes_iter(0..count).build();
        entrants.push(ring_builder("consistent_hash_ring", count, build, |ring, key| {
            ring.try_get(key).copied().map(u64::from)
        }));
    }
    Contest { label: format!("build {} tokens", count * 160), operations: 1, entrants }
}

fn hashring_of(count: u32) -> HashRing {
    let mut ring = HashRing::with_hasher(Sip13);
    ring.batch_add(virtuals(count, 160));
    ring
}

fn hash_rings_of(count: u32) -> HashRings {
    let mut ring = HashRings::with_hasher(Sip13);
    for node in numbers(count) {
        ring.insert_node(node, 160);
    }
    ring
}

/// A ring whose nodes are numbered from 0.
#[expect(clippy::trivially_copy_pass_by_ref, reason = "hash-rings keeps references to its nodes")]
trait MutableRing: 'static {
    fn leave(&mut self, number: &'static u32);
    fn join(&mut self, number: &'static u32);
    /// The number of the node that owns a key.
    fn owner_of(&self, key: Key) -> Owner;
}

fn number_in(name: &str) -> Owner {
    name.strip_prefix("node-")?.parse().ok()
}

impl MutableRing for Ring {
    fn leave(&mut self, number: &'static u32) {
        self.remove(&format!("node-{number}")).expect("the node is a member");
    }

    fn join(&mut self, number: &'static u32) {
        self.add(Node::new(format!("node-{number}"))).expect("it has left");
    }

    fn owner_of(&self, key: Key) -> Owner {
        number_in(self.node_for(key.0)?)
    }
}

impl MutableRing for HashRing {
    fn leave(&mut self, number: &'static u32) {
        for token in 0..160 {
            self.remove(&Virtual(*number, token));
        }
    }

    fn join(&mut self, number: &'static u32) {
        self.batch_add((0..160).map(|token| Virtual(*number, token)).collect());
    }

    fn owner_of(&self, key: Key) -> Owner {
        self.get(&key).copied().map(Virtual::node)
    }
}

impl MutableRing for HashRings {
    fn leave(&mut self, number: &'static u32) {
        self.remove_node(number);
    }

    fn join(&mut self, number: &'static u32) {
        self.insert_node(number, 160);
    }

    fn owner_of(&self, key: Key) -> Owner {
        Some(u64::from(*self.get_node(&key)))
    }
}

/// An entrant that removes a node and adds it again. It checks one such change before the measurement.
fn ring_changer(name: &'static str, mut ring: impl MutableRing) -> Entrant {
    let members = numbers(NODES);
    let before = check::owners(|key| ring.owner_of(key));
    check::balance(name, NODES, &before);

    let removed = members.iter().find(|number| before[0] == Some(u64::from(**number))).expect("a known node");
    ring.leave(removed);
    check::removal(name, before[0], &before, &check::owners(|key| ring.owner_of(key)));
    ring.join(removed);
    assert!(check::owners(|key| ring.owner_of(key)) == before, "{name}: a node has not got its keys back");

    Entrant::new(name, move |times| {
        for (number, _) in members.iter().cycle().zip(0..times) {
            ring.leave(number);
            ring.join(number);
        }
        times
    })
}

fn remove_and_add() -> Contest {
    let entrants = vec![
        ring_changer("quorate", ring(NODES, 160)),
        ring_changer("hashring", hashring_of(NODES)),
        ring_changer("hash-rings", hash_rings_of(NODES)),
    ];
    Contest { label: format!("one of {NODES} nodes of 160 tokens goes and comes"), operations: 1, entrants }
}

/// The name of a crate, and a function that builds its ring of 1,000 nodes with 160 tokens each. The function
/// calls its argument while the ring is in memory.
pub type SizedRing = (&'static str, fn(&mut dyn FnMut()));

/// The rings whose memory is measured.
pub const SIZED_RINGS: [SizedRing; 4] = [
    ("quorate", |measure| keep(ring(NODES, 160), measure)),
    ("hashring", |measure| keep(hashring_of(NODES), measure)),
    ("hash-rings", |measure| keep(hash_rings_of(NODES), measure)),
    ("ketama", |measure| keep(ketama_of(NODES), measure)),
];

fn keep<T>(ring: T, measure: &mut dyn FnMut()) {
    measure();
    drop(black_box(ring));
}

#[cfg(test)]
mod tests {
    use super::{Key, MutableRing, NODES, Owner, ring, ring_builder, ring_changer};
    use crate::hashring::keys::xxh3;

    /// Ignores all changes.
    struct Fixed;

    impl MutableRing for Fixed {
        fn leave(&mut self, _: &'static u32) {}

        fn join(&mut self, _: &'static u32) {}

        fn owner_of(&self, key: Key) -> Owner {
            Some(xxh3(key).get() % u64::from(NODES))
        }
    }

    #[test]
    #[should_panic(expected = "a removed node has keys")]
    fn an_entrant_that_ignores_changes_is_rejected() {
        ring_changer("wrong", Fixed);
    }

    #[test]
    #[should_panic(expected = "the keys are on 1 of 10 nodes")]
    fn an_entrant_that_builds_a_ring_of_one_node_is_rejected() {
        ring_builder("wrong", 10, || (), |(), _| Some(0)).take_turn(1);
    }

    #[test]
    #[should_panic(expected = "the ring is unbalanced")]
    fn an_entrant_that_builds_a_ring_with_one_token_per_node_is_rejected() {
        ring_builder("wrong", 20, || ring(20, 1), MutableRing::owner_of).take_turn(1);
    }
}
