//! Clients that keep sending while their replies wait. The node runs on the test's thread, so a busy host delays
//! both sides alike.

use std::{io, time::Duration};

use quorate_kv::{Network, Node, NodeConfig, server::Password};
use quorate_tls::{Client, Stream};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, split},
    net::TcpSocket,
    time::{MissedTickBehavior, interval, timeout},
};

use super::{access::certificate, any_port, config, connect, expect, page, start_new};

/// The size of each request and reply, without its header.
const VALUE_BYTES: usize = 16_000;
/// A pipeline of this many requests exceeds the socket buffers of the operating system, but not the default limit.
const LONG: usize = 3_000;
/// After this time, a test fails instead of hanging.
const PATIENCE: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Transport {
    Plain,
    Tls,
}

/// A node that requires a password.
struct Server {
    node: Node,
    tls: Option<Client>,
    _directory: tempfile::TempDir,
}

impl Server {
    async fn start(transport: Transport, change: impl FnOnce(&mut NodeConfig)) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let mut config = config(&directory);
        change(&mut config);

        let mut network = Network::default();
        network.client_password = Some(Password::new(b"secret"));
        let mut tls = None;
        if transport == Transport::Tls {
            let files = certificate(&directory);
            tls = Some(Client::open(&files.authority).unwrap());
            network.client_certificate = Some(files);
        }

        let node = start_new(network, config).await;
        Self { node, tls, _directory: directory }
    }

    /// Starts a node that reads about 2 MB ahead, and then waits this long for a client that reads nothing.
    async fn with_small_limit(transport: Transport, stall_max: Duration) -> Self {
        let change = |config: &mut NodeConfig| {
            config.clients.command_bytes_max = VALUE_BYTES + 100;
            config.metrics = Some(any_port());
            config.core.give_up_after = stall_max / 2;
            config.host.drain_max = stall_max / 2;
        };
        Self::start(transport, change).await
    }

    /// Connects an authenticated client, whose receive buffer does not grow.
    async fn client(&self) -> Stream {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_recv_buffer_size(128 << 10).unwrap();
        let socket = socket.connect(self.node.client_address()).await.unwrap();
        let mut client = match &self.tls {
            Some(tls) => tls.connect("localhost", socket).await.unwrap(),
            None => Stream::Plain(socket),
        };

        client.write_all(b"AUTH secret\r\n").await.unwrap();
        client.flush().await.unwrap();
        let mut reply = [0; 5];
        client.read_exact(&mut reply).await.unwrap();
        assert_eq!(&reply, b"+OK\r\n");
        client
    }
}

/// The argument of the `ECHO` with this number, which is also its reply.
fn value(number: usize) -> String {
    let digits = format!("{number:08}").repeat(VALUE_BYTES / 8);
    format!("${VALUE_BYTES}\r\n{digits}\r\n")
}

async fn send_long_pipeline(client: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
    for number in 0..LONG {
        let request = format!("*2\r\n$4\r\nECHO\r\n{}", value(number));
        timeout(PATIENCE, client.write_all(request.as_bytes())).await.expect("the connection hangs")?;
    }
    client.flush().await
}

async fn expect_reply(client: &mut (impl AsyncRead + Unpin), number: usize) {
    let expected = value(number);
    let mut reply = vec![0; expected.len()];
    timeout(PATIENCE, client.read_exact(&mut reply)).await.unwrap().unwrap();
    assert!(reply == expected.as_bytes(), "reply {number} is wrong");
}

#[tokio::test]
pub(crate) async fn a_long_pipeline_is_answered_although_its_client_reads_only_at_the_end() {
    for transport in [Transport::Plain, Transport::Tls] {
        let server = Server::start(transport, |_| {}).await;
        let mut client = server.client().await;
        send_long_pipeline(&mut client).await.unwrap();

        // The end of the stream must not overtake the requests.
        client.shutdown().await.unwrap();
        for number in 0..LONG {
            expect_reply(&mut client, number).await;
        }
        assert_eq!(client.read(&mut [0]).await.unwrap(), 0);
        server.node.stop().await.unwrap();
    }
}

#[tokio::test]
pub(crate) async fn nothing_is_read_ahead_for_a_client_without_the_password() {
    let server = Server::start(Transport::Plain, |_| {}).await;
    let client = connect(&server.node).await;
    let mut other = connect(&server.node).await;

    // This request has a long error line. Each round trip of the other client lets the node run.
    let requests = "HELLO\r\n".repeat(10_000).into_bytes();
    let mut sent_bytes = 0;
    let mut blocked_rounds = 0;
    while blocked_rounds < 500 {
        match client.try_write(&requests[sent_bytes % requests.len()..]) {
            Ok(bytes) => {
                sent_bytes += bytes;
                blocked_rounds = 0;
            }
            Err(error) => {
                assert_eq!(error.kind(), io::ErrorKind::WouldBlock);
                blocked_rounds += 1;
            }
        }

        assert!(sent_bytes < LONG * VALUE_BYTES, "the node keeps reading");
        expect(&mut other, b"AUTH secret\r\n", b"+OK\r\n").await;
    }

    drop(client);
    server.node.stop().await.unwrap();
}

