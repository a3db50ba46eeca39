//! What operators use: the configuration, health checks, metrics and membership changes.

use std::net::SocketAddr;

use quorate_kv::{
    Network, Node,
    node::{NewClusterError, StartError},
    server::Password,
};
use quorate_machine::NodeId;
use quorate_quorum::Voters;

use super::{any_port, config, connect, create_cluster, expect, page, start, start_new};
use crate::session::configs_of;

#[tokio::test]
async fn an_invalid_configuration_is_rejected_before_any_file_is_created() {
    let folder = tempfile::tempdir().unwrap();
    let mut outside = config(&folder);
    outside.client = SocketAddr::from(([0, 0, 0, 0], 0));
    let error = Node::start(outside).await.unwrap_err();
    assert!(matches!(error, StartError::Address(_)), "{error}");

    let mut large = config(&folder);
    large.clients.command_bytes_max = large.core.raft.proposal_bytes_max;
    let error = Node::start(large).await.unwrap_err();
    assert!(matches!(error, StartError::Limits(_)), "{error}");

    let mut narrow = config(&folder);
    narrow.host.record_bytes_max = 1024;
    let error = Node::start(narrow).await.unwrap_err();
    assert!(matches!(error, StartError::BatchTooLarge { .. }), "{error}");
    assert!(!folder.path().join("data").exists(), "the data folder was touched");
}

