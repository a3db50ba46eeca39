//! The settings of a service, a replica and a group. They are only read, so the tests compare them through `Debug`.

use std::{fmt::Debug, time::Duration};

use quorate_group::{GossipBuilder, Member};
use quorate_machine::NodeId;
use quorate_quorum::Voters;
use quorate_service::{CertificateFiles, Config, Limits, ReplicaConfig};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{
    empty::assert_empty_values_are_errors,
    every_type::{durations_as_text, tables},
    loaders::{Flattened, LOADERS, Loader},
};

type GroupConfig = quorate_group::Config;

const NODES: [(u64, &str); 3] = [(1, "10.0.0.1:9101"), (2, "10.0.0.2:9101"), (3, "10.0.0.3:9101")];
const SECRET: &str = "a long random text";
const KEY: &str = "000102030405060708090a0b0c0d0e0f101112131415161718191A1B1C1D1E1F";

/// Adds the fields of `more` to a table.
fn with(mut table: Value, more: &Value) -> Value {
    table.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    table
}

fn service_file(more: &Value) -> Value {
    let nodes = NODES.map(|(id, address)| json!({ "id": id, "address": address }));
    with(json!({ "cluster": "shop", "id": 2, "data": "/var/lib/shop", "nodes": nodes }), more)
}

fn service() -> Config {
    Config::new("shop", 2, "/var/lib/shop", NODES).unwrap()
}

fn group_file(more: &Value) -> Value {
    with(json!({ "id": 2, "listen": "127.0.0.1:0", "secret": SECRET }), more)
}

fn assert_same<T: Debug>(found: &T, expected: &T) {
    assert_eq!(format!("{found:?}"), format!("{expected:?}"));
}

fn assert_reads<T: DeserializeOwned + Debug>(file: &Value, expected: &T) {
    for loader in LOADERS {
        assert_same(&loader.load::<T>(file).unwrap(), expected);
    }

    // A group's settings are a table of their own.
    if file.get("secret").is_some() {
        return;
    }
    for loader in [Loader::Json, Loader::Toml, Loader::Yaml] {
        assert_same(&loader.load::<Flattened<T>>(file).unwrap().part, expected);
    }
}

fn assert_rejects<T: DeserializeOwned + Debug>(file: &Value, reason: &str) {
    for loader in LOADERS {
        let error = loader.load::<T>(file).unwrap_err();
        assert!(error.contains(reason), "{loader:?}: {file}: {error}");
    }
}

/// Raft's settings, each with a value of its own that is not the default.
fn every_raft_setting() -> Value {
    let default = json!(service().replica.raft);
    let mut file = with(default, &json!({ "lease_reads": true, "id": 2, "voters": [1, 2, 3] }));
    for (number, (name, value)) in (1_000..).zip(file.as_object_mut().unwrap()) {
        if value.is_object() {
            *value = json!(format!("{number}ms"));
        } else if value.is_number() && name != "id" {
            *value = json!(number);
        }
    }
    file
}

fn every_replica_setting(raft: &Value) -> Value {
    json!({
        "raft": raft, "commands_max": 1, "give_up_after": "2s", "retry_after": "3s", "snapshot_log_bytes_min": 4,
        "snapshot_piece_bytes": 5,
        "persistent": {
            "trailing_log_bytes": 6, "archive_bytes_max": 7, "sync_interval": "8s", "stream_bytes_per_second": 9,
            "stream_timeout": "10s", "backlog_bytes_max": 11, "sessions_max": 12,
        },
    })
}

