//! The encoding of the user's types: what a cluster stores, and what happens when those types change.

use std::{collections::BTreeMap, fmt::Debug, io};

use quorate_shards::{
    Backup, Encoding, Error, Layout, Part, Rescue, SnapshotReader, SnapshotWriter, StateMachine, Unreadable,
    machine::{self, Command, Durable as _, Event, Image, Node, NodeId, RecoverError},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{backup::backup, lab::Cluster};

pub(crate) trait Value: Clone + Debug + Serialize + DeserializeOwned + Send + 'static {}

impl<V: Clone + Debug + Serialize + DeserializeOwned + Send + 'static> Value for V {}

/// A value under each key. A write returns its value, and a read returns its query if the key has none.
#[derive(Clone)]
pub(crate) struct Store<V, const HAS_POSITIONS: bool = false>(BTreeMap<u64, V>);

pub(crate) type ByPosition<V> = Store<V, true>;

impl<V, const HAS_POSITIONS: bool> Default for Store<V, HAS_POSITIONS> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<V: Value, const HAS_POSITIONS: bool> StateMachine for Store<V, HAS_POSITIONS> {
    type Command = (u64, V);
    type Reply = V;

    const ENCODING: Encoding = if HAS_POSITIONS { Encoding::Positions } else { Encoding::Names };

    fn apply(&mut self, (key, value): (u64, V)) -> V {
        self.0.insert(key, value.clone());
        value
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

impl<V: Value, const HAS_POSITIONS: bool> Part for Store<V, HAS_POSITIONS> {
    type Key = u64;
    type Change = V;
    type Query = V;
    type Answer = V;

    fn read(&self, key: &u64, otherwise: V) -> V {
        self.0.get(key).cloned().unwrap_or(otherwise)
    }

    fn split_off(&mut self, at: &u64) -> Option<Self> {
        Some(Self(self.0.split_off(at)))
    }
}

/// Only names can store this.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged {
    Nothing,
    Text { text: String },
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Order {
    amount: u32,
}

/// The next version of [`Order`], with a new first field and another integer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct LaterOrder {
    locker: Option<u8>,
    amount: i64,
}

/// Only positions can store it with a number, because it is written under another name.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct OneWay {
    #[serde(rename(serialize = "written"))]
    read: Option<u8>,
}

type Nested = Option<OneWay>;

const UNSET: Nested = Some(OneWay { read: None });
const SET: Nested = Some(OneWay { read: Some(3) });

fn cluster_of<S: Part>(nodes: u64) -> Cluster {
    let mut cluster = Cluster::unstarted(nodes, |settings| settings.layout = Layout::Ranges);
    restart::<S>(&mut cluster, 1..=nodes);
    cluster.create();
    cluster.run_millis(5_000);
    cluster
}

fn restart<S: Part>(cluster: &mut Cluster, ids: impl IntoIterator<Item = u64>) {
    for id in ids {
        cluster.start_as::<S>(id);
    }
    cluster.run_millis(5_000);
}

fn call<V: Value>(cluster: &mut Cluster, on: u64, command: Command) -> Result<V, Error> {
    let tag = cluster.submit(on, command);
    cluster.replies(tag)?[0].decode()
}

fn put<V: Value>(cluster: &mut Cluster, on: u64, key: u64, value: V) -> Result<V, Error> {
    call(cluster, on, Command::write::<Store<V>>(key, value))
}

fn get<V: Value>(cluster: &mut Cluster, on: u64, key: u64, otherwise: &V) -> Result<V, Error> {
    call(cluster, on, Command::read::<Store<V>>(&key, otherwise))
}

/// Writes enough log that the shard of these keys takes a snapshot when it quiesces.
fn compact<V: Value>(cluster: &mut Cluster, value: &V) {
    for key in 20..50 {
        put(cluster, 1, key, value.clone()).unwrap();
    }
    cluster.run_millis(3_000);
}

/// Why nodes have stopped since the last call.
fn take_broken(cluster: &mut Cluster) -> Vec<String> {
    cluster.run_millis(3_000);
    for (_, event) in cluster.lab.take_events() {
        if let Event::Broken(why) = event {
            cluster.broken.push(why.to_string());
        }
    }
    std::mem::take(&mut cluster.broken)
}

/// A cluster of one node that has started from a backup, and the fingerprint of that.
fn restored<S: Part>(backup: Backup<&[u8]>) -> (Cluster, Vec<u8>) {
    let mut cluster = Cluster::unstarted(1, |_| {});
    let mut disk = Image::default();
    let write = |record| Node::absorb(&mut disk, record).map_err(io::Error::other);
    let fingerprint = machine::restore::<S>(backup, &cluster.config::<S>(1), write).unwrap();

    cluster.lab.replace_disk(NodeId(1), disk);
    restart::<S>(&mut cluster, [1]);
    (cluster, fingerprint)
}

fn rescued<S: Part>(cluster: &Cluster) -> Vec<u8> {
    let disk = cluster.lab.disk(NodeId(1)).unwrap().clone();
    let mut file = Vec::new();
    Rescue::from_images::<S>("store", [(NodeId(1), disk)]).unwrap().write_to(&mut file).unwrap();
    file
}

fn text(text: &str) -> Tagged {
    Tagged::Text { text: text.to_owned() }
}

#[test]
pub(crate) fn a_tagged_enum_survives_a_split_a_transaction_a_restart_and_a_backup() {
    let mut cluster = cluster_of::<Store<Tagged>>(3);
    assert_eq!(cluster.status(2).encoding, Some(Encoding::Names));
    put(&mut cluster, 2, 200, text("split")).unwrap();
    cluster.call(1, Command::split::<Store<Tagged>>(&100)).unwrap();
    cluster.settle(1);

    compact(&mut cluster, &Tagged::Nothing);
    let transaction = Command::transact::<Store<Tagged>>([(1, text("left")), (101, text("right"))]);
    assert_eq!(call(&mut cluster, 3, transaction), Ok(text("left")));
    restart::<Store<Tagged>>(&mut cluster, 1..=3);

    let files = [backup(&mut cluster, 1).unwrap(), rescued::<Store<Tagged>>(&cluster)];
    let mut clusters = vec![cluster];
    for file in files {
        let (mut cluster, _) = restored::<Store<Tagged>>(Backup::read_from(&file[..]).unwrap());
        put(&mut cluster, 1, 2, text("later")).unwrap();
        restart::<Store<Tagged>>(&mut cluster, [1]);
        clusters.push(cluster);
    }

    for mut cluster in clusters {
        for (key, expected) in [(1, "left"), (101, "right"), (200, "split")] {
            assert_eq!(get(&mut cluster, 1, key, &Tagged::Nothing), Ok(text(expected)));
        }
    }
}

#[test]
pub(crate) fn a_node_keeps_the_encoding_in_its_checkpoints_and_in_the_directory() {
    let mut cluster = cluster_of::<Store<Tagged>>(1);
    // These edits make the directory take a snapshot.
    for at in 100..110 {
        cluster.call(1, Command::split::<Store<Tagged>>(&at)).unwrap();
    }
    cluster.settle(1);
    cluster.run_millis(3_000);
    put(&mut cluster, 1, 1, text("kept")).unwrap();

    let mut disk = Image::default();
    cluster.node(1).checkpoint(&mut |record| Node::absorb(&mut disk, record).unwrap());
    cluster.lab.crash(NodeId(1));
    cluster.lab.replace_disk(NodeId(1), disk);
    restart::<Store<Tagged>>(&mut cluster, [1]);

    assert_eq!(cluster.status(1).encoding, Some(Encoding::Names));
    assert_eq!(get(&mut cluster, 1, 1, &Tagged::Nothing), Ok(text("kept")));
}

#[test]
pub(crate) fn a_rollback_works_until_a_new_field_is_set() {
    let mut cluster = cluster_of::<Store<Order>>(3);
    compact(&mut cluster, &Order { amount: 98 });
    put(&mut cluster, 1, 1, Order { amount: 98 }).unwrap();
    let later = |locker, amount| LaterOrder { locker, amount };
    for id in 1..=3 {
        restart::<Store<LaterOrder>>(&mut cluster, [id]);
        assert_eq!(get(&mut cluster, id, 1, &LaterOrder::default()), Ok(later(None, 98)));
        put(&mut cluster, id, 2, later(None, 7)).unwrap();
    }

    restart::<Store<Order>>(&mut cluster, [3]);
    assert_eq!(get(&mut cluster, 3, 2, &Order::default()), Ok(Order { amount: 7 }));
    assert_eq!(take_broken(&mut cluster), [""; 0]);

    put(&mut cluster, 1, 2, later(Some(4), 7)).unwrap();
    let broken = take_broken(&mut cluster);
    assert!(matches!(&broken[..], [why] if why.contains("the field \"locker\"")), "{broken:?}");

    restart::<Store<LaterOrder>>(&mut cluster, [3]);
    assert_eq!(get(&mut cluster, 3, 2, &LaterOrder::default()), Ok(later(Some(4), 7)));
}

#[test]
fn a_query_or_an_answer_with_an_unknown_field_fails_and_stops_no_node() {
    let mut cluster = cluster_of::<Store<Order>>(1);
    let with_locker = LaterOrder { locker: Some(4), amount: 7 };
    let result = get(&mut cluster, 1, 1, &with_locker);
    assert!(matches!(&result, Err(Error::Invalid(why)) if why.contains("locker")), "{result:?}");

    restart::<Store<LaterOrder>>(&mut cluster, [1]);
    put(&mut cluster, 1, 1, with_locker).unwrap();
    let result = get(&mut cluster, 1, 1, &Order::default());
    assert!(matches!(&result, Err(Error::NoReply(why)) if why.contains("locker")), "{result:?}");
    assert_eq!(take_broken(&mut cluster), [""; 0]);
}

#[test]
pub(crate) fn a_cluster_keeps_its_encoding_whatever_a_later_program_asks_for() {
    let mut positions = cluster_of::<ByPosition<Nested>>(1);
    restart::<Store<Nested>>(&mut positions, [1]);
    for value in [UNSET, SET] {
        assert_eq!(put::<Nested>(&mut positions, 1, 1, value), Ok(value));
    }
    compact::<Nested>(&mut positions, &None);
    restart::<Store<Nested>>(&mut positions, [1]);
    assert_eq!(get::<Nested>(&mut positions, 1, 1, &None), Ok(SET));

    let mut names = cluster_of::<Store<Nested>>(1);
    let result = put::<Nested>(&mut names, 1, 1, SET);
    assert!(matches!(&result, Err(Error::Invalid(why)) if why.contains("another value")), "{result:?}");

    restart::<ByPosition<Nested>>(&mut names, [1]);
    let write = Command::write::<ByPosition<Nested>>(1, UNSET);
    assert_eq!(call::<Nested>(&mut names, 1, write), Ok(UNSET));
}

#[test]
pub(crate) fn a_cluster_with_names_needs_a_conversion_while_a_snapshot_has_positions() {
    let order = Order { amount: 98 };
    let mut cluster = cluster_of::<Store<Order>>(1);
    compact(&mut cluster, &order);
    restart::<Store<Order>>(&mut cluster, [1]);
    assert!(!cluster.node(1).needs_conversion());

    restart::<ByPosition<Order>>(&mut cluster, [1]);
    compact(&mut cluster, &order);
    restart::<ByPosition<Order>>(&mut cluster, [1]);
    assert!(!cluster.node(1).needs_conversion(), "the type asks for positions");

    restart::<Store<Order>>(&mut cluster, [1]);
    assert_eq!(cluster.status(1).encoding, Some(Encoding::Names));
    assert!(cluster.node(1).needs_conversion());

    let file = backup(&mut cluster, 1).unwrap();
    let (converted, _) = restored::<Store<Order>>(Backup::read_from(&file[..]).unwrap().converted());
    assert!(!converted.node(1).needs_conversion());
}

#[test]
fn a_cluster_with_positions_rejects_what_only_names_can_store() {
    let mut cluster = cluster_of::<ByPosition<Tagged>>(1);
    restart::<Store<Tagged>>(&mut cluster, [1]);
    let result = put(&mut cluster, 1, 1, text("lost"));
    assert!(matches!(&result, Err(Error::Invalid(why)) if why.contains("by position")), "{result:?}");
}

#[test]
fn a_call_waits_until_its_node_knows_the_encoding() {
    let mut cluster = Cluster::unstarted(1, |settings| settings.layout = Layout::Ranges);
    cluster.start_as::<ByPosition<i64>>(1);
    let early = cluster.submit(1, Command::write::<Store<i64>>(1, 48));
    cluster.create();
    assert_eq!(cluster.result(early), Ok(vec![48]));
}

#[test]
pub(crate) fn a_backup_converts_a_cluster_only_on_request() {
    let mut old = cluster_of::<ByPosition<Order>>(1);
    restart::<Store<Order>>(&mut old, [1]);
    put(&mut old, 1, 1, Order { amount: 98 }).unwrap();
    let file = backup(&mut old, 1).unwrap();
    let open = || Backup::read_from(&file[..]).unwrap();

    let (same, fingerprint) = restored::<Store<Order>>(open());
    assert_eq!(same.status(1).encoding, Some(Encoding::Positions));

    let (mut converted, other_fingerprint) = restored::<Store<Order>>(open().converted());
    assert_ne!(fingerprint, other_fingerprint, "nodes that disagree must reject each other");
    restart::<Store<LaterOrder>>(&mut converted, [1]);
    assert_eq!(converted.status(1).encoding, Some(Encoding::Names));
    assert_eq!(
        get(&mut converted, 1, 1, &LaterOrder::default()),
        Ok(LaterOrder { locker: None, amount: 98 })
    );
}

/// How a [`Counter`] differs from the plain one.
const PLAIN: u8 = 0;
const STARTS_AT_100: u8 = 1;
const HAS_ONE_WAY: u8 = 2;
const HAS_ONE_WAY_BY_POSITION: u8 = 3;
const FORGETS_RAW_BYTES: u8 = 4;
const FORGETS_A_VALUE: u8 = 5;
const NEVER_RESTORES: u8 = 6;
const STARTS_WITH_ONE_WAY: u8 = 7;
const STARTS_WITH_ONE_WAY_BY_POSITION: u8 = 8;

/// One sum for all keys.
#[derive(Clone, Serialize, Deserialize)]
struct Counter<const KIND: u8> {
    sum: i64,
    nested: Nested,
}

impl<const KIND: u8> Default for Counter<KIND> {
    fn default() -> Self {
        Self {
            sum: if KIND == STARTS_AT_100 { 100 } else { 0 },
            nested: matches!(KIND, STARTS_WITH_ONE_WAY | STARTS_WITH_ONE_WAY_BY_POSITION)
                .then_some(OneWay { read: Some(3) }),
        }
    }
}

impl<const KIND: u8> StateMachine for Counter<KIND> {
    type Command = (u64, i64);
    type Reply = i64;

    const ENCODING: Encoding = match KIND {
        HAS_ONE_WAY_BY_POSITION | STARTS_WITH_ONE_WAY_BY_POSITION => Encoding::Positions,
        _ => Encoding::Names,
    };

    fn apply(&mut self, (_, amount): (u64, i64)) -> i64 {
        if matches!(KIND, HAS_ONE_WAY | HAS_ONE_WAY_BY_POSITION) {
            self.nested = SET;
        }
        self.sum += amount;
        self.sum
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(self);
        match KIND {
            FORGETS_RAW_BYTES if self.sum > 0 => to.put(b"more than a length"),
            FORGETS_A_VALUE if self.sum > 0 => to.write(&1),
            NEVER_RESTORES => to.write(&1),
            _ => {}
        }
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(self)
    }
}

impl<const KIND: u8> Part for Counter<KIND> {
    type Key = u64;
    type Change = i64;
    type Query = ();
    type Answer = i64;

    fn read(&self, _: &u64, (): ()) -> i64 {
        self.sum
    }
}

#[test]
pub(crate) fn a_log_is_replayed_on_the_state_with_which_it_began() {
    let mut cluster = cluster_of::<Counter<PLAIN>>(1);
    assert_eq!(cluster.write(1, 1, 5), Ok(5));

    restart::<Counter<STARTS_AT_100>>(&mut cluster, [1]);
    assert_eq!(cluster.read(1, 1), Ok(5));
}

/// The next snapshot stops the node, and a corrected program still finds all writes.
fn assert_stops_with_its_log<S: Part, Corrected: Part>(cause: &str) {
    let mut cluster = cluster_of::<S>(1);
    compact(&mut cluster, &1_i64);
    let broken = take_broken(&mut cluster);
    assert!(matches!(&broken[..], [why] if why.contains(cause)), "{broken:?}");

    restart::<Corrected>(&mut cluster, [1]);
    compact(&mut cluster, &1_i64);
    restart::<Corrected>(&mut cluster, [1]);
    assert_eq!(cluster.read(1, 1), Ok(60));
}

#[test]
pub(crate) fn a_state_that_names_cannot_store_stops_the_node_until_it_asks_for_positions() {
    assert_stops_with_its_log::<Counter<HAS_ONE_WAY>, Counter<HAS_ONE_WAY_BY_POSITION>>("another value");
}

#[test]
pub(crate) fn a_snapshot_with_raw_bytes_is_restored_before_it_replaces_the_log() {
    assert_stops_with_its_log::<Counter<FORGETS_RAW_BYTES>, Counter<PLAIN>>("cannot be read back");
}

#[test]
pub(crate) fn a_snapshot_with_an_unread_value_does_not_replace_the_log() {
    assert_stops_with_its_log::<Counter<FORGETS_A_VALUE>, Counter<PLAIN>>("cannot be read back");
}

#[test]
fn a_node_does_not_start_if_it_cannot_restore_the_initial_state() {
    let mut cluster = Cluster::unstarted(1, |_| {});
    let config = cluster.config::<Counter<NEVER_RESTORES>>(1);
    let result = cluster.lab.start(NodeId(1), config);
    assert!(matches!(result, Err(RecoverError::State(_))), "{result:?}");
}

#[test]
fn a_new_node_does_not_start_if_names_cannot_store_the_initial_state() {
    let mut cluster = Cluster::unstarted(1, |_| {});
    let config = cluster.config::<Counter<STARTS_WITH_ONE_WAY>>(1);
    let result = cluster.lab.start(NodeId(1), config);
    assert!(matches!(result, Err(RecoverError::State(_))), "{result:?}");
}

#[test]
fn a_node_joins_a_cluster_with_positions_although_names_cannot_store_the_initial_state() {
    let mut cluster = cluster_of::<Counter<STARTS_WITH_ONE_WAY_BY_POSITION>>(1);
    restart::<Counter<STARTS_WITH_ONE_WAY>>(&mut cluster, [1]);
    assert_eq!(cluster.write(1, 1, 5), Ok(5));

    cluster.call(1, Command::add(NodeId(2), "")).unwrap();
    restart::<Counter<STARTS_WITH_ONE_WAY>>(&mut cluster, [2]);
    cluster.settle(1);
    assert_eq!(cluster.write(2, 1, 1), Ok(6));
    assert_eq!(take_broken(&mut cluster), [""; 0]);
}