#[tokio::test]
async fn health_and_the_size_of_the_store_are_shown() {
    let (node, _directory) = start(|config| config.metrics = Some(any_port())).await;
    expect(&mut connect(&node).await, b"MSET a 1 b 2\r\n", b"+OK\r\n").await;
    assert!(page(&node, "/health").await.starts_with("HTTP/1.1 200 OK\r\n"));
    while !page(&node, "/metrics").await.contains("\nquorate_keys 2\n") {}
    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_cluster_is_created_once_and_only_on_request() {
    let folder = tempfile::tempdir().unwrap();
    let mut config = config(&folder);
    config.metrics = Some(any_port());
    let node = Node::start(config.clone()).await.unwrap();
    while !page(&node, "/health").await.contains("run `quorate init`") {}

    assert_eq!(node.new_cluster().await, Ok(()));
    expect(&mut connect(&node).await, b"SET a 1\r\n", b"+OK\r\n").await;
    assert_eq!(node.new_cluster().await, Err(NewClusterError::Exists));
    node.stop().await.unwrap();

    let node = Node::start(config).await.unwrap();
    let replies = b"-ERR the cluster exists already; nothing was changed\r\n$1\r\n1\r\n";
    expect(&mut connect(&node).await, b"QUORATE INIT\r\nGET a\r\n", replies).await;
    node.stop().await.unwrap();
}

/// Node 3 has a wrong address for the others, where nothing responds.
#[tokio::test]
async fn a_node_that_receives_from_its_leader_but_cannot_reach_it_is_not_ready() {
    let unresponsive = [(); 2].map(|()| std::net::TcpListener::bind(any_port()).unwrap());
    let folder = tempfile::tempdir().unwrap();
    let mut configs = configs_of::<3>(folder.path());
    let mut nodes = Vec::new();
    for config in &mut configs {
        config.metrics = Some(any_port());
        nodes.push(Node::start(config.clone()).await.unwrap());
    }
    create_cluster(&nodes).await;

    nodes.remove(2).stop().await.unwrap();
    let mut third = configs.remove(2);
    third.peers.extend((1..).map(NodeId).zip(unresponsive.iter().map(|socket| socket.local_addr().unwrap())));
    nodes.push(Node::start(third).await.unwrap());

    wait_for_page(&nodes[0], "/ready", "200 OK").await;
    wait_for_page(&nodes[2], "/health", "200 OK").await;
    wait_for_page(&nodes[2], "/metrics", "\nquorate_has_leader 1\n").await;
    let page = wait_for_page(&nodes[2], "/ready", "cannot reach its leader").await;
    assert!(page.starts_with("HTTP/1.1 503 "), "{page}");

    for node in nodes {
        node.stop().await.unwrap();
    }
}

#[tokio::test]
async fn a_node_that_stops_without_a_leader_leaves_no_task_running() {
    let folder = tempfile::tempdir().unwrap();
    let without_peers = crate::session::configs(folder.path()).remove(0);
    let node = Node::start(without_peers).await.unwrap();
    node.stop().await.unwrap();

    let runtime = tokio::runtime::Handle::current();
    let all_have_ended = async {
        while runtime.metrics().num_alive_tasks() > 0 {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(quorate_sim::harness::TIMEOUT, all_have_ended).await.expect("a task still runs");
}

/// Tries again after an election.
async fn wait_for_page(node: &Node, path: &str, text: &str) -> String {
    let mut found = String::new();
    for _ in 0..20 {
        node.role().wait_for(|view| view.leader.is_some()).await.unwrap();
        found = page(node, path).await;
        if found.contains(text) {
            return found;
        }
    }

    panic!("{path} lacks {text:?}: {found}")
}

#[tokio::test]
async fn a_new_store_removes_a_member_that_has_stopped_after_the_first_start() {
    let folder = tempfile::tempdir().unwrap();
    let mut nodes = Vec::new();
    for config in configs_of::<5>(folder.path()) {
        nodes.push(Node::start(config).await.unwrap());
    }
    create_cluster(&nodes).await;
    for node in nodes.drain(3..) {
        node.stop().await.unwrap();
    }

    let mut client = connect(&nodes[0]).await;
    expect(&mut client, b"SET key value\r\n", b"+OK\r\n").await;
    expect(&mut client, b"QUORATE MEMBERS REMOVE 5\r\n", b"+OK\r\n").await;

    let error = b"-ERR node 5 is not a member; the members are 1, 2, 3, 4\r\n";
    expect(&mut client, b"QUORATE MEMBERS REMOVE 5\r\n", error).await;
}

/// The command for operators needs the password like others, and tools for Redis do not see it.
#[tokio::test]
pub(crate) async fn members_are_shown_and_changed_by_a_hidden_command() {
    let folder = tempfile::tempdir().unwrap();
    let mut network = Network::default();
    network.client_password = Some(Password::new(b"secret"));
    let node = start_new(network, config(&folder)).await;
    let mut client = connect(&node).await;
    expect(&mut client, b"QUORATE MEMBERS REMOVE 1\r\n", b"-NOAUTH Authentication required.\r\n").await;
    expect(&mut client, b"AUTH secret\r\nCOMMAND INFO quorate\r\n", b"+OK\r\n*1\r\n$-1\r\n").await;

    let usage =
        b"-ERR usage: QUORATE INIT, QUORATE MEMBERS, QUORATE MEMBERS ADD id address, QUORATE MEMBERS REMOVE id, \
        QUORATE MEMBERS REPLACE id new-id address, QUORATE MEMBERS REPLACE-DISK id address, \
        QUORATE TRANSFER [id], QUORATE OK-TO-STOP id, or QUORATE COMPACT\r\n";

    for wrong in [
        "QUORATE",
        "QUORATE MEMBERS ADD 2",
        "quorate members list",
        "QUORATE NODES",
        "QUORATE COMPACT 1",
        "QUORATE OK-TO-STOP",
    ] {
        expect(&mut client, format!("{wrong}\r\n").as_bytes(), usage).await;
    }

    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_wrong_membership_change_is_rejected() {
    let (node, _directory) = start(|_| ()).await;
    let mut client = connect(&node).await;
    let own = node.peer_address();
    let all_interfaces = SocketAddr::from(([0, 0, 0, 0], own.port()));
    let not_loopback = format!(
        "{all_interfaces} is not a loopback address: traffic is neither authenticated nor encrypted, so anyone who can reach the \
         port could read and change all data"
    );

    for (wrong, error) in [
        (format!("ADD two {own}").as_str(), "a node id must be a number"),
        ("ADD 2 somewhere", "write the address of a node as host:port"),
        (&format!("ADD 2 {all_interfaces}"), &not_loopback),
        (&format!("REPLACE-DISK 1 {all_interfaces}"), &not_loopback),
        ("REMOVE 2", "node 2 is not a member; the members are 1"),
        (
            &format!("REPLACE 1 1 {own}"),
            "the new node needs another id; to keep the id, run `quorate member replace-disk`",
        ),
        (
            "REMOVE 1",
            "a cluster has 1 to 64 voters, old and new ones together, with addresses of at most 255 bytes",
        ),
    ] {
        let sent = format!("QUORATE MEMBERS {wrong}\r\n");
        expect(&mut client, sent.as_bytes(), format!("-ERR {error}\r\n").as_bytes()).await;
    }

    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_node_rejects_raft_settings_with_another_id_or_other_voters() {
    let folder = tempfile::tempdir().unwrap();
    let configs = crate::session::configs(folder.path());

    let mut alone = configs[1].clone();
    alone.core.raft.voters = Voters::majority([NodeId(2)]).unwrap();
    let mut other_id = configs[1].clone();
    other_id.core.raft = configs[0].core.raft.clone();

    for config in [alone, other_id] {
        let error = Node::start(config).await.unwrap_err();
        assert!(matches!(error, StartError::RaftIdentity { node: 2, .. }), "{error}");
        assert!(!configs[1].data.exists());
    }
}
