//! The example `sqlite`.

use std::{
    fs,
    io::{self, Read, Write},
    net::{Shutdown, TcpStream},
    sync::mpsc::{self, Sender},
    thread,
};

use quorate_service::Waiting;
use quorate_sim::{
    harness::{Process, child, eventually},
    ports::free_addresses,
};
use serde_json::{Value, json};
use tempfile::TempDir;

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
    let cluster = Cluster::new();
    let mut nodes = [("new", 1), ("start", 2), ("start", 3)].map(|(mode, id)| Some(cluster.start(mode, id)));
    rejects_invalid_commands(&cluster);
    rejects_a_peer_without_the_secret(&cluster);
    let old_token = sell_out_and_await_restock(&cluster, "nut");

    // The leader is killed under writes, and stays down until they are done.
    let leader = thread::scope(|scope| {
        let (acknowledge, acknowledged) = mpsc::channel();
        for _ in 0..WRITERS {
            let cluster = &cluster;
            let acknowledge = acknowledge.clone();
            scope.spawn(move || add_bolts(cluster, &acknowledge));
        }
        drop(acknowledge);
        assert_eq!(acknowledged.iter().take(10).count(), 10);
        let leader = (0..).find_map(|_| cluster.retry(1, "GET /status", &Value::Null).1["leader"].as_u64());
        let leader = usize::try_from(leader.unwrap()).unwrap();
        nodes[leader - 1].take().unwrap().kill();
        leader
    });

    let new_token = sell_out_and_await_restock(&cluster, "washer");
    nodes[leader - 1] = Some(cluster.start("start", leader));
    assert_eq!(cluster.retry(leader, "GET /stock/bolt", &Value::Null), (200, json!(WRITES)));
    let is_ready = || cluster.send(leader, "GET /ready", &Value::Null).is_ok_and(|(status, _)| status == 200);
    assert!((0..10).any(|_| cluster.retry(leader, "GET /stock/bolt", &Value::Null).0 == 200 && is_ready()));

    // The former leader's late write reaches the new one.
    let late = cluster.write(leader, &json!({ "restock": { "item": "nut", "token": old_token } }));
    assert_eq!(late, (409, json!({ "error": "the fencing token is stale" })));
    assert!(new_token > old_token);

    let _joined = cluster.start("join", 4);
    joins_by_a_snapshot_with_a_gapless_feed(&cluster);
    println!("sqlite: {WRITES} writes were applied once each, and node 4 has joined by a snapshot.");
}

