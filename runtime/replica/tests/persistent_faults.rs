//! Persistent state machines under random faults: crashes, power failures, replaced members, slow databases,
//! and a bad network.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use quorate_machine::{NodeId, Rng, Time};
use quorate_replica::{Change, Command, Config, Event, persistent::Message};
use quorate_sim::depth::is_full;

use crate::{
    databases::{Cluster, TICK, config},
    persistent::SECOND,
};

const LARGE_WRITE_BYTES: usize = 400_000;
const TRAILING_LOG_BYTES: usize = 8 << 20;

#[test]
pub(crate) fn no_write_is_lost_and_all_members_catch_up() {
    let mut reached = Reached::default();
    let (seeds, faults) = if is_full() { (20, 40) } else { (1, 15) };
    for seed in 0..seeds {
        println!("seed {seed}");
        Run::new(Cluster::new(seed), &mut reached).run_with_faults(faults);
    }

    println!("{reached:?}");
    assert!(reached.acknowledged > 0, "{reached:?}");

    if is_full() {
        assert!(reached.installs > seeds, "{reached:?}");
        assert!(reached.replaced > seeds, "{reached:?}");
        assert!(reached.ahead_of_log > 0, "{reached:?}");
    }
}

/// The size after which a database syncs early is no setting, so it cannot be scaled down.
#[test]
pub(crate) fn no_write_is_lost_while_databases_sync_early() {
    let mut reached = Reached::default();
    let seeds = if is_full() { 20 } else { 1 };
    for seed in 0..seeds {
        println!("seed {seed}");
        let cluster = Cluster::with(seed, with_large_log, |_| {});
        cluster.time_per_byte.set(Duration::from_nanos(10));
        Run { has_large_writes: true, ..Run::new(cluster, &mut reached) }.run_with_faults(8);
    }

    println!("{reached:?}");
    assert!(reached.early_syncs > 0, "{reached:?}");
    if is_full() {
        assert!(reached.crashes_after_early_sync > 0, "{reached:?}");
        assert!(reached.installs > 0, "{reached:?}");
    }
}

/// A compaction is due when the log exceeds its trailing part by half of `snapshot_log_bytes_min` or more.
fn with_large_log(id: NodeId) -> Config {
    let mut raft = quorate_raft::Config::new(id, config(id).raft.voters);
    raft.log_bytes_max = 4 * TRAILING_LOG_BYTES;
    Config { snapshot_log_bytes_min: TRAILING_LOG_BYTES as u64 / 2, ..Config::new(raft) }
}

#[derive(Debug, Default)]
struct Reached {
    acknowledged: usize,
    crashes: u64,
    /// Crashes after which the database had entries beyond the WAL.
    ahead_of_log: u64,
    replaced: u64,
    installs: u64,
    /// Syncs that neither the interval nor a compaction has caused.
    early_syncs: u64,
    /// Crashes of a node whose latest sync was an early one.
    crashes_after_early_sync: u64,
}

/// The latest sync of a node's database.
#[derive(Clone, Copy)]
struct LatestSync {
    index: u64,
    at: Time,
    is_early: bool,
}

struct Run<'a> {
    cluster: Cluster,
    reached: &'a mut Reached,
    last_id: u64,
    has_large_writes: bool,
    syncs: BTreeMap<NodeId, LatestSync>,
    /// Lost messages that arrive after all.
    late: VecDeque<(NodeId, NodeId, Message)>,
}

impl<'a> Run<'a> {
    fn new(cluster: Cluster, reached: &'a mut Reached) -> Self {
        Self {
            cluster,
            reached,
            last_id: 3,
            has_large_writes: false,
            syncs: BTreeMap::new(),
            late: VecDeque::new(),
        }
    }

    fn run_with_faults(mut self, faults: usize) {
        self.isolate(None);
        for _ in 0..faults {
            self.inject_fault();
            let duration = self.cluster.rng.span(TICK..Duration::from_millis(1500));
            for _ in 0..duration.as_millis() / TICK.as_millis() {
                self.tick();
            }
        }

        let members = self.heal();
        self.cluster.settle_and_check(&members);
        let broken = self.cluster.incidents.iter().find(|(_, event)| matches!(event, Event::Broken(_)));
        assert!(broken.is_none(), "{broken:?}");

        for id in self.cluster.running() {
            self.cluster.kill(id);
        }

        self.reached.installs += self.cluster.installed_before;
        self.reached.acknowledged += self.cluster.acknowledged.len();
    }

    fn tick(&mut self) {
        if let Some(node) = self.pick(&self.cluster.running()) {
            match self.cluster.rng.below(200) {
                0 => self.cluster.write(node, 2500), // longer than a chunk
                1..=24 => self.cluster.write(node, 200),
                25..=28 => self.cluster.read(node, Command::ReadBarrier),
                29..=32 => self.cluster.read(node, Command::Read(|ledger| ledger.applied)),
                33..=40 => self.deliver_late(),
                41..=44 if self.has_large_writes => self.cluster.write(node, LARGE_WRITE_BYTES),
                _ => {}
            }
        }

        self.cluster.tick();

        if self.has_large_writes {
            for id in self.cluster.running() {
                self.observe_sync(id);
            }
        }
    }

