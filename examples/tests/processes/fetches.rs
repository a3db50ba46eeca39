//! The example `raft_sqlite`: nodes fetch the database under steady writes, while processes and streams fail.

pub(crate) mod bursts;
pub(crate) mod checkpoint;
mod cluster;
mod proxy;

use std::{
    fs,
    process::{Command, ExitCode, Stdio},
    time::Duration,
};

use quorate_raft::Waiting;
use quorate_sim::{
    harness::{Process, child},
    ports::free_addresses,
};
use rusqlite::{Connection, OpenFlags};

use self::{cluster::Cluster, proxy::Fault};
use crate::raft_sqlite::{self, Options, database::check_version};

const REPLACED: &str = "replaced the database";

/// The first argument is the address behind the node's proxy. The others are those of the example.
#[allow(clippy::print_stderr, reason = "it reports errors as the example's `main` does")]
pub(crate) fn run_node(arguments: &[&str]) -> ExitCode {
    let result = Options::parse(&arguments[1..]).and_then(|mut options| {
        options.listen = arguments[0].parse()?;
        options.builder = options.builder.election_timeout(Duration::from_secs(1)); // the databases are small
        raft_sqlite::run(options)
    });
    eprintln!("error: {}", result.unwrap_err());
    ExitCode::FAILURE
}

/// A child whose main thread runs under strace. With `-D`, killing the process kills the child and not strace.
pub(crate) fn traced(role: &str, options: &[&str]) -> Command {
    let child = child(role);
    let mut strace = Command::new("strace");
    strace.arg("-D").args(options).arg(child.get_program());
    strace.envs(child.get_envs().filter_map(|(name, value)| Some((name, value?))));
    strace
}

/// Node 3 is down, and has missed several compactions.
fn with_lagging_node() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.write_until_caught_up(3);
    cluster.kill(3);
    cluster.overflow_log();
    assert!(cluster.node(1).output().matches("compacted the log").count() >= 2);
    cluster
}

/// Node 3 has a part of a checkpoint in a file, and the stream is paused.
fn with_paused_fetch() -> Cluster {
    let mut cluster = with_lagging_node();
    cluster.faults.set(Fault::Pause);
    cluster.start(3);

    let has_bytes = |path| fs::metadata(path).is_ok_and(|file| file.len() > 0);
    cluster.write_until("a partial download", |cluster| cluster.downloads(3).into_iter().any(has_bytes));

    #[cfg(unix)]
    for path in cluster.downloads(3) {
        let mode = std::os::unix::fs::MetadataExt::mode(&fs::metadata(path).unwrap());
        assert_eq!(mode & 0o777, 0o600, "a download is private");
    }
    cluster
}

/// Asserts that the process exits at its start, with these words.
#[track_caller]
fn assert_rejected(cluster: &Cluster, mode: &str, id: usize, words: &str) {
    let mut process = Process::interactive(&mut cluster.command(mode, id));
    assert!(!process.wait().success());
    assert!(process.output().contains(words), "{}", process.output());
}

pub(crate) fn a_follower_returns_and_a_node_joins() {
    let mut cluster = with_lagging_node();
    cluster.start(3);
    cluster.write_until_logged(3, REPLACED);
    cluster.write_until_caught_up(3);

    cluster.start(4);
    let add = format!("add 4 {}", cluster.address(4));
    cluster.write_until("node 4 is added", |cluster| cluster.node(1).ask(&add) == "add: ok");
    cluster.write_until_logged(4, REPLACED);
    cluster.write_until_logged(1, "the voters are [n1, n2, n3, n4]");

    // Both nodes that have fetched are needed for a majority now.
    cluster.kill(2);
    cluster.finish();
}

