//! The first start, and nodes of both kinds that start with an empty data directory later.

use std::fs;

use quorate_service::{
    DatabaseError, Error, MemberRole, Node, NotReady, Persistent, Refusal, Sessions, StartError, Waiting,
    block_on,
};
use quorate_sim::harness::eventually;

use crate::{
    common::{Site, stop_all},
    kinds::{InMemory, Kind, in_memory, retry},
    logged::{logged, wait_for_line},
    tally::Tally,
};

type Memory = Sessions<InMemory>;

const ALL: [u64; 3] = [1, 2, 3];

fn start<K: Kind>(site: &Site, id: u64, members: &[u64]) -> Node<K> {
    K::start(site.config(id, members), &Tally::default()).unwrap()
}

/// Starts a node, and requests no new cluster.
fn start_only(site: &Site, id: u64, members: &[u64]) -> Node<Memory> {
    Node::start(site.config(id, members), in_memory()).unwrap()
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

fn wait_for_reason<K: Kind>(node: &Node<K>, reason: Waiting) {
    eventually("the reason", || (block_on(node.ready()) == Err(NotReady::Waiting(reason))).then_some(()));
}

/// Tries each of the `others`, until one is the leader and succeeds.
pub(crate) fn replace_disk<'a, K: Kind>(
    site: &Site,
    id: u64,
    others: impl IntoIterator<Item = &'a Node<K>, IntoIter: Clone>,
) {
    let mut others = others.into_iter().cycle();
    eventually("the replacement", || block_on(others.next()?.replace_disk(id, site.address(id))).ok());
}

