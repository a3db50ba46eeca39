//! Checks that keys expire when their clients expect it, even after the clocks were wrong.

use core::time::Duration;

use quorate_kv::{
    ClockStep, Condition, End, Expiry, Operation, Query, Reply, Set, SetAnswer, Step, Transaction, TtlShape,
    core::{Command, Core, Event},
};
use quorate_machine::{Input, Lab, Machine as _, NodeId, OutboxOf, Tag};

use crate::lab::{config, started_lab};

/// The correct wall clock time at the start of a test.
const START_MS: u64 = 1_700_000_000_000;
const DAY_MS: u64 = 86_400_000;
const NODES: [u64; 3] = [1, 2, 3];

/// Three nodes, and the wall clock that their clients see.
struct TestCluster {
    lab: Lab<Core>,
    wall_ms: u64,
    memory_bytes_max: u64,
}

impl TestCluster {
    fn new() -> Self {
        Self::with_memory(u64::MAX)
    }

    fn with_memory(memory_bytes_max: u64) -> Self {
        let lab = started_lab(3, |config| config.memory_bytes_max = memory_bytes_max);
        Self { lab, wall_ms: START_MS + 5_000, memory_bytes_max }
    }

    /// Restarts a node.
    fn start(&mut self, node: u64) {
        let mut config = config(node, 3);
        config.memory_bytes_max = self.memory_bytes_max;
        self.lab.start(NodeId(node), config).unwrap();
    }

    fn leader(&self) -> u64 {
        self.leader_known_to(1)
    }

    fn leader_known_to(&self, node: u64) -> u64 {
        self.lab.node(NodeId(node)).unwrap().raft().status().leader.unwrap().0
    }

    fn follower(&self) -> u64 {
        self.leader() % 3 + 1
    }

    fn log_end(&self) -> u64 {
        self.lab.node(NodeId(self.leader())).unwrap().raft().status().last.index.0
    }

    /// Whichever node leads, it gets the time now and then.
    fn report_time(&mut self) {
        for node in NODES {
            self.submit(node, Command::Clock { at_ms: self.wall_ms });
        }
    }

    /// Writes while the clocks are a day ahead, and then corrects them.
    fn put_the_log_ahead(&mut self) {
        self.wall_ms += DAY_MS;
        self.write(1, Operation::Tick);
        self.advance(100); // the followers apply it with the next heartbeat
        self.wall_ms -= DAY_MS;
        self.report_time();
    }

