//! Services that store their values with names. `a3471d22/write_service.rs` wrote them.

use std::{
    fs::{self, File},
    path::Path,
};

use quorate_service::{Backup, Config, Node, Persistent, Response, Sessions, block_on};

use crate::{
    orders::{OrderTable, Orders, Receipt, first_in_session, initial_state, order},
    running::{copy, path_of},
};

const COMMITS: [&str; 2] = ["a3471d22", "0dc5e1b4"];

fn config(directory: &Path) -> Config {
    Config::new("orders", 1, directory.join("1"), [(1, "127.0.0.1:0")]).unwrap()
}

/// A retry gets its stored reply, and the node has exactly these items. It then adds the item `today`, and stops.
fn continue_service(node: &Node<Sessions<Orders>>, items: &[&str]) {
    let reply = block_on(node.write(first_in_session("a duplicate")));
    assert_eq!(reply, Ok(Response::Reply(Receipt { orders: 2 })));

    let orders = block_on(node.read(|orders| orders.state().0.clone())).unwrap();
    assert_eq!(orders, items.iter().copied().map(order).collect::<Vec<_>>());

    block_on(node.write_plain(order("today"))).unwrap();
    block_on(node.stop()).unwrap();
}

#[test]
fn a_service_continues_with_and_without_a_snapshot() {
    for commit in COMMITS {
        for stored in ["service", "service-log", "service-checksum"] {
            let data = copy(&format!("{commit}/{stored}"));
            let start = || Node::start(config(data.path()), initial_state("initial")).unwrap();
            continue_service(&start(), &["initial", "first", "last"]);
            continue_service(&start(), &["initial", "first", "last", "today"]);
        }
    }
}

#[test]
fn a_stored_log_replaces_another_initial_state() {
    for commit in COMMITS {
        let data = copy(&format!("{commit}/service-log"));
        let node = Node::start(config(data.path()), initial_state("another")).unwrap();
        continue_service(&node, &["initial", "first", "last"]);
    }
}

#[test]
fn a_stored_checksum_rejects_another_initial_state() {
    for commit in COMMITS {
        let data = copy(&format!("{commit}/service-checksum"));
        let node = Node::start(config(data.path()), initial_state("another")).unwrap();
        assert!(block_on(node.read(|_| ())).is_err(), "{commit}");

        let why = block_on(node.stop()).unwrap_err().to_string();
        assert!(why.contains("its checksum differs"), "{why}");
    }
}

/// `0dc5e1b4` writes the same file.
#[test]
fn a_service_starts_from_a_backup() {
    let data = tempfile::tempdir().unwrap();
    let backup = Backup::read_from(File::open(path_of("a3471d22/service.backup")).unwrap()).unwrap();
    let node = Node::start_from(&backup, config(data.path()), initial_state("initial")).unwrap();
    continue_service(&node, &["initial", "first"]);
}

fn continue_database(commit: &str, node: &Node<Persistent<OrderTable>>) {
    let session = fs::read_to_string(path_of(commit).join("persistent.session")).unwrap().parse().unwrap();
    assert_eq!(block_on(node.write_once(session, 1, order("a duplicate"))), Ok(Receipt { orders: 1 }));
    assert_eq!(block_on(node.write_once(session, 2, order("today"))), Ok(Receipt { orders: 3 }));

    let orders = block_on(node.read(|table| table.orders.clone())).unwrap();
    assert_eq!(orders, ["first", "last", "today"].map(order));
    block_on(node.stop()).unwrap();
}

#[test]
fn a_database_continues_with_the_entry_that_only_its_log_has() {
    for commit in COMMITS {
        let data = copy(&format!("{commit}/persistent"));
        let database = fs::read(path_of(commit).join("persistent.database")).unwrap();
        let table = Persistent::new(serde_json::from_slice(&database).unwrap());
        continue_database(commit, &Node::start_persistent(config(data.path()), table).unwrap());
    }
}

#[test]
fn a_database_starts_from_a_backup() {
    for commit in COMMITS {
        let data = tempfile::tempdir().unwrap();
        let backup = File::open(path_of(commit).join("persistent.backup")).unwrap();
        let table = Persistent::new(OrderTable::default());
        continue_database(commit, &Node::start_persistent_from(backup, config(data.path()), table).unwrap());
    }
}
