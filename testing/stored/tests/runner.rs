//! A Raft log in the journal of a `Runner`: a snapshot and entries in a checkpoint, and more entries after
//! it. `1be35dc3/write.rs` wrote it.

use std::path::Path;

use quorate_journal::{Bytes, Folder, Identity, Inbox, Limits, NodeId, Output, Runner, Tag};
use quorate_raft::{Command, Config, Event, RaftNode, Voters};
use tokio::task::spawn_blocking;

use crate::running::{copy, soon};

/// Starts the node and proposes a line. Returns the chunks of the snapshot and the committed lines, up to the
/// new one.
async fn append(data: &Path, line: &'static str) -> Vec<Bytes> {
    let identity = Identity { cluster: "runner".into(), node: NodeId(1) };
    let folder = Folder::open_for(&data.join("1"), identity, &[NodeId(1)].into()).unwrap();
    let config = Config::new(NodeId(1), Voters::majority([NodeId(1)]).unwrap());
    let mut node: Runner<RaftNode> = Runner::open(folder, config.into(), Limits::default()).unwrap();
    let recovery = node.recovery();
    assert!(recovery.checkpoint_records > 0, "{recovery:?}");
    assert_eq!(recovery.torn_bytes, 0, "{recovery:?}");

    node.submit(Tag(1), Command::Propose(line.into()));

    let _stop = StopOnDrop(node.inbox());
    let run = move || {
        let mut found = Vec::new();
        while let Some(output) = node.next_output().unwrap() {
            if let Output::Emit(Event::Restore { snapshot }) = &output {
                found = snapshot.parts().to_vec();
            } else if let Output::Emit(Event::Committed { entries, .. }) = &output {
                found.extend(entries.data().cloned());
                if entries.data().any(|data| data == line) {
                    node.inbox().stop().unwrap();
                }
            }
        }
        found
    };
    soon(spawn_blocking(run)).await.unwrap()
}

/// Stops the runner if the test fails, since the runtime waits for its thread.
struct StopOnDrop(Inbox<RaftNode>);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        let _ = self.0.stop(); // fails if it has stopped
    }
}

#[tokio::test]
async fn a_runner_recovers_its_snapshot_and_log() {
    assert_runner_continues("1be35dc3/runner").await;
    assert_runner_continues("117ec2b6/runner").await;
}

async fn assert_runner_continues(stored: &str) {
    let data = copy(stored);
    let mut expected = vec![Bytes::from("lines 1 to 5"), "lines 6 to 10".into()];
    expected.extend((11..=31).map(|number| format!("line {number}").into()));
    for line in ["today", "after a restart"] {
        expected.push(line.into());
        assert_eq!(append(data.path(), line).await, expected);
    }
}
