//! The example `sqlite`.

use std::{
    fs,
    io::{self, Read, Write},
    net::{Shutdown, TcpStream},
    path::PathBuf,
    sync::mpsc::{self, Sender},
    thread,
};

use quorate_service::Waiting;
use quorate_sim::{
    harness::{Cluster, child, eventually},
    ports::free_addresses,
};
use serde_json::{Value, json};

use crate::sqlite::{self, SECRET_FILE};

const WRITERS: u64 = 3;
const WRITES_EACH: u64 = 30;
const WRITES: u64 = WRITERS * WRITES_EACH;

/// With so short a log, a node that joins needs a snapshot.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run_node(arguments: &[&str]) {
    sqlite::run(arguments, 1024).await.unwrap();
}

pub(crate) fn survives_kills_and_rejects_bad_requests(_kills: u32) {
    let mut cluster = cluster::<4>();
    cluster.create();
    rejects_invalid_commands(&cluster);
    rejects_a_peer_without_the_secret(&cluster);
    let old_token = sell_out_and_await_restock(&cluster, "nut");

    // The leader is killed under writes, and stays down until they are done.
    let mut running = std::mem::take(&mut cluster.nodes);
    let leader = thread::scope(|scope| {
        let (acknowledge, acknowledged) = mpsc::channel();
        for _ in 0..WRITERS {
            let cluster = &cluster;
            let acknowledge = acknowledge.clone();
            scope.spawn(move || add_bolts(cluster, &acknowledge));
        }
        drop(acknowledge);
        assert_eq!(acknowledged.iter().take(10).count(), 10);
        let leader = (0..).find_map(|_| retry(&cluster, 1, "GET /status", &Value::Null).1["leader"].as_u64());
        let leader = usize::try_from(leader.unwrap()).unwrap();
        running.remove(&leader);
        leader
    });
    cluster.nodes = running;

    let new_token = sell_out_and_await_restock(&cluster, "washer");
    cluster.start("start", leader);
    assert_eq!(retry(&cluster, leader, "GET /stock/bolt", &Value::Null), (200, json!(WRITES)));
    let is_ready =
        || send(&cluster, leader, "GET /ready", &Value::Null).is_ok_and(|(status, _)| status == 200);
    assert!((0..10).any(|_| retry(&cluster, leader, "GET /stock/bolt", &Value::Null).0 == 200 && is_ready()));

    // The former leader's late write reaches the new one.
    let late = write(&cluster, leader, &json!({ "restock": { "item": "nut", "token": old_token } }));
    assert_eq!(late, (409, json!({ "error": "the fencing token is stale" })));
    assert!(new_token > old_token);

    cluster.start("join", 4);
    joins_by_a_snapshot_with_a_gapless_feed(&cluster);
    println!("sqlite: {WRITES} writes were applied once each, and node 4 has joined by a snapshot.");
}

pub(crate) fn a_lost_disk_waits_until_it_is_replaced() {
    let mut cluster = cluster::<3>();
    cluster.create();
    assert_eq!(write(&cluster, 3, &json!({ "adjust": { "item": "bolt", "by": 5 } })), (200, json!(5)));

    cluster.kill(3);
    fs::remove_dir_all(data(&cluster, 3)).unwrap();
    cluster.start("start", 3);
    eventually("node 3 says why it waits", || {
        let (status, body) = send(&cluster, 3, "GET /ready", &Value::Null).ok()?;
        assert_eq!(status, 503);
        body["error"].as_str()?.contains(&Waiting::Replacement.to_string()).then_some(())
    });

    // Node 3 may have been the leader, and this request does not wait for an election.
    let address = json!(cluster.address(3));
    let replace = |id| send(&cluster, id, "PUT /members/3/disk", &address).ok();
    let reply = eventually("a leader replaces the disk", || {
        [1, 2].into_iter().filter_map(replace).find(|(status, _)| *status != 503)
    });
    assert_eq!(reply, (200, Value::Null));

    cluster.kill(1);
    let count = eventually("node 3 serves a read", || {
        send(&cluster, 3, "GET /stock/bolt", &Value::Null).ok().filter(|(status, _)| *status != 503)
    });
    assert_eq!(count, (200, json!(5)));
}

fn rejects_invalid_commands(cluster: &Cluster) {
    let adjust = |item: &str, by: i64| json!({ "adjust": { "item": item, "by": by } });
    for (command, status) in [
        (adjust("", 1), 409),
        (adjust("bolt", -1), 409),
        (adjust("bolt", i64::MAX), 409),
        (json!({ "restock": { "item": "bolt", "token": u64::MAX } }), 409),
        (json!({ "claim": { "term": u64::MAX } }), 403),
        (json!({ "sql": "DROP TABLE stock" }), 422),
        (adjust(&"x".repeat(1024), 1), 413),
    ] {
        assert_eq!(write(cluster, 1, &command).0, status, "{command}");
    }
}

fn rejects_a_peer_without_the_secret(cluster: &Cluster) {
    let mut socket = TcpStream::connect(cluster.address(1)).unwrap();
    socket
        .write_all(b"GET /peers/2 HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\nupgrade: quorate\r\n\r\n")
        .unwrap();

    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        let mut byte = [0];
        socket.read_exact(&mut byte).unwrap();
        head.extend(byte);
    }
    assert!(head.starts_with(b"HTTP/1.1 101"));

    // A nonce and a wrong proof.
    socket.write_all(&[0; 64]).unwrap();
    socket.shutdown(Shutdown::Write).unwrap();
    assert_eq!(socket.read_to_end(&mut Vec::new()).unwrap(), 32, "the node sends nothing after its nonce");
}

