//! Lasting faults of the resolver, the disk and the process: the log names them, and the node recovers.

use std::{fs, io::Write as _, net::TcpStream, path::Path, process::Command};

use quorate_sim::harness::Cluster;
use rustix::{
    fs::{Mode, OFlags, open},
    process::{Pid, Resource, Rlimit, getrlimit, prlimit},
};

use crate::{
    command::set,
    common::{
        Files, METRICS_PORT_OFFSET, PEER_PORT_OFFSET, Process, assert_contains, eventually, free_ports, init,
        output_of, quorate, start_single, wait_for_a_leader_among,
    },
};

/// Compiles `faults.c` to `faults.so` in this directory.
pub(super) fn compile_library(directory: &Path) {
    fs::write(directory.join("faults.c"), include_str!("faults.c")).unwrap();
    let arguments = ["-shared", "-fPIC", "faults.c", "-ldl", "-o", "faults.so"];
    let status = Command::new("cc").args(arguments).current_dir(directory).status().unwrap();
    assert!(status.success());
}

struct Settings {
    host: &'static str,
    size: u16,
    /// The client port of node 1.
    port: u16,
}

/// Nodes that run with `faults.c`. Their host name, or a file in their working directory, selects a fault.
fn faulty_cluster(size: u16, host: &'static str) -> Cluster<Settings> {
    let cluster =
        Cluster::new([], Settings { host, size, port: free_ports(size) }, |cluster, subcommand, id| {
            let Settings { host, size, port } = cluster.settings;
            let client = port + u16::try_from(id).unwrap() - 1;
            let mut command = quorate(&[subcommand, &format!("--id={id}"), &format!("--data={id}")]);
            command.arg(format!("--client={client}")).arg(format!("--listen={}", client + PEER_PORT_OFFSET));
            command
                .arg(format!("--metrics={}", client + METRICS_PORT_OFFSET))
                .env("LD_PRELOAD", "./faults.so");
            command.args(
                (1..=size).map(|peer| format!("--peer={peer}={host}:{}", port + PEER_PORT_OFFSET + peer - 1)),
            );
            command
        });
    compile_library(cluster.directory());
    cluster
}

fn start(cluster: &Cluster<Settings>, id: usize) -> Process {
    Process::start(cluster.command("serve", id))
}

/// Returns the cluster of one node, which has served a write, with its process and its client port.
fn single_node() -> (Cluster<Settings>, Process, u16) {
    let cluster = faulty_cluster(1, "127.0.0.1");
    let node = start(&cluster, 1);
    let port = cluster.settings.port;
    init(port);
    set(port, "a");
    (cluster, node, port)
}

/// Asserts that exactly one line of the node's output contains these words, and returns that line.
#[track_caller]
fn assert_logged_once(node: &Process, words: &str) -> String {
    let output = node.output();
    let lines: Vec<_> = output.lines().filter(|line| line.contains(words)).collect();
    assert_eq!(lines.len(), 1, "{output}");
    lines[0].to_owned()
}

#[test]
fn nodes_connect_although_each_lookup_outlasts_the_handshake_timeout() {
    let cluster = faulty_cluster(2, "slow.invalid");
    let nodes = [1, 2].map(|id| start(&cluster, id));
    init(cluster.settings.port);
    nodes[0].wait_until("a leader", |output| output.contains("leader=1") || output.contains("leader=2"));
}

#[test]
fn a_hung_lookup_is_logged_and_does_not_delay_a_stop() {
    let cluster = faulty_cluster(2, "hung.invalid");
    let mut node = start(&cluster, 1);
    node.wait_for("the name lookup has not finished");

    node.stop();
    assert_logged_once(&node, "resolving hung.invalid");
}

#[test]
fn failing_lookups_are_logged_once_and_so_is_their_end() {
    let cluster = faulty_cluster(2, "node.invalid");
    fs::write(cluster.directory().join("no-names"), "").unwrap();
    let nodes = [1, 2].map(|id| start(&cluster, id));
    let node = &nodes[0];
    node.wait_for("cannot connect to peer");

    let lookups = node.output().matches("resolving").count();
    node.wait_until("more attempts", |output| output.matches("resolving").count() >= lookups + 2);

    fs::remove_file(cluster.directory().join("no-names")).unwrap();
    node.wait_for("connected to peer again");
    let warning = assert_logged_once(node, "cannot connect to peer");
    for part in ["node=1", "peer=n2", "node.invalid", "failed to lookup"] {
        assert_contains(&warning, part);
    }
}

