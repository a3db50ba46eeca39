//! The keys that move when a node is added or removed, or changes its weight.

use quorate_hashring::{
    Anchor, Elastic, Hrw, Jump, JumpBack, KeyHash, Maglev, MaglevSize, ModN, Node, NodeIx, Place,
    PlaceExt as _, Weight,
};
use quorate_sim::depth;

use super::{
    chance::deviations,
    keys::{hashes, hashing, nodes},
};

const KEYS: u64 = 200_000;

/// The owners' indexes. They do not change for nodes that stay.
fn owners(table: &dyn Place, hashes: &[KeyHash]) -> Vec<Option<NodeIx>> {
    hashes.iter().map(|&hash| table.locate(hash)).collect()
}

/// A table before and after a node was added.
type Pair = (&'static str, Box<dyn Place>, Box<dyn Place>);

fn pairs(count: u32) -> Vec<Pair> {
    fn grown<T: Elastic + Clone + 'static>(table: T) -> (Box<dyn Place>, Box<dyn Place>) {
        let mut after = table.clone();
        after.add(Node::new("new")).expect("room");
        (Box::new(table), Box::new(after))
    }

    let hashing = hashing(9);
    let given = nodes(count);
    let jump = Jump::new(hashing).with_nodes(given.clone()).expect("weight 1");
    let back = JumpBack::new(hashing).with_nodes(given.clone()).expect("weight 1");
    let mut jump_after = jump.clone();
    let mut back_after = back.clone();
    jump_after.push(Node::new("new")).expect("room");
    back_after.push(Node::new("new")).expect("room");
    let anchor = Anchor::new(hashing).with_nodes(given.clone()).expect("weight 1");
    let mut removed = Anchor::new(hashing).with_nodes(nodes(count + 5)).expect("weight 1");

    for number in [1, 3, 2, 7, 4] {
        let name = format!("10.1.0.{number}:80");
        removed.remove(&name).expect("it is there");
    }

    let maglev = Maglev::new(hashing, MaglevSize::SMALL).with_nodes(given.clone()).expect("few");
    let of = |name, (before, after)| -> Pair { (name, before, after) };
    vec![
        of("remainder", grown(ModN::new(hashing).with_nodes(given.clone()).expect("weight 1"))),
        ("jump", Box::new(jump), Box::new(jump_after)),
        ("jump back", Box::new(back), Box::new(back_after)),
        of("anchor", grown(anchor)),
        of("anchor, some removed", grown(removed)),
        of("Maglev", grown(maglev)),
        of("rendezvous", grown(Hrw::new(hashing).with_nodes(given).expect("any"))),
    ]
}

/// With equal nodes, a new one takes `1 / (n + 1)` of the keys, and removing it returns them, within 5
/// standard deviations (6 · 10⁻⁷ for each of 12 tables). No other keys move, except `n / (n + 1)` of all keys
/// in `ModN`, and up to one percent of the slots in `Maglev`.
#[test]
fn only_the_minimum_of_keys_moves() {
    let hashes = hashes(9, 0, depth::scaled(KEYS));
    for count in [10_u32, 100] {
        for (name, before, after) in pairs(count) {
            let new = after.nodes().find("new");
            let before = owners(&before, &hashes);
            let after = owners(&after, &hashes);
            let moved = before.iter().zip(&after).filter(|(before, after)| before != after).count();
            let to_others =
                before.iter().zip(&after).filter(|(before, after)| before != after && **after != new).count();
            let part = 1.0 / (f64::from(count) + 1.0);
            let (expected, others_max) = match name {
                "remainder" => (1.0 - part, hashes.len()),
                "Maglev" => (part, hashes.len() / 100),
                _ => (part, 0),
            };
            let needed = if name == "Maglev" { moved - to_others } else { moved };
            let off = deviations(needed, hashes.len(), expected);
            assert!(off <= 5.0, "{name} of {count}: {moved} keys moved, {off:.1} standard deviations off");
            assert!(to_others <= others_max, "{name} of {count}: {to_others} keys moved to other nodes");
        }
    }
}

/// If one of 20 nodes changes its weight from 2 to 3, 3/41 − 2/40 of the keys move, all of them to that node,
/// within 5 standard deviations.
#[test]
fn a_weight_change_moves_the_minimum_of_keys() {
    let hashes = hashes(9, 1, depth::scaled(KEYS));
    let [two, three] = [2, 3].map(|weight| Weight::new(weight).expect("not zero"));
    let mut table = Hrw::new(hashing(9));
    for (_, node) in nodes(20).iter() {
        table.add(node.clone().weighing(two)).unwrap();
    }

    let name = "10.1.0.13:80";
    let before = owners(&table, &hashes);
    table.set_weight(name, three).unwrap();
    let after = owners(&table, &hashes);
    let index = table.nodes().find(name);
    let moved = before.iter().zip(&after).filter(|(before, after)| before != after).count();
    assert!(
        !before.iter().zip(&after).any(|(before, after)| before != after && *after != index),
        "a key moved that need not"
    );

    let off = deviations(moved, hashes.len(), 3.0 / 41.0 - 2.0 / 40.0);
    assert!(off <= 5.0, "{moved} keys moved, {off:.1} standard deviations off");
}

/// Of three replicas per key on `n` nodes, `3 / (n + 1)` must move to a new node. If preferences rank all
/// nodes, exactly that many move. If they come from rehashes, up to `(3 − 1) / 2n` more do, because a key
/// uses more than three hashes. Within 5 standard deviations (6 · 10⁻⁷, as for independent replicas).
#[test]
fn replicas_move_hardly_more_than_the_minimum() {
    const COPIES: u32 = 3;
    const COUNT: u32 = 20;
    let mut hashes = hashes(9, 2, depth::scaled(KEYS));
    hashes.truncate(50_000);
    for (name, before, after) in
        pairs(COUNT).into_iter().filter(|(name, ..)| !["remainder", "Maglev"].contains(name))
    {
        let mut lost = 0;
        for &hash in &hashes {
            let copies =
                |table: &dyn Place| -> Vec<_> { table.preferences_of(hash).take(COPIES as usize).collect() };
            let after = copies(&after);
            let gone = copies(&before).into_iter().filter(|node| !after.contains(node)).count();
            lost += gone;
            assert!(name != "rendezvous" || gone <= 1, "{hash:?} loses {gone} replicas");
        }

        let all = hashes.len() * COPIES as usize;
        let part = 1.0 / (f64::from(COUNT) + 1.0);
        let more = 1.0 + f64::from(COPIES - 1) / f64::from(2 * COUNT);
        let expected = if name == "rendezvous" { part } else { part * more };
        let off = deviations(lost, all, expected);
        assert!(off <= 5.0, "{name}: {lost} of {all} replicas moved, {off:.1} standard deviations off");
    }
}
