//! Lasting faults of the resolver, the disk and the process: the log names them, and the node recovers.

use std::{fs, io::Write as _, net::TcpStream, path::Path, process::Command};

use rustix::{
    fs::{Mode, OFlags, open},
    process::{Pid, Resource, Rlimit, getrlimit, prlimit},
};
use tempfile::TempDir;

use crate::{
    command::set,
    common::{
        METRICS_PORT_OFFSET, PEER_PORT_OFFSET, Process, assert_contains, eventually, free_ports, init,
        quorate, start_single, wait_for_a_leader_among,
    },
};

/// Compiles `faults.c` to `faults.so` in this directory.
pub(super) fn compile_library(directory: &Path) {
    fs::write(directory.join("faults.c"), include_str!("faults.c")).unwrap();
    let arguments = ["-shared", "-fPIC", "faults.c", "-ldl", "-o", "faults.so"];
    let status = Command::new("cc").args(arguments).current_dir(directory).status().unwrap();
    assert!(status.success());
}

/// Nodes that run with `faults.c`. Their host name, or a file in their working directory, selects a fault.
struct FaultyCluster {
    directory: TempDir,
    host: &'static str,
    size: u16,
    /// The client port of node 1.
    port: u16,
}

impl FaultyCluster {
    fn new(size: u16, host: &'static str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        compile_library(directory.path());
        Self { directory, host, size, port: free_ports(size) }
    }

    fn start(&self, id: u16) -> Process {
        let mut command = quorate(&["serve"]);
        command.arg(format!("--id={id}")).arg(format!("--data={id}"));
        command.arg(format!("--client={}", self.port + id - 1));
        command.arg(format!("--listen={}", self.port + PEER_PORT_OFFSET + id - 1));
        command.arg(format!("--metrics={}", self.port + METRICS_PORT_OFFSET + id - 1));
        for peer in 1..=self.size {
            command.arg(format!("--peer={peer}={}:{}", self.host, self.port + PEER_PORT_OFFSET + peer - 1));
        }

        command.current_dir(&self.directory).env("LD_PRELOAD", "./faults.so");
        Process::start(command)
    }

    fn inject(&self, fault: &str) {
        fs::write(self.directory.path().join(fault), "").unwrap();
    }

    fn heal(&self, fault: &str) {
        fs::remove_file(self.directory.path().join(fault)).unwrap();
    }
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
    let cluster = FaultyCluster::new(2, "slow.invalid");
    let nodes = [1, 2].map(|id| cluster.start(id));
    init(cluster.port);
    nodes[0].wait_until("a leader", |output| output.contains("leader=1") || output.contains("leader=2"));
}

#[test]
fn a_hung_lookup_is_logged_and_does_not_delay_a_stop() {
    let cluster = FaultyCluster::new(2, "hung.invalid");
    let mut node = cluster.start(1);
    node.wait_for("the name lookup has not finished");

    node.stop();
    assert_logged_once(&node, "resolving hung.invalid");
}

#[test]
fn failing_lookups_are_logged_once_and_so_is_their_end() {
    let cluster = FaultyCluster::new(2, "node.invalid");
    cluster.inject("no-names");
    let nodes = [1, 2].map(|id| cluster.start(id));
    let node = &nodes[0];
    node.wait_for("cannot connect to peer");

    let lookups = node.output().matches("resolving").count();
    node.wait_until("more attempts", |output| output.matches("resolving").count() >= lookups + 2);

    cluster.heal("no-names");
    node.wait_for("connected to peer again");
    let warning = assert_logged_once(node, "cannot connect to peer");
    for part in ["node=1", "peer=n2", "node.invalid", "failed to lookup"] {
        assert_contains(&warning, part);
    }
}

#[test]
fn a_hung_disk_is_logged_while_it_hangs() {
    let cluster = FaultyCluster::new(1, "127.0.0.1");
    let node = cluster.start(1);
    init(cluster.port);
    set(cluster.port, "a");

    cluster.inject("frozen");
    let mut client = TcpStream::connect(("127.0.0.1", cluster.port)).unwrap();
    client.write_all(b"SET b 1\r\n").unwrap();
    node.wait_for("the disk does not respond");

    cluster.heal("frozen");
    node.wait_for("the disk responds again");
}

#[test]
fn an_exceeded_quota_is_not_called_a_failing_disk() {
    let cluster = FaultyCluster::new(1, "127.0.0.1");
    let mut node = cluster.start(1);
    init(cluster.port);
    set(cluster.port, "a");

    let mut client = TcpStream::connect(("127.0.0.1", cluster.port)).unwrap();
    cluster.inject("over-quota");
    let _ = client.write_all(b"SET b 1\r\n"); // a write of its own may have stopped the node already
    node.wait_for("the disk quota is used up");
    assert!(!node.wait().success());
}

#[test]
fn each_port_logs_once_that_file_descriptors_are_exhausted() {
    let cluster = FaultyCluster::new(1, "127.0.0.1");
    let node = cluster.start(1);
    init(cluster.port);
    set(cluster.port, "a");

    let pid = Pid::from_raw(node.id().try_into().unwrap());
    let zero = Rlimit { current: Some(0), ..getrlimit(Resource::Nofile) };
    let original_limit = prlimit(pid, Resource::Nofile, zero).unwrap();
    let ports = [cluster.port, cluster.port + PEER_PORT_OFFSET, cluster.port + METRICS_PORT_OFFSET];
    let _waiting = ports.map(|port| TcpStream::connect(("127.0.0.1", port)).unwrap());
    node.wait_until("the warnings", |output| output.matches("Too many open files").count() >= 3);

    prlimit(pid, Resource::Nofile, original_limit).unwrap();
    node.wait_until("their end", |output| output.matches("accepting connections again").count() == 3);
    assert_eq!(node.output().matches("cannot accept connections node=1").count(), 3);

    set(cluster.port, "b");
}

#[test]
fn a_peer_with_other_initial_members_is_logged_once() {
    let mut cluster = FaultyCluster::new(3, "127.0.0.1");
    let _others = [2, 3].map(|id| cluster.start(id));

    cluster.size = 2;
    let node = cluster.start(1);
    node.wait_for("node 2 lists other initial members");
    let mut creating = Process::start(quorate(&["init", "--client", &cluster.port.to_string()]));
    creating.wait_for("restart them with the same --peer options");
    assert_logged_once(&node, "lists other initial members");

    // The node has recorded the request, so a restart is the whole repair.
    creating.kill();
    drop(node);
    cluster.size = 3;
    let _node = cluster.start(1);
    set(cluster.port, "a");
}

#[test]
fn a_suspended_peer_is_logged_while_it_is_suspended() {
    let cluster = FaultyCluster::new(2, "127.0.0.1");
    let [node, peer] = [1, 2].map(|id| cluster.start(id));
    init(cluster.port);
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
