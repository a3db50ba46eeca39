//! Checks that keys expire when their clients expect it, even after the clocks were wrong.

use core::time::Duration;

use quorate_kv::{
    Condition, End, Expiry, Operation, Query, Reply, Set, SetAnswer, Step, Transaction, TtlShape,
    core::{Command, Config, Core, Event},
};
use quorate_machine::{Effect, Lab, NodeId, OutboxOf, Tag};
use quorate_quorum::Voters;

/// The correct wall clock time at the start of a test.
const START_MS: u64 = 1_700_000_000_000;
const DAY_MS: u64 = 86_400_000;

/// Three nodes, and the wall clock that their clients see.
struct TestCluster {
    lab: Lab<Core>,
    wall_ms: u64,
}

impl TestCluster {
    fn new() -> Self {
        let mut lab = Lab::new();
        let voters = Voters::majority([1, 2, 3].map(NodeId)).unwrap();
        for node in [1, 2, 3].map(NodeId) {
            lab.start(node, Config::new(quorate_raft::Config::new(node, voters.clone()))).unwrap();
        }
        let mut cluster = Self { lab, wall_ms: START_MS };
        cluster.advance(5_000);
        cluster
    }

    fn advance(&mut self, duration_ms: u64) {
        self.lab.run(Duration::from_millis(duration_ms));
        self.wall_ms += duration_ms;
    }

    /// The replies to a command. It takes no time by the wall clock.
    fn submit(&mut self, node: u64, command: Command) -> Vec<Reply> {
        let tag = self.lab.submit(NodeId(node), command);
        self.replies(node, tag)
    }

    fn replies(&mut self, node: u64, expected_tag: Tag) -> Vec<Reply> {
        loop {
            match self.lab.next_event(Duration::from_secs(5)).expect("an answer") {
                (id, Event::Answered { tag, replies }) if id == NodeId(node) && tag == expected_tag => {
                    return replies;
                }
                _ => {}
            }
        }
    }

    fn write(&mut self, node: u64, operation: Operation) -> Reply {
        self.submit(node, Command::Write { at_ms: self.wall_ms, operations: vec![operation] }).remove(0)
    }

    fn read(&mut self, node: u64, query: Query) -> Reply {
        self.submit(node, Command::Read { at_ms: self.wall_ms, queries: vec![query] }).remove(0)
    }
}

fn set(key: &str, expiry: Expiry) -> Operation {
    let key = key.to_owned().into();
    let value = "v".into();
    Operation::Set(Set { key, value, condition: Condition::Always, expiry, answer: SetAnswer::Status })
}

fn ttl_query(key: &str, absolute: bool) -> Query {
    Query::Ttl { key: key.to_owned().into(), shape: TtlShape { absolute, milliseconds: true } }
}

fn is_near(reply: &Reply, expected: i64) -> bool {
    matches!(reply, Reply::Integer(found) if found.abs_diff(expected) < 500)
}

#[test]
pub(crate) fn a_ttl_stays_accurate_after_the_clocks_were_ahead() {
    let mut cluster = TestCluster::new();
    cluster.wall_ms += DAY_MS;
    assert_eq!(cluster.write(1, set("before", Expiry::Ends(End::AfterMs(60_000)))), Reply::OK);

    cluster.wall_ms -= DAY_MS;
    for node in [1, 2, 3] {
        let end = i64::try_from(cluster.wall_ms).unwrap() + 3_000;
        assert_eq!(cluster.write(node, set("span", Expiry::Ends(End::AfterMs(2_000)))), Reply::OK);
        assert_eq!(cluster.write(node, set("time", Expiry::Ends(End::AtMs(end)))), Reply::OK);

        for reader in [1, 2, 3] {
            let ttl = cluster.read(reader, ttl_query("span", false));
            let expiry = cluster.read(reader, ttl_query("time", true));
            assert!(is_near(&ttl, 2_000), "node {reader} says {ttl:?} and {expiry:?}, not {end}");
            assert!(is_near(&expiry, end), "node {reader} says {ttl:?} and {expiry:?}, not {end}");
        }

        for (elapsed_ms, keys) in [(1_000, 3), (1_500, 2), (1_000, 1)] {
            cluster.advance(elapsed_ms);
            assert_eq!(cluster.read(node, Query::DbSize), Reply::Integer(keys), "{elapsed_ms} ms later");
        }
    }

    cluster.advance(60_000);
    assert_eq!(
        cluster.read(1, Query::DbSize),
        Reply::Integer(0),
        "also of a key that was written with the wrong clock"
    );
}

#[test]
fn transactions_follow_the_same_clock() {
    let mut cluster = TestCluster::new();
    cluster.wall_ms += DAY_MS;
    cluster.write(1, Operation::Tick);
    cluster.advance(100); // the followers apply it with the next heartbeat
    cluster.wall_ms -= DAY_MS;

    // Whichever node leads, it gets the time now and then.
    for node in [1, 2, 3] {
        cluster.submit(node, Command::Clock { at_ms: cluster.wall_ms });
    }

    let end = i64::try_from(cluster.wall_ms).unwrap() + 2_000;
    let steps = vec![Step::Write(set("time", Expiry::Ends(End::AtMs(end))))];
    let now = cluster.lab.now();
    let tag = Tag(1 << 40);
    let mut out = OutboxOf::<Core>::new();
    let leader = cluster.lab.node(NodeId(1)).unwrap().raft().status().leader.unwrap();
    let follower = NodeId(leader.0 % 3 + 1);
    let core = cluster.lab.node_mut(follower).unwrap();
    core.transact(now, tag, cluster.wall_ms, Transaction { unchanged: Vec::new(), steps }, &mut out);

    for effect in out.drain() {
        if let Effect::Send { to, message } = effect {
            cluster.lab.send(follower, to, message);
        }
    }

    assert_eq!(cluster.replies(follower.0, tag), [Reply::Array(vec![Reply::OK])]);
    for keys in [1, 0] {
        cluster.advance(1_500);
        assert_eq!(cluster.read(2, Query::DbSize), Reply::Integer(keys));
    }
}
