//! MULTI and EXEC over a real socket. `tests/redis.rs` compares their replies with those of Redis.

use crate::server::{connect, expect, start};

/// The default pipeline of most client libraries.
#[tokio::test]
async fn a_transaction_is_one_log_entry() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    expect(&mut client, b"SET a 1\r\n", b"+OK\r\n").await;
    let entries = || async { node.handle().inspect(|core, _| core.counters().entries).await.unwrap() };
    let before = entries().await;
    let sent =
        b"MULTI\r\nINCR a\r\nMGET a b\r\nSET b x\r\nPING\r\nEXISTS a b c\r\nINCR b\r\nEXEC\r\nGET a\r\n";
    let expected = b"+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n\
        *6\r\n:2\r\n*2\r\n$1\r\n2\r\n$-1\r\n+OK\r\n+PONG\r\n:2\r\n\
        -ERR value is not an integer or out of range\r\n$1\r\n2\r\n";
    expect(&mut client, sent, expected).await;
    assert_eq!(entries().await - before, 1);

    node.stop().await.unwrap();
}

#[tokio::test]
pub(crate) async fn a_transaction_with_a_rejected_command_does_nothing() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    let not_allowed = "ERR Command not allowed inside a transaction";

    for (command, error) in [
        ("NOPE b", "ERR unknown command 'NOPE', with args beginning with: 'b' "),
        ("GET", "ERR wrong number of arguments for 'get' command"),
        ("GETEX a EX 10", not_allowed),
        ("KEYS *", not_allowed),
        ("SCAN 0", not_allowed),
        ("QUORATE.DUMP", not_allowed),
        ("HELLO 3", not_allowed),
        ("AUTH secret", not_allowed),
    ] {
        let sent = format!("MULTI\r\nSET a 1\r\n{command}\r\nSET a 2\r\nEXEC\r\nGET a\r\n");
        let expected = format!(
            "+OK\r\n+QUEUED\r\n-{error}\r\n+QUEUED\r\n\
             -EXECABORT Transaction discarded because of previous errors.\r\n$-1\r\n"
        );
        expect(&mut client, sent.as_bytes(), expected.as_bytes()).await;
    }

    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_transaction_that_exceeds_a_log_entry_is_rejected() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    expect(&mut client, b"MULTI\r\n", b"+OK\r\n").await;

    // More commands than are taken from a pipeline at once.
    expect(&mut client, &b"INCR a\r\n".repeat(3_000), &b"+QUEUED\r\n".repeat(3_000)).await;
    expect(&mut client, b"EXEC\r\n", b"*3000\r\n:1\r\n:2\r\n").await;
    drop(client);

    let mut client = connect(&node).await;
    let value = format!("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$600000\r\n{}\r\n", "x".repeat(600_000));
    let sent = format!("MULTI\r\n{value}{value}EXEC\r\nGET a\r\n");
    let expected = b"+OK\r\n+QUEUED\r\n-ERR the transaction does not fit into one log entry\r\n\
        -EXECABORT Transaction discarded because of previous errors.\r\n$4\r\n3000\r\n";
    expect(&mut client, sent.as_bytes(), expected).await;

    // Each key that is read takes more space in the log than in the command.
    let keys = "*60001\r\n$4\r\nMGET\r\n".to_owned() + &"$1\r\na\r\n".repeat(60_000);
    let sent = format!("MULTI\r\nINCR a\r\n{keys}EXEC\r\nGET a\r\n");
    let expected = b"+OK\r\n+QUEUED\r\n+QUEUED\r\n-EXECABORT Transaction discarded because of: it does not fit into one log entry\r\n\
        $4\r\n3000\r\n";
    expect(&mut client, sent.as_bytes(), expected).await;
    node.stop().await.unwrap();
}
