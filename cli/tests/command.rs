//! Tests the commands of a user against real nodes.

use std::{net::TcpListener, process::Output};

use crate::{
    common::{
        Client, Nodes, PEER_PORT_OFFSET, Process, assert_contains, eventually, free_ports, output,
        output_for, quorate, stderr, stdout,
    },
    exit_code::{FAILURE, SUCCESS, USAGE},
};

/// Runs a subcommand with `--client` for each node.
fn run_on_all(nodes: &Nodes, command: &str, more: &[&str]) -> Output {
    let options = nodes.client_options();
    let mut arguments = vec![command];
    arguments.extend(options.iter().map(String::as_str));
    arguments.extend(more);
    output(&arguments)
}

#[test]
fn client_says_that_a_write_without_a_reply_can_take_effect_later() {
    let unresponsive = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = unresponsive.local_addr().unwrap().to_string();
    let result = output(&["client", "--client", &address, "--timeout", "1s", "INCR", "counter"]);
    assert_contains(&stderr(&result), "can still take effect after a later read");
}

#[test]
fn client_prints_replies_and_fails_on_errors() {
    let nodes = Nodes::start(1);
    let set = run_on_all(&nodes, "client", &["SET", "greeting", "hello world"]);
    assert_eq!(stdout(&set), "OK\n");
    assert_eq!(set.status.code(), Some(SUCCESS));

    let get = run_on_all(&nodes, "client", &["GET", "greeting"]);
    assert_eq!(stdout(&get), "hello world\n");
    assert_eq!(get.status.code(), Some(SUCCESS));

    let negative = run_on_all(&nodes, "client", &["INCRBY", "n", "-5"]);
    assert_eq!(stdout(&negative), "-5\n");

    let option = run_on_all(&nodes, "client", &["--colour", "GET", "greeting"]);
    assert_eq!(option.status.code(), Some(USAGE));
    assert_contains(&stderr(&option), "unexpected argument '--colour'");

    let wrong = run_on_all(&nodes, "client", &["INCR", "greeting"]);
    assert_eq!(wrong.status.code(), Some(FAILURE));
    assert!(stdout(&wrong).starts_with("ERR value is not an integer"), "{}", stdout(&wrong));
}

#[test]
fn client_skips_an_unreachable_node() {
    let nodes = Nodes::start(1);
    let unused_port = free_ports(1).to_string();
    let reachable = output(&["client", "--client", &unused_port, "--client", &nodes.address(1), "PING"]);
    assert_eq!(stdout(&reachable), "PONG\n");
    let unreachable = output(&["client", "--client", &unused_port, "PING"]);
    assert_eq!(unreachable.status.code(), Some(FAILURE));
    assert_contains(&stderr(&unreachable), "connection refused");
    assert_contains(&stderr(&unreachable), "hint: ");
}

#[test]
fn client_reads_commands_from_a_pipe() {
    let nodes = Nodes::start(1);
    let lines = "SET k \"two words\"\n\nGET k\nMGET k none\nNOSUCH\nexit\nGET never";
    let output = output_for(&["client", "--client", &nodes.address(1)], lines);
    let text = stdout(&output);
    assert!(text.starts_with("OK\ntwo words\ntwo words\n\nERR unknown command"), "{text}");
    assert_eq!(text.lines().count(), 5);
    assert_eq!(output.status.code(), Some(FAILURE));
}

#[test]
fn status_shows_the_leader_and_unreachable_nodes() {
    let mut nodes = Nodes::start(3);
    let leader = nodes.leader();
    let table = run_on_all(&nodes, "status", &[]);
    assert!(table.status.success(), "{}", stdout(&table));

    let text = stdout(&table);
    let line = text.lines().skip(1).find(|line| line.contains("leader")).unwrap();
    assert!(line.starts_with(&nodes.address(leader)), "{text}");

    nodes.kill(leader);
    let json = run_on_all(&nodes, "status", &["--json"]);
    assert_eq!(json.status.code(), Some(FAILURE));

    let statuses: serde_json::Value = serde_json::from_slice(&json.stdout).unwrap();
    for (id, status) in nodes.ids().zip(statuses.as_array().unwrap()) {
        assert_eq!(status["address"], nodes.address(id));
        assert_eq!(status["node"].as_u64(), (id != leader).then_some(id.into()));
        assert_eq!(status["error"].is_string(), id == leader);
    }
}

#[test]
fn status_fails_without_a_leader_and_names_the_missing_nodes() {
    let mut nodes = Nodes::start(3);
    nodes.kill(2);
    nodes.kill(3);
    let failed = eventually("node 1 has no leader", || {
        let status = output(&["status", "--json", "--client", &nodes.address(1)]);
        (status.status.code() == Some(FAILURE)).then_some(status)
    });
    let errors = stderr(&failed);
    assert_contains(&errors, "no leader is known to node 1; no response from node 2 (127.0.0.1:");

    let status: serde_json::Value = serde_json::from_slice(&failed.stdout).unwrap();
    assert_eq!(status[0]["node"], 1, "{status}");
    assert!(status[0]["leader"].is_null(), "{status}");
}

