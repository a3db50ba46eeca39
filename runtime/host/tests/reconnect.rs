//! A peer that returns is dialed again without waiting for a timeout.

use std::time::Duration;

use quorate_machine::NodeId;
use tokio::{
    io::AsyncWriteExt as _,
    net::{TcpListener, TcpStream},
};

use crate::{
    common::{Cluster, Node, acceptance, soon, wait_until},
    network::{capture_introduction, connect},
};

const HOUR: Duration = Duration::from_secs(3_600);

/// Node 1, whose timeouts never expire. The test plays node 2.
struct Pair {
    node: Node,
    listener: TcpListener,
    cluster: Cluster,
}

impl Pair {
    fn start(backoff: Duration) -> Self {
        let mut cluster = Cluster::new(2);
        cluster.limits.handshake_max = HOUR;
        cluster.limits.backoff_min = backoff;
        cluster.limits.backoff_max = backoff;
        let listener = cluster.listener(2).into_tokio().unwrap();
        Self { node: cluster.start(1), listener, cluster }
    }

    /// Waits until node 1 dials node 2. The test fails if it does not.
    async fn next_dial(&self) -> TcpStream {
        let (stream, _) = soon("a dial", self.listener.accept()).await.unwrap();
        stream
    }

    async fn accept_dial(&self) -> TcpStream {
        let mut stream = self.next_dial().await;
        stream.write_all(&acceptance()).await.unwrap();
        wait_until("a connection", || self.node.handle.unreachable().is_empty()).await;
        stream
    }

    async fn connect_as_new_incarnation(&self) -> TcpStream {
        let introduction = capture_introduction(&self.cluster).await;
        connect(self.cluster.addresses[&NodeId(1)], &introduction).await
    }
}

#[tokio::test]
async fn a_connection_to_a_vanished_process_is_replaced() {
    let pair = Pair::start(Duration::from_millis(20));
    let _outgoing = pair.accept_dial().await;
    let _incoming = pair.connect_as_new_incarnation().await;
    wait_until("the peer", || pair.node.metrics.connections_accepted() == 1).await;

    let _restarted = pair.connect_as_new_incarnation().await;
    pair.next_dial().await;
    assert_eq!(pair.node.metrics.connections_accepted(), 2, "a healthy connection was replaced");
}

/// Other systems have only one loopback address.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_connection_to_a_former_ip_address_is_replaced() {
    let pair = Pair::start(Duration::from_millis(20));
    let address = pair.cluster.addresses[&NodeId(1)];
    let introduction = capture_introduction(&pair.cluster).await;
    let _outgoing = pair.accept_dial().await;
    let _incoming = connect(address, &introduction).await;
    wait_until("the peer", || pair.node.metrics.connections_accepted() == 1).await;

    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.2:0".parse().unwrap()).unwrap();
    let mut moved = socket.connect(address).await.unwrap();
    moved.write_all(&introduction).await.unwrap();
    pair.next_dial().await;
}

#[tokio::test]
async fn an_unanswered_dial_starts_over_when_the_peer_connects() {
    let pair = Pair::start(HOUR);
    let _unanswered = pair.next_dial().await;

    let _incoming = pair.connect_as_new_incarnation().await;
    pair.accept_dial().await;
}

#[tokio::test]
async fn the_backoff_ends_when_the_peer_connects() {
    let pair = Pair::start(HOUR);
    drop(pair.next_dial().await);
    wait_until("a failure", || pair.node.metrics.dials_failed() == 1).await;

    let _incoming = pair.connect_as_new_incarnation().await;
    pair.accept_dial().await;
}
