//! Only their owner can access the files with an example's data, even in a directory that already exists.

use std::{fs, os::unix::fs::MetadataExt as _, path::Path};

use quorate_sim::{
    harness::{Process, child, eventually},
    ports::free_addresses,
};
use serde_json::json;

use crate::{key_values::FAST, warehouse};

pub(crate) fn redb_kv_has_private_files() {
    let directory = tempfile::tempdir().unwrap();
    let [address] = free_addresses();
    let mut command = child("key values");
    command.args([&FAST.to_string(), "new", ".", "1", &format!("1={address}")]);
    let (node, _) = Process::server(command.current_dir(&directory));
    assert_eq!(node.ask("put name Ada"), "ok");
    assert_eq!(node.ask("backup saved"), "ok");

    assert_private(directory.path(), &["kv.redb", "saved"]);
}

/// The second start replaces the database by a copy.
pub(crate) fn multi_raft_has_private_files() {
    let directory = tempfile::tempdir().unwrap();
    let [address] = free_addresses();
    for mode in ["new", "start"] {
        let mut command = child("groups");
        command.args([mode, ".", "1", "1", &format!("1={address}")]);
        let (node, _) = Process::server(command.current_dir(&directory));
        eventually("a read", || (node.ask("get 0") == "0: 0").then_some(()));

        assert_private(directory.path(), &["raft.redb"]);
    }
}

pub(crate) fn raft_sqlite_has_private_files() {
    let directory = tempfile::tempdir().unwrap();
    let [address] = free_addresses();
    let mut command = child("fetches");
    command.args([&address, "new", ".", "1", &address, &address]);
    let (node, _) = Process::server(command.current_dir(&directory));
    eventually("a write", || (node.ask("put name Ada") == "name: ok").then_some(()));

    assert_private(directory.path(), &["raft.wal", "state.sqlite", "state.sqlite-wal"]);
}

pub(crate) fn sqlite_has_private_files() {
    let cluster = warehouse::Cluster::new();
    let mut command = child("warehouse");
    command.args(["new", "1", &format!("1={}", cluster.addresses[0])]);
    let _node = Process::server(command.current_dir(&cluster.directory));
    assert_eq!(cluster.write(1, &json!({ "adjust": { "item": "bolt", "by": 5 } })), (200, json!(5)));

    assert_private(&cluster.directory.path().join("quorate-data/sqlite-1"), &["stock.db", "stock.db-wal"]);
}

#[track_caller]
fn assert_private(directory: &Path, names: &[&str]) {
    for name in names {
        let mode = fs::metadata(directory.join(name)).unwrap().mode() & 0o777;
        assert_eq!(mode, 0o600, "{name} has mode {mode:o}");
    }
}
