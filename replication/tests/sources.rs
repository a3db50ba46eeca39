//! In a cluster of more than three nodes, a gap is requested from few peers.
#![allow(clippy::cast_precision_loss, reason = "counts of bytes are far below 2^52")]

use core::time::Duration;

use quorate_replication::{
    NodeId, Origin,
    store::{Copies, Message},
};
use quorate_sim::overload::{Clients, Cluster, Scenario};

use crate::{
    lab::{Lab, asks_for_gap, asks_for_transfer, clock, get, nobody, put},
    links::{QuorumsOf, wan},
};

const MILLI: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);
const SHORT_GAP: usize = 1;
const LONG_GAP: usize = 8;

/// How often a node that was cut off is sent each of the 200 writes that it has missed. It has a read to serve
/// when it returns. With `has_load`, the writes go on.
fn copies_after_partition<const NODES: usize>(has_load: bool) -> f64 {
    let scenario = Scenario { payload: 10_000, clients: Clients::OnAll, ..wan(1_000.0, 40) };
    let mut cluster = Cluster::<QuorumsOf<NODES>>::start(scenario);
    let late = cluster.clients.pop().expect("all nodes have clients");
    cluster.cut_off = Some(late);
    cluster.offer(100.0, 2 * SECOND);
    let missed = cluster.calls.iter().filter(|call| call.is_write).count();
    cluster.run(MILLI);

    let bytes_before = cluster.bytes_sent_to(late);
    cluster.cut_off = None;
    cluster.lab.submit(late, get("key", Copies::Majority, &nobody()));
    if has_load {
        cluster.offer(100.0, SECOND / 2);
    }
    cluster.run(SECOND / 2);
    assert_eq!(cluster.failures(), 0);
    assert_eq!(cluster.progress().min(), cluster.progress().max(), "a node lags");

    let later_writes = cluster.successes().count() - missed;
    let bytes = cluster.bytes_sent_to(late) - bytes_before - later_writes * scenario.payload;
    bytes as f64 / (missed * scenario.payload) as f64
}

#[test]
pub(crate) fn a_returning_node_is_sent_each_missed_write_about_once() {
    for has_load in [false, true] {
        let copies = [copies_after_partition::<5>(has_load), copies_after_partition::<9>(has_load)];
        println!("with 5 and 9 nodes: {copies:.2?} copies");
        assert!(copies.iter().all(|copies| *copies <= 1.5));
    }
}

/// The last node has missed writes of `author`, each of which fills a message. It has a read to serve, and all
/// peers have responded to its probe, in the order of their ids. Its requests for the gap are in flight.
fn with_gap(nodes: u64, author: u64, writes: usize) -> Lab {
    let mut lab = Lab::new(nodes);
    lab.run(author, put("0", Some("before the gap"), Copies::All, &nobody()), &lab.all());
    lab.write_large(author, writes);
    let others: Vec<u64> = (1..nodes).collect();
    lab.deliver_among(&others);

    lab.submit(nodes, get("key", Copies::Majority, &nobody()));
    lab.deliver(|envelope| !asks_for_gap(envelope));
    lab
}

/// The receivers of the requests for gaps that are in flight.
fn asked(lab: &Lab) -> Vec<u64> {
    lab.flight.iter().filter(|envelope| asks_for_gap(envelope)).map(|envelope| envelope.to).collect()
}

#[test]
pub(crate) fn a_short_gap_is_requested_from_two_peers_and_a_long_one_from_one() {
    assert_eq!(asked(&with_gap(5, 1, SHORT_GAP)), [1, 2]);
    assert_eq!(asked(&with_gap(5, 1, LONG_GAP)), [1]);
}

#[test]
pub(crate) fn one_of_three_nodes_does_not_rely_on_one_peer() {
    assert_eq!(asked(&with_gap(3, 1, LONG_GAP)), [1, 2]);
}

#[test]
pub(crate) fn the_rest_of_a_long_gap_is_requested_from_its_author() {
    for has_other_transfer in [false, true] {
        let mut lab = with_gap(5, 4, LONG_GAP);
        assert_eq!(asked(&lab), [1]);

        let request = lab.flight.remove(0);
        if has_other_transfer {
            lab.put_unsent(3, "lost");
            lab.restart(3);
            lab.flight.retain(|envelope| envelope.to == 5);
            lab.deliver(|envelope| !asks_for_transfer(envelope));
            assert!(asks_for_transfer(&lab.flight.remove(0)));
        }
        lab.receive(request.from, request.to, request.message);
        lab.deliver(|envelope| !asks_for_gap(envelope));
        assert_eq!(asked(&lab), [4], "during another transfer: {has_other_transfer}");
    }
}

/// Node 4 reports only writes of node 3, so those of node 4 are requested from node 1, which has reported them.
#[test]
fn a_long_gap_does_not_wait_for_an_author_that_has_reported_only_other_writes() {
    let mut lab = Lab::new(5);
    let writes_of = |node| clock(Origin { node: NodeId(node), life: 0 }, LONG_GAP as u64);
    lab.submit(5, get("key", Copies::Majority, &nobody()));
    lab.receive(4, 5, Message::Have { seen: writes_of(3) });
    lab.receive(1, 5, Message::Have { seen: writes_of(4) });
    assert_eq!(asked(&lab), [4, 1]);
}

#[test]
pub(crate) fn other_peers_replace_sources_that_do_not_respond() {
    for writes in [SHORT_GAP, LONG_GAP] {
        let mut lab = with_gap(5, 1, writes);
        let sources = asked(&lab);

        lab.work(400 * MILLI);
        lab.deliver(|envelope| !sources.contains(&envelope.to));
        assert_eq!(lab.status(5).keys, writes);
    }
}

#[test]
pub(crate) fn a_peer_that_has_lost_a_response_is_not_the_only_source() {
    let mut lab = with_gap(5, 1, LONG_GAP);
    lab.flight.clear();

    // The response to a probe reveals the loss.
    for _ in 0..15 {
        lab.work(10 * MILLI);
        lab.deliver(|envelope| !asks_for_gap(envelope));
    }
    assert_eq!(asked(&lab), [1, 2]);
}