/// Wipes and replaces each node in turn. That needs both others, including the one that was replaced just before.
fn lose_each_in_turn<K: Kind>(site: &Site, nodes: &mut [Node<K>; 3]) {
    for (id, nth) in ALL.into_iter().zip(0..) {
        write(&nodes[nth], &id.to_string());
        for node in &*nodes {
            wait_until_ready(node);
            block_on(node.compact()).unwrap();
        }

        wipe(site, id, &nodes[nth]);
        nodes[nth] = start(site, id, &ALL);
        replace_disk(site, id, &*nodes);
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
    let mut nodes = ALL.map(|id| K::restore(&backup, site.config(id, &ALL), &Tally::default()).unwrap());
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
fn a_new_cluster_needs_one_request_and_the_same_list_on_all_nodes() {
    let site = Site::new();
    let [first, second] = [1, 2].map(|id| start_only(&site, id, &ALL));
    wait_for_reason(&second, Waiting::NewCluster);
    assert_eq!(block_on(first.new_cluster()), Ok(()));

    let third = start_only(&site, 3, &[1, 3]);
    let is_other_list = |node: &Node<Memory>| {
        matches!(block_on(node.status()).unwrap().waits_for, Some(Waiting::OtherList { .. }))
    };
    eventually("the reason", || is_other_list(&third).then_some(()));
    block_on(third.stop()).unwrap();

    let third = start_only(&site, 3, &ALL);
    write(&third, "first");
    assert_eq!(block_on(third.new_cluster()), Err(Error::Refused(Refusal::ClusterExists)));
    stop_all([&first, &second, &third]);
}

#[test]
fn two_nodes_with_empty_directories_start_no_second_cluster() {
    let site = Site::new();
    let [first, second, third] = ALL.map(|id| start::<Memory>(&site, id, &ALL));
    write(&third, "kept");
    block_on(third.stop()).unwrap();
    wipe(&site, 1, &first);
    wipe(&site, 2, &second);

    let [first, second] = [1, 2].map(|id| start_only(&site, id, &ALL));
    let error = block_on(first.write_plain("lost".into())).unwrap_err();
    assert_eq!(error, Error::Waiting(Waiting::NewCluster));
    assert!(error.to_string().contains("`Node::new_cluster`"), "{error}");

    let third = start_only(&site, 3, &ALL);
    for node in [&first, &second, &third] {
        wait_for_reason(node, Waiting::LostMajority);
    }
    stop_all([&first, &second, &third]);
}

/// The operator continues only once the restarted node is ready.
fn assert_a_wrong_path_is_corrected(site: &Site, [first, second, third]: [Node<Memory>; 3]) {
    write(&first, "before");
    block_on(first.stop()).unwrap();
    let path = site.directory.path().join("1");
    let volume = site.directory.path().join("volume");
    fs::rename(&path, &volume).unwrap();

    let wrong = start_only(site, 1, &ALL);
    wait_for_reason(&wrong, Waiting::Replacement);
    wait_for_line(&["correct the path", "Node::replace_disk"]);
    write(&second, "meanwhile");
    wipe(site, 1, &wrong);

    fs::rename(volume, path).unwrap();
    let first = start_only(site, 1, &ALL);
    wait_until_ready(&first);
    block_on(third.stop()).unwrap();
    write(&first, "with its vote");
    assert_eq!(names(&first), ["before", "meanwhile", "with its vote"]);
    stop_all([&first, &second]);
}

#[test]
fn a_rolling_restart_with_a_wrong_path_stops_at_the_first_node() {
    logged();
    let site = Site::new();
    assert_a_wrong_path_is_corrected(&site, ALL.map(|id| start(&site, id, &ALL)));
}

/// Its write-ahead logs have no ids.
#[test]
fn a_wrong_path_is_corrected_in_a_restored_cluster() {
    logged();
    let original = Site::new();
    let node = start::<Memory>(&original, 1, &[1]);
    let backup = retry(|| <Memory as Kind>::backup(&node));
    block_on(node.stop()).unwrap();

    let site = Site::new();
    let restore = |id| <Memory as Kind>::restore(&backup, site.config(id, &ALL), &Tally::default()).unwrap();
    assert_a_wrong_path_is_corrected(&site, ALL.map(restore));
}

#[test]
fn a_learner_is_replaced_before_it_starts_again() {
    let site = Site::new();
    let leader = start::<Memory>(&site, 1, &[1]);
    write(&leader, "before");
    let learner = start_only(&site, 2, &[1]);
    block_on(leader.add_learner(2, site.address(2))).unwrap();
    wait_until_ready(&learner);
    wipe(&site, 2, &learner);

    assert_eq!(block_on(leader.replace_disk(2, site.address(2))), Err(Error::OtherRole { node: 2 }));
    retry(|| block_on(leader.replace_learner_disk(2, site.address(2))).ok());
    let learner = start_only(&site, 2, &[1]);
    assert_eq!(names(&learner), ["before"]);
    assert_eq!(block_on(leader.members()).unwrap()[1].role, MemberRole::Learner);
    stop_all([&leader, &learner]);
}

#[test]
fn nodes_return_after_a_membership_change_with_the_old_list_the_new_one_or_as_joining() {
    let site = Site::new();
    let [first, second, third] = ALL.map(|id| start::<Memory>(&site, id, &ALL));
    write(&first, "before");

    let fourth = start_only(&site, 4, &[1, 2]);
    retry(|| block_on(first.replace(3, 4, site.address(4))).ok());
    block_on(third.stop()).unwrap();

    let mut nodes = [fourth, first, second];
    for (nth, (id, members)) in [(4, &[1, 2][..]), (1, &ALL), (2, &[1, 2, 4])].into_iter().enumerate() {
        wait_until_ready(&nodes[nth]);
        wipe(&site, id, &nodes[nth]);
        nodes[nth] = start_only(&site, id, members);
        replace_disk(&site, id, &nodes);
        assert_eq!(names(&nodes[nth]), ["before"]);

        block_on(nodes[nth].stop()).unwrap();
        nodes[nth] = start_only(&site, id, members);
        wait_until_ready(&nodes[nth]);
    }
    stop_all(&nodes);
}

#[test]
fn an_existing_database_starts_a_cluster_only_on_request() {
    let site = Site::new();
    let database = Tally::with([("existing".to_owned(), 1)].into());
    let error = Persistent::<Tally>::start(site.config(1, &[1]), &database).unwrap_err();
    assert!(error.to_string().contains("start_persistent_from_database"), "{error}");
    assert!(!site.directory.path().join("1").exists());

    let import =
        || Node::start_persistent_from_database(site.config(1, &[1]), Persistent::new(database.clone()));
    let node = import().unwrap();
    assert_eq!(names(&node), ["existing"]);
    block_on(node.stop()).unwrap();
    assert!(matches!(import(), Err(StartError::Backup(_))), "the call can stay in a program");
}

#[test]
fn a_database_that_has_outlived_its_directory_is_rejected_unchanged() {
    let site = Site::new();
    let database = Tally::default();
    let start = |id, database: &Tally| Persistent::<Tally>::start(site.config(id, &ALL), database);
    let nodes =
        [start(1, &database), start(2, &Tally::default()), start(3, &Tally::default())].map(Result::unwrap);
    write(&nodes[0], "kept");
    wipe(&site, 1, &nodes[0]);

    let error = start(1, &database).unwrap_err();
    assert!(matches!(error, StartError::Database(DatabaseError::OtherLog)), "{error}");
    assert!(error.to_string().contains("replace the node's disk"), "{error}");
    assert_eq!(database.counts().len(), 1);
    stop_all(&nodes[1..]);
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
    replace_disk(&site, 1, [&fourth, &fifth]);
    wait_until_ready(&first);
    assert_eq!(names(&first), ["before"]);

    block_on(fifth.stop()).unwrap();
    write(&first, "with its vote");
    stop_all([&first, &fourth]);
}

/// The learner has no leader and starts no election, so its Raft node sends nothing.
#[test]
fn a_wiped_sole_initial_member_creates_no_second_cluster() {
    let site = Site::new();
    let learner = start_only(&site, 2, &[1]);
    let first = start::<Memory>(&site, 1, &[1]);
    retry(|| block_on(first.add_learner(2, site.address(2))).ok());
    wait_until_ready(&learner);

    wipe(&site, 1, &first);
    let first = start_only(&site, 1, &[1]);
    let error = block_on(first.new_cluster()).unwrap_err();
    assert_eq!(error, Error::Refused(Refusal::ClusterExists));
    assert!(error.to_string().contains("`Node::replace_disk`"), "{error}");
    stop_all(&[first, learner]);
}
