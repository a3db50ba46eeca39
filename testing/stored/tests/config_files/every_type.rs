//! Every type that a configuration file can contain, on its own or inside another one. All loaders read it
//! alike, an unknown field at any depth is an error, and every duration may be text.

use std::{any::type_name, time::Duration};

use quorate_hashring::{
    Hashing, MaglevSize, Node, RingDialect, Rule, SlotSpec, bounded::LoadFactor, plan::MoveLimits,
    range::LoadLimits,
};
use quorate_machine::Chance;
use quorate_phi_detector::{
    model::{AnyModel, compatible},
    monitor,
};
use quorate_quorum::Voters;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use super::loaders::{Flattened, LOADERS, Loader};

/// Loads a file, and returns the encoding of the result. With it, the checks are compiled only once.
type Load = fn(Loader, &Value) -> Result<Vec<u8>, String>;

fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    postcard::to_vec(value).unwrap()
}

fn check<T: Serialize + DeserializeOwned>(file: &Value) {
    let name = type_name::<T>();
    let value: T = serde_json::from_value(file.clone()).unwrap();
    let expected = encode(&value);

    let yaml = yaml_serde::to_string(&value).unwrap();
    assert_eq!(encode::<T>(&yaml_serde::from_str(&yaml).unwrap()), expected, "{name} from {yaml}");
    assert_eq!(encode::<T>(&postcard::from_bytes(&expected).unwrap()), expected, "{name} from postcard");

    // What the type writes has every field, so no duration can be missing from this check.
    let complete = without_nulls(&serde_json::to_value(&value).unwrap());
    let load: Load = |loader, file| loader.load::<T>(file).map(|value| encode(&value));
    for loader in LOADERS {
        assert_is_read(name, load, loader, file, &expected);
        assert_is_read(name, load, loader, &complete, &expected);
        assert_unknown_fields_are_errors(name, load, loader, file);
    }
}

/// Also checks the type as part of the program's own table.
fn check_table<T: Serialize + DeserializeOwned>(file: &Value) {
    check::<T>(file);

    let name = type_name::<Flattened<T>>();
    let expected = encode::<T>(&serde_json::from_value(file.clone()).unwrap());
    let load: Load = |loader, file| loader.load::<Flattened<T>>(file).map(|outer| encode(&outer.part));
    // serde buffers flattened fields, which keeps a loader from converting text to numbers.
    for loader in [Loader::Json, Loader::Toml, Loader::Yaml] {
        assert_is_read(name, load, loader, file, &expected);
        assert_unknown_fields_are_errors(name, load, loader, file);
    }
}

fn assert_is_read(name: &str, load: Load, loader: Loader, file: &Value, expected: &[u8]) {
    for file in [file, &durations_as_text(file)] {
        assert_eq!(load(loader, file).as_deref(), Ok(expected), "{name}, {loader:?}: {file}");
    }
}

fn assert_unknown_fields_are_errors(name: &str, load: Load, loader: Loader, file: &Value) {
    for pointer in tables(file, "") {
        let mut misspelled = file.clone();
        misspelled.pointer_mut(&pointer).unwrap()["typo"] = json!(3);
        let Err(error) = load(loader, &misspelled) else { panic!("{name}, {loader:?} accepts {misspelled}") };

        // Beside the name of a variant, the format itself words the error.
        let is_variant = pointer == "/model" || (pointer.is_empty() && name.contains("RingDialect"));
        assert!(is_variant || error.contains("typo"), "{name}, {loader:?}: {misspelled}: {error}");
    }
}

/// The JSON pointers of all tables in a file.
pub(super) fn tables(value: &Value, pointer: &str) -> Vec<String> {
    let Some(table) = value.as_object() else { return Vec::new() };
    let mut pointers = vec![pointer.to_owned()];
    for (key, value) in table {
        pointers.extend(tables(value, &format!("{pointer}/{key}")));
    }
    pointers
}

pub(super) fn durations_as_text(value: &Value) -> Value {
    let Some(table) = value.as_object() else { return value.clone() };
    if let Ok(duration) = serde_json::from_value::<Duration>(value.clone()) {
        return format!("{duration:?}").into();
    }
    table.iter().map(|(key, value)| (key.clone(), durations_as_text(value))).collect()
}

/// TOML has no null.
fn without_nulls(value: &Value) -> Value {
    let Some(table) = value.as_object() else { return value.clone() };
    let present = table.iter().filter(|(_, value)| !value.is_null());
    present.map(|(key, value)| (key.clone(), without_nulls(value))).collect()
}

