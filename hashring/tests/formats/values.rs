//! What users do with any value: log it, and put it into messages of their own.
#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

use core::fmt::Debug;

use quorate_hashring::{
    Anchor, Bounded, Hashing, HotKeys, Hrw, Jump, JumpBack, Maglev, MaglevSize, ModN, Node, Nodes,
    Place as _, Plan, RangeMap, Ring, RingDialect, Rule, SlotSpec, Slots, Spread,
    bounded::LoadFactor,
    plan::{Fingerprint, Fraction, HashSpan, MoveLimits, Progress},
    range::LoadLimits,
};
use quorate_sim::harness::formats::{Adjacent, Value, round_trips, through_json};

const KEY: [u64; 2] = [987_654_321, u64::MAX - 123_456_789];
const SECRET: Hashing = Hashing::keyed(KEY);

fn nodes(count: u8) -> Nodes {
    Nodes::of((0..count).map(|number| Node::new(format!("n{number}")).within(["north"]))).unwrap()
}

fn slots(count: u32) -> Slots {
    Slots::new(SlotSpec { hashing: SECRET, count, ..SlotSpec::default() }).unwrap().with_nodes(nodes(2))
}

/// Its sums do not fit into 64 bits, nor exactly into a float.
fn plan_of_rings() -> Plan<HashSpan> {
    let mut old = Ring::new(Hashing::default(), Ring::VIRTUAL_NODES);
    old.add_at(Node::new("a"), vec![1]).unwrap();
    let mut new = old.clone();
    new.add_at(Node::new("b"), vec![(1 << 63) + 2]).unwrap();
    Plan::between(&old, &new, 1).unwrap()
}

#[test]
fn tables_round_trip() {
    let mut anchor = Anchor::new(SECRET).with_nodes(nodes(3)).unwrap();
    anchor.remove_node("n1").unwrap();
    round_trips(anchor);
    round_trips(Ring::new(SECRET, Ring::VIRTUAL_NODES).with_nodes(nodes(2)).unwrap());
    round_trips(Ring::with_dialect(RingDialect::Envoy { size_min: 8 }).with_nodes(nodes(2)).unwrap());
    round_trips(Ring::with_dialect(RingDialect::Twemproxy));
    round_trips(Hrw::new(SECRET).with_nodes(nodes(2)).unwrap());
    round_trips(ModN::new(SECRET).with_nodes(nodes(2)).unwrap());
    round_trips(Jump::new(SECRET).with_nodes(nodes(2)).unwrap());
    round_trips(JumpBack::new(SECRET).with_nodes(nodes(2)).unwrap());
    round_trips(Maglev::new(SECRET, MaglevSize::new(7).unwrap()).with_nodes(nodes(2)).unwrap());
    round_trips(slots(8));
    round_trips(RangeMap::<String, u64>::new(7));
    let mut keys = HotKeys::new(2).unwrap();
    keys.record(&7_u64, 3);
    round_trips(keys);
    round_trips((Rule::copies(3).even(0), LoadFactor::percent(125).unwrap(), Fingerprint::new(u64::MAX)));
    round_trips((LoadLimits::default(), MoveLimits::default(), SlotSpec::default()));
}

#[test]
fn a_node_that_looks_empty_keeps_its_binary_form_and_its_form_in_a_table() {
    for text in ["", "~", "null"] {
        for node in [Node::new(text), Node::new("a").within([text])] {
            let plain = serde_json::json!([{ "name": node.name(), "weight": 1, "path": node.path() }]);
            assert_eq!(serde_json::json!(Nodes::of([node.clone()]).unwrap()), plain);

            let bytes = postcard::to_vec(&(node.name(), 1_u32, node.path())).unwrap();
            assert_eq!(postcard::to_vec(&node).unwrap(), bytes);
            assert_eq!(postcard::from_bytes::<Node>(&bytes).unwrap(), node);
        }
    }
}

#[test]
fn plans_round_trip() {
    round_trips(Fraction::new(1, 4));
    round_trips(Fraction::new(u128::MAX - 1, u128::MAX));
    let plan = plan_of_rings();
    round_trips(Progress::new(&plan));
    round_trips(plan.moves().collect::<Vec<_>>());
    round_trips(plan.moved());
    through_json(&Adjacent::Write(plan.clone()));
    round_trips(plan);
    let old = slots(8);
    let mut new = slots(8);
    new.add(Node::new("new")).unwrap();
    round_trips(Plan::between(&old, &new.retargeted_evenly(new.nodes()).unwrap(), 1).unwrap());
}

/// An earlier release wrote this text and these bytes.
#[test]
fn plans_with_numbers_of_128_bits_are_still_read() {
    let text = r#"{"version":"plan/1","old":17584448521769631059,"new":16389167623358372597,"all":18446744073709551616,"unavoidable":9223372036854775809,"minimum":[1,2],"changes":[{"region":{"after":1,"to":9223372036854775810},"old":["a"],"new":["b"]}]}"#;
    let bytes = "06706c616e2f31d3fae2f9b9d8a084f401f5b5ef94eba381b9e30180808080808080808002818080808080808080010102010182808080808080808001010161010162";
    let plan = plan_of_rings();
    let written: Vec<_> = postcard::to_vec(&plan).unwrap().iter().map(|byte| format!("{byte:02x}")).collect();
    assert_eq!(written.concat(), bytes);
    assert_eq!(serde_json::from_str::<Plan<HashSpan>>(text).unwrap(), plan);
    let fraction = serde_json::from_str::<Fraction>("[18446744073709551617,36893488147419103232]");
    assert_eq!(fraction.unwrap(), Fraction::new((1 << 64) + 1, 1 << 65));
}

