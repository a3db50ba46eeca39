//! The first start of a cluster.

use std::fs;

use crate::{
    command::set,
    common::{
        Client, Files, METRICS_PORT_OFFSET, Nodes, Process, assert_contains, eventually, free_ports,
        http_get, output, output_of, quorate, start_waiting, stderr, stdout, success,
    },
    exit_code::FAILURE,
};

const ADVICE: &str = "if the cluster is new, run `quorate init` once";

#[test]
fn a_single_node_waits_for_init_and_says_so_everywhere() {
    let files = Files::new();
    let port = free_ports(1);
    let address = port.to_string();
    let metrics = port + METRICS_PORT_OFFSET;
    let options = ["--metrics", &metrics.to_string(), "--outcome-timeout=1s"];
    let node = start_waiting(files.path("n1"), port, &options);
    node.wait_for(ADVICE);

    let reply = Client::open(port).unwrap().call(&["SET", "key", "lost"]).unwrap();
    assert!(reply.starts_with("-CLUSTERDOWN"), "{reply}");
    assert_contains(&reply, ADVICE);
    for path in ["/health", "/ready"] {
        let page = http_get(metrics, path);
        assert!(page.starts_with("HTTP/1.1 503 "), "{page}");
        assert_contains(&page, ADVICE);
    }
    let gauge = "\nquorate_waits_for_operator 1\n";
    assert_contains(&http_get(metrics, "/metrics"), gauge);
    assert_contains(&stderr(&output(&["status", "--client", &address])), ADVICE);
    assert_contains(&stderr(&output(&["member", "list", "--client", &address])), ADVICE);

    assert_eq!(success("init", &["--client", &address]), "the new cluster serves\n");
    assert_eq!(Client::open(port).unwrap().call(&["GET", "key"]).as_deref(), Some("(nil)"));
    assert!(!http_get(metrics, "/metrics").contains(gauge));
    assert_eq!(node.output().matches(ADVICE).count(), 1, "{}", node.output());
}

#[test]
fn init_names_the_missing_member_and_changes_no_existing_cluster() {
    let mut nodes = Nodes::new(3, &[]);
    let mut init = Process::start(quorate(&["init", "--client", &nodes.address(1), "--timeout=60s"]));
    nodes.restart(1);
    nodes.restart(2);
    init.wait_for("the new cluster waits for node 3");

    nodes.restart(3);
    assert!(init.wait().success(), "{}", init.output());
    set(nodes.port, "key");

    for id in nodes.ids() {
        let again = output(&["init", "--client", &nodes.address(id)]);
        assert_eq!(again.status.code(), Some(FAILURE));
        assert_contains(&stderr(&again), "the cluster exists already; nothing was changed");
    }
    eventually("a read", || nodes.client(3).call(&["GET", "key"]).filter(|value| value == "1"));
}

#[test]
fn init_fails_once_an_empty_node_finds_its_cluster() {
    let mut nodes = Nodes::start(3);
    for id in nodes.ids() {
        nodes.kill(id);
    }
    nodes.wipe(3);
    nodes.restart(3);
    let mut init = Process::start(quorate(&["init", "--client", &nodes.address(3)]));
    init.wait_for("the new cluster waits for node 1");

    nodes.restart(1);
    nodes.restart(2);
    assert_eq!(init.wait().code(), Some(FAILURE));
    init.wait_for("the cluster exists already");
    init.wait_for("quorate member replace-disk 3");
}

/// The remaining member has no leader, and its pauses between attempts to connect have reached their limit.
#[test]
fn init_on_a_wiped_sole_initial_member_finds_the_cluster_that_has_grown_from_it() {
    let mut nodes = Nodes::new(1, &[]);
    let init = ["init", "--client", &nodes.address(1)];
    let metrics = nodes.client_port(2) + METRICS_PORT_OFFSET;
    let failed_dials = || {
        let page = http_get(metrics, "/metrics");
        let count = page.lines().find_map(|line| line.strip_prefix("quorate_dials_failed_total "));
        count.unwrap().parse::<u64>().unwrap()
    };

    // A joining node dials node 1 too, but is no sign of a cluster.
    nodes.run(2, nodes.serve(2, [1, 2], &["--join", "--metrics", &metrics.to_string()]));
    nodes.restart(1);
    assert!(output(&init).status.success());
    assert!(output_of(nodes.member(&format!("add 2 {}", nodes.peer_address(2)))).status.success());

    let failed_before = failed_dials();
    nodes.wipe(1);
    eventually("the longest backoff", || (failed_dials() >= failed_before + 7).then_some(()));
    nodes.restart(1);

    let rejected = output(&init);
    assert_eq!(rejected.status.code(), Some(FAILURE));
    assert_contains(&stderr(&rejected), "the cluster exists already; nothing was changed. Its node 2");
    assert_contains(&stderr(&rejected), "quorate member replace-disk");
    assert!(!stderr(&rejected).contains(ADVICE), "{}", stderr(&rejected));

    // That is the remedy for an operator who wants a new cluster.
    nodes.kill(2);
    eventually("a new cluster", || output(&init).status.success().then_some(()));
}

#[test]
fn init_waits_for_a_node_that_listens_for_longer_than_the_timeout() {
    let files = Files::new();
    let port = free_ports(1);
    let _node = start_waiting(files.path("n1"), port, &["--election-timeout=6s"]);
    success("init", &["--client", &port.to_string(), "--timeout=4s"]);
}

#[test]
fn init_takes_tls_and_a_password() {
    let files = Files::new();
    success("certificate", &["1=127.0.0.1", "--folder", &files.name("certificates")]);
    let password = files.write("password", "open sesame\n");
    let certificates = files.name("certificates/node-1");
    let port = free_ports(1);
    let options = ["--client-certificates", &certificates, "--client-password-file", &password];
    let _node = start_waiting(files.path("n1"), port, &options);

    let address = port.to_string();
    let authority = files.name("certificates/ca.crt");
    let init = ["init", "--client", &address, "--authority", &authority, "--password-file", &password];
    assert_contains(&stderr(&output(&init[..3])), "the node requires TLS");
    assert_contains(&stderr(&output(&init[..5])), "NOAUTH");
    assert_eq!(stdout(&output(&init)), "the new cluster serves\n");
}

#[test]
fn a_joining_node_creates_no_cluster() {
    let files = Files::new();
    let port = free_ports(1);
    let member = format!("2={}", free_ports(1));
    let _node = start_waiting(files.path("n1"), port, &["--join", "--peer", &member]);

    let rejected = output(&["init", "--client", &port.to_string()]);
    assert_contains(&stderr(&rejected), "this node was started with --join");
    assert_contains(&stderr(&rejected), "quorate member add 1");
}

#[test]
fn the_local_cluster_is_not_created_in_directories_that_were_there() {
    let files = Files::new();
    for id in 1..=3 {
        fs::create_dir_all(files.path(&format!("data/n{id}"))).unwrap();
    }
    let port = free_ports(3).to_string();
    let cluster = Process::start(quorate(&["cluster", "--port", &port, "--data", &files.name("data")]));
    cluster.wait_for("Try it from another terminal");
    cluster.wait_for(ADVICE);

    success("init", &["--client", &port]);
}
