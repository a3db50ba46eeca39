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
