//! Checks of serialization: values survive it, and invalid input is rejected.

use std::{fmt::Debug, sync::Arc};

use quorate_hashring::{
    HotKeys, Node, Nodes, Place as _, Plan, RangeMap, SlotSpec, Slots,
    plan::{Fingerprint, Fraction, HashSpan, KeySpan, MoveLimits, Progress, Schedule},
    range::LoadLimits,
};
use quorate_machine::Rng;
use serde::{Serialize, de::DeserializeOwned};

use super::{
    plans::{change_nodes, plan_ignoring_zones, ring},
    tables::{drain, node, nodes, rebalanced, table},
};

fn returns<T: Serialize + DeserializeOwned + PartialEq + Debug>(value: &T) -> String {
    let json = serde_json::to_string(value).unwrap();
    let bytes = postcard::to_vec(value).unwrap();
    let one = serde_json::from_str::<T>(&json);
    let two = postcard::from_bytes::<T>(&bytes);
    assert_eq!(one.as_ref().ok(), Some(value), "{value:?} comes back as {one:?}");
    assert_eq!(two.as_ref().ok(), Some(value), "{value:?} comes back as {two:?}");
    json
}

#[test]
fn slots_and_plans_round_trip() {
    let mut rng = Rng::new(12);
    for round in 0..60 {
        let weights: Vec<u32> =
            (0..rng.below(6)).map(|_| 1 + u32::try_from(rng.below(3)).unwrap_or(0)).collect();
        let apart = (round % 2 == 0).then_some(0);
        let spec = SlotSpec { count: 30, copies: 2, apart, tags: round % 3 == 0, ..SlotSpec::default() };
        let mut old = table(spec, nodes(&weights, &["n", "s", "n", "w"]));
        returns(&old);
        old.add(Node::new("z").within(["e"])).unwrap();

        // Some slots are pinned, and some indexes are free.
        for slot in [3, 29] {
            old.pin(old.epoch(), slot).unwrap();
        }

        let new = rebalanced(&old);
        returns(&new);
        let plan = Plan::between(&old, &new, 2).unwrap();
        returns(&plan);
        let mut progress = Progress::new(&plan);
        let schedule = Schedule::new(&plan, MoveLimits::default(), |_| 1).unwrap();
        for _ in 0..rng.below(10) {
            for step in schedule.ready(&progress).unwrap() {
                progress.start(&step).unwrap();
                match rng.below(3) {
                    0 => {}
                    1 => progress.fail(&step).unwrap(),
                    _ => progress.finish(&step).unwrap(),
                }
            }
            progress = serde_json::from_str(&returns(&progress)).unwrap();
        }

        let rings = ring(&mut rng);
        let mut others = rings.clone();
        change_nodes(&mut others, &mut rng);
        returns(&plan_ignoring_zones(&rings, &others, 3));
    }
}

#[test]
fn ranges_and_counts_round_trip() {
    let mut rng = Rng::new(13);
    for _ in 0..60 {
        let mut map: RangeMap<u8, Vec<Arc<str>>> = RangeMap::new(vec!["a".into()]);
        let mut keys = HotKeys::new(4).unwrap();
        let before = map.clone();
        for _ in 0..rng.below(30) {
            let key = u8::try_from(rng.below(256)).unwrap_or(0);
            keys.record(&key, rng.below(5));
            let range = map.locate(&key);
            let id = range.id;
            let epoch = range.epoch;
            let end = range.end.copied();
            let _ = map.split(id, key, epoch);
            if let (Some(end), 0) = (end, key % 5) {
                let left = map.locate(&(end - 1));
                let right = map.locate(&end);
                map.merge((left.id, left.epoch), (right.id, right.epoch)).unwrap();
            }
            if key % 3 == 0 {
                let range = map.locate(&key);
                let id = range.id;
                let epoch = range.epoch;
                map.assign(id, vec!["b".into(), "a".into()], epoch).unwrap();
                map.assign(id, vec!["a".into()], map.get(id).unwrap().epoch).unwrap();
            }
        }

        returns(&map);
        returns(&keys);
        returns(&Plan::between_keyed_ranges(&before, &map, |key| vec![*key]).unwrap());
    }

    returns(&LoadLimits::default());
    returns(&MoveLimits::default());
}

