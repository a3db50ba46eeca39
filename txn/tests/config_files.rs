//! Settings in configuration files of all formats.

use std::time::Duration;

use quorate_subjects::config_files::{
    assert_no_setting_may_be_empty, assert_reads, check, check_table, millis, yaml_serde,
};
use quorate_txn::{NodeId, commit, saga, three_phase};
use serde_json::json;

#[test]
fn every_type_of_settings_is_read() {
    check_table::<commit::Config>(&json!({ "id": 1, "vote_timeout": millis(700) }));
    check_table::<saga::executor::Config>(&json!({ "id": 1, "retry_after": millis(700) }));
    check::<saga::replicated::Settings>(&json!({ "retry_after": millis(700) }));
    check_table::<three_phase::Config>(&json!({ "id": 1, "nodes": [1], "timeout": millis(700) }));
}

#[test]
fn no_setting_may_be_empty() {
    let id = NodeId(1);
    assert_no_setting_may_be_empty(&commit::Config::new(id));
    assert_no_setting_may_be_empty(&saga::Config::new(id, Vec::new()));
    assert_no_setting_may_be_empty(&saga::replicated::Settings::default());
    assert_no_setting_may_be_empty(&three_phase::Config {
        id,
        nodes: vec![id],
        timeout: Duration::from_secs(1),
    });
}

#[test]
fn a_table_without_required_settings_may_not_be_empty() {
    assert!(yaml_serde::from_str::<Vec<saga::replicated::Settings>>("-").is_err());
}

#[test]
fn a_timeout_leaves_time_for_retransmissions() {
    let mut config = commit::Config::new(NodeId(1));
    config.resend_after = Duration::from_secs(5);
    config.vote_timeout = Duration::from_secs(20);
    let mut file = json!({ "id": 1, "resend_after": "5s" });
    assert_reads(&file, &config);

    config.vote_timeout = Duration::from_secs(1);
    file["vote_timeout"] = json!("1s");
    assert_reads(&file, &config);
}
