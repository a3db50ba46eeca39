//! A follower reports the ranges of entries that it lacks, and the leader resends within them.

use std::{ops::Range, time::Duration};

use bytes::Bytes;
use quorate_raft::{Body, Command, Entries, Entry, Event, Index, LogId, Payload, Role, Term};

use crate::lab::{HEARTBEAT, Lab, at, id};

const MILLI: Duration = Duration::from_millis(1);

/// Feeds n1 a message from n2, in n1's term.
fn receive(lab: &mut Lab, body: Body) {
    let term = lab.status(id(1)).term.max(Term(1));
    lab.inject(id(2), id(1), term, body);
    lab.sync(id(1));
}

/// Feeds n1 an append with the entries after `indices.start`, and up to `indices.end`.
fn append(lab: &mut Lab, indices: Range<u64>) {
    let prev = if indices.start == 0 { LogId::ZERO } else { at(1, indices.start) };
    let entries: Entries = indices.map(|_| Entry { term: Term(1), payload: Payload::Noop }).collect();
    receive(lab, Body::Append { prev, entries, committed: Index::ZERO, round: 0 });
}

/// n1 follows n2, and has the entry 1.
fn follower() -> Lab {
    let mut lab = Lab::new(3);
    append(&mut lab, 0..1);
    lab
}

/// The ranges that n1 reports within this time, each as the index before it and its last index.
fn reported(lab: &mut Lab, within: Duration) -> Vec<(u64, u64)> {
    lab.wait(id(1), within);
    let mut ranges = Vec::new();
    for packet in lab.wire.drain(..) {
        if let Body::MissingRange { after, upto } = packet.message.body {
            ranges.push((after.0, upto.0));
        }
    }
    ranges
}

#[test]
pub(crate) fn a_follower_reports_every_missing_range() {
    let mut lab = follower();
    for indices in [8..9, 2..3, 3..4, 5..6] {
        append(&mut lab, indices);
    }
    assert_eq!(reported(&mut lab, 10 * MILLI), [(1, 2), (4, 5), (6, 8)]);
    assert_eq!(reported(&mut lab, 100 * MILLI), [], "another report needs new evidence");
}

#[test]
pub(crate) fn a_report_has_at_most_32_ranges() {
    let mut lab = follower();
    for nth in (1..100).rev() {
        append(&mut lab, 2 * nth..2 * nth + 1);
    }
    assert_eq!(reported(&mut lab, 10 * MILLI).len(), 32);
}

#[test]
pub(crate) fn the_rest_of_a_retransmission_is_not_reported() {
    let mut lab = follower();
    for indices in [20..21, 10..11, 5..6] {
        append(&mut lab, indices);
    }
    assert_eq!(reported(&mut lab, 5 * MILLI), []);

    append(&mut lab, 1..2);
    append(&mut lab, 11..12);
    assert_eq!(reported(&mut lab, 5 * MILLI), [(6, 10)]);
}

/// The copy has reached a kept append, so no more of it is on its way.
#[test]
pub(crate) fn a_gap_behind_a_closed_one_is_reported_in_time() {
    let mut lab = follower();
    append(&mut lab, 2..3);
    assert_eq!(reported(&mut lab, 10 * MILLI), [(1, 2)]);

    append(&mut lab, 4..5);
    assert_eq!(reported(&mut lab, 2 * MILLI), []);
    append(&mut lab, 1..2);
    assert_eq!(reported(&mut lab, 8 * MILLI), [(3, 4)]);
}

#[test]
pub(crate) fn only_the_first_range_is_reported_while_small_messages_overtake_large_ones() {
    let mut lab = follower();
    receive(
        &mut lab,
        Body::Append { prev: at(1, 2), entries: Entries::new(), committed: Index(1), round: 0 },
    );
    assert_eq!(reported(&mut lab, 10 * MILLI), [(1, 2)]);
    append(&mut lab, 1..2); // its commit index shows that it is older than the heartbeat

    let mut ranges = Vec::new();
    for _ in 0..9 {
        append(&mut lab, 6..7);
        append(&mut lab, 3..4);
        ranges.extend(reported(&mut lab, 100 * MILLI));
    }
    assert_eq!(ranges, [(2, 3)]);
}

/// If the follower named the append that the snapshot has made obsolete, an idle leader would never resend.
#[test]
pub(crate) fn a_gap_after_a_snapshot_is_reported() {
    let mut lab = follower();
    append(&mut lab, 2..3);
    let bytes = Bytes::from_static(b"state");
    receive(&mut lab, Body::Snapshot { last: at(1, 10), part: 0, parts: 1, bytes, round: 0 });
    assert_eq!(reported(&mut lab, 10 * MILLI), []);

    append(&mut lab, 12..12);
    assert_eq!(reported(&mut lab, 10 * MILLI), [(10, 12)]);
}