/// Sends each write twice, as if the first reply had been lost.
fn add_bolts(cluster: &Cluster, acknowledge: &Sender<()>) {
    let session = retry(cluster, 1, "POST /sessions", &Value::Null).1;
    let command = json!({ "adjust": { "item": "bolt", "by": 1 } });
    for (node, number) in (1..).zip(1..=WRITES_EACH) {
        let request = format!("PUT /sessions/{session}/{number}");
        let reply = retry(cluster, node, &request, &command);
        assert_eq!(reply.0, 200, "{reply:?}");
        let _ = acknowledge.send(());
        assert_eq!(retry(cluster, node + 1, &request, &command), reply);
    }
}

/// Returns the fencing token of the job.
fn sell_out_and_await_restock(cluster: &Cluster, item: &str) -> u64 {
    assert_eq!(write(cluster, 1, &json!({ "adjust": { "item": item, "by": 0 } })), (200, json!(0)));
    follow(|path| retry(cluster, 1, path, &Value::Null).1, item, 10);
    retry(cluster, 1, "GET /status", &Value::Null).1["job"]["token"].as_u64().unwrap()
}

fn joins_by_a_snapshot_with_a_gapless_feed(cluster: &Cluster) {
    let feed_of =
        |node| follow(|path| send(cluster, node, path, &Value::Null).unwrap().1, "bolt", WRITES + 1);
    let feed = thread::scope(|scope| {
        // This reader starts before the node has any data, and ends at a change after the snapshot.
        let reader = scope.spawn(|| feed_of(4));
        assert_eq!(retry(cluster, 1, "PUT /members/4", &json!(cluster.address(4))), (200, Value::Null));
        write(cluster, 1, &json!({ "adjust": { "item": "bolt", "by": 1 } }));
        reader.join().unwrap()
    });

    let counts = |item: &str| -> Vec<u64> {
        feed.iter().filter(|it| it["item"] == item).map(|it| it["count"].as_u64().unwrap()).collect()
    };
    assert_eq!(counts("bolt"), (1..=WRITES + 1).collect::<Vec<_>>());
    assert_eq!([counts("nut"), counts("washer")], [[0, 10]; 2]);
    for node in 1..=3 {
        assert_eq!(feed_of(node), feed);
    }

    let metrics = send(cluster, 4, "GET /metrics", &Value::Null).unwrap().1;
    let installed =
        metrics.as_str().unwrap().lines().find(|line| line.starts_with("quorate_streams_installed_total"));
    assert!(!installed.unwrap().ends_with(" 0"), "node 4 has installed a snapshot");
}

/// Reads the change feed from its start until `item` has `count`.
fn follow(get: impl Fn(&str) -> Value, item: &str, count: u64) -> Vec<Value> {
    let mut feed = Vec::<Value>::new();
    while !feed.iter().any(|change| change["item"] == item && change["count"] == count) {
        let after = feed.last().map_or(0, |change| change["index"].as_u64().unwrap());
        feed.extend_from_slice(get(&format!("GET /changes/{after}")).as_array().unwrap());
    }
    feed
}

/// At most three nodes are initial members, and a fourth can join them.
pub(crate) fn cluster<const N: usize>() -> Cluster {
    let cluster = Cluster::new(free_addresses::<N>(), (), |cluster, mode, id| {
        let mut command = child("warehouse");
        command.args([mode, &id.to_string()]).args(cluster.members(id.max(3)));
        command
    });

    let secret = cluster.directory().join(SECRET_FILE);
    fs::create_dir_all(secret.parent().unwrap()).unwrap();
    fs::write(secret, [7; 32]).unwrap();
    cluster
}

/// The example chooses the data directory itself.
pub(crate) fn data(cluster: &Cluster, id: usize) -> PathBuf {
    cluster.directory().join(format!("quorate-data/sqlite-{id}"))
}

pub(crate) fn write(cluster: &Cluster, node: usize, command: &Value) -> (u16, Value) {
    let session = retry(cluster, node, "POST /sessions", &Value::Null).1;
    retry(cluster, node, &format!("PUT /sessions/{session}/1"), command)
}

/// Tries the first three nodes in turn, from `node` on, until one is available.
pub(crate) fn retry(cluster: &Cluster, node: usize, request: &str, body: &Value) -> (u16, Value) {
    let nodes = cluster.addresses.len().min(3);
    let attempt = |nth| {
        send(cluster, (node - 1 + nth) % nodes + 1, request, body).ok().filter(|(status, _)| *status != 503)
    };
    (0..100).find_map(attempt).expect("a node that is available")
}

/// A body that is not JSON is returned as a string.
fn send(cluster: &Cluster, node: usize, request: &str, body: &Value) -> io::Result<(u16, Value)> {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let headers = "host: a\r\nconnection: close\r\ncontent-type: application/json";
    let request = format!("{request} HTTP/1.1\r\n{headers}\r\ncontent-length: {}\r\n\r\n{body}", body.len());

    let mut socket = TcpStream::connect(cluster.address(node))?;
    socket.write_all(request.as_bytes())?;
    let response = io::read_to_string(socket)?;
    let (head, body) = response.split_once("\r\n\r\n").ok_or(io::ErrorKind::UnexpectedEof)?;
    Ok((head[9..12].parse().unwrap(), serde_json::from_str(body).unwrap_or_else(|_| body.into())))
}
