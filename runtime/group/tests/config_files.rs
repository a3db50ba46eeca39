//! The settings of a group in configuration files.

use std::{collections::BTreeMap, fs, time::Duration};

use quorate_group::{Config, GossipBuilder, Member, NodeId};
use quorate_subjects::config_files::{
    LOADERS, Loader, assert_empty_values_are_errors, assert_rejects, assert_same, assert_texts_read,
    assert_typos_are_errors, block, durations_as_text, sizes_as_text, with, yaml_serde,
};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

const SECRET: &str = "a long random text";
const KEY: &str = "000102030405060708090a0b0c0d0e0f101112131415161718191A1B1C1D1E1F";

/// These files have `SECRET`, the secret "old", and `KEY`.
const SECRET_FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/secrets/secret.txt");
const OLD_SECRET_FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/secrets/old_secret.txt");
const KEY_FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/secrets/key.txt");

fn group_file(more: &Value) -> Value {
    with(json!({ "id": 2, "listen": "127.0.0.1:0", "secret_file": SECRET_FILE }), more)
}

fn file_with(contents: impl AsRef<[u8]>) -> NamedTempFile {
    let file = NamedTempFile::new().unwrap();
    fs::write(&file, contents).unwrap();
    file
}

/// The guide's file, with the paths of the tests.
fn file_in_the_guide() -> String {
    let toml = block(include_str!("../docs/guide.md"), "toml");
    toml.replace("\"/etc/app/gossip.secret\"", &json!(SECRET_FILE).to_string())
        .replace("\"/etc/app/gossip.key\"", &json!(KEY_FILE).to_string())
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
        "advertise": "10.0.0.2:9301", "accept_secret_files": [OLD_SECRET_FILE], "key_file": KEY_FILE,
        "accept_key_files": [KEY_FILE], "accept_plaintext": true, "gossip": gossip,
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
fn a_size_may_have_a_unit() {
    let bytes = |size: Value| {
        let file = group_file(&json!({ "gossip": { "state_bytes_max": size } }));
        Loader::Toml.load::<Config>(&file).map(|config| config.gossip.state_bytes_max)
    };
    assert_eq!(bytes(json!("256MiB")), Ok(256 << 20));
    assert_eq!(bytes(json!("1.5 k")), Ok(1_536));
    for wrong in [json!("1,5M"), json!("4.096"), json!("1X"), json!("99999999999G"), json!(-1), json!(1.5)] {
        assert!(bytes(wrong.clone()).is_err(), "{wrong}");
    }

    let (_, file) = every_group_setting();
    assert_reads(&sizes_as_text(&file), &Loader::Json.load(&file).unwrap());
}

/// The file has the group's settings as one of its tables. Returns what a `main` can print of the error.
async fn error_of_program(file: &str) -> String {
    match toml::from_str::<BTreeMap<String, Config>>(file) {
        Ok(settings) => {
            let error = Member::start(settings["group"].clone()).await.expect_err("it must not start");
            format!("{error} {error:?}")
        }
        Err(error) => format!("{error} {error:?}"),
    }
}

#[tokio::test]
async fn a_secret_in_the_file_is_rejected_with_the_remedy_and_is_not_printed() {
    let cases = [
        (format!("secret = '{KEY}'"), "`secret_file`"),
        (format!("secret = '{KEY}'\nkey = '{KEY}'"), "`secret_file`"),
        (format!("key = '{KEY}'"), "`key_file`"),
        (format!("accept_secrets = ['{KEY}']"), "`accept_secret_files`"),
        (format!("accept_keys = ['{KEY}']"), "`accept_key_files`"),
        (format!("secret_file = 'missing'\nkey = '{KEY}'"), "`key_file`"),
    ];
    for (lines, remedy) in cases {
        let table = format!("id = 3\nlisten = '127.0.0.1:0'\n{lines}");
        for file in [format!("[group]\n{table}"), format!("group = {{ {} }}", table.replace('\n', ", "))] {
            let printed = error_of_program(&file).await;
            assert!(printed.contains(remedy) && !printed.contains(KEY), "{printed}");
        }
    }

    let file = format!("id = 3\nlisten = '127.0.0.1:0'\nsecret_file = '{KEY}'\n");
    let error = toml::from_str::<Config>(&file).unwrap_err();
    let printed = format!("{error} {error:?}");
    assert!(printed.contains("`secret_file`: cannot read") && !printed.contains(KEY), "{printed}");

    let error = yaml_serde::from_str::<Config>(&format!("id = 3\nsecret = \"{SECRET}\"\n")).unwrap_err();
    assert!(!error.to_string().contains(SECRET), "{error}");
}

#[test]
fn a_mistake_shows_its_key_and_its_line_but_no_secret() {
    for mistake in ["tombstone_tll = \"60s\"", "tombstone_ttl = 60", "state_bytes_max = \"1X\""] {
        let file = file_in_the_guide().replace("tombstone_ttl = \"60s\"", mistake);
        let error = toml::from_str::<Config>(&file).unwrap_err();
        assert!(error.to_string().contains("line 9") && error.to_string().contains(mistake), "{error}");

        let printed = format!("{error} {error:?}");
        assert!(!printed.contains(SECRET) && !printed.contains(KEY), "{printed}");
    }

    let config: Config = Loader::Toml.load(&every_group_setting().1).unwrap();
    assert!(!format!("{config:?}").contains(SECRET));
}

#[test]
fn a_wrong_secret_file_is_rejected_and_is_not_printed() {
    let digits = "31415926";
    let utf_16 = digits.repeat(8).bytes().flat_map(|byte| [byte, 0]).collect();
    let mut cases = vec![
        ("key_file", digits.repeat(4).into_bytes()),
        ("accept_key_files", format!("+{}", &digits.repeat(8)[1..]).into_bytes()),
    ];
    let two_lines = format!("{digits}\n{digits}\n").into_bytes();
    for contents in [b"\n".to_vec(), vec![0xff; 32], utf_16, two_lines, digits.repeat(10_000).into_bytes()] {
        for field in ["secret_file", "accept_secret_files", "key_file", "accept_key_files"] {
            cases.push((field, contents.clone()));
        }
    }

    for (field, contents) in cases {
        let file = file_with(contents);
        let value = if field.ends_with("files") { json!([file.path()]) } else { json!(file.path()) };
        let error = Loader::Toml.load::<Config>(&group_file(&json!({ field: value }))).unwrap_err();
        assert!(error.contains(field) && !error.contains(digits), "{field}: {error}");
    }
}

#[tokio::test]
async fn the_secrets_and_keys_of_a_file_take_effect() {
    let key = std::array::from_fn(|index| u8::try_from(index).unwrap());
    let in_code = |secret| Config::new(1, "127.0.0.1:0", secret);
    let from_windows = file_with(format!("\u{feff}{SECRET} \r\n"));
    let cases = [
        (json!({ "secret_file": from_windows.path() }), in_code(SECRET)),
        (json!({ "key_file": KEY_FILE }), in_code(SECRET).encrypt(key)),
        (json!({ "accept_secret_files": [OLD_SECRET_FILE] }), in_code("old").accept_secret(SECRET)),
        (json!({ "accept_key_files": [KEY_FILE] }), in_code(SECRET).encrypt(key).accept_plaintext()),
        (json!({ "key_file": KEY_FILE, "accept_plaintext": true }), in_code(SECRET).accept_key(key)),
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
    let toml = file_in_the_guide();
    let yaml = format!(
        "\
id: 3
listen: 0.0.0.0:9301
advertise: 10.0.0.3:9301
secret_file: {SECRET_FILE}
key_file: {KEY_FILE}
gossip:
  preset: wan
  tombstone_ttl: 60s
"
    );
    let builder = GossipBuilder::wan(NodeId(3), "10.0.0.3:9301").tombstone_ttl(Duration::from_secs(60));
    let expected = Config::from_builder(builder, "0.0.0.0:9301", SECRET).encrypt([0; 32]);
    assert_texts_read(&toml, &yaml, &expected);
}
