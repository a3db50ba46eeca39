//! A node reads its stored values unchanged, or stops and keeps its data.

use std::{
    collections::{HashMap, HashSet},
    net::SocketAddr,
};

use quorate_service::{
    Backup, Broken, Config, Encoding, Ended, Error, Node, Persistent, Replicated, Request, Response,
    Sessions, SnapshotError, SnapshotReader, SnapshotWriter, StartError, StateMachine, block_on,
};
use quorate_sim::harness::eventually;
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    common::{Site, name, stop_all},
    kinds::{InMemory, Kind, in_memory, start_database, start_node},
    lists::{BY_POSITION, Disk, Item, List, Order, OrderV2, Table, encoding},
    logged::{logged, wait_for_line},
    tally::Tally,
};

/// The directory of a node that is its cluster's only member.
pub(crate) struct Alone {
    pub(crate) directory: TempDir,
    id: u64,
}

impl Alone {
    pub(crate) fn new() -> Self {
        Self::with_id(1)
    }

    pub(crate) fn with_id(id: u64) -> Self {
        Self { directory: tempfile::tempdir().unwrap(), id }
    }

    pub(crate) fn config(&self) -> Config {
        let path = self.directory.path();
        Config::new(&name(path), self.id, path.join("data"), [(self.id, "127.0.0.1:0")]).unwrap()
    }

    pub(crate) fn start<S: StateMachine<Command: Send, Reply: Send> + Send + 'static>(
        &self,
        state: S,
    ) -> Node<S> {
        start_node(self.config(), state).unwrap()
    }

    pub(crate) fn open<T: Item>(&self, disk: &Disk) -> Node<Persistent<Table<T>>> {
        start_database(self.config(), Persistent::new(Table::open(disk))).unwrap()
    }

    pub(crate) fn restore<T: Item>(&self, backup: &[u8]) -> Result<Node<Persistent<Table<T>>>, StartError> {
        Node::start_persistent_from(backup, self.config(), Persistent::new(Table::open(&Disk::default())))
    }
}

/// Reads the list, and stops the node.
pub(crate) fn last_read<T: Item>(node: &Node<List<T>>) -> Vec<T> {
    let items = block_on(node.read(|list| list.0.clone())).unwrap();
    stop_all([node]);
    items
}

/// Takes a backup, and stops the node.
pub(crate) fn last_backup<T: Item>(node: &Node<Persistent<Table<T>>>) -> Vec<u8> {
    let mut file = Vec::new();
    block_on(node.stream_backup()).unwrap().write_to(&mut file).unwrap();
    stop_all([node]);
    file
}

/// Checks that a node serves no read, and returns why it has stopped.
fn why_broken<S: Replicated<Command: Send, Reply: Send> + 'static>(node: &Node<S>) -> Broken {
    assert_eq!(block_on(node.read(|_| ())), Err(Error::Stopped));
    match block_on(node.stop()) {
        Err(Ended::Broken(why)) => why,
        other => panic!("{other:?}"),
    }
}

#[track_caller]
fn assert_mentions(error: &impl ToString, words: &str) {
    let message = error.to_string();
    assert!(message.contains(words), "{message}");
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind")]
enum Ordinary {
    Sale {
        price: Decimal,
        details: Value,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        note: Option<Value>,
    },
    Peer {
        address: SocketAddr,
        tables: HashMap<String, HashSet<u32>>,
    },
}

fn sale(note: Option<Value>) -> Ordinary {
    Ordinary::Sale { price: Decimal::new(1_250, 2), details: json!({ "tags": [null, "x", 1.5] }), note }
}

#[test]
fn ordinary_types_survive_the_log_and_an_automatic_compaction() {
    let tables = (0..30).map(|size| (size.to_string(), (0..size).collect())).collect();
    let peer = Ordinary::Peer { address: "192.0.2.1:80".parse().unwrap(), tables };
    let mut items = vec![sale(None), sale(Some(json!(7))), sale(Some(Value::Null)), peer];

    let alone = Alone::new();
    let node = alone.start(List::new());
    for item in &items {
        block_on(node.write(item.clone())).unwrap();
    }
    stop_all([&node]);
    assert_eq!(last_read(&alone.start(List::<Ordinary>::new())), items);

    let mut config = alone.config();
    config.replica.snapshot_log_bytes_min = 1;
    config.host.checkpoint_bytes_min = 1;
    let node = Node::start(config, List::new()).unwrap();
    eventually("a compaction", || {
        items.push(sale(None));
        block_on(node.write(sale(None))).unwrap();
        (block_on(node.status()).unwrap().snapshot_index > 0).then_some(())
    });
    stop_all([&node]);
    assert_eq!(last_read(&alone.start(List::<Ordinary>::new())), items);
}

#[test]
fn a_command_that_would_be_read_as_another_is_rejected() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Cached {
        #[serde(skip_deserializing)]
        total: u32,
    }

    let alone = Alone::new();
    let node = alone.start(List::new());
    let outcome = block_on(node.write(Cached { total: 5 }));

    let Err(Error::NotReadable { command, cause }) = outcome else { panic!("{outcome:?}") };
    assert_mentions(&command, "Cached");
    assert_mentions(&cause, "`skip_deserializing`");
    assert_eq!(last_read(&node), []);
}