fn every_service_setting() -> Value {
    let mut raft = every_raft_setting();
    raft.as_object_mut().unwrap().retain(|name, _| !["id", "voters", "applied"].contains(&name.as_str()));
    let host = json!({
        "record_bytes_max": 1, "message_bytes_max": 2, "frame_bytes_max": 3, "peer_queue_messages_max": 4,
        "peer_queue_bytes_max": 5, "inbox_messages_max": 6, "inbox_bytes_max": 7, "commands_max": 8,
        "inputs_per_turn_max": 9, "turn_max": "10s", "journal_queue_bytes_max": 11, "journal_backlog_bytes_max": 12,
        "checkpoint_bytes_min": 13, "connections_max": 14, "handshake_max": "15s", "backoff_min": "16s",
        "backoff_max": "17s", "drain_max": "18ms",
    });
    service_file(&json!({
        "joining": false, "listen": "0.0.0.0:9102", "version": 7, "replica": every_replica_setting(&raft), "host": host,
        "certificates": { "authority": "tls/ca.crt", "certificate": "tls/tls.crt", "key": "tls/tls.key" },
    }))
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
    assert_reads(&service_file(&json!({})), &service());
    let joining = Config::joining("shop", 2, "/var/lib/shop", NODES).unwrap();
    assert_reads(&service_file(&json!({ "joining": true })), &joining);

    assert_reads(&json!({ "raft": { "id": 2, "voters": [1, 2, 3] } }), &service().replica);
    assert_reads(&json!({}), &Limits::default());
    assert_reads(&group_file(&json!({})), &GroupConfig::new(2, "127.0.0.1:0", SECRET));
}

#[test]
fn every_setting_reaches_its_field() {
    let mut persistent = service().replica.persistent;
    persistent.trailing_log_bytes = 6;
    persistent.archive_bytes_max = 7;
    persistent.sync_interval = Duration::from_secs(8);
    persistent.stream_bytes_per_second = 9;
    persistent.stream_timeout = Duration::from_secs(10);
    persistent.backlog_bytes_max = 11;
    persistent.sessions_max = 12;

    let raft = every_raft_setting();
    let replica = ReplicaConfig {
        raft: serde_json::from_value(raft.clone()).unwrap(),
        commands_max: 1,
        give_up_after: Duration::from_secs(2),
        retry_after: Duration::from_secs(3),
        snapshot_log_bytes_min: 4,
        snapshot_piece_bytes: 5,
        persistent,
    };
    assert_reads(&every_replica_setting(&raft), &replica);

    let mut config = service();
    config.listen = "0.0.0.0:9102".parse().unwrap();
    config.version = 7;
    config.certificates = Some(CertificateFiles {
        authority: "tls/ca.crt".into(),
        certificate: "tls/tls.crt".into(),
        key: "tls/tls.key".into(),
    });
    config.replica = replica;
    config.replica.raft.applied = quorate_raft::Index::ZERO;
    config.host = Limits {
        record_bytes_max: 1,
        message_bytes_max: 2,
        frame_bytes_max: 3,
        peer_queue_messages_max: 4,
        peer_queue_bytes_max: 5,
        inbox_messages_max: 6,
        inbox_bytes_max: 7,
        commands_max: 8,
        inputs_per_turn_max: 9,
        turn_max: Duration::from_secs(10),
        journal_queue_bytes_max: 11,
        journal_backlog_bytes_max: 12,
        checkpoint_bytes_min: 13,
        connections_max: 14,
        handshake_max: Duration::from_secs(15),
        backoff_min: Duration::from_secs(16),
        backoff_max: Duration::from_secs(17),
        drain_max: Duration::from_millis(18),
    };
    assert_reads(&every_service_setting(), &config);

    let (builder, file) = every_group_setting();
    assert_reads(&file, &GroupConfig::from_builder(builder, "127.0.0.1:0", SECRET).encrypt([0; 32]));
}

#[test]
fn an_election_timeout_alone_scales_the_other_timeouts() {
    for millis in [60, 300, 5_000] {
        let raft = json!({ "election_timeout": format!("{millis}ms") });
        let expected = service().with_election_timeout(Duration::from_millis(millis));
        assert_reads(&service_file(&json!({ "replica": { "raft": raft } })), &expected);

        let raft = with(raft, &json!({ "id": 2, "voters": [1, 2, 3] }));
        assert_reads(&json!({ "raft": raft }), &expected.replica);
    }
}