    /// Executes a transaction on a follower, and returns the replies to its steps.
    fn transact(&mut self, writes: Vec<Operation>) -> Reply {
        let steps = writes.into_iter().map(Step::Write).collect();
        let transaction = Transaction { steps, ..Transaction::default() };
        let follower = self.follower();
        self.submit(follower, Command::Transact { at_ms: self.wall_ms, transaction }).remove(0)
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

/// The server does not wait for the clocks of the peers before such a read, so its time may be wrong.
#[test]
pub(crate) fn a_read_with_a_token_expires_no_key() {
    let mut cluster = TestCluster::new();
    cluster.write(1, set("lock", Expiry::Ends(End::AfterMs(60_000))));
    let seen = cluster.lab.node(NodeId(1)).unwrap().seen();

    // A restarted node has not applied what the token covers, so it asks the leader.
    let restarted = cluster.follower();
    cluster.start(restarted);
    let queries = vec![Query::Get { key: "lock".into() }];
    let read = Command::ReadAtLeast { at_ms: cluster.wall_ms + DAY_MS, seen, queries };
    assert_eq!(cluster.submit(restarted, read), [Reply::bulk("v")]);
}

#[test]
pub(crate) fn a_key_that_expired_during_an_outage_is_not_read() {
    for (query, expected) in [
        (Query::Get { key: "token".into() }, Reply::Nil),
        (Query::Exists { keys: vec!["other".into(), "token".into()] }, Reply::Integer(1)),
        (Query::Keys { pattern: "t*".into() }, Reply::Array(Vec::new())),
    ] {
        let mut cluster = TestCluster::new();
        cluster.write(1, set("token", Expiry::Ends(End::AfterMs(2_000))));
        cluster.write(1, set("other", Expiry::Ends(End::AfterMs(60_000))));
        for node in NODES {
            cluster.lab.crash(NodeId(node));
        }
        cluster.advance(2_000);

        // The new leader is not told the time, so it proposes no tick itself.
        for node in NODES {
            cluster.start(node);
        }
        cluster.advance(2_000);
        let follower = cluster.follower();
        let log_end = cluster.log_end();
        assert_eq!(cluster.read(follower, Query::Get { key: "other".into() }), Reply::bulk("v"));
        assert_eq!(cluster.log_end(), log_end, "a read of another key needs no entry");

        assert_eq!(cluster.read(follower, query), expected);
    }
}

/// A single node answers a read in a wake. If the key is overdue, that wake proposes a tick as well.
#[test]
fn a_wake_that_finds_an_overdue_key_moves_the_deadline() {
    let id = NodeId(1);
    let mut lab = started_lab(1, |_| {});
    let operations = vec![set("token", Expiry::Ends(End::AfterMs(60_000)))];
    lab.submit(id, Command::Write { at_ms: START_MS, operations });
    lab.run(Duration::from_secs(1));

    let now = lab.now();
    let mut core = lab.node(id).unwrap().clone();
    let mut out = OutboxOf::<Core>::new();
    let log_end = core.raft().status().last.index;
    let queries = vec![Query::Get { key: "token".into() }];
    let command = Command::Read { at_ms: START_MS + DAY_MS, queries };
    core.step(now, Input::Submit { tag: Tag(100), command }, &mut out);
    core.step(now, Input::Wake, &mut out);

    assert!(core.deadline().is_none_or(|at| at > now), "{:?} is due at {now:?}", core.deadline());
    assert!(core.raft().status().last.index > log_end, "the read has proposed no tick");
}

#[test]
fn transactions_follow_the_same_clock() {
    let mut cluster = TestCluster::new();
    cluster.put_the_log_ahead();

    let end = i64::try_from(cluster.wall_ms).unwrap() + 2_000;
    let replies = cluster.transact(vec![set("time", Expiry::Ends(End::AtMs(end)))]);
    assert_eq!(replies, Reply::Array(vec![Reply::OK]));
    for keys in [1, 0] {
        cluster.advance(1_500);
        assert_eq!(cluster.read(2, Query::DbSize), Reply::Integer(keys));
    }
}

#[test]
pub(crate) fn keys_with_an_absolute_expiry_need_memory_while_the_log_is_ahead() {
    let mut cluster = TestCluster::with_memory(300); // enough for one key
    cluster.put_the_log_ahead();

    let expiry = Expiry::Ends(End::AtMs(i64::try_from(cluster.wall_ms).unwrap() + 60_000));
    let replies = cluster.transact(vec![set("one", expiry), set("two", expiry)]);
    assert!(matches!(&replies, Reply::Array(steps) if !steps.contains(&Reply::OK)), "{replies:?}");
    assert_eq!(cluster.read(1, Query::DbSize), Reply::Integer(0));
}

#[test]
pub(crate) fn a_restart_shortens_no_ttl_while_the_log_is_ahead() {
    let mut cluster = TestCluster::new();
    cluster.put_the_log_ahead();
    cluster.advance(20_000);

    let restarted = cluster.follower();
    cluster.start(restarted);
    cluster.read(restarted, Query::DbSize);

    // The other follower puts its own time into the log right after the lock.
    let other = NODES.into_iter().find(|node| *node != restarted && *node != cluster.leader()).unwrap();
    for (node, operation) in [(restarted, lock()), (other, Operation::Tick)] {
        cluster
            .lab
            .submit(NodeId(node), Command::Write { at_ms: cluster.wall_ms, operations: vec![operation] });
        cluster.lab.run(Duration::from_micros(100));
    }

    cluster.advance(4_500);
    assert_eq!(cluster.read(restarted, Query::DbSize), Reply::Integer(1));
    cluster.advance(2_000);
    assert_eq!(cluster.read(restarted, Query::DbSize), Reply::Integer(0));
}

/// Stops the other nodes for 20 s, and restarts them. Returns their new leader, of which the survivor has not heard yet.
fn outlast_an_outage(cluster: &mut TestCluster, survivor: u64) -> u64 {
    let others: Vec<u64> = NODES.into_iter().filter(|node| *node != survivor).collect();
    for &node in &others {
        cluster.lab.crash(NodeId(node));
    }
    cluster.advance(20_000);

    cluster.lab.lose(move |from, to, _| from == NodeId(survivor) || to == NodeId(survivor));
    for &node in &others {
        cluster.start(node);
    }
    cluster.advance(2_000);
    cluster.lab.lose(|_, _, _| false);
    cluster.leader_known_to(others[0])
}

fn lock() -> Operation {
    set("lock", Expiry::Ends(End::AfterMs(6_000)))
}

/// Checks that a lock, which was just acquired, ends neither early nor more than `late_ms_max` late.
#[track_caller]
fn assert_that_the_lock_lasts(cluster: &mut TestCluster, node: u64, late_ms_max: u64) {
    let exists = || Query::Exists { keys: vec!["lock".into()] };
    cluster.advance(5_600);
    assert_eq!(cluster.read(node, exists()), Reply::Integer(1), "the lock has ended early");
    cluster.advance(500 + late_ms_max);
    assert_eq!(cluster.read(node, exists()), Reply::Integer(0), "the lock has not ended");
}

/// The restarted nodes continue the log's time from where it stood, so the third one must not count the outage.
#[test]
pub(crate) fn a_lock_lasts_just_after_an_outage_while_the_log_is_ahead() {
    for pick_survivor in [TestCluster::follower, TestCluster::leader] {
        let mut cluster = TestCluster::new();
        cluster.put_the_log_ahead();
        let survivor = pick_survivor(&cluster);
        let leader = outlast_an_outage(&mut cluster, survivor);

        assert_eq!(cluster.write(leader, lock()), Reply::OK);
        assert_eq!(cluster.write(survivor, set("other", Expiry::Never)), Reply::OK);
        assert_that_the_lock_lasts(&mut cluster, survivor, 0);
    }
}

#[test]
pub(crate) fn a_lock_lasts_if_the_node_that_outlasted_an_outage_becomes_the_leader() {
    let mut cluster = TestCluster::new();
    cluster.put_the_log_ahead();
    let survivor = cluster.follower();
    let leader = outlast_an_outage(&mut cluster, survivor);

    assert_eq!(cluster.write(leader, lock()), Reply::OK);
    cluster.lab.run(Duration::from_millis(100));
    cluster.submit(leader, Command::TransferLeadership(Some(NodeId(survivor))));
    assert_that_the_lock_lasts(&mut cluster, survivor, 1_000);
    assert_eq!(cluster.leader(), survivor);
}

#[test]
pub(crate) fn a_lock_lasts_if_the_leader_was_paused_during_an_outage() {
    let mut cluster = TestCluster::new();
    cluster.put_the_log_ahead();
    let paused = cluster.leader();
    cluster.lab.pause(NodeId(paused));
    let leader = outlast_an_outage(&mut cluster, paused);
    assert_eq!(cluster.write(leader, lock()), Reply::OK);

    // It still believes that it leads when it receives the write.
    cluster.lab.lose(move |_, to, _| to == NodeId(paused));
    cluster.lab.resume(NodeId(paused));
    let write = Command::Write { at_ms: cluster.wall_ms, operations: vec![Operation::Tick] };
    cluster.lab.submit(NodeId(paused), write);
    cluster.lab.run(Duration::from_millis(20));
    cluster.lab.lose(|_, _, _| false);
    assert_that_the_lock_lasts(&mut cluster, leader, 0);
}

#[test]
pub(crate) fn a_node_that_outlasts_an_outage_has_accurate_ttls_again() {
    let mut cluster = TestCluster::new();
    cluster.put_the_log_ahead();
    let survivor = cluster.follower();
    outlast_an_outage(&mut cluster, survivor);
    cluster.report_time();
    cluster.advance(3_000);

    assert_eq!(cluster.write(survivor, lock()), Reply::OK);
    assert_that_the_lock_lasts(&mut cluster, survivor, 0);
}

#[test]
pub(crate) fn a_follower_that_was_cut_off_begins_no_ttl_early() {
    // The leader ticks each second, so one of these locks arrives long after a tick.
    for cut_ms in [5_000, 5_300, 5_600] {
        let mut cluster = TestCluster::new();
        cluster.put_the_log_ahead();
        let follower = cluster.follower();
        cluster.lab.lose(move |from, to, _| from == NodeId(follower) || to == NodeId(follower));
        cluster.advance(cut_ms);

        cluster.lab.lose(|_, _, _| false);
        assert_eq!(cluster.write(follower, lock()), Reply::OK);
        assert_that_the_lock_lasts(&mut cluster, follower, 4_000);
    }
}

#[test]
pub(crate) fn a_leader_that_was_paused_and_replaced_shortens_no_expiry() {
    let mut cluster = TestCluster::new();
    cluster.put_the_log_ahead();
    let paused = cluster.leader();
    cluster.lab.lose(move |_, to, _| to == NodeId(paused));
    cluster.lab.pause(NodeId(paused));
    cluster.advance(20_000);

    // It still believes that it leads when it learns the time.
    cluster.lab.resume(NodeId(paused));
    cluster.submit(paused, Command::Clock { at_ms: cluster.wall_ms });
    cluster.advance(10);
    cluster.lab.lose(|_, _, _| false);
    assert_that_an_absolute_expiry_is_not_early(cluster, paused, 0);
}

#[test]
fn keys_expire_after_all_nodes_were_paused_while_the_log_is_ahead() {
    let mut cluster = TestCluster::new();
    cluster.put_the_log_ahead();
    cluster.write(1, lock());
    for node in NODES {
        cluster.lab.pause(NodeId(node));
    }
    cluster.advance(20_000);

    for node in NODES {
        cluster.lab.resume(NodeId(node));
    }
    assert_that_the_lock_lasts(&mut cluster, 1, 2_000);
}

/// Pauses the leader for 20 s. The others can elect no successor, because their messages to each other are lost.
fn pause_the_leader_without_a_successor(cluster: &mut TestCluster) {
    let paused = NodeId(cluster.leader());
    cluster.lab.pause(paused);
    cluster.lab.lose(move |from, to, _| from != paused && to != paused);
    cluster.advance(20_000);

    cluster.lab.resume(paused);
    cluster.advance(10);
    cluster.lab.lose(|_, _, _| false);
    cluster.advance(5_000);
}

#[test]
pub(crate) fn ttls_are_accurate_again_after_a_pause_of_a_leader_that_was_not_replaced() {
    for has_write_in_flight in [false, true] {
        let mut cluster = TestCluster::new();
        cluster.put_the_log_ahead();
        if has_write_in_flight {
            let write = Command::Write { at_ms: cluster.wall_ms, operations: vec![Operation::Tick] };
            cluster.lab.submit(NodeId(cluster.leader()), write);
            cluster.lab.run(Duration::from_micros(100));
        }
        pause_the_leader_without_a_successor(&mut cluster);

        for node in NODES {
            assert_eq!(cluster.write(node, lock()), Reply::OK);
            assert_that_the_lock_lasts(&mut cluster, node, 0);
        }
    }
}

#[test]
pub(crate) fn an_idle_time_counts_although_the_clocks_are_set_back_after_it() {
    let mut cluster = TestCluster::new();
    cluster.write(1, Operation::Tick);
    cluster.report_time();
    cluster.advance(60_000);

    cluster.wall_ms -= DAY_MS;
    let follower = cluster.follower();
    assert_eq!(cluster.write(follower, lock()), Reply::OK);
    cluster.report_time();
    assert_that_the_lock_lasts(&mut cluster, follower, 0);
}

#[test]
fn an_idle_log_grows_only_while_it_is_ahead_and_by_one_entry_a_second() {
    let mut cluster = TestCluster::new();
    cluster.write(1, set("key", Expiry::Ends(End::AfterMs(60_000))));
    cluster.report_time();
    let before = cluster.log_end();
    cluster.advance(10_000);
    assert_eq!(cluster.log_end(), before);

    cluster.put_the_log_ahead();
    let before = cluster.log_end();
    cluster.advance(10_000);
    assert!(cluster.log_end() - before <= 10, "{} entries", cluster.log_end() - before);
}

/// A cluster whose log is ahead, and a follower that applies each entry three seconds late, once it is on its disk.
fn with_a_lagging_follower() -> (TestCluster, u64) {
    let mut cluster = TestCluster::new();
    cluster.put_the_log_ahead();
    let follower = cluster.follower();
    cluster.lab.delay_disk(NodeId(follower), Duration::from_secs(3));
    cluster.advance(10_000);
    (cluster, follower)
}

fn assert_that_an_absolute_expiry_is_not_early(mut cluster: TestCluster, node: u64, late_ms_max: u64) {
    let end = i64::try_from(cluster.wall_ms).unwrap() + 4_000;
    let operations = vec![set("key", Expiry::Ends(End::AtMs(end)))];
    cluster.lab.submit(NodeId(node), Command::Write { at_ms: cluster.wall_ms, operations });

    cluster.advance(3_500);
    let leader = cluster.leader();
    assert_eq!(cluster.read(leader, Query::DbSize), Reply::Integer(1));
    cluster.advance(1_000 + late_ms_max);
    assert_eq!(cluster.read(leader, Query::DbSize), Reply::Integer(0));
}

#[test]
pub(crate) fn a_lagging_follower_shortens_no_expiry_while_the_log_is_ahead() {
    let (cluster, follower) = with_a_lagging_follower();
    assert_that_an_absolute_expiry_is_not_early(cluster, follower, 0);
}

#[test]
pub(crate) fn a_lagging_follower_shortens_no_expiry_after_an_election() {
    let (mut cluster, follower) = with_a_lagging_follower();
    let term = |cluster: &TestCluster| cluster.lab.node(NodeId(follower)).unwrap().raft().status().term;
    let before = term(&cluster);

    // The other two nodes elect a leader again, and the follower does not take part.
    cluster.lab.lose(|_, _, _| true);
    cluster.advance(2_000);
    cluster.lab.lose(move |from, _, _| from == NodeId(follower));
    cluster.advance(3_000);
    cluster.lab.lose(|_, _, _| false);
    cluster.advance(15_000);

    // The follower cannot tell exactly how much of its delay is the outage, which the others have left out.
    assert!(term(&cluster) > before);
    assert_that_an_absolute_expiry_is_not_early(cluster, follower, 3_000);
}

#[test]
fn a_watched_key_that_had_expired_before_is_no_conflict() {
    let mut cluster = TestCluster::new();
    cluster.transact(Vec::new()); // the store begins to count changes
    let node = cluster.follower();

    // Each of the next entries removes a thousand keys, and most of them change the version of a missing key.
    let expiring = |number| set(&format!("key {number}"), Expiry::Ends(End::AfterMs(60_000)));
    let mut operations: Vec<_> = (0..10_000).map(expiring).collect();
    operations.push(set("watched", Expiry::Ends(End::AfterMs(60_001))));
    cluster.submit(node, Command::Write { at_ms: cluster.wall_ms, operations });
    cluster.wall_ms += 61_000;
    cluster.write(node, Operation::Tick);

    let succeeds = (0..8).any(|_| {
        let store = cluster.lab.node(NodeId(node)).unwrap().store();
        let unchanged = vec![("watched".into(), store.version(&"watched".into()))];
        let transaction = Transaction { unchanged, steps: Vec::new(), missing_since: Some(store.batch()) };
        cluster.submit(node, Command::Transact { at_ms: cluster.wall_ms, transaction }) != [Reply::Nil]
    });
    assert!(succeeds);
}

/// A single node whose clock has just stepped forward by a day. The host follows that after a minute.
fn with_a_pending_step(ahead_ms: u64) -> TestCluster {
    let lab = started_lab(1, |_| ());
    let mut node = TestCluster { lab, wall_ms: START_MS + ahead_ms, memory_bytes_max: u64::MAX };
    node.write(1, Operation::Tick);
    node.wall_ms = START_MS;

    let step = ClockStep { at_ms: START_MS + 60_000, by_ms: DAY_MS };
    node.submit(1, Command::ClockStep(Some(step)));
    node
}

#[test]
pub(crate) fn a_ttl_that_is_given_after_a_step_of_the_only_clock_is_accurate() {
    for ahead_ms in [0, DAY_MS / 2, 2 * DAY_MS] {
        let mut node = with_a_pending_step(ahead_ms);
        node.advance(50_000);
        node.write(1, set("short", Expiry::Ends(End::AfterMs(5_000))));
        node.write(1, set("long", Expiry::Ends(End::AfterMs(16_000))));
        let steps = vec![Step::Write(set("lock", Expiry::Ends(End::AfterMs(16_000))))];
        let transaction = Transaction { steps, ..Transaction::default() };
        node.submit(1, Command::Transact { at_ms: node.wall_ms, transaction });

        for (key, ttl_ms) in [("short", 5_000), ("long", 16_000), ("lock", 16_000)] {
            let ttl = node.read(1, ttl_query(key, false));
            assert!(is_near(&ttl, ttl_ms), "{key} has {ttl:?} with the log {ahead_ms} ms ahead");
        }
        node.advance(6_000);
        assert_eq!(node.read(1, Query::DbSize), Reply::Integer(2));

        // The core learns only later that the step is no longer pending.
        node.advance(4_000);
        node.wall_ms += DAY_MS;
        node.write(1, set("later", Expiry::Ends(End::AfterMs(6_000))));
        assert_eq!(node.read(1, Query::DbSize), Reply::Integer(3));
        assert_that_the_lock_lasts(&mut node, 1, 400);
        assert_eq!(node.read(1, Query::DbSize), Reply::Integer(0));
    }
}

#[test]
fn a_step_of_the_only_clock_that_is_undone_frees_no_lock() {
    let mut node = with_a_pending_step(0);
    node.write(1, lock());
    node.submit(1, Command::ClockStep(None));
    assert_that_the_lock_lasts(&mut node, 1, 400);
}
