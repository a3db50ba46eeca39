//! Raft §7: a follower needs the snapshot, or a node replays its log. These tests also run with mutants.

use std::{cell::Cell, rc::Rc, sync::Arc};

use bytes::Bytes;
use quorate_machine::Input;
use quorate_raft::{Body, Command, Index};

use crate::lab::{ELECTION, HEARTBEAT, Lab, Packet, at, carries_entries, id};

/// n1 leads. n3 has missed entries that are compacted, and receives nothing.
fn with_n3_behind() -> Lab {
    let mut lab = Lab::with(&[&[][..]; 3], |config| {
        config.log_keep_entries = 0;
        config.inflight_messages_max = 2;
        config.log_bytes_max = 1_000;
    });
    lab.elect(id(1));
    lab.isolate(id(3));
    for _ in 0..4 {
        write_and_compact(&mut lab);
    }
    lab
}

fn write_and_compact(lab: &mut Lab) {
    lab.propose(id(1), "an entry of 64 bytes with header");
    lab.run_heartbeats(id(1), 1);
    for node in [id(1), id(2)] {
        lab.compact(node, &["chunk"; 8]);
    }
    lab.run();
}

fn chunk_of(packet: &Packet) -> Option<u32> {
    if let Body::Snapshot { part, .. } = packet.message.body { Some(part) } else { None }
}

/// n3 is back, and has the first half of the snapshot.
fn in_mid_transfer() -> Lab {
    let mut lab = with_n3_behind();
    lab.lose(|packet| chunk_of(packet) >= Some(4));
    lab.run_heartbeats(id(1), 3);
    assert_eq!(lab.disk(id(3)).partial.as_ref().map(|(_, chunks)| chunks.len()), Some(4));
    lab
}

fn is_compacted(lab: &Lab) -> bool {
    let status = lab.status(id(1));
    status.first > status.snapshot.index
}

#[test]
pub(crate) fn one_snapshot_is_enough_despite_compactions() {
    let mut lab = in_mid_transfer();
    let begun = lab.status(id(1)).snapshot;
    for _ in 0..10 {
        write_and_compact(&mut lab);
    }
    lab.assert_agreed_after_healing(id(1), 10);
    write_and_compact(&mut lab);
    assert_eq!(lab.status(id(3)).snapshot, begun);
    assert!(is_compacted(&lab));
}

/// A follower that compacts its own log drops the chunks that it has, so the leader sends them all again.
#[test]
pub(crate) fn retransmitted_chunks_obey_the_window() {
    let mut lab = with_n3_behind();
    lab.propose_and_run(id(1), "one more");
    lab.compact(id(1), &["chunk"; 60]);
    lab.lose(|packet| chunk_of(packet) >= Some(40));
    lab.run_heartbeats(id(1), 3);
    assert_eq!(lab.disk(id(3)).partial.as_ref().map(|(_, chunks)| chunks.len()), Some(40));

    lab.compact(id(3), &["its own state"]);
    lab.run();
    assert!(lab.disk(id(3)).partial.is_none());

    let unanswered = Cell::new(0);
    let longest_burst = Rc::new(Cell::new(0));
    let longest = Rc::clone(&longest_burst);
    lab.lose(move |packet| {
        if chunk_of(packet).is_some() {
            unanswered.set(unanswered.get() + 1);
            longest.set(longest.get().max(unanswered.get()));
        } else if matches!(packet.message.body, Body::Received { .. }) {
            unanswered.set(0);
        }
        false
    });
    lab.run_heartbeats(id(1), 30);
    lab.assert_agreed();
    assert_eq!(longest_burst.get(), 2);
}

/// The first copy has many small chunks. The rest of it may still be on its way when the next gap is reported.
#[test]
pub(crate) fn a_gap_within_a_copy_gets_only_one_chunk() {
    let mut lab = Lab::with(&[&[][..]; 3], |config| config.log_keep_entries = 0);
    lab.elect(id(1));
    lab.isolate(id(3));
    write_and_compact(&mut lab);

    let sent = Rc::new([const { Cell::new(0) }; 8]);
    let counts = Rc::clone(&sent);
    lab.lose(move |packet| {
        let Some(chunk) = chunk_of(packet) else { return false };
        let count = &counts[chunk as usize];
        count.set(count.get() + 1);
        matches!((chunk, count.get()), (2, 1) | (5, 1 | 2))
    });
    lab.run_heartbeats(id(1), 30);
    lab.assert_agreed();
    assert_eq!(sent.each_ref().map(Cell::get), [1, 1, 2, 2, 2, 3, 2, 2]);
}

