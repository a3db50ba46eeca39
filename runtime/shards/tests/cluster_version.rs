//! Values that 0.2.0 cannot read stay out of logs and snapshots until all nodes have reported 0.3.

use std::{assert_matches, collections::BTreeMap};

use quorate_shards::{
    Error, Layout, Part, SnapshotReader, SnapshotWriter, StateMachine, Unreadable,
    machine::{Command, Message},
};
use serde::{Deserialize, Serialize};

use crate::lab::Cluster;

const REMEDY: &str = "finish the upgrade";

type Value = Option<Option<u8>>;

const MARKED: Value = Some(None);

/// Only the first change is marked itself. The others make a marked state or reply.
#[derive(Clone, Serialize, Deserialize)]
enum Edit {
    Set(Value),
    Mark,
    Reply,
}

#[derive(Clone, Default)]
struct Cells(BTreeMap<u64, Value>);

impl StateMachine for Cells {
    type Command = (u64, Edit);
    type Reply = Value;

    fn apply(&mut self, (key, edit): (u64, Edit)) -> Value {
        let value = match edit {
            Edit::Set(value) => value,
            Edit::Mark => MARKED,
            Edit::Reply => return MARKED,
        };
        self.0.insert(key, value);
        None
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

impl Part for Cells {
    type Key = u64;
    type Change = Edit;
    type Query = ();
    type Answer = bool;

    fn read(&self, key: &u64, (): ()) -> bool {
        self.0.get(key) == Some(&MARKED)
    }

    fn split_off(&mut self, at: &u64) -> Option<Self> {
        Some(Self(self.0.split_off(at)))
    }
}

fn started() -> Cluster {
    let mut cluster = Cluster::unstarted(3, |settings| settings.layout = Layout::Ranges);
    for id in 1..=3 {
        cluster.start_as::<Cells>(id);
    }
    cluster
}

fn has_report(message: &Message) -> bool {
    format!("{message:?}").contains("is_upgraded: true")
}

/// The message as 0.2.0 sends it: each `Hello` has the term zero.
fn without_reports(message: &Message) -> Message {
    let report = postcard::to_vec(&(u64::MAX - 3)).unwrap();
    let mut bytes = postcard::to_vec(message).unwrap();
    while let Some(at) = bytes.windows(report.len()).position(|window| window == report) {
        bytes.splice(at..at + report.len(), [0]);
    }
    postcard::from_bytes(&bytes).unwrap()
}

/// Runs the cluster as if no node reported its release.
fn run_as_last_release(cluster: &mut Cluster, millis: u64) {
    for _ in 0..millis / 5 {
        cluster.run_millis(5);
        for (from, to, message) in cluster.lab.lost() {
            cluster.lab.send(from, to, without_reports(&message));
        }
    }
}

/// A cluster that 0.2.0 has created.
fn not_upgraded() -> Cluster {
    let mut cluster = started();
    cluster.lab.lose(|_, _, message| has_report(message));
    cluster.create();
    run_as_last_release(&mut cluster, 5_000);
    cluster
}

fn upgrade(cluster: &mut Cluster) {
    cluster.lab.lose(|_, _, _| false);
    cluster.run_millis(5_000);
    assert!((1..=3).all(|id| cluster.status(id).is_upgraded));
}

fn edit(cluster: &mut Cluster, key: u64, edit: Edit) -> Result<Value, Error> {
    let tag = cluster.submit(1, Command::write::<Cells>(key, edit));
    cluster.replies(tag)?[0].decode()
}

#[test]
pub(crate) fn the_first_write_of_a_new_cluster_may_be_marked() {
    let mut cluster = started();
    cluster.create();
    assert_eq!(edit(&mut cluster, 1, Edit::Set(MARKED)), Ok(None));
    assert_eq!(edit(&mut cluster, 1, Edit::Reply), Ok(MARKED));
}

#[test]
pub(crate) fn marked_changes_and_replies_wait_for_the_reports_of_all_nodes() {
    let mut cluster = not_upgraded();
    assert_matches!(edit(&mut cluster, 1, Edit::Set(MARKED)), Err(Error::Invalid(why)) if why.contains(REMEDY));
    assert_matches!(edit(&mut cluster, 1, Edit::Reply), Err(Error::NoReply(why)) if why.contains(REMEDY));
    assert_eq!(edit(&mut cluster, 1, Edit::Set(Some(Some(1)))), Ok(None));

    let missing: usize = (1..=3).map(|id| cluster.status(id).nodes_to_upgrade.len()).sum();
    assert_eq!(missing, 2, "only the directory's leader knows them");

    upgrade(&mut cluster);
    assert_eq!(edit(&mut cluster, 1, Edit::Set(MARKED)), Ok(None));
    assert_eq!(edit(&mut cluster, 1, Edit::Reply), Ok(MARKED));
}

#[test]
pub(crate) fn a_marked_state_enters_no_snapshot_before_the_upgrade() {
    let mut cluster = not_upgraded();
    let snapshots = |cluster: &Cluster| {
        let disk = format!("{:?}", cluster.lab.disk(quorate_shards::machine::NodeId(1)).unwrap());
        let (_, shard) = disk.split_once("1: Replica").unwrap();
        shard.matches("snapshot: Some").count()
    };

    // This is enough log for a snapshot when the shard quiesces.
    for key in 0..30 {
        edit(&mut cluster, key, Edit::Mark).unwrap();
    }
    run_as_last_release(&mut cluster, 3_000);
    assert_eq!(snapshots(&cluster), 0);

    for id in 1..=3 {
        cluster.start_as::<Cells>(id);
    }
    upgrade(&mut cluster);
    assert_eq!(snapshots(&cluster), 1);
}

#[test]
pub(crate) fn a_split_of_a_marked_state_waits_for_the_upgrade() {
    let mut cluster = not_upgraded();
    edit(&mut cluster, 200, Edit::Mark).unwrap();
    cluster.call(1, Command::split::<Cells>(&100)).unwrap();
    run_as_last_release(&mut cluster, 5_000);
    assert!(!cluster.status(1).is_settled);

    for id in 1..=3 {
        cluster.start_as::<Cells>(id);
    }
    upgrade(&mut cluster);
    cluster.settle(1);
    let tag = cluster.submit(1, Command::read::<Cells>(&200, &()));
    assert_eq!(cluster.replies(tag).unwrap()[0].decode(), Ok(true));
}
