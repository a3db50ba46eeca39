//! The forms of single values, and their errors.

use std::{collections::BTreeMap, time::Duration};

use quorate_hashring::{
    Hashing, MaglevSize, Node, Ring, RingDialect, Weight, bounded::LoadFactor, range::LoadLimits,
};
use quorate_machine::{Chance, NodeId};
use quorate_phi_detector::{
    model::{AnyModel, Timeout},
    monitor,
};
use quorate_quorum::Voters;
use quorate_raft::Config;
use serde::Deserialize;
use serde_json::{Value, json};

use super::loaders::{LOADERS, Loader};

fn read_duration(loader: Loader, duration: &Value) -> Result<Duration, String> {
    let config: Config = loader.load(&json!({ "id": 1, "voters": [1], "heartbeat": duration }))?;
    Ok(config.heartbeat)
}

/// `quorate-hashring` depends on none of our crates, so it calls jiff by itself.
fn read_hashring_duration(loader: Loader, duration: &Value) -> Result<Duration, String> {
    let limits: LoadLimits = loader.load(&json!({ "calm": duration }))?;
    Ok(limits.calm)
}

fn read_voters(loader: Loader, voters: &Value) -> Result<Voters, String> {
    let config: Config = loader.load(&json!({ "id": 1, "voters": voters }))?;
    Ok(config.voters)
}

#[test]
fn a_duration_is_read_exactly() {
    let cases = [
        (json!("7ns"), Duration::from_nanos(7)),
        (json!("7us"), Duration::from_micros(7)),
        (json!("500ms"), Duration::from_millis(500)),
        (json!("1.05s"), Duration::from_millis(1_050)),
        (json!("1 s"), Duration::from_secs(1)),
        (json!("2m"), Duration::from_secs(120)),
        (json!("2min"), Duration::from_secs(120)),
        (json!("0.25h"), Duration::from_mins(15)),
        (json!("2d"), Duration::from_hours(48)),
        (json!("1m30s"), Duration::from_secs(90)),
        (json!("1d 12h"), Duration::from_hours(36)),
        (json!("1.5m"), Duration::from_secs(90)),
        (json!("00:05:00"), Duration::from_mins(5)),
        (json!("36500d"), Duration::from_hours(36_500 * 24)),
        (json!(format!("{:?}", Duration::from_nanos(1_500))), Duration::from_nanos(1_500)),
        (json!({ "secs": 1, "nanos": 2 }), Duration::new(1, 2)),
        (json!({ "secs": i64::MAX, "nanos": 0 }), Duration::from_secs(i64::MAX.unsigned_abs())),
    ];
    for loader in LOADERS {
        for (value, duration) in &cases {
            assert_eq!(read_duration(loader, value), Ok(*duration), "{loader:?}: {value}");
            assert_eq!(read_hashring_duration(loader, value), Ok(*duration), "{loader:?}: {value}");
        }
    }
}

