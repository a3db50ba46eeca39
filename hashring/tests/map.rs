//! `NodeMap`, compared with a separate table and a `BTreeMap` of values.
#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

use std::{collections::BTreeMap, error::Error, fmt::Debug};

use quorate_hashring::{
    AddError, AddReason, Anchor, Elastic, Hashing, Hrw, Maglev, MaglevSize, Node, NodeMap, PlaceExt as _,
    Ring, Weight,
};
use quorate_machine::Rng;

/// Applies random changes, some of which the table rejects. Returns the number of rejected inserts.
fn compare<P: Elastic + Clone + PartialEq + Debug>(mut table: P) -> usize {
    let mut map = NodeMap::with_table(table.clone()).unwrap();
    let mut values = BTreeMap::new();
    let mut rng = Rng::new(47);
    let mut rejected = 0;

    for step in 0..300_u32 {
        let name = format!("n{}", rng.below(9));
        let weight = Weight::new([1, 1, 1, 2, u32::MAX][usize::try_from(rng.below(5)).unwrap()]).unwrap();
        match rng.below(5) {
            0 => {
                assert_eq!(table.remove(&name).is_ok(), values.contains_key(&name));
                assert_eq!(map.remove(&name), values.remove(&name));
            }
            1 => assert_eq!(map.set_weight(&name, weight), table.set_weight(&name, weight)),
            _ => {
                let node = Node::new(name.as_str()).weighing(weight);
                let inserted =
                    map.insert(node.clone(), step).map_err(|rejected| (rejected.error, rejected.value));
                assert_eq!(inserted, table.add(node).map(drop).map_err(|error| (error, step)));
                match inserted {
                    Ok(()) => assert_eq!(values.insert(name.clone(), step), None),
                    Err(_) => rejected += 1,
                }
            }
        }
        assert_eq!(map.table(), &table);
        assert_eq!((map.len(), map.is_empty()), (values.len(), values.is_empty()));
        assert!(
            map.iter()
                .map(|(node, value)| (node.name(), value))
                .eq(values.iter().map(|(name, value)| (&**name, value)))
        );
        assert!(map.names().eq(values.keys()) && map.values().eq(values.values()));
        assert!(map.values_mut().eq(values.values_mut()));
        assert!(map.clone().into_iter().eq((&map).into_iter().map(|(node, value)| (node.clone(), *value))));
        assert_eq!(map.contains_name(&name), values.contains_key(&name));
        assert_eq!(map.by_name(&name), values.get(&name));
        assert_eq!(map.by_name_mut(&name), values.get_mut(&name));
        assert_eq!(map, NodeMap::from_fn(table.clone(), |node| values[node.name()]));

        let key = step.to_le_bytes();
        let names = table.preferences(&key).map(|index| table.nodes().get(index).unwrap().name());
        let expected: Vec<_> = names.map(|name| values[name]).collect();
        assert_eq!(map.preference_list(key).copied().collect::<Vec<_>>(), expected);
        assert_eq!(map.get(key), expected.first());

        let hash = table.hash(&key);
        assert_eq!(map.get_by_hash(hash), expected.first());
        assert!(map.preference_list_by_hash(hash).eq(&expected));
        assert!(map.preference_list(key).with_names().map(|(name, _)| &values[name]).eq(&expected));
        assert_eq!(map.get_mut(key).copied(), expected.first().copied());
    }
    rejected
}

#[test]
pub(crate) fn the_map_agrees_with_its_table() {
    let rejected = [
        compare(Ring::new(Hashing::default(), 4.try_into().unwrap())),
        compare(Hrw::default()),
        compare(Anchor::default()),
        compare(Maglev::new(Hashing::default(), MaglevSize::new(5).unwrap())),
    ];
    assert!(rejected.iter().all(|count| *count > 10), "{rejected:?}");
}

#[test]
pub(crate) fn every_node_of_a_given_table_has_a_value() {
    let mut ring: Ring = ["a", "b", "c"].into_iter().collect();
    ring.remove_node("a").unwrap(); // leaves an index vacant
    assert_eq!(NodeMap::<u8>::with_table(ring.clone()).unwrap_err().table, ring);
    let map = NodeMap::from_fn(ring, |node| node.name().to_uppercase());
    assert_eq!(format!("{map:?}"), r#"{"b": "B", "c": "C"}"#);
}

#[test]
fn a_map_is_a_collection_that_loses_no_value() {
    let mut map: NodeMap<_> = [("b", 1), ("a", 2), ("b", 3), ("c", 4)].into_iter().collect();
    map.extend([(Node::new("heavy").weighing(Weight::new(u32::MAX).unwrap()), 5)]);
    for (_, value) in &mut map {
        *value *= 10;
    }
    map.retain(|_, value| *value < 40);
    assert!(format!("{map:?}").contains("heavy"));
    assert!(map.take_rejected().iter().map(|error| error.value).eq([5]));
    assert_eq!(format!("{map:?}"), r#"{"a": 20, "b": 30}"#);
    map.clear();
    assert_eq!(map, NodeMap::new());
}

#[test]
fn values_need_no_traits_and_keys_need_not_outlive_a_list() {
    struct Pool(u8);
    let mut map = NodeMap::default();
    map.insert("a", Pool(1)).unwrap();
    let mut list = map.preference_list(&format!("user:{}", 17)[..]);
    assert_eq!(list.next().map(|pool| pool.0), Some(1));

    let error: Box<dyn Error + Send + Sync> = map.insert("a", Pool(2)).unwrap_err().into();
    assert_eq!(error.to_string(), r#"the node "a" cannot be added: the name is taken"#);
    assert_eq!(AddError::from(map.insert("a", Pool(3)).unwrap_err()).reason, AddReason::Duplicate);
}