/// n3 has reported a gap, so it rejects with ranges.
#[test]
pub(crate) fn a_leader_resends_a_lost_first_chunk() {
    let mut lab = with_n3_behind();
    let chunks = Cell::new(0);
    lab.lose(move |packet| {
        if chunk_of(packet).is_none() {
            return false;
        }
        chunks.set(chunks.get() + 1);
        chunks.get() == 1
    });
    lab.run_heartbeats(id(1), 20);
    lab.assert_agreed();
}

/// n1 has the entries 2 to 5 of its own term, which are not committed. It has acknowledged the entry 1 to its
/// successor n2, and has missed the rest. n2 has compacted its log up to 3.
fn with_compaction_into_a_conflict() -> Lab {
    let mut lab = Lab::with(&[&[1; 5], &[1], &[1]], |config| config.log_keep_entries = 0);
    lab.isolate(id(1));
    lab.elect(id(2));

    lab.lose(|packet| packet.to == id(1) && carries_entries(packet));
    lab.run_heartbeats(id(2), 1);
    let progress = lab.raft(id(2)).progress().find(|peer| peer.id == id(1));
    assert_eq!(progress.map(|peer| peer.matched), Some(Index(1)));

    lab.isolate(id(1));
    lab.propose_and_run(id(2), "the third entry");
    lab.compact(id(2), &["state"]);
    lab.run();
    assert_eq!(lab.status(id(2)).first, Index(4));
    assert_eq!(lab.log(id(1)), [1; 5]);

    lab.heal();
    lab
}

/// A leader sends its snapshot only if the hint is before the base of its log.
#[test]
pub(crate) fn a_hint_precedes_the_conflicting_entry() {
    let mut lab = with_compaction_into_a_conflict();
    lab.wake_at_deadline(id(2));
    for heartbeat in lab.intercept(|packet| packet.to == id(1)) {
        lab.deliver(heartbeat);
    }

    let response = lab.wire.back().map(|packet| &packet.message.body);
    assert!(
        matches!(response, Some(Body::Rejected { prev: Index(3), hint, .. }) if *hint == at(1, 2)),
        "{response:?}"
    );
    lab.run();
    lab.assert_agreed();
}

/// The bound is the snapshot of 40 bytes plus `log_bytes_max`.
#[test]
pub(crate) fn the_log_behind_a_transfer_is_bounded() {
    let mut lab = in_mid_transfer();
    let sizes = (0..40).map(|_| {
        write_and_compact(&mut lab);
        lab.status(id(1)).log_bytes
    });
    assert_eq!(sizes.max(), Some(1_024));
}

#[test]
pub(crate) fn a_stalled_transfer_keeps_no_log() {
    let mut lab = in_mid_transfer();
    write_and_compact(&mut lab);
    assert!(!is_compacted(&lab));

    let heartbeats = usize::try_from(100 * ELECTION.as_millis() / HEARTBEAT.as_millis()).expect("few");
    lab.run_heartbeats(id(1), heartbeats);
    write_and_compact(&mut lab);
    assert!(is_compacted(&lab));
}

#[test]
pub(crate) fn a_dead_member_holds_no_obsolete_snapshot() {
    let mut lab = with_n3_behind();
    let memory: Arc<[u8]> = Arc::from(&b"obsolete"[..]);
    lab.propose_and_run(id(1), "one more");
    let upto = lab.status(id(1)).delivered;
    lab.submit(id(1), Command::Compact { upto, state: Bytes::from_owner(memory.clone()) });
    lab.run_heartbeats(id(1), 2);
    write_and_compact(&mut lab);
    assert_eq!(Arc::strong_count(&memory), 1);

    lab.assert_agreed_after_healing(id(1), 10);
    assert_eq!(lab.status(id(3)).counters.installs, 1);
}

/// n3 dies during a transfer, and the writes exceed the bound before it returns. The rest of that snapshot is
/// of no use.
#[test]
pub(crate) fn a_snapshot_without_its_log_is_not_sent() {
    let mut lab = in_mid_transfer();
    lab.isolate(id(3));
    for _ in 0..20 {
        write_and_compact(&mut lab);
    }
    lab.assert_agreed_after_healing(id(1), 10);
    assert_eq!(lab.status(id(3)).counters.installs, 1);
}

/// n3 has received the snapshot immediately, and its disk takes more than 100 election timeouts to write it.
#[test]
pub(crate) fn a_slow_disk_needs_one_snapshot() {
    let mut lab = with_n3_behind();
    lab.hold_disk(id(3), true);
    lab.heal();
    lab.run_heartbeats(id(1), 700);
    write_and_compact(&mut lab);
    lab.hold_disk(id(3), false);
    lab.run_heartbeats(id(1), 10);
    lab.assert_agreed();
    assert_eq!(lab.status(id(3)).counters.installs, 1);
}

