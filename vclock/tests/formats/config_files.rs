//! Settings in configuration files of all formats.

use quorate_subjects::config_files::{check_table, millis};
use serde_json::json;

#[test]
fn every_type_of_settings_is_read() {
    let config = json!({ "id": 1, "founders": [1, 2], "digest_interval": millis(700) });
    check_table::<quorate_vclock::broadcast::Config>(&config);
    check_table::<quorate_vclock::wire::Limits>(&json!({ "entries_max": 9 }));
    check_table::<quorate_vclock::itc::Limits>(&json!({ "depth_max": 9 }));
}
