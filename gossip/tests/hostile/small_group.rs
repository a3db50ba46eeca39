//! Three to five nodes write and broadcast under faults. After each round of faults, they must converge. In the
//! end, they must come to rest, and have all of their capacity again.
//!
//! The search omits pauses, changed addresses, and a node's second restart.

use core::time::Duration;

use quorate_gossip::{Bytes, Command, NodeId};
use quorate_machine::Rng;
use quorate_sim::harness::pick;

use super::{Marks, cluster::Cluster, network::Network};

const KEYS: u64 = 8;
/// A message has space for a large value, but not for a small one as well.
const LARGE: usize = 1_200;
const SMALL: usize = 90;

pub(super) fn run(seed: u64) -> Marks {
    let mut rng = Rng::new(seed);
    let ids: Vec<_> = (1..=3 + rng.below(3)).map(NodeId).collect();
    let state_bytes_max = pick(&mut rng, &[2_000, 2_000, 2_600, 4_000]);
    let tombstone_ttl = pick(&mut rng, &[None, None, Some(1), Some(2_000)]).map(Duration::from_millis);
    let mut cluster = Cluster::new(rng.fork(1), state_bytes_max, tombstone_ttl);
    for id in &ids {
        cluster.start(*id, &ids);
    }

    // Members deduplicate the broadcasts of two processes for each id, so a node restarts at most once.
    let mut may_restart = ids.clone();
    for _ in 0..3 {
        cluster.network.loss_percent = pick(&mut rng, &[0, 5, 30]);
        cluster.network.late_percent = pick(&mut rng, &[0, 5, 30]);
        cluster.network.replay_percent = pick(&mut rng, &[0, 20]);
        for _ in 0..30 {
            let id = pick(&mut rng, &ids);
            if cluster.member(id).is_some() {
                act(&mut cluster, id, &ids, may_restart.contains(&id));
            } else if may_restart.contains(&id) {
                may_restart.retain(|other| *other != id);
                cluster.start(id, &ids);
            }
            cluster.run(pick(&mut rng, &[0, 5, 30, 300, 1_000, 4_000]));
        }

        cluster.network = Network::default();
        cluster.converge();
    }

    cluster.rest();
    for id in &ids {
        if cluster.member(*id).is_some() {
            use_all_capacity(&mut cluster, *id);
        }
    }
    cluster.converge();
    cluster.marks
}

/// Exceeds the limits on broadcasts and on keys. The model checks that each rejection is due.
fn use_all_capacity(cluster: &mut Cluster, id: NodeId) {
    for _ in 0..65 {
        cluster.broadcast(id);
    }
    for (key, size) in (KEYS..).zip([1_024, 1_024, 1_024, 512, 256, 128, 64, 32, 16, 16]) {
        set(cluster, id, key, Some(size));
    }
}

fn act(cluster: &mut Cluster, id: NodeId, ids: &[NodeId], may_stop: bool) {
    match cluster.rng.below(24) {
        0..6 => move_a_large_value(cluster, id),
        6..12 => write_and_delete(cluster, id),
        12..16 => {
            for _ in 0..pick(&mut cluster.rng, &[1, 1, 5, 70]) {
                cluster.broadcast(id);
            }
        }
        16 | 17 => cluster.network.cuts.extend(ids.iter().map(|other| (id, *other))),
        18 | 19 => cluster.network.cuts.extend(ids.iter().map(|other| (*other, id))),
        20 => cluster.network.cuts.clear(),
        21 | 22 if may_stop => cluster.lab.crash(id),
        23 if may_stop => leave(cluster, id),
        _ => {}
    }
}

/// The node must reject whatever follows its `Leave`.
fn leave(cluster: &mut Cluster, id: NodeId) {
    cluster.submit(id, Command::Leave);
    set(cluster, id, 1, Some(SMALL));
    cluster.broadcast(id);
    cluster.submit(id, Command::Leave);
}

/// The first key is empty.
fn key_name(key: u64) -> Bytes {
    if key == 0 { Bytes::new() } else { format!("key {key}").into() }
}

fn set(cluster: &mut Cluster, id: NodeId, key: u64, size: Option<usize>) {
    let value = size.map(|size| cluster.payload(id, size));
    cluster.submit(id, Command::Set { key: key_name(key), value });
}

/// Each move puts the large value before all other changes. So a member that fetches one page per move collects
/// large values, but not their replacements.
fn move_a_large_value(cluster: &mut Cluster, id: NodeId) {
    let pause = pick(&mut cluster.rng, &[10, 20, 40, 200]);
    for _ in 0..=cluster.rng.below(20) {
        let large = cluster.rng.below(KEYS);
        for key in 0..KEYS {
            set(cluster, id, key, Some(0));
        }
        set(cluster, id, large, Some(LARGE));
        for key in (0..KEYS).filter(|key| *key != large) {
            set(cluster, id, key, Some(SMALL));
        }
        cluster.run(pause);
    }
}

fn write_and_delete(cluster: &mut Cluster, id: NodeId) {
    let key = key_name(cluster.rng.below(KEYS));
    cluster.submit(id, Command::Set { key, value: Some(Bytes::new()) });

    for _ in 0..=cluster.rng.below(20) {
        let key = cluster.rng.below(KEYS);
        let size = pick(&mut cluster.rng, &[None, None, Some(0), Some(SMALL), Some(600), Some(LARGE)]);
        set(cluster, id, key, size);

        // The tombstones of long keys soon fill the state, and then expire.
        if cluster.tombstone_ttl.is_some() {
            let key = cluster.payload(id, 300);
            cluster.submit(id, Command::Set { key: key.clone(), value: Some(key.slice(..12)) });
            cluster.submit(id, Command::Set { key, value: None });
        }
        cluster.run(5);
    }
}
