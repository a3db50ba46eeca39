//! The settings of a service, its replica and its host in configuration files.

use std::{fmt::Debug, time::Duration};

use quorate_machine::NodeId;
use quorate_quorum::Voters;
use quorate_service::{CertificateFiles, Config, Limits, ReplicaConfig};
use quorate_subjects::config_files::{
    Flattened, LOADERS, Loader, assert_empty_values_are_errors, assert_rejects, assert_same,
    assert_texts_read, assert_typos_are_errors, block, with, yaml_serde,
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

const NODES: [(u64, &str); 3] = [(1, "10.0.0.1:9101"), (2, "10.0.0.2:9101"), (3, "10.0.0.3:9101")];

fn service_file(more: &Value) -> Value {
    let nodes = NODES.map(|(id, address)| json!({ "id": id, "address": address }));
    with(json!({ "cluster": "shop", "id": 2, "data": "/var/lib/shop", "nodes": nodes }), more)
}

fn service() -> Config {
    Config::new("shop", 2, "/var/lib/shop", NODES).unwrap()
}

fn assert_reads<T: DeserializeOwned + Debug>(file: &Value, expected: &T) {
    for loader in LOADERS {
        assert_same(&loader.load::<T>(file).unwrap(), expected);
    }
    for loader in [Loader::Json, Loader::Toml, Loader::Yaml] {
        assert_same(&loader.load::<Flattened<T>>(file).unwrap().part, expected);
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

#[test]
fn the_shortest_file_equals_the_constructor() {
    assert_reads(&service_file(&json!({})), &service());
    let joining = Config::joining("shop", 2, "/var/lib/shop", NODES).unwrap();
    assert_reads(&service_file(&json!({ "joining": true })), &joining);

    assert_reads(&json!({ "raft": { "id": 2, "voters": [1, 2, 3] } }), &service().replica);
    assert_reads(&json!({}), &Limits::default());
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
}

#[test]
fn the_identity_is_given_once() {
    // Even values that agree with the rest of the file are errors.
    for raft in [json!({ "voters": [1] }), json!({ "voters": [1, 2, 3] }), json!({ "id": 2 })] {
        let file = service_file(&json!({ "replica": { "raft": raft } }));
        assert_rejects::<Config>(&file, "takes them from `id` and `nodes`");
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
    assert_typos_are_errors::<Config>(&every_service_setting(), &["/nodes/2"]);
    assert_typos_are_errors::<ReplicaConfig>(&every_replica_setting(&every_raft_setting()), &[]);
    assert_typos_are_errors::<Limits>(&json!({}), &[]);
}

#[test]
fn an_empty_value_is_an_error_that_names_its_field() {
    assert_empty_values_are_errors::<Config>(&every_service_setting(), &["/nodes/2"]);
    assert_empty_values_are_errors::<ReplicaConfig>(&every_replica_setting(&every_raft_setting()), &[]);
}

#[test]
fn a_table_without_required_settings_may_not_be_empty() {
    assert!(yaml_serde::from_str::<Vec<Limits>>("-").is_err());
}

#[test]
fn the_file_in_the_guide_is_read() {
    let toml = block(include_str!("../docs/operating/hosts.md"), "toml");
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
