//! Databases that take time, and links whose latency changes. Clients are slowed down, but never cut off.
//!
//! The settings are the default ones, except that all sizes are divided by `SCALE`.

use std::{collections::BTreeSet, time::Duration};

use quorate_machine::{NodeId, Rng, Time};
use quorate_replica::{Command, Config, Failure, persistent::Settings};
use quorate_sim::depth::is_full;

use crate::{
    databases::{Cluster, PendingCommand, TICK, config},
    ledger::Costs,
    persistent::{ALL, SECOND},
};

const SCALE: usize = 16;
const MB: u64 = 1_000_000 / SCALE as u64;
const WRITE_BYTES: u64 = MB / 10;
const LOG_BYTES_MAX: usize = (256 << 20) / SCALE;

fn scaled_defaults(id: NodeId) -> Config {
    let mut config = Config::new(quorate_raft::Config::new(id, config(id).raft.voters));
    config.snapshot_log_bytes_min /= SCALE as u64;
    let raft = &mut config.raft;

    for bytes in [
        &mut raft.log_bytes_max,
        &mut raft.proposal_bytes_max,
        &mut raft.batch_bytes_max,
        &mut raft.inflight_bytes_max,
        &mut raft.snapshot_part_bytes_max,
    ] {
        *bytes /= SCALE;
    }

    config
}

/// What happens to the third node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum ThirdNode {
    #[default]
    Runs,
    IsDown,
    /// It needs a snapshot of 150 MB.
    Returns,
}

#[derive(Clone, Copy, Debug, Default)]
struct Schedule {
    seed: u64,
    /// The costs of the leader, a follower and the third node.
    costs: [Costs; 3],
    third: ThirdNode,
    /// The one-way latency of the third node's links, from half a second after its return.
    later_latency: Option<Duration>,
    /// The bytes per second that clients submit without waiting for results.
    load: u64,
}

impl Schedule {
    fn draw(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let mut pick = |choices: &[u64]| choices[usize::try_from(rng.below(choices.len() as u64)).unwrap()];
        let is_uniform = pick(&[0, 1]) == 1;

        let mut costs = [(); 3].map(|()| Costs {
            apply_rate: pick(&[0, 0, 0, 3, 10]) * MB,
            scan_rate: pick(&[0, 30, 100]) * MB,
            sync: Duration::from_millis(pick(&[0, 20, 1_000])),
        });
        if is_uniform {
            costs = [costs[0]; 3];
        }

        let third = match seed % 4 {
            0 => ThirdNode::Runs,
            1 => ThirdNode::IsDown,
            _ => ThirdNode::Returns,
        };
        let later_latency = (pick(&[0, 1]) == 1).then_some(Duration::from_millis(50));
        Self { seed, costs, third, later_latency, load: pick(&[1, 5, 20]) * MB }
    }

    /// A cluster with these costs, its leader, a follower and the third node.
    fn start(&self) -> (Cluster, [NodeId; 3]) {
        let mut cluster = Cluster::with(self.seed, scaled_defaults, |settings| {
            settings.trailing_log_bytes = (32 << 20) / SCALE as u64;
            settings.stream_bytes_per_second = (100 << 20) / SCALE as u64;
            settings.stream_timeout = 60 * SECOND;
        });
        cluster.time_per_byte.set(Duration::ZERO);
        cluster.run(2 * SECOND);

        // The leader comes first.
        let mut nodes = ALL;
        nodes.sort_by_key(|id| Some(*id) != cluster.leader());
        if self.third != ThirdNode::Runs {
            cluster.kill(nodes[2]);
        }
        if self.third == ThirdNode::Returns {
            run_second(&mut cluster, 75 * MB, Readers::None);
            run_second(&mut cluster, 75 * MB, Readers::None);
            cluster.run(SECOND);
            cluster.start(nodes[2]).unwrap();
        }

        for (id, costs) in nodes.into_iter().zip(self.costs) {
            if cluster.running().contains(&id) {
                cluster.ledger(id).set_costs(costs);
            }
        }

        cluster.run(SECOND / 2);
        cluster.distant.set(self.later_latency.map(|latency| (nodes[2], latency)));
        (cluster, nodes)
    }

