//! The example `redb_kv`, with nodes that are killed.

use std::{path::Path, process::Stdio, time::Duration};

use quorate_service::Waiting;
use quorate_sim::{
    harness::{Process, child, eventually},
    ports::free_addresses,
};

use crate::redb_kv;

/// Rate limits of snapshot streams, in bytes per second. With the first, a stream of this test would take a
/// quarter of an hour.
const SLOW: u64 = 1 << 10;
pub(crate) const FAST: u64 = 1 << 30;
/// How many increments are typed at once.
const INCREMENTS: u64 = 20;

/// Runs a node with a short log, so that a new node needs a snapshot stream. The arguments are the rate limit
/// of its streams, and those of the example.
pub(crate) fn run_node(arguments: &[&str]) {
    let (rate, arguments) = arguments.split_first().unwrap();
    let ended = redb_kv::run(arguments, |config| {
        config.replica.raft.snapshot_part_bytes_max = 64 << 10;
        config.replica.persistent.trailing_log_bytes = 64 << 10;
        config.replica.persistent.stream_bytes_per_second = rate.parse().unwrap();
    });
    ended.unwrap();
}

/// The node fails because its data directory has disappeared. Nothing is typed after that.
#[cfg(unix)]
pub(crate) fn a_failed_node_exits() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    let [address] = free_addresses();
    let mut command = child("key values");
    command.args([&FAST.to_string(), "new"]).arg(&data).args(["1", &format!("1={address}")]);
    let (mut node, _) = Process::server(&mut command);
    assert_eq!(node.ask("put name Ada"), "ok");

    std::fs::remove_dir_all(data).unwrap();
    assert!(!node.wait().success());
}

/// The only initial member would otherwise elect itself, even if others have joined since.
pub(crate) fn a_lost_disk_starts_no_cluster() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    let [address] = free_addresses();
    let command = |mode: &str| {
        let mut command = child("key values");
        command.args([&FAST.to_string(), mode]).arg(&data).args(["1", &format!("1={address}")]);
        command
    };
    let start = |mode| Process::server(&mut command(mode)).0;
    assert_eq!(start("new").ask("put name Ada"), "ok");
    assert_eq!(start("start").ask("get name"), "Ada");

    let again = command("new").stdin(Stdio::null()).output().unwrap();
    assert!(String::from_utf8_lossy(&again.stderr).contains("restart a node with `start`"), "{again:?}");

    std::fs::remove_dir_all(&data).unwrap();
    for _ in 0..2 {
        let node = start("start");
        let waiting = Waiting::NewCluster.to_string();
        eventually("the node waits", || node.ask("ready").contains(&waiting).then_some(()));
    }
}

pub(crate) fn a_corrupt_database_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let [address] = free_addresses();
    let command = |mode: &str| {
        let mut command = child("key values");
        command.args([&FAST.to_string(), mode, ".", "1", &format!("1={address}")]).current_dir(&directory);
        command
    };
    let (node, _) = Process::server(&mut command("new"));
    assert_eq!(node.ask("put account balance100"), "ok");
    node.finish();

    let path = directory.path().join("kv.redb");
    let mut bytes = std::fs::read(&path).unwrap();
    for at in 0..bytes.len() {
        if bytes[at..].starts_with(b"balance100") {
            bytes[at] ^= 1;
        }
    }
    std::fs::write(&path, bytes).unwrap();

    for mode in ["start", "rescue=backup", "start"] {
        let output = command(mode).stdin(Stdio::null()).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains("kv.redb: DB corrupted"), "{mode}: {output:?}");
    }
    assert!(!directory.path().join("backup").exists());
}

pub(crate) fn a_lost_disk_is_replaced() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = Cluster::new(directory.path());
    let [one, two, three] = cluster.create();
    assert_eq!(three.ask("put name Ada"), "ok");

    drop(three);
    std::fs::remove_dir_all(directory.path().join("3")).unwrap();
    let three = cluster.start("start", 2, FAST);
    let waiting = Waiting::Replacement.to_string();
    eventually("the node waits", || three.ask("ready").contains(&waiting).then_some(()));

    let replace = format!("replace 3 {}", cluster.addresses[2]);
    eventually("the leader replaces it", || [&one, &two].into_iter().find(|node| node.ask(&replace) == "ok"));
    drop(one);
    assert_eq!(three.ask("get name"), "Ada");
}

