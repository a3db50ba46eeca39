//! Nodes of both kinds that lose their data, and return with the same configuration.

use std::fs;

use quorate_service::{Config, DatabaseError, Node, Persistent, Sessions, StartError, block_on};
use quorate_sim::harness::eventually;

use crate::{
    common::{Site, stop_all},
    kinds::{InMemory, Kind, retry},
    tally::Tally,
};

const ALL: [u64; 3] = [1, 2, 3];

fn config(site: &Site, id: u64, members: &[u64]) -> Config {
    let mut config = site.config(id, members);
    config.rejoin = true;
    config
}

fn start<K: Kind>(site: &Site, id: u64, members: &[u64]) -> Node<K> {
    K::start(config(site, id, members), &Tally::default()).unwrap()
}

fn wipe<K: Kind>(site: &Site, id: u64, node: &Node<K>) {
    block_on(node.stop()).unwrap();
    fs::remove_dir_all(site.directory.path().join(id.to_string())).unwrap();
}

fn write<K: Kind>(node: &Node<K>, name: &str) {
    let (session, number) = retry(|| K::open_session(node));
    retry(|| block_on(K::write(node, session, number + 1, name.to_owned())).ok());
}

fn names<K: Kind>(node: &Node<K>) -> Vec<String> {
    retry(|| block_on(node.read(K::counts)).ok()).into_keys().collect()
}

fn wait_until_ready<K: Kind>(node: &Node<K>) {
    eventually("readiness", || block_on(node.ready()).ok());
}

/// Wipes each node in turn, and waits until it has rejoined. A node needs both others for that, including the
/// one that has rejoined just before it.
fn lose_each_in_turn<K: Kind>(site: &Site, nodes: &mut [Node<K>; 3]) {
    for (id, nth) in ALL.into_iter().zip(0..) {
        write(&nodes[nth], &id.to_string());
        for node in &*nodes {
            wait_until_ready(node);
            block_on(node.compact()).unwrap();
        }

        wipe(site, id, &nodes[nth]);
        nodes[nth] = start(site, id, &ALL);
        wait_until_ready(&nodes[nth]);
    }
}

fn each_node_returns<K: Kind>() {
    let site = Site::new();
    let mut nodes = ALL.map(|id| start::<K>(&site, id, &ALL));
    lose_each_in_turn(&site, &mut nodes);

    for node in &nodes {
        assert_eq!(names(node), ["1", "2", "3"]);
    }
    stop_all(&nodes);
}

#[test]
fn each_node_with_its_state_in_memory_returns_after_a_loss() {
    each_node_returns::<Sessions<InMemory>>();
}

#[test]
fn each_node_with_a_database_returns_after_a_loss() {
    each_node_returns::<Persistent<Tally>>();
}

fn each_restored_node_returns<K: Kind>() {
    let original = Site::new();
    let node = K::start(original.config(1, &[1]), &Tally::default()).unwrap();
    write(&node, "0");
    let backup = retry(|| K::backup(&node));
    block_on(node.stop()).unwrap();

    let site = Site::new();
    let mut nodes = ALL.map(|id| K::restore(&backup, config(&site, id, &ALL), &Tally::default()).unwrap());
    lose_each_in_turn(&site, &mut nodes);

    for node in &nodes {
        assert_eq!(names(node), ["0", "1", "2", "3"]);
    }
    stop_all(&nodes);
}

#[test]
fn each_node_of_a_restored_cluster_returns_after_a_loss() {
    each_restored_node_returns::<Sessions<InMemory>>();
    each_restored_node_returns::<Persistent<Tally>>();
}