#[test]
fn an_omitted_setting_fits_those_that_are_given() {
    let raft = json!({ "outcome_timeout": "9s", "proposal_bytes_max": 2 << 20, "log_bytes_max": 32 << 20 });
    let host = json!({
        "message_bytes_max": 128 << 20, "journal_queue_bytes_max": 3_u32 << 29, "backoff_min": "2s",
    });
    let file = service_file(&json!({ "replica": { "raft": raft }, "host": host }));
    let config: Config = Loader::Toml.load(&file).unwrap();
    assert_eq!(config.replica.give_up_after, Duration::from_secs(9));
    assert_eq!(config.replica.raft.validate(), Ok(()));
    assert_eq!(config.replica.validate(), Ok(()));
    assert_eq!(config.host.check(), Ok(()));

    let file = group_file(&json!({ "gossip": { "probe_every": "200ms" } }));
    assert_eq!(Loader::Toml.load::<GroupConfig>(&file).unwrap().gossip.validate(), Ok(()));

    let wan = GroupConfig::from_builder(GossipBuilder::wan(NodeId(2), ""), "127.0.0.1:0", SECRET);
    assert_reads(&group_file(&json!({ "gossip": { "preset": "wan" } })), &wan);
}

#[test]
fn the_identity_is_given_once() {
    // Even values that agree with the rest of the file are errors.
    for raft in [json!({ "voters": [1] }), json!({ "voters": [1, 2, 3] }), json!({ "id": 2 })] {
        let file = service_file(&json!({ "replica": { "raft": raft } }));
        assert_rejects::<Config>(&file, "takes them from `id` and `nodes`");
    }
    for gossip in [json!({ "id": 2 }), json!({ "address": "10.0.0.2:9301" })] {
        assert_rejects::<GroupConfig>(
            &group_file(&json!({ "gossip": gossip })),
            "neither `id` nor `address`",
        );
    }

    // A replica has no other place for it.
    assert_rejects::<ReplicaConfig>(&json!({ "raft": { "voters": [1] } }), "raft.id");
    assert_rejects::<ReplicaConfig>(&json!({ "raft": { "id": 1 } }), "raft.voters");
    let replica: ReplicaConfig = Loader::Yaml.load(&json!({ "raft": { "id": 1, "voters": [1] } })).unwrap();
    assert_eq!(replica.raft.voters, Voters::majority([NodeId(1)]).unwrap());
}

#[test]
fn a_service_obeys_the_rules_of_its_constructor() {
    let node = |id: u64, address: &str| json!({ "id": id, "address": address });
    let cases = [
        (json!({ "id": 4 }), "there is no node 4"),
        (json!({ "nodes": [node(2, "a:1"), node(2, "b:1")] }), "node 2 twice"),
        (json!({ "nodes": [node(1, "a:1"), node(2, "a:1")] }), "which another node also has"),
        (json!({ "nodes": [node(2, "a")] }), "invalid address for node 2"),
        (json!({ "nodes": [node(2, "a:1")], "joining": true }), "voter"),
        (json!({ "replica": { "raft": { "applied": 9 } } }), "`replica.raft.applied` is not a setting"),
        (json!({ "certificates": { "authority": "ca.crt", "key": "tls.key" } }), "`certificate`"),
        (json!({ "certificates": ["tls.key", "tls.crt", "ca.crt"] }), "expected a table"),
    ];
    for (more, reason) in cases {
        assert_rejects::<Config>(&service_file(&more), reason);
    }
}

#[test]
fn an_unknown_field_is_an_error_at_every_level() {
    fn check<T: DeserializeOwned + Debug>(file: &Value, more_tables: &[&str]) {
        for pointer in tables(file, "").iter().map(String::as_str).chain(more_tables.iter().copied()) {
            let mut misspelled = file.clone();
            misspelled.pointer_mut(pointer).unwrap()["typo"] = json!(3);
            assert_rejects::<T>(&misspelled, "typo");
        }
    }

    check::<Config>(&every_service_setting(), &["/nodes/2"]);
    check::<ReplicaConfig>(&every_replica_setting(&every_raft_setting()), &[]);
    check::<Limits>(&json!({}), &[]);
    check::<GroupConfig>(&every_group_setting().1, &[]);
}

