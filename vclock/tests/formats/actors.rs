//! Values keep their actors in JSON, YAML and TOML, even actors that look like another type or sort differently as text.

use std::net::SocketAddr;

use quorate_machine::NodeId;
use quorate_sim::harness::formats::{Value, through_both};
use quorate_vclock::{
    CausalContext, Dot, DotRange, LamportStamp, Siblings, VClock,
    wire::{Actor, Limits, Wire},
};
use serde::{Deserialize, Serialize};

const NAMES: [&str; 16] = [
    "",
    "1",
    "01",
    "10",
    "9",
    "1e3",
    "0x1f",
    "true",
    "no",
    "null",
    "~",
    "<<",
    " b",
    "a.b",
    "é",
    "2024-01-01",
];

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Field<T> {
    value: T,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged<T> {
    Write { value: T },
}

/// A value in a plain field, and in the two places where serde buffers its input.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Document<T> {
    plain: T,
    tagged: Tagged<T>,
    #[serde(flatten)]
    flattened: Field<T>,
}

fn through_text<T: Value>(value: T) {
    through_both(&value);

    let tagged = Tagged::Write { value: value.clone() };
    let document = Document { plain: value.clone(), tagged, flattened: Field { value } };

    let json = serde_json::to_string(&document).unwrap();
    assert_eq!(serde_json::from_str::<Document<T>>(&json).unwrap(), document, "{json}");
    let yaml = yaml_serde::to_string(&document).unwrap();
    assert_eq!(yaml_serde::from_str::<Document<T>>(&yaml).unwrap(), document, "{yaml}");
    let toml = toml::to_string(&document).unwrap();
    assert_eq!(toml::from_str::<Document<T>>(&toml).unwrap(), document, "{toml}");
}

fn through_wire<T: Value + Wire>(value: &T) {
    let bytes = value.to_bytes();
    assert_eq!(bytes.len(), value.encoded_len(), "{value:?}");
    assert_eq!(T::decode(&bytes, &Limits::default()).as_ref(), Ok(value));
}

fn clock<A: Ord + Clone>(actors: &[A]) -> VClock<A> {
    let counters = [1, 300, 1 << 53].into_iter().cycle();
    actors.iter().cloned().zip(counters).collect()
}

fn context<A: Ord + Clone>(actors: &[A]) -> CausalContext<A> {
    let dots = |actor: &A| [1, 2, 70].map(|counter| Dot::new(actor.clone(), counter).unwrap());
    actors.iter().flat_map(dots).collect()
}

fn siblings<A: Ord + Clone>(actors: &[A]) -> Siblings<A, VClock<A>> {
    let mut siblings = Siblings::new();
    for actor in actors {
        assert!(siblings.update(&VClock::new(), actor.clone(), clock(actors)).is_ok());
    }
    siblings
}

/// All maps by actor share one implementation of `serde`, so a clock stands for them.
fn check_clock<A: Value + Ord>(actors: &[A]) {
    for count in [0, 1, actors.len()] {
        through_text(clock(&actors[..count]));
    }
}

fn check_clock_and_wire<A: Value + Actor>(actors: &[A]) {
    check_clock(actors);
    through_wire(&clock(actors));
    through_wire(&context(actors));
    through_wire(&siblings(actors));
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Region {
    West,
    East,
}

#[test]
fn a_clock_round_trips_with_every_type_of_actor() {
    check_clock_and_wire(&[0, 9, 10, u64::MAX]);
    check_clock_and_wire(&[NodeId(9), NodeId(10), NodeId(u64::MAX)]);
    check_clock_and_wire(&NAMES.map(String::from));
    check_clock_and_wire(&[[0_u8; 16], [255; 16], [7; 16]]);
    check_clock_and_wire(&[vec![], vec![0_u8], vec![0, 255]]);
    check_clock_and_wire(&[("a".to_owned(), 10_u32), ("a".to_owned(), 9), ("1".to_owned(), u32::MAX)]);

    check_clock(&[-10_i64, -9, 0, i64::MAX]);
    check_clock(&[Region::West, Region::East]);
    // Like most UUID types, an address is text for people, and bytes in a binary format.
    check_clock(&["10.0.0.1:80", "[::1]:80"].map(|text| text.parse::<SocketAddr>().unwrap()));
}

#[test]
fn every_value_round_trips_with_misleading_names() {
    let names = NAMES.map(String::from);
    through_text((context(&names), siblings(&names)));

    for name in names {
        let dot = Dot::new(name.clone(), 7).unwrap();
        let range = DotRange::new(name.clone(), 2, 9).unwrap();
        through_text((dot, range, LamportStamp::new(5, name)));
    }
}
