//! Connections that a host accepts or rejects.

use std::{net::SocketAddr, time::Duration};

use crate::common::{
    CLUSTER, Cluster, NOTICE_PREFIX, Node, acceptance, frame_with, loopback, soon, wait_until,
};
use bytes::{Bytes, BytesMut};
use quorate_host::{AddressError, Config, Identity, Listener, OpenError, Pages, serve_pages};
use quorate_machine::{NodeId, Tag};
use quorate_wire::frame;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};

/// Starts a host of the cluster `name`, which connects to the node `target` at `address`.
fn start_caller(cluster: &Cluster, name: &str, node: u64, target: u64, address: SocketAddr) -> Node {
    let folder = cluster.folder.path().join(format!("caller-{name}-{node}"));
    let config = Config {
        identity: Identity { cluster: name.into(), node: NodeId(node) },
        data: folder,
        peers: [(NodeId(target), address)].into(),
        ..cluster.config(1)
    };
    cluster.open_with(config, Listener::bind(loopback()).unwrap()).unwrap().start()
}

#[tokio::test]
pub(crate) async fn unknown_nodes_foreign_clusters_and_wrong_targets_are_rejected_and_counted() {
    let mut cluster = Cluster::new(2);
    let node = cluster.start(1);
    let address = cluster.addresses[&NodeId(1)];

    let stranger = start_caller(&cluster, CLUSTER, 9, 1, address);
    wait_until("a stranger to be rejected", || node.metrics.refused_stranger() > 0).await;
    wait_until("the stranger to notice", || stranger.metrics.dials_failed() > 0).await;
    stranger.stop().await;

    let foreign = start_caller(&cluster, "elsewhere", 2, 1, address);
    let accepted = || node.metrics.connections_accepted() > 0;
    wait_until("an answer to a foreign cluster", || node.metrics.refused_cluster() > 0 || accepted()).await;
    assert!(!accepted(), "a foreign cluster was accepted");

    foreign.stop().await;

    let misdirected = start_caller(&cluster, CLUSTER, 2, 3, address);
    wait_until("a wrong target to be rejected", || node.metrics.refused_target() > 0).await;
    misdirected.stop().await;

    let mut garbage = TcpStream::connect(address).await.unwrap();
    garbage.write_all(b"GET / HTTP/1.1\r\nHost: example\r\n\r\n").await.unwrap();
    wait_until("garbage to be rejected", || node.metrics.refused_malformed() > 0).await;

    assert_eq!(node.metrics.connections_accepted(), 0);
    node.stop().await;
}

/// Accepts one connection from a host without answering, and returns the introduction that the host sent.
pub(crate) async fn capture_introduction(cluster: &Cluster) -> Vec<u8> {
    let listener = TcpListener::bind(loopback()).await.unwrap();
    let node = start_caller(cluster, CLUSTER, 2, 1, listener.local_addr().unwrap());
    let (mut stream, _) = soon("a call", listener.accept()).await.unwrap();
    let mut introduction = vec![0; 1024];
    let length = soon("an introduction", stream.read(&mut introduction)).await.unwrap();
    introduction.truncate(length);
    node.stop().await;
    introduction
}

pub(crate) async fn connect(address: SocketAddr, introduction: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(introduction).await.unwrap();
    stream
}

/// Reads until the other side closes.
async fn wait_until_closed(mut stream: TcpStream) {
    let mut rest = Vec::new();
    let _ = soon("the connection to be closed", stream.read_to_end(&mut rest)).await;
}

#[tokio::test]
pub(crate) async fn the_newest_connection_and_the_newest_incarnation_win() {
    let mut cluster = Cluster::new(2);
    let node = cluster.start(1);
    let address = cluster.addresses[&NodeId(1)];
    let older = capture_introduction(&cluster).await;
    let newer = capture_introduction(&cluster).await;

    let first = connect(address, &older).await;
    wait_until("the first connection", || node.metrics.connections_accepted() == 1).await;
    let again = connect(address, &older).await;
    wait_until("its successor", || node.metrics.connections_accepted() == 2).await;
    wait_until_closed(first).await;

    let restarted = connect(address, &newer).await;
    wait_until("the restarted peer", || node.metrics.connections_accepted() == 3).await;
    wait_until_closed(again).await;

    let _outdated = connect(address, &older).await;
    wait_until("an answer", || node.metrics.refused_stale() == 1 || node.metrics.connections_accepted() > 3)
        .await;
    assert_eq!(node.metrics.refused_stale(), 1);
    assert_eq!(node.metrics.connections_accepted(), 3);
    assert_eq!(node.metrics.connections_closed(), 2, "the newest connection was closed");

    drop(restarted);
    node.stop().await;
}