#[test]
fn nodes_return_after_a_membership_change_with_the_old_list_the_new_one_or_as_joining() {
    let site = Site::new();
    let start = |id, members: &[u64]| start::<Sessions<InMemory>>(&site, id, members);
    let [first, second, third] = ALL.map(|id| start(id, &ALL));
    write(&first, "before");

    let fourth = start(4, &[1, 2]);
    retry(|| block_on(first.replace(3, 4, site.address(4))).ok());
    block_on(third.stop()).unwrap();

    let mut nodes = Vec::new();
    for (id, node, members) in [(4, fourth, &[1, 2][..]), (1, first, &ALL), (2, second, &[1, 2, 4])] {
        wait_until_ready(&node);
        wipe(&site, id, &node);
        let node = start(id, members);
        wait_until_ready(&node);
        assert_eq!(names(&node), ["before"]);

        block_on(node.stop()).unwrap();
        let restarted = start(id, members);
        wait_until_ready(&restarted);
        nodes.push(restarted);
    }
    stop_all(&nodes);
}

#[test]
fn a_node_that_cannot_rejoin_is_not_ready_and_says_why() {
    let site = Site::new();
    let start = |id| start::<Sessions<InMemory>>(&site, id, &ALL);
    let [first, second, third] = ALL.map(start);
    write(&third, "kept");
    wipe(&site, 1, &first);
    wipe(&site, 2, &second);
    eventually("no leader", || block_on(third.status()).unwrap().leader.is_none().then_some(()));

    let first = start(1);
    eventually("the reason", || {
        let why = block_on(first.ready()).unwrap_err().to_string();
        why.contains("has lost its data directory").then_some(())
    });
    assert_eq!(block_on(first.status()).unwrap().term, 0);
    stop_all([&first, &third]);
}

fn no_bootstrap_starts_no_cluster<K: Kind>() {
    let site = Site::new();
    let config = |no_bootstrap| {
        let mut config = site.config(1, &[1]);
        config.no_bootstrap = no_bootstrap;
        config
    };
    let database = Tally::default();

    let waiting = K::start(config(true), &database).unwrap();
    let why = block_on(waiting.ready()).unwrap_err().to_string();
    assert!(why.contains("`no_bootstrap`"), "{why}");
    block_on(waiting.stop()).unwrap();

    let installed = K::start(config(false), &database).unwrap();
    write(&installed, "kept");
    block_on(installed.stop()).unwrap();

    let restarted = K::start(config(true), &database).unwrap();
    assert_eq!(names(&restarted), ["kept"]);
    let backup = retry(|| K::backup(&restarted));
    wipe(&site, 1, &restarted);

    let error = K::restore(&backup, config(true), &Tally::default()).unwrap_err();
    assert!(matches!(error, StartError::NoBootstrap), "{error}");
    assert!(!site.directory.path().join("1").exists());
}

#[test]
fn with_no_bootstrap_a_node_restarts_but_starts_no_cluster() {
    no_bootstrap_starts_no_cluster::<Sessions<InMemory>>();
    no_bootstrap_starts_no_cluster::<Persistent<Tally>>();
}

#[test]
fn with_no_bootstrap_an_existing_database_starts_no_cluster() {
    let site = Site::new();
    let mut config = site.config(1, &[1]);
    config.no_bootstrap = true;

    let database = Tally::with([("existing".to_owned(), 1)].into());
    let error = Persistent::<Tally>::start(config, &database).unwrap_err();
    assert!(matches!(error, StartError::NoBootstrap), "{error}");
    assert!(!site.directory.path().join("1").exists());
}

#[test]
fn with_no_bootstrap_a_node_joins_a_running_cluster() {
    let site = Site::new();
    let first = Sessions::<InMemory>::start(site.config(1, &[1]), &Tally::default()).unwrap();
    write(&first, "before");

    let mut config = site.config(2, &[1]);
    config.no_bootstrap = true;
    let second = Sessions::<InMemory>::start(config, &Tally::default()).unwrap();
    retry(|| block_on(first.add(2, site.address(2))).ok());
    assert_eq!(names(&second), ["before"]);
    stop_all([&first, &second]);
}

