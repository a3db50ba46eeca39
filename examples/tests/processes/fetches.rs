//! The example `raft_sqlite`: nodes fetch the database under steady writes, while processes and streams fail.

pub(crate) mod bursts;
pub(crate) mod checkpoint;
mod load;
mod proxy;

use std::{
    fs,
    process::{Command, ExitCode, Stdio},
    time::Duration,
};

use quorate_raft::Waiting;
use quorate_sim::{
    harness::{Cluster, Process, assert_rejected, child},
    ports::free_addresses,
};
use rusqlite::{Connection, OpenFlags};

use self::{load::Load, proxy::Fault};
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

/// Runs the main thread of a child under strace. With `-D`, killing the process kills the child and not strace.
pub(crate) fn traced(child: &Command, options: &[&str]) -> Command {
    let mut strace = Command::new("strace");
    strace.arg("-D").args(options).arg(child.get_program()).args(child.get_args());
    strace.envs(child.get_envs().filter_map(|(name, value)| Some((name, value?))));
    strace.current_dir(child.get_current_dir().unwrap());
    strace
}

pub(crate) struct Settings {
    /// `raft_sqlite` is the example itself, and `fetches` is [`run_node`].
    role: &'static str,
    /// The addresses at which the nodes listen, which are not those of the cluster if there are proxies.
    listen: Vec<String>,
    /// The addresses of the initial members, separated by commas.
    pub(crate) members: String,
    pub(crate) log_bytes_max: Option<usize>,
}

pub(crate) fn without_proxies<const N: usize>(role: &'static str) -> Cluster<Settings> {
    let addresses = free_addresses::<N>();
    let settings =
        Settings { role, listen: addresses.to_vec(), members: addresses.join(","), log_bytes_max: None };
    Cluster::new(addresses, settings, command)
}

fn command(cluster: &Cluster<Settings>, mode: &str, id: usize) -> Command {
    let Settings { role, listen, members, log_bytes_max } = &cluster.settings;
    let mut command = child(role);
    if *role == "fetches" {
        command.arg(&listen[id - 1]);
    }
    command.args([mode, &id.to_string(), &id.to_string(), cluster.address(id), members]);
    command.args(log_bytes_max.map(|bytes| bytes.to_string()));
    command
}

/// Node 3 is down, and has missed several compactions.
fn with_lagging_node() -> Load {
    let mut load = Load::start();
    load.write_until_caught_up(3);
    load.cluster.kill(3);
    load.overflow_log();
    assert!(load.cluster[1].output().matches("compacted the log").count() >= 2);
    load
}

/// Node 3 has a part of a checkpoint in a file, and the stream is paused.
fn with_paused_fetch() -> Load {
    let mut load = with_lagging_node();
    load.faults.set(Fault::Pause);
    load.cluster.start("start", 3);

    let has_bytes = |path| fs::metadata(path).is_ok_and(|file| file.len() > 0);
    load.write_until("a partial download", |load| load.downloads(3).into_iter().any(has_bytes));

    #[cfg(unix)]
    for path in load.downloads(3) {
        let mode = std::os::unix::fs::MetadataExt::mode(&fs::metadata(path).unwrap());
        assert_eq!(mode & 0o777, 0o600, "a download is private");
    }
    load
}

pub(crate) fn a_follower_returns_and_a_node_joins() {
    let mut load = with_lagging_node();
    load.cluster.start("start", 3);
    load.write_until_logged(3, REPLACED);
    load.write_until_caught_up(3);

    load.cluster.start("start", 4);
    let add = format!("add 4 {}", load.cluster.address(4));
    load.write_until("node 4 is added", |load| load.cluster[1].ask(&add) == "add: ok");
    load.write_until_logged(4, REPLACED);
    load.write_until_logged(1, "the voters are [n1, n2, n3, n4]");

    // Both nodes that have fetched are needed for a majority now.
    load.cluster.kill(2);
    load.finish();
}

pub(crate) fn a_disk_is_lost() {
    let mut load = Load::start();
    load.overflow_log();
    load.write_until_caught_up(3);
    load.cluster.wipe(3);

    load.cluster.start("start", 3);
    load.write_until_logged(3, &Waiting::Replacement.to_string());

    // The leader sends snapshots for the lost WAL, which must start no fetch.
    load.overflow_log();
    assert!(!load.cluster[3].output().contains("fetching"), "{}", load.cluster[3].output());

    load.write_until("node 3 is removed", |load| {
        load.cluster[1].ask("remove 3");
        load.cluster[1].output().contains("the voters are [n1, n2]")
    });
    let add = format!("add 3 {}", load.cluster.address(3));
    load.write_until("node 3 is added", |load| load.cluster[1].ask(&add) == "add: ok");
    load.write_until_logged(3, REPLACED);
    load.finish();
}

