//! `quorate dump`, `--restore` and `quorate rescue`.

use std::{fs, path::Path};

use crate::{
    common::{
        Files, Nodes, Process, assert_contains, content, eventually, free_ports, output, output_of, quorate,
        serve_single, stderr, stdout, success,
    },
    exit_code::FAILURE,
};

/// Dumps a store whose key `a` has this value. Its other keys are longer than a chunk of a snapshot.
fn dump_with(files: &Files, value: &str) -> String {
    let nodes = Nodes::start(1);
    let long = "x".repeat(600_000);
    for (key, value) in [("a", value), ("b", &long), ("c", &long)] {
        assert_eq!(nodes.client(1).call(&["SET", key, value]).as_deref(), Some("OK"));
    }

    let file = files.name(value);
    let dumped = success("dump", &[&file, "--client", &nodes.address(1)]);
    assert!(dumped.starts_with("3 keys"), "{dumped}");
    file
}

#[track_caller]
fn assert_value(nodes: &Nodes, id: u16, expected: &str) {
    eventually("the value", || nodes.client(id).call(&["GET", "a"]).filter(|value| value == expected));
}

#[test]
fn a_dump_is_restored_at_the_first_start_only() {
    let files = Files::new();
    let file = dump_with(&files, "dumped");
    let mut nodes = Nodes::new(3, &[]);
    for id in nodes.ids() {
        nodes.start_from(id, &file);
    }
    assert_value(&nodes, 3, "dumped");
    assert_eq!(nodes.client(3).call(&["STRLEN", "c"]).as_deref(), Some("600000"));

    eventually("a write", || nodes.client(1).call(&["SET", "a", "later"]).filter(|reply| reply == "OK"));
    nodes.kill(1);
    let before = content(&nodes.data(1));
    let repeated = output(&[nodes.arguments(1), vec!["--restore".to_owned(), file]].concat());
    assert_eq!(repeated.status.code(), Some(FAILURE));
    assert_contains(&stderr(&repeated), "--restore is only for the first start");
    assert!(content(&nodes.data(1)) == before, "the data directory has changed");

    nodes.restart(1);
    assert_value(&nodes, 1, "later");
}

#[test]
fn a_restore_needs_all_nodes_with_the_same_dump_and_replaces_no_lost_disk() {
    let files = Files::new();
    let chosen = dump_with(&files, "chosen");
    let other = dump_with(&files, "other");
    let mut nodes = Nodes::new(3, &[]);
    nodes.start_from(1, &chosen);
    nodes.start_from(2, &chosen);
    nodes.running(1).wait_for("the new cluster waits for node 3");

    nodes.start_from(3, &other);
    nodes.running(1).wait_for("node 3 and this node were not restored with the same dump");
    nodes.wipe(3);
    nodes.start_from(3, &chosen);
    assert_value(&nodes, 3, "chosen");

    nodes.wipe(3);
    nodes.start_from(3, &chosen);
    nodes.running(3).wait_for("empty this node's data directory, and start it without --restore");
    nodes.wipe(3);

    nodes.restart(3);
    assert_eq!(output(&["init", "--client", &nodes.address(3)]).status.code(), Some(FAILURE));
    nodes.replace_disk(3);
    assert_value(&nodes, 3, "chosen");
}

#[test]
fn a_local_cluster_is_restored_on_all_nodes_or_does_not_start() {
    let files = Files::new();
    let file = dump_with(&files, "dumped");
    let port = free_ports(3).to_string();
    let cluster = |more: &[&str]| {
        quorate(&[&["cluster", "--port", &port, "--data", &files.name("data")], more].concat())
    };

    // This file makes the restore fail after the first node.
    fs::create_dir(files.path("data")).unwrap();
    files.write("data/RESTORING", "");
    files.write("data/n2", "");
    assert_eq!(output_of(cluster(&["--restore", &file])).status.code(), Some(FAILURE));
    fs::remove_file(files.path("data/n2")).unwrap();
    assert_contains(&stderr(&output_of(cluster(&[]))), "holds an incomplete restore");

    let running = Process::start(cluster(&["--restore", &file]));
    running.wait_for("is the leader");
    eventually("the value", || {
        stdout(&output(&["client", "--client", &port, "GET", "a"])).contains("dumped").then_some(())
    });
    assert_contains(&stderr(&output_of(cluster(&["--restore", &file]))), "holds a cluster already");
}

/// The second and the third node are lost permanently.
#[test]
fn the_data_of_one_surviving_node_is_rescued_into_a_new_cluster() {
    let mut nodes = Nodes::start(3);
    assert_eq!(nodes.client(1).call(&["SET", "a", "1"]).as_deref(), Some("OK"));
    assert_eq!(nodes.client(1).call(&["GET", "a"]).as_deref(), Some("1"));

    let data = nodes.data(1);
    let file = nodes.cluster.directory().join("rescued.quorate");
    let data = data.to_str().unwrap();
    let file = file.to_str().unwrap();
    let running = output(&["rescue", data, file]);
    assert_contains(&stderr(&running), "in use by another process");

    for id in nodes.ids() {
        nodes.kill(id);
    }

    let rescued = output(&["rescue", data, file]);
    assert!(stdout(&rescued).starts_with("1 key"), "{}{}", stdout(&rescued), stderr(&rescued));

    let mut new = Nodes::new(1, &[]);
    new.start_from(1, file);
    assert_value(&new, 1, "1");

    let missing = output(&["rescue", nodes.cluster.directory().join("n9").to_str().unwrap(), file]);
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
        let data = folder.path().join("data");
        let rejected = output_of(serve_single(&data, free_ports(1), &["--restore", file.to_str().unwrap()]));
        assert_contains(&stderr(&rejected), description);
        assert!(!data.exists(), "{description}");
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
    let file = nodes.cluster.directory().join("rescued");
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