#[test]
fn a_hung_disk_is_logged_while_it_hangs() {
    let (cluster, node, port) = single_node();

    fs::write(cluster.directory().join("frozen"), "").unwrap();
    let mut client = TcpStream::connect(("127.0.0.1", port)).unwrap();
    client.write_all(b"SET b 1\r\n").unwrap();
    node.wait_for("the disk does not respond");

    fs::remove_file(cluster.directory().join("frozen")).unwrap();
    node.wait_for("the disk responds again");
}

#[test]
fn an_exceeded_quota_is_not_called_a_failing_disk() {
    let (cluster, mut node, port) = single_node();

    let mut client = TcpStream::connect(("127.0.0.1", port)).unwrap();
    fs::write(cluster.directory().join("over-quota"), "").unwrap();
    let _ = client.write_all(b"SET b 1\r\n"); // a write of its own may have stopped the node already
    node.wait_for("the disk quota is used up");
    assert!(!node.wait().success());
}

#[test]
fn each_port_logs_once_that_file_descriptors_are_exhausted() {
    let (_cluster, node, port) = single_node();

    let pid = Pid::from_raw(node.id().try_into().unwrap());
    let zero = Rlimit { current: Some(0), ..getrlimit(Resource::Nofile) };
    let original_limit = prlimit(pid, Resource::Nofile, zero).unwrap();
    let ports = [port, port + PEER_PORT_OFFSET, port + METRICS_PORT_OFFSET];
    let _waiting = ports.map(|port| TcpStream::connect(("127.0.0.1", port)).unwrap());
    node.wait_until("the warnings", |output| output.matches("Too many open files").count() >= 3);

    prlimit(pid, Resource::Nofile, original_limit).unwrap();
    node.wait_until("their end", |output| output.matches("accepting connections again").count() == 3);
    assert_eq!(node.output().matches("cannot accept connections node=1").count(), 3);

    set(port, "b");
}

#[test]
fn a_peer_with_other_initial_members_is_logged_once() {
    let mut cluster = faulty_cluster(3, "127.0.0.1");
    let _others = [2, 3].map(|id| start(&cluster, id));

    cluster.settings.size = 2;
    let node = start(&cluster, 1);
    node.wait_for("node 2 lists other initial members");
    let mut creating = Process::start(quorate(&["init", "--client", &cluster.settings.port.to_string()]));
    creating.wait_for("restart them with the same --peer options");
    assert_logged_once(&node, "lists other initial members");

    // The node has recorded the request, so a restart is the whole repair.
    creating.kill();
    drop(node);
    cluster.settings.size = 3;
    let _node = start(&cluster, 1);
    set(cluster.settings.port, "a");
}

#[test]
fn a_suspended_peer_is_logged_while_it_is_suspended() {
    let cluster = faulty_cluster(2, "127.0.0.1");
    let [node, peer] = [1, 2].map(|id| start(&cluster, id));
    init(cluster.settings.port);
    wait_for_a_leader_among(&node, &[1, 2]);

    peer.signal("STOP");
    node.wait_for("its process may be suspended or hung node=1 peer=n2");
    peer.signal("CONT");
    node.wait_for("peer is sending again");
}

#[test]
fn a_hung_check_of_the_data_directory_does_not_delay_a_stop() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("n1");
    let mut node = start_single(&data, free_ports(1), &[]);

    // Reading a named pipe blocks for as long as its writer is idle.
    let pipe = directory.path().join("pipe");
    let format = data.join("FORMAT");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    fs::rename(&pipe, &format).unwrap();

    // This fails until the node has opened the pipe for reading.
    let open_writer =
        || open(&format, OFlags::WRONLY | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty()).ok();
    let _writer = eventually("a check of the directory", open_writer);
    node.stop();
}

#[test]
fn a_certificate_is_replaced_only_by_one_that_is_synced() {
    let files = Files::new();
    let directory = files.path("");
    compile_library(&directory);
    let certify = |days: &str| {
        let mut command = quorate(&["certificate", "1=node-a", "--days", days]);
        command.current_dir(&directory).env("LD_PRELOAD", "./faults.so");
        output_of(command)
    };
    assert!(certify("30").status.success());
    let old = files.read("certificates/node-1/tls.crt");

    files.write("no-syncs", "");
    assert!(!certify("60").status.success());
    assert_eq!(files.read("certificates/node-1/tls.crt"), old);
}
