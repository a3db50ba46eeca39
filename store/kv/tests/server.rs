//! Tests of the server over real loopback sockets, and the helpers that all such tests share.

pub(crate) mod access;
pub(crate) mod batching;
pub(crate) mod commands;
pub(crate) mod dumps;
pub(crate) mod limits;
pub(crate) mod operations;
pub(crate) mod read_ahead;
pub(crate) mod stopping;

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use quorate_host::Identity;
use quorate_kv::{Network, Node, NodeConfig};
use quorate_machine::NodeId;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

pub(crate) fn any_port() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], 0))
}

pub(crate) fn config(folder: &tempfile::TempDir) -> NodeConfig {
    let identity = Identity { cluster: "test".to_owned(), node: NodeId(1) };
    let peers = BTreeMap::from([(NodeId(1), any_port())]);
    NodeConfig::new(identity, folder.path().join("data"), any_port(), peers).unwrap()
}

pub(crate) async fn start(change: impl FnOnce(&mut NodeConfig)) -> (Node, tempfile::TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let mut config = config(&folder);
    change(&mut config);
    (start_new(Network::default(), config).await, folder)
}

/// Starts the only node of a new cluster.
async fn start_new(network: Network, config: NodeConfig) -> Node {
    let node = Node::start_on(network, config).await.unwrap();
    create_cluster(std::slice::from_ref(&node)).await;
    node
}

/// Creates a cluster of these nodes, and waits until each has a leader.
pub(crate) async fn create_cluster(nodes: &[Node]) {
    nodes[0].new_cluster().await.unwrap();
    for node in nodes {
        node.role().wait_for(|view| view.leader.is_some()).await.unwrap();
    }
}

/// Sends all bytes, and expects exactly this reply. Fails at the first difference, without waiting for the
/// rest.
pub(crate) async fn expect(stream: &mut TcpStream, sent: &[u8], expected: &[u8]) {
    stream.write_all(sent).await.unwrap();
    let mut buffer = vec![0; expected.len()];
    let mut length = 0;
    while length < expected.len() {
        let read = tokio::time::timeout(Duration::from_secs(20), stream.read(&mut buffer[length..])).await;
        let bytes = read.map_or(0, Result::unwrap);
        length += bytes;

        // After a timeout or the end of the stream, the comparison with the whole reply fails.
        let compared = if bytes == 0 { expected.len() } else { length };
        assert_eq!(
            String::from_utf8_lossy(&buffer[..length]),
            String::from_utf8_lossy(&expected[..compared])
        );
    }
}

async fn expect_closed(stream: &mut TcpStream) {
    assert_eq!(stream.read(&mut [0; 64]).await.unwrap(), 0, "the server should have closed");
}

pub(crate) async fn connect(node: &Node) -> TcpStream {
    TcpStream::connect(node.client_address()).await.unwrap()
}

/// A page of the node's metrics address.
pub(crate) async fn page(node: &Node, path: &str) -> String {
    let mut stream = TcpStream::connect(node.metrics_address().unwrap()).await.unwrap();
    stream.write_all(format!("GET {path} HTTP/1.1\r\n\r\n").as_bytes()).await.unwrap();
    let mut page = String::new();
    stream.read_to_string(&mut page).await.unwrap();
    page
}

/// Connects a client for each request, and sends the requests so that the node, which runs on this thread,
/// receives them in the same turn.
pub(crate) async fn send_concurrently(node: &Node, requests: &[String]) -> Vec<TcpStream> {
    let mut clients = Vec::new();
    for _ in requests {
        let mut client = connect(node).await;
        expect(&mut client, b"PING\r\n", b"+PONG\r\n").await;
        clients.push(client);
    }

    for (client, request) in clients.iter().zip(requests) {
        assert_eq!(client.try_write(request.as_bytes()).unwrap(), request.len());
    }
    clients
}
