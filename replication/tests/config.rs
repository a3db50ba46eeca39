//! Settings from configuration files.

use std::time::Duration;

use quorate_replication::{
    NodeId,
    follower::{Epochs, LogId},
    store::{Config, Copies},
};
use serde_json::{from_str, json};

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
        (r#"{"id": 1, "members": [1, 2], "lost": [2]}"#, "n2 is in both"),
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

#[test]
fn an_empty_value_is_an_error() {
    let whole = json!(Config::new(NodeId(1), [NodeId(1)]));
    for field in whole.as_object().unwrap().keys() {
        for empty in [json!(null), json!("")] {
            let mut file = whole.clone();
            file[field] = empty;
            assert!(read(&file.to_string()).is_err(), "{file}");
        }
    }
}

#[test]
fn only_a_possible_history_of_epochs_is_read() {
    let read = |ends: &[(u64, u64)]| {
        let ends: Vec<_> =
            ends.iter().map(|(epoch, index)| json!({ "epoch": epoch, "index": index })).collect();
        serde_json::from_value::<Epochs>(json!({ "ends": ends })).ok()
    };

    let mut epochs = Epochs::new(LogId::LEGACY);
    assert_eq!(read(&[]).as_ref(), Some(&epochs));
    for (epoch, entries) in [(0, 2), (3, 1), (4, u64::MAX), (5, 1)] {
        epochs.append(epoch, entries);
    }
    assert_eq!(read(&[(0, 2), (3, 3), (4, u64::MAX), (5, u64::MAX)]), Some(epochs));

    for ends in [
        [(0, 0), (2, 5)],
        [(1, 0), (2, 0)],
        [(1, 5), (2, 5)],
        [(1, 5), (2, 4)],
        [(1, 4), (1, 5)],
        [(2, 4), (1, 5)],
    ] {
        assert_eq!(read(&ends), None, "{ends:?}");
    }
}
