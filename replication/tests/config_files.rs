//! Settings in configuration files of all formats.

use quorate_subjects::config_files::{check, check_table, millis};
use serde_json::json;

#[test]
fn every_type_of_settings_is_read() {
    let config = json!({ "id": 1, "members": [1, 2], "give_up_after": millis(9_000) });
    check_table::<quorate_replication::store::Config>(&config);
    check::<quorate_replication::store::Copies>(&json!("majority"));
}
