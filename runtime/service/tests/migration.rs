//! A service with positions migrates to names by itself.

use quorate_service::{Config, Node, Persistent, Replicated, block_on};
use quorate_sim::harness::eventually;
use serde::{Deserialize, Serialize};

use crate::{
    common::{cluster, name, stop_all},
    kinds::{start_database, start_node},
    lists::{BY_POSITION, Disk, Item, List, Order, OrderV2, Table},
    logged::{logged, wait_for_line},
    stored_values::{Alone, last_backup, last_read},
};

fn has_positions<S: Replicated<Command: Send, Reply: Send> + 'static>(node: &Node<S>) -> bool {
    block_on(node.status()).unwrap().has_positions
}

fn wait_for_names<S: Replicated<Command: Send, Reply: Send> + 'static>(node: &Node<S>) {
    eventually("the migration", || (!has_positions(node)).then_some(()));
    assert!(block_on(node.metrics()).unwrap().contains("\nquorate_has_positions 0\n"));
}

fn write_by_position(alone: &Alone) -> Node<List<Order, BY_POSITION>> {
    let node = alone.start(List::<_, BY_POSITION>(Vec::new()));
    block_on(node.write(Order { count: 100 })).unwrap();
    assert!(has_positions(&node));
    assert!(block_on(node.metrics()).unwrap().contains("\nquorate_has_positions 1\n"));
    node
}

#[test]
fn a_node_that_is_stopped_after_its_first_write_finishes_its_migration() {
    logged();
    let alone = Alone::with_id(7_101); // no other test has a node with this id
    stop_all([&write_by_position(&alone)]);

    let node = alone.start(List::new());
    block_on(node.write(Order { count: 7 })).unwrap();
    stop_all([&node]);
    wait_for_line(&["node=7101", "WARN", "stores values by position"]);
    wait_for_line(&["node=7101", "INFO", "has migrated to names"]);

    let node = alone.start(List::<OrderV2>::new());
    assert!(!has_positions(&node));
    assert_eq!(last_read(&node), [100, 7].map(OrderV2::of));
}

/// A copy of a running node's directory is what a crash would leave.
#[test]
fn a_node_reports_its_migration_only_once_that_is_on_disk() {
    let alone = Alone::new();
    stop_all([&write_by_position(&alone)]);
    let node = alone.start(List::<Order>::new());
    wait_for_names(&node);

    let crashed = tempfile::tempdir().unwrap();
    for file in alone.directory.path().join("data").read_dir().unwrap().map(Result::unwrap) {
        if file.file_name() != "LOCK" {
            std::fs::copy(file.path(), crashed.path().join(file.file_name())).unwrap();
        }
    }
    stop_all([&node]);

    let config = Config::new(&name(alone.directory.path()), 1, crashed.path(), [(1, "127.0.0.1:0")]).unwrap();
    assert_eq!(last_read(&Node::start(config, List::<OrderV2>::new()).unwrap()), [OrderV2::of(100)]);
}

fn start_all<T: Item, const IS_BY_POSITION: bool>(configs: &[Config]) -> Vec<Node<List<T, IS_BY_POSITION>>> {
    configs.iter().map(|config| start_node(config.clone(), List(Vec::new())).unwrap()).collect()
}

fn items<T: Item, const IS_BY_POSITION: bool>(node: &Node<List<T, IS_BY_POSITION>>) -> Vec<T> {
    eventually("a read", || block_on(node.read(|list| list.0.clone())).ok())
}

#[test]
fn all_members_migrate_without_a_write() {
    let directory = tempfile::tempdir().unwrap();
    let configs = cluster(directory.path(), 3);
    let nodes = start_all::<Order, BY_POSITION>(&configs);
    eventually("a write", || block_on(nodes[0].write(Order { count: 100 })).ok());
    let count = nodes.iter().map(|node| items(node).len()).max().unwrap();
    stop_all(&nodes);

    let nodes = start_all::<Order, false>(&configs);
    nodes.iter().for_each(wait_for_names);
    stop_all(&nodes);

    let nodes = start_all::<OrderV2, false>(&configs);
    for node in &nodes {
        assert_eq!(items(node), vec![OrderV2::of(100); count]);
    }
    stop_all(&nodes);
}

#[test]
fn a_backup_by_position_is_restored_and_then_migrates() {
    let original = Alone::new();
    let node = write_by_position(&original);
    let backup = block_on(node.backup()).unwrap();
    stop_all([&node]);

    let restored = Alone::new();
    let node = Node::start_from(&backup, restored.config(), List::<Order>::new()).unwrap();
    wait_for_names(&node);
    let backup = block_on(node.backup()).unwrap();
    stop_all([&node]);
    assert_eq!(last_read(&restored.start(List::<OrderV2>::new())), [OrderV2::of(100)]);

    let again = Alone::new();
    let node = Node::start_from(&backup, again.config(), List::<OrderV2>::new()).unwrap();
    assert_eq!(last_read(&node), [OrderV2::of(100)]);
}

/// Writes this item in a session of a database with positions. Returns the session and a backup.
fn write_row_by_position<T: Item>(alone: &Alone, disk: &Disk, item: T) -> (u64, Vec<u8>) {
    let node = start_database(alone.config(), Persistent::new(Table::<T, BY_POSITION>::open(disk))).unwrap();
    let session = block_on(node.open_session()).unwrap();
    block_on(node.write_once(session, 1, item)).unwrap();

    let mut backup = Vec::new();
    block_on(node.stream_backup()).unwrap().write_to(&mut backup).unwrap();
    stop_all([&node]);
    (session, backup)
}

#[test]
fn a_database_migrates_its_rows_and_the_reply_of_an_idle_session() {
    let alone = Alone::new();
    let disk = Disk::default();
    let (session, old_backup) = write_row_by_position(&alone, &disk, Order { count: 100 });
    let check = |node: &Node<Persistent<Table<OrderV2>>>| {
        assert_eq!(block_on(node.write_once(session, 1, OrderV2::of(0))), Ok(OrderV2::of(100)));
        assert_eq!(block_on(node.read(Table::rows)), Ok(vec![OrderV2::of(100)]));
        assert!(!has_positions(node));
        stop_all([node]);
    };

    let node = alone.open::<Order>(&disk);
    wait_for_names(&node);
    stop_all([&node]);
    check(&alone.open(&disk));

    let restored = Alone::new();
    let node = restored.restore::<Order>(&old_backup).unwrap();
    wait_for_names(&node);
    let again = Alone::new();
    check(&again.restore(&last_backup(&node)).unwrap());
}

#[test]
fn a_database_keeps_the_rows_and_replies_that_only_positions_can_store() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Nested(Vec<Self>);
    let too_deep = (0..160).fold(Nested(Vec::new()), |inner, _| Nested(vec![inner]));
    let flat = Nested(Vec::new());

    let alone = Alone::new();
    let disk = Disk::default();
    let (session, _) = write_row_by_position(&alone, &disk, too_deep.clone());

    let node = alone.open(&disk);
    assert_eq!(block_on(node.write_once(session, 1, flat.clone())), Ok(too_deep.clone()));
    block_on(node.write(too_deep.clone())).unwrap();
    assert!(has_positions(&node));

    block_on(node.write_once(session, 2, flat.clone())).unwrap();
    wait_for_names(&node);

    let restored = Alone::new();
    let node = restored.restore(&last_backup(&node)).unwrap();
    assert_eq!(block_on(node.read(Table::rows)), Ok(vec![too_deep.clone(), too_deep, flat]));
    stop_all([&node]);
}
