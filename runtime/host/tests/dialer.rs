//! Hosts with a custom transport.

use std::{
    future::{pending, ready},
    time::Duration,
};

use quorate_host::{AcceptError, Connection, Dialer};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, duplex, join},
    sync::mpsc,
};

use crate::{
    common::{Cluster, run, soon, until},
    network::capture_introduction,
};

#[test]
pub(crate) fn a_peer_must_introduce_itself_as_it_was_authenticated() {
    run(async {
        let cluster = Cluster::new(3);
        let node = cluster.open_with_dialer(1, Dialer::new(|_, _| pending())).unwrap().start();
        let (mut near, far) = duplex(1_024);
        near.write_all(&capture_introduction(&cluster).await).await.unwrap(); // of node 2
        node.handle.accept(Connection::authenticated_as(3, far)).unwrap();
        let accepted = || node.metrics.connections_accepted() > 0;
        until("an answer", || node.metrics.refused_certificate() == 1 || accepted()).await;
        assert!(!accepted(), "node 3 has acted as node 2");
        node.stop().await;
    });
}

#[test]
pub(crate) fn nothing_is_sent_to_another_node_than_was_dialed() {
    run(async {
        let (far_ends, mut streams) = mpsc::unbounded_channel();
        let dialer = Dialer::new(move |_, _| {
            let (near, far) = duplex(1_024);
            let _ = far_ends.send(far);
            ready(Ok(Connection::authenticated_as(9, near)))
        });
        let cluster = Cluster::new(2);
        let node = cluster.open_with_dialer(1, dialer).unwrap().start();
        let mut stream = soon("a connection", streams.recv()).await.unwrap();
        assert_eq!(soon("its end", stream.read(&mut [0])).await.unwrap(), 0);
        node.stop().await;
    });
}

/// A stream in memory has no keepalive, like many that are tunnelled.
#[test]
fn a_connection_on_which_nothing_arrives_is_closed() {
    run(async {
        let cluster = Cluster::new(2);
        let node = cluster.open_with_dialer(1, Dialer::new(|_, _| pending())).unwrap().start();
        let (mut near, far) = duplex(1_024);
        near.write_all(&capture_introduction(&cluster).await).await.unwrap();
        node.handle.accept(Connection::authenticated_as(2, far)).unwrap();
        soon("the end", near.read_to_end(&mut Vec::new())).await.unwrap();
        assert_eq!(node.metrics.connections_accepted(), 1);
        node.stop().await;
    });
}

/// Unlike a socket, a stream with flow control may not even take the reply to the introduction.
#[test]
fn a_connection_that_is_stuck_in_the_handshake_is_closed() {
    run(async {
        let mut cluster = Cluster::new(2);
        let introduction = capture_introduction(&cluster).await; // of node 2
        cluster.limits.handshake_max = Duration::from_millis(50);
        let node = cluster.open_with_dialer(1, Dialer::new(|_, _| pending())).unwrap().start();
        for accepted_or_rejected in [2, 3] {
            let ((mut near, far), (_unread, full)) = (duplex(1_024), duplex(1));
            near.write_all(&introduction).await.unwrap();
            node.handle.accept(Connection::authenticated_as(accepted_or_rejected, join(far, full))).unwrap();
            assert_eq!(soon("the end", near.read(&mut [0])).await.unwrap(), 0);
        }
        node.stop().await;
    });
}

#[test]
fn waiting_connections_are_limited() {
    let mut cluster = Cluster::new(2);
    cluster.limits.connections_max = 2;
    let opened = cluster.open_with_dialer(1, Dialer::new(|_, _| pending())).unwrap();
    let accept = || opened.host.handle().accept(Connection::authenticated_as(2, duplex(1).0));
    assert_eq!([accept(), accept(), accept()], [Ok(()), Ok(()), Err(AcceptError::Busy)]);
}