    /// Whether a node could apply four times the load.
    fn keeps_up(&self, node: usize) -> bool {
        self.costs[node].apply_rate == 0 || self.costs[node].apply_rate >= 4 * self.load
    }

    fn check(&self, seconds: u32) {
        let (mut cluster, [leader, _, third]) = self.start();
        let status = |cluster: &Cluster, id| cluster.lab.node(id).unwrap().raft().status();
        let term = status(&cluster, leader).term;
        let mut idle_seconds = 0;
        let is_responsive = self.keeps_up(0) && self.keeps_up(1) && self.costs[0].sync < SECOND;

        for _ in 0..seconds {
            let Completed { writes, reads } = run_second(&mut cluster, self.load, Readers::One);
            idle_seconds = if writes == 0 { idle_seconds + 1 } else { 0 };
            assert!(idle_seconds < 5, "no write is acknowledged: {self:?}");
            assert!(!is_responsive || reads > 20, "only {reads} reads in a second: {self:?}");
            assert_eq!(status(&cluster, leader).term, term, "the leader has changed: {self:?}");

            for id in cluster.running() {
                assert!(
                    status(&cluster, id).log_bytes < LOG_BYTES_MAX * 3 / 4,
                    "{id} has a long log: {self:?}"
                );
            }
        }

        let failed = |failure| cluster.failures.iter().filter(|other| **other == failure).count() as u64;
        // When a cluster first slows down, it has admitted the writes of about a second.
        assert!(failed(Failure::Unknown) <= self.load / WRITE_BYTES, "writes time out: {self:?}");

        if (0..3).all(|node| self.keeps_up(node)) {
            assert_eq!(cluster.failures, [], "{self:?}");
            // A stream has at most 2 MiB in flight, which is too little for the highest load on a long link.
            let is_stream_fast_enough = self.later_latency.is_none() || self.load < 20 * MB;
            if self.third != ThirdNode::IsDown && is_stream_fast_enough {
                let lag =
                    status(&cluster, leader).last.index.distance_from(status(&cluster, third).last.index);
                assert!(lag <= self.load / WRITE_BYTES, "the third node lacks {lag} entries: {self:?}");
            }
        }
    }
}

/// How many clients read on the leader. Each waits for one read before it begins the next.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Readers {
    None,
    One,
}

struct Completed {
    writes: usize,
    reads: u64,
}

/// Runs for one second, during which these bytes are written on the leader.
fn run_second(cluster: &mut Cluster, bytes: u64, readers: Readers) -> Completed {
    let leader = cluster.leader().unwrap();
    let before = cluster.acknowledged.len();
    let ticks = u64::try_from(SECOND.as_millis() / TICK.as_millis()).unwrap();
    let writes = bytes / WRITE_BYTES;

    let mut reads = 0;
    for tick in 0..ticks {
        for _ in writes * tick / ticks..writes * (tick + 1) / ticks {
            cluster.write(leader, usize::try_from(WRITE_BYTES).unwrap());
        }

        let is_read =
            |(_, command): &(NodeId, PendingCommand)| matches!(command, PendingCommand::Read { .. });
        if readers == Readers::One && tick % 5 == 0 && !cluster.waiting.values().any(is_read) {
            cluster.read(leader, Command::Read(|ledger| ledger.applied));
            reads += 1;
        }
        cluster.tick();
    }

    Completed { writes: cluster.acknowledged.len() - before, reads }
}

#[test]
pub(crate) fn random_costs_slow_clients_down_but_never_cut_them_off() {
    let (seeds, seconds) = if is_full() { (48, 40) } else { (1, 8) };
    for seed in 0..seeds {
        Schedule::draw(seed).check(seconds);
    }
}

/// How long a fixed schedule runs.
fn seconds() -> u32 {
    if is_full() { 20 } else { 10 }
}

