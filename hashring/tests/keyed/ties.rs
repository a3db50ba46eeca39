//! Nodes with equal hashes: their names decide, whatever their order.

use quorate_hashring::{Elastic, Hashing, Hrw, Node, Place as _, PlaceExt as _, Weight};

use super::kinds::{hashes, preferences};

/// Pairs of names with equal tokens in the one-at-a-time hash, which has 32 bits.
const TWINS: [[&str; 2]; 3] =
    [["node-20604", "node-24760"], ["node-20607", "node-24763"], ["node-20615", "node-24771"]];

/// A table of these colliding nodes and others in some order. The colliding nodes have equal weights.
fn table(others: u32, differ: bool, order: impl Fn(&mut Vec<Node>)) -> Hrw {
    let mut nodes = Vec::new();
    for (number, [first, second]) in (1..).zip(TWINS) {
        let weight = Weight::new(if differ { number } else { 1 }).unwrap();
        nodes.extend([first, second].map(|name| Node::new(name).weighing(weight)));
    }
    nodes.extend((0..others).map(|number| Node::new(number.to_string())));
    order(&mut nodes);
    let mut table = Hrw::new(Hashing::OneAtATime);
    for node in nodes {
        table.add(node).unwrap();
    }
    table
}

/// Of two nodes with equal hashes, the first by name gets all keys, and the other is the next preference.
/// This holds for any order of insertion, with and without weights, and for early and late preferences.
/// Removing one of them removes the right one, and the other then gets its keys.
#[test]
pub(crate) fn ties_are_broken_by_name() {
    for [first, second] in TWINS {
        let token = |name| Hashing::OneAtATime.token(name, 0);
        assert_eq!(token(first), token(second), "{first} and {second} are twins");
    }

    let hashes = hashes(12, 200);
    for (others, differ) in [(2, false), (2, true), (20, false), (20, true)] {
        let forwards = table(others, differ, |_| ());
        let backwards = table(others, differ, |nodes| nodes.reverse());
        for &hash in &hashes {
            let listed = preferences(&forwards, hash);
            assert_eq!(preferences(&backwards, hash), listed, "{hash:?} of {others}");
            assert_eq!(forwards.locate(hash), forwards.nodes().find(&listed[0]), "{hash:?} of {others}");
            for [first, second] in TWINS {
                let at = |name: &str| listed.iter().position(|listed| listed == name).unwrap();
                assert_eq!(at(second), at(first) + 1, "{second} is behind {first}");
            }
        }

        let mut rest = backwards.clone();
        for [first, second] in TWINS {
            let gone = rest.remove(first).unwrap();
            assert_eq!(gone.name(), first);
            for &hash in &hashes {
                let before =
                    preferences(&forwards, hash).into_iter().filter(|name| rest.nodes().find(name).is_some());
                assert_eq!(preferences(&rest, hash), before.collect::<Vec<_>>(), "{second} for {first}");
            }
            rest.add(gone).unwrap();
        }
        assert_eq!(rest.preferences(b"").count(), 6 + others as usize, "all are back");
    }
}