pub(crate) fn a_disk_is_lost() {
    let mut cluster = Cluster::new();
    cluster.overflow_log();
    cluster.write_until_caught_up(3);
    cluster.kill(3);
    fs::remove_dir_all(cluster.path(3)).unwrap();

    cluster.start(3);
    cluster.write_until_logged(3, &Waiting::Replacement.to_string());

    // The leader sends snapshots for the lost WAL, which must start no fetch.
    cluster.overflow_log();
    assert!(!cluster.node(3).output().contains("fetching"), "{}", cluster.node(3).output());

    cluster.write_until("node 3 is removed", |cluster| {
        cluster.node(1).ask("remove 3");
        cluster.node(1).output().contains("the voters are [n1, n2]")
    });
    let add = format!("add 3 {}", cluster.address(3));
    cluster.write_until("node 3 is added", |cluster| cluster.node(1).ask(&add) == "add: ok");
    cluster.write_until_logged(3, REPLACED);
    cluster.finish();
}

pub(crate) fn the_follower_is_killed_during_a_fetch() {
    let mut cluster = with_paused_fetch();
    cluster.kill(3);
    assert!(!cluster.downloads(3).is_empty());

    cluster.faults.set(Fault::None);
    cluster.start(3);
    cluster.write_until_logged(3, REPLACED);
    cluster.finish();
}

pub(crate) fn the_follower_waits_for_a_program_that_reads_its_database() {
    let mut cluster = with_paused_fetch();
    let path = cluster.path(3).join("state.sqlite");
    let reader = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY).unwrap();
    let _applied: u64 = reader.query_row("SELECT applied FROM raft", [], |row| row.get(0)).unwrap();

    cluster.faults.set(Fault::None);
    cluster.node(3).wait_for("waits until no other program");
    cluster.await_write();
    assert!(!cluster.node(3).output().contains(REPLACED));

    drop(reader);
    cluster.write_until_logged(3, REPLACED);
    cluster.finish();
}

/// `raft_udp` and `raft_files` have the same WAL.
#[cfg(unix)]
pub(crate) fn a_start_and_a_fetch_keep_the_owner() {
    use crate::owners::{assert_kept, give_away};

    let mut cluster = with_lagging_node();
    fs::remove_file(cluster.path(3).join("raft.wal.lock")).unwrap();
    give_away(&cluster.path(3));

    cluster.start(3);
    cluster.write_until_logged(3, REPLACED);
    cluster.write_until_caught_up(3);
    cluster.kill(3);

    assert_kept(&cluster.path(3), &["raft.wal", "state.sqlite"]);
}

pub(crate) fn the_leader_is_killed_during_a_fetch() {
    // The database must not fit into the buffers of the sockets, or the leader would have sent all of it.
    let mut cluster = with_lagging_node();
    for _ in 0..12 {
        cluster.overflow_log();
    }
    cluster.faults.set(Fault::Pause);
    cluster.start(3);
    cluster.write_until_logged(3, "fetching a checkpoint");

    // No write can be committed until node 3 has the database of the remaining node.
    let leader = cluster.leader_of(1);
    cluster.kill(leader);
    cluster.contact = 3 - leader;
    cluster.faults.set(Fault::None);
    cluster.write_until_logged(3, REPLACED);
    cluster.await_write();

    cluster.start(leader);
    cluster.finish();
}

pub(crate) fn the_follower_is_killed_after_it_has_replaced_its_database() {
    let mut cluster = with_lagging_node();
    cluster.faults.set(Fault::DropLastChunk);
    cluster.start(3);
    cluster.write_until_logged(3, REPLACED);
    cluster.kill(3);

    // The node restarts with its old log, and a database that is far ahead of it.
    cluster.faults.set(Fault::None);
    cluster.start(3);
    cluster.finish();
}

pub(crate) fn the_leader_changes_during_a_fetch() {
    let mut cluster = with_paused_fetch();
    let old = cluster.leader_of(1);
    cluster.write_until("another leader", |cluster| {
        cluster.node(old).ask("transfer");
        cluster.leader_of(1) != old
    });

    // The new leader compacts its log beyond the checkpoint, so the fetch must begin again. The paused
    // stream also times out sooner or later: only the simulation shows that the node does not wait for that.
    cluster.overflow_log();
    let starts = |cluster: &Cluster| cluster.node(3).output().matches("fetching a checkpoint").count();
    cluster.write_until("another fetch", |cluster| starts(cluster) >= 2);

    cluster.faults.set(Fault::None);
    cluster.write_until_logged(3, REPLACED);
    cluster.finish();
}