const NO_COSTS: Costs = Costs { apply_rate: 0, scan_rate: 0, sync: Duration::ZERO };

#[test]
pub(crate) fn a_slow_follower_that_the_quorum_needs_throttles_writes() {
    let costs = [NO_COSTS, Costs { apply_rate: 10 * MB, ..NO_COSTS }, NO_COSTS];
    Schedule { costs, third: ThirdNode::IsDown, load: 20 * MB, ..Schedule::default() }.check(seconds());
}

#[test]
pub(crate) fn an_overloaded_cluster_keeps_its_leader() {
    Schedule { costs: [Costs { apply_rate: 5 * MB, ..NO_COSTS }; 3], load: 20 * MB, ..Schedule::default() }
        .check(seconds());
}

#[test]
pub(crate) fn a_follower_catches_up_although_syncs_take_a_second() {
    let costs = [Costs { sync: SECOND, ..NO_COSTS }; 3];
    Schedule { costs, third: ThirdNode::Returns, load: 20 * MB, ..Schedule::default() }.check(seconds());
}

#[test]
pub(crate) fn a_slow_scan_does_not_starve_the_leaders_clients() {
    let costs = [Costs { scan_rate: 30 * MB, ..NO_COSTS }; 3];
    Schedule { costs, third: ThirdNode::Returns, load: MB, ..Schedule::default() }.check(seconds());
}

#[test]
pub(crate) fn a_stream_recovers_its_speed_after_the_latency_has_risen() {
    let later_latency = Some(Duration::from_millis(50));
    Schedule { third: ThirdNode::Returns, later_latency, load: MB, ..Schedule::default() }.check(seconds());
}

/// In each second, a follower gets 20 MB of writes, and the leader ten small ones.
fn check_light_client_is_served(schedule: Schedule) {
    let (mut cluster, [leader, follower, _]) = schedule.start();
    for period in 0..seconds() / 5 {
        for tick in 0..5 * SECOND.as_millis() / TICK.as_millis() {
            if tick % 5 < 2 {
                cluster.write(follower, usize::try_from(WRITE_BYTES).unwrap());
            }
            if tick % 50 == 0 {
                cluster.write(leader, 10);
            }
            cluster.tick();
        }

        let acknowledged = cluster.acknowledged_on.remove(&leader).unwrap_or(0);
        assert!(acknowledged >= 10, "{acknowledged} of 50 writes in period {period}");
        assert!(cluster.lab.node(leader).unwrap().raft().status().log_bytes < LOG_BYTES_MAX * 3 / 4);
    }

    assert!(!cluster.failures.contains(&Failure::Unknown));
}

#[test]
pub(crate) fn the_clients_of_one_node_do_not_cut_off_those_of_another() {
    let costs = [NO_COSTS, Costs { apply_rate: 10 * MB, ..NO_COSTS }, NO_COSTS];
    check_light_client_is_served(Schedule { costs, third: ThirdNode::IsDown, ..Schedule::default() });
}

#[test]
pub(crate) fn a_slow_leader_throttles_forwarded_writes() {
    let costs = [Costs { apply_rate: 10 * MB, ..NO_COSTS }, NO_COSTS, NO_COSTS];
    check_light_client_is_served(Schedule { costs, ..Schedule::default() });
}

/// What a sync of a database has made durable, and when it began.
#[derive(Debug)]
struct Synced {
    writes: u64,
    at: Time,
}

/// A cluster that has elected a leader, and whose links have no limit.
fn cluster_with_default_sizes(settings: fn(&mut Settings)) -> Cluster {
    let defaults = |id| Config::new(quorate_raft::Config::new(id, config(id).raft.voters));
    let mut cluster = Cluster::with(1, defaults, settings);
    cluster.time_per_byte.set(Duration::ZERO);
    cluster.run(3 * SECOND);
    cluster
}

