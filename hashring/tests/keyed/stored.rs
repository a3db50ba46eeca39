//! Tables that are serialized and read again.

use std::fmt::Debug;

use quorate_hashring::{
    Anchor, Elastic, Hashing, Hrw, Jump, JumpBack, KeyHash, Maglev, MaglevSize, ModN, Node, Nodes, Place,
    Weight,
};
use quorate_machine::Rng;
use quorate_sim::depth;
use serde::{Serialize, de::DeserializeOwned};

/// Serializes the table to JSON and to a binary format, and reads it back.
fn comes_back<T: Serialize + DeserializeOwned + PartialEq + Debug>(table: &T) {
    let json = serde_json::to_string(table).unwrap();
    let read: T = serde_json::from_str(&json).expect(&json);
    assert_eq!(&read, table, "{json}");
    let bytes = postcard::to_vec(table).unwrap();
    let read: T = postcard::from_bytes(&bytes).expect(&json);
    assert_eq!(&read, table, "{json}");
}

/// After any history, a deserialized table equals the original, and behaves the same in later changes.
#[test]
pub(crate) fn tables_round_trip_with_their_history() {
    fn live<T: Elastic + Serialize + DeserializeOwned + PartialEq + Debug>(mut table: T, weights: u64) {
        let mut rng = Rng::new(13);
        comes_back(&table);
        let steps = depth::scaled(250).max(25);
        for step in 0..steps {
            // The number of nodes grows, shrinks, and finally falls to zero.
            let name = rng.below(if step < steps * 12 / 25 { 60 } else { 15 }).to_string();
            if table.remove(&name).is_err() {
                let weight = u32::try_from(1 + rng.below(weights)).expect("small");
                let weight = Weight::new(weight).unwrap();
                table.add(Node::new(name).weighing(weight)).unwrap();
            }
            comes_back(&table);
        }

        let names: Vec<_> = table.nodes().by_name().map(|(_, node)| node.name().to_owned()).collect();
        for name in names {
            table.remove(&name).unwrap();
            comes_back(&table);
        }
    }

    let hashing = Hashing::keyed([1, 2]);
    let size = MaglevSize::new(101).unwrap();
    live(ModN::new(hashing), 1);
    live(Anchor::new(hashing), 1);
    live(Anchor::reserving(hashing, 70), 1);
    comes_back(&Anchor::reserving(hashing, 1).with_nodes(Nodes::of([Node::new("a")]).unwrap()).unwrap());
    live(Hrw::new(hashing), 9);
    live(Maglev::new(hashing, size), 9);
    live(Maglev::envoy(size), 9);

    let mut jump = Jump::new(hashing);
    let mut back = JumpBack::new(hashing);
    for number in 0..20 {
        jump.push(Node::new(number.to_string())).unwrap();
        back.push(Node::new(number.to_string())).unwrap();
        comes_back(&jump);
        comes_back(&back);
    }
}