pub(crate) fn a_short_or_corrupt_stream_is_discarded() {
    let mut cluster = with_lagging_node();
    cluster.faults.set(Fault::Cut);
    cluster.start(3);
    cluster.write_until_logged(3, "it ends too early");

    cluster.faults.set(Fault::Flip);
    cluster.write_until_logged(3, "its checksum is wrong");
    assert!(!cluster.node(3).output().contains(REPLACED));

    cluster.faults.set(Fault::None);
    cluster.write_until_logged(3, REPLACED);
    cluster.finish();
}

pub(crate) fn a_node_does_not_start_with_the_wrong_files() {
    let mut cluster = Cluster::new();
    cluster.overflow_log();
    cluster.write_until_logged(3, "compacted the log");
    cluster.kill(3);
    assert_rejected(&cluster, "new", 3, "start this node without `new`");

    let own = cluster.path(3);
    let other = cluster.path(4);
    fs::rename(&own, &other).unwrap();
    assert_rejected(&cluster, "start", 4, "it belongs to \"node 3 of");

    fs::create_dir(&own).unwrap();
    fs::rename(other.join("raft.wal"), own.join("raft.wal")).unwrap();
    assert_rejected(&cluster, "start", 3, "the database ends at index 0, but must have reached");

    fs::rename(own.join("raft.wal"), cluster.path(0)).unwrap();
    fs::remove_dir_all(&own).unwrap();
    fs::rename(&other, &own).unwrap();
    assert_rejected(&cluster, "start", 3, "the WAL is lost, but the database is not");

    // None of these starts has harmed the files.
    fs::rename(cluster.path(0), own.join("raft.wal")).unwrap();
    cluster.start(3);
    cluster.finish();
}

/// Both clusters have one node and the same name.
pub(crate) fn a_leader_with_the_database_of_an_earlier_cluster_stops() {
    let directory = tempfile::tempdir().unwrap();
    let [address] = free_addresses();
    let start = |mode: &str, name: &str| {
        let mut command = child("fetches");
        command.args([&address, mode, name, "1", &address, &address]).current_dir(&directory);
        Process::server(&mut command).0
    };
    for (name, writes) in [("earlier", 20), ("later", 1)] {
        let node = start("new", name);
        for _ in 0..writes {
            assert_eq!(node.ask("put key value"), "key: ok");
        }
    }

    fs::rename(directory.path().join("later/raft.wal"), directory.path().join("earlier/raft.wal")).unwrap();
    let mut node = start("start", "earlier");
    assert!(!node.wait().success());
    assert!(node.output().contains("the database is ahead of the leader's log"), "{}", node.output());
}

pub(crate) fn only_new_creates_a_cluster_and_only_once() {
    let directory = tempfile::tempdir().unwrap();
    let [address] = free_addresses();
    let start = |mode| {
        Process::server(
            child("raft_sqlite").args([mode, ".", "1", &address, &address]).current_dir(&directory),
        )
        .0
    };

    start("start").wait_for("The argument `new` submits NewCluster");
    assert_eq!(start("new").ask("put key value"), "key: ok");

    let mut again = start("new");
    assert!(!again.wait().success());
    assert!(again.output().contains("the cluster exists already"), "{}", again.output());
    assert_eq!(start("start").ask("get key"), "key = value");
}

pub(crate) fn invalid_arguments_leave_no_directory() {
    let directory = tempfile::tempdir().unwrap();
    let address = "127.0.0.1:0";
    for (rest, words) in [
        (&["1", address, address, "10"][..], "log_bytes_max"),
        (&["one", address, address], "is not a valid id"),
        (&["1", address, "a,b"], "is not a valid address"),
        (&["1", "0.0.0.0:0", address], "not a loopback address"),
        (&["1", "203.0.113.1:0", address], "not a loopback address"),
        (&["1", address], "the arguments are"),
    ] {
        let mut command = child("fetches");
        command.args([address, "new", "data"]).args(rest).current_dir(&directory);
        let mut process = Process::start(command);

        assert!(!process.wait().success());
        assert!(process.output().contains(words), "{}", process.output());
        assert!(!directory.path().join("data").exists());
    }
}