    /// A sync counts as early if it comes well within the interval, and neither a compaction nor a stream can
    /// have asked for it.
    fn observe_sync(&mut self, id: NodeId) {
        let now = self.cluster.lab.now();
        let index = self.cluster.ledger(id).synced();
        let latest = self.syncs.entry(id).or_insert(LatestSync { index, at: now, is_early: false });
        if index == latest.index {
            return;
        }

        let raft = self.cluster.lab.node(id).unwrap().raft();
        let snapshot = raft.status().snapshot.index;
        let has_short_log = raft.log_bytes_after(snapshot) < TRAILING_LOG_BYTES + TRAILING_LOG_BYTES / 4;
        let has_no_stream = self.cluster.counters(id).bytes_received == 0;
        let is_early = now.since(latest.at) < SECOND / 2 && has_short_log && has_no_stream;

        *latest = LatestSync { index, at: now, is_early };
        self.reached.early_syncs += u64::from(is_early);
    }

    /// Delivers a lost message, and keeps it so that it can be delivered again.
    fn deliver_late(&mut self) {
        self.late.extend(self.cluster.lab.lost());
        self.late.drain(..self.late.len().saturating_sub(200));
        if let Some((from, to, message)) = self.pick(&Vec::from(self.late.clone())) {
            self.cluster.lab.send(from, to, message);
        }
    }

    fn inject_fault(&mut self) {
        let up = self.cluster.running();
        let down = self.cluster.closed.keys().copied().collect::<Vec<_>>();
        let node = self.pick(&up);

        match (self.cluster.rng.below(12), node) {
            (0 | 1, Some(node)) if down.len() < 2 => self.crash(node),
            (2, _) => {
                for id in up {
                    self.crash(id);
                    self.cluster.start(id).unwrap();
                }
            }
            (3, _) => self.isolate(node),
            (4, _) => self.isolate(None),
            (5, Some(node)) => {
                let until = self.cluster.lab.now() + self.cluster.rng.span(TICK..Duration::from_secs(3));
                self.cluster.busy_until.insert(node, until);
            }
            (6, Some(node)) => {
                let takes = self.cluster.rng.span(TICK..Duration::from_millis(60));
                self.cluster.lab.delay_disk(node, takes);
            }
            (7 | 8, _) => self.replace(),
            _ => {
                for id in down {
                    self.cluster.start(id).unwrap();
                }
            }
        }
    }

    fn crash(&mut self, id: NodeId) {
        if self.cluster.rng.below(3) == 0 {
            self.cluster.kill(id);
        } else {
            self.cluster.cut_power(id);
        }

        self.reached.crashes += 1;
        let is_after_early_sync = self.syncs.remove(&id).is_some_and(|sync| sync.is_early);
        self.reached.crashes_after_early_sync += u64::from(is_after_early_sync);

        let wal = self.cluster.lab.disk(id).unwrap().last().0;
        self.reached.ahead_of_log += u64::from(self.cluster.closed[&id].applied > wal);
    }

    /// Loses one message in fifty, and all messages from and to `node`.
    fn isolate(&mut self, node: Option<NodeId>) {
        let mut rng = Rng::new(self.cluster.rng.draw());
        self.cluster
            .lab
            .lose(move |from, to, _| node == Some(from) || node == Some(to) || rng.below(50) == 0);
    }

    /// Replaces a member by a new node.
    fn replace(&mut self) {
        let Some((leader, members)) = self.settled() else { return };
        self.last_id += 1;
        let old = self.pick(&members).unwrap();
        let new = NodeId(self.last_id);
        self.cluster.start(new).unwrap();
        self.cluster
            .ask(leader, Command::Change(Change { add: vec![(new, "new".into())], remove: vec![old] }));
        self.reached.replaced += 1;
    }

    /// Ends all faults, and lets the members catch up while clients write.
    fn heal(&mut self) -> Vec<NodeId> {
        self.cluster.lab.lose(|_, _, _| false);
        while let Some(id) = self.cluster.closed.keys().next().copied() {
            self.cluster.start(id).unwrap();
        }

        for _ in 0..30 {
            self.cluster.run_with_writes(Duration::from_secs(1), 200);
            let Some((leader, members)) = self.settled() else { continue };
            let committed = |id: &NodeId| self.cluster.lab.node(*id).unwrap().raft().status().committed.0;
            if members.iter().all(|id| committed(id) + 10 > committed(&leader)) {
                return members;
            }
        }

        panic!("the members do not catch up");
    }

    /// The leader and the members, unless they are changing.
    fn settled(&self) -> Option<(NodeId, Vec<NodeId>)> {
        let leader = self.cluster.leader()?;
        let raft = self.cluster.lab.node(leader)?.raft();
        raft.are_members_settled().then(|| (leader, raft.members().target()))
    }

    fn pick<T: Clone>(&mut self, from: &[T]) -> Option<T> {
        from.get(usize::try_from(self.cluster.rng.below(from.len().max(1) as u64)).unwrap()).cloned()
    }
}