#[test]
fn bench_reports_throughput_and_latency() {
    let nodes = Nodes::start(3);
    let bench =
        run_on_all(&nodes, "bench", &["--seconds", "1", "--clients", "8", "--write-percent", "50", "--json"]);
    assert!(bench.status.success(), "{}", stderr(&bench));

    let summary: serde_json::Value = serde_json::from_slice(&bench.stdout).unwrap();
    assert!(summary["operations"].as_u64().unwrap() > 0, "{summary}");
    assert!(summary["p99_us"].as_u64() >= summary["p50_us"].as_u64(), "{summary}");
    assert!(summary["p50_us"].as_u64().unwrap() > 0, "{summary}");
    assert_eq!(summary["errors"], serde_json::json!({}));
    assert!(nodes.client(1).call(&["DBSIZE"]).unwrap().parse::<u64>().unwrap() > 0);

    let table = run_on_all(&nodes, "bench", &["--seconds", "1", "--clients", "2", "--pipeline", "10"]);
    for word in ["throughput", "op/s", "p99.9", "longest gap"] {
        assert!(stdout(&table).contains(word), "{word} is not in {}", stdout(&table));
    }
}

#[test]
fn bench_skips_an_unreachable_node() {
    let nodes = Nodes::start(1);
    let unused_port = free_ports(1).to_string();
    let reachable = nodes.address(1);
    let bench = output(&[
        "bench",
        "--client",
        &unused_port,
        "--client",
        &reachable,
        "--clients",
        "1",
        "--seconds",
        "1",
        "--json",
    ]);
    let summary: serde_json::Value = serde_json::from_slice(&bench.stdout).unwrap();
    assert!(summary["operations"].as_u64().unwrap() > 0, "{summary}");
    assert_eq!(summary["errors"]["cannot connect: connection refused"], 1, "{summary}");
}

#[test]
fn bench_continues_after_the_leader_is_killed() {
    let mut nodes = Nodes::start(3);
    let options = nodes.client_options();
    let mut arguments = vec!["bench", "--seconds", "3600", "--clients", "6"];
    arguments.extend(options.iter().map(String::as_str));

    let _bench = Process::start(quorate(&arguments));
    let applied = |nodes: &Nodes, id| nodes.info(id, "applied_operations")?.parse::<u64>().ok();
    eventually("the bench to begin", || applied(&nodes, 1).filter(|applied| *applied > 20));
    let leader = nodes.leader();
    nodes.kill(leader);

    let leader = nodes.leader();
    let before = eventually("the new leader's count", || applied(&nodes, leader));
    eventually("more writes", || applied(&nodes, leader).filter(|applied| *applied > before + 100));
}

/// Starts `quorate cluster` with this port for its first node, and waits for a leader.
pub(crate) fn cluster(folder: &std::path::Path, port: u16) -> Process {
    let data = folder.join("data");
    let port = port.to_string();
    let command = quorate(&["cluster", "--port", &port, "--data", data.to_str().unwrap()]);
    let running = Process::start(command);
    running.wait_for("is the leader in term");
    running
}

/// Sets a key to 1 through the node at this port, and retries until that succeeds.
pub(crate) fn set(port: u16, key: &str) {
    eventually("a write", || (Client::open(port)?.call(&["SET", key, "1"])? == "OK").then_some(()));
}

#[test]
fn nodes_do_not_outlive_their_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let port = free_ports(3);
    let mut running = cluster(folder.path(), port);
    set(port, "a");
    running.kill();
    eventually("the end of all nodes", || {
        (0..3).all(|index| Client::open(port + index).is_none()).then_some(())
    });
}

#[test]
fn cluster_explains_busy_ports_and_other_members() {
    let folder = tempfile::tempdir().unwrap();
    let port = free_ports(3);
    let data = folder.path().to_str().unwrap();
    let peer_port_of_node_2 = port + PEER_PORT_OFFSET + 1;
    let busy = TcpListener::bind(("127.0.0.1", peer_port_of_node_2)).unwrap();
    let rejected = output(&["cluster", "--port", &port.to_string(), "--data", data]);
    assert_eq!(rejected.status.code(), Some(FAILURE));

    let expected = format!("127.0.0.1:{peer_port_of_node_2} is in use by another program; node 2 needs it");
    assert_contains(&stderr(&rejected), &expected);
    assert_contains(&stderr(&rejected), "--port");

    drop(busy);

    for id in 1..=3 {
        std::fs::create_dir(folder.path().join(format!("n{id}"))).unwrap();
    }

    let rejected = output(&["cluster", "--nodes", "5", "--port", &port.to_string(), "--data", data]);
    assert_contains(&stderr(&rejected), "use --nodes 3");
}

#[test]
fn the_demo_ends_by_itself_with_a_verdict() {
    let demo = output(if quorate_sim::depth::is_full() { &["demo"] } else { &["demo", "--clients", "1"] });
    assert!(demo.status.success(), "{}{}", stdout(&demo), stderr(&demo));
    assert_contains(&stdout(&demo), "is linearizable");
}
