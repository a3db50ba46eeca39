//! A restart with a snapshot and a WAL that both exceed `log_bytes_max`.

use std::ops::Range;

use quorate_service::{
    Broken, Config, Error, Node, SnapshotError, SnapshotReader, SnapshotWriter, StartError, StateMachine,
    block_on,
};

use crate::common::cluster;

#[derive(Default)]
struct Lines {
    lines: Vec<String>,
    panics: bool,
}

impl StateMachine for Lines {
    type Command = String;
    type Reply = ();

    fn apply(&mut self, line: String) {
        assert!(!self.panics, "a bug");
        self.lines.push(line);
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.lines);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        from.read_into(&mut self.lines)
    }
}

fn line(number: usize) -> String {
    format!("{number:5000}")
}

fn write(node: &Node<Lines>, numbers: Range<usize>) {
    for number in numbers {
        while let Err(error) = block_on(node.write(line(number))) {
            assert_eq!(error, Error::Busy);
        }
    }
}

/// A stopped node with 30 lines in its checkpoint, and 30 more in its WAL.
fn prepare(directory: &std::path::Path) -> Config {
    let mut config = cluster(directory, 1).remove(0);
    config.replica.raft.log_bytes_max = 100_000;
    config.replica.snapshot_log_bytes_min = 10_000;

    let node = Node::start(config.clone(), Lines::default()).unwrap();
    write(&node, 0..30);
    block_on(node.compact()).unwrap();
    write(&node, 30..60);
    block_on(node.stop()).unwrap();
    config
}

#[test]
fn a_long_log_is_compacted_before_the_start_and_a_failure_loses_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let config = prepare(directory.path());

    let failed = Node::start(config.clone(), Lines { panics: true, ..Lines::default() });
    assert!(matches!(failed, Err(StartError::Replay(Broken::Panicked { .. }))));

    for count in [60, 61, 62] {
        let node = Node::start(config.clone(), Lines::default()).unwrap();
        assert!(block_on(node.status()).unwrap().snapshot_index >= 60);

        let lines = block_on(node.read(|state| state.lines.clone())).unwrap();
        assert!(lines.into_iter().eq((0..count).map(line)));

        write(&node, count..count + 1);
        if count == 61 {
            block_on(node.compact()).unwrap();
        }
        block_on(node.stop()).unwrap();
    }
}
