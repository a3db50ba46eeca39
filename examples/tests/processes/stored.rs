//! The examples open the data that their released versions wrote. `testing/stored/README.md` describes it.

use std::{fs, path::Path};

use quorate_sim::{
    harness::{Process, child},
    ports::free_addresses,
};
use serde_json::{Value, json};

use crate::{key_values::FAST, warehouse};

pub(crate) fn redb_kv_continues() {
    let directory = tempfile::tempdir().unwrap();
    copy_stored("8d47aaad/redb_kv", directory.path());
    expand(&directory.path().join("kv.redb.rle"), &directory.path().join("kv.redb"));

    let [address] = free_addresses();
    let mut command = child("key values");
    command.args([&FAST.to_string(), "new"]).arg(directory.path()).args(["1", &format!("1={address}")]);
    for count in ["2", "3"] {
        let (node, _) = Process::server(&mut command);
        assert_eq!(node.ask("get name"), "Ada");
        assert_eq!(node.ask("increment count"), count);
        node.finish();
    }
}

pub(crate) fn sqlite_continues() {
    let cluster = warehouse::Cluster::new();
    copy_stored("8d47aaad/sqlite", &cluster.directory.path().join("quorate-data/sqlite-1"));

    let mut command = child("warehouse");
    command.args(["start", "1", &format!("1={}", cluster.addresses[0])]).current_dir(&cluster.directory);
    for count in [5, 6] {
        let _node = Process::server(&mut command);
        assert_eq!(cluster.retry(1, "GET /stock/bolt", &Value::Null), (200, json!(count)));
        let add = json!({ "adjust": { "item": "bolt", "by": 1 } });
        assert_eq!(cluster.write(1, &add), (200, json!(count + 1)));
    }
}

fn copy_stored(stored: &str, to: &Path) {
    copy(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../testing/stored").join(stored), to);
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), target).unwrap();
        }
    }
}

/// Decodes runs: each is a length and a byte.
fn expand(encoded: &Path, to: &Path) {
    let mut bytes = Vec::new();
    for run in fs::read(encoded).unwrap().chunks(3) {
        let length = u16::from_le_bytes([run[0], run[1]]);
        bytes.resize(bytes.len() + usize::from(length), run[2]);
    }
    fs::write(to, bytes).unwrap();
}
