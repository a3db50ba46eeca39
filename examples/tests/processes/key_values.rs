//! The example `redb_kv`, with nodes that are killed.

use std::{fs, path::Path, time::Duration};

use quorate_service::Waiting;
use quorate_sim::{
    harness::{Cluster, Process, assert_rejected, child, eventually},
    ports::free_addresses,
};

use crate::redb_kv;

/// Rate limits of snapshot streams, in bytes per second. With the first, a stream of this test would take a
/// quarter of an hour.
const SLOW: u64 = 1 << 10;
const FAST: u64 = 1 << 30;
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
    let cluster = cluster::<1>();
    let mut node = cluster.spawn("new", 1);
    assert_eq!(node.ask("put name Ada"), "ok");

    fs::remove_dir_all(cluster.path(1)).unwrap();
    assert!(!node.wait().success());
}

/// The only initial member would otherwise elect itself, even if others have joined since.
pub(crate) fn a_lost_disk_starts_no_cluster() {
    let mut cluster = cluster::<1>();
    assert_eq!(cluster.spawn("new", 1).ask("put name Ada"), "ok");
    assert_eq!(cluster.spawn("start", 1).ask("get name"), "Ada");
    assert_rejected(&mut cluster.command("new", 1), "restart a node with `start`");

    cluster.wipe(1);
    for _ in 0..2 {
        cluster.start("start", 1);
        let waiting = Waiting::NewCluster.to_string();
        eventually("the node waits", || cluster[1].ask("ready").contains(&waiting).then_some(()));
    }
}

pub(crate) fn a_corrupt_database_is_rejected() {
    let cluster = cluster::<1>();
    let node = cluster.spawn("new", 1);
    assert_eq!(node.ask("put account balance100"), "ok");
    node.finish();

    corrupt(&cluster.path(1).join("kv.redb"), b"balance100");
    for mode in ["start", "rescue=backup", "start"] {
        assert_rejected(&mut cluster.command(mode, 1), "kv.redb: DB corrupted");
    }
    assert!(!cluster.directory().join("backup").exists());
}

/// Flips a bit wherever the file has this value.
pub(crate) fn corrupt(path: &Path, value: &[u8]) {
    let mut bytes = fs::read(path).unwrap();
    for at in 0..bytes.len() {
        if bytes[at..].starts_with(value) {
            bytes[at] ^= 1;
        }
    }
    fs::write(path, bytes).unwrap();
}

pub(crate) fn a_lost_disk_is_replaced() {
    let mut cluster = cluster::<3>();
    create(&mut cluster);
    assert_eq!(cluster[3].ask("put name Ada"), "ok");

    cluster.wipe(3);
    cluster.start("start", 3);
    let waiting = Waiting::Replacement.to_string();
    eventually("the node waits", || cluster[3].ask("ready").contains(&waiting).then_some(()));

    let replace = format!("replace 3 {}", cluster.address(3));
    eventually("the leader replaces it", || (1..=2).find(|id| cluster[*id].ask(&replace) == "ok"));
    cluster.kill(1);
    assert_eq!(cluster[3].ask("get name"), "Ada");
}

