//! Settings in configuration files of all formats.

use core::time::Duration;

use quorate_machine::Chance;
use quorate_phi_detector::{
    model::{AnyModel, Timeout, compatible},
    monitor,
};
use quorate_subjects::config_files::{LOADERS, assert_other_fields_remain, check, check_table, millis};
use serde_json::json;

#[test]
fn every_type_of_settings_is_read() {
    let short = millis(500);
    let long = millis(10_000);
    let decay = json!({ "samples": 100, "longest": long });
    let window = json!({ "samples": 100, "longest": long, "beyond": "clamp" });
    let models = [
        json!({ "timeout": long }),
        json!({ "normal": { "memory": window, "deviation_min": short, "first": short, "pause": long } }),
        json!({ "normal_decay": { "memory": decay, "deviation_min": short, "first": short } }),
        json!({ "exponential": { "memory": window, "first": short } }),
        json!({ "tail": { "window": window, "deviation_min": short, "first": short } }),
        json!({ "chen": { "samples": 100, "interval": short, "margin": short, "shift": long } }),
    ];
    for model in models {
        let config = json!({ "id": 1, "model": model, "levels": [1, 5.5], "beat": short, "stall": "off" });
        check_table::<monitor::Config<AnyModel>>(&config);
    }

    check_table::<compatible::Akka>(&json!({ "threshold": 8, "min_std_deviation": short }));
    check_table::<compatible::Cassandra>(&json!({ "max_interval": long }));
    check_table::<compatible::Chitchat>(&json!({ "initial_interval": short }));
    check::<Chance>(&json!(1_000));
}

#[test]
fn a_flattened_model_leaves_the_other_fields_alone() {
    assert_other_fields_remain::<AnyModel>(&json!({ "timeout": "3s" }));
}

#[test]
fn ron_reads_no_bare_word_as_off() {
    let read_beat = |beat: &str| {
        let file = format!(r#"(id: (1), model: (timeout: "9s"), levels: [1.0], beat: {beat})"#);
        ron::from_str::<monitor::Config<AnyModel>>(&file).map(|config| config.beat)
    };

    assert_eq!(read_beat(r#""off""#), Ok(None));
    for beat in [r#""2s""#, "(secs: 2, nanos: 0)", "Duration(secs: 2, nanos: 0)"] {
        let expected = Ok(Some(Duration::from_secs(2)));
        assert_eq!(read_beat(beat), expected, "{beat}");
        assert_eq!(read_beat(&format!("Some({beat})")), expected, "{beat}");
    }
    for beat in ["off", "None", "auto", "Some(auto)", "2"] {
        let error = read_beat(beat).unwrap_err().to_string();
        assert!(error.contains(r#"such as "500ms""#), "{beat}: {error}");
    }
}

#[test]
fn a_variant_has_its_own_data_and_no_other() {
    for loader in LOADERS {
        assert!(loader.load::<AnyModel>(&json!("timeout")).is_err(), "{loader:?}");
        assert!(loader.load::<AnyModel>(&json!({})).is_err(), "{loader:?}");
    }
}

#[test]
fn a_value_obeys_the_limits_of_its_constructor() {
    for loader in LOADERS {
        assert_eq!(loader.load(&json!(1_000_001)), Ok(Chance::ALWAYS));
        assert!(loader.load::<Timeout>(&json!("2d")).is_err());
    }
}
