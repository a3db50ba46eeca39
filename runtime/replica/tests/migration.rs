//! A cluster with positions migrates to names once all members run 0.3.

use std::{collections::BTreeMap, convert::Infallible, time::Duration};

use quorate_machine::{Lab as ClusterLab, NodeId};
use quorate_quorum::Voters;
use quorate_raft::{Body, Role};
use quorate_replica::{
    Command, Config, Encoding, Event, Failure, RaftConfig, Request, Response, Sessions, SnapshotReader,
    SnapshotWriter, StateMachine, Unreadable,
    persistent::{
        Applier, Archive as _, Batch, Metadata, Owner, Persistent, PersistentStateMachine, Replies, Rows,
        initialize, offline::Export,
    },
};
use serde::{Deserialize, Serialize};

use crate::{
    cluster::encodings::checkpoint_has_positions,
    databases,
    lab::{ByPosition, EntryKind, Lab, Node, config, image_without_id, kind_of, started_lab_storing},
    persistent::{ALL, SECOND},
    unstorable::User,
};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Item {
    Pay {
        amount: u64,
    },
    /// Only positions can store it, because it is read by another name than it is written.
    Odd {
        #[serde(rename(serialize = "written"))]
        read: u8,
    },
    /// Names take two bytes for each of these that is 128 or more.
    Blob(Vec<u8>),
    Clear,
}

const PAY: Item = Item::Pay { amount: 100 };
const ODD: Item = Item::Odd { read: 1 };

/// Appends each command, and replies with the item before it.
#[derive(Default)]
struct Items(Vec<Item>);

impl StateMachine for Items {
    type Command = Item;
    type Reply = Option<Item>;

