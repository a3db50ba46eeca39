//! The limits on connections and memory, and clients that exceed them.

use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::{any_port, connect, expect, expect_closed, page, start};

#[tokio::test]
async fn a_client_is_served_after_others_free_the_connection_limit() {
    let (node, _directory) = start(|config| {
        config.clients.connections_max = 2;
        config.metrics = Some(any_port());
    })
    .await;

    let mut clients = [connect(&node).await, connect(&node).await];
    for client in &mut clients {
        expect(client, b"PING\r\n", b"+PONG\r\n").await;
    }

    expect(&mut connect(&node).await, b"", b"-ERR max number of clients reached\r\n").await;
    drop(clients);
    while !page(&node, "/metrics").await.contains("\nquorate_clients 0\n") {}
    expect(&mut connect(&node).await, b"PING\r\n", b"+PONG\r\n").await;
    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_client_beyond_the_connection_limit_is_rejected() {
    let (node, _directory) = start(|config| config.clients.connections_max = 1).await;
    let mut first = connect(&node).await;
    expect(&mut first, b"PING\r\n", b"+PONG\r\n").await;
    let mut second = connect(&node).await;
    expect(&mut second, b"", b"-ERR max number of clients reached\r\n").await;
    expect_closed(&mut second).await;
    expect(&mut first, b"PING\r\n", b"+PONG\r\n").await;
    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_client_that_does_not_read_cannot_keep_a_node_from_stopping() {
    let (node, _directory) = start(|config| {
        config.core.give_up_after = Duration::from_millis(10);
        config.host.drain_max = Duration::from_millis(10);
    })
    .await;
    let mut client = connect(&node).await;
    let value = "x".repeat(900_000);
    expect(
        &mut client,
        format!("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$900000\r\n{value}\r\n").as_bytes(),
        b"+OK\r\n",
    )
    .await;
    client.write_all("GET a\r\n".repeat(200).as_bytes()).await.unwrap();

    // Wait until the node has begun to reply.
    client.read_u8().await.unwrap();
    let stopped = tokio::time::timeout(Duration::from_secs(20), node.stop()).await;
    stopped.expect("the node should have stopped").unwrap();
}

/// The node stops reading long before the client has sent its value, and closes the connection.
#[tokio::test]
async fn a_client_that_sends_too_much_receives_the_error() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    let value = vec![b'x'; 30_000_000];
    client.write_all(b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$30000000\r\n").await.unwrap();
    expect(&mut client, &value, b"-ERR Protocol error: a command is longer than 1000000 bytes\r\n").await;
    expect_closed(&mut client).await;
    node.stop().await.unwrap();
}

/// The length exceeds the memory of all clients together, but sending the command again later would not help.
#[tokio::test]
async fn a_command_that_can_never_fit_is_rejected_with_the_limit() {
    let (node, _directory) = start(|_| {}).await;
    let announcement = b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$4000000000\r\n";
    let error = b"-ERR Protocol error: a command is longer than 1000000 bytes\r\n";
    expect(&mut connect(&node).await, announcement, error).await;
    node.stop().await.unwrap();
}

/// Each of many clients sends a long command without its end.
#[tokio::test]
async fn unfinished_commands_take_bounded_memory() {
    let (node, _directory) = start(|config| config.clients.command_bytes_max = 100_000).await;
    let unfinished = [b"*2\r\n$4\r\nECHO\r\n$99000\r\n", vec![b'x'; 98_999].as_slice()].concat();

    // The node's budget is 256 commands of the maximum size.
    let mut clients = tokio::task::JoinSet::new();
    for _ in 0..300 {
        let mut client = connect(&node).await;
        client.write_all(&unfinished).await.unwrap();
        clients.spawn(async move { client.read_u8().await.unwrap() });
    }

    assert_eq!(clients.join_next().await.unwrap().unwrap(), b'-', "one of them is refused");
    expect(&mut connect(&node).await, b"PING\r\n", b"+PONG\r\n").await;
    clients.shutdown().await;
    node.stop().await.unwrap();
}

#[tokio::test]
async fn the_largest_connection_limits_are_accepted() {
    let (node, _directory) = start(|config| {
        config.host.connections_max = usize::MAX;
        config.clients.connections_max = usize::MAX;
    })
    .await;

    for mut client in [connect(&node).await, connect(&node).await] {
        expect(&mut client, b"PING\r\n", b"+PONG\r\n").await;
    }
    node.stop().await.unwrap();
}