pub(crate) fn the_follower_is_killed_during_a_fetch() {
    let mut load = with_paused_fetch();
    load.cluster.kill(3);
    assert!(!load.downloads(3).is_empty());

    load.faults.set(Fault::None);
    load.cluster.start("start", 3);
    load.write_until_logged(3, REPLACED);
    load.finish();
}

pub(crate) fn the_follower_waits_for_a_program_that_reads_its_database() {
    let mut load = with_paused_fetch();
    let path = load.cluster.path(3).join("state.sqlite");
    let reader = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY).unwrap();
    let _applied: u64 = reader.query_row("SELECT applied FROM raft", [], |row| row.get(0)).unwrap();

    load.faults.set(Fault::None);
    load.cluster[3].wait_for("waits until no other program");
    load.await_write();
    assert!(!load.cluster[3].output().contains(REPLACED));

    drop(reader);
    load.write_until_logged(3, REPLACED);
    load.finish();
}

/// `raft_udp` and `raft_files` have the same WAL.
#[cfg(unix)]
pub(crate) fn a_start_and_a_fetch_keep_the_owner() {
    use crate::owners::{assert_kept, give_away};

    let mut load = with_lagging_node();
    fs::remove_file(load.cluster.path(3).join("raft.wal.lock")).unwrap();
    give_away(&load.cluster.path(3));

    load.cluster.start("start", 3);
    load.write_until_logged(3, REPLACED);
    load.write_until_caught_up(3);
    load.cluster.kill(3);

    assert_kept(&load.cluster.path(3), &["raft.wal", "state.sqlite"]);
}

pub(crate) fn the_leader_is_killed_during_a_fetch() {
    // The database must not fit into the buffers of the sockets, or the leader would have sent all of it.
    let mut load = with_lagging_node();
    for _ in 0..12 {
        load.overflow_log();
    }
    load.faults.set(Fault::Pause);
    load.cluster.start("start", 3);
    load.write_until_logged(3, "fetching a checkpoint");

    // No write can be committed until node 3 has the database of the remaining node.
    let leader = load.leader_of(1);
    load.cluster.kill(leader);
    load.contact = 3 - leader;
    load.faults.set(Fault::None);
    load.write_until_logged(3, REPLACED);
    load.await_write();

    load.cluster.start("start", leader);
    load.finish();
}

pub(crate) fn the_follower_is_killed_after_it_has_replaced_its_database() {
    let mut load = with_lagging_node();
    load.faults.set(Fault::DropLastChunk);
    load.cluster.start("start", 3);
    load.write_until_logged(3, REPLACED);
    load.cluster.kill(3);

    // The node restarts with its old log, and a database that is far ahead of it.
    load.faults.set(Fault::None);
    load.cluster.start("start", 3);
    load.finish();
}

pub(crate) fn the_leader_changes_during_a_fetch() {
    let mut load = with_paused_fetch();
    let old = load.leader_of(1);
    load.write_until("another leader", |load| {
        load.cluster[old].ask("transfer");
        load.leader_of(1) != old
    });

    // The new leader compacts its log beyond the checkpoint, so the fetch must begin again. The paused
    // stream also times out sooner or later: only the simulation shows that the node does not wait for that.
    load.overflow_log();
    let starts = |load: &Load| load.cluster[3].output().matches("fetching a checkpoint").count();
    load.write_until("another fetch", |load| starts(load) >= 2);

    load.faults.set(Fault::None);
    load.write_until_logged(3, REPLACED);
    load.finish();
}

pub(crate) fn a_short_or_corrupt_stream_is_discarded() {
    let mut load = with_lagging_node();
    load.faults.set(Fault::Cut);
    load.cluster.start("start", 3);
    load.write_until_logged(3, "it ends too early");

    load.faults.set(Fault::Flip);
    load.write_until_logged(3, "its checksum is wrong");
    assert!(!load.cluster[3].output().contains(REPLACED));

    load.faults.set(Fault::None);
    load.write_until_logged(3, REPLACED);
    load.finish();
}

pub(crate) fn a_node_does_not_start_with_the_wrong_files() {
    let mut load = Load::start();
    load.overflow_log();
    load.write_until_logged(3, "compacted the log");
    load.cluster.kill(3);
    assert_rejected(&mut load.cluster.command("new", 3), "start this node without `new`");

    let own = load.cluster.path(3);
    let other = load.cluster.path(4);
    fs::rename(&own, &other).unwrap();
    assert_rejected(&mut load.cluster.command("start", 4), "it belongs to \"node 3 of");

    fs::create_dir(&own).unwrap();
    fs::rename(other.join("raft.wal"), own.join("raft.wal")).unwrap();
    assert_rejected(
        &mut load.cluster.command("start", 3),
        "the database ends at index 0, but must have reached",
    );

    fs::rename(own.join("raft.wal"), load.cluster.path(0)).unwrap();
    fs::remove_dir_all(&own).unwrap();
    fs::rename(&other, &own).unwrap();
    assert_rejected(&mut load.cluster.command("start", 3), "the WAL is lost, but the database is not");

    // None of these starts has harmed the files.
    fs::rename(load.cluster.path(0), own.join("raft.wal")).unwrap();
    load.cluster.start("start", 3);
    load.finish();
}