    fn apply(&mut self, item: Item) -> Option<Item> {
        let before = self.0.last().cloned();
        if item == Item::Clear {
            self.0.clear();
        } else {
            self.0.push(item);
        }
        before
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

/// Three nodes with the id zero. Node 3 is down, so the cluster is not upgraded.
struct Cluster {
    lab: ClusterLab<Node<Items>>,
    leader: NodeId,
    follower: NodeId,
}

const LATE: NodeId = NodeId(3);

fn setup(id: NodeId) -> (Config, Items) {
    (Config::new(RaftConfig::new(id, Voters::majority(ALL).unwrap())), Items::default())
}

impl Cluster {
    fn new() -> Self {
        let mut lab: ClusterLab<Node<Items>> = started_lab_storing(Encoding::Positions, 1, &ALL, setup);
        lab.crash(LATE);
        lab.run(2 * SECOND);

        let is_first = lab.node(ALL[0]).unwrap().role() == Role::Leader;
        let (leader, follower) = if is_first { (ALL[0], ALL[1]) } else { (ALL[1], ALL[0]) };
        let mut cluster = Self { lab, leader, follower };
        cluster.submit(leader, Command::Write(PAY));
        cluster
    }

    fn submit(&mut self, id: NodeId, command: Command<Item, crate::lab::ReadNumber<Items>>) {
        self.lab.submit(id, command);
        self.lab.run(SECOND / 10);
    }

    fn start(&mut self, id: NodeId) {
        self.lab.start(id, setup(id)).unwrap();
        self.lab.run(SECOND / 2);
    }

    fn node(&self, id: NodeId) -> &Node<Items> {
        self.lab.node(id).unwrap()
    }

    #[track_caller]
    fn assert_positions(&self, ids: &[NodeId], expected: bool) {
        for &id in ids {
            assert_eq!(self.node(id).has_positions(), expected, "{id}");
            assert_eq!(checkpoint_has_positions(self.node(id)), expected, "{id}");
        }
    }

    #[track_caller]
    fn assert_migrated_with(&mut self, items: &[Item]) {
        self.lab.run(10 * SECOND);
        self.assert_positions(&ALL, false);
        for id in ALL {
            assert_eq!(self.node(id).state().0, items, "{id}");
        }
    }
}

#[test]
pub(crate) fn a_quiet_cluster_migrates_once_its_last_member_is_upgraded() {
    for compacts in [false, true] {
        let mut cluster = Cluster::new();
        let running = [cluster.leader, cluster.follower];
        if compacts {
            for id in running {
                cluster.submit(id, Command::Compact);
            }
        }

        cluster.lab.run(10 * SECOND);
        cluster.assert_positions(&running, true);
        assert_eq!(cluster.node(cluster.leader).counters().compactions, u64::from(compacts));

        cluster.start(LATE);
        cluster.assert_migrated_with(&[PAY]);
        assert_eq!(cluster.node(cluster.leader).counters().compactions, u64::from(compacts) + 1);
    }
}

#[test]
pub(crate) fn a_command_by_position_that_arrives_after_the_migration_is_removed_too() {
    let mut cluster = Cluster::new();
    cluster.lab.lose(|_, _, message| matches!(message.body, Body::Forward { .. }));
    cluster.submit(cluster.follower, Command::Write(PAY));
    cluster.start(LATE);
    cluster.assert_positions(&ALL, false);

    cluster.lab.lose(|_, _, _| false);
    cluster.assert_migrated_with(&[PAY, PAY]);
    assert_eq!(cluster.node(cluster.leader).counters().compactions, 2);
}

#[test]
pub(crate) fn a_snapshot_by_position_that_arrives_after_the_migration_is_replaced() {
    let mut cluster = Cluster::new();
    cluster.start(LATE);
    cluster.assert_migrated_with(&[PAY]);

    // The new leader has compacted as a follower, and so has kept no entries for the node that is cut off.
    cluster.lab.lose(|from, to, _| from == LATE || to == LATE);
    cluster.submit(cluster.leader, Command::Write(ODD));
    cluster.submit(cluster.follower, Command::Compact);
    cluster.submit(cluster.leader, Command::TransferLeadership(Some(cluster.follower)));
    cluster.lab.lose(|_, _, _| false);
    cluster.lab.run(SECOND);
    assert_eq!(cluster.node(LATE).raft().status().counters.installs, 1);
    cluster.assert_positions(&ALL, true);

    cluster.submit(cluster.leader, Command::Write(Item::Clear));
    cluster.lab.run(30 * SECOND);
    cluster.assert_migrated_with(&[]);
}

#[test]
pub(crate) fn a_leader_keeps_and_reports_the_entries_that_a_member_lacks() {
    let mut cluster = Cluster::new();
    cluster.lab.lose(|_, to, message| {
        to == LATE && matches!(&message.body, Body::Append { entries, .. } if !entries.is_empty())
    });
    cluster.start(LATE);
    cluster.lab.run(SECOND);
    cluster.assert_positions(&[cluster.follower], false);
    cluster.assert_positions(&[cluster.leader], true);

    cluster.lab.lose(|_, _, _| false);
    cluster.assert_migrated_with(&[PAY]);
    assert_eq!(cluster.node(LATE).raft().status().counters.installs, 0);
}

/// A single node that has written by position, and has then migrated and restarted.
fn migrated<S: StateMachine<Reply: std::fmt::Debug>>(
    config: &Config,
    new: fn() -> S,
    first: S::Command,
) -> Lab<S> {
    let mut node = Lab::start(config.clone(), ByPosition::new(new()));
    node.write(first);
    assert!(node.replica().has_positions());

    let mut node = node.restart(config.clone(), new());
    node.disk();
    assert!(!node.replica().has_positions());

    let mut node = node.restart(config.clone(), new());
    node.replay().unwrap();
    node
}

#[test]
pub(crate) fn a_migrated_cluster_still_accepts_the_commands_that_only_positions_can_store() {
    let mut config = config();
    config.raft.proposal_bytes_max = 1_000;
    let blob = Item::Blob(vec![200; 900]);

    for item in [ODD, blob] {
        let mut node = migrated(&config, Items::default, PAY);
        node.write(PAY);
        assert_eq!(node.disk().entries.back().and_then(kind_of), Some(EntryKind::Migrated));

        node.write(item.clone());
        assert_eq!(node.write(PAY), Some(item.clone()));

        let mut new = Lab::start(config.clone(), Items::default());
        let events = new.submit(Command::Write(item));
        let [Event::Failed { failure, .. }] = events[..] else { panic!("{events:?}") };
        assert!(matches!(failure, Failure::NotReadable { .. } | Failure::TooLarge { .. }), "{failure}");
    }
}

#[test]
pub(crate) fn a_state_that_only_positions_can_store_is_compacted_by_position_and_rarely_tried() {
    let mut node = migrated(&config(), Items::default, PAY);
    node.write(ODD);
    for _ in 0..100 {
        node.write(PAY);
        node.disk();
    }
    assert!(node.replica().counters().compactions < 12, "{:?}", node.replica().counters());

    node.write(PAY);
    let events = node.submit(Command::Compact);
    let [.., Event::NotMigrated(why), Event::Done { .. }] = &events[..] else { panic!("{events:?}") };
    assert!(why.to_string().contains("Item"), "{why}");
    assert!(node.replica().has_positions());

    let mut node = node.restart(config(), Items::default());
    assert_eq!(node.replay().unwrap().0.len(), 103);
    node.disk();
    node.write(Item::Clear);
    node.disk();
    assert!(!node.replica().has_positions());
}

/// Each command adds a user with this label. Positions can store no user, so this stands for a type that has changed since
/// the migration.
#[derive(Default)]
struct Users(BTreeMap<String, User>);

impl StateMachine for Users {
    type Command = Option<String>;
    type Reply = ();

    fn apply(&mut self, label: Option<String>) {
        if let Some(label) = label {
            self.0.insert(format!("with_{label}"), User::with_label(&label));
        }
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

#[test]
pub(crate) fn a_state_that_neither_encoding_can_store_fails_with_the_value_that_names_reject() {
    let mut node = migrated(&config(), Users::default, None);
    node.write(Some("age".into()));
    node.write(Some("name".into()));

    let events = node.submit(Command::Compact);
    let Some(Event::Failed { failure: Failure::Unstorable { path }, .. }) = events.last() else {
        panic!("{events:?}")
    };
    assert_eq!(path.as_str(), "with_name");
}

/// Once it is initialized, this database has a row that neither encoding can store.
#[derive(Clone, Default)]
struct UserTable {
    header: Option<Vec<u8>>,
}

impl PersistentStateMachine for UserTable {
    type Command = ();
    type Reply = ();
    type Row = BTreeMap<u64, User>;
    type Staging = ();
    type Error = Infallible;

    fn metadata(&self, _: u32) -> Result<Option<Vec<u8>>, Infallible> {
        Ok(self.header.clone())
    }

    fn apply(&mut self, batch: Batch<()>) -> Result<Replies<()>, Infallible> {
        let replies = batch.try_map(|_, ()| Ok::<_, Infallible>(()))?;
        self.header = replies.metadata().iter().map(|(_, value)| value.to_vec()).last();
        Ok(replies)
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn snapshot(&self) -> Result<Rows<Self::Row, Infallible>, Infallible> {
        let row = self.header.is_some().then(|| [(7, User::with_label("name"))].into());
        Ok(Box::new(row.into_iter().map(Ok)))
    }

    fn begin_install(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn write_chunk((): &mut (), _: Vec<Self::Row>) -> Result<(), Infallible> {
        Ok(())
    }

    fn finish_install(&mut self, (): (), _: &Metadata) -> Result<(), Infallible> {
        Ok(())
    }
}

#[test]
pub(crate) fn a_row_that_neither_encoding_can_store_fails_with_the_value_that_names_reject() {
    const MIGRATED: u8 = 4;

    let owner = Owner::new("test", ALL[0], 1);
    let mut database = Persistent::new(UserTable::default());
    initialize(&mut database, &owner).unwrap();
    let applier = Applier::<_, fn(&UserTable)>::open(database, config(), &owner).unwrap();
    let mut table = applier.state().clone();
    table.header.as_mut().unwrap()[0] = MIGRATED;

    let why = Export::new(&table).unwrap().read(1_000).unwrap_err();
    assert_eq!(why.path().unwrap_or_default().as_str(), "7", "{why}");
}

#[test]
pub(crate) fn a_session_keeps_a_reply_that_only_positions_can_store() {
    let new = || Sessions::new(Items::default());
    let once = |number, command| Request::Once { session: 1, number, command };
    let mut node = migrated(&config(), new, Request::Open { sessions_max: 9 });
    node.write(once(1, ODD));
    node.disk(); // so that the snapshot by position does not include the next command
    node.write(once(2, Item::Clear));
    node.submit(Command::Compact);

    let mut node = node.restart(config(), new());
    assert_eq!(node.write(once(2, PAY)), Response::Reply(Some(ODD)));
    assert!(node.replica().has_positions());
}

#[test]
pub(crate) fn a_database_keeps_its_archive_until_the_last_member_has_caught_up() {
    let mut cluster = databases::Cluster::new(1);
    cluster.archive_bytes_max = Some(1 << 20);
    for id in ALL {
        cluster.kill(id);
        cluster.closed.remove(&id);
        cluster.lab.replace_disk(id, image_without_id());
    }

    // One member is always down, so the cluster is not upgraded.
    cluster.start(ALL[0]).unwrap();
    cluster.start(LATE).unwrap();
    cluster.run_with_writes(2 * SECOND, 1);
    cluster.kill(LATE);
    cluster.run(SECOND);
    cluster.start(ALL[1]).unwrap();
    cluster.run_with_writes(4 * SECOND, 1000);

    let has_positions = |cluster: &databases::Cluster, id| cluster.lab.node(id).unwrap().has_positions();
    assert!(has_positions(&cluster, ALL[0]) && has_positions(&cluster, ALL[1]));
    assert!(cluster.archives[&ALL[0]].bytes() > 100_000);

    cluster.start(LATE).unwrap();
    cluster.settle_and_check(&ALL);
    assert_eq!(cluster.counters(LATE).installed, 0);

    for id in ALL {
        assert!(!has_positions(&cluster, id), "{id}");
        assert!(!checkpoint_has_positions(cluster.lab.node(id).unwrap()), "{id}");
        assert_eq!(cluster.archives.get_mut(&id).unwrap().read(10), None, "{id}");

        // The database remembers that its archive has no positions.
        cluster.run(Duration::from_millis(100));
        cluster.cut_power(id);
        cluster.start(id).unwrap();
        assert!(!has_positions(&cluster, id), "{id}");
    }
}
