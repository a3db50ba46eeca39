//! Links of finite rate: a cluster recovers from bursts, and does not retransmit calls that are only queued.

use std::time::Duration;

use bytes::Bytes;
use quorate_shards::{
    Layout, Part, SnapshotReader, SnapshotWriter, StateMachine, Unreadable,
    machine::{Command, Config, Event, Image, Lab, Message, Node, NodeId, Tag},
};
use quorate_sim::{
    depth,
    harness::NarrowLinks,
    overload::{self, Cluster, Ended, IDS, Limits, Scenario, Workload},
};

use crate::lab::started_lab;

const SECOND: Duration = Duration::from_secs(1);
/// The nodes of the tests that run no workload.
const MEMBERS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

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

/// Starts a node of a workload, which runs the lab itself. The first start of the first node creates the cluster.
pub(crate) fn start_node(lab: &mut Lab<Node>, id: NodeId, config: Config) {
    let is_first_start = lab.disk(id).is_none_or(|disk| *disk == Image::default());
    lab.start(id, config).unwrap();
    if is_first_start && id == IDS[0] {
        lab.submit(id, Command::new_cluster());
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
        start_node(lab, id, config);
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

/// Starts a cluster with one shard that is not quiescent, and submits a call of 1 MB to its leader. Returns
/// the cluster, its links and the leader.
fn begin_large_call(bytes_per_second: usize) -> (Lab<Node>, NarrowLinks<Message>, NodeId) {
    let mut lab = started_lab(3, |id| {
        let mut config = Config::new::<Sink>(NodeId(id), MEMBERS);
        config.settings.layout = Layout::Hash(1);
        config
    });
    let leader = NodeId(lab.node(NodeId(1)).unwrap().status().parts[0].leader.unwrap());

    let size_of = |message: &Message| postcard::to_vec(message).unwrap().len();
    let mut links = NarrowLinks::new(bytes_per_second, size_of);
    lab.submit(leader, Command::write::<Sink>(0, Bytes::new()));
    links.run(&mut lab, SECOND / 10);
    lab.take_events();

    lab.submit(leader, Command::write::<Sink>(0, vec![0; 1_000_000].into()));
    (lab, links, leader)
}

#[test]
pub(crate) fn a_large_call_keeps_its_leader() {
    let (mut lab, mut links, leader) = begin_large_call(400_000);
    for _ in 0..30 {
        links.run(&mut lab, SECOND / 10);
        for id in MEMBERS {
            let status = lab.node(id).unwrap().status();
            assert_eq!(status.parts[0].leader, Some(leader.0), "on {id}");
            assert!(status.unreachable.is_empty(), "on {id}: {:?}", status.unreachable);
        }
    }

    let events = lab.take_events();
    assert!(events.iter().any(|(_, event)| matches!(event, Event::Done { result: Ok(_), .. })));
}

#[test]
pub(crate) fn a_node_whose_bytes_only_trickle_becomes_unreachable() {
    let (mut lab, mut links, leader) = begin_large_call(20_000);
    links.run(&mut lab, 6 * SECOND);

    let follower = MEMBERS.into_iter().find(|id| *id != leader).unwrap();
    assert_eq!(lab.node(follower).unwrap().status().unreachable, [leader.0]);
}
