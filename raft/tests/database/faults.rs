//! Two minutes of random faults, after which every node must catch up under steady writes.

use std::time::Duration;

use quorate_machine::Rng;
use quorate_raft::{Command, Event, Index, NodeId, Time};

use super::{
    cluster::{Cluster, Settings, TICK},
    recipe::Result,
};

pub(super) fn run(seed: u64) -> Result<Cluster> {
    let mut rng = Rng::new(seed).fork(1);
    let mut cluster = Cluster::new(draw_settings(&mut rng), seed)?;
    cluster.set_network(0, true);

    while cluster.lab.now() < Time::ZERO + Duration::from_secs(120) {
        inject(&mut cluster, &mut rng)?;
        cluster.repair();

        // Many crashes follow a fetch closely, before or after the WAL has the snapshot.
        cluster.run_until(rng.span(TICK..Duration::from_secs(4)), |it| ending_fetch(it).is_some())?;
        let Some(id) = ending_fetch(&cluster) else { continue };
        if rng.below(2) == 0 {
            cluster.run(rng.span(TICK..TICK * 8))?;
            cluster.crash(id);
            cluster.start(id)?;
        }
    }

    heal(&mut cluster)?;
    Ok(cluster)
}

fn draw_settings(rng: &mut Rng) -> Settings {
    let mut settings = Settings::new([1, 3, 10, 40][rng.below(4) as usize]);
    settings.voters = 3 + 2 * rng.below(2);
    settings.takes_checkpoints = rng.below(2) == 0;
    if rng.below(3) == 0 {
        settings.is_incremental = true;
        settings.log_bytes_max = 64 << 20;
    }
    settings
}

/// The node whose transfer ends in the next tick.
fn ending_fetch(cluster: &Cluster) -> Option<NodeId> {
    let is_ending = |left: Duration| !left.is_zero() && left <= TICK;
    let mut nodes = cluster.nodes.iter();
    let (id, _) = nodes.find(|(_, node)| node.transfer().is_some_and(|transfer| is_ending(transfer.left)))?;
    Some(*id)
}

fn inject(cluster: &mut Cluster, rng: &mut Rng) -> Result<()> {
    let count = cluster.nodes.len() as u64;
    let id = NodeId(rng.below(count));
    if !cluster.is_up(id) {
        return cluster.start(id);
    }

    match rng.below(16) {
        0 | 1 => cluster.crash(id),
        2 => cluster.set_network(rng.draw(), true),
        3 => cluster.set_network(1 << cluster.leader().unwrap_or(id).0, true),
        4..8 => cluster.set_network(0, true),
        8 => cluster.submit_to_leader(Command::TransferLeadership(None)),
        9 if cluster.has_all_members() && cluster.nodes.keys().all(|id| has_wal(cluster, *id)) => {
            cluster.crash(id);
            cluster.lose_wal(id);
            cluster.lose_database(id);
        }
        10 if count == cluster.settings.voters => {
            cluster.start(NodeId(count))?;
            cluster.add_voter(NodeId(count));
        }
        11..14 => {
            let upto = cluster.raft(id).status().delivered;
            cluster.on_event(id, &Event::SnapshotNeeded { upto })?;
        }
        14 => cluster.lab.delay_disk(id, rng.span(Duration::ZERO..Duration::from_millis(60))),
        _ => {}
    }
    Ok(())
}

/// Whether the node runs, and would still count as a voter after a crash.
fn has_wal(cluster: &Cluster, id: NodeId) -> bool {
    let has_entries = cluster.lab.disk(id).is_some_and(|image| image.last() > Index::ZERO);
    has_entries && cluster.is_up(id)
}

fn heal(cluster: &mut Cluster) -> Result<()> {
    let ids: Vec<NodeId> = cluster.nodes.keys().copied().collect();
    cluster.set_network(0, false);
    for id in &ids {
        if !cluster.is_up(*id) {
            cluster.start(*id)?;
        }
    }

    let limit = cluster.settings.transfer * 3 + Duration::from_secs(30);
    let before = cluster.history.writes_acknowledged;
    assert!(cluster.run_until(limit, |it| it.history.writes_acknowledged > before + 40)?, "no writes");

    let deadline = cluster.lab.now() + limit;
    while !cluster.has_all_members() {
        assert!(cluster.lab.now() < deadline, "a node is not added");
        cluster.repair();
        cluster.run(Duration::from_secs(1))?;
    }
    assert!(cluster.run_until(limit, |it| ids.iter().all(|id| it.has_caught_up(*id)))?, "a node lags");

    cluster.is_writing = false;
    cluster.run(Duration::from_secs(2))?;
    for (id, node) in &cluster.nodes {
        assert_eq!(node.database().state, cluster.history.last_state());
        assert!(node.transfer().is_none(), "{id} still has the files of a fetch");
        assert_eq!(cluster.raft(*id).status().outstanding, 0, "{id} still has commands");

        let members = cluster.raft(*id).members();
        assert!(members.target() == ids && !members.are_changing(), "{members:?}");
    }
    Ok(())
}
