//! Three processes, clients that add numbers on all of them, and leaders that are killed: no acknowledged
//! addition is lost, and none is applied twice.

mod client;
mod cluster;
mod node;
pub(crate) mod orders;
pub(crate) mod shop;
pub(crate) mod wipes;

use std::{
    sync::mpsc::{self, Receiver},
    thread,
};

use quorate_sim::{depth::is_full, harness::Cluster};

pub(crate) use self::{client::Kind, node::run_node};
use self::{
    client::{Addition, Client, Outcomes, add_numbers},
    cluster::{NODES, Setting, create, kill_leader, start},
};

const CLIENTS: usize = 9;

/// Clients add numbers while leaders are killed and restarted, one after the other.
pub(crate) fn additions_survive_killed_leaders(kind: Kind) {
    // This many additions complete before a leader is killed, and again before it is restarted.
    let (kills, additions) = if is_full() { (4, 300) } else { (2, 60) };
    let mut cluster = create("compact");
    let (ended_sender, ended) = mpsc::channel();
    let clients: Vec<_> = (0..CLIENTS)
        .map(|nth| {
            let client = Client::new(cluster.directory(), nth % NODES + 1);
            let ended = ended_sender.clone();
            thread::spawn(move || add_numbers(client, kind, &ended))
        })
        .collect();
    drop(ended_sender);

    for _ in 0..kills {
        wait_for_additions(&ended, additions);
        let killed = kill_leader(&mut cluster);
        wait_for_additions(&ended, additions);
        start(&mut cluster, killed);
    }

    wait_for_additions(&ended, additions);
    drop(ended);
    let outcomes: Vec<Outcomes> = clients.into_iter().map(|client| client.join().unwrap()).collect();
    check_sum(kind, &outcomes, final_sum(&cluster));
}

/// Waits until this many more additions have completed.
fn wait_for_additions(ended: &Receiver<()>, count: usize) {
    while ended.try_recv().is_ok() {}
    for _ in 0..count {
        ended.recv().expect("the clients go on");
    }
}

/// The sum that all nodes read. An addition with an unknown outcome may still be applied between two reads,
/// so this can take a few rounds.
fn final_sum(cluster: &Cluster<Setting>) -> i64 {
    let read = |node| Client::new(cluster.directory(), node).ask_until_known("sum");
    let agreed = (0..100).find_map(|_| {
        let sums: Vec<i64> = (1..=NODES).map(read).collect();
        sums.iter().all(|sum| *sum == sums[0]).then_some(sums[0])
    });
    agreed.expect("nodes that read the same sum")
}

/// Compares the sum of the nodes with the replies that the clients got.
fn check_sum(kind: Kind, outcomes: &[Outcomes], sum: i64) {
    let unknown: i64 = outcomes.iter().map(|outcomes| outcomes.unknown).sum();
    let mut replies: Vec<Addition> =
        outcomes.iter().flat_map(|outcomes| &outcomes.acknowledged).copied().collect();
    let acknowledged: i64 = replies.iter().map(|addition| addition.after - addition.before).sum();
    println!(
        "{kind:?}: {} additions acknowledged, sum {sum} = {acknowledged} acknowledged + {} of {unknown} unknown",
        replies.len(),
        sum - acknowledged,
    );

    // Each addition moved the sum from one value to another. No two of these intervals overlap.
    replies.sort_unstable();
    for pair in replies.windows(2) {
        assert!(pair[0].after <= pair[1].before, "two replies contradict each other: {pair:?}");
    }

    assert!((acknowledged..=acknowledged + unknown).contains(&sum), "an addition was lost or applied twice");
    assert!(kind == Kind::Plain || unknown == 0, "a session leaves no outcome unknown");
}
