//! When a node asks for a snapshot, and how a lagging node catches up while others compact their logs.

use core::time::Duration;

use quorate_machine::NodeId;
use quorate_paxos::log::{Body, Command, Event, Index};

use super::lab::{ELECTION, Lab, id};

const LOG_BYTES: usize = 2_000;
const CHUNK: &[u8] = &[0; 100];
/// It has 800 chunks.
const STATE: &[u8] = &[0; 80_000];

/// Three voters, of which one is down, and a state that takes 2 s to transfer. Returns the leader and the
/// node that is down.
fn with_a_large_state() -> (Lab, NodeId, NodeId) {
    let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| {
        config.log_bytes_max = LOG_BYTES;
        config.snapshot_part_bytes_max = CHUNK.len();
        config.log_keep_entries = 0;
    });
    let leader = lab.elect();
    let down = id(leader.0 % 3 + 1);
    lab.crash(down);
    lab.net.delay(|_, _, message| {
        Duration::from_millis(if matches!(message.body, Body::Part(_)) { 40 } else { 1 })
    });
    write(&mut lab, leader, 1);
    (lab, leader, down)
}

/// Writes steadily for some seconds. Each node compacts its log about five times per second.
fn write(lab: &mut Lab, leader: NodeId, seconds: u32) {
    for _ in 0..seconds * 40 {
        lab.net.submit(leader, Command::Propose(CHUNK.into()));
        lab.pass(Duration::from_millis(25));
        for node in [1, 2, 3, 4].map(id) {
            lab.compact_on_request(node, STATE);
        }
    }
}

#[test]
pub fn a_node_catches_up_although_a_transfer_outlasts_many_compactions() {
    for joins in [false, true] {
        let (mut lab, leader, down) = with_a_large_state();
        let node = if joins { id(4) } else { down };
        if joins {
            lab.join(node, &[1, 2, 3]);
        } else {
            lab.start(node);
        }
        write(&mut lab, leader, 6);
        let status = lab.status(node);
        let end = lab.status(leader).committed;
        assert!(end.distance_from(status.delivered) < 30, "{status:?} of {end}");
        assert_eq!(status.counters.installs, 1);
    }
}

/// The latest snapshot is never on disk when a request arrives. The slower disk also outlasts a retransmission.
#[test]
pub fn a_node_catches_up_while_the_leader_compacts_without_pause() {
    for sync_takes in [10, 200].map(Duration::from_millis) {
        let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| config.log_keep_entries = 0);
        lab.crash(id(3));
        let leader = lab.elect();
        lab.pass(ELECTION);
        lab.net.delay_disk(leader, sync_takes);

        for round in 0..400 {
            if round == 100 {
                assert!(lab.status(leader).first > Index(1));
                lab.start(id(3));
            }
            lab.propose(leader, "a");
            lab.compact(leader, "state");
            lab.pass(Duration::from_millis(5));
        }

        let behind = lab.status(leader).committed.distance_from(lab.status(id(3)).delivered);
        assert!(behind < 20, "{behind} entries behind, with syncs of {sync_takes:?}");
    }
}

/// A repeated request crosses the first chunks, and finds a later snapshot that waits for the disk.
#[test]
pub fn a_distant_node_catches_up_while_the_leader_compacts_often() {
    for latency in [40, 50, 60, 70, 80].map(Duration::from_millis) {
        let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| config.log_keep_entries = 0);
        lab.crash(id(3));
        let leader = lab.elect();
        lab.pass(ELECTION);
        lab.net.delay_disk(leader, Duration::from_millis(45));
        lab.net.delay(move |from, to, _| if from == id(3) || to == id(3) { latency } else { ELECTION / 300 });

        for round in 0..120 {
            if round == 20 {
                lab.start(id(3));
            }
            lab.propose(leader, "a");
            if round % 5 == 0 {
                lab.compact(leader, "state");
            }
            lab.pass(Duration::from_millis(10));
        }

        assert_eq!(lab.status(id(3)).counters.installs, 1, "with a latency of {latency:?}");
        assert!(!lab.applied(id(3)).is_empty(), "with a latency of {latency:?}");
    }
}

/// The only contact loses its transfers in each restart. The leader offers its log while a membership change
/// waits.
#[test]
pub fn a_joining_node_leaves_a_sender_that_keeps_restarting() {
    let (mut lab, leader, down) = with_a_large_state();
    let contact = id(down.0 % 3 + 1);
    lab.start(down);
    write(&mut lab, leader, 4);
    lab.join(id(4), &[contact.0]);
    for _ in 0..6 {
        write(&mut lab, leader, 1);
        lab.restart(contact);
        lab.change_voters(leader, &[1, 2, 3, 4]);
    }
    assert!(lab.log(id(4)).voters().contains(id(4)), "{:?}", lab.status(id(4)));
}

