//! Transactions and splits under lasting faults and steady load, and what shards keep afterwards.

use std::{cell::Cell, collections::BTreeMap, rc::Rc, time::Duration};

use quorate_shards::{
    Error, Layout, PartStatus, Settings,
    machine::{Command, Durable as _, Event, NodeId, Record, Tag},
};
use quorate_sim::Rng;

use crate::{
    bank::Bank,
    lab::{Cluster, transfer},
};

#[test]
pub(crate) fn transactions_continue_while_one_disk_is_slow() {
    for millis in [1_000, 2_500] {
        let mut cluster = Cluster::new(3, Layout::Hash(3));
        let [from, to] = [1, 3].map(|node| keys_in_shards(&cluster, |shard| shard.leader == Some(node))[0]);
        cluster.lab.delay_disk(NodeId(3), Duration::from_millis(millis));
        let _ = cluster.call(1, transfer(from, to, 0)); // gives the node time to notice
        assert_eq!(cluster.call(1, transfer(from, to, 0)), Ok(vec![0, 0]), "{millis} ms");
        cluster.run_millis(20_000);
        assert_eq!(cluster.shards_led_by(3), 0, "an idle disk does not count as recovered");

        cluster.lab.delay_disk(NodeId(3), Duration::from_millis(1));
        cluster.write(1, from, 0).unwrap();
        cluster.run_millis(8_000);
        assert_eq!(cluster.shards_led_by(3), 1);
    }
}

#[test]
fn one_slow_sync_moves_no_leader() {
    let mut cluster = Cluster::new(3, Layout::Hash(3));
    cluster.lab.delay_disk(NodeId(3), Duration::from_millis(900));
    cluster.write(1, keys_in_shards(&cluster, |shard| shard.leader == Some(1))[0], 1).unwrap();
    cluster.lab.delay_disk(NodeId(3), Duration::from_millis(1));
    cluster.run_millis(3_000);
    assert_eq!(cluster.shards_led_by(3), 1);
}

#[test]
pub(crate) fn ended_transactions_are_forgotten_while_a_participant_is_down() {
    let mut cluster = five_nodes(|settings| settings.snapshot_log_bytes_min = 0);
    let down = keys_in_shards(&cluster, |shard| needs_4_and_5(shard) && shard.nodes[0] >= 4)[0];
    let first = keys_in_shards(&cluster, |shard| !needs_4_and_5(shard) && shard.nodes[0] == 1)[0];
    let coordinator = cluster.node(1).part_of(&first).unwrap();
    let from = keys_in_shards(&cluster, |shard| shard.id == coordinator);
    let to = keys_in_shards(&cluster, |shard| {
        shard.id != coordinator && !needs_4_and_5(shard) && shard.nodes.contains(&1)
    });

    // The other shard loses its majority just after the decision.
    cluster.submit(1, transfer(first, down, 0));
    step_until(&mut cluster, |cluster| !cluster.node(1).state::<Bank>(coordinator).unwrap().0.is_empty());
    crash_4_and_5(&mut cluster);
    cluster.start(1); // the coordinator recovers the commit from its log
    cluster.run_millis(12_000);

    let [before, after] = [1, 8].map(|rounds| {
        for _ in 0..rounds {
            call_all(&mut cluster, from.iter().zip(&to).map(|(from, to)| transfer(*from, *to, 0)));
        }
        cluster.run_millis(2_000);
        // Count only snapshots, since Raft keeps the log for a while for the replicas that are down.
        bytes_of_records(&cluster, |record| format!("{record:?}").contains("Part {"))
    });
    assert!(after < before + 1_500, "320 transfers have grown the snapshots from {before} to {after} bytes");
}

#[test]
pub(crate) fn calls_for_an_unavailable_shard_leave_capacity_to_the_others() {
    let limits: [fn(&mut Settings); 2] =
        [|settings| settings.calls_max = 10, |settings| settings.calls_bytes_max = 90];
    for limit in limits {
        let mut cluster = five_nodes(limit);
        let down = keys_in_shards(&cluster, needs_4_and_5);
        let healthy = keys_in_shards(&cluster, |shard| !needs_4_and_5(shard));
        crash_4_and_5(&mut cluster);
        let mut tags = Vec::new();
        for (down, healthy) in down.into_iter().zip(healthy).take(20) {
            tags.push(cluster.submit(1, Command::write::<Bank>(down, 1)));
            cluster.run_millis(1);
            assert_eq!(cluster.write(1, healthy, 1), Ok(1));
        }

        // Only those that were sent have an unknown outcome.
        let errors: Vec<_> = tags.into_iter().map(|tag| cluster.result(tag).unwrap_err()).collect();
        assert_eq!(errors, [vec![Error::Unknown; 5], vec![Error::Unavailable; 15]].concat());
    }
}

