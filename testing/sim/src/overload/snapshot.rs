//! The transfer of a snapshot to a node that returns, while clients write.

use std::{cell::Cell, rc::Rc, time::Duration};

use bytes::Bytes;
use quorate_machine::{Lab, NodeId};

use super::{Cluster, IDS, MessageOf, Scenario, Workload};

const SECOND: Duration = Duration::from_secs(1);
const SNAPSHOT_BYTES: usize = 10_000_000;
pub(super) const CHUNK_BYTES: usize = 250_000;
/// More than a log keeps by default when it is compacted.
pub(super) const MISSED_WRITES: usize = 4_200;
/// How many seconds the node may take to catch up. The slowest links need about 15.
const SECONDS_MAX: usize = 60;

/// A workload whose nodes have snapshots.
pub trait Snapshots: Workload {
    /// Replaces what the node has delivered by a snapshot with these chunks.
    fn compact(lab: &mut Lab<Self::Node>, id: NodeId, chunks: Vec<Bytes>);

    /// How many bytes of a snapshot this message has.
    fn snapshot_bytes(message: &MessageOf<Self>) -> usize;
}

/// Asserts that a node catches up through a snapshot of 10 MB in each scenario, while writes take a quarter of
/// its link, and that it is sent at most `cost_max` times that size.
#[track_caller]
#[expect(clippy::print_stdout, reason = "this is the output of a test")]
pub fn assert_snapshot_arrives<W: Snapshots + 'static>(
    scenarios: impl IntoIterator<Item = Scenario>,
    cost_max: f64,
) {
    for scenario in scenarios {
        let mut cluster = after_compaction::<W>(scenario);

        // The cluster needs the lab to drop every message, so that it can put them on its own links. This
        // rule does that too, and also counts the bytes of snapshots.
        let sent = Rc::new(Cell::new(0));
        let counter = Rc::clone(&sent);
        cluster.lab.lose(move |_, _, message| {
            counter.set(counter.get() + W::snapshot_bytes(message));
            true
        });

        let seconds = catch_up(&mut cluster, scenario.link_capacity() / 4.0);
        let cost = sent.get() as f64 / SNAPSHOT_BYTES as f64;
        let line = format!("{scenario}: caught up after {seconds:?} s, cost {cost:.2}");
        println!("{line}");
        assert!(seconds.is_some() && (1.0..=cost_max).contains(&cost), "{line}");
    }
}

/// A cluster in which one node has just restarted, and lacks entries that the others have compacted.
pub fn after_compaction<W: Snapshots>(scenario: Scenario) -> Cluster<W> {
    let mut cluster = Cluster::<W>::start(scenario);
    let leader = IDS[cluster.leader()];
    let late = cluster.last_follower();
    cluster.clients.retain(|id| *id != late);
    cluster.lab.crash(late);
    cluster.run(SECOND);

    for nth in 0..MISSED_WRITES {
        cluster.workload.write(&mut cluster.lab, leader, nth, Bytes::new());
    }
    cluster.run(2 * SECOND);

    let chunks = vec![Bytes::from(vec![7; CHUNK_BYTES]); SNAPSHOT_BYTES / CHUNK_BYTES];
    for id in IDS {
        if id != late {
            W::compact(&mut cluster.lab, id, chunks.clone());
        }
    }
    cluster.run(2 * SECOND);

    cluster.start_node(late);
    cluster
}

/// Offers `load` writes per second, and returns after how many seconds no node lags by more than one second.
fn catch_up<W: Workload>(cluster: &mut Cluster<W>, load: f64) -> Option<usize> {
    for second in 1..=SECONDS_MAX {
        let best_progress = cluster.progress().max();
        cluster.offer(load, SECOND);
        if cluster.progress().min() >= best_progress {
            return Some(second);
        }
    }
    None
}