pub(crate) fn a_lost_disk_waits_until_it_is_replaced() {
    let cluster = Cluster::new();
    let [one, _two, three] =
        [("new", 1), ("start", 2), ("start", 3)].map(|(mode, id)| cluster.start(mode, id));
    assert_eq!(cluster.write(3, &json!({ "adjust": { "item": "bolt", "by": 5 } })), (200, json!(5)));

    drop(three);
    fs::remove_dir_all(cluster.directory.path().join("quorate-data/sqlite-3")).unwrap();
    let _three = cluster.start("start", 3);
    eventually("node 3 says why it waits", || {
        let (status, body) = cluster.send(3, "GET /ready", &Value::Null).ok()?;
        assert_eq!(status, 503);
        body["error"].as_str()?.contains(&Waiting::Replacement.to_string()).then_some(())
    });

    // Node 3 may have been the leader, and this request does not wait for an election.
    let address = json!(cluster.addresses[2]);
    let replace = |id| cluster.send(id, "PUT /members/3/disk", &address).ok();
    let reply = eventually("a leader replaces the disk", || {
        [1, 2].into_iter().filter_map(replace).find(|(status, _)| *status != 503)
    });
    assert_eq!(reply, (200, Value::Null));

    drop(one);
    let count = eventually("node 3 serves a read", || {
        cluster.send(3, "GET /stock/bolt", &Value::Null).ok().filter(|(status, _)| *status != 503)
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
        assert_eq!(cluster.write(1, &command).0, status, "{command}");
    }
}

fn rejects_a_peer_without_the_secret(cluster: &Cluster) {
    let mut socket = TcpStream::connect(&cluster.addresses[0]).unwrap();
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
    let session = cluster.retry(1, "POST /sessions", &Value::Null).1;
    let command = json!({ "adjust": { "item": "bolt", "by": 1 } });
    for (node, number) in (1..).zip(1..=WRITES_EACH) {
        let request = format!("PUT /sessions/{session}/{number}");
        let reply = cluster.retry(node, &request, &command);
        assert_eq!(reply.0, 200, "{reply:?}");
        let _ = acknowledge.send(());
        assert_eq!(cluster.retry(node + 1, &request, &command), reply);
    }
}

/// Returns the fencing token of the job.
fn sell_out_and_await_restock(cluster: &Cluster, item: &str) -> u64 {
    assert_eq!(cluster.write(1, &json!({ "adjust": { "item": item, "by": 0 } })), (200, json!(0)));
    follow(|path| cluster.retry(1, path, &Value::Null).1, item, 10);
    cluster.retry(1, "GET /status", &Value::Null).1["job"]["token"].as_u64().unwrap()
}

fn joins_by_a_snapshot_with_a_gapless_feed(cluster: &Cluster) {
    let feed_of = |node| follow(|path| cluster.send(node, path, &Value::Null).unwrap().1, "bolt", WRITES + 1);
    let feed = thread::scope(|scope| {
        // This reader starts before the node has any data, and ends at a change after the snapshot.
        let reader = scope.spawn(|| feed_of(4));
        assert_eq!(cluster.retry(1, "PUT /members/4", &json!(cluster.addresses[3])), (200, Value::Null));
        cluster.write(1, &json!({ "adjust": { "item": "bolt", "by": 1 } }));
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

    let metrics = cluster.send(4, "GET /metrics", &Value::Null).unwrap().1;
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

pub(crate) struct Cluster {
    pub(crate) directory: TempDir,
    pub(crate) addresses: [String; 4],
}

impl Cluster {
    pub(crate) fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let secret = directory.path().join(SECRET_FILE);
        fs::create_dir_all(secret.parent().unwrap()).unwrap();
        fs::write(secret, [7; 32]).unwrap();
        Self { directory, addresses: free_addresses() }
    }

    fn start(&self, mode: &str, id: usize) -> Process {
        let nodes = (1..=id.max(3)).map(|node| format!("{node}={}", self.addresses[node - 1]));
        Process::server(
            child("warehouse").args([mode, &id.to_string()]).args(nodes).current_dir(&self.directory),
        )
        .0
    }

    pub(crate) fn write(&self, node: usize, command: &Value) -> (u16, Value) {
        let session = self.retry(node, "POST /sessions", &Value::Null).1;
        self.retry(node, &format!("PUT /sessions/{session}/1"), command)
    }

    /// Tries the first three nodes in turn, from `node` on, until one is available.
    pub(crate) fn retry(&self, node: usize, request: &str, body: &Value) -> (u16, Value) {
        let attempt = |nth| {
            self.send((node - 1 + nth) % 3 + 1, request, body).ok().filter(|(status, _)| *status != 503)
        };
        (0..100).find_map(attempt).expect("a node that is available")
    }

    /// A body that is not JSON is returned as a string.
    fn send(&self, node: usize, request: &str, body: &Value) -> io::Result<(u16, Value)> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let headers = "host: a\r\nconnection: close\r\ncontent-type: application/json";
        let request =
            format!("{request} HTTP/1.1\r\n{headers}\r\ncontent-length: {}\r\n\r\n{body}", body.len());

        let mut socket = TcpStream::connect(&self.addresses[node - 1])?;
        socket.write_all(request.as_bytes())?;
        let response = io::read_to_string(socket)?;
        let (head, body) = response.split_once("\r\n\r\n").ok_or(io::ErrorKind::UnexpectedEof)?;
        Ok((head[9..12].parse().unwrap(), serde_json::from_str(body).unwrap_or_else(|_| body.into())))
    }
}