#[test]
pub(crate) fn pending_calls_are_limited_by_their_size() {
    let mut cluster = Cluster::with(1, |settings| {
        settings.layout = Layout::Hash(1);
        settings.calls_bytes_max = 100;
    });
    for _ in 0..2 {
        let large = cluster.submit(1, read_all(0..20));
        assert_eq!(cluster.write(1, 1, 1), Err(Error::Busy));
        assert_eq!(cluster.result(large), Ok(vec![0; 20]));
    }
}

#[test]
pub(crate) fn a_transaction_with_an_unavailable_shard_locks_nothing() {
    let mut cluster = five_nodes(|_| {});
    let healthy = keys_in_shards(&cluster, |shard| !needs_4_and_5(shard) && shard.nodes.contains(&1))[0];
    let down = keys_in_shards(&cluster, needs_4_and_5)[0];
    crash_4_and_5(&mut cluster);
    let tag = cluster.submit(1, transfer(healthy, down, 0));

    for _ in 0..30 {
        cluster.run_millis(100);
        assert!(!shard_of(&cluster, 1, healthy).has_locks);
    }
    cluster.start(4);
    assert_eq!(cluster.result(tag), Ok(vec![0, 0]));
}

// Two keys of the second of the three ranges.
const LOCKED_KEY: u64 = 1_900;
const FREE_KEY: u64 = 1_600;

/// A cluster whose ranges start at 0, 1,000 and 5,000.
struct ThreeRanges {
    cluster: Cluster,
    /// A node of the second shard.
    node: u64,
    /// Two nodes without which only the first shard loses its majority.
    lost: Vec<u64>,
}

fn three_ranges() -> ThreeRanges {
    let mut cluster = Cluster::with(5, |settings| {
        settings.layout = Layout::Ranges;
        settings.calls_max = 10;
    });
    split(&mut cluster, 1_000);
    cluster.run_millis(5_000);
    let lower = shard_of(&cluster, 1, 0).nodes;
    let upper = shard_of(&cluster, 1, 1_000).nodes;
    let lost: Vec<_> = lower.into_iter().filter(|node| !upper.contains(node)).collect();
    assert_eq!(lost.len(), 2, "two nodes have only the lower shard");

    let node = upper[0];
    split(&mut cluster, 5_000);
    cluster.run_millis(5_000);
    let is_spared =
        |key| shard_of(&cluster, 1, key).nodes.iter().filter(|node| lost.contains(node)).count() < 2;
    assert_eq!([0, 1_000, 5_000].map(is_spared), [false, true, true]);
    ThreeRanges { cluster, node, lost }
}

/// `LOCKED_KEY` has just been locked, and stays so: its coordinator, the first shard, has lost its majority.
fn with_a_lost_coordinator() -> ThreeRanges {
    let ThreeRanges { mut cluster, node, lost } = three_ranges();
    cluster.submit(node, transfer(0, LOCKED_KEY, 0));
    step_until(&mut cluster, |cluster| shard_of(cluster, node, LOCKED_KEY).has_locks);
    for id in &lost {
        cluster.lab.crash(NodeId(*id));
    }
    ThreeRanges { cluster, node, lost }
}

/// The lock of `LOCKED_KEY` has been held for so long that it counts as stale. Calls that wait for a stale
/// lock no longer reserve their other keys.
fn with_a_stale_lock() -> ThreeRanges {
    let ThreeRanges { mut cluster, node, lost } = with_a_lost_coordinator();
    cluster.run_millis(5_000);
    ThreeRanges { cluster, node, lost }
}

#[test]
pub(crate) fn calls_for_a_stale_lock_leave_capacity_to_the_others() {
    let ThreeRanges { mut cluster, node, .. } = with_a_stale_lock();
    let blocked = [
        Command::read::<Bank>(&LOCKED_KEY, &()),
        Command::write::<Bank>(LOCKED_KEY, 0),
        transfer(5_000, LOCKED_KEY, 0),
    ];
    for command in blocked.iter().flat_map(|command| [command; 10]) {
        cluster.submit(node, command.clone());
        cluster.run_millis(250);
        assert_eq!(cluster.read(node, FREE_KEY), Ok(0));
    }
}