#[test]
fn an_empty_value_is_an_error_that_names_its_field() {
    assert_empty_values_are_errors::<Config>(&every_service_setting(), &["/nodes/2"]);
    assert_empty_values_are_errors::<ReplicaConfig>(&every_replica_setting(&every_raft_setting()), &[]);
    assert_empty_values_are_errors::<GroupConfig>(&every_group_setting().1, &[]);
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
            let error = loader.load::<GroupConfig>(&group_file(&json!({ field: value }))).unwrap_err();
            assert!(error.contains(field) && !error.contains(digits), "{loader:?}: {value}: {error}");
        }
    }

    let config: GroupConfig = Loader::Toml.load(&every_group_setting().1).unwrap();
    assert!(!format!("{config:?}").contains(SECRET));

    let error = yaml_serde::from_str::<GroupConfig>(&format!("id = 3\nsecret = \"{SECRET}\"\n")).unwrap_err();
    assert!(!error.to_string().contains(SECRET), "{error}");
}

#[tokio::test]
async fn the_secrets_and_keys_of_a_file_take_effect() {
    let key = std::array::from_fn(|index| u8::try_from(index).unwrap());
    let in_code = |secret| GroupConfig::new(1, "127.0.0.1:0", secret);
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

/// The first block of a page in this language.
fn block(page: &str, language: &str) -> String {
    let start = format!("```{language}");
    let lines = page.lines().skip_while(|line| *line != start).skip(1).take_while(|line| *line != "```");
    lines.collect::<Vec<_>>().join("\n")
}

/// Also with the line ends and the byte order mark of editors on Windows.
fn assert_texts_read<T: DeserializeOwned + Debug>(toml: &str, yaml: &str, expected: &T) {
    for line_end in ["\n", "\r\n"] {
        let toml = toml.replace('\n', line_end);
        assert_same(&toml::from_str(&toml).unwrap(), expected);
        assert_same(&toml::from_str(&format!("\u{feff}{toml}")).unwrap(), expected);

        let yaml = yaml.replace('\n', line_end);
        assert_same(&yaml_serde::from_str(&yaml).unwrap(), expected);
        // `yaml_serde` treats the mark as indentation, and rejects the file. It must not yield other settings.
        if let Ok(found) = yaml_serde::from_str(&format!("\u{feff}{yaml}")) {
            assert_same(&found, expected);
        }
    }
}

#[test]
fn the_file_in_the_guide_of_the_service_is_read() {
    let toml = block(include_str!("../../../../runtime/service/docs/operating/hosts.md"), "toml");
    let yaml = "\
cluster: quorate
id: 1
data: /var/lib/shop
nodes:
  - { id: 1, address: 10.0.0.1:9101 }
  - { id: 2, address: 10.0.0.2:9101 }
  - id: 3
    address: 10.0.0.3:9101
certificates:
  authority: certificates/node-1/ca.crt
  certificate: certificates/node-1/tls.crt
  key: certificates/node-1/tls.key
replica:
  raft:
    election_timeout: 1s
host:
  connections_max: 128
";
    let mut expected = Config::new("quorate", 1, "/var/lib/shop", NODES).unwrap();
    expected.certificates = Some(CertificateFiles::in_folder("certificates/node-1/"));
    expected.host.connections_max = 128;
    assert_texts_read(&toml, yaml, &expected.with_election_timeout(Duration::from_secs(1)));
}

#[test]
fn the_file_in_the_guide_of_the_group_is_read() {
    let toml = block(include_str!("../../../../runtime/group/docs/guide.md"), "toml");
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
    let expected = GroupConfig::from_builder(builder, "0.0.0.0:9301", SECRET).encrypt([0; 32]);
    assert_texts_read(&toml, &yaml, &expected);
}
