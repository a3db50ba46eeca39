//! The cases in which a node returns, which measure the time and the bytes that it needs to catch up.

use std::{collections::VecDeque, ops::Range, time::Duration};

use bytes::Bytes;
use quorate_machine::{NodeId, Rng};

use super::table::Figure;
use crate::overload::{
    Clients, Cluster, Scenario, Snapshots, Workload,
    snapshot::{CHUNK_BYTES, MISSED_WRITES},
};

const MILLI: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);
/// How often the progress of the nodes is compared.
const STEP: Duration = Duration::from_millis(10);
/// A node has caught up when it has all that it has missed, and lags by at most this many steps.
const LAG_STEPS_MAX: usize = 20;
/// The measurement ends after this time, even if the node still lags.
const CATCH_UP_TIME_MAX: Duration = Duration::from_secs(60);

/// One follower misses writes. Before that, all nodes receive them for 100 to 200 ms.
#[derive(Clone, Copy, Debug)]
pub(super) struct Outage {
    pub(super) name: &'static str,
    scenario: Scenario,
    per_second: f64,
    duration: Duration,
    /// Whether the node is down. If not, it is only cut off.
    is_down: bool,
    /// How long after the last write the node returns. `None` if the writes go on while it catches up.
    pause: Option<Duration>,
}

const fn links(mbit: f64, round_trip_ms: u64, payload: usize, clients: Clients) -> Scenario {
    Scenario { round_trip: Duration::from_millis(round_trip_ms), clients, ..Scenario::lan(mbit, payload) }
}

impl Outage {
    /// The node misses 4 MB, and new writes take 40 % of its link.
    pub(super) const RESTART_ON_SLOW_LINK: Self = Self {
        name: "a restart on a slow link",
        scenario: links(10.0, 20, 4_000, Clients::OnLeader),
        per_second: 125.0,
        duration: Duration::from_secs(8),
        is_down: true,
        pause: None,
    };

    /// The node misses 32 MB, and returns to an idle cluster. Quiescent shards then all wake up together.
    pub(super) const RESTART_ON_LAN: Self = Self {
        name: "a restart on a LAN",
        scenario: links(1_000.0, 2, 50_000, Clients::OnLeader),
        per_second: 160.0,
        duration: Duration::from_secs(4),
        is_down: true,
        pause: Some(Duration::from_secs(4)),
    };

    /// The node misses 2 MB from all others, and has clients again as soon as it is back.
    pub(super) const PARTITION: Self = Self {
        name: "a partition of 2 s",
        scenario: links(1_000.0, 40, 10_000, Clients::OnAll),
        per_second: 100.0,
        duration: Duration::from_secs(2),
        is_down: false,
        pause: None,
    };

    /// The node misses the last 20 writes, so no later one reveals the gap.
    pub(super) const END_OF_BURST: Self = Self {
        name: "the end of a burst is lost",
        scenario: links(1_000.0, 2, 1_000, Clients::OnLeader),
        per_second: 1_000.0,
        duration: Duration::from_millis(20),
        is_down: false,
        pause: Some(STEP),
    };

    pub(super) fn measure<W: Workload>(self, seeds: Range<u64>) -> Vec<Figure> {
        let runs: Vec<_> = seeds.map(|seed| self.run::<W>(seed)).collect();
        figures(&runs)
    }

    fn run<W: Workload>(self, seed: u64) -> CatchUp {
        let mut cluster = Cluster::<W>::start(Scenario { seed, ..self.scenario });
        let late = cluster.last_follower();
        // The outage begins at any point between two ticks of a timer.
        cluster.offer(self.per_second, Rng::new(seed).span(100 * MILLI..200 * MILLI));
        cluster.forget_calls();

        let clients = cluster.clients.clone();
        cluster.clients.retain(|id| *id != late);
        cluster.cut_off = Some(late);
        if self.is_down {
            cluster.lab.crash(late);
        }
        cluster.offer(self.per_second, self.duration);
        if let Some(pause) = self.pause {
            cluster.run(pause);
        }

        let bytes_before = cluster.bytes_sent_to(late);
        cluster.clients = clients;
        cluster.cut_off = None;
        if self.is_down {
            cluster.start_node(late);
        }
        let load = if self.pause.is_none() { Some(self.per_second) } else { None };
        let time = catch_up(&mut cluster, late, load);
        cluster.run(SECOND / 2);

        let writes = cluster.calls.iter().filter(|call| call.is_write).count();
        CatchUp {
            time,
            bytes_sent: cluster.bytes_sent_to(late) - bytes_before,
            useful_bytes: writes * self.scenario.payload,
        }
    }
}