/// The exact serialized form. Every later release must be able to read it.
#[test]
fn stored_formats_are_the_same_in_every_release() {
    let spec = SlotSpec { count: 4, copies: 2, ..SlotSpec::default() };
    let old = table(spec, [node("a", 1).within(["n"]), node("b", 2)]);
    let mut new = old.clone();
    new.add(node("c", 1)).unwrap();
    let [b, c] = ["b", "c"].map(|name| new.nodes().find(name).unwrap());
    new.assign(new.epoch(), 0, &[b, c]).unwrap();
    new.assign(new.epoch(), 1, &[c, b]).unwrap();

    let plan = Plan::between(&old, &new, 2).unwrap();
    let progress = Progress::new(&plan);
    assert_eq!(returns(&old), SLOTS);
    assert_eq!(returns(&plan), PLAN_WITH_STRINGS);
    assert_eq!(returns(&progress), PROGRESS.replace("5771194431036932323", r#""5771194431036932323""#));
    assert_eq!(Fingerprint::of(&new, 2).unwrap().to_string(), PRINT);

    // Releases before 0.2 wrote numbers instead of strings.
    assert_eq!(serde_json::from_str::<Plan<u32>>(PLAN).unwrap(), plan);
    assert_eq!(serde_json::from_str::<Progress>(PROGRESS).unwrap(), progress);
}

const SLOTS: &str = r#"{"version":"slots/1","hashing":{"id":"sip13/1","key":[0,0]},"count":4,"copies":2,"apart":null,"tags":false,"epoch":2,"nodes":[{"name":"a","weight":1,"path":["n"]},{"name":"b","weight":2,"path":[]}],"runs":[[1,[1,0]],[2,[0,1]],[1,[1,0]]],"pinned":[]}"#;
const PLAN: &str = r#"{"version":"plan/1","old":12954951705092601930,"new":3717434738212420509,"all":8,"unavoidable":2,"minimum":[1,4],"changes":[{"region":0,"old":["b","a"],"new":["b","c"]},{"region":1,"old":["a","b"],"new":["c","b"]}]}"#;
const PLAN_WITH_STRINGS: &str = r#"{"version":"plan/1","old":"12954951705092601930","new":"3717434738212420509","minimum":"1/4","changes":[{"region":0,"old":["b","a"],"new":["b","c"]},{"region":1,"old":["a","b"],"new":["c","b"]}],"sums":["8","2"]}"#;
const PROGRESS: &str =
    r#"{"version":"progress/1","plan":5771194431036932323,"stages":["Waiting","Waiting"],"failures":[]}"#;
const PRINT: &str = "3396fb32d6d93b9d";

fn refused<T: DeserializeOwned + Debug>(json: &str) {
    serde_json::from_str::<T>(json).expect_err(json);
}

/// Applies each change to valid JSON. The result must be rejected.
fn spoilt<T: DeserializeOwned + Debug>(json: &str, changes: &[(&str, &str)]) {
    assert!(serde_json::from_str::<T>(json).is_ok(), "{json} is not read");
    for (from, to) in changes {
        assert!(json.contains(from), "{from} is not in {json}");
        refused::<T>(&json.replacen(from, to, 1));
    }
}

#[test]
pub(crate) fn impossible_tables_and_plans_are_rejected() {
    spoilt::<Slots>(
        SLOTS,
        &[
            ("slots/1", "slots/2"),
            ("\"count\":4", "\"count\":5"),
            ("\"count\":4", "\"count\":0"),
            ("\"count\":4", "\"count\":4294967295"),
            ("\"copies\":2", "\"copies\":1"),
            ("\"copies\":2", "\"copies\":0"),
            ("\"copies\":2", "\"copies\":33"),
            ("\"epoch\":2", "\"epoch\":18446744073709551615"),
            ("[0,1]", "[0,0]"),
            ("[0,1]", "[0,2]"),
            ("[0,1]", "[]"),
            ("\"runs\":[[", "\"runs\":[[0,[0]],["),
            ("\"runs\":[[", "\"runs\":[[4294967295,[0]],["),
            ("\"pinned\":[]", "\"pinned\":[4]"),
            ("\"pinned\":[]", "\"pinned\":[2,1]"),
            ("\"pinned\":[]", "\"pinned\":[1,1]"),
            ("\"pinned\":[]", "\"pinned\":[],\"more\":1"),
        ],
    );
    let together = SLOTS.replace("\"apart\":null", "\"apart\":0").replace("\"path\":[]", "\"path\":[\"n\"]");
    refused::<Slots>(&together);
    spoilt::<Plan<u32>>(
        PLAN,
        &[("plan/1", "plan/0"), ("\"all\":8", "\"all\":1"), ("[1,4]", "[2,8]"), ("[1,4]", "[5,4]")],
    );
    spoilt::<Plan<u32>>(
        PLAN,
        &[
            (r#"["b","a"]"#, r#"["a","a"]"#),
            (r#"["b","c"]"#, r#"["c","c"]"#),
            ("\"region\":1", "\"region\":0"),
        ],
    );
    spoilt::<Progress>(
        PROGRESS,
        &[
            ("\"failures\":[]", "\"failures\":[[2,1]]"),
            ("\"failures\":[]", "\"failures\":[[0,0]]"),
            ("\"failures\":[]", "\"failures\":[[1,1],[0,1]]"),
            ("\"failures\":[]", "\"failures\":[[1,1],[1,1]]"),
            ("\"Waiting\"", "\"Gone\""),
            ("progress/1", "plan/1"),
        ],
    );
    let mut map: RangeMap<u8, u8> = RangeMap::new(1);

    for key in [10, 20, 30] {
        let range = map.locate(&key);
        let id = range.id;
        let epoch = range.epoch;
        map.split(id, key, epoch).unwrap();
    }
    spoilt::<RangeMap<u8, u8>>(
        &returns(&map),
        &[
            ("ranges/1", "range/1"),
            ("\"next\":4", "\"next\":3"),
            ("[[null,", "[[5,"),
            ("[10,1,", "[null,1,"),
            ("[10,1,", "[21,1,"),
            ("[10,1,", "[20,1,"),
            ("[10,1,", "[10,2,"),
            ("[10,1,", "[10,0,"),
        ],
    );
    refused::<RangeMap<u8, u8>>(r#"{"version":"ranges/1","next":4,"ranges":[]}"#);
}

#[test]
fn regions_out_of_order_are_not_read() {
    for spans in [
        "[[0,10],[5,20]]",
        "[[0,10],[20,15]]",
        "[[0,0],[0,5]]",
        "[[0,5],[0,5]]",
        "[[10,5],[2,8]]",
        "[[20,30],[10,25]]",
    ] {
        let spans: Vec<(u64, u64)> = serde_json::from_str(spans).unwrap();
        let spans: Vec<_> = spans.into_iter().map(|(after, to)| HashSpan { after, to }).collect();
        assert!(!in_order(&spans), "{spans:?} are in order");
    }

    for spans in [vec![(10, 5)], vec![(10, 5), (5, 10)], vec![(3, 3)], vec![(20, 30), (35, 40), (40, 10)]] {
        let spans: Vec<_> = spans.into_iter().map(|(after, to)| HashSpan { after, to }).collect();
        assert!(in_order(&spans), "{spans:?} are not in order");
    }

    let key = |start, end| KeySpan { start, end };
    assert!(in_order(&[key(None, Some(3)), key(Some(3), Some(9)), key(Some(10), None)]), "spans of keys");
    for wrong in [
        vec![key(Some(3), Some(3))],
        vec![key(Some(3), Some(2))],
        vec![key(Some(3), Some(5)), key(Some(4), None)],
        vec![key(None, None), key(Some(4), None)],
        vec![key(None, Some(4)), key(None, Some(5))],
    ] {
        assert!(!in_order(&wrong), "{wrong:?} are in order");
    }

    refused::<Fraction>("[1,0]");
    refused::<Fraction>("[0,5]");
    for json in [
        r#"{"version":"hot-keys/1","capacity":2,"total":5,"counted":[[1,5,0],[1,0,0]]}"#,
        r#"{"version":"hot-keys/1","capacity":2,"total":5,"counted":[[1,4,0],[2,2,0]]}"#,
        r#"{"version":"hot-keys/1","capacity":1,"total":5,"counted":[[1,4,0],[2,1,0]]}"#,
        r#"{"version":"hot-keys/1","capacity":2,"total":5,"counted":[[1,5,5]]}"#,
        r#"{"version":"hot-keys/1","capacity":2,"total":5,"counted":[[1,5,1]]}"#,
        r#"{"version":"hot-keys/1","capacity":2,"total":5,"counted":[[1,3,0],[1,2,0]]}"#,
        r#"{"version":"hot-keys/1","capacity":1,"total":5,"counted":[[1,5,5]]}"#,
        r#"{"version":"hot-keys/1","capacity":0,"total":0,"counted":[]}"#,
        r#"{"version":"hot-keys/1","capacity":99999999999,"total":0,"counted":[]}"#,
    ] {
        refused::<HotKeys<u8>>(json);
    }
}

fn in_order<R: quorate_hashring::plan::Region>(regions: &[R]) -> bool {
    R::are_in_order(&regions.iter().collect::<Vec<_>>())
}

/// A deserialized table places all keys like the original, whatever its indexes were.
#[test]
fn a_deserialized_table_places_alike() {
    let all = Nodes::of(["x", "a", "b", "c"].map(Node::new)).unwrap();
    let mut slots = Slots::new(SlotSpec { count: 64, ..SlotSpec::default() }).unwrap().with_nodes(all);
    slots = drain(&slots, &["x"]).unwrap();
    slots.remove("x").unwrap();
    let back: Slots = serde_json::from_str(&returns(&slots)).unwrap();
    for key in 0..500_u32 {
        let key = key.to_be_bytes();
        assert_eq!(back.locate(back.hash(&key)), slots.locate(slots.hash(&key)), "{key:?} has moved");
    }
    assert_eq!(back.epoch(), slots.epoch());
}
