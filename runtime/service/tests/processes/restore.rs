//! A process that dies in `Node::start_from`, after it has written the backup.

use std::{fs::File, path::Path, process};

use quorate_service::{
    Backup, Config, Node, SnapshotReader, SnapshotWriter, StateMachine, Unreadable, block_on,
};
use quorate_sim::harness::child;

use crate::kinds::{Counter, start_node};

const CRASHED: i32 = 77;

/// Exits without any cleanup when it is asked for a snapshot, which a node does once before it starts.
struct Crashing;

impl StateMachine for Crashing {
    type Command = i64;
    type Reply = ();

    fn apply(&mut self, _: i64) {}

    fn snapshot(&mut self, _: &mut SnapshotWriter) {
        process::exit(CRASHED);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read::<i64>()?;
        Ok(())
    }
}

fn config(data: &Path) -> Config {
    let mut config = Config::new("restore", 1, data, [(1, "127.0.0.1:1")]).unwrap();
    config.listen.set_port(0);
    config
}

/// The program of that process. Its argument is a directory.
pub(crate) fn crash(arguments: &[&str]) {
    let folder = Path::new(arguments[0]);
    let backup = Backup::read_from(File::open(folder.join("backup")).unwrap()).unwrap();
    panic!("{:?}", Node::start_from(&backup, config(&folder.join("new")), Crashing));
}

pub(crate) fn a_restore_can_be_retried_after_a_crash() {
    let folder = tempfile::tempdir().unwrap();
    let old = start_node(config(&folder.path().join("old")), Counter(0)).unwrap();
    block_on(old.write(12)).unwrap();
    let backup = block_on(old.backup()).unwrap();
    block_on(old.stop()).unwrap();
    backup.write_to(File::create(folder.path().join("backup")).unwrap()).unwrap();

    let crashed = child("crash").arg(folder.path()).status().unwrap();
    assert_eq!(crashed.code(), Some(CRASHED));
    let data = folder.path().join("new");
    assert!(data.join("journal-0").exists(), "the process has died too early");
    let new = Node::start_from(&backup, config(&data), Counter(0)).unwrap();
    assert_eq!(block_on(new.read(|counter| counter.0)), Ok(12));
    block_on(new.stop()).unwrap();
}
