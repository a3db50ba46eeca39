//! At the memory limit, a transaction takes effect as a whole or not at all.

use quorate_kv::Node;
use tempfile::TempDir;
use tokio::{io::AsyncReadExt as _, net::TcpStream};

use crate::{
    locks::expect_replies,
    server::{connect, create_cluster, expect, send_concurrently, start},
    session::configs,
};

const OUT_OF_MEMORY: &str = "-OOM command not allowed when used memory > 'maxmemory'.";
const ABORTED: &str =
    "-EXECABORT Transaction discarded because of: OOM command not allowed when used memory > 'maxmemory'.";

/// Enough for three short keys, with or without an expiry for one of them, but not for four.
const MEMORY_BYTES: u64 = 600;

async fn start_full() -> (Node, TcpStream, TempDir) {
    let (node, directory) = start(|config| config.core.memory_bytes_max = MEMORY_BYTES).await;
    let mut client = connect(&node).await;
    expect_replies(&mut client, &[("MSET alice 70 bob 30 old x", "+OK"), ("SET new x", OUT_OF_MEMORY)]).await;
    (node, client, directory)
}

async fn expect_transaction(client: &mut TcpStream, commands: &[&str], reply: &str) {
    expect(client, b"MULTI\r\n", b"+OK\r\n").await;
    for command in commands {
        expect_replies(client, &[(command, "+QUEUED")]).await;
    }
    expect_replies(client, &[("EXEC", reply)]).await;
}

#[tokio::test]
pub(crate) async fn a_transaction_that_does_not_fit_has_no_effect() {
    let (node, mut client, _directory) = start_full().await;
    let transfer = ["DECRBY alice 10", "INCRBY carol 10"];
    expect_transaction(&mut client, &transfer, ABORTED).await;
    expect_replies(&mut client, &[("WATCH alice", "+OK")]).await;
    expect_transaction(&mut client, &transfer, ABORTED).await;
    expect_transaction(&mut client, &["SET new x", "DEL old"], ABORTED).await;

    // The condition holds only because of the command before it.
    let replace = format!("SET old {} NX", "x".repeat(1_000));
    expect_transaction(&mut client, &["DEL old", &replace], ABORTED).await;

    expect_replies(&mut client, &[("MGET alice old", "*2 $2 70 $1 x"), ("DBSIZE", ":3")]).await;
    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_lock_on_two_keys_gets_both_or_none() {
    const ACQUIRE: &str = "EVALSHA 96da70f7716f27d278a5218544df37fd8b0a5e4c 2 one two owner 60000";
    let (node, mut client, _directory) = start_full().await;
    let calls = [("DEL old", ":1"), (ACQUIRE, OUT_OF_MEMORY), ("EXISTS one two", ":0")];
    expect_replies(&mut client, &calls).await;
    expect_replies(&mut client, &[("DEL alice bob", ":2"), (ACQUIRE, ":2")]).await;
    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_full_store_executes_the_transactions_that_fit() {
    let (node, mut client, _directory) = start_full().await;
    expect_transaction(&mut client, &["DECRBY alice 10", "INCRBY bob 10"], "*2 :60 :40").await;
    expect_transaction(&mut client, &["DEL old", "SET new x"], "*2 :1 +OK").await;
    expect_transaction(&mut client, &["MSETNX bob 0 free x", "GET alice", "GET none"], "*3 :0 $2 60 $-1")
        .await;
    expect_replies(&mut client, &[("WATCH alice", "+OK")]).await;
    expect_transaction(&mut client, &["SET alice 50", "SET bob 50"], "*2 +OK +OK").await;
    expect_transaction(&mut client, &["EXPIRE alice 600", "EXPIRE bob 600"], "*2 :1 :1").await;
    expect_transaction(&mut client, &["FLUSHALL", "MSET a 1 b 2 c 3"], "*2 +OK +OK").await;
    node.stop().await.unwrap();
}

/// Both transactions fit by themselves, and are checked in the same turn.
#[tokio::test]
pub(crate) async fn concurrent_transactions_are_not_applied_in_part() {
    let (node, _directory) = start(|config| config.core.memory_bytes_max = MEMORY_BYTES).await;
    let requests = [1, 2].map(|client| format!("MULTI\r\nSET a{client} x\r\nSET b{client} x\r\nEXEC\r\n"));
    for mut client in send_concurrently(&node, &requests).await {
        expect(&mut client, b"", b"+OK\r\n+QUEUED\r\n+QUEUED\r\n").await;
        client.read_u8().await.unwrap(); // the reply to EXEC begins
    }

    let keys = node.handle().inspect(|core, _| core.store().usage().keys).await.unwrap();
    assert!(keys == 2 || keys == 4, "{keys} keys");
    node.stop().await.unwrap();
}

/// A follower applies a deletion only with the leader's next message.
#[tokio::test]
async fn a_deletion_on_one_node_frees_memory_for_a_transaction_on_another() {
    let folder = tempfile::tempdir().unwrap();
    let mut nodes = Vec::new();
    let mut clients = Vec::new();
    for mut config in configs(folder.path()) {
        config.core.memory_bytes_max = MEMORY_BYTES;
        let node = Node::start(config).await.unwrap();
        clients.push(connect(&node).await);
        nodes.push(node);
    }
    create_cluster(&nodes).await;

    for round in 0..12 {
        let writer = round % 3;
        let deleter = (writer + 1) % 3;
        expect_replies(&mut clients[deleter], &[("FLUSHALL", "+OK")]).await;
        let request = format!("MULTI\r\nSET a{round} x\r\nSET b{round} x\r\nEXEC\r\n");
        expect(
            &mut clients[writer],
            request.as_bytes(),
            b"+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n",
        )
        .await;

        // The next writer has these keys.
        expect_replies(&mut clients[deleter], &[("DBSIZE", ":2")]).await;
    }

    for node in nodes {
        node.stop().await.unwrap();
    }
}
