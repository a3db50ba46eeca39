//! Settings in configuration files.

use core::time::Duration;

use quorate_gossip::{Builder, Config, NodeId};
use serde_json::json;

#[test]
fn missing_fields_come_from_the_preset() {
    let read = |more: &str| toml::from_str::<Builder>(&format!("id = 3\naddress = 'a:1'\n{more}")).unwrap();
    assert_eq!(read(""), Builder::lan(NodeId(3), "a:1"));
    assert_eq!(read("preset = 'wan'"), Builder::wan(NodeId(3), "a:1"));
    let adjusted = Builder::wan(NodeId(3), "a:1").fanout(5).configure(|config| config.members_max = 9);
    assert_eq!(read("preset = 'wan'\nfanout = 5\nmembers_max = 9"), adjusted);
    let config = Config { members_max: 9, ..Config::new(NodeId(3), "a:1") };
    assert_eq!(toml::from_str("id = 3\naddress = 'a:1'\nmembers_max = 9"), Ok(config));
}

#[test]
fn a_config_has_every_setting() {
    let file = "id = 3\naddress = 'a:1'\npreset = 'wan'\nfanout = 6\ntombstone_ttl = '60s'";
    let builder = Builder::wan(NodeId(3), "a:1").fanout(6).tombstone_ttl(Duration::from_secs(60));
    assert_eq!(toml::from_str(file), Ok(Config::from(builder)));
}

#[test]
fn an_omitted_probe_timeout_fits_the_probe_interval() {
    for (more, millis) in [
        ("probe_every = '200ms'", 100),
        ("probe_every = '9s'", 300),
        ("preset = 'wan'\nprobe_every = '1s'", 500),
    ] {
        let config: Config = toml::from_str(&format!("id = 3\naddress = 'a:1'\n{more}")).unwrap();
        assert_eq!(config.probe_timeout, Duration::from_millis(millis), "{more}");
        assert_eq!(config.validate(), Ok(()));
    }
}

#[test]
fn an_empty_value_is_an_error() {
    let config = Config { tombstone_ttl: Some(Duration::from_secs(1)), ..Config::new(NodeId(3), "a:1") };
    let whole = json!(config);
    for field in whole.as_object().unwrap().keys() {
        for empty in [json!(null), json!("")] {
            let mut file = whole.clone();
            file[field] = empty;
            assert!(serde_json::from_value::<Config>(file.clone()).is_err(), "{file}");
        }
    }

    let file = json!({ "id": 3, "address": "a:1", "tombstone_ttl": null });
    let error = serde_json::from_value::<Config>(file).unwrap_err().to_string();
    assert!(error.contains("`tombstone_ttl` is empty"), "{error}");
}

#[test]
fn settings_without_a_tombstone_ttl_survive_a_round_trip() {
    let config = Config::new(NodeId(3), "a:1");
    assert_eq!(serde_json::from_value::<Config>(json!(config)).unwrap(), config);
    assert_eq!(postcard::from_bytes(&postcard::to_vec(&config).unwrap()), Ok(config));
}

#[test]
fn errors_name_the_field() {
    let error = |text| toml::from_str::<Builder>(text).unwrap_err().message().to_owned();
    assert!(error("address = 'a:1'").contains("missing field `id`"));
    assert!(error("id = 3\naddress = 'a:1'\nfan_out = 5").contains("unknown field `fan_out`"));
    assert!(error("id = 3\naddress = 'a:1'\npreset = 'man'").contains("expected `lan` or `wan`"));
}

#[test]
fn settings_survive_a_round_trip() {
    for address in [&b"a:1"[..], &[0xff, 0]] {
        let builder = Builder::wan(NodeId(3), address)
            .indirect_probes(0)
            .suspicion_multiplier(9)
            .tombstone_ttl(Duration::from_millis(1_500))
            .configure(|config| config.probe_timeout = config.probe_every / 2)
            .configure(|config| config.forget_after /= 2);
        assert_eq!(builder.config().validate(), Ok(()), "the timeout may be half of the interval");
        let json = serde_json::to_string(&builder).unwrap();
        assert_eq!(json.contains(r#""address":"a:1""#), address == b"a:1");
        assert_eq!(serde_json::from_str::<Builder>(&json).unwrap(), builder);
        let both = (builder.config().clone(), builder);
        assert_eq!(postcard::from_bytes(&postcard::to_vec(&both).unwrap()), Ok(both));
    }
}
