//! Messages that are still in the network when their sender loses its data directory. A Raft candidate that has
//! rejoined too would count a late vote. That does harm only if it has the barrier of the sender's rejoin, so from
//! then on it must not get them.

use quorate_host::Standing;
use quorate_machine::{NodeId, Tag};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};

use crate::{
    common::{Node, acceptance, frame_with, loopback, soon},
    network::connect,
    site::{Launch, Site, empty_of_five, member_of_five, poll_until, stop_all, wait_for_stamp},
};

/// Starts node 1, and returns the other end of its connection to node 2.
async fn start_intercepted(site: &mut Site, standing: Standing) -> (Node, TcpStream) {
    let network = TcpListener::bind(loopback()).await.unwrap();
    let address = site.cluster.addresses.insert(NodeId(2), network.local_addr().unwrap()).unwrap();
    let sender = site.start(member_of_five(1, standing));
    site.cluster.addresses.insert(NodeId(2), address);

    let (mut stream, _) = soon("a connection", network.accept()).await.unwrap();
    stream.write_all(&acceptance()).await.unwrap();
    (sender, stream)
}

fn find(bytes: &[u8], wanted: &[u8]) -> Option<usize> {
    bytes.windows(wanted.len()).position(|window| window == wanted)
}

/// Lets node 1 write, and returns the bytes of the connection up to the end of that message.
async fn intercept_a_write(sender: &Node, stream: &mut TcpStream) -> Vec<u8> {
    sender.handle.submit(Tag(7), 7).await.unwrap();

    let write = frame_with(&[1_u64.to_le_bytes(), 7_u64.to_le_bytes()].concat());
    let mut bytes = Vec::new();
    loop {
        if let Some(start) = find(&bytes, &write) {
            bytes.truncate(start + write.len());
            return bytes;
        }
        let length = soon("the message", stream.read_buf(&mut bytes)).await.unwrap();
        assert_ne!(length, 0, "node 1 has closed the connection");
    }
}

/// So a node that has the barrier of a rejoin also has its stamp.
#[tokio::test]
pub(crate) async fn a_new_stamp_precedes_the_next_message() {
    let mut site = Site::new(5);
    let (leader, mut stream) = start_intercepted(&mut site, Standing::Leading).await;
    let [fourth, fifth] = [4, 5].map(|node| site.start(member_of_five(node, Standing::Following)));
    let third = site.start(empty_of_five(3));
    let stamp = wait_for_stamp(&third).await;
    site.wait_until_stamp_is_stored(1, stamp).await;

    let bytes = intercept_a_write(&leader, &mut stream).await;
    assert!(find(&bytes, &stamp.to_le_bytes()).is_some());
    stop_all([leader, third, fourth, fifth]).await;
}

/// Whether node 2 delivers a delayed message of node 1, after these nodes have rejoined in this order. The new
/// process of node 1 never reaches node 2, which learns of it only from the others.
async fn is_delivered_after_losses(lost: &[u64]) -> bool {
    let mut site = Site::new(5);
    let leader = site.start(member_of_five(3, Standing::Leading));
    let [fourth, fifth] = [4, 5].map(|node| site.start(member_of_five(node, Standing::Following)));
    let second = site.start(member_of_five(2, Standing::Following));
    poll_until("node 2", async || leader.handle.has_met(NodeId(2))).await;
    second.stop().await;

    let (sender, mut stream) = start_intercepted(&mut site, Standing::Following).await;
    poll_until("node 1", async || leader.handle.has_met(NodeId(1))).await;
    let delayed = intercept_a_write(&sender, &mut stream).await;
    sender.stop().await;

    let mut receiver = None;
    let mut stamps = Vec::new();
    for &node in lost {
        site.set_aside(node);
        let rejoining = site.start(Launch { unreachable: vec![3 - node], ..empty_of_five(node) });
        let stamp = wait_for_stamp(&rejoining).await;
        site.wait_until_stamp_is_stored(3, stamp).await;
        stamps.push(stamp);

        if node == 2 {
            receiver = Some(rejoining);
        } else {
            rejoining.stop().await;
        }
    }

    for stamp in stamps {
        site.wait_until_stamp_is_stored(2, stamp).await;
    }

    let receiver = receiver.expect("node 2 is among the lost nodes");
    let _connection = connect(site.cluster.addresses[&NodeId(2)], &delayed).await;
    let is_delivered = || receiver.metrics.messages_received() > 0;
    poll_until("the message", async || is_delivered() || receiver.metrics.dropped_other_folder() > 0).await;

    let is_delivered = is_delivered();
    stop_all([leader, fourth, fifth, receiver]).await;
    is_delivered
}

#[tokio::test]
pub(crate) async fn a_node_that_has_rejoined_drops_the_messages_of_a_directory_that_is_lost_later() {
    assert!(!is_delivered_after_losses(&[2, 1]).await);
}

#[tokio::test]
pub(crate) async fn a_node_that_has_rejoined_drops_the_messages_of_a_directory_that_was_lost_earlier() {
    assert!(!is_delivered_after_losses(&[1, 2]).await);
}

#[tokio::test]
async fn a_node_that_has_rejoined_delivers_the_late_messages_of_an_intact_directory() {
    assert!(is_delivered_after_losses(&[2]).await);
}
