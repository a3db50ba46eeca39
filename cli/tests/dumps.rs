//! `quorate dump`, `restore` and `rescue`.

use std::{fs, path::Path};

use crate::{
    common::{Nodes, assert_contains, content, free_ports, output, stderr, stdout},
    exit_code::FAILURE,
};

#[test]
fn a_dump_is_restored_into_an_empty_store_only() {
    let nodes = Nodes::start(1);
    let file = nodes.folder.path().join("store.quorate");
    let file = file.to_str().unwrap();
    let address = nodes.address(1);
    let run = |command: &str| output(&[command, file, "--client", &address]);
    let long = "x".repeat(100_000);
    assert_eq!(nodes.client(1).call(&["MSET", "a", "1", "b", &long]).as_deref(), Some("OK"));

    let dumped = run("dump");
    assert!(stdout(&dumped).starts_with("2 keys"), "{}{}", stdout(&dumped), stderr(&dumped));

    let not_empty = run("restore");
    assert_eq!(not_empty.status.code(), Some(FAILURE));
    assert_contains(&stderr(&not_empty), "the store holds 2 keys");
    assert_contains(&stderr(&not_empty), &format!("`quorate dump NEW-FILE --client {address}`"));
    assert!(!stderr(&not_empty).contains("FLUSH"), "{}", stderr(&not_empty));

    assert_eq!(nodes.client(1).call(&["FLUSHALL"]).as_deref(), Some("OK"));
    assert!(run("restore").status.success());
    assert_eq!(nodes.client(1).call(&["GET", "b"]), Some(long));
}

/// The second and the third node are lost permanently.
#[test]
fn the_data_of_one_surviving_node_is_rescued_into_a_new_cluster() {
    let mut nodes = Nodes::start(3);
    assert_eq!(nodes.client(1).call(&["SET", "a", "1"]).as_deref(), Some("OK"));
    assert_eq!(nodes.client(1).call(&["GET", "a"]).as_deref(), Some("1"));

    let data = nodes.data(1);
    let file = nodes.folder.path().join("rescued.quorate");
    let data = data.to_str().unwrap();
    let file = file.to_str().unwrap();
    let running = output(&["rescue", data, file]);
    assert_contains(&stderr(&running), "in use by another process");

    for id in nodes.ids() {
        nodes.kill(id);
    }

    let rescued = output(&["rescue", data, file]);
    assert!(stdout(&rescued).starts_with("1 key"), "{}{}", stdout(&rescued), stderr(&rescued));

    let new = Nodes::start(1);
    assert!(output(&["restore", file, "--client", &new.address(1)]).status.success());
    assert_eq!(new.client(1).call(&["GET", "a"]).as_deref(), Some("1"));

    let missing = output(&["rescue", nodes.folder.path().join("n9").to_str().unwrap(), file]);
    assert_contains(&stderr(&missing), "not the data directory of a node");
}

#[test]
fn a_file_of_another_format_is_named_and_not_called_corrupt() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("file");
    for (start, description) in [
        (&b"\x1f\x8b\x08\x08\x01\x02\x03\x04\0\x03store.quorate\0"[..], "compressed with gzip"),
        (b"\x28\xb5\x2f\xfd", "compressed with zstd"),
        (b"REDIS0010\xfa", "an RDB file"),
        (b"*2\r\n$6\r\nSELECT\r\n", "an append-only file"),
        (b"SET a 1\n", "not a complete quorate dump"),
    ] {
        fs::write(&file, [start, &[b'x'; 100]].concat()).unwrap();
        // The file is checked before a connection is made.
        let rejected = output(&["restore", file.to_str().unwrap(), "--client", &free_ports(1).to_string()]);
        assert!(stderr(&rejected).contains(description), "{description}: {}", stderr(&rejected));
    }
}

/// A node with one key that was killed.
pub(crate) fn killed_node() -> Nodes {
    let mut nodes = Nodes::start(1);
    assert_eq!(nodes.client(1).call(&["SET", "a", "1"]).as_deref(), Some("OK"));
    nodes.kill(1);
    nodes
}

// The layout of the write-ahead log.
const FILE_HEADER_BYTES: usize = 28;
const FRAME_HEADER_BYTES: usize = 28;
/// The bytes after the last frame, read as a frame's length.
const PADDING: u32 = 0xA5A5_A5A5;

/// Writes four bytes after the last frame, and returns their offset.
fn tear_tail(data: &Path) -> usize {
    let wal = data.join("journal-0");
    let mut bytes = fs::read(&wal).unwrap();

    // Skip the file's header and the frames, up to the padding.
    let mut intact = FILE_HEADER_BYTES;
    loop {
        let length = u32::from_le_bytes(bytes[intact..][..4].try_into().unwrap());
        if length >= PADDING {
            break;
        }
        intact += FRAME_HEADER_BYTES + length as usize;
    }

    bytes[intact..][..4].copy_from_slice(b"torn");
    fs::write(&wal, bytes).unwrap();
    intact
}

#[test]
fn a_node_warns_of_a_torn_tail_but_not_of_an_intact_one() {
    const WARNING: &str = "dropped a torn tail of the write-ahead log";
    let mut nodes = killed_node();
    tear_tail(&nodes.data(1));
    nodes.restart(1);
    nodes.running(1).wait_for(WARNING);
    nodes.leader();
    assert_eq!(nodes.client(1).call(&["GET", "a"]).as_deref(), Some("1"));
    nodes.running(1).stop();

    nodes.restart(1);
    nodes.running(1).stop();
    let log = nodes.running(1).output();
    assert!(!log.contains(WARNING), "{log}");
}

#[test]
fn a_rescue_reports_a_torn_tail_and_changes_nothing() {
    let nodes = killed_node();
    let data = nodes.data(1);
    let file = nodes.folder.path().join("rescued");
    let rescue = || output(&["rescue", data.to_str().unwrap(), file.to_str().unwrap()]);
    assert_eq!(stderr(&rescue()), "");

    let intact = tear_tail(&data);
    let before = content(&data);
    let rescued = rescue();
    assert!(content(&data) == before, "the data directory has changed");
    assert!(rescued.status.success(), "{}", stderr(&rescued));
    assert!(stdout(&rescued).starts_with("1 key"), "{}", stderr(&rescued));

    let warning = format!("journal-0: dropped 4 bytes from byte {intact} on");
    assert_contains(&stderr(&rescued), &warning);
}
