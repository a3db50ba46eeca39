//! A node whose disk is full of its own files.

use std::{path::Path, process::Command, time::Duration};

use quorate_kv::{Network, Node, NodeConfig};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpStream,
    time::Instant,
};

use crate::server::{any_port, config, connect, create_cluster, expect, page, send_concurrently};

const TIMEOUT: Duration = Duration::from_secs(60);

/// A disk of 64 MB in memory.
struct SmallDisk<'a>(&'a Path);

impl<'a> SmallDisk<'a> {
    fn mount(at: &'a Path) -> Self {
        let mounted =
            Command::new("mount").args(["-t", "tmpfs", "-o", "size=64M", "tmpfs"]).arg(at).output().unwrap();
        assert!(
            mounted.status.success(),
            "this test needs root: {}",
            String::from_utf8_lossy(&mounted.stderr)
        );
        Self(at)
    }
}

impl Drop for SmallDisk<'_> {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg(self.0).status();
    }
}

fn limit(config: &mut NodeConfig) {
    config.host.checkpoint_bytes_min = 4 << 20;
    config.core.snapshot_log_bytes_min = 4 << 20;
    config.core.raft.log_bytes_max = 16 << 20;
    config.metrics = Some(any_port());
}

/// Sets a key to 50,000 bytes, and returns the reply. Also checks that a deletion in the same pipeline
/// succeeds, since that needs no space.
async fn set(client: &mut TcpStream, key: usize) -> String {
    let value = "x".repeat(50_000);
    let mut reply = String::new();
    let mut removed = String::new();
    client.write_all(format!("SET k{key} {value}\r\nDEL none\r\n").as_bytes()).await.unwrap();

    let mut client = BufReader::new(client);
    client.read_line(&mut reply).await.unwrap();
    client.read_line(&mut removed).await.unwrap();
    assert_eq!(removed, ":0\r\n");

    reply
}

#[tokio::test]
#[ignore = "needs root, to mount a small file system"]
pub(crate) async fn a_node_with_a_full_disk_reads_and_deletes_and_can_be_started() {
    let mount_point = tempfile::tempdir().unwrap();
    let _disk = SmallDisk::mount(mount_point.path());
    let start_node = || {
        let mut config = config(&mount_point);
        limit(&mut config);
        Node::start_on(Network::default(), config)
    };

    let node = start_node().await.unwrap();
    create_cluster(std::slice::from_ref(&node)).await;
    let mut client = connect(&node).await;
    expect(&mut client, b"SET lock mine PX 600000\r\nSET count 1\r\n", b"+OK\r\n+OK\r\n").await;
    assert!(page(&node, "/metrics").await.contains("\nquorate_disk_full 0\n"));

    let mut keys = 0;
    let mut reply = set(&mut client, 0).await;
    while reply == "+OK\r\n" && keys < 1_000 {
        keys += 1;
        reply = set(&mut client, keys).await;
    }

    assert!(keys > 50, "{keys}: {reply}");
    assert!(reply.starts_with("-OOM the disk of this node is full"), "{keys}: {reply}");
    assert!(page(&node, "/metrics").await.contains("\nquorate_disk_full 1\n"));

    // Writes that do not grow the store are still accepted.
    expect(&mut client, b"SET lock mine IFEQ mine PX 600000\r\nINCR count\r\n", b"+OK\r\n:2\r\n").await;

    // Another client's rejected write does not affect that.
    let mut both = send_concurrently(&node, &["SET new 1\r\n", "INCR count\r\n"].map(String::from)).await;
    expect(&mut both[0], b"", b"-OOM the disk").await;
    expect(&mut both[1], b"", b":3\r\n").await;
    node.stop().await.unwrap();

    let node = start_node().await.unwrap();
    let mut client = connect(&node).await;
    expect(&mut client, b"STRLEN k0\r\n", b":50000\r\n").await;
    let names: Vec<_> = (0..keys).map(|key| format!("k{key}")).collect();
    let remove_all = format!("DEL {}\r\n", names.join(" "));
    let mut removed = keys;
    let started_at = Instant::now();

    // Deleting keys frees space for new ones, again and again.
    for _ in 0..5 {
        expect(&mut client, remove_all.as_bytes(), format!(":{removed}\r\n").as_bytes()).await;
        removed = keys / 2;
        for key in 0..removed {
            // The old keys are on the disk until the next checkpoint.
            while set(&mut client, key).await != "+OK\r\n" {
                assert!(started_at.elapsed() < TIMEOUT, "there was room for {keys} keys, and now for {key}");
            }
        }
    }

    node.stop().await.unwrap();
}
