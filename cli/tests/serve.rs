//! Tests that `quorate serve` starts, or explains why it cannot start.

use core::time::Duration;
use std::{fs, net::TcpListener, path::Path, process::Output, time::UNIX_EPOCH};

use crate::{
    common::{
        Client, METRICS_PORT_OFFSET, Nodes, PEER_PORT_OFFSET, Process, assert_contains, content, eventually,
        free_ports, http_get, output, output_of, quorate, serve_single, start_single, start_waiting, stderr,
    },
    exit_code::{FAILURE, USAGE},
};

/// Starts a cluster of one node, which must fail, and returns its output.
fn failed_start(data: impl AsRef<Path>, port: u16, more: &[&str]) -> Output {
    let output = output_of(serve_single(data, port, more));
    assert!(!output.status.success());
    output
}

fn assert_explains(output: &Output, error: &str, hint: &str) {
    let text = stderr(output);
    assert!(text.starts_with("error: "), "{error:?} is not in: {text}");
    assert!(text.contains(error), "{error:?} is not in: {text}");
    assert_contains(&text, hint);
    assert_eq!(text.lines().count(), 2, "a line that says what is wrong, and a line that helps: {text}");
}

/// The directory of a node that has run once.
fn used_directory() -> (Nodes, String) {
    let mut nodes = Nodes::start(1);
    assert_eq!(nodes.client(1).call(&["SET", "a", "1"]).as_deref(), Some("OK"));
    nodes.running(1).stop();
    let data = nodes.data(1).to_str().unwrap().to_owned();
    (nodes, data)
}

/// The arguments of the first node of a cluster of three, whose other nodes are off.
pub(crate) fn arguments_without_majority(data: &Path, port: u16) -> Vec<String> {
    let mut arguments = vec!["serve".to_owned(), "--id=1".to_owned(), format!("--data={}", data.display())];
    arguments.extend([format!("--client={port}"), format!("--metrics={}", port + METRICS_PORT_OFFSET)]);
    arguments.extend((1..=3).map(|id| format!("--peer={id}={}", port + PEER_PORT_OFFSET + id - 1)));
    arguments
}

#[test]
fn a_node_without_a_majority_names_the_unreachable_nodes_once() {
    let mut nodes = Nodes::start(3);
    for id in nodes.ids() {
        nodes.kill(id);
    }
    let port = nodes.port;
    let node = Process::start(quorate(&arguments_without_majority(&nodes.data(1), port)));
    let missing = "this node has no leader, and cannot connect to node 2, node 3\n";
    node.wait_for(missing);

    let log = node.output();
    assert_eq!(log.matches("role node=1").count(), 1, "{log}");
    assert!(!log.contains('\x1b'), "colours in a file: {log:?}");

    let page = http_get(port + METRICS_PORT_OFFSET, "/health");
    assert!(page.starts_with("HTTP/1.1 503 "), "{page}");
    assert!(page.ends_with(missing), "{page}");

    let page = http_get(port + METRICS_PORT_OFFSET, "/metrics");
    for line in ["# TYPE quorate_term gauge", r#"quorate_member_info{member="3",role="voter"} 1"#] {
        assert!(page.lines().any(|found| found == line), "{line} is not in {page}");
    }
}

#[test]
fn a_node_that_no_peer_can_reach_names_the_peers_that_have_not_connected() {
    let mut nodes = Nodes::start(3);
    let port = free_ports(1);
    nodes.kill(3);
    nodes.restart_with(3, |arguments| {
        let mut command = quorate(arguments);
        command.args([format!("--listen={port}"), format!("--metrics={}", port + METRICS_PORT_OFFSET)]);
        command
    });

    eventually("the reason in /ready", || {
        let page = http_get(port + METRICS_PORT_OFFSET, "/ready");
        page.ends_with("no leader, and these peers have not connected to it: node 1, node 2\n").then_some(())
    });
    nodes.running(3).wait_until("a warning for each peer", |log| {
        let warnings = || log.lines().filter(|line| line.contains("has not connected to this node"));
        ["peer=n1", "peer=n2"].iter().all(|peer| warnings().any(|line| line.contains(peer)))
    });
}

/// Windows does not delete a directory with open files.
#[cfg(unix)]
#[test]
fn a_node_whose_directory_is_deleted_stops_and_says_why() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("n1");
    let port = free_ports(1);
    let mut node = start_single(&data, port, &[]);

    // A node that is still starting could create a file during the deletion.
    eventually("a write", || (Client::open(port)?.call(&["SET", "a", "1"])? == "OK").then_some(()));
    fs::remove_dir_all(&data).unwrap();
    node.wait_for(&format!("error: the data directory {} was deleted", data.display()));
    node.wait_for("quorate member replace-disk");
    assert_eq!(node.wait().code(), Some(FAILURE));
}

