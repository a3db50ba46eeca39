//! Work that many shards want to do at the same time: snapshots, and catching up.
#![allow(clippy::disallowed_types, reason = "a test shares the state of its links with the lab")]

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    rc::Rc,
    time::Duration,
};

use bytes::Bytes;
use quorate_shards::{
    Layout, Part, SnapshotReader, SnapshotWriter, StateMachine, Unreadable,
    machine::{Command, Config, Event, Lab, Message, Node, NodeId, Time},
};
use quorate_sim::{depth::is_full, harness::NarrowLinks};

use crate::lab::started_lab;

thread_local! {
    /// How many snapshots the state machines of this thread have written.
    static SNAPSHOTS: Cell<u32> = const { Cell::new(0) };
}

#[derive(Clone, Default)]
struct Blobs(BTreeMap<u64, Bytes>);

impl StateMachine for Blobs {
    type Command = (u64, Bytes);
    type Reply = ();

    fn apply(&mut self, (key, value): (u64, Bytes)) {
        self.0.insert(key, value);
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        SNAPSHOTS.set(SNAPSHOTS.get() + 1);
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

impl Part for Blobs {
    type Key = u64;
    type Change = Bytes;
    type Query = ();
    type Answer = ();

    fn read(&self, _: &u64, (): ()) {}
}

const SHARDS: u32 = 32;
const CHUNK_BYTES: usize = 4_096;

fn config(id: u64) -> Config {
    let mut config = Config::new::<Blobs>(NodeId(id), [1, 2, 3].map(NodeId));
    config.settings.layout = Layout::Hash(SHARDS);
    config.settings.piece_bytes = CHUNK_BYTES;
    config
}

fn put(lab: &mut Lab<Node>, key: u64, bytes: usize) {
    lab.submit(NodeId(1), Command::write::<Blobs>(key, vec![7; bytes].into()));
}

fn wait_for_write(lab: &mut Lab<Node>) {
    let event = lab.next_event(Duration::from_secs(20));
    assert!(matches!(event, Some((_, Event::Done { result: Ok(_), .. }))), "{event:?}");
}

#[test]
pub(crate) fn a_node_stays_responsive_while_all_its_shards_take_snapshots() {
    const SNAPSHOT_DURATION: Duration = Duration::from_millis(100);
    let mut lab = started_lab(3, config);
    for key in 0..300 {
        put(&mut lab, key, 100);
    }
    for _ in 0..300 {
        wait_for_write(&mut lab);
    }
    SNAPSHOTS.set(0);

    // A node does nothing else while it writes the snapshots of a step.
    let mut busy_until = BTreeMap::<NodeId, Time>::new();
    let mut total = 0;
    for _ in 0..1_000 {
        let end = lab.now() + Duration::from_millis(10);
        while let Some(node) = lab.next_step(end) {
            let snapshots = SNAPSHOTS.take();
            assert!(snapshots <= 1, "{node} took {snapshots} snapshots in one step");
            total += snapshots;
            if snapshots > 0 {
                lab.pause(node);
                busy_until.insert(node, lab.now() + SNAPSHOT_DURATION * snapshots);
            }
        }

        for (node, until) in &busy_until {
            if *until <= end {
                lab.resume(*node);
            }
        }
        busy_until.retain(|_, until| *until > end);
        assert!((1..=3).all(|id| lab.node(NodeId(id)).unwrap().status().unreachable.is_empty()));
    }
    assert!(total >= 3 * SHARDS, "only {total} snapshots");
}

/// Node 3 returns after it has missed this many values, over links of 1 MB/s with a queue of half a second.
/// With the default chunk size, that corresponds to 64 MB/s and the host's queue of 32 MiB.
fn catch_up(lab: &mut Lab<Node>, keys: std::ops::Range<u64>) {
    const VALUE_BYTES: usize = 2_000;
    lab.crash(NodeId(3));
    lab.run(Duration::from_secs(4));
    for key in keys.clone() {
        put(lab, key, VALUE_BYTES);
        wait_for_write(lab);
    }
    lab.run(Duration::from_secs(2));

    let now = Rc::new(Cell::new(lab.now()));
    let sent = Rc::new(Cell::new(0));
    let free_at = Rc::new(RefCell::new(BTreeMap::<NodeId, Time>::new()));
    let clock = Rc::clone(&now);
    let count = Rc::clone(&sent);
    let links = Rc::clone(&free_at);
    lab.delay(move |from, to, message| {
        if to != NodeId(3) {
            return Duration::from_millis(1);
        }
        let bytes = postcard::to_vec(message).unwrap().len();
        count.set(count.get() + bytes);
        let mut links = links.borrow_mut();
        let free_at = links.entry(from).or_insert(clock.get());
        *free_at = clock.get().max(*free_at) + Duration::from_micros(bytes as u64);
        free_at.since(clock.get())
    });

    lab.start(NodeId(3), config(3)).unwrap();
    let values_on_node_3 = |lab: &Lab<Node>| -> usize {
        let states = (1..=SHARDS).filter_map(|shard| lab.node(NodeId(3)).unwrap().state::<Blobs>(shard));
        states.map(|state| state.0.len()).sum()
    };
    let began = lab.now();
    let mut queue_max = Duration::ZERO;
    while (values_on_node_3(lab) as u64) < keys.end {
        assert!(
            lab.now().since(began) < Duration::from_secs(15),
            "it has only {} values",
            values_on_node_3(lab)
        );
        now.set(lab.now());
        lab.run(Duration::from_millis(2));
        queue_max = free_at.borrow().values().map(|at| at.since(lab.now())).fold(queue_max, Duration::max);
    }

    let sent = sent.get();
    let all = values_on_node_3(lab) * VALUE_BYTES;
    assert!(queue_max < Duration::from_millis(500), "messages were queued for {queue_max:?}");
    assert!(sent < all * 3 / 2, "{sent} bytes were sent for {all}");
    lab.delay(|_, _, _| Duration::from_millis(1));
    lab.run(Duration::from_secs(5));
}

#[test]
pub(crate) fn a_returning_node_catches_up_without_flooding_its_links() {
    let mut lab = started_lab(3, config);
    catch_up(&mut lab, 0..2_000); // from snapshots
    catch_up(&mut lab, 2_000..2_700); // from logs
}

/// With the default settings, Raft's backoff for a dropped chunk or append grows to 1.6 s. Node 3 has missed 128 MB,
/// which its two links of 1 Gbit/s carry in half a second. The quick tier scales all sizes and the rate down.
#[test]
pub(crate) fn the_link_to_a_returning_node_is_not_idle_while_shards_wait_for_their_turn() {
    const KEYS: u64 = 1_280;
    let scale = if is_full() { 1 } else { 16 };
    let config = |id| {
        let mut config = Config::new::<Blobs>(NodeId(id), [1, 2, 3].map(NodeId));
        config.settings.piece_bytes /= scale;
        config.settings.snapshot_log_bytes_min /= scale;
        config
    };
    let mut lab = started_lab(3, config);

    lab.crash(NodeId(3));
    lab.run(Duration::from_secs(4));
    for key in 0..KEYS {
        put(&mut lab, key, 100_000 / scale);
        wait_for_write(&mut lab);
    }
    lab.run(Duration::from_secs(2));

    let size_of = |message: &Message| postcard::to_vec(message).unwrap().len();
    let mut links = NarrowLinks::new(125_000_000 / scale, size_of);
    lab.start(NodeId(3), config(3)).unwrap();
    links.run(&mut lab, Duration::from_millis(1_500));

    let node = lab.node(NodeId(3)).unwrap();
    let shards = node.status().parts;
    let states = shards.iter().filter_map(|shard| node.state::<Blobs>(shard.id));
    assert_eq!(states.map(|state| state.0.len() as u64).sum::<u64>(), KEYS);
}

/// The leader of each shard, according to node 1.
fn leaders(lab: &Lab<Node>) -> Vec<Option<u64>> {
    lab.node(NodeId(1)).unwrap().status().parts.iter().map(|shard| shard.leader).collect()
}

/// Node 3 catches up after a restart or a partition, while clients write to the other two. With the default
/// chunk size, these sizes correspond to 100 MB over links of 100 Mbit/s.
fn write_while_node_3_catches_up(is_restarted: bool) {
    const KEYS: u64 = 800;
    let mut lab = started_lab(3, config);
    let preferred = leaders(&lab);
    lab.lose(|from, to, _| from == NodeId(3) || to == NodeId(3));
    lab.run(Duration::from_secs(4));
    for key in 0..KEYS {
        put(&mut lab, key, 2_000);
        wait_for_write(&mut lab);
    }
    lab.run(Duration::from_secs(2));
    lab.lost();
    if is_restarted {
        lab.start(NodeId(3), config(3)).unwrap();
    }

    let mut links = NarrowLinks::new(200_000, |message| postcard::to_vec(message).unwrap().len());
    let mut pending = BTreeMap::new();
    let mut current = leaders(&lab);
    let mut slowest = Duration::ZERO;
    for nth in 0..450 {
        let write = Command::write::<Blobs>(KEYS + nth, vec![7; 500].into());
        pending.insert(lab.submit(NodeId(1 + nth % 2), write), lab.now());
        links.run(&mut lab, Duration::from_millis(20));

        for (_, event) in lab.take_events() {
            let Event::Done { tag, result: Ok(_) } = event else { panic!("{event:?}") };
            slowest = slowest.max(lab.now().since(pending.remove(&tag).unwrap()));
        }

        // A shard's leadership moves only to its preferred node, and stays there.
        for (shard, leader) in leaders(&lab).into_iter().enumerate() {
            if leader.is_some() && leader != current[shard] {
                assert_eq!(leader, preferred[shard], "the leadership of shard {shard} bounces");
                current[shard] = leader;
            }
        }
    }

    let longest_wait = pending.values().map(|at| lab.now().since(*at)).fold(slowest, Duration::max);
    assert!(longest_wait < Duration::from_millis(500), "a write took {longest_wait:?}");
    assert_eq!(current, preferred);
}

#[test]
pub(crate) fn leadership_returns_to_a_node_only_once_its_link_is_free() {
    write_while_node_3_catches_up(true);
    write_while_node_3_catches_up(false);
}

fn config_with_tiny_chunks(id: u64) -> Config {
    let mut config = Config::new::<Blobs>(NodeId(id), [1, 2, 3].map(NodeId));
    config.settings.layout = Layout::Hash(18);
    config.settings.piece_bytes = 256;
    config.settings.snapshot_log_bytes_min = 64 << 20;
    config
}

/// Node 3 is so far away that it always lags in the busy shards. Their reservations overlap, so some of the bytes
/// that may be in flight to it are always reserved. Returns one key of each busy shard.
fn cluster_with_a_distant_node() -> (Lab<Node>, Vec<u64>) {
    let mut lab = started_lab(3, config_with_tiny_chunks);
    let node = lab.node(NodeId(1)).unwrap();
    let shards = node.status().parts;
    let led = shards.iter().filter(|shard| shard.nodes[0] == 1).take(3);
    let busy = led.map(|shard| (0..200).find(|key| node.part_of(key) == Some(shard.id)).unwrap()).collect();

    lab.delay(|_, to, _| Duration::from_millis(if to == NodeId(3) { 303 } else { 1 }));
    (lab, busy)
}

fn load(lab: &mut Lab<Node>, busy: &[u64], millis: usize) {
    for key in busy.iter().cycle().take(millis / 3) {
        put(lab, *key, 8_000);
        lab.run(Duration::from_millis(3));
    }
}

#[test]
pub(crate) fn a_busy_shard_does_not_keep_the_others_from_catching_up() {
    const KEYS: u64 = 200;
    let (mut lab, busy) = cluster_with_a_distant_node();
    load(&mut lab, &busy, 1_000);

    // A short loss of messages leaves node 3 behind in all shards.
    lab.lose(|_, to, _| to == NodeId(3));
    for key in 0..KEYS {
        put(&mut lab, key, 100);
    }

    load(&mut lab, &busy, 100);
    lab.lose(|_, _, _| false);
    for key in 0..KEYS {
        put(&mut lab, key, 100);
    }

    load(&mut lab, &busy, 5_000);
    let states = (1..=18).filter_map(|shard| lab.node(NodeId(3)).unwrap().state::<Blobs>(shard));
    assert_eq!(states.map(|state| state.0.len() as u64).sum::<u64>(), KEYS);
}

#[test]
pub(crate) fn a_busy_shard_does_not_keep_a_distant_node_from_leading() {
    let (mut lab, busy) = cluster_with_a_distant_node();
    let preferred = leaders(&lab);
    lab.crash(NodeId(3));
    lab.run(Duration::from_secs(4));
    assert_ne!(leaders(&lab), preferred);

    lab.start(NodeId(3), config_with_tiny_chunks(3)).unwrap();
    load(&mut lab, &busy, 10_000);
    assert_eq!(leaders(&lab), preferred);
}
