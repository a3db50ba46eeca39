//! A store with a password has only peers with a certificate.

use std::{
    fs,
    path::Path,
    time::{Duration, SystemTime},
};

use quorate_kv::{Network, Node, NodeConfig, NodeId, node::StartError, server::Password};
use quorate_tls::{Authority, Files, new_key};
use tokio::{
    io::{AsyncWriteExt as _, BufReader},
    net::TcpStream,
};

use crate::{
    server::{connect, create_cluster, expect},
    session::{configs, configs_of},
    watch::line,
};

fn with_password() -> Network {
    let mut network = Network::default();
    network.client_password = Some(Password::new(b"secret"));
    network
}

/// The settings of nodes with a password, and with certificates of one certificate authority.
fn with_certificates(directory: &Path, configs: &[NodeConfig]) -> Vec<Network> {
    let authority = Authority::new(&new_key().unwrap()).unwrap();
    let until = SystemTime::now() + Duration::from_hours(1);

    let mut networks = Vec::new();
    for config in configs {
        let name = config.identity.certificate_name();
        let key = new_key().unwrap();
        let files = Files::in_folder(directory.join(&name));
        fs::create_dir(directory.join(&name)).unwrap();
        fs::write(&files.authority, authority.certificate(until).unwrap()).unwrap();
        fs::write(&files.certificate, authority.sign(&key, &[name], until).unwrap()).unwrap();
        fs::write(&files.key, key).unwrap();

        let mut network = with_password();
        network.nodes = network.nodes.with_certificates(files);
        networks.push(network);
    }
    networks
}

/// Repeats a command until its reply begins with `expected`. The password is sent even if the node has none.
async fn repeat_until(node: &Node, command: &str, expected: &str) {
    let mut client = BufReader::new(connect(node).await);
    client.write_all(b"AUTH secret\r\n").await.unwrap();
    line(&mut client).await;

    let repeating = async {
        loop {
            client.write_all(format!("{command}\r\n").as_bytes()).await.unwrap();
            if line(&mut client).await.starts_with(expected) {
                return;
            }
        }
    };
    tokio::time::timeout(Duration::from_mins(1), repeating).await.unwrap();
}

#[tokio::test]
pub(crate) async fn a_node_with_a_password_and_peers_needs_certificates() {
    let directory = tempfile::tempdir().unwrap();
    let config = configs(directory.path()).remove(0);
    for config in [config.clone(), config.joining().unwrap()] {
        let started = Node::start_on(with_password(), config.clone()).await;
        assert!(matches!(started, Err(StartError::UnprotectedPeers)), "{started:?}");
        assert!(!config.data.exists());
    }
}

#[tokio::test]
pub(crate) async fn members_that_are_only_in_the_log_need_certificates_too() {
    let directory = tempfile::tempdir().unwrap();
    let [first, second] = <[NodeConfig; 2]>::try_from(configs_of::<2>(directory.path())).unwrap();
    let own_peer = [(NodeId(1), first.peers[&NodeId(1)])].into();
    let alone = NodeConfig::new(first.identity, first.data, first.client, own_peer).unwrap();

    let founder = Node::start(alone.clone()).await.unwrap();
    create_cluster(std::slice::from_ref(&founder)).await;
    let joiner = Node::start(second.joining().unwrap()).await.unwrap();
    repeat_until(&founder, &format!("QUORATE MEMBERS ADD 2 {}", joiner.peer_address()), "+OK").await;
    repeat_until(&joiner, "SET a 1", "+OK").await;
    joiner.stop().await.unwrap();
    founder.stop().await.unwrap();

    let started = Node::start_on(with_password(), alone).await;
    assert!(matches!(started, Err(StartError::UnprotectedPeers)), "{started:?}");
}

#[tokio::test]
pub(crate) async fn a_single_node_with_a_password_and_no_certificates_accepts_no_peer() {
    let directory = tempfile::tempdir().unwrap();
    let config = configs_of::<1>(directory.path()).remove(0);
    let node = Node::start_on(with_password(), config).await.unwrap();
    assert!(TcpStream::connect(node.peer_address()).await.is_err());
    create_cluster(std::slice::from_ref(&node)).await;

    let sent = format!("AUTH secret\r\nSET a 1\r\nQUORATE MEMBERS ADD 2 {}\r\n", node.peer_address());
    let replies = b"+OK\r\n+OK\r\n-ERR a node with a password needs certificates";
    expect(&mut connect(&node).await, sent.as_bytes(), replies).await;
    node.stop().await.unwrap();
}

/// With two voters, each write needs the connections in both directions.
#[tokio::test]
async fn a_cluster_gets_certificates_node_by_node() {
    let directory = tempfile::tempdir().unwrap();
    let configs = configs_of::<2>(directory.path());
    let networks = with_certificates(directory.path(), &configs);
    let mut nodes = Vec::new();
    for config in &configs {
        nodes.push(Node::start(config.clone()).await.unwrap());
    }
    create_cluster(&nodes).await;

    for accept_plaintext_peers in [true, false] {
        for (config, network) in configs.iter().zip(&networks) {
            let mut network = network.clone();
            network.accept_plaintext_peers = accept_plaintext_peers;
            nodes.remove(0).stop().await.unwrap();
            nodes.push(Node::start_on(network, config.clone()).await.unwrap());

            for node in &nodes {
                repeat_until(node, "SET a 1", "+OK").await;
            }
        }
    }

    for node in nodes {
        node.stop().await.unwrap();
    }
}

#[tokio::test]
async fn plaintext_peers_are_accepted_only_on_loopback() {
    let directory = tempfile::tempdir().unwrap();
    let configs = configs_of::<1>(directory.path());
    let mut network = with_certificates(directory.path(), &configs).remove(0);
    network.accept_plaintext_peers = true;
    network.listen = Some(([0, 0, 0, 0], 0).into());

    let started = Node::start_on(network, configs[0].clone()).await;
    assert!(matches!(started, Err(StartError::Address(_))), "{started:?}");
}
