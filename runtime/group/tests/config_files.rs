//! The settings of a group in configuration files.

use std::time::Duration;

use quorate_group::{Config, GossipBuilder, Member, NodeId};
use quorate_subjects::config_files::{
    LOADERS, Loader, assert_empty_values_are_errors, assert_rejects, assert_same, assert_texts_read,
    assert_typos_are_errors, block, durations_as_text, with, yaml_serde,
};
use serde_json::{Value, json};

const SECRET: &str = "a long random text";
const KEY: &str = "000102030405060708090a0b0c0d0e0f101112131415161718191A1B1C1D1E1F";

fn group_file(more: &Value) -> Value {
    with(json!({ "id": 2, "listen": "127.0.0.1:0", "secret": SECRET }), more)
}

fn assert_reads(file: &Value, expected: &Config) {
    for loader in LOADERS {
        assert_same(&loader.load(file).unwrap(), expected);
    }
}

/// A builder in which no setting is the default of a preset, and a group's file with the same settings.
fn every_group_setting() -> (GossipBuilder, Value) {
    let builder = GossipBuilder::lan(NodeId(2), "10.0.0.2:9301").fanout(5).indirect_probes(6);
    let builder = builder.suspicion_multiplier(7).tombstone_ttl(Duration::from_secs(8)).configure(|config| {
        config.probe_every = Duration::from_secs(9);
        config.probe_timeout = Duration::from_secs(1);
        config.gossip_every = Duration::from_secs(11);
        config.heal_every = Duration::from_secs(12);
        config.forget_after = Duration::from_secs(13);
        config.message_bytes_max = 14;
        config.members_max = 15;
        config.state_bytes_max = 16;
    });

    // What the builder writes has every field, so none can be missing from a group's file.
    let mut gossip = with(durations_as_text(&json!(builder)), &json!({ "preset": "wan" }));
    gossip.as_object_mut().unwrap().retain(|name, _| name != "id" && name != "address");
    let file = group_file(&json!({
        "advertise": "10.0.0.2:9301", "accept_secrets": ["old"], "key": KEY, "accept_keys": [KEY],
        "accept_plaintext": true, "gossip": gossip,
    }));
    (builder, file)
}

#[test]
fn the_shortest_file_equals_the_constructor() {
    assert_reads(&group_file(&json!({})), &Config::new(2, "127.0.0.1:0", SECRET));
}

#[test]
fn every_setting_reaches_its_field() {
    let (builder, file) = every_group_setting();
    assert_reads(&file, &Config::from_builder(builder, "127.0.0.1:0", SECRET).encrypt([0; 32]));
}

#[test]
fn an_omitted_setting_fits_those_that_are_given() {
    let file = group_file(&json!({ "gossip": { "probe_every": "200ms" } }));
    assert_eq!(Loader::Toml.load::<Config>(&file).unwrap().gossip.validate(), Ok(()));

    let wan = Config::from_builder(GossipBuilder::wan(NodeId(2), ""), "127.0.0.1:0", SECRET);
    assert_reads(&group_file(&json!({ "gossip": { "preset": "wan" } })), &wan);
}

#[test]
fn the_identity_is_given_once() {
    for gossip in [json!({ "id": 2 }), json!({ "address": "10.0.0.2:9301" })] {
        assert_rejects::<Config>(&group_file(&json!({ "gossip": gossip })), "neither `id` nor `address`");
    }
}

#[test]
fn an_unknown_field_is_an_error_at_every_level() {
    assert_typos_are_errors::<Config>(&every_group_setting().1, &[]);
}

#[test]
fn an_empty_value_is_an_error_that_names_its_field() {
    assert_empty_values_are_errors::<Config>(&every_group_setting().1, &[]);
}

#[test]
fn no_error_shows_a_secret_or_key() {
    let digits = "31415926";
    let values = [json!(31_415_926), json!(31_415_926.5), json!([[digits]]), json!({ digits: digits })];
    let mut cases = vec![
        ("accept_secrets", json!(digits)),
        ("key", json!(digits)),
        ("key", json!(format!("+{}", &digits.repeat(8)[1..]))),
        ("key", json!(format!("é{}", &digits.repeat(8)[2..]))),
        ("accept_keys", json!(digits.repeat(8))),
        ("accept_keys", json!([digits])),
    ];
    for field in ["secret", "accept_secrets", "key", "accept_keys"] {
        cases.extend(values.iter().map(|value| (field, value.clone())));
    }

    for (field, value) in cases {
        for loader in [Loader::Json, Loader::Toml, Loader::Yaml] {
            let error = loader.load::<Config>(&group_file(&json!({ field: value }))).unwrap_err();
            assert!(error.contains(field) && !error.contains(digits), "{loader:?}: {value}: {error}");
        }
    }

    let config: Config = Loader::Toml.load(&every_group_setting().1).unwrap();
    assert!(!format!("{config:?}").contains(SECRET));

    let error = yaml_serde::from_str::<Config>(&format!("id = 3\nsecret = \"{SECRET}\"\n")).unwrap_err();
    assert!(!error.to_string().contains(SECRET), "{error}");
}

#[tokio::test]
async fn the_secrets_and_keys_of_a_file_take_effect() {
    let key = std::array::from_fn(|index| u8::try_from(index).unwrap());
    let in_code = |secret| Config::new(1, "127.0.0.1:0", secret);
    let cases = [
        (json!({ "key": KEY }), in_code(SECRET).encrypt(key)),
        (json!({ "accept_secrets": ["old"] }), in_code("old").accept_secret(SECRET)),
        (json!({ "accept_keys": [KEY] }), in_code(SECRET).encrypt(key).accept_plaintext()),
        (json!({ "key": KEY, "accept_plaintext": true }), in_code(SECRET).accept_key(key)),
    ];
    for (more, other) in cases {
        let (member, _) = Member::start(Loader::Toml.load(&group_file(&more)).unwrap()).await.unwrap();
        let (other, _) = Member::start(other).await.unwrap();
        let joined = member.join_within(Duration::from_secs(30), [other.address().to_string()]).await;
        assert_eq!(joined.unwrap(), 1, "{more}");
    }
}

#[test]
fn the_file_in_the_guide_is_read() {
    let toml = block(include_str!("../docs/guide.md"), "toml");
    let toml = toml.replace("SECRET", SECRET).replace("KEY", KEY);
    let yaml = format!(
        "\
id: 3
listen: 0.0.0.0:9301
advertise: 10.0.0.3:9301
secret: {SECRET}
key: {KEY}
gossip:
  preset: wan
  tombstone_ttl: 60s
"
    );
    let builder = GossipBuilder::wan(NodeId(3), "10.0.0.3:9301").tombstone_ttl(Duration::from_secs(60));
    let expected = Config::from_builder(builder, "0.0.0.0:9301", SECRET).encrypt([0; 32]);
    assert_texts_read(&toml, &yaml, &expected);
}