#[tokio::test]
async fn a_bad_frame_ends_its_connection_and_is_counted() {
    let mut cluster = Cluster::new(2);
    let node = cluster.start(1);
    let introduction = capture_introduction(&cluster).await;
    let mut stream = connect(cluster.addresses[&NodeId(1)], &introduction).await;
    wait_until("the connection", || node.metrics.connections_accepted() == 1).await;
    stream.write_all(&[0xEE; 64]).await.unwrap();
    wait_until_closed(stream).await;
    assert_eq!(node.metrics.frames_bad(), 1);

    node.stop().await;
}

/// Releases before 0.2.0 begin with a message, or with a notice that lacks fields.
#[tokio::test]
pub(crate) async fn a_connection_that_begins_without_a_complete_notice_is_closed() {
    let acknowledgement = frame_with(&7_u64.to_le_bytes());
    let short_notice = frame_with(&[&NOTICE_PREFIX[..], b"host", &[7; 8], &[0; 16]].concat());

    for first_frame in [&acknowledgement, &short_notice] {
        let mut cluster = Cluster::new(2);
        let node = cluster.start(1);
        let introduction = capture_introduction(&cluster).await;
        let mut stream = connect(cluster.addresses[&NodeId(1)], &introduction).await;
        stream.write_all(&[&first_frame[..], &acknowledgement].concat()).await.unwrap();

        let messages = || node.metrics.messages_received() + node.metrics.dropped_other_folder();
        wait_until("the frames", || node.metrics.frames_bad() > 0 || messages() > 0).await;
        assert_eq!(messages(), 0);
        assert!(!node.handle.has_met(NodeId(2)));

        wait_until_closed(stream).await;
        node.stop().await;
    }
}

#[tokio::test]
async fn a_peer_of_the_last_release_is_accepted() {
    let mut cluster = Cluster::new(3);
    let first = cluster.start(1);
    let introduction = capture_introduction(&cluster).await;
    let third = cluster.start(3);

    // A new node of 0.2.0 has a directory id, and zeros in all other fields that a host reads.
    let notice = frame_with(&[&NOTICE_PREFIX[..], b"host", &[7; 8], &[0; 107]].concat());
    let mut stream = connect(cluster.addresses[&NodeId(1)], &introduction).await;
    let send_notices = async {
        let mut ticks = tokio::time::interval(Duration::from_millis(50));
        while stream.write_all(&notice).await.is_ok() {
            ticks.tick().await;
        }
    };
    let all_versions = async {
        wait_until("both peers", || first.handle.has_met(NodeId(2)) && first.handle.has_met(NodeId(3))).await;
        first.handle.versions().await
    };
    let versions = tokio::select! {
        () = send_notices => panic!("the connection was closed"),
        versions = all_versions => versions,
    };

    assert_eq!(versions.into_values().collect::<Vec<_>>(), [0, 0, 0]);
    first.stop().await;
    third.stop().await;
}

#[tokio::test]
async fn a_notice_comes_before_messages_that_wait() {
    let mut cluster = Cluster::new(2);
    cluster.limits.peer_queue_messages_max = 1;
    let listener = TcpListener::bind(loopback()).await.unwrap();
    cluster.addresses.insert(NodeId(2), listener.local_addr().unwrap());

    let node = cluster.start(1);
    let (mut stream, _) = soon("a call", listener.accept()).await.unwrap();
    node.handle.submit(Tag(1), 1).await.unwrap();
    wait_until("a full queue", || node.metrics.dropped_queue_full() > 0).await;

    stream.write_all(&acceptance()).await.unwrap();
    let mut received = BytesMut::new();
    let mut frames = Vec::new();
    while frames.len() < 3 {
        soon("a frame", stream.read_buf(&mut received)).await.unwrap();
        while let Some(frame) = frame::decode(1024, &mut received).unwrap() {
            frames.push(frame);
        }
    }

    // The frames are the introduction, the notice, and the message.
    let is_notice = |frame: &Bytes| frame.starts_with(&NOTICE_PREFIX);
    assert_eq!(frames.iter().map(is_notice).collect::<Vec<_>>()[..3], [false, true, false]);

    node.stop().await;
}

#[tokio::test]
async fn connections_are_limited() {
    let mut cluster = Cluster::new(2);
    cluster.limits.connections_max = 1;
    let node = cluster.start(1);
    let address = cluster.addresses[&NodeId(1)];
    let idle = TcpStream::connect(address).await.unwrap();
    let excess = TcpStream::connect(address).await.unwrap();
    wait_until("one too many", || node.metrics.refused_crowded() == 1).await;
    wait_until_closed(excess).await;
    drop(idle);
    node.stop().await;
}