#[tokio::test]
pub(crate) async fn a_client_that_reads_nothing_is_disconnected_at_the_limit() {
    for transport in [Transport::Plain, Transport::Tls] {
        let server = Server::with_small_limit(transport, Duration::from_millis(50)).await;
        let mut client = server.client().await;
        assert!(send_long_pipeline(&mut client).await.is_err(), "the node has read beyond its limit");
        server.node.stop().await.unwrap();
    }
}

/// The number of replies that block the node's socket in [`take_backlog`].
const BLOCKING_REPLIES: usize = 600;
/// The number of requests that wait behind them. They take nearly half of the small budget.
const WAITING_REQUESTS: usize = 118;

/// Connects a client that sends a pipeline within its own limit, and reads none of the replies.
async fn take_backlog(server: &Server) -> Stream {
    let mut client = server.client().await;
    let set_name = format!("*3\r\n$6\r\nCLIENT\r\n$7\r\nSETNAME\r\n{}", value(0));
    client.write_all(set_name.as_bytes()).await.unwrap();
    client.read_exact(&mut [0; 5]).await.unwrap();

    let blocking = "CLIENT GETNAME\r\n".repeat(BLOCKING_REPLIES);
    let waiting = format!("*2\r\n$4\r\nECHO\r\n{}", value(0)).repeat(WAITING_REQUESTS);
    client.write_all((blocking + &waiting).as_bytes()).await.unwrap();

    // Each round trip lets the node run.
    let mut other = connect(&server.node).await;
    for _ in 0..20 {
        expect(&mut other, b"AUTH secret\r\n", b"+OK\r\n").await;
    }
    client
}

async fn connected_clients(node: &Node) -> usize {
    let metrics = page(node, "/metrics").await;
    let count = metrics.lines().find_map(|line| line.strip_prefix("quorate_clients "));
    count.unwrap().parse().unwrap()
}

async fn receives_all_replies(mut client: Stream) -> bool {
    let mut replies = vec![0; (BLOCKING_REPLIES + WAITING_REQUESTS) * value(0).len()];
    timeout(PATIENCE, client.read_exact(&mut replies)).await.unwrap().is_ok()
}

#[tokio::test]
pub(crate) async fn clients_that_read_nothing_cannot_keep_the_budget_from_another() {
    let server = Server::with_small_limit(Transport::Plain, Duration::from_millis(200)).await;
    let first = take_backlog(&server).await;
    let second = take_backlog(&server).await;
    let waiting = take_backlog(&server).await;

    let mut pace = interval(Duration::from_millis(10));
    let until_disconnected = async {
        while connected_clients(&server.node).await >= 3 {
            pace.tick().await;
        }
    };
    timeout(PATIENCE, until_disconnected).await.unwrap();
    assert!(receives_all_replies(waiting).await, "the client that had to wait was disconnected");

    let has_first_stayed = receives_all_replies(first).await;
    let has_second_stayed = receives_all_replies(second).await;
    assert_ne!(has_first_stayed, has_second_stayed, "disconnecting one of them frees enough");
    server.node.stop().await.unwrap();
}

/// The client reads too little for the node's socket to be reported as writable within the timeout.
async fn read_slowly_at_the_limit(transport: Transport) {
    const SLOW_REPLIES: usize = 64;

    let stall_max = Duration::from_secs(1);
    let server = Server::with_small_limit(transport, stall_max).await;
    let (mut reader, mut writer) = split(server.client().await);
    let sender = tokio::spawn(async move { send_long_pipeline(&mut writer).await });

    let mut pace = interval(stall_max / 40);
    pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
    for number in 0..SLOW_REPLIES {
        pace.tick().await;
        expect_reply(&mut reader, number).await;
    }
    assert!(!sender.is_finished(), "the sender should still be waiting");

    for number in SLOW_REPLIES..LONG {
        expect_reply(&mut reader, number).await;
    }
    sender.await.unwrap().unwrap();
    server.node.stop().await.unwrap();
}

#[tokio::test]
pub(crate) async fn a_client_that_reads_slowly_gets_backpressure_at_the_limit() {
    tokio::join!(read_slowly_at_the_limit(Transport::Plain), read_slowly_at_the_limit(Transport::Tls));
}
