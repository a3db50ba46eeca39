//! A shard whose state cannot be stored keeps serving, so that a write can remove the value.

use std::{cell::Cell, collections::BTreeMap};

use quorate_shards::{
    Error, Layout, Part, SnapshotReader, SnapshotWriter, StateMachine, Unreadable,
    machine::{Command, Event, NodeId},
};
use serde::{Deserialize, Serialize};

use crate::{
    backup::backup,
    lab::{Cluster, started_lab},
};

thread_local! {
    /// The calls of `split_off` on all nodes of a test.
    static SPLITS: Cell<usize> = const { Cell::new(0) };
}

/// It cannot be read back if a label is called `name`.
#[derive(Clone, Serialize, Deserialize)]
struct User {
    name: String,
    #[serde(flatten)]
    labels: BTreeMap<String, i64>,
}

/// A write gives a user one label, and has a padding that only the log keeps. Each call returns the number of users.
#[derive(Clone, Default)]
struct Users(BTreeMap<u64, User>);

impl StateMachine for Users {
    type Command = (u64, (String, String));
    type Reply = usize;

    fn apply(&mut self, (id, (label, _)): Self::Command) -> usize {
        self.0.insert(id, User { name: String::new(), labels: [(label, 1)].into() });
        self.0.len()
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        assert!(!self.0.values().any(|user| user.labels.contains_key("panic")), "a bug");
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

impl Part for Users {
    type Key = u64;
    type Change = (String, String);
    type Query = ();
    type Answer = usize;

    fn read(&self, _: &u64, (): ()) -> usize {
        self.0.len()
    }

    fn split_off(&mut self, at: &u64) -> Option<Self> {
        SPLITS.set(SPLITS.get() + 1);
        Some(Self(self.0.split_off(at)))
    }
}

fn start(nodes: u64) -> Cluster {
    let mut cluster = Cluster::unstarted(nodes, |settings| {
        settings.layout = Layout::Ranges;
        settings.log_bytes_max = 2 << 20;
    });
    cluster.lab = started_lab(nodes, |id| cluster.config::<Users>(id));
    cluster
}

fn label(user: u64, label: &str, padding: usize) -> Command {
    Command::write::<Users>(user, (label.to_owned(), "x".repeat(padding)))
}

fn path_on(cluster: &Cluster, id: u64) -> Option<String> {
    let mut errors = cluster.status(id).parts.into_iter().filter_map(|shard| shard.snapshot_error);
    errors.next().map(|why| why.path().unwrap().to_string())
}

#[test]
pub(crate) fn a_shard_moves_and_a_backup_names_the_value_until_a_write_removes_it() {
    let mut cluster = start(1);
    cluster.call(1, label(7, "name", 1_000)).unwrap();
    cluster.run_millis(5_000);
    assert_eq!(path_on(&cluster, 1).as_deref(), Some("7"));
    let error = backup(&mut cluster, 1).unwrap_err();
    assert!(error.to_string().contains(r#"the value at "7""#), "{error}");

    cluster.call(1, Command::add(NodeId(2), "")).unwrap();
    cluster.start_as::<Users>(2);
    cluster.settle(1);
    cluster.run_millis(5_000);
    assert_eq!(path_on(&cluster, 2).as_deref(), Some("7"));

    cluster.call(2, label(7, "colour", 0)).unwrap();
    cluster.run_millis(70_000);
    assert_eq!([path_on(&cluster, 1), path_on(&cluster, 2)], [None, None]);
    backup(&mut cluster, 1).unwrap();
    assert_eq!(cluster.broken, [""; 0]);
}

#[test]
pub(crate) fn a_split_waits_until_the_value_is_removed() {
    let mut cluster = start(3);
    let leader = cluster.status(1).parts[0].leader.unwrap();
    cluster.call(1, Command::split::<Users>(&5)).unwrap();

    // The value is in the log, but not yet in the state, when the new shard asks for its keys.
    cluster.lab.lose(|_, _, message| format!("{message:?}").contains("Group { group: 1,"));
    let write = cluster.submit(leader, label(7, "name", 0));
    cluster.run_millis(800);
    assert_eq!(path_on(&cluster, leader).as_deref(), Some("7"));
    assert!(cluster.node(leader).state::<Users>(1).unwrap().0.is_empty());

    cluster.lab.lose(|_, _, _| false);
    cluster.result(write).unwrap();
    cluster.run_millis(3_000);
    assert!(!cluster.status(1).is_settled);

    cluster.call(1, label(7, "colour", 0)).unwrap();
    cluster.settle(1);
    assert_eq!(cluster.status(1).parts.len(), 2);
    assert_eq!(cluster.broken, [""; 0]);
}

#[test]
fn a_leader_tries_a_split_only_once_while_its_cut_is_not_committed() {
    let mut cluster = start(3);
    cluster.call(1, Command::split::<Users>(&5)).unwrap();
    SPLITS.set(0);

    cluster.lab.lose(|_, _, message| format!("{message:?}").contains("Group { group: 1,"));
    cluster.run_millis(800);
    assert_eq!(SPLITS.get(), 1);

    cluster.lab.lose(|_, _, _| false);
    cluster.settle(1);
}

#[test]
pub(crate) fn a_full_log_serves_reads_and_names_a_remedy_that_works() {
    const PADDING: usize = 300_000;
    let mut cluster = start(3);
    cluster.call(1, label(7, "name", 0)).unwrap();
    let failure = (10..20).find_map(|user| cluster.call(1, label(user, "colour", PADDING)).err());
    assert_eq!(failure, Some(Error::Unknown));

    let Err(Error::LogFull(why)) = cluster.call(1, label(7, "colour", 0)) else {
        panic!("the log is not full")
    };
    assert!(why.contains(r#"the value at "7""#) && why.contains("a larger `log_bytes_max`"), "{why}");
    assert_eq!(cluster.call(2, Command::read::<Users>(&7, &())), Ok(vec![7]));

    cluster.settings.log_bytes_max *= 2;
    for id in 1..=3 {
        cluster.start_as::<Users>(id);
        cluster.run_millis(5_000);
    }
    cluster.call(1, label(7, "colour", PADDING)).unwrap();
    cluster.run_millis(70_000);
    for id in 1..=3 {
        assert_eq!(path_on(&cluster, id), None);
        assert!(cluster.status(id).parts[0].bytes < Some(10_000));
    }
    assert_eq!(cluster.broken, [""; 0]);
}

#[test]
pub(crate) fn a_panic_in_snapshot_stops_the_node() {
    let mut cluster = start(1);
    cluster.call(1, label(7, "panic", 1_000)).unwrap();
    cluster.run_millis(5_000);
    assert!(cluster.lab.take_events().iter().any(|(_, event)| matches!(event, Event::Broken(_))));
}
