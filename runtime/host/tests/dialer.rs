//! Hosts with a custom transport.

use std::{
    future::{pending, ready},
    io,
    pin::Pin,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Poll},
    time::Duration,
};

use quorate_host::{AcceptError, Address, Connection, Dialer};
use quorate_machine::{NodeId, Tag};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, DuplexStream, ReadBuf, duplex, join},
    sync::mpsc,
};

use crate::{
    common::{Cluster, soon, wait_until},
    network::capture_introduction,
};

fn never_connecting() -> Dialer {
    Dialer::new(|_, _| pending())
}

#[tokio::test]
pub(crate) async fn a_peer_must_introduce_itself_as_it_was_authenticated() {
    let cluster = Cluster::new(3);
    let node = cluster.open_with_dialer(1, never_connecting()).unwrap().start();
    let (mut near, far) = duplex(1_024);
    near.write_all(&capture_introduction(&cluster).await).await.unwrap(); // of node 2
    node.handle.accept(Connection::authenticated_as(3, far)).unwrap();

    let accepted = || node.metrics.connections_accepted() > 0;
    wait_until("an answer", || node.metrics.refused_certificate() == 1 || accepted()).await;
    assert!(!accepted(), "node 3 has acted as node 2");

    node.stop().await;
}

#[tokio::test]
pub(crate) async fn nothing_is_sent_to_another_node_than_was_dialed() {
    let (far_ends, mut streams) = mpsc::unbounded_channel();
    let dialer = Dialer::new(move |_, _| {
        let (near, far) = duplex(1_024);
        let _ = far_ends.send(far);
        ready(Ok(Connection::authenticated_as(9, near)))
    });
    let cluster = Cluster::new(2);
    let node = cluster.open_with_dialer(1, dialer).unwrap().start();
    let mut stream = soon("a connection", streams.recv()).await.unwrap();
    assert_eq!(soon("its end", stream.read(&mut [0])).await.unwrap(), 0);

    node.stop().await;
}

/// A stream in memory has no keepalive, like many that are tunnelled.
#[tokio::test]
async fn a_connection_on_which_nothing_arrives_is_closed() {
    let cluster = Cluster::new(2);
    let node = cluster.open_with_dialer(1, never_connecting()).unwrap().start();
    let (mut near, far) = duplex(1_024);
    near.write_all(&capture_introduction(&cluster).await).await.unwrap();
    node.handle.accept(Connection::authenticated_as(2, far)).unwrap();
    soon("the end", near.read_to_end(&mut Vec::new())).await.unwrap();
    assert_eq!(node.metrics.connections_accepted(), 1);
    node.stop().await;
}

/// Unlike a socket, a stream with flow control may not even take the reply to the introduction.
#[tokio::test]
async fn a_connection_that_is_stuck_in_the_handshake_is_closed() {
    let mut cluster = Cluster::new(2);
    let introduction = capture_introduction(&cluster).await; // of node 2
    cluster.limits.handshake_max = Duration::from_millis(50);
    let node = cluster.open_with_dialer(1, never_connecting()).unwrap().start();

    // The host accepts the introduction from node 2, and rejects it from node 3.
    for peer in [2, 3] {
        let (mut near, far) = duplex(1_024);
        let (_unread, full) = duplex(1);
        near.write_all(&introduction).await.unwrap();
        node.handle.accept(Connection::authenticated_as(peer, join(far, full))).unwrap();
        assert_eq!(soon("the end", near.read(&mut [0])).await.unwrap(), 0);
    }

    node.stop().await;
}

#[test]
fn waiting_connections_are_limited() {
    let mut cluster = Cluster::new(2);
    cluster.limits.connections_max = 2;
    let opened = cluster.open_with_dialer(1, never_connecting()).unwrap();
    let accept = || {
        let (stream, _) = duplex(1);
        opened.host.handle().accept(Connection::authenticated_as(2, stream))
    };
    assert_eq!([accept(), accept(), accept()], [Ok(()), Ok(()), Err(AcceptError::Busy)]);
}

