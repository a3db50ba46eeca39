//! Checks that range maps agree with a map from every single key.

use quickcheck::{Arbitrary, Gen, QuickCheck};
use quorate_hashring::{
    RangeMap,
    range::{MergeError, ReassignReason, SplitReason},
};
use quorate_sim::depth;

use super::range_model::{Map, Model, Op, step};

impl Arbitrary for Op {
    fn arbitrary(g: &mut Gen) -> Self {
        let stale = u8::arbitrary(g) < 20;
        match u8::arbitrary(g) % 5 {
            0..=2 => Self::Split { range: u8::arbitrary(g), at: u8::arbitrary(g), stale },
            3 => Self::Merge {
                left: u8::arbitrary(g),
                right: u8::arbitrary(g),
                next: bool::arbitrary(g),
                stale,
            },
            _ => Self::Assign { range: u8::arbitrary(g), value: u8::arbitrary(g) < 80, stale },
        }
    }
}

#[test]
pub(crate) fn ranges_are_a_map_from_each_key() {
    fn holds(ops: Vec<Op>) {
        let mut map = Map::new('a');
        let mut model = Model::new();

        // In the model, a range could start at the first key. In the map, the first range has no start, so
        // skip this split.
        let ops = ops.into_iter().filter(|op| !matches!(op, Op::Split { at: 0, .. }));
        for op in ops {
            step(&mut map, &mut model, op).unwrap();
        }
    }
    QuickCheck::new()
        .rng(Gen::from_size_and_seed(60, 7))
        .tests(depth::scaled(150))
        .quickcheck(holds as fn(Vec<Op>));
}

/// Requests that were sent before the range changed are rejected.
#[test]
pub(crate) fn a_stale_range_epoch_is_rejected() {
    let mut map: RangeMap<u8, char> = RangeMap::new('a');
    let all = map.locate(&0);
    let id = all.id;
    let seen = all.epoch;
    map.split(id, 100, seen).unwrap();
    let current = map.locate(&0).epoch;
    let before = map.clone();
    let refused = map.split(id, 50, seen).map_err(|error| (error.at, error.reason));
    assert_eq!(refused, Err((50, SplitReason::StaleEpoch { current })));

    let refused = map.assign(id, 'b', seen).map_err(|error| (error.value, error.reason));
    assert_eq!(refused, Err(('b', ReassignReason::StaleEpoch { current })), "an old epoch may assign");
    let right = map.locate(&100).id;
    let refused = map.merge((id, current), (right, seen));
    assert_eq!(refused, Err(MergeError::StaleEpoch { id: right, current }), "an old epoch may merge");
    assert_eq!(map, before, "a rejected change has changed something");
}

#[test]
fn a_range_ends_before_the_start_of_the_next() {
    let mut map: RangeMap<u8, char> = RangeMap::new('a');
    let (left, right) = map.split(map.locate(&0).id, 100, map.locate(&0).epoch).unwrap();
    assert!(map.span(0..100).map(|range| range.id).eq([left]));

    for (id, at) in [(left, 100), (right, 99)] {
        let error = map.split(id, at, map.get(id).unwrap().epoch).unwrap_err();
        assert_eq!(error.reason, SplitReason::Outside);
    }
}