/// Both clusters have one node and the same name.
pub(crate) fn a_leader_with_the_database_of_an_earlier_cluster_stops() {
    let cluster = without_proxies::<1>("fetches");
    let earlier = cluster.directory().join("earlier");
    let create = |writes| {
        let node = cluster.spawn("new", 1);
        for _ in 0..writes {
            assert_eq!(node.ask("put key value"), "key: ok");
        }
    };
    create(20);
    fs::rename(cluster.path(1), &earlier).unwrap();
    create(1);

    fs::rename(cluster.path(1).join("raft.wal"), earlier.join("raft.wal")).unwrap();
    fs::remove_dir_all(cluster.path(1)).unwrap();
    fs::rename(earlier, cluster.path(1)).unwrap();
    assert_rejected(&mut cluster.command("start", 1), "the database belongs to cluster");
}

pub(crate) fn only_new_creates_a_cluster_and_only_once() {
    let cluster = without_proxies::<1>("raft_sqlite");
    cluster.spawn("start", 1).wait_for("The argument `new` submits NewCluster");
    assert_eq!(cluster.spawn("new", 1).ask("put key value"), "key: ok");

    cluster.spawn("new", 1).assert_fails("the cluster exists already");
    assert_eq!(cluster.spawn("start", 1).ask("get key"), "key = value");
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
        assert_rejected(
            child("fetches").args([address, "new", "data"]).args(rest).current_dir(&directory),
            words,
        );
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
    let options = ["-etrace=fdatasync", "-einject=fdatasync:error=EIO"];
    let command = traced(child("drain").current_dir(&directory), &options);

    Process::start(command).assert_fails("cannot sync state.sqlite");
    assert!(fs::metadata(directory.path().join("state.sqlite-wal")).unwrap().len() > 0, "the log must stay");
}

pub(crate) fn writes_do_not_wait_for_the_sync_after_an_upload() {
    let directory = tempfile::tempdir().unwrap();
    let options = ["-f", "-etrace=fdatasync", "-einject=fdatasync:error=EINTR"];
    let mut command = traced(child("slow drain").current_dir(&directory), &options);

    // Rust retries an interrupted sync, so this one never ends.
    let process = Process::interactive(command.stderr(Stdio::null()));
    assert_eq!(process.line(), "written during the drain");
}

/// Some file systems report a full disk only at the sync.
pub(crate) fn a_copy_of_the_wal_whose_sync_fails_is_removed() {
    let cluster = without_proxies::<1>("raft_sqlite");
    assert_eq!(cluster.spawn("new", 1).ask("put key value"), "key: ok");

    let copy = cluster.path(1).canonicalize().unwrap().join("raft.wal.new");
    let options = ["-P", copy.to_str().unwrap(), "-einject=fsync:error=ENOSPC"];
    Process::start(traced(&cluster.command("start", 1), &options)).assert_fails("StorageFull");
    assert!(!copy.exists(), "the copy remains");

    assert_eq!(cluster.spawn("start", 1).ask("get key"), "key = value");
}

pub(crate) fn the_parents_of_new_directories_are_synced() {
    let directory = tempfile::tempdir().unwrap();
    fs::create_dir(directory.path().join("existing")).unwrap();
    let [address] = free_addresses();
    let mut command = traced(child("raft_sqlite").current_dir(&directory), &["-y", "-etrace=fsync"]);
    command.args(["new", "existing/parent/data", "1", &address, &address]);

    let (node, _) = Process::server(&mut command);
    node.wait_for("/data>)");
    let trace = node.output();
    assert!(trace.contains("/parent>)") && trace.contains("/existing>)"), "{trace}");
}

fn assert_child_succeeds(role: &str) {
    let directory = tempfile::tempdir().unwrap();
    Process::interactive(child(role).current_dir(&directory)).finish();
}

pub(crate) fn the_page_has_the_recipe() {
    let recipe = include_str!("../../../raft/examples/database/recipe.rs");
    let (_, code) = recipe.split_once("\n\n").unwrap();
    let page = include_str!("../../../raft/docs/database.md");
    assert!(page.contains(&format!("```rust\n{code}```\n")), "copy recipe.rs into raft/docs/database.md");
}