/// Each node runs its lines one after another, and retries them.
pub(crate) fn a_burst_succeeds() {
    const WRITES: usize = 1_000;

    let directory = tempfile::tempdir().unwrap();
    let cluster = Cluster::new(directory.path());
    let nodes = cluster.create();
    let writers = nodes.iter().cycle().take(WRITES);
    for node in writers.clone() {
        node.send("increment count");
    }

    let mut counts = Vec::new();
    for node in writers {
        let reply = node.line();
        counts.push(reply.parse::<usize>().expect(&reply));
    }
    counts.sort_unstable();
    assert_eq!(counts, (1..=WRITES).collect::<Vec<_>>());
}

pub(crate) fn every_write_is_applied_once(kills: u32) {
    let directory = tempfile::tempdir().unwrap();
    let cluster = Cluster::with_tls(directory.path());
    // A member that lags during the load needs a stream, so the rate limit is lowered only once all have the
    // rows.
    let nodes = cluster.create();
    assert_ne!(metric(&nodes[0], "quorate_certificate_expiry_timestamp_seconds"), 0);
    assert_eq!(nodes[0].ask("load row 1"), "ok");
    for node in &nodes {
        assert_eq!(node.ask("put name Ada"), "ok");
    }

    // A kill could lose the rows that a stream has delivered, and the database has not synced.
    for node in nodes {
        node.finish();
    }
    let mut nodes = Vec::from([0, 1, 2].map(|place| cluster.start("start", place, SLOW)));
    assert!(nodes[2].ask("increment name").starts_with("error: the value is not a number"));
    nodes[2].send(b"put name M\xfcller");
    assert_eq!(nodes[2].line(), "error: the line is not UTF-8");
    assert_eq!(nodes[2].ask("get name\r"), "Ada");

    // The leader is killed while a follower writes and retries.
    let mut count = 0;
    for _ in 0..kills.div_ceil(3) {
        #[allow(clippy::maybe_infinite_iter, reason = "the test has a time limit")]
        let leader = (0..3).cycle().find(|place| metric(&nodes[*place], "quorate_leads") == 1).unwrap();
        let writer = (leader + 1) % 3;
        type_increments(&nodes[writer]);
        expect_counts(&nodes[writer], &mut count, 3);
        drop(nodes.remove(leader));
        nodes.insert(leader, cluster.start("start", leader, SLOW));
        expect_counts(&nodes[writer], &mut count, INCREMENTS - 3);
        assert_eq!(nodes[leader].ask("get count"), count.to_string());
    }

    // A fourth node joins under writes. In mid-stream it is killed, and then all others are.
    let joining = cluster.start("join", 3, SLOW);
    let add = format!("add 4 {}", cluster.addresses[3]);
    nodes[1].send(&add);
    while metric(&joining, "quorate_stream_bytes_received_total") == 0 {
        if let Some(answer) = nodes[1].line_within(Duration::ZERO) {
            assert_ne!(answer, "ok", "node 4 has joined without a stream");
            nodes[1].send(&add);
        }
        nodes[0].send("increment count");
        expect_counts(&nodes[0], &mut count, 1);
    }
    assert_eq!(metric(&joining, "quorate_streams_installed_total"), 0);

    type_increments(&nodes[0]);
    drop(joining);
    nodes[0].kill();
    count += nodes[0].lines().count() as u64;
    drop(nodes);

    let mut nodes = Vec::from([0, 1, 2].map(|place| cluster.start("start", place, FAST)));
    let found = nodes[0].ask("increment count").parse::<u64>().unwrap() - 1;
    // One increment may have been applied and not yet acknowledged.
    assert!([count, count + 1].contains(&found), "{count} increments were acknowledged, {found} applied");
    count = found + 1;
    type_increments(&nodes[0]);
    nodes.push(cluster.start("join", 3, FAST));
    expect_counts(&nodes[0], &mut count, INCREMENTS);
    assert_eq!(nodes[3].ask("get count"), count.to_string());
    assert_ne!(metric(&nodes[3], "quorate_streams_installed_total"), 0);
    assert!((0..10).any(|_| nodes[3].ask("get count") == count.to_string() && nodes[3].ask("ready") == "ok"));

    let checksum = nodes[0].ask("checksum");
    assert!(checksum.starts_with("252 rows"), "{checksum}");
    for node in &nodes {
        assert_eq!(node.ask("checksum"), checksum);
    }

    let backup = directory.path().join("backup");
    assert_eq!(nodes[3].ask(&format!("backup {}", backup.display())), "ok");
    drop(nodes);
    a_new_cluster_starts_from(&backup, &checksum, count);
    println!("redb_kv: {count} increments were each applied once, and all replicas have {checksum}.");
}

