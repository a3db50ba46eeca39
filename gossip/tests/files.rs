//! Settings in configuration files.

use core::time::Duration;

use quorate_gossip::{Builder, Config, NodeId};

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
