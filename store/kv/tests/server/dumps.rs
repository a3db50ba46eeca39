//! Restarts, dumps and restores.

use std::{fs, path::Path, time::Duration};

use quorate_kv::{
    Network, Node,
    core::Core,
    dump::{self, Dump},
    node::StartError,
    rescue::{RescueError, rescue},
    restore::{RestoreError, restore},
};
use quorate_tls::Client;
use tokio::{io::AsyncWriteExt as _, time::timeout};

use super::{access::certificate, config, connect, expect, start, start_new};
use crate::session::configs;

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

/// Watches a missing key in a transaction. Returns whether its log entry is one that 0.1.13 cannot read.
async fn uses_the_entry_for_missing_keys(node: &Node) -> bool {
    // The kind of the entry is followed by the number of watched keys, and the first one with its length.
    const START: &[u8] = b"\x02\x01\x07missing";

    expect(&mut connect(node).await, b"WATCH missing\r\nMULTI\r\nEXEC\r\n", b"+OK\r\n+OK\r\n*0\r\n").await;

    let is_of_new_kind = |core: &Core| {
        let last = core.raft().entries().filter_map(|(_, entry)| entry.payload.data()).last().unwrap();
        last.windows(START.len()).any(|bytes| bytes == START)
    };
    node.handle().inspect(move |core, _| is_of_new_kind(core)).await.unwrap()
}

/// Its nodes look like those of a cluster that 0.1.13 has begun, so any that is down may still run that version.
#[tokio::test]
pub(crate) async fn a_restored_cluster_uses_the_entry_for_missing_keys_once_all_members_run() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("dump");
    dump_of_one_key(&file).await;
    let dump = Dump::read(&file).unwrap();
    let configs = configs(folder.path());
    for config in &configs {
        restore(&dump, config).unwrap();
    }

    let first = Node::start(configs[0].clone()).await.unwrap();
    let second = Node::start(configs[1].clone()).await.unwrap();
    first.role().wait_for(|view| view.leader.is_some()).await.unwrap();
    assert!(!uses_the_entry_for_missing_keys(&first).await);

    let third = Node::start(configs[2].clone()).await.unwrap();
    for node in [&first, &second, &third] {
        node.role().wait_for(|view| view.leader.is_some()).await.unwrap();
        let upgrade = async { while !uses_the_entry_for_missing_keys(node).await {} };
        timeout(Duration::from_secs(20), upgrade).await.expect("the node keeps using the old entry");
    }
}