/// Rounds each number to a double, as `JSON.parse` does.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the numbers are unsigned integers"
)]
fn round_like_javascript(json: &mut serde_json::Value) {
    use serde_json::Value::{Array, Bool, Null, Number, Object, String};
    match json {
        Number(number) => *number = (number.as_f64().unwrap() as u64).into(),
        Array(items) => items.iter_mut().for_each(round_like_javascript),
        Object(fields) => fields.values_mut().for_each(round_like_javascript),
        Null | Bool(_) | String(_) => {}
    }
}

#[test]
fn tables_and_plans_pass_through_javascript_unchanged() {
    fn check<T: Value>(value: &T) {
        let mut json = serde_json::to_value(value).unwrap();
        round_like_javascript(&mut json);
        assert_eq!(&serde_json::from_value::<T>(json).unwrap(), value);
    }

    let mut ring = Ring::default().with_hashing(SECRET);
    ring.add_at(Node::new("a"), vec![(1 << 53) - 1, (1 << 53) + 1, u64::MAX - 1]).unwrap();
    check(&ring);
    check(&slots(8));
    check(&Hashing::Xxh64 { seed: KEY[1] });

    let plan = plan_of_rings();
    check(&plan);
    check(&plan.moved());
    check(&Progress::new(&plan));
}

/// Releases before 0.2 wrote the first text, and later ones write the second.
#[test]
fn a_ring_with_large_numbers_is_still_read() {
    let text = r#"{"version":"ring/1","hashing":{"id":"sip13/1","key":[987654321,18446744073586094826]},"tokens":{"per_weight":160},"nodes":[{"name":"a","weight":1,"path":[]}],"given":[[0,[18446744073709551614]]]}"#;
    let mut ring = Ring::default().with_hashing(SECRET);
    ring.add_at(Node::new("a"), vec![u64::MAX - 1]).unwrap();
    assert_eq!(serde_json::from_str::<Ring>(text).unwrap(), ring);

    let text = r#"{"version":"ring/1","hashing":{"id":"sip13/1","key":[987654321,"18446744073586094826"]},"tokens":{"per_weight":160},"nodes":[{"name":"a","weight":1,"path":[]}],"given":[[0,["18446744073709551614"]]]}"#;
    assert_eq!(serde_json::from_str::<Ring>(text).unwrap(), ring);
    assert_eq!(serde_json::to_string(&ring).unwrap(), text);
}

#[test]
fn malformed_wide_numbers_are_rejected() {
    for text in [r#""2/4""#, r#""1/0""#, r#""1""#, r#""1/x""#, "[1]", "[1,2,3]", "[1.0,2]", "[-1,2]"] {
        assert!(serde_json::from_str::<Fraction>(text).is_err(), "{text}");
    }
    let plan = serde_json::to_value(plan_of_rings()).unwrap();
    let mut both = plan.clone();
    let mut neither = plan;
    both["all"] = 1.into();
    neither.as_object_mut().unwrap().remove("sums");
    for plan in [both, neither] {
        assert!(serde_json::from_value::<Plan<HashSpan>>(plan).is_err());
    }
}

fn tables() -> Vec<Box<dyn Debug>> {
    let mut ring = Ring::new(SECRET, Ring::VIRTUAL_NODES).with_nodes(nodes(2)).unwrap();
    ring.add_at(Node::new("given"), (0..2_000).collect()).unwrap();
    let mut anchor = Anchor::new(SECRET).with_nodes(nodes(200)).unwrap();
    for number in 0..198 {
        anchor.remove_node(&format!("n{number}")).unwrap();
    }

    let mut pinned = slots(2_000);
    for slot in 0..2_000 {
        pinned.pin(pinned.epoch(), slot).unwrap();
    }

    vec![
        Box::new(Hashing::Sip24 { key: KEY }),
        Box::new(Bounded::new(ring.clone(), LoadFactor::percent(125).unwrap())),
        Box::new(Spread::new(ring.clone(), Rule::copies(2)).unwrap()),
        Box::new(ring),
        Box::new(anchor),
        Box::new(pinned),
        Box::new(Maglev::new(SECRET, MaglevSize::SMALL).with_nodes(nodes(2)).unwrap()),
        Box::new(Hrw::new(SECRET).with_nodes(nodes(2)).unwrap()),
        Box::new(ModN::new(SECRET)),
        Box::new(Jump::new(SECRET)),
        Box::new(JumpBack::new(SECRET)),
    ]
}

#[test]
fn debug_shows_no_secret() {
    for table in tables() {
        let text = format!("{table:?}");
        for secret in [KEY[0], KEY[1], SECRET.token("n0", 0)] {
            assert!(!text.contains(&secret.to_string()), "{text:.300}");
        }
    }
}

#[test]
fn debug_shows_no_lookup_table() {
    for table in tables() {
        let text = format!("{table:?}");
        assert!(text.len() < 1_000, "{} bytes: {text:.300}", text.len());
    }
}
