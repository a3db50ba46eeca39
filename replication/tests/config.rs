//! Settings from configuration files.

use std::time::Duration;

use quorate_replication::{
    NodeId,
    store::{Config, Copies},
};
use serde_json::from_str;

fn read(json: &str) -> Result<Config, String> {
    from_str(json).map_err(|error| error.to_string())
}

#[test]
fn missing_fields_get_their_defaults() {
    let defaults = Config::new(NodeId(1), [NodeId(1), NodeId(2)]);
    assert_eq!(read(r#"{"id": 1, "members": [1, 2]}"#), Ok(defaults.clone()));
    let config = Config { give_up_after: Duration::from_secs(9), siblings_max: 4, ..defaults };
    let json = r#"{"id": 1, "members": [1, 2], "give_up_after": {"secs": 9, "nanos": 0}, "siblings_max": 4}"#;
    assert_eq!(read(json), Ok(config.clone()));
    assert_eq!(postcard::from_bytes(&postcard::to_vec(&config).unwrap()), Ok(config));
}

#[test]
fn invalid_settings_are_rejected() {
    for (json, message) in [
        (r#"{"members": [0, 1]}"#, "missing field `id`"),
        (r#"{"id": 3, "members": [1, 2]}"#, "include this one, n3"),
        (r#"{"id": 1, "members": [1], "bytes_max": 0}"#, "bytes_max must not be zero"),
        (r#"{"id": 1, "members": [1], "max_bytes": 9}"#, "unknown field `max_bytes`"),
    ] {
        let error = read(json).unwrap_err();
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn consistency_levels_are_read_by_name() {
    assert_eq!(
        from_str(r#"["one", "majority", "all"]"#).ok(),
        Some([Copies::One, Copies::Majority, Copies::All])
    );
}

#[test]
fn a_cluster_has_at_most_64_members() {
    assert!(Config::new(NodeId(1), (1..=64).map(NodeId)).validate().is_ok());
    assert!(Config::new(NodeId(1), (1..=65).map(NodeId)).validate().is_err());
}
