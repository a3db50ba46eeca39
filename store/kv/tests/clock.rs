//! Clocks that were wrong once: keys still expire when their clients expect it.

use core::time::Duration;

use quorate_kv::{
    Condition, End, Expiry, Operation, Query, Reply, Set, SetAnswer, Step, Transaction, TtlShape,
    core::{Command, Config, Core, Event},
};
use quorate_machine::{Effect, Lab, NodeId, OutboxOf, Tag};
use quorate_quorum::Voters;

/// When the test begins, by the right clock.
const BEGIN_MS: u64 = 1_700_000_000_000;
const DAY_MS: u64 = 86_400_000;

/// Three nodes, and the wall clock that their clients see.
struct Town {
    lab: Lab<Core>,
    wall_ms: u64,
}

impl Town {
    fn new() -> Self {
        let mut lab = Lab::new();
        let voters = Voters::majority([1, 2, 3].map(NodeId)).unwrap();
        for node in [1, 2, 3].map(NodeId) {
            lab.start(node, Config::new(quorate_raft::Config::new(node, voters.clone()))).unwrap();
        }
        let mut town = Self { lab, wall_ms: BEGIN_MS };
        town.pass(5_000);
        town
    }

    fn pass(&mut self, span_ms: u64) {
        self.lab.run(Duration::from_millis(span_ms));
        self.wall_ms += span_ms;
    }

    /// The replies to a command. It takes no time by the wall clock.
    fn ask(&mut self, node: u64, command: Command) -> Vec<Reply> {
        let asked = self.lab.submit(NodeId(node), command);
        self.replies(node, asked)
    }

    fn replies(&mut self, node: u64, asked: Tag) -> Vec<Reply> {
        loop {
            match self.lab.next_event(Duration::from_secs(5)).expect("an answer") {
                (id, Event::Answered { tag, replies }) if id == NodeId(node) && tag == asked => {
                    return replies;
                }
                _ => {}
            }
        }
    }

    fn write(&mut self, node: u64, operation: Operation) -> Reply {
        self.ask(node, Command::Write { at_ms: self.wall_ms, operations: vec![operation] }).remove(0)
    }

    fn read(&mut self, node: u64, query: Query) -> Reply {
        self.ask(node, Command::Read { at_ms: self.wall_ms, queries: vec![query] }).remove(0)
    }
}

fn set(key: &str, expiry: Expiry) -> Operation {
    let (key, value) = (key.to_owned().into(), "v".into());
    Operation::Set(Set { key, value, condition: Condition::Always, expiry, answer: SetAnswer::Status })
}

fn ends(key: &str, absolute: bool) -> Query {
    Query::Ttl { key: key.to_owned().into(), shape: TtlShape { absolute, milliseconds: true } }
}

fn near(reply: &Reply, expected: i64) -> bool {
    matches!(reply, Reply::Integer(found) if found.abs_diff(expected) < 500)
}

#[test]
pub(crate) fn a_span_is_a_span_after_the_clocks_were_ahead() {
    let mut town = Town::new();
    town.wall_ms += DAY_MS;
    assert_eq!(town.write(1, set("before", Expiry::Ends(End::AfterMs(60_000)))), Reply::OK);
    town.wall_ms -= DAY_MS;
    for node in [1, 2, 3] {
        let end = i64::try_from(town.wall_ms).unwrap() + 3_000;
        assert_eq!(town.write(node, set("span", Expiry::Ends(End::AfterMs(2_000)))), Reply::OK);
        assert_eq!(town.write(node, set("time", Expiry::Ends(End::AtMs(end)))), Reply::OK);
        for asked in [1, 2, 3] {
            let (left, at) = (town.read(asked, ends("span", false)), town.read(asked, ends("time", true)));
            assert!(near(&left, 2_000) && near(&at, end), "node {asked} says {left:?} and {at:?}, not {end}");
        }
        for (passes_ms, keys) in [(1_000, 3), (1_500, 2), (1_000, 1)] {
            town.pass(passes_ms);
            assert_eq!(town.read(node, Query::DbSize), Reply::Integer(keys), "{passes_ms} ms later");
        }
    }
    town.pass(60_000);
    assert_eq!(
        town.read(1, Query::DbSize),
        Reply::Integer(0),
        "also of a key that was written with the wrong clock"
    );
}

#[test]
fn transactions_follow_the_same_clock() {
    let mut town = Town::new();
    town.wall_ms += DAY_MS;
    town.write(1, Operation::Tick);
    town.pass(100); // the followers apply it with the next heartbeat
    town.wall_ms -= DAY_MS;
    // Whichever node leads, it gets the time now and then.
    for node in [1, 2, 3] {
        town.ask(node, Command::Clock { at_ms: town.wall_ms });
    }
    let end = i64::try_from(town.wall_ms).unwrap() + 2_000;
    let steps = vec![Step::Write(set("time", Expiry::Ends(End::AtMs(end))))];
    let (now, tag, mut out) = (town.lab.now(), Tag(1 << 40), OutboxOf::<Core>::new());
    let leader = town.lab.node(NodeId(1)).unwrap().raft().status().leader.unwrap();
    let follower = NodeId(leader.0 % 3 + 1);
    let core = town.lab.node_mut(follower).unwrap();
    core.transact(now, tag, town.wall_ms, Transaction { unchanged: Vec::new(), steps }, &mut out);
    for effect in out.drain() {
        if let Effect::Send { to, message } = effect {
            town.lab.send(follower, to, message);
        }
    }
    assert_eq!(town.replies(follower.0, tag), [Reply::Array(vec![Reply::OK])]);
    for keys in [1, 0] {
        town.pass(1_500);
        assert_eq!(town.read(2, Query::DbSize), Reply::Integer(keys));
    }
}