/// `rsync -a` replaces the log in this way, and skips the unchanged `LOCK`.
#[cfg(unix)]
#[test]
fn a_node_whose_log_is_replaced_acknowledges_nothing_more() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("n1");
    let port = free_ports(1);
    let mut node = start_single(&data, port, &[]);
    let is_acknowledged = || {
        let reply = Client::open(port).and_then(|mut client| client.call(&["SET", "a", "1"]));
        reply.as_deref() == Some("OK")
    };
    eventually("a write", || is_acknowledged().then_some(()));

    fs::copy(data.join("journal-0"), data.join("copy")).unwrap();
    fs::rename(data.join("copy"), data.join("journal-0")).unwrap();
    assert!(!is_acknowledged(), "a write was acknowledged in a file that no start will find");
    node.wait_for("unmounted or replaced");
    node.wait_for("If files in it were deleted or replaced, do not start the node from it");
    assert_eq!(node.wait().code(), Some(FAILURE));
}

#[cfg(target_os = "linux")]
#[test]
fn a_flushed_store_releases_its_memory_while_it_is_idle() {
    let folder = tempfile::tempdir().unwrap();
    let port = free_ports(1);
    let limits = ["--snapshot-log-bytes-min", "8M", "--log-bytes-max", "16M"];
    let node = start_single(folder.path().join("n1"), port, &limits);
    let statistics = format!("/proc/{}/statm", node.id());
    let resident_pages = || {
        let fields = fs::read_to_string(&statistics).unwrap();
        fields.split(' ').nth(1).unwrap().parse::<u64>().unwrap()
    };

    let mut client = Client::open(port).unwrap();
    let value = "x".repeat(300);
    for round in 0..200 {
        let keys: Vec<String> = (0..500).map(|index| format!("{round}-{index}")).collect();
        let mut words = vec!["MSET"];
        words.extend(keys.iter().flat_map(|key| [key, value.as_str()]));
        assert_eq!(client.call(&words).as_deref(), Some("OK"));
    }

    let full = resident_pages();
    assert_eq!(client.call(&["FLUSHALL"]).as_deref(), Some("OK"));

    eventually("half of the memory", || (resident_pages() < full / 2).then_some(()));
}

#[test]
fn a_store_that_outgrows_its_log_is_warned_of_once() {
    let folder = tempfile::tempdir().unwrap();
    let port = free_ports(1);
    let limits = ["--snapshot-log-bytes-min", "1M", "--log-bytes-max", "4M"];
    let node = start_single(folder.path().join("n1"), port, &limits);
    let mut client = Client::open(port).unwrap();
    let value = "x".repeat(200_000);

    for (keys, warnings) in [(0..8, 0), (8..60, 1)] {
        for key in keys {
            eventually("a write", || {
                client.call(&["SET", &key.to_string(), &value]).filter(|reply| reply == "OK")
            });
        }
        node.wait_until("one warning, after the store has grown", |log| {
            log.matches("raise --log-bytes-max").count() == warnings
        });
    }
}

#[test]
fn a_busy_port_is_named_with_its_option() {
    let folder = tempfile::tempdir().unwrap();
    let port = free_ports(1);
    let data = folder.path().join("n1");
    let data = data.to_str().unwrap();
    let busy = TcpListener::bind(("127.0.0.1", port)).unwrap();
    assert_explains(&failed_start(data, port, &[]), &format!("127.0.0.1:{port} is in use"), "--client");

    drop(busy);
    let _busy = TcpListener::bind(("127.0.0.1", port + PEER_PORT_OFFSET)).unwrap();
    assert_explains(
        &failed_start(data, port, &[]),
        &format!("127.0.0.1:{} is in use", port + PEER_PORT_OFFSET),
        "--peer",
    );
}

#[test]
fn a_non_loopback_client_address_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let port = free_ports(1);
    let data = folder.path().to_str().unwrap();
    let peer = format!("1={}", port + PEER_PORT_OFFSET);
    let outside = format!("0.0.0.0:{port}");
    let output = output(&["serve", "--id", "1", "--data", data, "--client", &outside, "--peer", &peer]);
    assert_eq!(output.status.code(), Some(FAILURE));
    assert_explains(
        &output,
        "is not a loopback address: traffic is neither authenticated nor encrypted",
        "127.0.0.1",
    );
}