/// The sender is the only contact. The leader offers its log while a membership change waits.
#[test]
pub fn a_joining_node_leaves_a_sender_that_is_stopped() {
    let (mut lab, leader, down) = with_a_large_state();
    let contact = id(down.0 % 3 + 1);
    lab.start(down);
    write(&mut lab, leader, 4);
    lab.join(id(4), &[contact.0]);
    write(&mut lab, leader, 1);
    assert_eq!(lab.status(id(4)).counters.installs, 0, "the transfer is over");

    lab.crash(contact);
    for _ in 0..6 {
        lab.change_voters(leader, &[1, 2, 3, 4]);
        write(&mut lab, leader, 1);
    }
    assert!(lab.log(id(4)).voters().contains(id(4)), "{:?}", lab.status(id(4)));
}

/// Either contact can be the sender, so this stops each of them in turn.
#[test]
pub fn a_joining_node_fetches_from_its_second_contact_when_the_sender_is_stopped() {
    for stopped in 0..2 {
        let (mut lab, leader, down) = with_a_large_state();
        let contacts = [down.0, down.0 % 3 + 1];
        lab.start(down);
        write(&mut lab, leader, 4);
        lab.join(id(4), &contacts);
        write(&mut lab, leader, 1);
        assert_eq!(lab.status(id(4)).counters.installs, 0, "the transfer is over");

        lab.crash(id(contacts[stopped]));
        write(&mut lab, leader, 15);
        assert!(lab.status(id(4)).counters.installs > 0, "{:?}", lab.status(id(4)));
    }
}

/// One node's snapshot exceeds the receiver's limit. The leader still has the entries.
#[test]
pub fn an_incomplete_snapshot_is_freed_when_the_entries_arrive() {
    let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| {
        config.log_keep_entries = 0;
        config.snapshot_part_bytes_max = 100;
        config.snapshot_parts_max = 1;
    });
    let leader = lab.elect();
    let node = id(leader.0 % 3 + 1);
    let other = id((leader.0 + 1) % 3 + 1);
    lab.net.lose(move |from, to, _| (from, to) == (leader, node));
    lab.propose_and_pass(leader, "a", ELECTION / 3);
    lab.net.submit(other, Command::Compact { upto: Index(1), state: CHUNK.repeat(4).into() });
    lab.pass(4 * ELECTION);
    assert!(lab.log(node).refuses_snapshot().is_some());
    lab.net.lose(|_, _, _| false);
    lab.pass(4 * ELECTION);
    assert_eq!((lab.applied(node).len(), lab.log(node).refuses_snapshot()), (1, None));
}

/// The receiver crashes during the transfer.
fn with_an_interrupted_transfer() -> (Lab, NodeId, NodeId) {
    let (mut lab, leader, node) = with_a_large_state();
    lab.start(node);
    write(&mut lab, leader, 1);
    lab.crash(node);
    (lab, leader, node)
}

#[test]
pub fn no_log_is_kept_for_a_node_that_stays_down() {
    let (mut lab, leader, _) = with_an_interrupted_transfer();
    assert!(lab.status(leader).log_bytes > 2 * LOG_BYTES);
    lab.pass(100 * ELECTION);
    write(&mut lab, leader, 1);
    assert!(lab.status(leader).log_bytes <= LOG_BYTES);
}

#[test]
pub fn a_node_that_restarts_gets_the_latest_snapshot() {
    let (mut lab, leader, node) = with_an_interrupted_transfer();
    lab.pass(ELECTION);
    lab.start(node);
    lab.pass(10 * ELECTION);
    let status = lab.status(node);
    assert_eq!((status.snapshot, status.counters.installs), (lab.status(leader).snapshot, 1));
}

/// The receiver has all chunks, and its disk has been writing them for more than 100 election timeouts.
fn with_a_slow_disk(joins: bool) -> (Lab, NodeId, NodeId) {
    let (mut lab, leader, down) = with_a_large_state();
    let node = if joins { id(4) } else { down };
    if joins {
        lab.join(node, &[1, 2, 3]);
    } else {
        lab.start(node);
    }
    write(&mut lab, leader, 1);
    lab.net.delay_disk(node, Duration::MAX);
    write(&mut lab, leader, 4);
    assert_eq!(lab.status(node).counters.installs, 1);
    lab.pass(101 * ELECTION);
    write(&mut lab, leader, 1);
    (lab, leader, node)
}

#[test]
pub fn a_slow_disk_needs_one_snapshot() {
    for joins in [false, true] {
        let (mut lab, leader, node) = with_a_slow_disk(joins);
        lab.net.delay_disk(node, Duration::ZERO);
        write(&mut lab, leader, 6);
        let status = lab.status(node);
        let end = lab.status(leader).committed;
        assert!(end.distance_from(status.delivered) < 30, "{status:?} of {end}");
        assert_eq!(status.counters.installs, 1, "{node}");
    }
}

