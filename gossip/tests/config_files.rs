//! Settings in configuration files of all formats.

use quorate_subjects::config_files::{check_table, millis};
use serde_json::json;

#[test]
fn every_type_of_settings_is_read() {
    for address in [json!("10.0.0.1:7946"), json!("[::1]:7946"), json!([255, 0])] {
        let config = json!({ "id": 1, "address": address, "probe_every": millis(1_500) });
        check_table::<quorate_gossip::Config>(&config);

        let builder = json!({ "id": 1, "address": address, "preset": "wan", "tombstone_ttl": millis(500) });
        check_table::<quorate_gossip::Builder>(&builder);
    }
}