#[test]
fn a_changed_type_reads_the_same_values_and_is_rolled_back_until_its_new_field_is_set() {
    for compacts in [false, true] {
        let alone = Alone::new();
        let old = alone.start(List::new());
        block_on(old.write(Order { count: 100 })).unwrap();
        if compacts {
            block_on(old.compact()).unwrap();
        }
        stop_all([&old]);

        let write_v2 = |order| {
            let new = alone.start(List::<OrderV2>::new());
            block_on(new.write(order)).unwrap();
            if compacts {
                block_on(new.compact()).unwrap();
            }
            last_read(&new)
        };
        assert_eq!(write_v2(OrderV2::of(7)), [100, 7].map(OrderV2::of));
        assert_eq!(last_read(&alone.start(List::<Order>::new())), [100, 7].map(|count| Order { count }));

        let orders = write_v2(OrderV2 { locker: Some(0), count: 1 });
        let why = why_broken(&alone.start(List::<Order>::new()));
        assert_eq!(matches!(why, Broken::Snapshot(_)), compacts, "{why}");
        assert_mentions(&why, r#"this program would drop or change the field "locker""#);
        assert_eq!(last_read(&alone.start(List::<OrderV2>::new())), orders);
    }
}

#[test]
fn a_node_that_stops_at_a_command_still_serves_stale_reads() {
    let alone = Alone::new();
    let new = alone.start(List::new());
    block_on(new.write(OrderV2::of(100))).unwrap();
    block_on(new.write(OrderV2::of(-1))).unwrap();
    stop_all([&new]);

    let old = alone.start(List::<Order>::new());
    assert_mentions(&block_on(old.ended()), r#"in the field "count""#);
    assert_eq!(block_on(old.read_stale(|list| list.0.clone())), Ok(vec![Order { count: 100 }]));
    assert!(matches!(why_broken(&old), Broken::Command { .. }));
}

/// A stopped node with the initial state of one order of 100, and the command of an order of 7.
fn with_initial_order() -> Alone {
    let alone = Alone::new();
    let node = alone.start(initial_order(100));
    block_on(node.write(Order { count: 7 })).unwrap();
    stop_all([&node]);
    alone
}

fn initial_order(count: u32) -> List<Order> {
    List(vec![Order { count }])
}

#[test]
fn a_restart_and_a_rescue_continue_from_the_initial_state_in_the_log() {
    let alone = with_initial_order();
    let orders = [100, 7].map(|count| Order { count });
    assert_eq!(last_read(&alone.start(initial_order(50))), orders);

    let mut rescued = initial_order(0);
    Backup::rescue(&alone.config(), initial_order(50)).unwrap().read(&mut rescued).unwrap();
    assert_eq!(rescued.0, orders);
}

#[test]
fn a_joining_node_continues_from_the_initial_state_of_its_cluster() {
    let site = Site::new();
    let member = start_node(site.config(1, &[1]), initial_order(100)).unwrap();
    block_on(member.write(Order { count: 7 })).unwrap();

    let joining = Node::start(site.config(2, &[1]), initial_order(50)).unwrap();
    eventually("a learner", || block_on(member.add_learner(2, site.address(2))).ok());
    let orders = eventually("a read", || block_on(joining.read(|list| list.0.clone())).ok());
    assert_eq!(orders, [100, 7].map(|count| Order { count }));
    stop_all([&joining, &member]);
}

/// Each command adds a default value, so its state can hold what no command can.
struct Defaults<T, const IS_BY_POSITION: bool = false>(Vec<T>);

impl<T: Item + Default, const IS_BY_POSITION: bool> StateMachine for Defaults<T, IS_BY_POSITION> {
    type Command = ();
    type Reply = ();
    const ENCODING: Encoding = encoding(IS_BY_POSITION);

    fn apply(&mut self, (): ()) {
        self.0.push(T::default());
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        from.read_into(&mut self.0)
    }
}

/// Writes twice, fails to compact, and stops the node. Returns the error that it has logged for the type with this name.
fn failed_compaction<S: StateMachine<Command = (), Reply = ()> + Send + 'static>(
    node: &Node<S>,
    name: &str,
) -> String {
    logged();
    for _ in 0..2 {
        block_on(node.write(())).unwrap();
    }
    assert!(matches!(block_on(node.compact()), Err(Error::Unstorable { .. })));

    stop_all([node]);
    wait_for_line(&["ERROR", "cannot be stored", name])
}

#[test]
fn a_state_that_names_would_change_keeps_its_log_and_can_switch_to_positions() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Marked {
        #[serde(rename(serialize = "written"))]
        read: Option<u8>,
    }

    impl Default for Marked {
        fn default() -> Self {
            Self { read: Some(1) }
        }
    }

    let alone = Alone::new();
    let why = failed_compaction(&alone.start(Defaults::<Marked>(Vec::new())), "Marked");
    assert_mentions(&why, "another value");

    for _ in 0..2 {
        let node = alone.start(Defaults::<Marked, BY_POSITION>(Vec::new()));
        assert_eq!(block_on(node.read(|state| state.0.clone())), Ok(vec![Marked::default(); 2]));
        block_on(node.compact()).unwrap();
        stop_all([&node]);
    }
}

