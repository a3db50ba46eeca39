//! Peers whose names resolve to an address at which they no longer listen.

use std::{fs, time::Duration};

use quorate_host::{Address, Listener, Network};
use quorate_machine::NodeId;
use quorate_tls::{Authority, Mutual, new_key};

use crate::{
    common::{Cluster, Node, loopback, soon, wait_until},
    secured::{issue, name},
};

struct Hosts {
    cluster: Cluster,
    authority: Authority,
}

impl Hosts {
    fn new(count: u64) -> Self {
        let mut cluster = Cluster::new(count);
        cluster.limits.backoff_max = Duration::from_millis(20);
        Self { cluster, authority: Authority::new(&new_key().unwrap()).unwrap() }
    }

    /// A name with the peer's port that never resolves, because a label is empty. No name server is asked.
    fn stale_name(&self, peer: u64) -> Address {
        let port = self.cluster.addresses[&NodeId(peer)].port();
        format!("stale..invalid:{port}").parse().unwrap()
    }

    /// Starts a node that knows the peers in `stale` only by such names.
    fn start(&mut self, node: u64, stale: &[u64]) -> Node {
        let listener = self.cluster.listener(node);
        self.start_on(listener, node, stale)
    }

    fn start_on(&self, listener: Listener, node: u64, stale: &[u64]) -> Node {
        let names = stale.iter().map(|peer| (NodeId(*peer), self.stale_name(*peer)));
        let network = Network::new(names).with_certificates(issue(&self.cluster, &self.authority, node));
        self.cluster.open_on(&network, self.cluster.config(node), listener).unwrap().start()
    }
}

/// Waits until a node has had several more attempts to connect.
async fn wait_for_failed_dials(node: &Node) {
    let failed = node.metrics.dials_failed();
    wait_until("failed dials", || {
        node.metrics.dials_failed() > failed + 5 || node.handle.unreachable().is_empty()
    })
    .await;
}

#[tokio::test]
async fn a_peer_is_dialed_at_the_address_from_which_it_has_connected() {
    let mut hosts = Hosts::new(2);
    let mut first = hosts.start(1, &[2]);
    let _second = hosts.start(2, &[]);

    assert_eq!(first.write(7).await.number, 1);
}

#[tokio::test]
async fn two_peers_with_stale_names_of_each_other_meet_through_a_third() {
    let mut hosts = Hosts::new(3);
    let mut first = hosts.start(1, &[2]);
    let second = hosts.start(2, &[1]);
    let third = hosts.start(3, &[1, 2]);

    let is_connected = |node: &Node| node.metrics.connections_made() >= 2;
    wait_until("all connections", || is_connected(&first) && is_connected(&second)).await;
    third.stop().await;
    assert_eq!(first.write(7).await.number, 1);
}

#[tokio::test]
async fn another_process_at_the_source_address_receives_nothing() {
    let mut hosts = Hosts::new(2);
    let other_process = hosts.cluster.listener(2).into_tokio().unwrap();
    let tls = Mutual::open(&issue(&hosts.cluster, &hosts.authority, 3), &name(3)).unwrap();
    let first = hosts.start(1, &[2]);
    let _second = hosts.start_on(Listener::bind(loopback()).unwrap(), 2, &[]);

    let (socket, _) = soon("a dial", other_process.accept()).await.unwrap();
    assert!(soon("a handshake", tls.accept(socket)).await.is_err());
    assert_eq!(first.handle.unreachable(), [NodeId(2)]);
}

#[tokio::test]
pub(crate) async fn a_process_with_the_certificate_but_not_the_directory_of_a_peer_is_not_dialed() {
    let mut hosts = Hosts::new(2);
    let mut first = hosts.start(1, &[]);
    let second = hosts.start(2, &[]);
    first.write(7).await;
    first.stop().await;
    second.stop().await;

    fs::remove_dir_all(hosts.cluster.data(2)).unwrap();
    let first = hosts.start(1, &[2]);
    let _wiped = hosts.start(2, &[]);
    wait_until("a notice", || first.metrics.bytes_received() > 0).await;

    wait_for_failed_dials(&first).await;
    assert_eq!(first.metrics.connections_made(), 0);
}

#[tokio::test]
pub(crate) async fn without_tls_no_source_address_is_dialed() {
    let mut hosts = Hosts::new(2);
    let network = Network::new([(NodeId(2), hosts.stale_name(2))]);
    let listener = hosts.cluster.listener(1);
    let first = hosts.cluster.open_on(&network, hosts.cluster.config(1), listener).unwrap().start();
    let _second = hosts.cluster.start(2);
    wait_until("a notice", || first.metrics.bytes_received() > 0).await;

    wait_for_failed_dials(&first).await;
    assert_eq!(first.metrics.connections_made(), 0);
}