/// That cluster then loses its majority, and a third one starts from its survivor.
fn a_new_cluster_starts_from(backup: &Path, checksum: &str, mut count: u64) {
    let directory = tempfile::tempdir().unwrap();
    let cluster = Cluster::new(directory.path());
    let restore = format!("restore={}", backup.display());
    // The first node is killed and restarted right after its restore.
    drop(cluster.start(&restore, 0, FAST));
    let nodes =
        [("start", 0), (&restore, 1), (&restore, 2)].map(|(mode, place)| cluster.start(mode, place, FAST));
    for node in &nodes {
        assert_eq!(node.ask("checksum"), checksum);
    }

    // With two nodes, both have each acknowledged write in their WAL. redb has not synced the latest ones.
    let [survivor, second, third] = nodes;
    drop(third);
    type_increments(&survivor);
    expect_counts(&survivor, &mut count, INCREMENTS);
    drop((survivor, second));

    let rescued = directory.path().join("rescued");
    cluster.start(&format!("rescue={}", rescued.display()), 0, FAST).finish();
    let directory = tempfile::tempdir().unwrap();
    let cluster = Cluster::new(directory.path());
    let restore = format!("restore={}", rescued.display());
    let nodes = [0, 1].map(|place| cluster.start(&restore, place, FAST));
    assert_eq!(nodes[1].ask("get count"), count.to_string());
}

/// Three initial members, and a node that joins them.
struct Cluster<'a> {
    directory: &'a Path,
    addresses: [String; 4],
    has_tls: bool,
}

impl<'a> Cluster<'a> {
    fn new(directory: &'a Path) -> Self {
        Self { directory, addresses: free_addresses(), has_tls: false }
    }

    fn with_tls(directory: &'a Path) -> Self {
        crate::certificates::issue(directory, "redb-kv", 4);
        Self { has_tls: true, ..Self::new(directory) }
    }

    /// Returns once all initial members belong to the cluster.
    fn create(&self) -> [Process; 3] {
        let nodes = [self.start("new", 0, FAST), self.start("start", 1, FAST), self.start("start", 2, FAST)];
        for node in &nodes {
            eventually("a read", || (node.ask("get nothing") == "not found").then_some(()));
        }
        nodes
    }

    /// Starts the node with the id `place + 1`.
    fn start(&self, mode: &str, place: usize, rate: u64) -> Process {
        let id = (place + 1).to_string();
        let rate = rate.to_string();
        let listed = (1..).zip(&self.addresses[..=place.max(2)]);
        let listed = listed.map(|(id, address)| format!("{id}={address}"));

        let mut command = child("key values");
        command.current_dir(self.directory).arg(rate);
        if self.has_tls {
            command.args(["--certificates", &format!("certificates-{id}")]);
        }
        Process::server(command.args([mode, &id, &id]).args(listed)).0
    }
}

fn metric(node: &Process, name: &str) -> u64 {
    node.send("metrics");
    let lines: Vec<_> = node.lines().take_while(|line| !line.is_empty()).collect();
    lines.iter().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok()).unwrap()
}

fn type_increments(node: &Process) {
    for _ in 0..INCREMENTS {
        node.send("increment count");
    }
}

/// A lost increment would repeat a count, and one that is applied twice would skip one.
fn expect_counts(node: &Process, count: &mut u64, answers: u64) {
    for _ in 0..answers {
        *count += 1;
        assert_eq!(node.line(), count.to_string());
    }
}
