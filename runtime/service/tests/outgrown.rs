//! A state that is too large for the limit of its log.

use std::{fs, sync::Mutex};

use quorate_service::{Error, Node, SnapshotReader, SnapshotWriter, StateMachine, Unreadable, block_on};

use crate::common::cluster;

struct Text(String);

impl StateMachine for Text {
    type Command = String;
    type Reply = ();

    fn apply(&mut self, more: String) {
        self.0 += &more;
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

#[test]
fn a_node_warns_once_when_its_state_outgrows_the_log() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("log");
    // The nodes of other tests log here too, but their states are small.
    let log = Mutex::new(fs::File::create(&path).unwrap());
    tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_writer(log).init();
    let warnings =
        || fs::read_to_string(&path).unwrap().matches("raise `replica.raft.log_bytes_max`").count();

    let mut config = cluster(folder.path(), 1).remove(0);
    (config.replica.raft.log_bytes_max, config.replica.snapshot_log_bytes_min) = (100_000, 10_000);
    let node = Node::start(config, Text(String::new())).unwrap();
    let write = |commands| {
        for _ in 0..commands {
            while block_on(node.write("x".repeat(5_000))) == Err(Error::Busy) {}
        }
    };
    write(8);
    assert_eq!(warnings(), 0);
    write(80);
    block_on(node.stop()).unwrap();
    assert_eq!(warnings(), 1);
}
