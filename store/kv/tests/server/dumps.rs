//! Restarts, dumps and restores.

use quorate_kv::{Network, Node, dump};
use quorate_tls::Client;
use tokio::io::AsyncWriteExt as _;

use super::{access::certificate, config, connect, expect, start, start_new};

#[tokio::test]
async fn a_dump_names_the_cause_of_a_failed_connection() {
    let folder = tempfile::tempdir().unwrap();
    let mut network = Network::default();
    network.client_certificate = Some(certificate(&folder));
    let secured = Node::start_on(network, config(&folder)).await.unwrap();

    let (plain, other_folder) = start(|_| {}).await;
    let other_authority = Client::open(&certificate(&other_folder).authority).unwrap();

    for (node, tls, cause) in [
        (&secured, Some(other_authority.clone()), "certificate authority"),
        (&plain, Some(other_authority), "does not use TLS"),
        (&secured, None, "requires TLS"),
    ] {
        let server = dump::Server { address: node.client_address().to_string(), tls, password: None };
        let error = dump::dump(server, &folder.path().join("dump")).await.unwrap_err();
        assert!(error.to_string().contains(cause), "{cause}: {error}");
    }

    secured.stop().await.unwrap();
    plain.stop().await.unwrap();
}

/// The node writes each dump in many steps, and answers other clients in between.
#[tokio::test]
async fn concurrent_dumps_contain_every_earlier_write() {
    let (node, _directory) = start(|config| config.core.snapshot_piece_bytes = 1_000).await;
    let mut client = connect(&node).await;
    let value = "x".repeat(100);
    for key in 0..300 {
        expect(&mut client, format!("SET {key} {value}\r\n").as_bytes(), b"+OK\r\n").await;
    }

    let mut abandoned = connect(&node).await;
    abandoned.write_all(b"QUORATE.DUMP\r\n").await.unwrap();
    drop(abandoned);
    let address = node.client_address();
    let folder = tempfile::tempdir().unwrap();
    let first = folder.path().join("1");
    let second = folder.path().join("2");
    let (first, second, ()) =
        tokio::join!(dump::dump(address, &first), dump::dump(address, &second), async {
            expect(&mut client, b"SET 0 y\r\nGET 0\r\n", b"+OK\r\n$1\r\ny\r\n").await;
        });
    assert_eq!(first.unwrap().keys, 300);
    assert_eq!(second.unwrap().keys, 300);

    expect(&mut client, b"GET 0\r\nQUORATE.DUMP\r\n", b"$1\r\ny\r\n*1\r\n").await;
    node.stop().await.unwrap();
}

#[tokio::test]
async fn acknowledged_writes_survive_a_restart_and_a_dump_holds_them() {
    let folder = tempfile::tempdir().unwrap();
    let node = start_new(Network::default(), config(&folder)).await;
    let mut client = connect(&node).await;
    expect(&mut client, b"MSET a 1 b 2\r\nEXPIREAT b 9999999999\r\nAPPEND c x\r\n", b"+OK\r\n:1\r\n:1\r\n")
        .await;
    node.stop().await.unwrap();

    let node = Node::start(config(&folder)).await.unwrap();
    let mut client = connect(&node).await;
    expect(&mut client, b"MGET a b c\r\n", b"*3\r\n$1\r\n1\r\n$1\r\n2\r\n$1\r\nx\r\n").await;
    let file = folder.path().join("dump");
    let dumped = dump::dump(node.client_address(), &file).await.unwrap();
    assert_eq!(dumped.keys, 3);
    assert_eq!(dumped.bytes, 6);

    let occupied = dump::restore(node.client_address(), &file).await.unwrap_err();
    assert!(matches!(occupied, dump::DumpError::NotEmpty { keys: 3 }), "{occupied}");

    expect(&mut client, b"FLUSHALL\r\n", b"+OK\r\n").await;
    assert_eq!(dump::restore(node.client_address(), &file).await.unwrap(), dumped);

    expect(
        &mut client,
        b"MGET a b c\r\nEXPIRETIME b\r\n",
        b"*3\r\n$1\r\n1\r\n$1\r\n2\r\n$1\r\nx\r\n:9999999999\r\n",
    )
    .await;

    let mut bytes = std::fs::read(&file).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(&file, &bytes).unwrap();
    expect(&mut client, b"FLUSHALL\r\n", b"+OK\r\n").await;
    assert!(dump::restore(node.client_address(), &file).await.is_err(), "a flipped bit goes unnoticed");

    bytes[middle] ^= 1;
    std::fs::write(&file, &bytes[..bytes.len() - 20]).unwrap();
    assert!(dump::restore(node.client_address(), &file).await.is_err(), "a missing end goes unnoticed");

    expect(&mut client, b"DBSIZE\r\n", b":0\r\n").await;
    node.stop().await.unwrap();
}