fn millis(millis: u64) -> Value {
    json!(Duration::from_millis(millis))
}

#[test]
fn raft_and_paxos() {
    for voters in [json!([1, 2, 3]), json!({ "incoming": [1, 2, 3], "outgoing": [1, 4] })] {
        let log = json!({ "id": 1, "voters": voters, "election_timeout": millis(10_000) });
        check_table::<quorate_raft::Config>(&log);
        check_table::<quorate_paxos::log::Config>(&log);

        let registers = json!({ "id": 1, "voters": voters, "backoff": millis(7) });
        check_table::<quorate_paxos::registers::Config>(&registers);
    }
    check_table::<Voters>(&json!({ "incoming": [1, 2, 3] }));
}

#[test]
fn gossip() {
    for address in [json!("10.0.0.1:7946"), json!("[::1]:7946"), json!([255, 0])] {
        let config = json!({ "id": 1, "address": address, "probe_every": millis(1_500) });
        check_table::<quorate_gossip::Config>(&config);

        let builder = json!({ "id": 1, "address": address, "preset": "wan", "tombstone_ttl": millis(500) });
        check_table::<quorate_gossip::Builder>(&builder);
    }
}

#[test]
fn transactions() {
    check_table::<quorate_txn::commit::Config>(&json!({ "id": 1, "vote_timeout": millis(700) }));
    check_table::<quorate_txn::saga::executor::Config>(&json!({ "id": 1, "retry_after": millis(700) }));
    check::<quorate_txn::saga::replicated::Settings>(&json!({ "retry_after": millis(700) }));
    check_table::<quorate_txn::three_phase::Config>(
        &json!({ "id": 1, "nodes": [1], "timeout": millis(700) }),
    );
}

#[test]
fn replication() {
    let config = json!({ "id": 1, "members": [1, 2], "give_up_after": millis(9_000) });
    check_table::<quorate_replication::store::Config>(&config);
    check::<quorate_replication::store::Copies>(&json!("majority"));
}

#[test]
fn clocks() {
    let config = json!({ "id": 1, "founders": [1, 2], "digest_interval": millis(700) });
    check_table::<quorate_vclock::broadcast::Config>(&config);
    check_table::<quorate_vclock::wire::Limits>(&json!({ "entries_max": 9 }));
    check_table::<quorate_vclock::itc::Limits>(&json!({ "depth_max": 9 }));
}

#[test]
fn hashring() {
    check::<SlotSpec>(&json!({ "hashing": { "id": "sip13/1", "key": [1, 2] }, "copies": 3, "apart": 0 }));
    check_table::<Hashing>(&json!({ "id": "redis-slot/1" }));
    check_table::<Node>(&json!({ "name": "a", "weight": 2 }));
    check_table::<Rule>(&json!({ "copies": 3, "limits": [[0, "Even"]] }));
    check::<MoveLimits>(&json!({ "per_source": 3, "size_in_all": 1_000 }));
    check::<LoadLimits>(&json!({ "window": millis(700) }));
    check::<LoadFactor>(&json!(125));
    check::<MaglevSize>(&json!(251));
    check::<RingDialect>(&json!("twemproxy"));
    check::<RingDialect>(&json!({ "envoy_listed": { "size_min": 9, "murmur2": true } }));
}

#[test]
fn failure_detectors() {
    let short = millis(500);
    let long = millis(10_000);
    let decay = json!({ "samples": 100, "longest": long });
    let window = json!({ "samples": 100, "longest": long, "beyond": "clamp" });
    let models = [
        json!({ "timeout": long }),
        json!({ "normal": { "memory": window, "deviation_min": short, "first": short, "pause": long } }),
        json!({ "normal_decay": { "memory": decay, "deviation_min": short, "first": short } }),
        json!({ "exponential": { "memory": window, "first": short } }),
        json!({ "tail": { "window": window, "deviation_min": short, "first": short } }),
        json!({ "chen": { "samples": 100, "interval": short, "margin": short, "shift": long } }),
    ];
    for model in models {
        let config = json!({ "id": 1, "model": model, "levels": [1, 5.5], "beat": short, "stall": "off" });
        check_table::<monitor::Config<AnyModel>>(&config);
    }

    check_table::<compatible::Akka>(&json!({ "threshold": 8, "min_std_deviation": short }));
    check_table::<compatible::Cassandra>(&json!({ "max_interval": long }));
    check_table::<compatible::Chitchat>(&json!({ "initial_interval": short }));
    check::<Chance>(&json!(1_000));
}
