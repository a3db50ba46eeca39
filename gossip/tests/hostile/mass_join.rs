//! More than 65 nodes join concurrently, while old and new members broadcast. Only broadcasts and their
//! acknowledgements are lost, because a broadcast may miss members if loss keeps the tables incomplete.
//!
//! The search omits keys, replays, and lost membership updates.

use quorate_gossip::NodeId;
use quorate_machine::Rng;
use quorate_sim::depth;

use super::{Marks, cluster::Cluster};

pub(super) const RELAY_LAGS: &str = "a sender knows over 64 members more than a relay";

pub(super) fn run(seed: u64) -> Marks {
    let mut rng = Rng::new(seed);
    let spread = if depth::is_full() { 30 } else { 1 };
    let old = 15 + rng.below(spread);
    let all = old + 80 + rng.below(2 * spread);
    let contact = NodeId(1);

    let mut cluster = Cluster::new(rng.fork(1), 1_000, None);
    for id in (1..=old).map(NodeId) {
        cluster.start(id, &[contact]);
    }
    cluster.run(12_000);

    cluster.network.loses_only_broadcasts = true;
    cluster.network.loss_percent = 5 * rng.below(3);
    for id in (old + 1..=all).map(NodeId) {
        cluster.start(id, &[contact]);
        cluster.run(rng.below(3));
    }
    cluster.run(10 + rng.below(50));

    // A crash stalls the first broadcast, so that many later ones can overtake it.
    let is_stalled = depth::is_full() && seed.is_multiple_of(3);
    if is_stalled {
        cluster.lab.crash(NodeId(all));
    }

    let live = |id| cluster.member(id).map_or(0, |gossip| gossip.summary().live);
    if (2..=old).any(|relay| live(contact) > live(NodeId(relay)) + 64) {
        cluster.marks.insert(RELAY_LAGS);
    }
    cluster.broadcast(contact);
    for _ in 0..3 {
        cluster.run(rng.below(300));
        cluster.broadcast(NodeId(1 + rng.below(all - 1)));
    }
    if is_stalled {
        for _ in 0..70 {
            cluster.run(40);
            cluster.broadcast(contact);
        }
    }
    cluster.converge();
    cluster.marks
}
