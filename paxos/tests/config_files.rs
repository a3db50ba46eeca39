//! Settings in configuration files of all formats.

#[path = "../../testing/subjects/tests/logs/config_files.rs"]
mod logs;

use std::time::Duration;

use quorate_paxos::{
    NodeId, Voters,
    log::{Command, Config, Event, Log as Node},
    registers,
};
use quorate_subjects::config_files::{assert_no_setting_may_be_empty, assert_reads, check_table, millis};
use serde_json::json;

use self::logs::{defaults, with_identity};

#[test]
fn a_small_batch_limits_proposals_and_chunks() {
    let file = with_identity(json!({ "batch_bytes_max": 60_000 }));
    assert_reads(&file, &defaults().with_max_message_bytes(60_000));
}

#[test]
fn the_settings_of_the_registers_are_read() {
    for voters in [json!([1, 2, 3]), json!({ "incoming": [1, 2, 3], "outgoing": [1, 4] })] {
        check_table::<registers::Config>(&json!({ "id": 1, "voters": voters, "backoff": millis(7) }));
    }
}

#[test]
fn no_setting_of_the_registers_may_be_empty() {
    assert_no_setting_may_be_empty(&registers::Config::new(NodeId(1), defaults().voters));
}

#[test]
fn a_timeout_leaves_time_for_retransmissions() {
    let mut config = registers::Config::new(NodeId(1), defaults().voters);
    config.resend_after = Duration::from_secs(5);
    config.outcome_timeout = Duration::from_secs(20);
    let mut file = with_identity(json!({ "resend_after": "5s" }));
    assert_reads(&file, &config);

    config.outcome_timeout = Duration::from_secs(1);
    file["outcome_timeout"] = json!("1s");
    assert_reads(&file, &config);
}
