//! Four or five nodes under faults that last: most seed addresses are dead, only one node reaches all others, or a
//! partition outlasts `forget_after`. In half of the runs, the only seed node leaves before the links break.
//!
//! The search omits restarts and late messages.

use core::time::Duration;

use quorate_gossip::{Command, NodeId};
use quorate_machine::Rng;
use quorate_sim::harness::pick;

use super::{Marks, cluster::Cluster, network::Network};

const STAR: &str = "only one node reaches any other, and broadcasts are lost";
const FORGOTTEN: &str = "the sides of a partition have forgotten each other, and have no live seed";
pub(super) const MARKS: &[&str] = &[STAR, FORGOTTEN];

pub(super) fn run(seed: u64) -> Marks {
    let mut rng = Rng::new(seed);
    let mut ids: Vec<_> = (1..=4 + rng.below(2)).map(NodeId).collect();
    let contact = ids[0];

    let mut cluster = Cluster::new(rng.fork(1), 2_000, None);
    cluster.forget_after = Duration::from_secs(pick(&mut rng, &[20, 20, 3_600]));
    if rng.below(4) == 0 {
        start_before_the_contact(&mut cluster, contact, &ids[1..]);
    } else {
        for id in &ids {
            cluster.start(*id, &[contact]);
        }
    }
    cluster.converge();

    let has_seed = rng.below(2) == 0;
    if !has_seed {
        cluster.submit(contact, Command::Leave);
        ids.remove(0);
        cluster.converge();
    }

    serve_through_a_hub(&mut cluster, &ids);
    cluster.network = Network::default();
    cluster.rest();

    partition(&mut cluster, &ids);
    let has_forgotten = |id: &NodeId| cluster.member(*id).is_some_and(|gossip| gossip.summary().gone == 0);
    if !has_seed && ids.iter().all(has_forgotten) {
        cluster.marks.insert(FORGOTTEN);
    }
    cluster.network = Network::default();
    cluster.converge();
    cluster.rest();
    cluster.marks
}

/// Of each node's seed addresses, only one will ever respond, and only to a retry.
fn start_before_the_contact(cluster: &mut Cluster, contact: NodeId, others: &[NodeId]) {
    for id in others {
        let mut seeds: Vec<_> = (100..132).map(NodeId).collect();
        if cluster.rng.below(4) == 0 {
            // The latest address replaces one of the 32 that the node keeps.
            cluster.start(*id, &seeds);
            cluster.join(*id, &[contact]);
        } else {
            // A repeated address replaces none.
            let position = usize::try_from(cluster.rng.below(32)).expect("an index");
            seeds[position] = contact;
            cluster.start(*id, &seeds[..20]);
            for _ in 0..4 {
                cluster.join(*id, &seeds[20..]);
            }
        }
    }
    cluster.run(1_000);

    // A lone node tries one random address per probe interval.
    cluster.start(contact, &[]);
    cluster.run(400_000);
}

/// Every member is at most one relay away, so broadcasts and keys must arrive while the links are still broken.
fn serve_through_a_hub(cluster: &mut Cluster, ids: &[NodeId]) {
    let hub = pick(&mut cluster.rng, ids);
    let broken_percent = pick(&mut cluster.rng, &[50, 100]);
    for one in ids {
        for other in ids.iter().filter(|other| *other > one) {
            if *one != hub && *other != hub && cluster.rng.below(100) < broken_percent {
                cluster.network.cut(*one, *other);
            }
        }
    }

    cluster.network.loses_only_broadcasts = true;
    cluster.network.loss_percent = pick(&mut cluster.rng, &[0, 10, 40]);
    if broken_percent == 100 && cluster.network.loss_percent > 0 {
        cluster.marks.insert(STAR);
    }
    work(cluster, ids);

    cluster.network.loss_percent = 0;
    cluster.converge();
}

/// Each side keeps working.
fn partition(cluster: &mut Cluster, ids: &[NodeId]) {
    let size = pick(&mut cluster.rng, &[1, 2]);
    let (left, right) = ids.split_at(size);
    for one in left {
        for other in right {
            cluster.network.cut(*one, *other);
        }
    }

    let millis = pick(&mut cluster.rng, &[3_000, 30_000, 150_000, 150_000]);
    cluster.run(millis);
    work(cluster, ids);
}

fn work(cluster: &mut Cluster, ids: &[NodeId]) {
    for _ in 0..10 {
        let id = pick(&mut cluster.rng, ids);
        let value = Some(cluster.payload(id, 0));
        cluster.submit(id, Command::Set { key: "key".into(), value });
        cluster.broadcast(id);

        let millis = pick(&mut cluster.rng, &[0, 30, 1_000]);
        cluster.run(millis);
    }
}