/// What one seed has measured.
struct CatchUp {
    time: Duration,
    /// What the node was sent after its return.
    bytes_sent: usize,
    /// What was written since the outage began.
    useful_bytes: usize,
}

fn figures(runs: &[CatchUp]) -> Vec<Figure> {
    let time = runs.iter().map(|run| run.time).sum::<Duration>() / runs.len() as u32;
    let bytes_sent: usize = runs.iter().map(|run| run.bytes_sent).sum();
    let useful_bytes: usize = runs.iter().map(|run| run.useful_bytes).sum();

    let margin = STEP.as_secs_f64() * 1e3;
    vec![
        Figure { margin, ..Figure::new("catching up, ms", time.as_secs_f64() * 1e3) },
        Figure::new("bytes per useful byte", bytes_sent as f64 / useful_bytes as f64),
    ]
}

/// Offers `load` writes per second, if any, and returns how long the node takes to catch up.
fn catch_up<W: Workload>(cluster: &mut Cluster<W>, late: NodeId, load: Option<f64>) -> Duration {
    let start = cluster.lab.now();
    // The best progress of any node at each of the last steps.
    let mut goals = VecDeque::from([cluster.progress().max(); LAG_STEPS_MAX]);

    loop {
        let time = cluster.lab.now().since(start);
        let progress = cluster.lab.node(late).map(W::progress);
        if progress >= goals[0] || time >= CATCH_UP_TIME_MAX {
            return time;
        }

        match load {
            Some(per_second) => cluster.offer(per_second, STEP),
            None => cluster.run(STEP),
        }
        goals.pop_front();
        goals.push_back(cluster.progress().max());
    }
}

/// A follower compacts its own log near the end of a snapshot transfer, which can discard the chunks that it has.
/// The leader must then send several windows of chunks again.
pub(super) fn measure_snapshot<W: Snapshots>(seed: u64) -> Vec<Figure> {
    const SNAPSHOT_BYTES: usize = 80_000_000;

    let mut cluster = Cluster::<W>::start(Scenario { seed, ..links(1_000.0, 2, 0, Clients::OnLeader) });
    let leader = cluster.clients[0];
    let late = cluster.last_follower();
    // The follower needs an entry to compact.
    cluster.submit();
    cluster.run(SECOND);

    cluster.cut_off = Some(late);
    for nth in 0..MISSED_WRITES {
        cluster.workload.write(&mut cluster.lab, leader, nth, Bytes::new());
    }
    cluster.run(2 * SECOND);
    let chunk = Bytes::from(vec![7; CHUNK_BYTES]);
    // Both others compact, because a node of the Paxos log can catch up from either.
    for id in Cluster::<W>::ids().filter(|id| *id != late) {
        W::compact(&mut cluster.lab, id, vec![chunk.clone(); SNAPSHOT_BYTES / CHUNK_BYTES]);
    }
    cluster.run(2 * SECOND);

    cluster.cut_off = None;
    let start = cluster.lab.now();
    while cluster.bytes_sent_to(late) < SNAPSHOT_BYTES / 8 * 7 {
        assert!(cluster.lab.now().since(start) < CATCH_UP_TIME_MAX, "the snapshot is not sent");
        cluster.run(STEP);
    }
    W::compact(&mut cluster.lab, late, vec![chunk]);
    let time = catch_up(&mut cluster, late, None);

    let run = CatchUp { time, bytes_sent: cluster.bytes_sent_to(late), useful_bytes: SNAPSHOT_BYTES };
    let mut figures = figures(&[run]);
    figures.push(Figure::new("most in flight, MB", cluster.bytes_in_flight_max(late) as f64 / 1e6));
    figures
}