#[test]
pub(crate) fn calls_from_before_a_lock_was_stale_leave_capacity_to_the_others() {
    for blocked in [Command::read::<Bank>(&LOCKED_KEY, &()), Command::write::<Bank>(LOCKED_KEY, 0)] {
        let ThreeRanges { mut cluster, node, .. } = with_a_lost_coordinator();
        for _ in 0..10 {
            cluster.submit(node, blocked.clone());
        }
        cluster.run_millis(3_000);
        assert_eq!(cluster.read(node, FREE_KEY), Ok(0));
    }
}

#[test]
pub(crate) fn a_call_for_a_stale_lock_delays_no_transaction_on_its_other_keys() {
    let ThreeRanges { mut cluster, node, .. } = with_a_stale_lock();
    cluster.submit(node, transfer(5_000, LOCKED_KEY, 0));
    cluster.run_millis(500);
    let waiting = cluster.status(node).waiting;
    // These two conflict, so one is queued for its retry.
    let tags = [0, 1].map(|_| cluster.submit(node, transfer(5_000, FREE_KEY, 0)));
    cluster.run_millis(2_000);
    assert_eq!(cluster.status(node).waiting, waiting);
    assert_eq!(tags.map(|tag| cluster.result(tag)), [Ok(vec![0, 0]), Ok(vec![0, 0])]);
}

#[test]
fn reads_of_a_stale_lock_add_no_messages_to_other_transactions() {
    let ThreeRanges { mut cluster, node, .. } = with_a_stale_lock();
    let shard = shard_of(&cluster, node, LOCKED_KEY);
    let follower = shard.nodes.into_iter().find(|node| Some(*node) != shard.leader).unwrap();
    let notices = Rc::new(Cell::new(0));
    let count = Rc::clone(&notices);
    cluster.lab.delay(move |_, _, message| {
        count.set(count.get() + format!("{message:?}").matches("Err(Unavailable)").count());
        Duration::from_millis(1)
    });
    cluster.submit(follower, Command::read::<Bank>(&LOCKED_KEY, &()));
    cluster.run_millis(50);
    for _ in 0..20 {
        cluster.call(node, transfer(FREE_KEY, 5_000, 0)).unwrap();
    }
    assert!((1..5).contains(&notices.get()), "{} notices for one read", notices.get());
}

#[test]
pub(crate) fn a_waiting_transaction_without_a_coordinator_blocks_no_split() {
    let ThreeRanges { mut cluster, node, lost } = three_ranges();
    let other = shard_of(&cluster, node, 1_000).nodes[1];
    for _ in 0..5 {
        cluster.call(node, transfer(0, LOCKED_KEY, 0)).unwrap(); // so that the calls of `other` rank higher
    }

    // The first shard starts two transactions, and decides neither. The second waits for the first.
    for id in &lost {
        cluster.lab.delay_disk(NodeId(*id), Duration::from_secs(60));
    }

    for (on, command) in [(node, transfer(0, LOCKED_KEY, 0)), (other, read_all([1, LOCKED_KEY, 3_000]))] {
        cluster.submit(on, command);
        cluster.run_millis(20);
    }

    for id in lost {
        cluster.lab.crash(NodeId(id));
    }
    cluster.run_millis(5_000);

    cluster.call(node, Command::split::<Bank>(&2_500)).unwrap();
    cluster.run_millis(5_000);
    assert!(shard_of(&cluster, node, LOCKED_KEY).has_locks);
    assert_eq!(cluster.call(node, transfer(2_600, 5_000, 0)), Ok(vec![0, 0]));
    assert_ne!(cluster.node(node).part_of(&1_900_u64), cluster.node(node).part_of(&2_600_u64));
}

