//! Nodes whose disks are restored from copies of different moments.

use std::collections::BTreeMap;

use quorate_machine::NodeId;
use quorate_quorum::Voters;
use quorate_raft::IgnoreReason;
use quorate_replica::{Broken, Command, Config, Event, Failure, Role, Seen, checks::Warnings};

use crate::{
    databases::Cluster,
    lab::{NodeEvent, ReadNumber, TextLab, Texts, started_lab},
    ledger::Ledger,
    persistent::{ALL, SECOND},
};

const NEWEST: NodeId = ALL[2];

fn config_of(id: NodeId) -> (Config, Texts) {
    (Config::new(quorate_raft::Config::new(id, Voters::majority(ALL).unwrap())), Texts::default())
}

/// A cluster in memory, and its leader.
fn running() -> (TextLab, NodeId) {
    let mut lab: TextLab = started_lab(0, &ALL, config_of);
    lab.run(2 * SECOND);
    let leader = ALL.into_iter().find(|id| lab.node(*id).unwrap().role() == Role::Leader).unwrap();
    (lab, leader)
}

fn write_five(lab: &mut TextLab, id: NodeId) {
    for _ in 0..5 {
        lab.submit(id, Command::Write("a".into()));
        lab.run(SECOND / 10);
    }
}

#[test]
pub(crate) fn a_node_with_another_history_breaks_and_serves_no_reads() {
    let (mut lab, leader) = running();
    let copies = [ALL[0], ALL[1]].map(|id| (id, lab.disk(id).unwrap().clone()));
    write_five(&mut lab, leader);
    lab.crash(NEWEST);
    for (id, copy) in copies {
        lab.crash(id);
        lab.replace_disk(id, copy);
        lab.start(id, config_of(id)).unwrap();
    }
    lab.run(2 * SECOND);
    lab.take_events();

    lab.start(NEWEST, config_of(NEWEST)).unwrap();
    let tag = lab.submit(NEWEST, Command::Read(ReadNumber(|texts: &Texts| texts.count)));
    lab.run(SECOND);
    let events = lab.take_events().into_iter().map(|(_, event)| event);
    let events: Vec<NodeEvent<Texts>> = events.filter(|event| !matches!(event, Event::Role { .. })).collect();
    let [failed, Event::Broken(Broken::Conflict { .. })] = &events[..] else { panic!("{events:?}") };
    assert_eq!(*failed, Event::Failed { tag, failure: Failure::Stopped });

    let node = lab.node(NEWEST).unwrap();
    assert!(node.state_with(Seen::default()).is_none());
    assert_eq!(Warnings::default().next(node.raft()), None, "the error has said it all");
}

#[test]
pub(crate) fn a_follower_that_has_lost_entries_lags_and_causes_one_warning_a_minute() {
    let (mut lab, leader) = running();
    let followers: Vec<NodeId> = ALL.into_iter().filter(|id| *id != leader).collect();
    let [restored, other] = followers[..] else { panic!("{followers:?}") };
    let copy = lab.disk(restored).unwrap().clone();
    write_five(&mut lab, leader);
    lab.crash(restored);
    lab.replace_disk(restored, copy);
    lab.start(restored, config_of(restored)).unwrap();

    let mut warnings = Warnings::default();
    let mut logged = Vec::new();
    for _ in 0..90 {
        lab.run(SECOND);
        logged.extend(warnings.next(lab.node(leader).unwrap().raft()));
    }
    assert_eq!(logged.len(), 2, "{logged:?}");
    assert!(matches!(logged[0].reason, IgnoreReason::LostEntries { .. }), "{logged:?}");
    assert_eq!(logged[0].peer, restored);

    let members = lab.node(leader).unwrap().members();
    let member = members.iter().find(|member| member.id == restored.0).unwrap();
    assert_eq!(member.progress.unwrap().lag, 5);

    let needed = lab.submit(leader, Command::OkToStop(other));
    let useless = lab.submit(leader, Command::OkToStop(restored));
    lab.run(5 * SECOND);
    let events: Vec<NodeEvent<Texts>> = lab.take_events().into_iter().map(|(_, event)| event).collect();
    assert!(
        events.contains(&Event::Failed { tag: needed, failure: Failure::NeededForQuorum { node: other.0 } })
    );
    assert!(events.contains(&Event::Done { tag: useless }));
}

