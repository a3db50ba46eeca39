//! Links of finite rate: a cluster recovers from bursts, and does not retransmit calls that are only queued.

use std::time::Duration;

use bytes::Bytes;
use quorate_shards::{
    Layout, Part, SnapshotReader, SnapshotWriter, StateMachine, Unreadable,
    machine::{Command, Config, Event, Lab, Node, NodeId, Tag},
};
use quorate_sim::{
    depth,
    overload::{self, Cluster, Ended, IDS, Limits, Scenario, Workload},
};

const SECOND: Duration = Duration::from_secs(1);

#[derive(Clone, Default)]
struct Sink;

impl StateMachine for Sink {
    type Command = (u64, Bytes);
    type Reply = ();

    fn apply(&mut self, _: (u64, Bytes)) {}

    fn snapshot(&mut self, _: &mut SnapshotWriter) {}

    fn restore(&mut self, _: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        Ok(())
    }
}

impl Part for Sink {
    type Key = u64;
    type Change = Bytes;
    type Query = usize;
    type Answer = Bytes;

    fn read(&self, _: &u64, bytes: usize) -> Bytes {
        vec![0; bytes].into()
    }
}

#[derive(Default)]
struct Calls;

impl Workload for Calls {
    type Node = Node;

    /// A node copies its payloads, which makes fast links expensive to simulate.
    const MBIT_MAX: f64 = 200.0;

    fn start(&mut self, lab: &mut Lab<Node>, id: NodeId) {
        let mut config = Config::new::<Sink>(id, IDS);
        config.settings.layout = Layout::Hash(if depth::is_full() { 64 } else { 6 });
        lab.start(id, config).unwrap();
    }

    fn write(&mut self, lab: &mut Lab<Node>, id: NodeId, nth: usize, payload: Bytes) -> Option<Tag> {
        Some(lab.submit(id, Command::write::<Sink>(nth as u64, payload)))
    }

    fn read(&mut self, lab: &mut Lab<Node>, id: NodeId, nth: usize) -> Option<Tag> {
        Some(lab.submit(id, Command::read::<Sink>(&(nth as u64), &0)))
    }

    fn on_event(&mut self, _: &mut Lab<Node>, _: NodeId, event: Event, ended: &mut Ended) {
        if let Event::Done { tag, result } = event {
            ended.push((tag, result.is_ok()));
        }
    }
}

#[test]
fn a_cluster_recovers_from_overload() {
    let scenarios = overload::scenarios::<Calls>(12).map(|scenario| {
        // A slower link takes fewer writes to fill.
        if depth::is_full() { scenario } else { Scenario { mbit: 4.0, payload: 20_000, ..scenario } }
    });
    overload::assert_recovers::<Calls>(scenarios, Limits::BASIC);
}

/// The burst has 20 MB, and the load after it is half of a link.
#[test]
pub(crate) fn writes_succeed_after_a_burst() {
    let mut cluster = Cluster::<Calls>::start(Scenario::lan(40.0, 50_000));
    cluster.offer(1_000.0, 2 * SECOND / 5);
    cluster.offer(50.0, 8 * SECOND);
    cluster.run(SECOND);

    assert_eq!(cluster.failures(), 0);
    assert!(cluster.cost() < 2.0, "each write was sent {:.2} times", cluster.cost());
}

#[test]
pub(crate) fn large_replies_are_not_requested_again_while_they_are_queued() {
    let mut cluster = Cluster::<Calls>::start(Scenario::lan(20.0, 50_000));
    for key in 0..200 {
        cluster.lab.submit(IDS[0], Command::read::<Sink>(&key, &50_000));
        cluster.run(SECOND / 500);
    }
    cluster.run(3 * SECOND);

    // A third of the 10 MB is read locally.
    assert!((6_000_000..8_000_000).contains(&cluster.bytes_sent), "{} bytes were sent", cluster.bytes_sent);
}

#[test]
fn large_calls_survive_the_loss_of_their_leader() {
    let mut cluster = Cluster::<Calls>::start(Scenario::lan(1_000.0, 50_000));
    cluster.lab.crash(IDS[0]);
    cluster.offer(100.0, SECOND / 2);
    cluster.run(4 * SECOND);
    assert_eq!(cluster.failures(), 0);
}
