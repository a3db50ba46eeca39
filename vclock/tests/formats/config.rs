//! Settings from configuration files.

use std::time::Duration;

use quorate_vclock::{NodeId, broadcast::Config, itc, wire};
use serde_json::from_str;

fn read(more: &str) -> Result<Config, String> {
    from_str(&format!(r#"{{"id": 1, "founders": [1, 2]{more}}}"#)).map_err(|error| error.to_string())
}

#[test]
fn missing_fields_get_their_defaults() {
    let defaults = Config::new(NodeId(1), vec![NodeId(1), NodeId(2)]);
    assert_eq!(read(""), Ok(defaults.clone()));
    let config = Config { digest_interval: Duration::from_secs(2), window_max: 9, ..defaults };
    assert_eq!(read(r#", "digest_interval": {"secs": 2, "nanos": 0}, "window_max": 9"#), Ok(config.clone()));
    assert_eq!(postcard::from_bytes(&postcard::to_vec(&config).unwrap()), Ok(config));

    let limits = itc::Limits { depth_max: 9, ..itc::Limits::default() };
    assert_eq!(from_str(r#"{"depth_max": 9}"#).ok(), Some(limits));
    let limits = wire::Limits { entries_max: 9, ..wire::Limits::default() };
    assert_eq!(from_str(r#"{"entries_max": 9}"#).ok(), Some(limits));
}

#[test]
fn invalid_settings_are_rejected() {
    assert!(read(r#", "members_max": 1"#).unwrap_err().contains("2 initial members; at most 1 "));
    assert!(read(r#", "window": 9"#).unwrap_err().contains("unknown field `window`"));
    assert!(read(r#", "birth": 7"#).unwrap_err().contains("unknown field `birth`"));
    let error = from_str::<Config>(r#"{"id": 1}"#).unwrap_err();
    assert!(error.to_string().contains("missing field `founders`"));
}

#[test]
fn an_omitted_limit_follows_those_that_it_depends_on() {
    let defaults = read("").unwrap();
    assert_eq!((defaults.members_max, defaults.origins_max), (64, 1024));
    assert_eq!((defaults.batch_bytes_max, defaults.store_bytes_max), (1088 << 10, 256 << 20));

    let large = read(r#", "payload_bytes_max": 4194304"#).unwrap();
    assert!(large.batch_bytes_max > 4 << 20 && large.store_bytes_max > 512 << 20, "{large:?}");
    assert_eq!(read(r#", "payload_bytes_max": 100, "members_max": 2000"#).unwrap().origins_max, 2000);
    assert_eq!(Config::new(NodeId(1), (1..=100).map(NodeId).collect()).members_max, 100);

    // A smaller payload lowers nothing, because peers may still have the default.
    let small = read(r#", "payload_bytes_max": 100"#).unwrap();
    assert_eq!(small, Config { payload_bytes_max: 100, ..defaults });

    let error = read(r#", "payload_bytes_max": 4194304, "batch_bytes_max": 4194304"#).unwrap_err();
    assert!(error.contains("too small"), "{error}");
}

#[test]
fn an_omitted_limit_does_not_rise_beyond_a_given_one() {
    let origins_max = |limit: &str| {
        let config = read(&format!(r#", "payload_bytes_max": 100, "members_max": 2000, {limit}"#));
        config.unwrap().origins_max
    };

    assert_eq!(origins_max(r#""batch_bytes_max": 30914"#), 1024);
    assert_eq!(origins_max(r#""batch_bytes_max": 32768"#), 1085);
    assert_eq!(origins_max(r#""batch_bytes_max": 65536"#), 2000);
    assert_eq!(origins_max(r#""store_bytes_max": 131072000"#), 1085);
    assert_eq!(origins_max(r#""store_bytes_max": 262144000"#), 2000);
}

#[test]
fn a_list_of_ids_may_be_the_text_of_an_environment_variable() {
    let contacts = |text: &str| read(&format!(r#", "contacts": "{text}""#)).map(|config| config.contacts);

    assert_eq!(contacts("7"), Ok(vec![NodeId(7)]));
    assert_eq!(contacts("7,8, 9"), Ok(vec![NodeId(7), NodeId(8), NodeId(9)]));
    for text in ["", " ", "7,", ",7", "7,,8", "7 8", "off"] {
        let error = contacts(text).unwrap_err();
        assert!(error.contains("a list of node ids"), "{text:?}: {error}");
    }
}

#[test]
fn an_empty_value_is_an_error() {
    let defaults = serde_json::to_value(read("").unwrap()).unwrap();
    for field in defaults.as_object().unwrap().keys() {
        let mut file = format!("{field}:\n");
        for (required, value) in [("id", "1"), ("founders", "[1]")] {
            if required != field {
                file = format!("{file}{required}: {value}\n");
            }
        }
        let error = yaml_serde::from_str::<Config>(&file).unwrap_err().to_string();
        assert!(error.starts_with(field), "{file}: {error}");
    }

    let error = from_str::<Config>(r#"{"id": 1, "founders": []}"#).unwrap_err().to_string();
    assert!(error.contains("`founders` must list the initial members"), "{error}");
}