#[test]
pub(crate) fn a_stale_lock_blocks_no_other_key() {
    let ThreeRanges { mut cluster, node, lost } = with_a_stale_lock();
    // Both a split and a write of two keys wait for the lock.
    cluster.call(node, Command::split::<Bank>(&1_500)).unwrap();
    cluster.submit(node, transfer(FREE_KEY, LOCKED_KEY, 0));
    cluster.run_millis(5_000);
    assert!(shard_of(&cluster, node, LOCKED_KEY).has_locks && !cluster.status(node).is_settled);
    assert_eq!(cluster.write(node, FREE_KEY, 5), Ok(5));
    assert_eq!(cluster.call(node, transfer(FREE_KEY, 5_000, 2)), Ok(vec![3, 2]));

    for id in lost {
        cluster.start(id);
    }
    cluster.settle(node);
    assert_eq!(cluster.read(node, FREE_KEY), Ok(3));
}

#[test]
pub(crate) fn a_split_completes_under_steady_transfers() {
    let mut cluster = Cluster::new(3, Layout::Ranges);
    split(&mut cluster, ACCOUNTS / 2);
    let mut load = Transfers::start(&mut cluster);
    cluster.submit(1, Command::split::<Bank>(&(ACCOUNTS / 2 + 1)));
    let is_split =
        |cluster: &Cluster| cluster.node(1).part_of(&(ACCOUNTS / 2)) != cluster.node(1).part_of(&ACCOUNTS);
    assert!((0..300).any(|_| {
        load.run(&mut cluster, 10);
        is_split(&cluster)
    }));
}

#[test]
pub(crate) fn a_wide_transaction_completes_under_steady_transfers() {
    let mut cluster = Cluster::new(3, Layout::Hash(2));
    let mut load = Transfers::start(&mut cluster);
    let in_one_shard = read_all((0..ACCOUNTS).filter(|key| cluster.node(1).part_of(key) == Some(1)));
    for command in [read_all(0..ACCOUNTS), in_one_shard] {
        let tag = cluster.submit(1, command);
        assert!((0..400).any(|_| load.run(&mut cluster, 10).contains(&tag)));
    }
}

#[test]
pub(crate) fn a_delayed_transaction_costs_each_shard_the_same_however_wide_it_is() {
    let [few, many] = [8, 96].map(|shards| {
        let mut cluster = Cluster::new(3, Layout::Hash(shards));
        let all = (0..20 * u64::from(shards)).map(|key| (cluster.node(1).part_of(&key), key));
        let mut keys: Vec<_> = all.collect::<BTreeMap<_, _>>().into_values().collect();
        let first = keys.iter().position(|key| shard_of(&cluster, 1, *key).leader == Some(1)).unwrap();
        keys.swap(0, first);

        let bytes = Rc::new(Cell::new(0));
        let count = Rc::clone(&bytes);
        cluster.lab.delay(move |_, _, message| {
            count.set(count.get() + postcard::to_vec(message).unwrap().len());
            Duration::from_millis(1)
        });
        cluster.lab.crash(NodeId(3));
        cluster.call(1, read_all(keys)).unwrap();
        bytes.get() / usize::try_from(shards).unwrap()
    });
    assert!(2 * many < 3 * few, "{few} bytes for each of 8 shards, but {many} for each of 96");
}

#[test]
pub(crate) fn a_split_shard_drops_the_keys_of_the_new_shard() {
    let mut cluster = Cluster::new(3, Layout::Ranges);
    call_all(&mut cluster, [Command::transact::<Bank>((0..1_000).map(|key| (key, i64::MAX)))]);
    cluster.run_millis(3_000);
    let before = stored_bytes(&cluster);
    for nth in 1..6 {
        split(&mut cluster, nth * 100);
    }
    cluster.run_millis(5_000);
    let after = stored_bytes(&cluster);
    assert!(after < 2 * before, "five splits have grown a node from {before} to {after} bytes");
}

#[test]
pub(crate) fn the_replies_for_a_removed_node_are_dropped() {
    let mut cluster = Cluster::new(4, Layout::Hash(1));
    assert_eq!(cluster.status(1).parts[0].nodes.iter().max(), Some(&3));
    let write = |amount| Command::transact::<Bank>((0..1_000).map(|key| (key, amount)));
    call_all(&mut cluster, [write(i64::MAX)]);
    cluster.run_millis(3_000);
    let before = stored_bytes(&cluster);
    cluster.call(4, write(0)).unwrap();
    cluster.lab.crash(NodeId(4));
    cluster.run_millis(3_000);
    assert!(stored_bytes(&cluster) > 2 * before, "the node might still retry its call");

    cluster.call(1, Command::remove(NodeId(4))).unwrap();
    cluster.settle(1);
    cluster.run_millis(3_000);
    let after = stored_bytes(&cluster);
    assert!(after < before + 2_000, "a node has grown from {before} to {after} bytes");
}

