//! What a node reports to load balancers and alerts.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    iter,
    sync::mpsc::{Receiver, Sender, channel},
    thread,
};

use quorate_service::{
    Batch, Config, Ended, Error, Metadata, Node, NotReady, Persistent, PersistentStateMachine, Replicated,
    Replies, Role, Rows, block_on,
};

use crate::{
    common::cluster,
    kinds::{Counter, start_database, start_node},
};

fn assert_metrics(node: &Node<Counter>, lines: &[&str]) {
    let page = block_on(node.metrics()).unwrap();
    for line in lines {
        assert!(page.lines().any(|found| found == *line), "{line} is not in {page}");
    }
}

#[test]
fn a_broken_node_reports_no_leader() {
    let folder = tempfile::tempdir().unwrap();
    let node = start_node(cluster(folder.path(), 1).remove(0), Counter(0)).unwrap();
    assert_eq!(block_on(node.write(Counter::POISON)), Err(Error::Unknown));
    assert!(matches!(block_on(node.ended()), Ended::Broken(_)));

    assert_eq!(block_on(node.ready()), Err(NotReady::Stopped));
    let view = node.watch().borrow().clone();
    assert_eq!(view.role, Role::Follower);
    assert_eq!(view.leader, None);

    let status = block_on(node.status()).unwrap();
    assert_eq!(status.role, Role::Follower);
    assert_eq!(status.leader, None);
    assert_eq!(block_on(node.members()).unwrap()[0].progress, None);
    assert_metrics(&node, &["quorate_leads 0", "quorate_leader 0", "quorate_has_leader 0"]);

    block_on(node.stop()).unwrap_err();
}

#[test]
fn node_zero_counts_as_a_leader() {
    let folder = tempfile::tempdir().unwrap();
    let config = Config::new("zero", 0, folder.path().join("0"), [(0, "127.0.0.1:0")]).unwrap();
    let node = start_node(config, Counter(0)).unwrap();
    assert_eq!(block_on(node.write(1)), Ok(1));

    assert_metrics(&node, &["quorate_leader 0", "quorate_has_leader 1"]);
    block_on(node.stop()).unwrap();
}

#[test]
fn a_node_is_ready_from_its_quorum_until_its_stop() {
    let folder = tempfile::tempdir().unwrap();
    let mut configs = cluster(folder.path(), 2);
    let first = start_node(configs.remove(0), Counter(0)).unwrap();
    assert!(block_on(first.ready()).is_err());

    let second = start_node(configs.remove(0), Counter(0)).unwrap();
    for node in [&first, &second] {
        assert!((0..10).any(|_| block_on(node.write(1)).is_ok() && block_on(node.ready()).is_ok()));
    }

    block_on(second.stop()).unwrap();
    assert_eq!(block_on(second.ready()), Err(NotReady::Stopped));
    assert!(block_on(first.ready()).is_err());

    block_on(first.stop()).unwrap();
}

/// Blocks the thread that passes it, until the sender of `released` is dropped.
struct Gate {
    reached: Sender<()>,
    released: Receiver<()>,
}

impl Gate {
    fn pass(&self) {
        let _ = self.reached.send(());
        let _ = self.released.recv();
    }
}

/// A database without rows, which hangs in `sync` once it has applied a command.
struct HangsInSync {
    metadata: BTreeMap<u32, Vec<u8>>,
    has_applied: bool,
    gate: Gate,
}

impl HangsInSync {
    fn store(&mut self, metadata: &Metadata) {
        self.metadata.extend(metadata.iter().map(|(key, value)| (key, value.to_vec())));
    }
}

impl PersistentStateMachine for HangsInSync {
    type Command = ();
    type Reply = ();
    type Row = ();
    type Staging = ();
    type Error = Infallible;

    fn metadata(&self, key: u32) -> Result<Option<Vec<u8>>, Infallible> {
        Ok(self.metadata.get(&key).cloned())
    }

    fn apply(&mut self, batch: Batch<()>) -> Result<Replies<()>, Infallible> {
        let replies = batch.try_map(|_, ()| {
            self.has_applied = true;
            Ok::<(), Infallible>(())
        })?;
        self.store(replies.metadata());
        Ok(replies)
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        if self.has_applied {
            self.gate.pass();
        }
        Ok(())
    }

    fn snapshot(&self) -> Result<Rows<(), Infallible>, Infallible> {
        Ok(Box::new(iter::empty()))
    }

    fn begin_install(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn write_chunk((): &mut (), _: Vec<()>) -> Result<(), Infallible> {
        Ok(())
    }

    fn finish_install(&mut self, (): (), metadata: &Metadata) -> Result<(), Infallible> {
        self.store(metadata);
        Ok(())
    }
}

/// Asserts that the node is not ready until `release` is dropped, and ready afterwards.
///
/// A busy computer can fail a check for another reason, so there are several attempts for each outcome.
fn assert_ready_only_after<S>(node: &Node<S>, release: Sender<()>)
where
    S: Replicated<Command: Send, Reply: Send> + 'static,
{
    let mut checks = (0..10).map(|_| block_on(node.ready()));
    let outcome = checks.find(|outcome| matches!(outcome, Ok(()) | Err(NotReady::StateLagging)));
    // Release the gate first, so that a failed assertion leaves no thread blocked.
    drop(release);
    assert_eq!(outcome, Some(Err(NotReady::StateLagging)));

    assert!((0..10).any(|_| block_on(node.ready()).is_ok()));
}

#[test]
fn a_node_is_not_ready_while_its_database_hangs_in_sync() {
    let folder = tempfile::tempdir().unwrap();
    let (reached, hangs) = channel();
    let (release, released) = channel();
    let database =
        HangsInSync { metadata: BTreeMap::new(), has_applied: false, gate: Gate { reached, released } };
    let node = start_database(cluster(folder.path(), 1).remove(0), Persistent::new(database)).unwrap();

    block_on(node.write(())).unwrap();
    hangs.recv().unwrap();
    assert_ready_only_after(&node, release);

    block_on(node.stop()).unwrap();
}

#[test]
fn a_node_is_not_ready_while_a_local_read_hangs() {
    let folder = tempfile::tempdir().unwrap();
    let node = start_node(cluster(folder.path(), 1).remove(0), Counter(0)).unwrap();
    assert_eq!(block_on(node.write(1)), Ok(1));

    let (reached, hangs) = channel();
    let (release, released) = channel();
    let gate = Gate { reached, released };
    thread::scope(|scope| {
        scope.spawn(|| block_on(node.read_stale(move |_| gate.pass())).unwrap());
        hangs.recv().unwrap();
        assert_ready_only_after(&node, release);
    });
    block_on(node.stop()).unwrap();
}
