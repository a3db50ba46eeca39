//! `redb_kv` converts a file of redb 2.6. `multi_raft` has the same code.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use quorate_sim::{
    depth::is_full,
    harness::{Process, child, eventually},
    ports::free_addresses,
};
use redb2::{Database, TableDefinition};

use crate::key_values::FAST;

const VALUE_BYTES: usize = 4_000;

/// The file is larger than the cache, and was not closed.
pub(crate) fn a_large_file_survives_a_kill() {
    let rows = if is_full() { 25_000 } else { 5_000 };
    let directory = tempfile::tempdir().unwrap();
    let path = write_old_file(directory.path(), rows);
    let before = fs::read(&path).unwrap();

    // The kill comes too late if this thread stalls.
    eventually("a kill during the conversion", || {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("kv.redb");
        let copy = path.with_extension("new");
        fs::write(&path, &before).unwrap();

        let mut killed = Process::interactive(node(directory.path()).stderr(Stdio::null()));
        eventually("the conversion", || {
            (copy.exists() || directory.path().join("wal").exists()).then_some(())
        });
        killed.kill();
        if !copy.exists() {
            return None;
        }
        assert_unchanged(&path, &before);

        assert_starts_with_rows(directory.path(), rows);
        assert!(!copy.exists());
        Some(())
    });
}

/// redb 2.6 marks a file as closed before the last commit of a repair. If it is killed then, its list of free pages
/// is stale.
pub(crate) fn a_file_that_only_seems_closed_is_repaired() {
    const FLAGS_OFFSET: usize = 9;
    const RECOVERY_REQUIRED: u8 = 2;

    let directory = tempfile::tempdir().unwrap();
    let path = write_old_file(directory.path(), 10);
    let mut bytes = fs::read(&path).unwrap();
    bytes[FLAGS_OFFSET] &= !RECOVERY_REQUIRED;
    fs::write(&path, bytes).unwrap();

    assert_starts_with_rows(directory.path(), 10);
}

/// That commit may also have been about to shrink the file.
pub(crate) fn a_file_that_is_too_long_is_repaired() {
    let directory = tempfile::tempdir().unwrap();
    let path = write_old_file(directory.path(), 10);
    drop(Database::open(&path).unwrap());
    let mut bytes = fs::read(&path).unwrap();
    bytes.extend([0; 4_096]);
    fs::write(&path, bytes).unwrap();

    assert_starts_with_rows(directory.path(), 10);
}

pub(crate) fn a_corrupt_file_stays_unchanged() {
    let directory = tempfile::tempdir().unwrap();
    let path = write_old_file(directory.path(), 1);
    let mut bytes = fs::read(&path).unwrap();
    let at = bytes.chunks(100).position(|chunk| chunk == [b'0'; 100]).unwrap();
    bytes[100 * at] ^= 1;

    for corrupt in [&bytes[..], &bytes[..bytes.len() / 2]] {
        fs::write(&path, corrupt).unwrap();
        let error = rejection(directory.path());
        assert!(error.contains("cannot convert"), "{error}");
        assert_unchanged(&path, corrupt);
        assert!(!path.with_extension("new").exists());
    }
}

pub(crate) fn a_file_in_use_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let _database = Database::create(directory.path().join("kv.redb")).unwrap();

    let error = rejection(directory.path());
    assert!(error.contains("may be using it") || error.contains("AlreadyOpen"), "{error}");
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

fn write_old_file(directory: &Path, rows: usize) -> PathBuf {
    let path = directory.join("kv.redb");
    Process::interactive(child("old writer").arg(&path).arg(rows.to_string())).finish();
    path
}

fn value_of(row: usize) -> String {
    format!("{row:020}").repeat(VALUE_BYTES / 20)
}

fn node(directory: &Path) -> Command {
    let [address] = free_addresses();
    let mut command = child("key values");
    command.args([&FAST.to_string(), "import"]).arg(directory).args(["1", &format!("1={address}")]);
    command
}

fn rejection(directory: &Path) -> String {
    let output = node(directory).output().unwrap();
    assert!(!output.status.success(), "the node has started");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

fn assert_starts_with_rows(directory: &Path, rows: usize) {
    let (node, _) = Process::server(&mut node(directory));
    assert!(node.ask("checksum").starts_with(&format!("{rows} rows")));
    for row in (0..rows).step_by(rows / 10) {
        assert_eq!(node.ask(&format!("get {row}")), value_of(row));
    }
}

fn assert_unchanged(path: &Path, before: &[u8]) {
    let is_unchanged = fs::read(path).unwrap() == before;
    assert!(is_unchanged, "the old file has changed");
}
