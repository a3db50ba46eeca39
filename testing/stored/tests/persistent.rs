//! A persistent state machine: the metadata in its database, its data directory, and streamed backups.

use std::{fs, path::Path};

use quorate_service::{Config, Node, Persistent, block_on};

use crate::{
    running::{addresses, copy, path_of},
    state_machines::Words,
};

const COMMITS: [&str; 3] = ["1939f803", "c3b4687a", "117ec2b6"];

/// Their ids are random.
fn sessions(commit: &str) -> Vec<u64> {
    let text = fs::read_to_string(path_of(&format!("{commit}/persistent.sessions"))).unwrap();
    text.lines().map(|id| id.parse().unwrap()).collect()
}

fn config(directory: &Path) -> Config {
    let [(id, address)] = addresses([1]);
    Config::new("words", id, directory.join("1"), [(id, address.as_str())]).unwrap()
}

fn words(node: &Node<Persistent<Words>>) -> String {
    block_on(node.read(|state| state.words.join(" "))).unwrap()
}

#[test]
fn a_database_continues_with_the_entries_that_only_its_log_has() {
    for commit in COMMITS {
        let directory = copy(&format!("{commit}/persistent"));
        let sessions = sessions(commit);
        let mut state: Words =
            postcard::from_bytes(&fs::read(path_of(&format!("{commit}/persistent.database"))).unwrap())
                .unwrap();
        assert_eq!(state.words, ["existing", "first"]);

        for _restart in 0..2 {
            let node = Node::start_persistent(config(directory.path()), Persistent::new(state)).unwrap();
            assert_eq!(block_on(node.write_once(sessions[0], 1, "first".into())), Ok(2));
            assert_eq!(block_on(node.write_once(sessions[1], 5, "second".into())), Ok(4));
            assert_eq!(block_on(node.write_once(sessions[0], 1, "first".into())), Ok(2));
            assert_eq!(words(&node), "existing first plain second");
            state = block_on(node.read(Words::clone)).unwrap();
            block_on(node.stop()).unwrap();
        }
    }
}

#[test]
fn a_cluster_starts_from_a_streamed_backup() {
    for commit in COMMITS {
        let directory = tempfile::tempdir().unwrap();
        let backup = fs::File::open(path_of(&format!("{commit}/persistent.backup"))).unwrap();
        let node =
            Node::start_persistent_from(backup, config(directory.path()), Persistent::new(Words::default()))
                .unwrap();
        assert_eq!(block_on(node.write_once(sessions(commit)[1], 5, "second".into())), Ok(4));
        assert_eq!(block_on(node.write("new".into())), Ok(5));
        assert_eq!(words(&node), "existing first plain second new");

        block_on(node.stop()).unwrap();
    }
}

/// The words of `20208aa5/write.rs`.
fn archived_words() -> String {
    format!("first {}last", "missed ".repeat(40))
}

/// Starts the nodes of a copy of a release's `archive`.
fn start_archived(release: &str, directory: &Path) -> Vec<Node<Persistent<Words>>> {
    let addresses = addresses([1, 2, 3]);
    let start = |id: u64| {
        let nodes = addresses.iter().map(|(id, address)| (*id, address.as_str()));
        let config = Config::new("words", id, directory.join(id.to_string()), nodes).unwrap();
        let database = fs::read(path_of(&format!("{release}/archive.database-{id}"))).unwrap();
        Node::start_persistent(config, Persistent::new(postcard::from_bytes(&database).unwrap())).unwrap()
    };
    (1..=3).map(start).collect()
}

#[test]
fn a_follower_catches_up_from_archived_entries() {
    assert_follower_catches_up("20208aa5");
    assert_follower_catches_up("117ec2b6");
}

fn assert_follower_catches_up(release: &str) {
    let directory = copy(&format!("{release}/archive"));
    let nodes = start_archived(release, directory.path());

    let found = (0..10).find_map(|_| block_on(nodes[2].read(|state| state.words.join(" "))).ok());
    assert_eq!(found, Some(archived_words()));

    let metrics = block_on(nodes[2].metrics()).unwrap();
    assert!(!metrics.contains("quorate_stream_bytes_received_total 0\n"), "the log had the entries");
    assert!(metrics.contains("quorate_streams_installed_total 0\n"), "it received the whole database");

    for node in nodes {
        block_on(node.stop()).unwrap();
    }
}

#[test]
fn a_cluster_starts_from_a_backup_with_log_entries() {
    assert_rescued_backup_starts("20208aa5/rescued.backup");
    assert_rescued_backup_starts("117ec2b6/rescued.backup");
}

fn assert_rescued_backup_starts(stored: &str) {
    let directory = tempfile::tempdir().unwrap();
    let backup = fs::File::open(path_of(stored)).unwrap();
    let state = Persistent::new(Words::default());
    let node = Node::start_persistent_from(backup, config(directory.path()), state).unwrap();

    assert_eq!(words(&node), archived_words());
    assert_eq!(block_on(node.write("new".into())), Ok(43));
    block_on(node.stop()).unwrap();
}
