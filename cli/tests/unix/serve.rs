//! `quorate serve` and `quorate cluster` under a service manager.

use std::{
    fs,
    io::{Read as _, Write as _},
    os::{
        fd::OwnedFd,
        unix::net::{UnixDatagram, UnixStream},
    },
    process::{Command, Stdio},
};

use quorate_sim::harness;

use crate::{
    command::{cluster, set},
    common::{
        Client, Process, TIMEOUT, assert_contains, eventually, free_ports, init, output_of, quorate,
        serve_single, stderr,
    },
    serve::arguments_without_majority,
};

/// Creates an output whose buffer is full, so that every write blocks. Returns its reading end too, which
/// must stay open.
fn full_output() -> (UnixStream, Stdio) {
    let (reader, writer) = UnixStream::pair().unwrap();
    writer.set_nonblocking(true).unwrap();
    while (&writer).write(&[b'x'; 4096]).is_ok() {}
    while (&writer).write(b"x").is_ok() {}
    writer.set_nonblocking(false).unwrap();
    (reader, OwnedFd::from(writer).into())
}

#[test]
fn a_node_with_blocked_outputs_serves_and_stops() {
    let folder = tempfile::tempdir().unwrap();
    let port = free_ports(1);
    assert_serves_and_stops_with_full_outputs(
        serve_single(folder.path().join("n1"), port, &["--log", "debug"]),
        port,
        || init(port),
    );
}

#[test]
fn a_cluster_with_blocked_outputs_serves_and_stops() {
    let folder = tempfile::tempdir().unwrap();
    let port = free_ports(3);
    let command =
        quorate(&["cluster", "--port", &port.to_string(), "--data", folder.path().to_str().unwrap()]);
    assert_serves_and_stops_with_full_outputs(command, port, || {});
}

#[test]
fn a_cluster_completes_an_interrupted_first_start() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let port = free_ports(3);

    // The nodes create their directories, and then cannot write to a file.
    let mut limited = harness::command("sh");
    limited.args(["-c", "trap '' XFSZ && ulimit -f 0 && exec \"$@\"", "sh", env!("CARGO_BIN_EXE_quorate")]);
    limited.args(["cluster", "--port", &port.to_string(), "--data"]).arg(&data);
    assert_contains(&stderr(&output_of(limited)), "during startup");

    let mut running = cluster(folder.path(), port);
    set(port, "a");
    running.stop();

    // A start can also be interrupted just after its request.
    let marker = data.join("FIRST-START");
    assert!(!marker.exists());
    fs::write(&marker, "").unwrap();
    let _running = cluster(folder.path(), port);
    eventually("a read", || Client::open(port)?.call(&["GET", "a"]).filter(|value| value == "1"));
    assert!(!marker.exists());
}

fn assert_serves_and_stops_with_full_outputs(mut command: Command, port: u16, after_start: impl FnOnce()) {
    let (_unread_output, output) = full_output();
    let (_unread_errors, errors) = full_output();

    // The outputs are blocked, so the test detects the exit of the process by the closing of its input.
    let (mut exit, input) = UnixStream::pair().unwrap();
    let mut process = Process::spawn(command.stdin(OwnedFd::from(input)).stdout(output).stderr(errors));
    drop(command);
    after_start();
    set(port, "a");
    process.signal("TERM");
    exit.set_read_timeout(Some(TIMEOUT)).unwrap();
    assert_eq!(exit.read(&mut [0]).expect("the process exits"), 0);
    assert!(process.wait().success());
}

#[test]
fn systemd_is_notified_when_the_node_is_ready_and_when_it_stops() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("notify");
    assert_notifies(&UnixDatagram::bind(&socket).unwrap(), socket.to_str().unwrap());
}

#[cfg(target_os = "linux")]
#[test]
fn systemd_is_notified_at_an_abstract_socket() {
    use std::os::{linux::net::SocketAddrExt as _, unix::net::SocketAddr};

    let name = format!("quorate-test-{}", std::process::id());
    let systemd = UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap();
    assert_notifies(&systemd, &format!("@{name}"));
}

fn assert_notifies(systemd: &UnixDatagram, socket: &str) {
    let folder = tempfile::tempdir().unwrap();
    let port = free_ports(3);
    systemd.set_read_timeout(Some(TIMEOUT)).unwrap();
    let mut command = quorate(&arguments_without_majority(&folder.path().join("n1"), port));
    command.env("NOTIFY_SOCKET", socket);

    let mut node = Process::start(command);
    let next_notification = || {
        let mut text = [0; 64];
        let length = systemd.recv(&mut text).unwrap();
        String::from_utf8_lossy(&text[..length]).into_owned()
    };
    assert_eq!(next_notification(), "READY=1");

    node.signal("TERM");
    assert_eq!(next_notification(), "STOPPING=1");
    assert!(node.wait().success());
}
