//! Clients that read from a node's own state, and go from node to node with a token.

use std::{collections::BTreeMap, path::Path};

use quorate_host::Identity;
use quorate_kv::{Node, NodeConfig};
use quorate_machine::NodeId;
use quorate_sim::ports::free_addresses;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpStream,
};

use crate::server::{connect, create_cluster, expect, start};

/// The configurations of three nodes.
pub(crate) fn configs(folder: &Path) -> Vec<NodeConfig> {
    configs_of::<3>(folder)
}

pub(crate) fn configs_of<const NODES: usize>(folder: &Path) -> Vec<NodeConfig> {
    let addresses = free_addresses::<NODES>().map(|address| address.parse().unwrap());
    let peers: BTreeMap<_, _> = (1..).map(NodeId).zip(addresses).collect();
    let config = |node: NodeId| {
        let identity = Identity { cluster: "test".to_owned(), node };
        let any_port = ([127, 0, 0, 1], 0).into();
        let data = folder.join(node.0.to_string());
        NodeConfig::new(identity, data, any_port, peers.clone()).unwrap()
    };
    peers.keys().copied().map(config).collect()
}

pub(crate) async fn cluster(folder: &Path) -> Vec<Node> {
    let mut nodes = Vec::new();
    for config in configs(folder) {
        nodes.push(Node::start(config).await.unwrap());
    }
    create_cluster(&nodes).await;
    nodes
}

/// The token of this connection.
async fn session_token(client: &mut TcpStream) -> String {
    client.write_all(b"QUORATE.SEEN\r\n").await.unwrap();
    let mut client = BufReader::new(client);
    let mut length = String::new();
    client.read_line(&mut length).await.unwrap();
    let mut token = vec![0; length.trim_start_matches('$').trim_end().parse::<usize>().unwrap() + 2];
    client.read_exact(&mut token).await.unwrap();
    String::from_utf8(token).unwrap().trim_end().to_owned()
}

#[tokio::test]
pub(crate) async fn a_client_finds_its_writes_on_every_node_and_reads_without_the_others() {
    let folder = tempfile::tempdir().unwrap();
    let mut nodes = cluster(folder.path()).await;
    let mut clients = Vec::new();
    for node in &nodes {
        let mut client = connect(node).await;
        expect(&mut client, b"READONLY\r\n", b"+OK\r\n").await;
        clients.push(client);
    }

    for round in 100..130 {
        let writer = round % 3;
        expect(&mut clients[writer], format!("SET a {round}\r\n").as_bytes(), b"+OK\r\n").await;
        let token = session_token(&mut clients[writer]).await;
        for reader in &mut clients {
            let sent = format!("QUORATE.SEEN {token}\r\nGET a\r\nMGET a\r\n");
            let expected = format!("+OK\r\n$3\r\n{round}\r\n*1\r\n$3\r\n{round}\r\n");
            expect(reader, sent.as_bytes(), expected.as_bytes()).await;
        }
    }

    for node in nodes.drain(1..) {
        node.stop().await.unwrap();
    }

    let isolated = &mut clients[0];
    let sent = b"GET a\r\nEXISTS a b\r\nKEYS *\r\nMULTI\r\nSTRLEN a\r\nEXEC\r\n";
    let expected = b"$3\r\n129\r\n:1\r\n*1\r\n$1\r\na\r\n+OK\r\n+QUEUED\r\n*1\r\n:3\r\n";
    expect(isolated, sent, expected).await;

    // Linearizable reads, and reads with a token from the future, need the other nodes.
    let no_leader = b"-CLUSTERDOWN no leader is known; the command had no effect\r\n";
    expect(isolated, b"READWRITE\r\nGET a\r\n", &[b"+OK\r\n", &no_leader[..]].concat()).await;
    let sent = b"READONLY\r\nQUORATE.SEEN sffff\r\nGET a\r\n";
    expect(isolated, sent, &[b"+OK\r\n+OK\r\n", &no_leader[..]].concat()).await;
    assert_eq!(session_token(isolated).await, "sffff");

    expect(isolated, b"RESET\r\nREADONLY\r\nGET a\r\n", b"+RESET\r\n+OK\r\n$3\r\n129\r\n").await;
}

#[tokio::test]
async fn invalid_session_commands_get_an_error_and_change_nothing() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    for (sent, expected) in [
        ("QUORATE.SEEN 1f", "-ERR invalid session token; use one that QUORATE.SEEN has returned\r\n"),
        ("QUORATE.SEEN s1f s20", "-ERR wrong number of arguments for 'quorate.seen' command\r\n"),
        ("READONLY now", "-ERR wrong number of arguments for 'readonly' command\r\n"),
        ("MULTI", "+OK\r\n"),
        ("READONLY", "-ERR Command not allowed inside a transaction\r\n"),
        ("EXEC", "-EXECABORT Transaction discarded because of previous errors.\r\n"),
        ("GET a", "$-1\r\n"),
    ] {
        expect(&mut client, format!("{sent}\r\n").as_bytes(), expected.as_bytes()).await;
    }

    node.stop().await.unwrap();
}