/// n3 dies while its disk writes the snapshot.
#[test]
pub(crate) fn a_follower_that_dies_while_it_writes_keeps_no_log() {
    let mut lab = with_n3_behind();
    lab.hold_disk(id(3), true);
    lab.heal();
    lab.run_heartbeats(id(1), 10);
    lab.isolate(id(3));
    lab.run_heartbeats(id(1), 700);
    write_and_compact(&mut lab);
    assert!(is_compacted(&lab));
}

/// The link to n3 carries one chunk per four heartbeats, and the responses to heartbeats arrive a heartbeat
/// after those to chunks.
#[test]
pub(crate) fn a_slow_link_carries_each_chunk_once() {
    let mut lab = with_n3_behind();
    lab.heal();
    let mut link = std::collections::VecDeque::new();
    let mut chunks = 0;
    for beat in 0..100 {
        lab.wake_at_deadline(id(1));
        if beat % 4 == 0 && link.front().and_then(chunk_of).is_some() {
            chunks += 1;
            lab.deliver(link.pop_front().expect("a chunk"));
        } else if let Some(other) = link.pop_front_if(|packet| chunk_of(packet).is_none()) {
            lab.deliver(other);
        }
        while let Some(packet) = lab.next() {
            if packet.to == id(3) { link.push_back(packet) } else { lab.deliver(packet) }
        }
    }
    assert_eq!(lab.status(id(3)).counters.installs, 1);
    assert_eq!(chunks, 8);
    assert!(!link.iter().any(|packet| chunk_of(packet).is_some()));
}

/// n3 has received a snapshot, but its disk hangs. It must not collect the next ones in memory.
#[test]
pub(crate) fn a_hung_disk_takes_one_snapshot() {
    let mut lab = with_n3_behind();
    lab.hold_disk(id(3), true);
    lab.heal();
    for _ in 0..3 {
        lab.run_heartbeats(id(1), 10);
        for _ in 0..20 {
            write_and_compact(&mut lab);
        }
    }
    let installs = lab.status(id(3)).counters.installs;
    lab.hold_disk(id(3), false);
    lab.run_heartbeats(id(1), 10);
    lab.assert_agreed();
    assert_eq!(installs, 1);
}

/// The WAL has ten times as much log as is worth a snapshot.
#[test]
pub(crate) fn a_replay_takes_one_snapshot() {
    let mut lab = Lab::with(&[&[]], |config| config.batch_entries_max = 1);
    lab.elect(id(1));
    lab.propose_singly(id(1), "an entry of 64 bytes with header", 100);
    lab.restart_with(id(1), |config| config.log_bytes_max = 1_280);
    lab.expect_checkpoints(id(1));
    let mut snapshots = 0;
    while lab.status(id(1)).delivered < Index(100) {
        lab.wait(id(1), core::time::Duration::from_nanos(1));
        lab.feed(id(1), Input::Wake);
        if lab.wants_snapshot(id(1)) {
            snapshots += 1;
            lab.compact(id(1), &["the state"]);
        }
    }
    assert_eq!(snapshots, 1);
}

#[test]
fn the_log_that_a_compaction_keeps_can_be_trimmed_or_limited() {
    let mut lab = Lab::with_leader(2);
    write_and_compact(&mut lab);
    write_and_compact(&mut lab);
    let after_the_noop = lab.raft(id(1)).entries().skip(1).map(|(_, entry)| entry.bytes_bound());
    assert_eq!(lab.raft(id(1)).log_bytes_after(Index(1)), after_the_noop.sum::<usize>());

    lab.raft_mut(id(1)).trim_log(Index(2));
    assert_eq!(lab.status(id(1)).first, Index(3));

    let mut lab = Lab::with(&[&[], &[]], |config| config.catch_up_bytes_max = 0);
    lab.elect(id(1));
    write_and_compact(&mut lab);
    assert!(is_compacted(&lab));
}

#[test]
fn a_stalled_transfer_switches_to_the_new_snapshot_although_its_log_is_kept() {
    let mut lab = Lab::with(&[&[][..]; 3], |config| config.log_keep_entries = 1);
    lab.elect(id(1));
    lab.isolate(id(3));
    write_and_compact(&mut lab);
    write_and_compact(&mut lab);
    lab.lose(|packet| chunk_of(packet) >= Some(4));
    lab.run_heartbeats(id(1), 1_200); // a minute, far longer than a leader waits for a stalled transfer
    assert!(lab.disk(id(3)).partial.is_some());

    write_and_compact(&mut lab);
    lab.heal();
    lab.run_heartbeats(id(1), 10);
    assert_eq!(lab.status(id(3)).snapshot, lab.status(id(1)).snapshot);
}
