//! Only their owner can access the files with an example's data, even in a directory that already exists.

use std::{
    fs,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _},
    path::Path,
};

use quorate_sim::harness::eventually;
use serde_json::json;

use crate::{fetches, groups, key_values, warehouse};

pub(crate) fn redb_kv_has_private_files() {
    let cluster = key_values::cluster::<1>();
    fs::create_dir(cluster.path(1)).unwrap();
    let node = cluster.spawn("new", 1);
    assert_eq!(node.ask("put name Ada"), "ok");
    assert_eq!(node.ask("backup 1/saved"), "ok");

    assert_private(&cluster.path(1), &["kv.redb", "saved"]);
}

/// The second start replaces the database by a copy, and finds it open to all.
pub(crate) fn multi_raft_has_private_files() {
    let cluster = groups::cluster::<1>("groups", 1);
    fs::create_dir(cluster.path(1)).unwrap();
    for mode in ["new", "start"] {
        let node = cluster.spawn(mode, 1);
        eventually("a read", || (node.ask("get 0") == "0: 0").then_some(()));

        assert_private(&cluster.path(1), &["raft.redb"]);
        fs::set_permissions(cluster.path(1).join("raft.redb"), fs::Permissions::from_mode(0o644)).unwrap();
    }
}

pub(crate) fn raft_sqlite_has_private_files() {
    let cluster = fetches::without_proxies::<1>("fetches");
    fs::create_dir(cluster.path(1)).unwrap();
    let node = cluster.spawn("new", 1);
    eventually("a write", || (node.ask("put name Ada") == "name: ok").then_some(()));

    assert_private(&cluster.path(1), &["raft.wal", "state.sqlite", "state.sqlite-wal"]);
}

pub(crate) fn sqlite_has_private_files() {
    let mut cluster = warehouse::cluster::<1>();
    cluster.start("new", 1);
    let add = json!({ "adjust": { "item": "bolt", "by": 5 } });
    assert_eq!(warehouse::write(&cluster, 1, &add), (200, json!(5)));

    assert_private(&warehouse::data(&cluster, 1), &["stock.db", "stock.db-wal"]);
}

#[track_caller]
fn assert_private(directory: &Path, names: &[&str]) {
    for name in names {
        let mode = fs::metadata(directory.join(name)).unwrap().mode() & 0o777;
        assert_eq!(mode, 0o600, "{name} has mode {mode:o}");
    }
}