#[test]
fn many_clients_can_connect_before_the_first_is_accepted() {
    let listener = Listener::bind(loopback()).unwrap();
    let limit = std::fs::read_to_string("/proc/sys/net/core/somaxconn").unwrap_or_default();
    let queue = limit.trim().parse().unwrap_or(100).min(500);
    let connect = || std::net::TcpStream::connect_timeout(&listener.address(), Duration::from_secs(1));
    let waiting: Vec<_> = (0..queue).map(|_| connect()).collect();
    assert_eq!(waiting.iter().filter(|connected| connected.is_err()).count(), 0);
}

#[test]
fn addresses_that_are_not_on_loopback_are_rejected() {
    let everywhere = "0.0.0.0:0".parse().unwrap();
    let error = Listener::bind(everywhere).unwrap_err();
    assert!(matches!(error, AddressError::NotLoopback { address } if address == everywhere));
    assert!(error.to_string().contains("neither authenticated nor encrypted"), "{error}");

    let mut cluster = Cluster::new(1);
    cluster.addresses.insert(NodeId(2), "192.0.2.1:7102".parse().unwrap());
    assert!(matches!(cluster.open(1), Err(OpenError::Address(AddressError::NotLoopback { .. }))));
    assert!(!cluster.data(1).exists());
}

#[tokio::test]
async fn metrics_are_served_over_http() {
    let mut cluster = Cluster::new(1);
    let mut node = cluster.start(1);
    node.write(1).await;
    let listener = Listener::bind(loopback()).unwrap();
    let address = listener.address();
    let metrics = std::sync::Arc::clone(&node.metrics);
    let health = || Err("no leader".to_owned());
    let pages = Pages::new(move || metrics.prometheus()).with_health(health);
    let server = tokio::spawn(serve_pages(listener, pages));

    let page = http_request(address, "GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n").await;
    assert!(page.starts_with("HTTP/1.1 200 OK\r\n"), "{page}");
    assert!(page.contains("\nquorate_journal_records_total 1\n"), "{page}");

    let page = http_request(address, "GET /health HTTP/1.1\r\n\r\n").await;
    assert!(page.starts_with("HTTP/1.1 503"), "{page}");
    assert!(page.ends_with("\r\n\r\nno leader\n"), "{page}");
    assert!(http_request(address, "GET /else HTTP/1.1\r\n\r\n").await.starts_with("HTTP/1.1 404"));
    assert!(http_request(address, "POST /metrics HTTP/1.1\r\n\r\n").await.starts_with("HTTP/1.1 405"));
    assert!(http_request(address, "GET /metrics\r\n\r\n").await.starts_with("HTTP/1.1 400"));
    assert!(http_request(address, &"x".repeat(4096)).await.starts_with("HTTP/1.1 431"));

    server.abort();
    node.stop().await;
}

#[tokio::test]
async fn the_usual_probes_get_the_status_of_the_page() {
    for (health, status) in [(Ok(()), "HTTP/1.1 200 "), (Err("no leader".to_owned()), "HTTP/1.1 503 ")] {
        let listener = Listener::bind(loopback()).unwrap();
        let address = listener.address();
        let pages = Pages::new(String::new).with_health(move || health.clone());
        let server = tokio::spawn(serve_pages(listener, pages));

        for probe in ["HEAD /health", "OPTIONS /health", "GET /health?from=balancer"] {
            let page = http_request(address, &format!("{probe} HTTP/1.0\r\n\r\n")).await;
            assert!(page.starts_with(status), "{probe}: {page}");
            assert_eq!(page.ends_with("\r\n\r\n"), probe.starts_with("HEAD"), "{probe}: {page}");
        }

        assert!(http_request(address, "GET /health HTTP/1.0\n\n").await.starts_with(status));
        assert!(http_request(address, "\r\nGET /health HTTP/1.1\r\n\r\n").await.starts_with(status));
        assert!(
            http_request(address, "GET /metrics?a=b HTTP/1.1\r\n\r\n").await.starts_with("HTTP/1.1 200 ")
        );

        server.abort();
    }
}

/// If each of them could wait for its timeout, the probe would take longer than any test does.
#[tokio::test]
async fn idle_connections_do_not_keep_a_probe_waiting() {
    let listener = Listener::bind(loopback()).unwrap();
    let address = listener.address();
    let server = tokio::spawn(quorate_host::serve_metrics(listener, String::new));

    let mut idle = Vec::new();
    for _ in 0..120 {
        idle.push(TcpStream::connect(address).await.unwrap());
    }

    assert!(http_request(address, "GET /metrics HTTP/1.1\r\n\r\n").await.starts_with("HTTP/1.1 200 "));
    server.abort();
}

async fn http_request(address: SocketAddr, request: &str) -> String {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut page = String::new();
    soon("a page", stream.read_to_string(&mut page)).await.unwrap();
    page
}