const ACCOUNTS: u64 = 200;

/// Clients that each start a transfer between random accounts as soon as their last one has ended.
struct Transfers {
    open: Vec<Tag>,
    rng: Rng,
}

impl Transfers {
    fn start(cluster: &mut Cluster) -> Self {
        let mut delays = Rng::new(1);
        cluster.lab.delay(move |_, _, _| delays.span(Duration::from_millis(2)..Duration::from_millis(10)));
        let mut load = Self { open: Vec::new(), rng: Rng::new(2) };
        load.run(cluster, 200);
        load
    }

    /// Returns the calls that have ended. All of them must succeed.
    fn run(&mut self, cluster: &mut Cluster, millis: u64) -> Vec<Tag> {
        let mut ended = Vec::new();
        for _ in 0..millis {
            while self.open.len() < 32 {
                let from = self.rng.below(ACCOUNTS);
                let to = (from + 1 + self.rng.below(ACCOUNTS - 1)) % ACCOUNTS;
                self.open.push(cluster.submit(1 + self.rng.below(3), transfer(from, to, 0)));
            }
            cluster.run_millis(1);
            for (_, event) in cluster.lab.take_events() {
                let Event::Done { tag, result: Ok(_) } = event else { panic!("{event:?}") };
                self.open.retain(|open| *open != tag);
                ended.push(tag);
            }
        }
        ended
    }
}

/// Reads these accounts consistently.
fn read_all(accounts: impl IntoIterator<Item = u64>) -> Command {
    Command::transact::<Bank>(accounts.into_iter().map(|key| (key, 0)))
}

fn five_nodes(edit: impl FnOnce(&mut Settings)) -> Cluster {
    Cluster::with(5, |settings| {
        settings.layout = Layout::Hash(20);
        edit(settings);
    })
}

fn needs_4_and_5(shard: &PartStatus) -> bool {
    shard.nodes.contains(&4) && shard.nodes.contains(&5)
}

fn crash_4_and_5(cluster: &mut Cluster) {
    cluster.lab.crash(NodeId(4));
    cluster.lab.crash(NodeId(5));
    cluster.run_millis(4_000);
}

fn shard_of(cluster: &Cluster, node: u64, key: u64) -> PartStatus {
    let id = cluster.node(node).part_of(&key).unwrap();
    cluster.status(node).parts.into_iter().find(|shard| shard.id == id).unwrap()
}

/// Forty keys of the shards that satisfy the condition.
fn keys_in_shards(cluster: &Cluster, condition: impl Fn(&PartStatus) -> bool) -> Vec<u64> {
    let shards: Vec<_> =
        cluster.status(1).parts.into_iter().filter(condition).map(|shard| shard.id).collect();
    assert!(!shards.is_empty(), "there is no such shard");
    (0..).filter(|key: &u64| shards.contains(&cluster.node(1).part_of(key).unwrap())).take(40).collect()
}

fn split(cluster: &mut Cluster, at: u64) {
    cluster.call(1, Command::split::<Bank>(&at)).unwrap();
    cluster.settle(1);
}

fn step_until(cluster: &mut Cluster, condition: impl Fn(&Cluster) -> bool) {
    let end = cluster.lab.now() + Duration::from_secs(1);
    while !condition(cluster) {
        cluster.lab.next_step(end).unwrap();
    }
}

/// Runs these calls concurrently on node 1. All must succeed.
fn call_all(cluster: &mut Cluster, commands: impl IntoIterator<Item = Command>) {
    for tag in commands.into_iter().map(|command| cluster.submit(1, command)).collect::<Vec<_>>() {
        cluster.result(tag).unwrap();
    }
}

/// The size of the snapshots and logs on node 1.
fn stored_bytes(cluster: &Cluster) -> usize {
    bytes_of_records(cluster, |_| true)
}

fn bytes_of_records(cluster: &Cluster, is_counted: impl Fn(&Record) -> bool) -> usize {
    let mut bytes = 0;
    cluster.node(1).checkpoint(&mut |record| {
        if is_counted(&record) {
            bytes += postcard::to_vec(&record).unwrap().len();
        }
    });
    bytes
}