/// n1 leads, and has sent the entries 2 to 21 in one append each, which have not arrived. A small copy has one.
fn leader() -> Lab {
    let mut lab = Lab::with_leader(3);
    lab.run();
    for _ in 0..20 {
        lab.submit(id(1), Command::Propose(vec![7; 70_000].into()));
        lab.wait(id(1), Duration::from_micros(1));
    }
    lab.sync(id(1));
    lab.wire.clear();
    lab
}

/// The indices of the entries that n1 sends in response to this message.
fn resent(lab: &mut Lab, body: Body) -> Vec<u64> {
    receive(lab, body);
    lab.wait(id(1), Duration::from_micros(1));

    let mut indices = Vec::new();
    for packet in lab.wire.drain(..) {
        if let Body::Append { prev, entries, .. } = packet.message.body {
            indices.extend((prev.index.0 + 1..).take(entries.len()));
        }
    }
    indices
}

/// Lets time pass on n1, while n2 confirms it.
fn idle(lab: &mut Lab, heartbeats: u32) {
    for _ in 0..heartbeats {
        lab.wait(id(1), HEARTBEAT);
        receive(lab, Body::Appended { matched: Index(1), round: 0 });
    }
    assert_eq!(lab.role(id(1)), Role::Leader);
    lab.wire.clear();
}

const fn missing(after: u64, upto: u64) -> Body {
    Body::MissingRange { after: Index(after), upto: Index(upto) }
}

#[test]
pub(crate) fn the_rest_of_a_range_follows_once_its_first_copy_has_arrived() {
    let mut lab = leader();
    assert_eq!(resent(&mut lab, missing(3, 10)), [4]);
    assert_eq!(resent(&mut lab, missing(15, 17)), [16]);
    assert_eq!(resent(&mut lab, missing(4, 10)), [5, 6, 7, 8, 9, 10]);
}

#[test]
pub(crate) fn copies_grow_slowly_if_they_arrive_late() {
    let mut lab = leader();
    assert_eq!(resent(&mut lab, missing(1, 21)), [2]);
    idle(&mut lab, 10);
    assert_eq!(resent(&mut lab, missing(2, 21)), [3, 4, 5, 6]);
}

#[test]
pub(crate) fn a_copy_is_repeated_with_backoff() {
    let mut lab = leader();
    assert_eq!(resent(&mut lab, missing(1, 21)), [2]);
    assert_eq!(resent(&mut lab, missing(1, 21)), [0_u64; 0]);
    idle(&mut lab, 2);
    assert_eq!(resent(&mut lab, missing(1, 21)), [2]);
    idle(&mut lab, 2);
    assert_eq!(resent(&mut lab, missing(1, 21)), [0_u64; 0]);
    idle(&mut lab, 1);
    assert_eq!(resent(&mut lab, missing(1, 21)), [2]);
}

/// The follower's entry 22 conflicts. It first reports the range behind it, and then rejects that copy.
#[test]
pub(crate) fn a_partial_copy_does_not_stand_for_its_whole_append() {
    let mut lab = leader();
    receive(&mut lab, Body::Appended { matched: Index(21), round: 0 });
    lab.submit(id(1), Command::ProposeAll(vec![Bytes::from_static(b"a"); 3]));
    lab.wait(id(1), Duration::from_micros(1));
    lab.wire.clear();

    assert_eq!(resent(&mut lab, missing(22, 24)), [23, 24]);
    let rejection = Body::Rejected { prev: Index(22), hint: at(1, 21), round: 0 };
    assert_eq!(resent(&mut lab, rejection), [22, 23, 24]);
    assert_eq!(resent(&mut lab, missing(22, 24)), [0_u64; 0], "the whole copy includes the range");
}

#[test]
pub(crate) fn a_range_that_is_not_in_flight_is_ignored() {
    let mut lab = leader();
    for (after, upto) in [(0, 5), (21, 30), (9, 3), (u64::MAX - 1, u64::MAX)] {
        assert_eq!(resent(&mut lab, missing(after, upto)), [0_u64; 0], "{after} to {upto}");
    }
}

#[test]
pub(crate) fn only_a_rejection_without_ranges_causes_a_copy() {
    let mut lab = leader();
    let prev = Index(21);
    let hint = at(1, 1);
    assert_eq!(resent(&mut lab, Body::RejectedWithRanges { prev, hint, round: 0 }), [0_u64; 0]);
    assert_eq!(resent(&mut lab, Body::Rejected { prev, hint, round: 0 }), [2]);
}

#[test]
pub(crate) fn a_rejection_with_ranges_confirms_a_read() {
    let mut lab = leader();
    let read = lab.read(id(1));
    lab.wait(id(1), MILLI);
    let Some(Body::Append { round, .. }) = lab.wire.pop_back().map(|packet| packet.message.body) else {
        unreachable!("a read begins a round");
    };

    receive(&mut lab, Body::RejectedWithRanges { prev: Index(21), hint: at(1, 1), round });
    receive(&mut lab, Body::Appended { matched: Index(1), round: 0 });
    assert!(matches!(lab.outcome(read), Some(Event::Readable { .. })));
}
