//! The settings of a log in configuration files. An omitted setting follows those that it depends on, and one that is given
//! stays as it is.
//!
//! The tests of Raft and of Paxos both include this file, in a module that imports their types.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::time::Duration;

use quorate_machine::{Lab, NodeId};
use quorate_subjects::config_files::{
    Loader, assert_no_setting_may_be_empty, assert_reads, check_table, millis, with,
};
use serde_json::{Value, json};

use super::{Command, Config, Event, Node, Voters};

const ID: NodeId = NodeId(1);
const SECOND: Duration = Duration::from_secs(1);

pub(super) fn defaults() -> Config {
    Config::new(ID, Voters::majority([ID]).unwrap())
}

pub(super) fn with_identity(settings: Value) -> Value {
    with(settings, &json!({ "id": 1, "voters": [1] }))
}

#[test]
fn every_type_of_settings_is_read() {
    for voters in [json!([1, 2, 3]), json!({ "incoming": [1, 2, 3], "outgoing": [1, 4] })] {
        check_table::<Config>(&json!({ "id": 1, "voters": voters, "election_timeout": millis(10_000) }));
    }
}

#[test]
fn no_setting_may_be_empty() {
    assert_no_setting_may_be_empty(&defaults());
}

#[test]
fn an_election_timeout_scales_the_other_timeouts() {
    for millis in [60, 300, 5_000] {
        let timeout = Duration::from_millis(millis);
        let config = defaults().with_election_timeout(timeout);

        let mut file = with_identity(json!({ "election_timeout": format!("{millis}ms") }));
        assert_reads(&file, &config);

        file["disk_timeout"] = json!("1s");
        assert_reads(&file, &Config { disk_timeout: SECOND, ..config });
    }
}

/// The syncs of three nodes take 1.2 s. Their files set only an election timeout of 5 s.
#[test]
#[allow(clippy::useless_conversion, reason = "Raft starts from a builder")]
fn a_long_election_timeout_is_enough_for_slow_disks() {
    let mut lab = Lab::<Node>::new();
    for id in 1..=3 {
        let file = json!({ "id": id, "voters": [1, 2, 3], "election_timeout": "5s" });
        lab.start(NodeId(id), Loader::Toml.load::<Config>(&file).unwrap().into()).unwrap();
        lab.delay_disk(NodeId(id), Duration::from_millis(1_200));
    }

    for command in [Command::NewCluster, Command::Propose("x".into())] {
        lab.submit(ID, command);
        lab.run(60 * SECOND);
    }
    assert!(lab.take_events().iter().any(|(_, event)| matches!(event, Event::Proposed { .. })));
}

/// `batch_bytes_max` must be the same on all nodes, so a file must give the same sizes in every release.
#[test]
fn sizes_that_fit_the_defaults_change_no_other_size() {
    for sizes in [
        json!({ "proposal_bytes_max": 1_050_000 }),
        json!({ "proposal_bytes_max": 1_052_480 }),
        json!({ "snapshot_part_bytes_max": 1_050_000 }),
        json!({ "batch_bytes_max": 1_050_000 }),
        json!({ "batch_bytes_max": 300_000, "proposal_bytes_max": 1_000 }),
        json!({ "batch_bytes_max": 60_000, "proposal_bytes_max": 1_000, "snapshot_part_bytes_max": 1_000 }),
    ] {
        let config: Config = Loader::Toml.load(&with_identity(sizes.clone())).unwrap();
        assert_eq!(json!(config), with(json!(defaults()), &sizes), "{sizes}");
    }
}

#[test]
fn a_large_batch_leaves_the_limit_of_proposals() {
    let batch_bytes_max = 8 << 20;
    let file = with_identity(json!({ "batch_bytes_max": batch_bytes_max }));
    assert_reads(&file, &Config { batch_bytes_max, ..defaults() });
}

#[test]
fn a_batch_fits_the_largest_proposal_and_chunk() {
    for field in ["proposal_bytes_max", "snapshot_part_bytes_max"] {
        for bytes in [1_052_480, 1_052_481, 4 << 20] {
            let file = with_identity(json!({ field: bytes }));
            assert_eq!(Loader::Toml.load::<Config>(&file).unwrap().validate(), Ok(()), "{file}");
        }
    }
}
