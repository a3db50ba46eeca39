//! Range maps round-trip and have exact plans with every type of key.

use std::{collections::BTreeSet, ops::RangeBounds as _, sync::Arc};

use quorate_hashring::{Plan, RangeMap};
use quorate_sim::harness::formats::{Value, through_both};

/// A map that is split at every `step`-th key, with two replicas on `nodes` nodes.
fn map<K: Ord + Value>(key: fn(i64) -> K, nodes: i64, step: usize) -> RangeMap<K, Vec<Arc<str>>> {
    let replicas = |first: i64| [first, first + 1].map(|node| format!("n{}", node % nodes).into()).to_vec();

    let mut map = RangeMap::new(replicas(0));
    for number in (0..100).step_by(step).skip(1) {
        let range = map.locate(&key(number));
        let (_, right) = map.split(range.id, key(number), range.epoch).unwrap();
        let epoch = map.get(right).unwrap().epoch;
        map.assign(right, replicas(number / 10), epoch).unwrap();
    }
    map
}

fn check<K: Ord + Value>(key: fn(i64) -> K) {
    let set = |names: &[Arc<str>]| names.iter().cloned().collect::<BTreeSet<_>>();
    for nodes in [2, 3, 64] {
        let old = map(key, nodes, 7);
        let new = map(key, nodes + 1, 5);
        through_both(&old);

        let plan = Plan::between_keyed_ranges(&old, &new, |key| postcard::to_vec(key).unwrap()).unwrap();
        for key in (0..110).map(key) {
            let before = set(old.locate(&key).value);
            let after = set(new.locate(&key).value);
            match plan.changes().iter().find(|change| change.region().contains(&key)) {
                Some(change) => {
                    assert_eq!([set(change.old()), set(change.new())], [before, after], "{key:?}");
                }
                None => assert_eq!(before, after, "{key:?}"),
            }
        }
    }
}

#[test]
fn range_maps_keep_their_promises() {
    check(|number| 50 - number);
    check(|number| number.to_string());
    check(|number| number.to_le_bytes().to_vec());
    check(|number| (number % 3, number.to_string()));
}