#[test]
pub fn no_log_is_kept_for_a_node_that_dies_while_it_writes_the_snapshot() {
    let (mut lab, leader, node) = with_a_slow_disk(false);
    assert!(lab.status(leader).log_bytes > 2 * LOG_BYTES);
    lab.crash(node);
    lab.pass(101 * ELECTION);
    write(&mut lab, leader, 1);
    assert!(lab.status(leader).log_bytes <= LOG_BYTES);
}

/// The entries after the snapshot fill the joining node's log, and its application takes seconds to compact
/// that.
#[test]
pub fn a_joining_node_with_a_full_log_stays_with_its_sender() {
    let (mut lab, leader, _) = with_a_large_state();
    let node = id(5);
    lab.join(node, &[1, 2, 3]);
    lab.adjust(node, |config| config.log_bytes_max = LOG_BYTES);
    write(&mut lab, leader, 4);
    assert!(lab.status(node).counters.full > 0);
    write(&mut lab, leader, 6);
    assert_eq!(lab.status(node).counters.installs, 1);
}

/// The link fails during the transfer, and the writes exceed what the sender keeps.
#[test]
pub fn a_transfer_ends_when_the_log_after_it_is_gone() {
    let (mut lab, leader, node) = with_a_large_state();
    lab.start(node);
    write(&mut lab, leader, 1);
    lab.net.lose(move |from, to, _| from == node || to == node);
    write(&mut lab, leader, 22);
    lab.net.lose(|_, _, _| false);
    lab.pass(20 * ELECTION);
    let status = lab.status(node);
    assert_eq!((status.delivered, status.counters.installs), (lab.status(leader).committed, 1));
}

#[test]
pub fn snapshots_do_not_pile_up_before_a_disk_that_hangs() {
    let (mut lab, leader, node) = with_a_large_state();
    lab.start(node);
    write(&mut lab, leader, 1);
    lab.net.delay_disk(node, Duration::MAX);

    // Without entries, its log is never full, so it keeps asking for what it lacks.
    lab.net.lose(move |_, to, message| {
        to == node && matches!(&message.body, Body::Accept { entries, .. } if !entries.is_empty())
    });
    write(&mut lab, leader, 25); // more than the sender keeps
    assert_eq!(lab.status(node).counters.installs, 1);
}

/// A node restarts with a log that is worth a snapshot, or even full, and delivers it in many batches.
#[test]
pub fn a_replay_takes_few_snapshots() {
    for (log_bytes_max, snapshots_max) in [(20_000, 1), (8_000, 4)] {
        let mut lab = Lab::with(&[1], &[1], |config| config.batch_entries_max = 1);
        lab.elect();
        for _ in 0..130 {
            lab.net.submit(id(1), Command::Propose(vec![0; 100].into()));
            lab.pass(ELECTION / 100);
        }
        lab.adjust(id(1), |config| config.log_bytes_max = log_bytes_max);
        let mut snapshots = 0;
        let mut applied = Index::ZERO;
        while applied < Index(129) {
            let (_, event) = lab.net.next_event(ELECTION).expect("the next batch");
            if let Event::SnapshotNeeded { upto } = event {
                snapshots += 1;
                lab.net.submit(id(1), Command::Compact { upto, state: "state".into() });
            }
            if let Event::Committed { first, .. } = event {
                applied = first;
                lab.propose(id(1), "clients do not wait");
            }
        }
        assert!((1..=snapshots_max).contains(&snapshots), "{snapshots} with a limit of {log_bytes_max}");
    }
}

/// A waiting membership change asks the new voters for entries, although its node lacks none.
#[test]
pub fn no_log_is_kept_for_a_node_that_only_probes() {
    let (mut lab, leader, down) = with_a_large_state();
    lab.change_voters(leader, &[1, 2, 3, 7, 8, 9]);
    write(&mut lab, leader, 5);
    assert!(lab.status(id(down.0 % 3 + 1)).log_bytes <= LOG_BYTES);
}

#[test]
pub fn replayed_entries_that_the_snapshot_includes_ask_for_no_other_one() {
    let mut lab = Lab::with(&[1], &[1], |config| config.log_bytes_max = 10_000);
    let write = |lab: &mut Lab| {
        lab.net.submit(id(1), Command::Propose(vec![0; 3_000].into()));
        lab.pass(4 * ELECTION);
    };
    write(&mut lab);
    lab.net.submit(id(1), Command::Compact { upto: lab.status(id(1)).delivered, state: "state".into() });
    write(&mut lab);
    assert!(!lab.is_snapshot_requested(id(1)));
    lab.restart(id(1));
    lab.pass(4 * ELECTION);
    assert_eq!(lab.applied(id(1)).len(), 2, "the log has kept both entries");
    assert!(!lab.is_snapshot_requested(id(1)));
}