/// The leader of a cluster with the default sizes gets a write of 100 kB in each tick. Returns its syncs.
fn syncs_under_load(settings: fn(&mut Settings), costs: Costs, ticks: usize) -> Vec<Synced> {
    let mut cluster = cluster_with_default_sizes(settings);
    let leader = cluster.leader().unwrap();
    cluster.ledger(leader).set_costs(costs);

    let mut syncs = Vec::new();
    for _ in 0..ticks {
        let before = cluster.ledger(leader).synced();
        cluster.write(leader, 100_000);
        cluster.tick();

        let writes = cluster.ledger(leader).synced() - before;
        if writes > 0 {
            syncs.push(Synced { writes, at: cluster.lab.now() });
        }
    }

    syncs
}

#[test]
pub(crate) fn a_database_syncs_early_after_large_writes() {
    let syncs = syncs_under_load(|_| {}, NO_COSTS, 75);
    assert_eq!(syncs.len(), 4, "{syncs:?}");
    assert!(syncs.iter().all(|sync| (14..=18).contains(&sync.writes)), "{syncs:?}");
}

#[test]
pub(crate) fn all_nodes_sync_early_at_the_same_entries() {
    let mut cluster = cluster_with_default_sizes(|_| {});
    let leader = cluster.leader().unwrap();
    let follower = ALL.into_iter().find(|id| *id != leader).unwrap();

    // The follower misses a timed sync, so its last sync is half a period before that of the others.
    cluster.kill(follower);
    for _ in 0..8 {
        cluster.write(leader, 100_000);
    }
    cluster.run(2 * SECOND);
    cluster.start(follower).unwrap();

    for _ in 0..70 {
        cluster.write(leader, 100_000);
        cluster.tick();
    }

    let on_leader = cluster.ledger(leader).synced();
    let on_follower = cluster.ledger(follower).synced();
    assert!(on_leader > 50, "the leader has synced only {on_leader} writes");
    assert!(on_leader.abs_diff(on_follower) <= 2, "they have synced {on_leader} and {on_follower} writes");
}

#[test]
pub(crate) fn an_early_sync_does_not_directly_follow_a_timed_one() {
    let mut cluster = cluster_with_default_sizes(|_| {});
    let leader = cluster.leader().unwrap();

    // A period has 16 entries of this size, so the timer syncs shortly before the first one ends.
    for _ in 0..12 {
        cluster.write(leader, 100_000);
    }
    cluster.run(2 * SECOND);
    let by_timer = cluster.ledger(leader).synced();

    for _ in 0..12 {
        cluster.write(leader, 100_000);
        cluster.tick();
    }
    assert_eq!(cluster.ledger(leader).synced(), by_timer);
}

#[test]
fn writes_of_a_megabyte_are_synced_in_pairs() {
    let mut cluster = cluster_with_default_sizes(|_| {});
    let leader = cluster.leader().unwrap();

    let mut synced_totals = BTreeSet::new();
    for _ in 0..40 {
        cluster.write(leader, 1_000_000);
        cluster.tick();
        synced_totals.insert(cluster.ledger(leader).synced());
    }
    assert!((18..=22).contains(&synced_totals.len()), "{synced_totals:?}");
}

#[test]
pub(crate) fn a_longer_sync_interval_allows_more_unsynced_writes() {
    let syncs = syncs_under_load(|settings| settings.sync_interval = 2 * SECOND, NO_COSTS, 75);
    assert_eq!(syncs.len(), 2, "{syncs:?}");
    assert!(syncs.iter().all(|sync| (30..=34).contains(&sync.writes)), "{syncs:?}");
}

#[test]
pub(crate) fn early_syncs_take_at_most_half_of_the_time() {
    let sync = Duration::from_millis(60);
    let syncs = syncs_under_load(|_| {}, Costs { sync, ..NO_COSTS }, 160);
    assert!(syncs.len() >= 2, "{syncs:?}");
    for pair in syncs.windows(2) {
        assert!(pair[1].at.since(pair[0].at) + TICK >= 2 * sync, "{syncs:?}");
    }
}