#[test]
fn metrics_are_served_beyond_loopback_only_on_request() {
    let folder = tempfile::tempdir().unwrap();
    let port = free_ports(1);
    let data = folder.path().join("n1");
    let everywhere = format!("0.0.0.0:{}", port + METRICS_PORT_OFFSET);
    let data = data.to_str().unwrap();
    assert_explains(&failed_start(data, port, &["--metrics", &everywhere]), "loopback", "--public-metrics");

    let _node = start_single(data, port, &["--metrics", &everywhere, "--public-metrics"]);
    let page = http_get(port + METRICS_PORT_OFFSET, "/health");
    assert!(page.starts_with("HTTP/1.1 200 "), "{page}");
}

#[test]
fn a_node_that_is_not_a_member_logs_its_rejection() {
    let nodes = Nodes::start(1);
    let port = free_ports(1);
    let data = nodes.data(2);
    let client = port.to_string();
    let member = format!("1=127.0.0.1:{}", nodes.port + PEER_PORT_OFFSET);
    let own = format!("2=127.0.0.1:{}", port + PEER_PORT_OFFSET);
    let mut command =
        quorate(&["serve", "--id", "2", "--client", &client, "--peer", &member, "--peer", &own]);
    command.arg("--data").arg(data);

    let non_member = Process::start(command);
    non_member.wait_for("refused: the connecting node is not a member: add it");
}

#[test]
fn certificates_are_renewed_and_keys_are_kept() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().to_str().unwrap();
    let make = || {
        let output = output(&["certificate", "1=node-a", "--folder", path]);
        assert!(output.status.success(), "{}", stderr(&output));
    };
    let read = |file: &str| fs::read(folder.path().join(file)).unwrap();
    let kept_files = ["ca.key", "ca.crt", "node-1/tls.key"];

    make();
    let kept = kept_files.map(read);
    let old_certificate = read("node-1/tls.crt");

    make();
    assert_eq!(kept_files.map(read), kept);
    assert_ne!(read("node-1/tls.crt"), old_certificate);

    #[cfg(unix)]
    for key in ["ca.key", "node-1/tls.key"] {
        assert_eq!(crate::common::mode(&folder.path().join(key)), 0o600, "{key}");
    }

    fs::write(folder.path().join("ca.key"), "not a key").unwrap();
    let output = output(&["certificate", "1=node-a", "--folder", path]);
    assert_contains(&stderr(&output), "ca.key");
    assert_eq!(fs::read(folder.path().join("ca.key")).unwrap(), b"not a key");
}

#[test]
fn a_directory_in_use_is_rejected() {
    let nodes = Nodes::start(1);
    let data = nodes.data(1);
    assert_explains(&failed_start(&data, free_ports(1), &[]), "in use by another process", "running");
}

#[test]
fn a_directory_with_other_files_is_rejected_and_unchanged() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("thesis.tex"), "dear to somebody").unwrap();
    let before = content(folder.path());
    let output = failed_start(folder.path(), free_ports(1), &[]);
    assert_explains(&output, "thesis.tex", "--data");
    assert_eq!(content(folder.path()), before);
}

#[test]
fn a_directory_of_another_cluster_is_rejected_and_unchanged() {
    let (_folder, data) = used_directory();
    let before = content(data.as_ref());
    let output = failed_start(&data, free_ports(1), &["--cluster-id", "elsewhere"]);
    assert_explains(&output, "belongs to node 1 of cluster \"quorate\"", "--id 1 --cluster-id quorate");
    assert_eq!(content(data.as_ref()), before);
}

#[test]
fn another_member_list_changes_neither_the_members_nor_the_data() {
    let (_folder, data) = used_directory();
    let port = free_ports(2);
    let other = format!("2={}", port + 1 + PEER_PORT_OFFSET);
    let node = Process::start(serve_single(&data, port, &["--peer", &other]));
    node.wait_for("role=leader");

    let mut client = Client::open(port).unwrap();
    assert_eq!(client.call(&["GET", "a"]).as_deref(), Some("1"));
    let members = client.call(&["QUORATE", "MEMBERS"]).unwrap();
    assert!(!members.contains("id=2"), "{members}");
}

#[test]
fn a_newer_format_is_rejected_and_unchanged() {
    let (_folder, data) = used_directory();
    let file = format!("{data}/FORMAT");
    let text = fs::read_to_string(&file).unwrap();
    let newer = text.replacen('1', "9999", 1);
    assert_ne!(text, newer);

    fs::write(&file, newer).unwrap();
    let before = content(data.as_ref());
    assert_explains(&failed_start(&data, free_ports(1), &[]), "has format 9999", "nothing was changed");
    assert_eq!(content(data.as_ref()), before);
}

#[test]
fn a_file_in_place_of_the_directory_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("file");
    fs::write(&file, "").unwrap();
    assert_explains(&failed_start(&file, free_ports(1), &[]), "is not a directory", "--data");
    let below = file.join("n1");
    assert_explains(&failed_start(&below, free_ports(1), &[]), "cannot be used", "--data");
}