#[test]
fn a_state_that_positions_cannot_store_keeps_its_log_and_is_converted_by_a_rescue() {
    #[derive(Clone, Default, Serialize, Deserialize)]
    struct User {
        #[serde(default, skip_serializing_if = "Option::is_none")]
        email: Option<String>,
    }

    let alone = Alone::new();
    let why = failed_compaction(&alone.start(Defaults::<User, BY_POSITION>(Vec::new())), "by_a_rescue::User");
    assert_mentions(&why, "skip_serializing_if");

    let backup = Backup::rescue(&alone.config(), Defaults::<User>(Vec::new())).unwrap();
    let restored = Alone::new();
    let node = Node::start_from(&backup, restored.config(), Defaults::<User>(Vec::new())).unwrap();
    block_on(node.write(())).unwrap();
    block_on(node.compact()).unwrap();
    assert_eq!(block_on(node.read(|users| users.0.len())), Ok(3));
    stop_all([&node]);
}

#[test]
fn a_session_keeps_an_empty_reply_in_a_backup() {
    let original = Alone::new();
    let node = original.start(in_memory());
    let (session, _) = Kind::open_session(&node).unwrap();
    let request = Request::Once { session, number: 1, command: "a".to_owned() };
    assert_eq!(block_on(node.write(request.clone())), Ok(Response::Reply(())));
    let file = Kind::backup(&node).unwrap();
    stop_all([&node]);

    let restored = Alone::new();
    let node: Node<Sessions<InMemory>> = Kind::restore(&file, restored.config(), &Tally::default()).unwrap();
    assert_eq!(block_on(node.write(request)), Ok(Response::Reply(())));
    assert_eq!(block_on(node.read(|names| names.state().0["a"])), Ok(1));

    let (later_session, _) = Kind::open_session(&node).unwrap();
    assert!(later_session > 1 << 44);
    stop_all([&node]);
}

#[test]
fn the_rows_and_replies_of_a_database_have_names() {
    let original = Alone::new();
    let old = original.open(&Disk::default());
    let session = block_on(old.open_session()).unwrap();
    block_on(old.write_once(session, 1, Order { count: 100 })).unwrap();

    let restored = Alone::new();
    let new = restored.restore(&last_backup(&old)).unwrap();
    assert_eq!(block_on(new.write_once(session, 1, OrderV2::of(0))), Ok(OrderV2::of(100)));
    assert_eq!(block_on(new.read(Table::rows)), Ok(vec![OrderV2::of(100)]));

    block_on(new.write(OrderV2 { locker: Some(0), count: 1 })).unwrap();
    let rejected = Alone::new().restore::<Order>(&last_backup(&new)).unwrap_err();
    assert_mentions(&rejected, r#"this program would drop or change the field "locker""#);
}

/// It does not apply the command again, so only the program can reject its own database.
#[test]
fn a_database_that_is_rolled_back_starts_and_gives_no_reply_without_its_new_field() {
    let alone = Alone::new();
    let disk = Disk::default();
    let new = alone.open(&disk);
    let session = block_on(new.open_session()).unwrap();
    block_on(new.write_once(session, 1, OrderV2 { locker: Some(0), count: 1 })).unwrap();
    block_on(new.compact()).unwrap();
    stop_all([&new]);

    let old = alone.open(&disk);
    assert_eq!(block_on(old.write_once(session, 1, Order { count: 1 })), Err(Error::Expired));
    assert_eq!(block_on(old.read(Table::rows)), Ok(vec![Order { count: 1 }]));
    stop_all([&old]);
}
