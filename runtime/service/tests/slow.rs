//! Commands that take long.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::mpsc::{Receiver, Sender, channel},
    thread,
    time::Duration,
};

use quorate_service::{
    Config, Error, Node, SnapshotReader, SnapshotWriter, StateMachine, Status, Unreadable, block_on,
};

use crate::{common::cluster, kinds::start_node};

/// A sum. Adding 0 blocks until the test releases it.
struct Slow {
    sum: i64,
    begun: Sender<()>,
    released: Receiver<()>,
}

/// The test's side of a [`Slow`]. Drop it to release the state.
struct Gate {
    begun: Receiver<()>,
    _release: Sender<()>,
}

impl StateMachine for Slow {
    type Command = i64;
    type Reply = i64;

    fn apply(&mut self, number: i64) -> i64 {
        if number == 0 {
            let _ = self.begun.send(());
            let _ = self.released.recv();
        }
        self.sum += number;
        self.sum
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.sum);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.sum)
    }
}

fn start(config: Config) -> (Node<Slow>, Gate) {
    let (begun_sender, begun) = channel();
    let (release, released) = channel();
    let node = start_node(config, Slow { sum: 0, begun: begun_sender, released }).unwrap();
    (node, Gate { begun, _release: release })
}

fn wait_for_status(node: &Node<Slow>, holds: impl Fn(Status) -> bool) -> Status {
    loop {
        let status = block_on(node.status()).unwrap();
        if holds(status) {
            return status;
        }
        thread::yield_now();
    }
}

/// Measures the time with a node's own timers: a node whose only peer does not exist gives up a write then.
fn wait_for_six_election_timeouts(folder: &std::path::Path, election_timeout: Duration) {
    let mut config = cluster(&folder.join("alone"), 2).remove(0);
    config.replica.raft.outcome_timeout = election_timeout * 6;
    config.replica.give_up_after = election_timeout * 6;
    let (alone, _gate) = start(config);
    assert!(matches!(block_on(alone.write(1)), Err(Error::Waiting(_))));
    block_on(alone.stop()).unwrap();
}

#[test]
fn a_leader_continues_while_a_command_takes_many_election_timeouts() {
    let folder = tempfile::tempdir().unwrap();
    let election_timeout = Duration::from_millis(500);
    let configs = cluster(folder.path(), 3).into_iter().map(|mut config| {
        config.replica.raft.election_timeout = election_timeout;
        config
    });
    let (nodes, gates): (Vec<_>, Vec<_>) = configs.map(start).unzip();
    assert_eq!(block_on(nodes[0].write(5)), Ok(5));

    let before = wait_for_status(&nodes[0], |status| status.leader.is_some());

    thread::scope(|scope| {
        let slow = scope.spawn(|| block_on(nodes[0].write(0)));
        for gate in &gates {
            gate.begun.recv().unwrap();
        }
        let waiting = scope.spawn(|| block_on(nodes[1].write(2)));
        wait_for_six_election_timeouts(folder.path(), election_timeout);
        for node in &nodes {
            // The next command is committed, but not applied.
            let status = wait_for_status(node, |status| status.committed > status.applied + 1);
            assert_eq!(status.term, before.term, "another leader");
            assert_eq!(status.leader, before.leader, "another leader");
        }
        assert!(!slow.is_finished());
        assert!(!waiting.is_finished());
        drop(gates);
        assert_eq!(slow.join().unwrap(), Ok(5));
        assert_eq!(waiting.join().unwrap(), Ok(7));
    });
    assert_eq!(block_on(nodes[2].read(|slow| slow.sum)), Ok(7));
}

#[test]
fn writes_are_rejected_while_too_many_wait_for_a_slow_command() {
    let folder = tempfile::tempdir().unwrap();
    let mut config = cluster(folder.path(), 1).remove(0);
    config.replica.commands_max = 2;
    let (node, gate) = start(config);
    thread::scope(|scope| {
        let slow = scope.spawn(|| block_on(node.write(0)));
        gate.begun.recv().unwrap();
        let waiting = scope.spawn(|| block_on(node.write(1)));
        wait_for_status(&node, |status| status.waiting == 2);
        assert_eq!(block_on(node.write(2)), Err(Error::Busy));
        assert!(block_on(node.ready()).is_err());
        drop(gate);
        assert_eq!(slow.join().unwrap(), Ok(0));
        assert_eq!(waiting.join().unwrap(), Ok(1));
    });
}

#[test]
fn a_node_stops_although_a_command_does_not_end() {
    let folder = tempfile::tempdir().unwrap();
    let mut config = cluster(folder.path(), 1).remove(0);
    config.host.drain_max = Duration::from_millis(50);
    let (node, gate) = start(config.clone());
    assert_eq!(block_on(node.write(3)), Ok(3));

    thread::scope(|scope| {
        let slow = scope.spawn(|| block_on(node.write(0)));
        gate.begun.recv().unwrap();
        block_on(node.stop()).unwrap();
        assert_eq!(slow.join().unwrap(), Err(Error::Unknown));
    });

    // The command is in the log, so the new node applies it, too.
    let (again, new_gate) = start(config);
    new_gate.begun.recv().unwrap();
    drop((gate, new_gate));
    assert_eq!(block_on(again.write(4)), Ok(7));
}

#[test]
fn a_panic_in_a_read_reaches_its_caller_only() {
    let folder = tempfile::tempdir().unwrap();
    let (node, _gate) = start(cluster(folder.path(), 1).remove(0));
    let read = || block_on(node.read(|_| -> i64 { panic!("a mistake of the caller") }));
    let panic = catch_unwind(AssertUnwindSafe(read)).unwrap_err();
    assert_eq!(panic.downcast_ref(), Some(&"a mistake of the caller"));
    assert_eq!(block_on(node.write(3)), Ok(3));
    assert_eq!(block_on(node.read_stale(|slow| slow.sum)), Ok(3));
}

/// The state thread answers callers before the event loop has seen its results.
#[test]
fn a_request_that_was_answered_counts_as_done() {
    let folder = tempfile::tempdir().unwrap();
    let mut config = cluster(folder.path(), 1).remove(0);
    config.replica.commands_max = 1;
    let (node, _gate) = start(config);
    assert_eq!(block_on(node.write(1)), Ok(1));

    let first = block_on(node.status()).unwrap().applied;
    for sum in (3..100).step_by(2) {
        assert_eq!(block_on(node.write(1)), Ok(sum - 1));
        assert_eq!(block_on(node.backup()).err(), None);
        assert_eq!(block_on(node.read(|slow| slow.sum)), Ok(sum - 1));
        assert_eq!(block_on(node.write(1)), Ok(sum));
        let status = block_on(node.status()).unwrap();
        assert_eq!(status.waiting, 0, "{status:?}");
        assert!(status.applied + 1 >= first + sum.unsigned_abs(), "{status:?}");
    }

    block_on(node.stop()).unwrap();
}
