//! Restarts, dumps and restores.

use std::{fs, path::Path};

use quorate_kv::{
    Network, Node,
    core::Core,
    dump::{self, Dump},
    node::StartError,
    rescue::{RescueError, rescue},
    restore::{RestoreError, restore},
};
use quorate_machine::NodeId;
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

    node.stop().await.unwrap();

    let dump = Dump::read(&file).unwrap();
    assert_eq!(dump.summary(), dumped);
    let used = restore(&dump, &config(&folder)).unwrap_err();
    assert!(matches!(used, RestoreError::NotEmpty { .. }), "{used}");

    // The new store has smaller chunks, and less memory than the dump needs.
    let new_folder = tempfile::tempdir().unwrap();
    let mut new_config = config(&new_folder);
    new_config.core.memory_bytes_max = 100;
    new_config.core.raft.snapshot_part_bytes_max = 32;
    restore(&dump, &new_config).unwrap();

    let node = Node::start(new_config).await.unwrap();
    let replies = b"*3\r\n$1\r\n1\r\n$1\r\n2\r\n$1\r\nx\r\n:9999999999\r\n";
    expect(&mut connect(&node).await, b"MGET a b c\r\nEXPIRETIME b\r\n", replies).await;
    node.stop().await.unwrap();
}

/// Writes a dump with one key.
async fn dump_of_one_key(file: &Path) {
    let (node, _directory) = start(|_| {}).await;
    expect(&mut connect(&node).await, b"SET a 1\r\n", b"+OK\r\n").await;
    dump::dump(node.client_address(), file).await.unwrap();
    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_corrupt_or_incomplete_dump_is_not_read() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("dump");
    dump_of_one_key(&file).await;
    let intact = fs::read(&file).unwrap();

    for at in 0..intact.len() {
        let mut corrupt = intact.clone();
        corrupt[at] ^= 1;
        fs::write(&file, corrupt).unwrap();
        assert!(Dump::read(&file).is_err(), "a flipped bit in byte {at} goes unnoticed");

        fs::write(&file, &intact[..at]).unwrap();
        assert!(Dump::read(&file).is_err(), "the first {at} bytes are read as a dump");
    }
}

#[cfg(unix)] // the file is sparse
#[test]
fn another_file_is_rejected_although_it_does_not_fit_into_memory() {
    let file = tempfile::NamedTempFile::new().unwrap();
    file.as_file().set_len(1 << 40).unwrap();

    let error = Dump::read(file.path()).unwrap_err();
    assert!(matches!(error, dump::DumpError::NotADump { .. }), "{error}");
}

#[tokio::test]
pub(crate) async fn an_interrupted_restore_serves_nothing_and_can_be_repeated() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("dump");
    dump_of_one_key(&file).await;
    let dump = Dump::read(&file).unwrap();

    let config = config(&folder);
    assert!(quorate_journal::restore::begin::<RestoreError>(&config.data).unwrap());
    let started = Node::start(config.clone()).await;
    assert!(matches!(started, Err(StartError::RestoreInterrupted { .. })), "{started:?}");
    let rescued = rescue(&config.data, &folder.path().join("rescued"));
    assert!(matches!(rescued, Err(RescueError::RestoreInterrupted)), "{rescued:?}");

    // The caller may not have learned that the first of these has finished.
    restore(&dump, &config).unwrap();
    restore(&dump, &config).unwrap();
    let node = Node::start(config.clone()).await.unwrap();
    expect(&mut connect(&node).await, b"INCR a\r\n", b":2\r\n").await;
    node.stop().await.unwrap();

    let repeated = restore(&dump, &config);
    assert!(matches!(repeated, Err(RestoreError::NotEmpty { .. })), "{repeated:?}");
    let node = Node::start(config).await.unwrap();
    expect(&mut connect(&node).await, b"GET a\r\n", b"$1\r\n2\r\n").await;
    node.stop().await.unwrap();
}

/// Nodes of 0.2.0 in a restored cluster do the same only once each member has reported the version 1.
#[tokio::test]
async fn a_watched_missing_key_is_checked_in_the_log_and_the_version_says_so() {
    // The kind of the entry is followed by the number of watched keys, and the first one with its length.
    const START: &[u8] = b"\x02\x01\x07missing";

    let (node, _folder) = start(|_| {}).await;
    expect(&mut connect(&node).await, b"WATCH missing\r\nMULTI\r\nEXEC\r\n", b"+OK\r\n+OK\r\n*0\r\n").await;

    let has_missing_key = |core: &Core| {
        let last = core.raft().entries().filter_map(|(_, entry)| entry.payload.data()).last().unwrap();
        last.windows(START.len()).any(|bytes| bytes == START)
    };
    assert!(node.handle().inspect(move |core, _| has_missing_key(core)).await.unwrap());
    assert_eq!(node.handle().versions().await[&NodeId(1)], 1);
}
