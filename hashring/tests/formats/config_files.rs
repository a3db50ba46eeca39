//! Settings in configuration files of all formats.

use std::time::Duration;

use quorate_hashring::{
    Hashing, MaglevSize, Node, Nodes, Ring, RingDialect, Rule, SlotSpec, Weight, bounded::LoadFactor,
    plan::MoveLimits, range::LoadLimits,
};
use quorate_subjects::config_files::{
    LOADERS, Loader, assert_durations_are_exact, assert_empty_values_are_errors, assert_errors_show_the_form,
    assert_other_fields_remain, check, check_table, millis, yaml_serde,
};
use serde_json::{Value, json};

fn read_duration(loader: Loader, duration: &Value) -> Result<Duration, String> {
    let limits: LoadLimits = loader.load(&json!({ "calm": duration }))?;
    Ok(limits.calm)
}

#[test]
fn every_type_of_settings_is_read() {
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
fn no_setting_may_be_empty() {
    assert_empty_values_are_errors::<Node>(&json!(Node::new("a")), &[]);
    assert_empty_values_are_errors::<Rule>(&json!(Rule::copies(3)), &[]);
    assert_empty_values_are_errors::<SlotSpec>(
        &json!({ "count": 8, "copies": 3, "apart": 0, "tags": true }),
        &[],
    );
    assert_empty_values_are_errors::<MoveLimits>(&json!({ "per_source": 2, "in_all": 9 }), &[]);
    assert_empty_values_are_errors::<LoadLimits>(&json!(LoadLimits::default()), &[]);

    for empty in ["", "~", "null"] {
        assert!(yaml_serde::from_str::<Node>(&format!("name: a\npath:\n- {empty}")).is_err(), "{empty:?}");
    }
    assert!(yaml_serde::from_str::<Vec<Nodes>>("-").is_err());
    assert!(yaml_serde::from_str::<Vec<SlotSpec>>("-").is_err());
    assert!(yaml_serde::from_str::<Vec<MoveLimits>>("-").is_err());
    assert!(yaml_serde::from_str::<Vec<LoadLimits>>("-").is_err());
}

#[test]
fn a_duration_is_read_exactly() {
    assert_durations_are_exact(read_duration);
}

#[test]
fn the_error_of_a_duration_shows_the_form() {
    assert_errors_show_the_form(read_duration);
}

#[test]
fn a_flattened_hashing_leaves_the_other_fields_alone() {
    assert_other_fields_remain::<Hashing>(&json!({ "id": "redis-slot/1" }));
}

#[test]
fn a_variant_has_its_own_data_and_no_other() {
    for loader in LOADERS {
        assert!(loader.load::<RingDialect>(&json!("envoy")).is_err(), "{loader:?}");
        assert!(loader.load::<RingDialect>(&json!({ "twemproxy": { "copies": 3 } })).is_err(), "{loader:?}");
    }
}

#[test]
fn a_ring_is_read_as_yaml_and_ron_write_it() {
    for ring in [Ring::default(), Ring::with_dialect(RingDialect::Twemproxy)] {
        let ring = ring.with_hashing(Hashing::keyed([1, u64::MAX]));
        assert_eq!(yaml_serde::from_str::<Ring>(&yaml_serde::to_string(&ring).unwrap()).unwrap(), ring);
    }

    let mut ring = Ring::with_dialect(RingDialect::Envoy { size_min: 9 });
    ring.add_node(Node::new("a").within(["north"])).unwrap();
    assert_eq!(ron::from_str::<Ring>(&ron::to_string(&ring).unwrap()).unwrap(), ring);
}

#[test]
fn a_number_in_yaml_names_a_node_by_its_text() {
    let node: Node = yaml_serde::from_str("name: 0x10\npath: [1.10]").unwrap();
    assert_eq!(node, Node::new("0x10").within(["1.10"]));
}

#[test]
fn a_value_obeys_the_limits_of_its_constructor() {
    for loader in LOADERS {
        assert!(loader.load::<Weight>(&json!(0)).is_err());
        assert!(loader.load::<LoadFactor>(&json!(99)).is_err());
        assert!(loader.load::<MaglevSize>(&json!(250)).is_err());
        assert!(loader.load::<Hashing>(&json!({ "id": "sip13/1" })).is_err(), "a secret key has no default");
    }
}
