//! A node whose database and WAL do not belong together does not run, and a rescue does not mix them.

use quorate_machine::{NodeId, Seed};
use quorate_quorum::Voters;
use quorate_raft::Record;
use quorate_replica::{
    Broken, Event, RecoverError,
    persistent::{
        Applier, DatabaseError, Owner, Persistent, bootstrap, initialize,
        offline::{Export, RescueError},
    },
};

use crate::{
    databases::{Cluster, LedgerQuery, config},
    ledger::{Ledger, Line},
    persistent::{ALL, SECOND, with_absent_follower},
};

/// A node, and its database after some writes.
fn used_database() -> (NodeId, Ledger) {
    let (mut cluster, _, absent) = with_absent_follower(0);
    (absent, cluster.closed.remove(&absent).unwrap())
}

#[test]
pub(crate) fn a_database_opens_only_for_its_owner() {
    let (id, ledger) = used_database();
    let open =
        |owner| Applier::<_, LedgerQuery>::open(Persistent::new(ledger.clone()), config(id), &owner).err();
    assert_eq!(open(Owner::new("test", id, id.0)), None);
    assert!(matches!(open(Owner::new("other", id, id.0)), Some(DatabaseError::OtherNode { .. })));
    assert!(matches!(open(Owner::new("test", NodeId(9), id.0)), Some(DatabaseError::OtherNode { .. })));
    assert_eq!(open(Owner::new("test", id, 9)), Some(DatabaseError::OtherLog));
}

#[test]
pub(crate) fn a_used_database_is_not_initialized_again() {
    let (id, ledger) = used_database();
    let mut ledger = Persistent::new(ledger);
    let owner = Owner::new("test", id, id.0);
    assert_eq!(initialize(&mut ledger, &owner), Err(DatabaseError::OtherLog));
    assert_eq!(
        bootstrap(&mut ledger, &config(id), &owner, Seed::from_parts(1, 0)),
        Err(DatabaseError::OtherLog)
    );
}

#[test]
pub(crate) fn only_a_sole_member_begins_with_data() {
    let mut ledger = Ledger::default();
    ledger.lines.push(Line { index: 0, id: 1, padding_bytes: 1 });
    let mut ledger = Persistent::new(ledger);
    let mut config = config(ALL[0]);
    let owner = Owner::new("test", ALL[0], 1);
    assert_eq!(initialize(&mut ledger, &owner), Err(DatabaseError::NotEmpty));
    assert_eq!(bootstrap(&mut ledger, &config, &owner, Seed::from_parts(1, 0)), Err(DatabaseError::NotEmpty));
    config.raft.voters = Voters::majority([ALL[0]]).unwrap();

    // Each such start is a new cluster.
    let clusters = [1, 2].map(|number| {
        let records = bootstrap(&mut ledger, &config, &owner, Seed::from_parts(number, 0)).unwrap();
        let Some(Record::Identity(identity)) = records.first() else { panic!("no identity: {records:?}") };
        identity.cluster
    });
    assert_ne!(clusters[0], clusters[1]);
}

#[test]
pub(crate) fn an_older_database_is_rejected() {
    let (mut cluster, _, absent) = with_absent_follower(0);
    let older = cluster.closed[&absent].clone();
    cluster.start(absent).unwrap();
    cluster.run_with_writes(2 * SECOND, 1000);
    cluster.kill(absent);

    let rescued =
        Export::with_log(&older, &Owner::new("test", absent, absent.0), cluster.lab.disk(absent).unwrap());
    assert!(matches!(rescued, Err(RescueError::Database(DatabaseError::BehindLog { .. }))), "{rescued:?}");

    cluster.closed.insert(absent, older);
    assert!(matches!(cluster.start(absent), Err(RecoverError::Database(DatabaseError::BehindLog { .. }))));
}

/// A deposed leader has such a log after a snapshot stream, until it gets the marker of the snapshot.
#[test]
pub(crate) fn a_rescue_ignores_a_log_that_has_another_entry_at_the_applied_index() {
    let (cluster, _, id) = with_absent_follower(0);
    let ledger = &cluster.closed[&id];
    let mut wal = cluster.lab.disk(id).unwrap().clone();
    let rescued = |wal: &_| Export::with_log(ledger, &Owner::new("test", id, id.0), wal).unwrap().last.index;
    wal.entries.extend(vec![wal.entries.back().unwrap().clone(); 10]);
    assert_eq!(rescued(&wal), wal.last());

    wal.base.term.0 += 1;
    for entry in &mut wal.entries {
        entry.term.0 += 1;
    }
    assert_eq!(rescued(&wal).0, ledger.applied);
}

/// All nodes are down, and their WALs are copies from before the last writes. Also returns the databases of
/// that time.
fn with_older_logs() -> (Cluster, [Ledger; 3]) {
    let mut cluster = Cluster::new(1);
    cluster.run(SECOND);
    let logs = ALL.map(|id| cluster.lab.disk(id).unwrap().clone());
    let ledgers = ALL.map(|id| cluster.ledger(id).clone());
    cluster.run_with_writes(SECOND / 2, 1);
    for (id, log) in ALL.into_iter().zip(logs) {
        cluster.kill(id);
        cluster.lab.replace_disk(id, log);
    }
    (cluster, ledgers)
}

fn has_stopped(cluster: &Cluster, text: &str) -> bool {
    let is_wanted =
        |event: &_| matches!(event, Event::Broken(Broken::Database(why)) if why.to_string().contains(text));
    cluster.incidents.iter().any(|(_, event)| is_wanted(event))
}

#[test]
pub(crate) fn a_leader_stops_if_its_log_is_older_than_its_database() {
    let (mut cluster, _) = with_older_logs();
    for id in ALL {
        cluster.start(id).unwrap();
    }
    cluster.run(2 * SECOND);
    assert!(has_stopped(&cluster, "the cluster's log does not have"), "{:?}", cluster.incidents);
}

#[test]
pub(crate) fn a_follower_stops_if_its_database_has_other_entries_than_the_log() {
    let (mut cluster, ledgers) = with_older_logs();
    for (id, ledger) in ALL.into_iter().zip(ledgers).take(2) {
        cluster.closed.insert(id, ledger);
        cluster.start(id).unwrap();
    }

    cluster.run(2 * SECOND);
    cluster.start(ALL[2]).unwrap();
    cluster.run(SECOND);
    let incidents = &cluster.incidents;
    assert!(matches!(incidents[..], [(NodeId(3), Event::Broken(Broken::Conflict { .. }))]), "{incidents:?}");
}