/// A flush need not deliver anything: QUIC discards what is unsent when its connection is dropped.
#[tokio::test]
async fn a_rejected_connection_is_shut_down_and_kept_until_the_peer_closes_it() {
    let mut cluster = Cluster::new(2);
    let introduction = capture_introduction(&cluster).await; // of node 2
    cluster.limits.handshake_max = Duration::from_secs(3_600);
    let node = cluster.open_with_dialer(1, never_connecting()).unwrap().start();
    let (mut near, far) = duplex(1_024);
    let probe = Arc::<Probe>::default();
    near.write_all(&introduction).await.unwrap();
    node.handle
        .accept(Connection::authenticated_as(3, Probed { stream: far, probe: Arc::clone(&probe) }))
        .unwrap();
    assert_ne!(soon("the reason", near.read_to_end(&mut Vec::new())).await.unwrap(), 0);
    assert!(probe.is_shut_down.load(Relaxed));
    assert_eq!(Arc::strong_count(&probe), 2, "the stream was dropped");

    drop(near);
    wait_until("the stream is dropped", || Arc::strong_count(&probe) == 1).await;
    node.stop().await;
}

#[tokio::test]
async fn a_node_reconnects_after_a_panic_in_a_dialed_stream() {
    let cluster = Cluster::new(2);
    let probe = Arc::<Probe>::default();
    let receiver = cluster.open_with_dialer(2, never_connecting()).unwrap().start();
    let handle = receiver.handle.clone();
    let shared = Arc::clone(&probe);
    let dialer = Dialer::new(move |peer, _| {
        let (near, far) = duplex(1_024);
        handle.accept(Connection::authenticated_as(1, far)).unwrap();
        ready(Ok(Connection::authenticated_as(peer, Probed { stream: near, probe: Arc::clone(&shared) })))
    });
    let node = cluster.open_with_dialer(1, dialer).unwrap().start();
    node.handle.submit(Tag(1), 1).await.unwrap(); // it is resent, since no response arrives
    for (made, call) in (1..).zip(["read", "write", "flush"]) {
        wait_until("a connection", || node.metrics.connections_made() >= made).await;
        *probe.panics_in.lock().unwrap() = vec![call, "drop"];
    }

    wait_until("a connection", || node.metrics.connections_made() >= 4).await;
    node.stop().await;
    receiver.stop().await;
}

#[tokio::test]
async fn the_check_of_a_new_address_waits_for_a_member_that_is_starting() {
    let mut cluster = Cluster::new(2);
    cluster.limits.handshake_max = Duration::from_secs(3_600);
    let moved = cluster.open_with_dialer(2, never_connecting()).unwrap().start();
    let new_address: Address = "moved:7000".parse().unwrap();

    let handle = moved.handle.clone();
    let listens_at = new_address.clone();
    let has_started = AtomicBool::new(false);
    let dialer = Dialer::new(move |peer, address| {
        if address != listens_at || !has_started.swap(true, Relaxed) {
            return ready(Err(io::ErrorKind::ConnectionRefused.into()));
        }
        let (near, far) = duplex(1_024);
        handle.accept(Connection::authenticated_as(1, far)).unwrap();
        ready(Ok(Connection::authenticated_as(peer, near)))
    });
    let node = cluster.open_with_dialer(1, dialer).unwrap().start();

    assert_eq!(soon("the check", node.handle.check_move(NodeId(2), &new_address)).await, Ok(Ok(())));
    wait_until("a connection", || node.metrics.connections_made() > 0).await;
    node.stop().await;
    moved.stop().await;
}

#[derive(Default)]
struct Probe {
    is_shut_down: AtomicBool,
    /// The calls that panic, once each.
    panics_in: Mutex<Vec<&'static str>>,
}

/// A stream that its [`Probe`] observes, and makes panic.
struct Probed {
    stream: DuplexStream,
    probe: Arc<Probe>,
}

impl Probed {
    fn enter(&mut self, call: &str) -> Pin<&mut DuplexStream> {
        let mut calls = self.probe.panics_in.lock().unwrap();
        let panics = calls.contains(&call);
        calls.retain(|other| *other != call);
        drop(calls);
        assert!(!panics, "a bug in the transport's {call}");
        Pin::new(&mut self.stream)
    }
}

impl AsyncRead for Probed {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, to: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.get_mut().enter("read").poll_read(cx, to)
    }
}

impl AsyncWrite for Probed {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.get_mut().enter("write").poll_write(cx, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().enter("flush").poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.probe.is_shut_down.store(true, Relaxed);
        self.get_mut().enter("shutdown").poll_shutdown(cx)
    }
}

impl Drop for Probed {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            self.enter("drop");
        }
    }
}
