//! Settings in configuration files of all formats.

#[path = "../../testing/subjects/tests/logs/config_files.rs"]
mod logs;

use std::time::Duration;

use quorate_raft::{Builder, Command, Config, Event, NodeId, RaftNode as Node, Voters};
use quorate_subjects::config_files::{
    LOADERS, Loader, assert_durations_are_exact, assert_errors_show_the_form, assert_other_fields_remain,
    check_table, yaml_serde,
};
use serde_json::{Value, json};

use self::logs::{defaults, with_identity};

fn read_duration(loader: Loader, duration: &Value) -> Result<Duration, String> {
    let config: Config = loader.load(&json!({ "id": 1, "voters": [1], "heartbeat": duration }))?;
    Ok(config.heartbeat)
}

fn read_voters(loader: Loader, voters: &Value) -> Result<Voters, String> {
    let config: Config = loader.load(&json!({ "id": 1, "voters": voters }))?;
    Ok(config.voters)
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
fn voters_are_read_alone_and_flattened() {
    check_table::<Voters>(&json!({ "incoming": [1, 2, 3] }));
    assert_other_fields_remain::<Voters>(&json!({ "incoming": [1] }));
}

#[test]
fn yaml_may_have_tags() {
    let file = "{ id: 1, voters: !Voters { incoming: [1] }, heartbeat: !Duration { secs: 2, nanos: 0 } }";
    assert_eq!(yaml_serde::from_str::<Config>(file).unwrap().heartbeat, Duration::from_secs(2));
}

#[test]
fn a_small_batch_limits_proposals_and_chunks() {
    let file = with_identity(json!({ "batch_bytes_max": 60_000 }));
    let expected = Builder::from(defaults()).max_message_bytes(60_000);
    assert_eq!(Loader::Toml.load::<Config>(&file).map(Builder::from), Ok(expected));
}
