//! Session ids and tokens after a node has lost its data, or has been restored.

use std::{collections::BTreeSet, fs, path::Path};

use quorate_service::{Config, Node, Persistent, Sessions, block_on};
use quorate_sim::harness::copy_directory;

use crate::{
    common::{Site, stop_all},
    kinds::{InMemory, Kind, retry},
    lost_disks::replace_disk,
    tally::Tally,
};

const ALL: [u64; 3] = [1, 2, 3];

fn open_sessions<K: Kind>(node: &Node<K>) -> [u64; 5] {
    std::array::from_fn(|_| retry(|| K::open_session(node)).0)
}

#[track_caller]
fn assert_distinct(ids: &[u64]) {
    assert_eq!(BTreeSet::from_iter(ids).len(), ids.len(), "{ids:?}");
}

fn start<K: Kind>(site: &Site, id: u64) -> Node<K> {
    K::start(site.config(id, &ALL), &Tally::default()).unwrap()
}

fn wipe_and_replace<K: Kind>(site: &Site, [first, second, third]: [&Node<K>; 3]) -> Node<K> {
    block_on(third.stop()).unwrap();
    fs::remove_dir_all(site.directory.path().join("3")).unwrap();
    let third = start(site, 3);
    replace_disk(site, 3, [first, second]);
    third
}

fn sessions_after_a_wipe<K: Kind>() {
    let site = Site::new();
    let [first, second, third] = ALL.map(|id| start::<K>(&site, id));
    let before = open_sessions(&third);

    let third = wipe_and_replace(&site, [&first, &second, &third]);
    assert_distinct(&[before, open_sessions(&third)].concat());
    stop_all([&first, &second, &third]);
}

#[test]
fn a_wiped_node_issues_new_session_ids() {
    sessions_after_a_wipe::<Sessions<InMemory>>();
    sessions_after_a_wipe::<Persistent<Tally>>();
}

#[test]
fn a_wiped_node_honors_the_tokens_of_its_lost_directory() {
    let site = Site::new();
    let [first, second, third] = ALL.map(|id| start::<Sessions<InMemory>>(&site, id));
    retry(|| block_on(third.write_plain("before".into())).ok());
    let seen = third.seen();

    let third = wipe_and_replace(&site, [&first, &second, &third]);
    let counts = retry(|| block_on(third.read_at_least(seen, Sessions::<InMemory>::counts)).ok());
    assert!(counts.contains_key("before"), "{counts:?}");
    stop_all([&first, &second, &third]);
}

/// `restore.rs` has the corresponding tests for a state in memory.
#[test]
fn each_restore_of_a_database_issues_new_session_ids() {
    let original = Site::new();
    let node = Persistent::<Tally>::start(original.config(1, &[1]), &Tally::default()).unwrap();
    let backup = retry(|| Persistent::<Tally>::backup(&node));
    let mut ids = open_sessions(&node).to_vec();
    stop_all([&node]);

    for site in [Site::new(), Site::new()] {
        let node = Persistent::<Tally>::restore(&backup, site.config(1, &[1]), &Tally::default()).unwrap();
        ids.extend(open_sessions(&node));
        stop_all([&node]);
    }
    assert_distinct(&ids);
}

#[test]
fn a_copy_of_a_database_and_its_directory_issues_new_session_ids() {
    let run = |folder: &Path| {
        let mut config = Config::new("copied", 1, folder.join("data"), [(1, "127.0.0.1:1")]).unwrap();
        config.listen.set_port(0);
        let node = Persistent::<Tally>::start(config, &Tally::open(folder.join("database"))).unwrap();
        let ids = open_sessions(&node);
        stop_all([&node]);
        ids
    };

    let original = tempfile::tempdir().unwrap();
    let copy = tempfile::tempdir().unwrap();
    let before = run(original.path());
    copy_directory(original.path(), copy.path());

    assert_distinct(&[before, run(original.path()), run(copy.path())].concat());
}
