//! Nodes of both kinds whose data is restored from older copies, such as volume snapshots.

use std::{fs, path::PathBuf};

use quorate_service::{Broken, Ended, Error, Node, Persistent, RunError, Seen, Sessions, block_on};
use quorate_sim::harness::{copy_directory, eventually};

use crate::{
    common::{Site, stop_all},
    kinds::{InMemory, Kind, retry},
    tally::Tally,
};

const ALL: [u64; 3] = [1, 2, 3];

/// A node's id, and its database if it has one.
struct Member<'a> {
    site: &'a Site,
    id: u64,
    database: Tally,
}

impl<'a> Member<'a> {
    fn new(site: &'a Site, id: u64) -> Self {
        Self { site, id, database: Tally::default() }
    }

    fn start<K: Kind>(&self) -> Node<K> {
        K::start(self.site.config(self.id, &ALL), &self.database).unwrap()
    }

    fn path(&self, prefix: &str) -> PathBuf {
        self.site.directory.path().join(format!("{prefix}{}", self.id))
    }

    /// Copies the directory of a stopped node, and returns a copy of its database.
    fn copy(&self) -> Tally {
        copy_directory(&self.path(""), &self.path("copy-"));
        let database = Tally::default();
        *database.tables() = self.database.tables().clone();
        database
    }

    fn restore(&mut self, database: Tally) {
        fs::remove_dir_all(self.path("")).unwrap();
        fs::rename(self.path("copy-"), self.path("")).unwrap();
        self.database = database;
    }
}

fn write<K: Kind>(node: &Node<K>, name: &str) {
    let (session, number) = retry(|| K::open_session(node));
    retry(|| block_on(K::write(node, session, number + 1, name.to_owned())).ok());
}

fn names<K: Kind>(node: &Node<K>) -> Vec<String> {
    retry(|| block_on(node.read(K::counts)).ok()).into_keys().collect()
}

fn the_newest_copy_stops<K: Kind>() {
    let site = Site::new();
    let [mut first, mut second, newest] = ALL.map(|id| Member::new(&site, id));
    let nodes = [&first, &second, &newest].map(Member::start::<K>);
    write(&nodes[2], "kept");
    stop_all(&nodes);
    let [first_copy, second_copy] = [&first, &second].map(Member::copy);

    let nodes = [&first, &second, &newest].map(Member::start::<K>);
    for _ in 0..5 {
        write(&nodes[2], "lost");
    }
    stop_all(nodes.iter().rev());

    // With its marks, the newest node would stop the other two.
    let _ = fs::remove_file(newest.path("").join("MARKS"));
    first.restore(first_copy);
    second.restore(second_copy);
    let nodes = [&first, &second].map(Member::start::<K>);
    write(&nodes[0], "new");

    // The newest node would depose a leader of a lower term, and the other two would stop instead.
    let newest_term = K::rescue(&site.config(3, &ALL), &newest.database).last_term;
    eventually("a later term", || {
        let status = block_on(nodes[0].status()).unwrap();
        let leader = nodes.iter().zip(ALL).find(|(_, id)| Some(*id) == status.leader)?.0;
        let _ = block_on(leader.transfer_leadership(None));
        (status.term > newest_term + 3).then_some(())
    });

    let node = newest.start::<K>();
    let ended = block_on(node.ended());
    assert!(matches!(ended, Ended::Broken(Broken::Conflict { .. })), "{ended}");
    assert!(ended.to_string().contains("Keep this node's data directory"), "{ended}");
    assert_eq!(block_on(node.read(K::counts)), Err(Error::Stopped));
    assert_eq!(block_on(node.read_stale(K::counts)), Err(Error::Stopped));
    assert_eq!(block_on(node.read_at_least(Seen::default(), K::counts)), Err(Error::Stopped));
    assert!(block_on(node.stop()).is_err());

    let config = site.config(3, &ALL);
    let Err(error) = K::start(config.clone(), &newest.database) else { panic!("the node has started again") };
    assert!(error.to_string().contains("does not start again"), "{error}");
    assert_eq!(K::rescue(&config, &newest.database).last_term, newest_term);

    assert_eq!(names(&nodes[1]), ["kept", "new"]);
    stop_all(&nodes);
}

#[test]
fn the_node_with_the_newest_copy_of_a_state_in_memory_stops() {
    the_newest_copy_stops::<Sessions<InMemory>>();
}

#[test]
fn the_node_with_the_newest_copy_of_a_database_stops() {
    the_newest_copy_stops::<Persistent<Tally>>();
}

fn a_restored_follower_stops<K: Kind>() {
    let site = Site::new();
    let [first, second, mut third] = ALL.map(|id| Member::new(&site, id));
    let nodes = [&first, &second].map(Member::start::<K>);
    let run_and_write = |third: &Member<'_>, name| {
        let follower = third.start::<K>();
        write(&follower, name);
        block_on(follower.stop()).unwrap();
    };
    run_and_write(&third, "kept");
    let copy = third.copy();

    // A node reports its records at the latest when it starts again.
    run_and_write(&third, "later");
    run_and_write(&third, "latest");
    third.restore(copy);

    let ended = block_on(third.start::<K>().ended());
    assert!(matches!(&ended, Ended::Failed(error) if matches!(**error, RunError::OldCopy(_))), "{ended}");
    assert_eq!(names(&nodes[0]), ["kept", "later", "latest"]);
    stop_all(&nodes);
}

#[test]
fn a_follower_with_an_older_state_in_memory_stops() {
    a_restored_follower_stops::<Sessions<InMemory>>();
}

#[test]
fn a_follower_with_an_older_database_stops() {
    a_restored_follower_stops::<Persistent<Tally>>();
}