#[test]
fn the_error_of_a_duration_shows_the_form() {
    let malformed = ["", "s", "500", "-1s", "1.+5s", "1.s", "1,500ms", "1e3s", "1M", "1mo", "150-300ms"];
    let ambiguous = ["1m30", "05:00", "1 500ms", "150ms 300ms", "1s-2s", "1y", "P1M", "1s ago", "-PT1S"];
    let out_of_range =
        ["0.5ns", "18446744073709551615s", "999999999999.5h", "99999999999999999999999999999999999d"];
    let texts = malformed.into_iter().chain(ambiguous).chain(out_of_range).map(Value::from);

    for value in texts.chain([json!(500), json!(0.5), json!([150, 300])]) {
        for loader in LOADERS {
            for read in [read_duration, read_hashring_duration] {
                let error = read(loader, &value).unwrap_err();
                assert!(error.contains(r#"such as "500ms""#), "{loader:?}: {value}: {error}");
            }
        }
    }
}

#[test]
fn voters_are_a_list_of_ids_or_of_both_sides() {
    let ids = [1, 2, 3].map(NodeId);
    let majority = Voters::majority(ids).unwrap();
    let joint = Voters::joint([NodeId(4)], ids).unwrap();

    for loader in LOADERS {
        for voters in [json!([3, 1, 2]), json!([[1, 2, 3]]), json!([[1, 2, 3], []])] {
            assert_eq!(read_voters(loader, &voters).as_ref(), Ok(&majority), "{loader:?}: {voters}");
        }
        assert_eq!(read_voters(loader, &json!([[1, 2, 3], [4]])).as_ref(), Ok(&joint), "{loader:?}");

        for voters in [json!([]), json!([1, 1]), json!([-1]), json!([1, [2]]), json!([[1], [2], [3]])] {
            assert!(read_voters(loader, &voters).is_err(), "{loader:?}: {voters}");
        }
    }
    assert_eq!(Loader::Toml.load(&json!([1, 2, 3])), Ok(majority));
}

#[test]
fn yaml_may_have_tags() {
    let file = "{ id: 1, voters: !Voters { incoming: [1] }, heartbeat: !Duration { secs: 2, nanos: 0 } }";
    assert_eq!(yaml_serde::from_str::<Config>(file).unwrap().heartbeat, Duration::from_secs(2));
}

#[test]
fn ron_reads_no_bare_word_as_off() {
    let read_beat = |beat: &str| {
        let file = format!(r#"(id: (1), model: (timeout: "9s"), levels: [1.0], beat: {beat})"#);
        ron::from_str::<monitor::Config<AnyModel>>(&file).map(|config| config.beat)
    };

    assert_eq!(read_beat(r#""off""#), Ok(None));
    for beat in [r#""2s""#, "(secs: 2, nanos: 0)", "Duration(secs: 2, nanos: 0)"] {
        let expected = Ok(Some(Duration::from_secs(2)));
        assert_eq!(read_beat(beat), expected, "{beat}");
        assert_eq!(read_beat(&format!("Some({beat})")), expected, "{beat}");
    }
    for beat in ["off", "None", "auto", "Some(auto)", "2"] {
        let error = read_beat(beat).unwrap_err().to_string();
        assert!(error.contains(r#"such as "500ms""#), "{beat}: {error}");
    }
}

#[test]
fn flattened_values_leave_the_other_fields_alone() {
    #[derive(Deserialize)]
    struct Settings {
        #[serde(flatten)]
        _voters: Voters,
        #[serde(flatten)]
        _model: AnyModel,
        #[serde(flatten)]
        _hashing: Hashing,
        #[serde(flatten)]
        rest: BTreeMap<String, String>,
    }

    let file = json!({ "host": "a", "incoming": [1], "timeout": "3s", "id": "redis-slot/1" });
    for loader in [Loader::Json, Loader::Toml, Loader::Yaml] {
        let settings: Settings = loader.load(&file).unwrap();
        assert_eq!(settings.rest.keys().collect::<Vec<_>>(), ["host"], "{loader:?}");
    }
}

#[test]
fn a_variant_has_its_own_data_and_no_other() {
    for loader in LOADERS {
        assert!(loader.load::<AnyModel>(&json!("timeout")).is_err(), "{loader:?}");
        assert!(loader.load::<AnyModel>(&json!({})).is_err(), "{loader:?}");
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
        assert_eq!(loader.load(&json!(1_000_001)), Ok(Chance::ALWAYS));
        assert!(loader.load::<Weight>(&json!(0)).is_err());
        assert!(loader.load::<LoadFactor>(&json!(99)).is_err());
        assert!(loader.load::<MaglevSize>(&json!(250)).is_err());
        assert!(loader.load::<Timeout>(&json!("2d")).is_err());
        assert!(loader.load::<Hashing>(&json!({ "id": "sip13/1" })).is_err(), "a secret key has no default");
    }
}
