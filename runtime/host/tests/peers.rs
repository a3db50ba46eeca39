//! Peers that the application connects to and disconnects from while the host runs.

use std::net::SocketAddr;

use crate::common::{Cluster, Node, Opened, wait_until};
use quorate_host::{Address, Folder, FolderError, Network, OpenError, WrongAddress};
use quorate_machine::{NodeId, Tag};

/// Opens a node that knows no peers, and whose machine keeps the list of members.
fn open_alone(cluster: &mut Cluster, node: u64, initial_members: impl IntoIterator<Item = u64>) -> Opened {
    let config = quorate_host::Config { peers: [].into(), ..cluster.config(node) };
    let network = Network::default().with_founders(initial_members.into_iter().map(NodeId));
    let listener = cluster.listener(node);
    cluster.open_on(&network, config, listener).unwrap()
}

async fn connect(node: &Node, peer: u64, address: SocketAddr) {
    let connect = move |_: &mut _, commands: &mut quorate_host::Commands<u64>| {
        commands.connect(NodeId(peer), address.into());
    };
    node.handle.enter(connect).await.unwrap();
}

#[tokio::test]
async fn a_peer_can_be_added_moved_and_removed_while_the_host_runs() {
    let mut cluster = Cluster::new(2);
    let mut first = open_alone(&mut cluster, 1, [1, 2]).start();
    let second = cluster.start(2);
    wait_until("a rejected stranger", || first.metrics.refused_stranger() > 0).await;
    first.handle.submit(Tag(0), 0).await.unwrap();
    wait_until("a message to an unknown peer", || first.metrics.dropped_unknown_peer() > 0).await;

    connect(&first, 2, cluster.addresses[&NodeId(2)]).await;
    first.events.recv().await.unwrap();
    assert_eq!(first.write(1).await.number, 2);

    connect(&first, 2, cluster.addresses[&NodeId(2)]).await;
    assert_eq!(first.write(2).await.number, 3);
    assert_eq!(first.metrics.connections_made(), 1);

    second.stop().await;
    let moved = quorate_host::Listener::bind(crate::common::loopback()).unwrap();
    let address = moved.address();
    let second = cluster.open_with(cluster.config(2), moved).unwrap().start();
    connect(&first, 2, address).await;
    assert_eq!(first.write(3).await.number, 4);

    let rejected = first.metrics.refused_stranger();
    let closed = first.metrics.connections_closed();
    first.handle.enter(|_, commands| commands.disconnect(NodeId(2))).await.unwrap();
    wait_until("a closed connection", || first.metrics.connections_closed() > closed).await;
    wait_until("a rejected member", || first.metrics.refused_stranger() > rejected).await;
    wait_until("the second node to notice", || second.metrics.connections_closed() > 0).await;
    first.stop().await;
    second.stop().await;
}

#[tokio::test]
pub(crate) async fn a_peer_is_unreachable_once_it_has_a_wrong_address() {
    let mut cluster = Cluster::new(3);
    let first = open_alone(&mut cluster, 1, [1, 2, 3]).start();
    let [second, third] = [2, 3].map(|node| cluster.start(node));
    connect(&first, 2, cluster.addresses[&NodeId(2)]).await;
    wait_until("a connection", || first.metrics.connections_made() > 0).await;
    assert!(!first.handle.unreachable().contains(&NodeId(2)));

    connect(&first, 2, cluster.addresses[&NodeId(3)]).await;
    wait_until("a rejection", || third.metrics.refused_target() > 0).await;
    assert!(first.handle.unreachable().contains(&NodeId(2)));

    for node in [first, second, third] {
        node.stop().await;
    }
}

#[tokio::test]
pub(crate) async fn a_new_address_must_lead_to_the_member_itself() {
    let mut cluster = Cluster::new(2);
    let mut first = cluster.start(1);
    let second = cluster.start(2);
    first.write(1).await;
    // A cluster with the same name and ids.
    let mut other = Cluster::new(2);
    let duplicates = [1, 2].map(|node| open_alone(&mut other, node, [1, 2]).start());

    for (member, neighbor) in [(NodeId(1), NodeId(2)), (NodeId(2), NodeId(1))] {
        let check =
            async |address: SocketAddr| first.handle.check_move(member, &address.into()).await.unwrap();
        assert_eq!(check(cluster.addresses[&member]).await, Ok(()));
        assert!(matches!(check(cluster.addresses[&neighbor]).await, Err(WrongAddress::Absent { .. })));
        assert!(matches!(check(other.addresses[&member]).await, Err(WrongAddress::Duplicate { .. })));
    }
    first.write(2).await;
    assert_eq!(first.metrics.connections_lost(), 0);

    for node in [first, second].into_iter().chain(duplicates) {
        node.stop().await;
    }
}

