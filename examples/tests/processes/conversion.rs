//! `redb_kv` rejects a file of redb 2.6, and `convert_redb` converts it.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use quorate_sim::{
    depth::is_full,
    harness::{Cluster, Process, assert_rejected, child, eventually},
};
use redb2::{Database, TableDefinition};

use crate::key_values::{self, Settings};

const VALUE_BYTES: usize = 4_000;

/// The file is larger than the cache, and was not closed.
pub(crate) fn a_large_file_survives_a_kill() {
    let rows = if is_full() { 25_000 } else { 5_000 };
    let (cluster, path) = with_old_file(rows);
    let copy = path.with_extension("new");
    let before = fs::read(&path).unwrap();

    // The kill comes too late if this thread stalls.
    eventually("a kill during the conversion", || {
        fs::write(&path, &before).unwrap();
        let mut killed = Process::start(converter(&path));
        eventually("the conversion", || (copy.exists() || !killed.output().is_empty()).then_some(()));
        killed.kill();
        copy.exists().then_some(())
    });
    assert_unchanged(&path, &before);

    assert_starts_with_rows(&cluster, rows);
    assert!(!copy.exists());
}

/// redb 2.6 marks a file as closed before the last commit of a repair. If it is killed then, its list of free pages
/// is stale.
pub(crate) fn a_file_that_only_seems_closed_is_repaired() {
    const FLAGS_OFFSET: usize = 9;
    const RECOVERY_REQUIRED: u8 = 2;

    let (cluster, path) = with_old_file(10);
    let mut bytes = fs::read(&path).unwrap();
    bytes[FLAGS_OFFSET] &= !RECOVERY_REQUIRED;
    fs::write(&path, bytes).unwrap();

    assert_starts_with_rows(&cluster, 10);
}

/// That commit may also have been about to shrink the file.
pub(crate) fn a_file_that_is_too_long_is_repaired() {
    let (cluster, path) = with_old_file(10);
    drop(Database::open(&path).unwrap());
    let mut bytes = fs::read(&path).unwrap();
    bytes.extend([0; 4_096]);
    fs::write(&path, bytes).unwrap();

    assert_starts_with_rows(&cluster, 10);
}

pub(crate) fn a_corrupt_file_stays_unchanged() {
    let (cluster, path) = with_old_file(1);
    let mut bytes = fs::read(&path).unwrap();
    let at = bytes.chunks(100).position(|chunk| chunk == [b'0'; 100]).unwrap();
    bytes[100 * at] ^= 1;

    for corrupt in [&bytes[..], &bytes[..bytes.len() / 2]] {
        fs::write(&path, corrupt).unwrap();
        assert_rejected(&mut cluster.command("import", 1), "--example convert_redb");
        assert_rejected(&mut converter(&path), "cannot convert");
        assert_unchanged(&path, corrupt);
        assert!(!path.with_extension("new").exists());
    }
}

pub(crate) fn a_file_in_use_is_rejected() {
    let (cluster, path) = with_old_file(1);
    let _database = Database::open(&path).unwrap();

    assert_rejected(&mut cluster.command("import", 1), "already open");
    let output = assert_rejected(&mut converter(&path), "cannot convert");
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(error.contains("may be using it") || error.contains("already open"), "{error}");
}

/// The node is killed, so its file is not closed.
pub(crate) fn only_an_old_file_is_converted() {
    let cluster = key_values::cluster::<1>();
    let path = cluster.path(1).join("kv.redb");
    assert_rejected(&mut child("convert_redb"), "the only argument");
    assert_rejected(&mut converter(&path), "cannot convert");

    assert_eq!(cluster.spawn("new", 1).ask("put name Ada"), "ok");
    let before = files(&cluster.path(1));
    Process::start(converter(&path)).finish();
    assert!(files(&cluster.path(1)) == before, "the directory has changed");
}

/// Writes rows as `redb_kv` did, and exits without closing the file.
pub(crate) fn run_old_writer(arguments: &[&str]) {
    let database = Database::create(arguments[0]).unwrap();
    let mut transaction = database.begin_write().unwrap();
    transaction.set_quick_repair(true);

    let mut table = transaction.open_table(TableDefinition::<&str, &str>::new("data")).unwrap();
    for row in 0..arguments[1].parse::<usize>().unwrap() {
        table.insert(row.to_string().as_str(), value_of(row).as_str()).unwrap();
    }
    drop(table);
    transaction.commit().unwrap();
    std::process::exit(0);
}

fn with_old_file(rows: usize) -> (Cluster<Settings>, PathBuf) {
    let cluster = key_values::cluster::<1>();
    let path = cluster.path(1).join("kv.redb");
    fs::create_dir(cluster.path(1)).unwrap();
    Process::interactive(child("old writer").arg(&path).arg(rows.to_string())).finish();
    (cluster, path)
}

fn value_of(row: usize) -> String {
    format!("{row:020}").repeat(VALUE_BYTES / 20)
}

fn converter(path: &Path) -> Command {
    let mut command = child("convert_redb");
    command.arg(path);
    command
}

/// Node 1 must reject its database with this name and change nothing. Then this runs the command that it has named.
pub(crate) fn convert_after_a_rejection<S>(cluster: &Cluster<S>, name: &str) {
    let path = cluster.path(1).join(name).canonicalize().unwrap();
    let remedy = format!("`cargo run -p quorate-examples --example convert_redb {}`", path.display());
    let before = files(cluster.directory());

    // The error of a `main` is printed with escapes.
    assert_rejected(&mut cluster.command("start", 1), &remedy.replace('\\', r"\\"));
    assert!(files(cluster.directory()) == before, "the directory has changed");
    Process::start(converter(&path)).finish();
}

/// The contents of all files in a directory and below it.
pub(crate) fn files(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for path in fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.insert(path.clone(), fs::read(path).unwrap());
        }
    }
    found
}

fn assert_starts_with_rows(cluster: &Cluster<Settings>, rows: usize) {
    convert_after_a_rejection(cluster, "kv.redb");

    let node = cluster.spawn("import", 1);
    assert!(node.ask("checksum").starts_with(&format!("{rows} rows")));
    for row in (0..rows).step_by(rows / 10) {
        assert_eq!(node.ask(&format!("get {row}")), value_of(row));
    }
}

fn assert_unchanged(path: &Path, before: &[u8]) {
    let is_unchanged = fs::read(path).unwrap() == before;
    assert!(is_unchanged, "the old file has changed");
}