/// Each node runs its lines one after another, and retries them.
pub(crate) fn a_burst_succeeds() {
    const WRITES: usize = 1_000;

    let mut cluster = cluster::<3>();
    create(&mut cluster);
    let writers = cluster.nodes.values().cycle().take(WRITES);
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
    let mut cluster = cluster::<4>();
    crate::certificates::issue(cluster.directory(), "redb-kv", 4);
    cluster.settings.has_tls = true;

    // A member that lags during the load needs a stream, so the rate limit is lowered only once all have the
    // rows.
    create(&mut cluster);
    assert_ne!(metric(&cluster[1], "quorate_certificate_expiry_timestamp_seconds"), 0);
    assert_eq!(cluster[1].ask("load row 1"), "ok");
    for node in cluster.nodes.values() {
        assert_eq!(node.ask("put name Ada"), "ok");
    }

    // A kill could lose the rows that a stream has delivered, and the database has not synced.
    for id in 1..=3 {
        cluster.take(id).finish();
    }
    cluster.settings.rate = SLOW;
    cluster.start_each("start", 1..=3);
    assert!(cluster[3].ask("increment name").starts_with("error: the value is not a number"));
    cluster[3].send(b"put name M\xfcller");
    assert_eq!(cluster[3].line(), "error: the line is not UTF-8");
    assert_eq!(cluster[3].ask("get name\r"), "Ada");

    // The leader is killed while a follower writes and retries.
    let mut count = 0;
    for _ in 0..kills.div_ceil(3) {
        #[allow(clippy::maybe_infinite_iter, reason = "the test has a time limit")]
        let leader = (1..=3).cycle().find(|id| metric(&cluster[*id], "quorate_leads") == 1).unwrap();
        let writer = leader % 3 + 1;
        type_increments(&cluster[writer]);
        expect_counts(&cluster[writer], &mut count, 3);
        cluster.start("start", leader);
        expect_counts(&cluster[writer], &mut count, INCREMENTS - 3);
        assert_eq!(cluster[leader].ask("get count"), count.to_string());
    }

    // A fourth node joins under writes. In mid-stream it is killed, and then all others are.
    let joining = cluster.spawn("join", 4);
    let add = format!("add 4 {}", cluster.address(4));
    cluster[2].send(&add);
    while metric(&joining, "quorate_stream_bytes_received_total") == 0 {
        if let Some(answer) = cluster[2].line_within(Duration::ZERO) {
            assert_ne!(answer, "ok", "node 4 has joined without a stream");
            cluster[2].send(&add);
        }
        cluster[1].send("increment count");
        expect_counts(&cluster[1], &mut count, 1);
    }
    assert_eq!(metric(&joining, "quorate_streams_installed_total"), 0);

    type_increments(&cluster[1]);
    drop(joining);
    let mut writer = cluster.take(1);
    writer.kill();
    count += writer.lines().count() as u64;
    cluster.kill_all();

    cluster.settings.rate = FAST;
    cluster.start_each("start", 1..=3);
    let found = cluster[1].ask("increment count").parse::<u64>().unwrap() - 1;
    // One increment may have been applied and not yet acknowledged.
    assert!([count, count + 1].contains(&found), "{count} increments were acknowledged, {found} applied");
    count = found + 1;
    type_increments(&cluster[1]);
    cluster.start("join", 4);
    expect_counts(&cluster[1], &mut count, INCREMENTS);
    assert_eq!(cluster[4].ask("get count"), count.to_string());
    assert_ne!(metric(&cluster[4], "quorate_streams_installed_total"), 0);
    assert!(
        (0..10).any(|_| cluster[4].ask("get count") == count.to_string() && cluster[4].ask("ready") == "ok")
    );

    let checksum = cluster[1].ask("checksum");
    assert!(checksum.starts_with("252 rows"), "{checksum}");
    for node in cluster.nodes.values() {
        assert_eq!(node.ask("checksum"), checksum);
    }

    let backup = cluster.directory().join("backup");
    assert_eq!(cluster[4].ask(&format!("backup {}", backup.display())), "ok");
    cluster.kill_all();
    a_new_cluster_starts_from(&backup, &checksum, count);
    println!("redb_kv: {count} increments were each applied once, and all replicas have {checksum}.");
}

/// That cluster then loses its majority, and a third one starts from its survivor.
fn a_new_cluster_starts_from(backup: &Path, checksum: &str, mut count: u64) {
    let mut second = cluster::<3>();
    let restore = format!("restore={}", backup.display());
    // The first node is killed and restarted right after its restore.
    second.start(&restore, 1);
    second.start("start", 1);
    second.start_each(&restore, [2, 3]);
    for node in second.nodes.values() {
        assert_eq!(node.ask("checksum"), checksum);
    }

    // With two nodes, both have each acknowledged write in their WAL. redb has not synced the latest ones.
    second.kill(3);
    type_increments(&second[1]);
    expect_counts(&second[1], &mut count, INCREMENTS);
    second.kill_all();

    let rescued = second.directory().join("rescued");
    second.spawn(&format!("rescue={}", rescued.display()), 1).finish();
    let mut third = cluster::<3>();
    third.start_each(&format!("restore={}", rescued.display()), 1..=3);
    assert_eq!(third[2].ask("get count"), count.to_string());
}

pub(crate) struct Settings {
    /// The rate limit of snapshot streams.
    rate: u64,
    has_tls: bool,
}

/// At most three nodes are initial members, and a fourth can join them.
pub(crate) fn cluster<const N: usize>() -> Cluster<Settings> {
    Cluster::new(free_addresses::<N>(), Settings { rate: FAST, has_tls: false }, |cluster, mode, id| {
        let mut command = child("key values");
        command.arg(cluster.settings.rate.to_string());
        if cluster.settings.has_tls {
            command.args(["--certificates", &format!("certificates-{id}")]);
        }
        command.args([mode, &id.to_string(), &id.to_string()]).args(cluster.members(id.max(3)));
        command
    })
}

/// Returns once all initial members belong to the cluster.
fn create(cluster: &mut Cluster<Settings>) {
    cluster.create();
    for node in cluster.nodes.values() {
        eventually("a read", || (node.ask("get nothing") == "not found").then_some(()));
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