/// The third node was down when the first one joined, so only the second one knows both.
#[tokio::test]
async fn a_member_that_a_peer_knows_is_accepted() {
    let mut cluster = Cluster::new(3);
    let address = |node| cluster.addresses[&NodeId(node)];
    let addresses = [address(1), address(2), address(3)];
    let mut first = open_alone(&mut cluster, 1, [1, 2, 3]).start();
    let second = open_alone(&mut cluster, 2, [1, 2, 3]).start();
    let third = open_alone(&mut cluster, 3, [1, 2, 3]).start();
    connect(&third, 2, addresses[1]).await;
    connect(&first, 3, addresses[2]).await;
    wait_until("a rejected stranger", || third.metrics.refused_stranger() > 0).await;
    connect(&second, 3, addresses[2]).await;
    assert_eq!(second.metrics.connections_made(), 0);
    assert_eq!(third.metrics.messages_received(), 0);

    connect(&second, 1, addresses[0]).await;
    assert_eq!(first.write(1).await.number, 1);
    assert!(third.metrics.messages_received() > 0);

    // The application's own information takes precedence.
    third.handle.enter(|_, commands| commands.disconnect(NodeId(1))).await.unwrap();
    let rejected = third.metrics.refused_stranger();
    wait_until("a rejected member", || third.metrics.refused_stranger() > rejected + 1).await;
    for node in [first, second, third] {
        node.stop().await;
    }
}

/// The first node knows the second only through the third, and stays connected to it when the third is
/// removed.
#[tokio::test]
async fn a_member_that_a_removed_peer_has_advertised_stays() {
    let mut cluster = Cluster::new(3);
    let addresses = cluster.addresses.clone();
    let mut first = open_alone(&mut cluster, 1, [1, 2, 3]).start();
    let [second, third] = [2, 3].map(|node| open_alone(&mut cluster, node, [1, 2, 3]).start());
    let expect_without_address = |_: &mut _, commands: &mut quorate_host::Commands<u64>| {
        commands.connect_any(NodeId(2), []);
    };
    first.handle.enter(expect_without_address).await.unwrap();
    connect(&second, 1, addresses[&NodeId(1)]).await;
    wait_until("the second node's connection", || second.metrics.connections_made() > 0).await;
    assert_eq!(first.metrics.connections_made(), 0);

    connect(&third, 2, addresses[&NodeId(2)]).await;
    connect(&third, 1, addresses[&NodeId(1)]).await;
    connect(&first, 3, addresses[&NodeId(3)]).await;

    // The host applies the update at its next turn.
    while first.metrics.connections_made() < 2 {
        first.write(1).await;
    }

    first.handle.enter(|_, commands| commands.disconnect(NodeId(3))).await.unwrap();
    third.stop().await;
    first.write(2).await;
    first.stop().await;
    second.stop().await;
}

#[tokio::test]
async fn a_peer_is_found_at_any_of_its_addresses() {
    let mut cluster = Cluster::new(3);
    let addresses = [3, 2].map(|node| cluster.addresses[&NodeId(node)].into());
    let mut first = open_alone(&mut cluster, 1, [1, 2, 3]).start();

    // Another node has the first address now.
    let second = cluster.start(2);
    let third = cluster.start(3);
    let connect = |_: &mut _, commands: &mut quorate_host::Commands<u64>| {
        commands.connect_any(NodeId(2), addresses);
    };
    first.handle.enter(connect).await.unwrap();
    assert_eq!(first.write(1).await.number, 1);

    for node in [first, second, third] {
        node.stop().await;
    }
}

#[tokio::test]
async fn an_application_connects_to_the_members_that_its_machine_knows() {
    let mut cluster = Cluster::new(2);
    let second = cluster.start(2);
    cluster.known_at_start = cluster.addresses.iter().map(|(node, at)| (*node, Address::from(*at))).collect();
    let mut first = open_alone(&mut cluster, 1, [1, 2]).start();
    assert_eq!(first.write(1).await.number, 1);
    assert_eq!(first.metrics.dropped_unknown_peer() + first.metrics.refused_stranger(), 0);
    first.stop().await;
    second.stop().await;
}

#[test]
fn the_directory_keeps_the_initial_members_while_the_peers_change() {
    let mut cluster = Cluster::new(4);
    assert_eq!(Folder::founders(&cluster.data(1)).unwrap(), None);

    drop(open_alone(&mut cluster, 1, [1, 2]));
    assert_eq!(Folder::founders(&cluster.data(1)).unwrap(), Some([NodeId(1), NodeId(2)].into()));

    let initial_members = Network::default().with_founders([NodeId(1), NodeId(2)]);
    let listener = cluster.listener(1);
    drop(cluster.open_on(&initial_members, cluster.config(1), listener).unwrap());
    let listener = cluster.listener(1);
    let Err(OpenError::Folder(error)) = cluster.open_with(cluster.config(1), listener) else {
        panic!("opened")
    };
    assert!(matches!(error, FolderError::OtherMembers { .. }), "{error}");

    // A node that joins later may begin without initial members.
    drop(open_alone(&mut cluster, 4, []));
    drop(open_alone(&mut cluster, 4, []));
    assert_eq!(Folder::founders(&cluster.data(4)).unwrap(), Some([].into()));
}

#[tokio::test]
async fn names_of_hosts_are_looked_up() {
    let mut cluster = Cluster::new(2);
    let second = cluster.start(2);
    let port = cluster.addresses[&NodeId(2)].port();
    let name: Address = format!("localhost:{port}").parse().unwrap();
    let config = quorate_host::Config { peers: [].into(), ..cluster.config(1) };
    let listener = cluster.listener(1);
    let network = Network::new([(NodeId(2), name)]);
    let mut first = cluster.open_on(&network, config, listener).unwrap().start();
    assert_eq!(first.write(1).await.number, 1);

    first.stop().await;
    second.stop().await;
}
