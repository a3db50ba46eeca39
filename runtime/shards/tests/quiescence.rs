//! What idle groups cost on the network. `memory.rs` has what they cost in memory.

use std::{cell::Cell, rc::Rc};

use quorate_shards::{Layout, machine::NodeId};
use quorate_sim::depth::is_full;

use crate::lab::{Cluster, transfer};

#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Traffic {
    messages: usize,
    bytes: usize,
}

/// Lets the cluster quiesce, and returns its traffic in the next ten seconds.
fn traffic(cluster: &mut Cluster) -> Traffic {
    cluster.run_millis(10_000);

    // This filter sees each message, and loses none.
    let sum = Rc::new(Cell::new(Traffic::default()));
    let counted = Rc::clone(&sum);
    cluster.lab.lose(move |_, _, message| {
        let mut traffic = counted.get();
        traffic.messages += 1;
        traffic.bytes += postcard::to_vec(message).unwrap().len();
        counted.set(traffic);
        false
    });
    cluster.run_millis(10_000);
    sum.get()
}

#[test]
fn a_thousand_idle_groups_send_as_much_as_ten_groups() {
    let [ten, thousand] = [10, if is_full() { 1_000 } else { 40 }].map(|parts| {
        let mut cluster = Cluster::new(3, Layout::Hash(parts));
        for account in 0..50 {
            cluster.call(1, transfer(account, account + 1, 0)).unwrap();
        }
        let all_up = traffic(&mut cluster);
        cluster.lab.crash(NodeId(3));
        let one_down = traffic(&mut cluster);
        cluster.start(3);
        [all_up, one_down, traffic(&mut cluster)]
    });
    assert_eq!(thousand, ten);
    assert_eq!(ten[0].messages, 600, "one heartbeat for each pair of nodes, direction and 100 ms");
}

#[test]
fn a_leader_that_restarts_unnoticed_is_elected_again() {
    let mut cluster = Cluster::new(3, Layout::Hash(9));
    cluster.lab.crash(NodeId(2));
    cluster.start(2);
    cluster.run_millis(5_000);
    assert_eq!(cluster.shards_led_by(2), 3);
    assert!((1..=3).all(|id| cluster.status(id).parts.iter().all(|part| part.is_resting)));
}

#[test]
fn traffic_is_capped_while_thousands_of_groups_cannot_quiesce() {
    let most = if is_full() { 6_000 } else { 4_000 };
    let [few, many] = [2_000, most].map(|parts| {
        let mut cluster = Cluster::unstarted(2, |settings| settings.layout = Layout::Hash(parts));
        for id in 1..=2 {
            cluster.start(id);
        }
        cluster.create();

        // Thousands of elections are slow, so the quick tier only waits until the groups exist.
        for _ in 0..800 {
            if !is_full() && cluster.status(1).parts.len() >= parts as usize {
                break;
            }
            cluster.run_millis(10);
        }
        cluster.lab.crash(NodeId(2));
        traffic(&mut cluster).bytes
    });
    assert!(few > 2_000, "only {few} bytes");
    assert!(many < few * 3 / 2, "{many} bytes against {few}");
}

#[test]
fn a_node_that_waits_to_be_added_does_not_keep_the_directory_awake() {
    let mut cluster = Cluster::new(3, Layout::Hash(1));
    cluster.start(4);
    cluster.run_millis(3_000);
    cluster.lab.lose(|_, _, message| {
        assert!(!format!("{message:?}").contains("Append"), "{message:?}");
        false
    });
    cluster.run_millis(3_000);
}
