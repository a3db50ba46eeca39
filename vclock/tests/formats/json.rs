//! Values survive JSON and postcard, and inconsistent input is rejected.

use core::fmt::Debug;
use std::collections::BTreeMap;

use quorate_machine::NodeId;
use quorate_vclock::{CausalContext, Causality, DenseClock, Dot, DotRange, Siblings, VClock};
use serde::{Serialize, de::DeserializeOwned};

/// Serializes the value to JSON, `serde_json::Value` and postcard, and reads it back.
fn comes_back<T: Serialize + DeserializeOwned + PartialEq + Debug>(value: &T, json: &str) {
    assert_eq!(serde_json::to_string(value).unwrap(), json);
    assert_eq!(serde_json::from_str::<T>(json).as_ref().unwrap(), value);
    let tree = serde_json::to_value(value).unwrap();
    assert_eq!(&serde_json::from_value::<T>(tree).unwrap(), value);
    let bytes = postcard::to_vec(value).unwrap();
    assert_eq!(&postcard::from_bytes::<T>(&bytes).unwrap(), value);
}

#[test]
fn values_round_trip() {
    let named: VClock<String> = [("b".to_owned(), 2), ("a".to_owned(), 1)].into();
    comes_back(&named, r#"{"a":1,"b":2}"#);
    // `serde_json::Value` sorts its keys as text: 10 before 9.
    comes_back(&VClock::from([(9_u64, 1), (10, u64::MAX)]), r#"{"9":1,"10":18446744073709551615}"#);
    comes_back(&VClock::from([(NodeId(3), 4)]), r#"{"3":4}"#);
    comes_back(&VClock::<u8>::new(), "{}");
    comes_back(&Dot::new(7_u8, 3).unwrap(), r#"{"actor":7,"counter":3}"#);
    comes_back(&DotRange::new(7_u8, 3, 3).unwrap(), r#"{"actor":7,"first":3,"last":3}"#);
    comes_back(&Causality::Concurrent, r#""concurrent""#);
    let mut many = DenseClock::<40>::new();
    many.increment(39).unwrap();
    comes_back(&many, &format!("[{}1]", "0,".repeat(39)));
}

#[test]
fn contexts_round_trip_and_invalid_ones_are_rejected() {
    let dots = [(7, 1), (7, 2), (7, 4), (7, 64), (7, 65), (9, 3)];
    let context: CausalContext<u8> = dots.into_iter().filter_map(|(actor, at)| Dot::new(actor, at)).collect();
    comes_back(&context, r#"{"7":{"floor":2,"above":[4,64,65]},"9":{"floor":0,"above":[3]}}"#);
    let last = CausalContext::from_iter(Dot::new(7_u8, u64::MAX));
    comes_back(&last, r#"{"7":{"floor":0,"above":[18446744073709551615]}}"#);
    for wrong in [
        r#"{"7":{"floor":0,"above":[]}}"#,
        r#"{"7":{"floor":2,"above":[3]}}"#,
        r#"{"7":{"floor":2,"above":[5,4]}}"#,
        r#"{"7":{"floor":2,"above":[4,4]}}"#,
    ] {
        assert!(
            rejected::<CausalContext<u8>>(wrong).contains("ascending events above it that leave a gap"),
            "{wrong}"
        );
    }
    let twice = r#"{"7":{"floor":2,"above":[]},"7":{"floor":3,"above":[]}}"#;
    assert!(rejected::<CausalContext<u8>>(twice).contains("duplicate actor"));
    assert!(postcard::from_bytes::<CausalContext<u8>>(&[2, 9, 1, 0, 7, 1, 0]).is_err(), "9 before 7");
}

#[test]
fn siblings_round_trip_and_invalid_ones_are_rejected() {
    let mut key = Siblings::new();
    for value in ["x", "y"] {
        key.update(&VClock::new(), 7_u8, value.to_owned()).unwrap();
    }
    let read = key.context();
    key.update(&VClock::new(), 9, "z".to_owned()).unwrap();
    key.update(&read, 7, "w".to_owned()).unwrap();
    comes_back(&key, r#"{"7":{"seen":3,"values":["w"]},"9":{"seen":1,"values":["z"]}}"#);
    assert!(
        rejected::<Siblings<u8, u8>>(r#"{"7":{"seen":1,"values":[1,2]}}"#).contains("no more values than")
    );
    assert!(rejected::<Siblings<u8, u8>>(r#"{"7":{"seen":0,"values":[]}}"#).contains("nonzero"));
    let twice = r#"{"7":{"seen":1,"values":[]},"7":{"seen":1,"values":[]}}"#;
    assert!(rejected::<Siblings<u8, u8>>(twice).contains("duplicate actor"));
}

fn rejected<T: DeserializeOwned + Debug>(json: &str) -> String {
    serde_json::from_str::<T>(json).unwrap_err().to_string()
}

#[test]
fn inconsistent_input_is_rejected() {
    assert!(rejected::<VClock<String>>(r#"{"a":0,"a":1}"#).contains("duplicate actor"));
    assert!(rejected::<VClock<String>>(r#"{"a":1,"b":1,"a":2}"#).contains("duplicate actor"));
    assert!(rejected::<VClock<String>>(r#"{"a":-1}"#).contains("invalid value"));
    assert!(rejected::<VClock<String>>("7").contains("expected a map from actors to"));
    assert!(rejected::<VClock<u8>>(r#"{"256":1}"#).contains("expected u8"));
    assert!(rejected::<Dot<u8>>(r#"{"actor":1,"counter":0}"#).contains("nonzero"));
    assert!(rejected::<DotRange<u8>>(r#"{"actor":1,"first":3,"last":2}"#).contains("before the first"));
    assert!(rejected::<DenseClock<2>>("[1]").contains("expected 2 counters"));
    assert!(rejected::<DenseClock<2>>("[1,2,3]").contains("trailing characters"));
    let zero = postcard::to_vec(&BTreeMap::from([(1_u8, 0_u64)])).unwrap();
    assert!(postcard::from_bytes::<VClock<u8>>(&zero).is_err());
    // A count that the bytes cannot contain reserves no memory.
    assert!(postcard::from_bytes::<VClock<u64>>(&[0xff, 0xff, 0xff, 0xff, 0x0f, 1, 1]).is_err());
}

#[test]
fn the_order_of_json_keys_does_not_matter() {
    let clock: VClock<String> = serde_json::from_str(r#"{"b":2,"a":1}"#).unwrap();
    assert_eq!(clock.to_string(), "{a:1, b:2}");
}

#[test]
fn a_zero_counter_is_no_entry_in_json_as_in_text() {
    for (json, expected) in [(r#"{"phone":1,"laptop":0}"#, "{phone:1}"), (r#"{"laptop":0}"#, "{}")] {
        let clock: VClock<String> = serde_json::from_str(json).unwrap();
        assert_eq!(clock.to_string(), expected);
        assert_eq!(json.parse(), Ok(clock));
    }
}

#[test]
fn an_image_that_no_records_could_give_is_rejected() {
    use quorate_vclock::broadcast::Image;
    use serde_json::{from_value, json};

    let origin = json!({"node": 1, "birth": 1});
    let dot = |counter: u64| json!({"actor": origin, "counter": counter});
    let entry = json!({"dot": dot(2), "after": {}, "payload": {"Admit": 2}});
    let snapshot = json!({"cut": [[origin, 2]], "members": {"changes": {}}, "state": []});
    let read = |base: u64, key: u64| {
        let image = json!({"origin": origin, "snapshot": snapshot, "base": [[origin, base]], "entries": [[dot(key), entry]]});
        from_value::<Image>(image).map_err(|error| error.to_string())
    };

    assert_eq!(read(1, 2).unwrap().entries().count(), 1);
    assert!(read(1, 3).unwrap_err().contains("is stored as"));
    assert!(read(2, 2).unwrap_err().contains("both stored and dropped"));
    assert!(read(3, 2).unwrap_err().contains("that the snapshot does not include"));
}
