//! A persistent state machine: the metadata in its database, its data directory, and a streamed backup.

use std::{fs, path::Path};

use quorate_service::{Config, Node, Persistent, block_on};

use crate::{
    running::{addresses, copy, path_of},
    state_machines::Words,
};

const COMMITS: [&str; 2] = ["1939f803", "c3b4687a"];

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
        let (directory, sessions) = (copy(&format!("{commit}/persistent")), sessions(commit));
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
        let (directory, backup) = (
            tempfile::tempdir().unwrap(),
            fs::File::open(path_of(&format!("{commit}/persistent.backup"))).unwrap(),
        );
        let node =
            Node::start_persistent_from(backup, config(directory.path()), Persistent::new(Words::default()))
                .unwrap();
        assert_eq!(block_on(node.write_once(sessions(commit)[1], 5, "second".into())), Ok(4));
        assert_eq!(block_on(node.write("new".into())), Ok(5));
        assert_eq!(words(&node), "existing first plain second new");
        block_on(node.stop()).unwrap();
    }
}