/// The serialized form, which must never change.
#[test]
fn the_serialized_form_of_tables_is_stable() {
    fn written<T: Serialize>(table: &T, expected: &str) {
        let json = serde_json::to_string(table).unwrap();
        assert_eq!(json, expected);
    }

    let mut anchor = Anchor::reserving(Hashing::default(), 8);
    let mut hrw = Hrw::new(Hashing::default());
    for name in ["a", "b", "c"] {
        anchor.add(Node::new(name)).unwrap();
        hrw.add(Node::new(name)).unwrap();
    }

    for name in ["b", "c"] {
        anchor.remove(name).unwrap();
        hrw.remove(name).unwrap();
    }

    let a = r#"[{"name":"a","weight":1,"path":[]}]"#;
    let sip = r#"{"id":"sip13/1","key":[0,0]}"#;
    written(
        &anchor,
        &format!(
            r#"{{"version":"anchor/1","hashing":{sip},"capacity":8,"nodes":{a},"buckets":[0,null,null],"removed":[1,2]}}"#
        ),
    );
    written(&hrw, &format!(r#"{{"version":"rendezvous/1","hashing":{sip},"nodes":{a}}}"#));
    let size = MaglevSize::new(7).unwrap();
    let envoy = r#"{"version":"maglev/1","dialect":"envoy","hashing":{"id":"xxh64/1","key":[0]},"size":7,"nodes":[]}"#;
    written(&Maglev::envoy(size), envoy);
}

/// Input that no table could have produced is rejected.
#[test]
fn malformed_input_is_rejected() {
    fn refuses<T: DeserializeOwned + Debug>(json: &str) {
        serde_json::from_str::<T>(json).expect_err(json);
    }

    let sip = r#""hashing":{"id":"sip13/1","key":[0,0]}"#;
    let node = |name: &str, weight: u32| format!(r#"{{"name":"{name}","weight":{weight},"path":[]}}"#);
    let a = node("a", 1);
    let b = node("b", 1);
    let heavy = node("c", 2);

    for (version, nodes) in [
        ("jump/2", format!("[{a}]")),
        ("jump-back/1", format!("[{a}]")),
        ("jump/1", format!("[null,{a}]")),
        ("jump/1", format!("[{heavy}]")),
        ("jump/1", format!("[{a},{a}]")),
    ] {
        refuses::<Jump>(&format!(r#"{{"version":"{version}",{sip},"nodes":{nodes}}}"#));
    }

    refuses::<ModN>(&format!(r#"{{"version":"remainder/1",{sip},"nodes":[{heavy}]}}"#));
    refuses::<Hrw>(&format!(r#"{{"version":"rendezvous/1",{sip},"nodes":[{a}],"more":1}}"#));
    refuses::<Hrw>(&format!(r#"{{"version":"rendezvous/1","nodes":[{a}]}}"#));
    for (dialect, size, nodes) in [
        ("native", 8, "[]"),
        ("native", 2, &*format!("[{a},{b},{heavy}]")),
        ("envoy", 7, "[]"),
        ("katran", 7, "[]"),
    ] {
        let parts = format!(r#""dialect":"{dialect}",{sip},"size":{size},"nodes":{nodes}"#);
        refuses::<Maglev>(&format!(r#"{{"version":"maglev/1",{parts}}}"#));
    }

    // Among all short histories of two nodes, the possible ones are read and give the same table. The others
    // are rejected.
    let mut lists: Vec<Vec<Option<u32>>> = vec![vec![]];
    for length in 0..4 {
        for list in lists.clone().into_iter().filter(|list| list.len() == length) {
            for of in [None, Some(0), Some(1), Some(2)] {
                lists.push(list.iter().copied().chain([of]).collect());
            }
        }
    }

    let mut orders: Vec<Vec<u32>> = vec![vec![]];
    let removed_max = if depth::is_full() { 3 } else { 1 };
    for length in 0..removed_max {
        for order in orders.clone().into_iter().filter(|order| order.len() == length) {
            orders.extend((0..5).map(|bucket| order.iter().copied().chain([bucket]).collect()));
        }
    }

    for (buckets, removed) in lists.iter().flat_map(|list| orders.iter().map(move |order| (list, order))) {
        let holds = |node| buckets.iter().filter(|&&of| of == Some(node)).count() == 1;
        let vacant: Vec<_> =
            (0..).zip(buckets).filter(|(_, of)| of.is_none()).map(|(bucket, _)| bucket).collect();
        let last = u32::try_from(buckets.len()).expect("short").wrapping_sub(1);
        let mut sorted = removed.clone();
        sorted.sort_unstable();
        let has_both_nodes = holds(0) && holds(1) && !buckets.contains(&Some(2));
        let can_be = has_both_nodes && removed.first() != Some(&last) && sorted == vacant;
        let json = format!(
            r#"{{"version":"anchor/1",{sip},"capacity":null,"nodes":[{a},{b}],"buckets":{},"removed":{}}}"#,
            serde_json::to_string(buckets).unwrap(),
            serde_json::to_string(removed).unwrap(),
        );
        if !can_be {
            refuses::<Anchor>(&json);
            continue;
        }

        let anchor: Anchor = serde_json::from_str(&json).expect(&json);
        let located = (0..50).map(KeyHash::mixed).all(|hash| anchor.locate(hash).is_some());
        assert!(located, "{json}");
        assert_eq!(anchor.buckets(), buckets.len(), "{json}");

        comes_back(&anchor);
    }
    refuses::<Anchor>(&format!(
        r#"{{"version":"anchor/1",{sip},"capacity":1,"nodes":[{a},{b}],"buckets":[0,1],"removed":[]}}"#
    ));
}

/// The number after `u32::MAX` does not fit into a `usize` of 32 bits.
#[test]
fn an_anchor_whose_removed_bucket_is_out_of_range_is_rejected() {
    let mut anchor = Anchor::default();
    for name in ["a", "b", "c"] {
        anchor.add(Node::new(name)).unwrap();
    }
    anchor.remove("b").unwrap();

    // The encoding ends with the list of removed buckets.
    let mut bytes = postcard::to_vec(&anchor).unwrap();
    assert_eq!(bytes.pop(), Some(1));
    bytes.extend(postcard::to_vec(&u32::MAX).unwrap());

    let decoded = postcard::from_bytes::<Anchor>(&bytes);
    assert!(decoded.is_err(), "{decoded:?}");
}