#[test]
fn a_corrupt_wal_is_reported_with_the_offset() {
    let (_folder, data) = used_directory();
    let journal = content(data.as_ref())
        .into_iter()
        .find(|(path, _)| path.file_name().unwrap().to_string_lossy().starts_with("journal-"));
    let (path, mut bytes) = journal.unwrap();

    // Flip a bit in an early frame. Later frames prove that it had been synced.
    let padding = 0xA5;
    let end_of_frames = bytes.iter().rposition(|byte| *byte != padding).unwrap();
    bytes[end_of_frames / 3] ^= 0x40;
    fs::write(&path, &bytes).unwrap();

    let output = failed_start(&data, free_ports(1), &[]);
    assert_explains(&output, "journal-", "must not continue");
    assert_contains(&stderr(&output), "byte");
    assert_eq!(fs::read(&path).unwrap(), bytes);
}

#[test]
fn wrong_arguments_are_explained() {
    let unknown = output(&["serve", "--nodes", "3"]);
    assert_eq!(unknown.status.code(), Some(USAGE));
    assert_contains(&stderr(&unknown), "unexpected argument '--nodes'");
    assert_contains(&stderr(&unknown), "--help");

    let address = output(&["serve", "--id", "1", "--data", "x", "--client", "nowhere", "--peer", "1=7101"]);
    assert_eq!(address.status.code(), Some(USAGE));
    assert_contains(&stderr(&address), "write an address as 127.0.0.1:7001");

    let missing = output(&["serve", "--id", "4", "--data", "x", "--client", "7001", "--peer", "1=7101"]);
    assert_explains(&missing, "the address of node 4 itself", "--peer 4=");

    let limits = ["--command-bytes-max", "8M"];
    let data = tempfile::tempdir().unwrap();
    let output = failed_start(data.path(), free_ports(1), &limits);
    assert_explains(&output, "record_bytes_max", "--command-bytes-max must fit into --record-bytes-max");
}

#[test]
fn the_expiry_of_the_certificate_for_clients_is_in_the_log_and_the_metrics() {
    let directory = tempfile::tempdir().unwrap();
    let port = free_ports(1);
    let files = quorate_tls::Files::in_folder(directory.path());
    let key = quorate_tls::new_key().unwrap();
    let authority = quorate_tls::Authority::new(&key).unwrap();
    let issue = |expiry: u64| {
        let until = UNIX_EPOCH + Duration::from_secs(expiry);
        fs::write(&files.certificate, authority.sign(&key, &["localhost".to_owned()], until).unwrap())
            .unwrap();
    };

    // These are Unix timestamps, in the years 2001 and 2255.
    let past = 1_000_000_000;
    let future = 9_000_000_000;
    let metric = |expiry: u64| format!("\nquorate_client_certificate_expiry_timestamp_seconds {expiry}\n");
    fs::write(&files.key, &key).unwrap();
    issue(past);

    let metrics = (port + METRICS_PORT_OFFSET).to_string();
    let options = ["--metrics", &metrics, "--client-certificates", directory.path().to_str().unwrap()];
    let node = start_waiting(directory.path().join("n1"), port, &options);
    assert_contains(&http_get(port + METRICS_PORT_OFFSET, "/metrics"), &metric(past));

    node.wait_for("certificate for clients, or an intermediate one, has expired");

    issue(future);
    node.wait_for("certificate for clients has been renewed");
    assert_contains(&http_get(port + METRICS_PORT_OFFSET, "/metrics"), &metric(future));
}

#[cfg(target_os = "linux")]
#[test]
fn a_node_listens_on_the_address_of_a_host_name() {
    // The command takes this for a name, and the C library resolves it to 127.0.0.1 without asking DNS.
    const NAME: &str = "0x7f000001";
    let directory = tempfile::tempdir().unwrap();
    let port = free_ports(1);
    let [client, peer, metrics] =
        [port, port + PEER_PORT_OFFSET, port + METRICS_PORT_OFFSET].map(|port| format!("{NAME}:{port}"));
    let mut command = quorate(&["serve", "--id", "1", "--peer", &format!("1={peer}")]);
    command.args(["--client", &client, "--listen", &peer, "--metrics", &metrics]);
    command.arg("--data").arg(directory.path());

    let node = Process::start(command);
    node.wait_for(&format!(
        "client=127.0.0.1:{port} peer=127.0.0.1:{} metrics=127.0.0.1:",
        port + PEER_PORT_OFFSET
    ));
    node.wait_for("which other hosts cannot reach");
    assert_eq!(Client::open(port).unwrap().call(&["PING"]).as_deref(), Some("PONG"));
}