#[test]
fn a_database_that_has_outlived_its_directory_is_rejected_unchanged() {
    let site = Site::new();
    let database = Tally::default();
    let start = |id, database: &Tally| Persistent::<Tally>::start(config(&site, id, &ALL), database);
    let nodes =
        [start(1, &database), start(2, &Tally::default()), start(3, &Tally::default())].map(Result::unwrap);
    write(&nodes[0], "kept");
    wipe(&site, 1, &nodes[0]);

    let error = start(1, &database).unwrap_err();
    assert!(matches!(error, StartError::Database(DatabaseError::OtherLog)), "{error}");
    assert!(error.to_string().contains("`rejoin`"), "{error}");
    assert_eq!(database.counts().len(), 1);
    stop_all(&nodes[1..]);
}

#[test]
fn fewer_than_three_nodes_are_rejected_before_anything_is_written() {
    let site = Site::new();
    let config = config(&site, 1, &[1, 2]);
    let errors = [
        Sessions::<InMemory>::start(config.clone(), &Tally::default()).unwrap_err(),
        Persistent::<Tally>::start(config, &Tally::default()).unwrap_err(),
    ];

    for error in errors {
        assert!(error.to_string().contains("at least three nodes"), "{error}");
    }
    assert!(!site.directory.path().join("1").exists());
}

#[test]
fn a_leftover_that_has_rejoined_does_not_stop_a_second_restore() {
    type Memory = Sessions<InMemory>;

    let original = Site::new();
    let node = <Memory as Kind>::start(original.config(1, &[1]), &Tally::default()).unwrap();
    write(&node, "0");
    let backup = retry(|| <Memory as Kind>::backup(&node));
    block_on(node.stop()).unwrap();

    let site = Site::new();
    let restore =
        |id| <Memory as Kind>::restore(&backup, config(&site, id, &ALL), &Tally::default()).unwrap();
    let mut nodes = ALL.map(restore);
    lose_each_in_turn(&site, &mut nodes);
    wipe(&site, 1, &nodes[0]);
    wipe(&site, 2, &nodes[1]);

    // A restart makes the leftover node connect immediately.
    block_on(nodes[2].stop()).unwrap();
    let second = [1, 2].map(restore);
    let leftover = start::<Memory>(&site, 3, &ALL);
    for node in &second {
        write(node, "second");
        assert_eq!(names(node), ["0", "second"]);
    }
    stop_all(second.iter().chain([&leftover]));
}

#[test]
fn a_node_returns_after_all_other_nodes_of_its_list_were_replaced() {
    let site = Site::new();
    let start = |id, members: &[u64]| start::<Sessions<InMemory>>(&site, id, members);
    let [first, second, third] = ALL.map(|id| start(id, &ALL));
    write(&first, "before");

    let [fourth, fifth] = [(second, 2, 4), (third, 3, 5)].map(|(retired, old, new)| {
        let node = start(new, &[1, 3]);
        retry(|| block_on(first.replace(old, new, site.address(new))).ok());
        wait_until_ready(&node);
        block_on(retired.stop()).unwrap();
        node
    });

    wipe(&site, 1, &first);
    let first = start(1, &ALL);
    wait_until_ready(&first);
    assert_eq!(names(&first), ["before"]);

    block_on(fifth.stop()).unwrap();
    write(&first, "with its vote");
    stop_all([&first, &fourth]);
}

#[test]
fn a_node_without_the_setting_joins_a_cluster_whose_nodes_have_all_rejoined() {
    let site = Site::new();
    let mut nodes = ALL.map(|id| start::<Sessions<InMemory>>(&site, id, &ALL));
    lose_each_in_turn(&site, &mut nodes);

    let fourth = Sessions::<InMemory>::start(site.config(4, &ALL), &Tally::default()).unwrap();
    retry(|| block_on(nodes[0].replace(3, 4, site.address(4))).ok());
    assert_eq!(names(&fourth), ["1", "2", "3"]);
    stop_all(nodes.iter().chain([&fourth]));
}
