//! How a node stops, and what its clients receive meanwhile.

use std::time::Duration;

use quorate_kv::{Node, NodeConfig, node::EndError};
use quorate_sim::harness::TIMEOUT;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpSocket, TcpStream, tcp::WriteHalf},
    task::yield_now,
    time::timeout,
};

use super::{connect, expect, expect_closed, start};

/// Lets clients delay the stop for longer than a test waits.
fn wait_for_clients(config: &mut NodeConfig) {
    config.host.drain_max = Duration::from_secs(3600);
}

async fn stop(node: Node) {
    timeout(TIMEOUT, node.stop()).await.expect("the node should have stopped").unwrap();
}

/// Returns only if the connection breaks.
async fn send_forever(mut writer: WriteHalf<'_>, requests: &[u8]) {
    while writer.write_all(requests).await.is_ok() {
        yield_now().await;
    }
}

/// Reads until the node ends the stream, and keeps sending `requests` meanwhile.
async fn read_while_sending(mut client: TcpStream, requests: &[u8]) -> String {
    let (mut reader, writer) = client.split();
    let mut replies = String::new();
    tokio::select! {
        read = timeout(TIMEOUT, reader.read_to_string(&mut replies)) => read.unwrap().unwrap(),
        () = send_forever(writer, requests) => panic!("the node has reset the connection"),
    };
    replies
}

/// Most replies are still in the node's send buffer when it stops, and a reset would discard them.
#[tokio::test]
pub(crate) async fn a_client_that_keeps_sending_receives_the_replies_of_commands_that_ran() {
    const READS: usize = 50;

    // The second pipeline ends with a protocol error.
    for ending in ["", "*x\r\n"] {
        let (node, _directory) = start(wait_for_clients).await;
        let page = "x".repeat(20_000);
        let mut idle = connect(&node).await;
        expect(&mut idle, format!("SET page {page}\r\n").as_bytes(), b"+OK\r\n").await;

        let socket = TcpSocket::new_v4().unwrap();
        socket.set_recv_buffer_size(64 << 10).unwrap();
        let mut client = socket.connect(node.client_address()).await.unwrap();
        let pipeline = "GET page\r\n".repeat(READS) + ending;
        client.write_all(pipeline.as_bytes()).await.unwrap();
        client.readable().await.unwrap();

        let stopping = tokio::spawn(stop(node));
        expect_closed(&mut idle).await;
        let replies = read_while_sending(client, b"PING\r\n").await;
        assert!(replies.starts_with(&format!("$20000\r\n{page}\r\n").repeat(READS)));

        // The idle client is still connected.
        stopping.await.unwrap();
    }
}

#[tokio::test]
async fn an_endless_pipeline_of_writes_ends_when_the_node_stops() {
    let (node, _directory) = start(wait_for_clients).await;
    let requests = "INCR count\r\n".repeat(4_000);
    let mut client = connect(&node).await;
    client.write_all(requests.as_bytes()).await.unwrap();
    client.readable().await.unwrap();

    let (replies, ()) = tokio::join!(read_while_sending(client, requests.as_bytes()), stop(node));
    let count = replies.lines().count();
    assert!(replies.ends_with(&format!(":{count}\r\n")));
}

#[tokio::test]
async fn a_client_that_never_stops_sending_cannot_keep_a_node_from_stopping() {
    let (node, _directory) = start(|config| {
        config.core.give_up_after = Duration::from_millis(10);
        config.host.drain_max = Duration::from_millis(10);
    })
    .await;
    let mut client = connect(&node).await;
    expect(&mut client, b"PING\r\n", b"+PONG\r\n").await;

    let (_, writer) = client.split();
    tokio::join!(send_forever(writer, b"PING\r\n"), stop(node));
}

#[cfg(unix)]
#[tokio::test]
async fn stop_returns_an_error_after_ended_has_reported_a_failure() {
    let (mut node, directory) = start(|_| {}).await;
    std::fs::rename(directory.path().join("data"), directory.path().join("moved")).unwrap();

    let reason = timeout(TIMEOUT, node.ended()).await.unwrap();
    assert!(matches!(reason, EndError::Run(_)), "{reason}");
    assert!(matches!(node.ended().await, EndError::Stopped));
    assert!(matches!(node.stop().await, Err(EndError::Stopped)));
}

#[tokio::test]
async fn stop_succeeds_after_ended_has_reported_a_clean_stop() {
    let (mut node, _directory) = start(|_| {}).await;
    node.handle().stop();

    assert!(matches!(node.ended().await, EndError::Stopped));
    assert!(matches!(node.ended().await, EndError::Stopped));
    node.stop().await.unwrap();
}