#[test]
pub(crate) fn a_denied_vote_causes_no_warning() {
    let (mut lab, leader) = running();
    let follower = ALL.into_iter().find(|id| *id != leader).unwrap();
    lab.lose(move |_, to, _| to == follower);
    lab.run(2 * SECOND);

    let raft = lab.node(leader).unwrap().raft();
    assert!(raft.last_ignored().is_some());
    assert_eq!(Warnings::default().next(raft), None);
}

/// A cluster with databases whose first two nodes were restored to before 100 small writes, and have elected a
/// leader. The newest node is down, and has the old WAL too, so only its database has the lost history. Also
/// returns that database after each write, by its applied index.
fn with_lost_history(archive_bytes_max: Option<u64>) -> (Cluster, BTreeMap<u64, Ledger>) {
    let mut cluster = Cluster::new(1);
    cluster.run(2 * SECOND);
    let copies = ALL.map(|id| (id, cluster.lab.disk(id).unwrap().clone(), cluster.ledger(id).clone()));

    let mut lost = BTreeMap::new();
    for _ in 0..100 {
        cluster.write(NEWEST, 1);
        cluster.run(SECOND / 20);
        lost.insert(cluster.ledger(NEWEST).applied, cluster.ledger(NEWEST).clone());
    }

    for (id, wal, ledger) in copies {
        cluster.kill(id);
        cluster.lab.replace_disk(id, wal);
        cluster.closed.insert(id, ledger);
    }
    cluster.begin_other_history(NEWEST);
    cluster.archive_bytes_max = archive_bytes_max;
    cluster.start(ALL[0]).unwrap();
    cluster.start(ALL[1]).unwrap();
    cluster.run(2 * SECOND);
    (cluster, lost)
}

/// Starts the newest node with this database, lets `meanwhile` act, and checks that the node stops and keeps it.
fn assert_stops(cluster: &mut Cluster, ledger: &Ledger, meanwhile: impl FnOnce(&mut Cluster)) {
    cluster.closed.insert(NEWEST, ledger.clone());
    cluster.start(NEWEST).unwrap();
    meanwhile(cluster);
    cluster.run(3 * SECOND);

    let incidents = &cluster.incidents;
    assert!(matches!(incidents[..], [(NEWEST, Event::Broken(Broken::Conflict { .. }))]), "{incidents:?}");
    assert_eq!(cluster.ledger(NEWEST).lines, ledger.lines);
}

/// Writes until the leader has compacted its log, and returns the index of its marker.
fn compact(cluster: &mut Cluster) -> u64 {
    cluster.run_with_writes(SECOND, 1000);
    cluster.run(SECOND);
    cluster.lab.node(cluster.leader().unwrap()).unwrap().raft().status().snapshot.index.0
}

#[test]
pub(crate) fn a_database_of_another_history_passes_no_read_barrier() {
    let (mut cluster, lost) = with_lost_history(None);
    assert_stops(&mut cluster, &lost[&50], |cluster| {
        cluster.busy_until.insert(NEWEST, cluster.lab.now() + 2 * SECOND);
        cluster.read(NEWEST, Command::ReadBarrier);
    });
    assert_eq!(cluster.failures, [Failure::Stopped]);
}

#[test]
pub(crate) fn a_database_of_another_history_does_not_continue_from_the_leaders_marker() {
    let (mut cluster, lost) = with_lost_history(None);
    let marker = compact(&mut cluster);
    assert_stops(&mut cluster, &lost[&marker], |_| {});
}

#[test]
pub(crate) fn a_database_of_another_history_does_not_continue_from_the_leaders_archive() {
    let (mut cluster, lost) = with_lost_history(Some(1 << 20));
    let marker = compact(&mut cluster);
    assert_stops(&mut cluster, &lost[&(marker / 2)], |_| {});
}
