//! The protocol, and commands whose execution depends on the server.

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::{connect, expect, expect_closed, start};

#[tokio::test]
async fn a_pipeline_is_executed_in_order() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    let sent =
        b"SET a 1\r\nGET a\r\nINCR a\r\nINCR a\r\nGET a\r\nNOPE x\r\nPING\r\nMGET a b\r\nDEL a\r\nGET a\r\n";
    let expected = b"+OK\r\n$1\r\n1\r\n:2\r\n:3\r\n$1\r\n3\r\n\
        -ERR unknown command 'NOPE', with args beginning with: 'x' \r\n+PONG\r\n\
        *2\r\n$1\r\n3\r\n$-1\r\n:1\r\n$-1\r\n";
    expect(&mut client, sent, expected).await;
    node.stop().await.unwrap();
}

/// GETEX needs its key twice in the log entry.
#[tokio::test]
async fn getex_rejects_a_key_that_does_not_fit_twice() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    let key = "k".repeat(600_000);
    let key = format!("$600000\r\n{key}\r\n");
    let sent = format!(
        "*3\r\n$3\r\nSET\r\n{key}$1\r\n1\r\n*3\r\n$5\r\nGETEX\r\n{key}$7\r\nPERSIST\r\n*2\r\n$5\r\nGETEX\r\n{key}"
    );
    let expected = b"+OK\r\n-ERR the key is too long for this command\r\n$1\r\n1\r\n";
    expect(&mut client, sent.as_bytes(), expected).await;
    node.stop().await.unwrap();
}

#[tokio::test]
async fn hello_and_reset_switch_between_resp2_and_resp3() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    expect(&mut client, b"GET a\r\nCONFIG GET save\r\n", b"$-1\r\n*2\r\n$4\r\nsave\r\n$0\r\n\r\n").await;
    expect(&mut client, b"HELLO 3\r\n", b"%7\r\n$6\r\nserver\r\n$7\r\nquorate\r\n").await;

    let rest = b"$7\r\nversion\r\n$5\r\n7.0.0\r\n$5\r\nproto\r\n:3\r\n$2\r\nid\r\n:1\r\n$4\r\nmode\r\n$10\r\nstandalone\r\n\
        $4\r\nrole\r\n$6\r\nmaster\r\n$7\r\nmodules\r\n*0\r\n";
    expect(&mut client, b"", rest).await;
    expect(&mut client, b"GET a\r\nCONFIG GET save\r\n", b"_\r\n%1\r\n$4\r\nsave\r\n$0\r\n\r\n").await;
    expect(&mut client, b"RESET\r\nGET a\r\n", b"+RESET\r\n$-1\r\n").await;
    expect(&mut client, b"QUIT\r\nPING\r\n", b"+OK\r\n").await;
    expect_closed(&mut client).await;
    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_malformed_request_gets_a_protocol_error_and_is_disconnected() {
    let cases: [(&[u8], &str); 9] = [
        (b"*x\r\n", "invalid multibulk length"),
        (b"*2147483648\r\n", "invalid multibulk length"),
        (b"*1\r\n:3\r\n", "expected '$', got ':'"),
        (b"*1\r\n\r\n", "expected '$', got ' '"),
        (b"*1\r\n$x\r\n", "invalid bulk length"),
        (b"*1\r\n$-1\r\n", "invalid bulk length"),
        (b"SET \"a\r\n", "unbalanced quotes in request"),
        (b"ECHO 'a'b\r\n", "unbalanced quotes in request"),
        (b"*1\r\n$2000000\r\n", "a command is longer than 1000000 bytes"),
    ];
    let (node, _directory) = start(|_| {}).await;

    for (sent, reason) in cases {
        let mut client = connect(&node).await;
        let sent = [b"PING\n*0\r\n*-1\r\n", sent].concat();
        expect(&mut client, &sent, format!("+PONG\r\n-ERR Protocol error: {reason}\r\n").as_bytes()).await;
        expect_closed(&mut client).await;
    }

    node.stop().await.unwrap();
}

/// The store has more keys than the node scans in one step.
#[tokio::test]
async fn all_keys_are_found_in_several_steps() {
    const KEYS: usize = 25_000;
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    let words = (0..KEYS).map(|key| format!("$5\r\n{key:05}\r\n$1\r\nx\r\n")).collect::<Vec<_>>().concat();
    expect(&mut client, format!("*{}\r\n$4\r\nMSET\r\n{words}", 2 * KEYS + 1).as_bytes(), b"+OK\r\n").await;
    expect(&mut client, b"KEYS 0000*\r\n", b"*10\r\n").await;

    let mut client = connect(&node).await;
    expect(&mut client, b"KEYS *\r\n", format!("*{KEYS}\r\n").as_bytes()).await;
    node.stop().await.unwrap();
}

#[tokio::test]
async fn keys_expire_without_further_writes() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    expect(&mut client, b"SET a 1 PX 30\r\n", b"+OK\r\n").await;

    // These reads are not writes, so only the leader's proposal of the time can let the key expire.
    loop {
        client.write_all(b"EXISTS a\r\n").await.unwrap();
        let mut reply = [0; 4];
        client.read_exact(&mut reply).await.unwrap();
        if &reply == b":0\r\n" {
            break;
        }
    }

    node.stop().await.unwrap();
}
