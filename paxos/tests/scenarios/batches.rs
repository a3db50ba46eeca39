//! A node writes its own snapshot to disk in batches, between its other records.

use core::time::Duration;

use bytes::Bytes;
use quorate_machine::{Durable, NodeId};
use quorate_paxos::log::{Command, Event, Image, Index, Log, Record};

use super::lab::{ELECTION, Lab, id};

const SYNC: Duration = Duration::from_millis(20);
const CHUNKS: usize = 100;

/// Three voters and a joining node, which have applied two entries. A batch has two chunks. Their WALs have no
/// ids, so a voter records the initial voters in a snapshot.
fn cluster() -> (Lab, NodeId) {
    let mut lab = Lab::upgraded(&[1, 2, 3, 4], &[1, 2, 3], |config| {
        *config = config.clone().with_max_message_bytes(2_000);
        config.snapshot_part_bytes_max = 1_000;
        config.log_bytes_max = 10_000;
        config.log_keep_entries = 0;
    });
    let leader = lab.elect();
    lab.propose(leader, "a");
    lab.propose_and_pass(leader, "b", 4 * ELECTION);
    (lab, leader)
}

/// Writing this snapshot takes a second.
fn compact(lab: &mut Lab, node: NodeId, upto: u64) {
    lab.net.delay_disk(node, SYNC);
    let state = Bytes::from(vec![0; 1_000 * CHUNKS]);
    lab.net.submit(node, Command::Compact { upto: Index(upto), state });
    lab.pass(3 * SYNC);
}

/// The snapshots that the node has reported, and the last index of the one on its disk.
fn snapshots(lab: &Lab, node: NodeId) -> (usize, Index) {
    let reported = lab.events(node).iter().filter(|event| matches!(event, Event::Compacted { .. }));
    let stored = lab.net.disk(node).expect("a valid WAL").snapshot.as_ref().expect("a snapshot");
    (reported.count(), stored.last.index)
}

#[test]
pub fn entries_wait_for_one_batch_of_a_snapshot_at_most() {
    let (mut lab, leader) = cluster();
    compact(&mut lab, leader, 2);
    lab.propose(leader, "c");
    for _ in 0..10 {
        lab.pass(SYNC / 2);
        assert!(lab.net.unsynced(leader).filter(|record| matches!(record, Record::Part { .. })).count() <= 2);
    }
    assert_eq!((lab.applied(leader).len(), snapshots(&lab, leader)), (3, (0, Index::ZERO)));
    lab.pass(4 * ELECTION);
    assert_eq!((snapshots(&lab, leader), lab.status(leader).first), ((1, Index(2)), Index(3)));
}

#[test]
pub fn a_snapshot_is_complete_before_the_log_is_full() {
    let (mut lab, leader) = cluster();
    compact(&mut lab, leader, 2);
    for _ in 0..18 {
        lab.net.submit(leader, Command::Propose(vec![0; 500].into()));
        lab.pass(SYNC);
        assert!(!lab.is_snapshot_requested(leader) || lab.status(leader).snapshot.index == Index(2));
    }
    assert_eq!(snapshots(&lab, leader), (1, Index(2)));
}

#[test]
pub fn a_checkpoint_between_two_batches_keeps_the_written_chunks() {
    let (mut lab, leader) = cluster();
    compact(&mut lab, leader, 2);
    let mut wal = lab.net.disk(leader).expect("a valid WAL").clone();
    for record in lab.net.unsynced(leader) {
        Log::absorb(&mut wal, record.clone()).expect("a valid WAL");
    }
    let mut checkpoint = Image::default();
    lab.log(leader)
        .checkpoint(&mut |record| Log::absorb(&mut checkpoint, record).expect("a valid checkpoint"));
    assert!((1..CHUNKS).contains(&wal.parts.len()));
    assert_eq!(checkpoint.parts.len(), wal.parts.len());
}

#[test]
pub fn a_crash_between_two_batches_loses_only_the_snapshot() {
    let (mut lab, leader) = cluster();
    compact(&mut lab, leader, 2);
    lab.restart(leader);
    lab.pass(4 * ELECTION);
    assert_eq!((lab.applied(leader).len(), snapshots(&lab, leader)), (2, (0, Index::ZERO)));
    compact(&mut lab, leader, 2);
    lab.pass(4 * ELECTION);
    assert_eq!(snapshots(&lab, leader), (1, Index(2)));
}

#[test]
pub fn a_second_snapshot_completes_the_first() {
    let (mut lab, leader) = cluster();
    for upto in [1, 1, 2] {
        compact(&mut lab, leader, upto); // the duplicate is rejected
    }
    lab.pass(4 * ELECTION);
    assert_eq!(snapshots(&lab, leader), (2, Index(2)));
}

#[test]
pub fn a_fetched_snapshot_completes_the_own_one() {
    let (mut lab, leader) = cluster();
    let node = id(leader.0 % 3 + 1);
    lab.net.lose(move |_, to, _| to == node);
    compact(&mut lab, node, 2);
    lab.propose_and_pass(leader, "c", SYNC);
    lab.net.submit(leader, Command::Compact { upto: Index(3), state: "state".into() });
    lab.pass(SYNC);
    lab.net.lose(|_, _, _| false);
    lab.pass(6 * ELECTION);
    assert_eq!((snapshots(&lab, node), lab.status(node).counters.installs), ((1, Index(3)), 1));
}

#[test]
pub fn a_node_that_becomes_a_voter_writes_its_snapshot_again() {
    let (mut lab, leader) = cluster();
    compact(&mut lab, id(4), 2);
    lab.change_voters(leader, &[1, 2, 3, 4]);
    lab.pass(2 * ELECTION);
    assert_eq!(snapshots(&lab, id(4)), (0, Index::ZERO), "the initial voters are recorded first");
    lab.pass(6 * ELECTION);
    assert_eq!(snapshots(&lab, id(4)), (1, Index(2)));
}

#[test]
pub fn a_full_log_asks_for_no_snapshot_while_one_is_written() {
    let (mut lab, leader) = cluster();
    for _ in 0..20 {
        lab.net.submit(leader, Command::Propose(vec![0; 500].into()));
    }
    lab.pass(ELECTION);
    assert!(lab.log(leader).needs_snapshot());
    let requests = |lab: &Lab| {
        lab.events(leader).iter().filter(|event| matches!(event, Event::SnapshotNeeded { .. })).count()
    };
    assert_eq!(requests(&lab), 1);

    let delivered = lab.status(leader).delivered;
    compact(&mut lab, leader, delivered.0);
    assert_eq!(snapshots(&lab, leader), (0, Index::ZERO));
    assert!(!lab.log(leader).needs_snapshot());

    // The request would be repeated meanwhile.
    lab.net.delay_disk(leader, Duration::MAX);
    lab.pass(20 * ELECTION);
    assert_eq!(requests(&lab), 1);
}