pub(crate) fn an_sqlite_with_unsafe_checkpoints_is_rejected() {
    let error = check_version(3_051_002).unwrap_err();
    assert_eq!(error.to_string(), "SQLite 3.51.2 can corrupt the database: use 3.51.3 or later");
    assert!(check_version(3_051_003).is_ok());
}

pub(crate) fn a_checkpoint_stays_unchanged_until_the_database_is_replaced() {
    assert_child_succeeds("checkpoint");
}

pub(crate) fn only_a_query_that_misses_a_write_prevents_a_checkpoint() {
    assert_child_succeeds("queries");
}

pub(crate) fn no_long_log_is_left_to_the_event_loop() {
    assert_child_succeeds("drain");
}

/// SQLite itself calls `fsync`, so only the sync after an upload fails.
pub(crate) fn a_failed_sync_after_an_upload_stops_the_node() {
    let directory = tempfile::tempdir().unwrap();
    let mut command = traced("drain", &["-etrace=fdatasync", "-einject=fdatasync:error=EIO"]);
    command.current_dir(&directory);

    let mut process = Process::start(command);
    assert!(!process.wait().success());
    assert!(process.output().contains("cannot sync state.sqlite"), "{}", process.output());
    assert!(fs::metadata(directory.path().join("state.sqlite-wal")).unwrap().len() > 0, "the log must stay");
}

pub(crate) fn writes_do_not_wait_for_the_sync_after_an_upload() {
    let directory = tempfile::tempdir().unwrap();
    let mut command = traced("slow drain", &["-f", "-etrace=fdatasync", "-einject=fdatasync:error=EINTR"]);
    command.current_dir(&directory);

    // Rust retries an interrupted sync, so this one never ends.
    let process = Process::interactive(command.stderr(Stdio::null()));
    assert_eq!(process.line(), "written during the drain");
}

/// Some file systems report a full disk only at the sync.
pub(crate) fn a_copy_of_the_wal_whose_sync_fails_is_removed() {
    let directory = tempfile::tempdir().unwrap();
    let [address] = free_addresses();
    let args = [".", "1", &address, &address];
    let start = |mode| Process::server(child("raft_sqlite").arg(mode).args(args).current_dir(&directory)).0;
    assert_eq!(start("new").ask("put key value"), "key: ok");

    let copy = directory.path().canonicalize().unwrap().join("raft.wal.new");
    let mut command = traced("raft_sqlite", &["-P", copy.to_str().unwrap(), "-einject=fsync:error=ENOSPC"]);
    command.arg("start").args(args).current_dir(&directory);
    let mut process = Process::start(command);
    assert!(!process.wait().success());
    assert!(process.output().contains("StorageFull"), "{}", process.output());
    assert!(!copy.exists(), "the copy remains");

    assert_eq!(start("start").ask("get key"), "key = value");
}

pub(crate) fn the_parents_of_new_directories_are_synced() {
    let directory = tempfile::tempdir().unwrap();
    fs::create_dir(directory.path().join("existing")).unwrap();
    let [address] = free_addresses();
    let mut command = traced("raft_sqlite", &["-y", "-etrace=fsync"]);
    command.args(["new", "existing/parent/data", "1", &address, &address]).current_dir(&directory);

    let (node, _) = Process::server(&mut command);
    node.wait_for("/data>)");
    let trace = node.output();
    assert!(trace.contains("/parent>)") && trace.contains("/existing>)"), "{trace}");
}

fn assert_child_succeeds(role: &str) {
    let directory = tempfile::tempdir().unwrap();
    let mut command = child(role);
    command.current_dir(&directory);

    let mut process = Process::start(command);
    assert!(process.wait().success(), "{}", process.output());
}

pub(crate) fn the_page_has_the_recipe() {
    let recipe = include_str!("../../../raft/examples/database/recipe.rs");
    let (_, code) = recipe.split_once("\n\n").unwrap();
    let page = include_str!("../../../raft/docs/database.md");
    assert!(page.contains(&format!("```rust\n{code}```\n")), "copy recipe.rs into raft/docs/database.md");
}
