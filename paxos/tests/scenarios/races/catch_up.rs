//! How a node fetches the entries and snapshots that it lacks, and how it serves such requests.

use core::time::Duration;

use quorate_paxos::log::{Body, Chunk, Command, Entries, Entry, Epoch, Index, LogId, Message, Payload, Vote};
use quorate_subjects::paxos::log::unnamed;

use super::{
    super::{
        lab::{ELECTION, Lab, id, others, voters},
        outcome,
    },
    EARLIER, LEADER, accept_after, ballot, chunk, entries, exchange, fetch, fetched, following,
    in_a_later_epoch, in_the_second_epoch, message, missing_range, receive, snapshot, started,
};

#[test]
pub fn a_snapshot_of_entries_that_are_not_delivered_is_rejected() {
    let mut lab = following();
    let tag = lab.net.submit(id(1), Command::Compact { upto: Index(1), state: "state".into() });
    lab.pass(ELECTION / 100);
    assert_eq!(outcome(&lab, id(1), tag), Some("refused"));
}

/// Recovery would reject it.
#[test]
pub fn a_snapshot_that_ends_before_its_epoch_is_ignored() {
    let mut lab = started();
    let last = LogId { ballot: LEADER, index: Index(1) };
    let epoch = Epoch { since: Index(2), voters: unnamed(voters(&[1, 2, 3])) };
    receive(
        &mut lab,
        2,
        last.ballot,
        1,
        Body::Part(Box::new(Chunk { last, epoch, part: 0, parts: 1, bytes: "a".into() })),
    );
    let counters = lab.status(id(1)).counters;

    lab.restart(id(1));
    assert_eq!(counters.nonsense, 1);
}

/// After a restart, the node would be in the earlier epoch again.
#[test]
pub fn a_snapshot_of_an_earlier_epoch_is_ignored() {
    let mut lab = in_the_second_epoch();
    lab.net.send(id(2), id(1), Message { epoch: Index(1), ..message(LEADER, 5, snapshot(5)) });
    lab.pass(ELECTION / 10);
    assert_eq!(lab.status(id(1)).counters.nonsense, 1);

    lab.restart(id(1));
    assert_eq!(lab.status(id(1)).epoch, Index(1));
}

#[test]
pub fn a_transfer_that_has_waited_for_its_snapshot_needs_no_second_request() {
    let mut lab = Lab::upgraded(&[1], &[1, 2, 3], |config| config.log_keep_entries = 0);
    lab.pass(ELECTION / 100);
    let accept = Body::Accept { prev: LogId::ZERO, entries: entries(&[LEADER]), found: Index::ZERO };
    receive(&mut lab, 2, LEADER, 1, accept);

    lab.allow(|_, _, _| false);
    lab.net.delay_disk(id(1), ELECTION / 10);
    lab.compact(id(1), "a");
    receive(&mut lab, 3, LEADER, 0, fetch(0));
    lab.pass(ELECTION / 2);
    assert!(lab.net.lost().iter().any(|(_, _, message)| matches!(message.body, Body::Part(_))));
}

/// The receiver of a chunk relies on its sender to stay in its epoch.
#[test]
pub fn a_transfer_that_has_waited_for_its_snapshot_also_waits_for_the_epoch() {
    let mut lab = Lab::upgraded(&[1], &[1, 2, 3], |config| config.log_keep_entries = 0);
    lab.pass(ELECTION / 100);
    let payloads = [Payload::Data("a".into()), Payload::Voters(unnamed(voters(&[1, 2])))];
    let entries = payloads.into_iter().map(|payload| Entry { ballot: LEADER, payload }).collect();
    receive(&mut lab, 2, LEADER, 1, Body::Accept { prev: LogId::ZERO, entries, found: Index::ZERO });

    lab.allow(|_, _, _| false);
    lab.net.delay_disk(id(1), ELECTION / 10);
    lab.compact(id(1), "a");
    receive(&mut lab, 3, LEADER, 0, fetch(0));
    lab.pass(ELECTION / 20);
    receive(&mut lab, 2, LEADER, 2, Body::Commit);
    lab.pass(ELECTION / 20);

    let disk = lab.net.disk(id(1)).expect("its own records");
    assert_eq!((disk.base.index, disk.committed), (Index(1), Index(1)), "only the snapshot is on disk");
    assert!(!lab.net.lost().iter().any(|(_, _, message)| matches!(message.body, Body::Part(_))));
}

#[test]
pub fn an_early_accept_is_written_once_the_missing_one_arrives() {
    let mut lab = following();
    receive(&mut lab, 2, LEADER, 3, accept_after(LogId { ballot: LEADER, index: Index(2) }, LEADER));
    assert_eq!(lab.status(id(1)).last.index, Index(1));
    assert_eq!(lab.status(id(1)).committed, Index(1), "or a full log could never be compacted");

    receive(&mut lab, 2, LEADER, 3, accept_after(LogId { ballot: EARLIER, index: Index(1) }, LEADER));
    assert_eq!(lab.status(id(1)).committed, Index(3));
}

/// A follower that reports its ranges says so in its fetch.
#[test]
pub fn a_leader_resends_for_a_range_or_for_a_plain_fetch() {
    let after = Index(1);
    for (case, body, is_resent) in [
        ("a missing range", missing_range(after.0, 9), true),
        ("a fetch with ranges", Body::FetchWithRanges { after }, false),
        ("a plain fetch", fetch(after.0), true),
    ] {
        let (mut lab, leader) = Lab::with_leader(3);
        while lab.status(leader).committed < after {
            lab.propose_and_pass(leader, "arrives", ELECTION);
        }

        lab.net.lose(|_, _, _| true);
        lab.propose_and_pass(leader, "is lost", ELECTION / 100);
        lab.net.lost();

        let ballot = lab.status(leader).ballot;
        let envelope = lab.envelope(others(leader)[0], leader);
        let request = Message { envelope, epoch: Index::ZERO, ballot, committed: after, body };
        lab.net.send(others(leader)[0], leader, request);
        lab.pass(ELECTION / 100);

        let has_entries = |body: &Body| matches!(body, Body::Accept { entries, .. } if !entries.is_empty());
        let sent = lab.net.lost();
        assert_eq!(sent.iter().any(|(_, _, message)| has_entries(&message.body)), is_resent, "{case}");
    }
}

/// The next leader has adopted the entry 2, but not the entry 3.
#[test]
pub fn the_early_accepts_of_a_past_leader_are_dropped() {
    let mut lab = following();
    receive(&mut lab, 2, LEADER, 0, accept_after(LogId { ballot: LEADER, index: Index(2) }, LEADER));

    receive(&mut lab, 3, ballot(6, 3), 3, accept_after(LogId { ballot: EARLIER, index: Index(1) }, LEADER));
    assert_eq!(lab.status(id(1)).last.index, Index(2));
    assert_eq!(lab.status(id(1)).committed, Index(2));
}

/// The leader would resend in vain, and back off.
#[test]
pub fn a_full_log_fetches_nothing() {
    let mut lab = Lab::upgraded(&[1], &[1, 2, 3], |config| config.log_bytes_max = 2 << 20);
    lab.pass(ELECTION / 100);
    lab.net.lose(|_, _, _| true);

    let entry = Entry { ballot: LEADER, payload: Payload::Data(vec![7; 1_000_000].into()) };
    for index in 0..10 {
        let prev = if index == 0 { LogId::ZERO } else { LogId { ballot: LEADER, index: Index(index) } };
        let entries = Entries::from(vec![entry.clone()]);
        receive(&mut lab, 2, LEADER, 0, Body::Accept { prev, entries, found: Index::ZERO });
    }
    lab.pass(ELECTION / 10);

    assert_eq!(lab.status(id(1)).last.index, Index(5));
    assert!(!lab.is_snapshot_requested(id(1)), "it has delivered nothing");
    assert!(
        !lab.net
            .lost()
            .iter()
            .any(|(_, _, message)| matches!(message.body, Body::Fetch { .. } | Body::FetchWithRanges { .. }))
    );
}

/// Its uncommitted entry is known to match only the log of its leader, node 2.
#[test]
pub fn a_follower_responds_once_and_fetches_only_what_it_lacks() {
    let promise = Body::Promised { vote: Vote { epoch: Index::ZERO, ballot: LEADER }, last: Index(1) };
    let after_entry_of = |ballot| accept_after(LogId { ballot, index: Index(1) }, LEADER);

    for (case, from, request, response) in [
        ("the leader's prepare", 2, Body::Prepare, Some(promise)),
        ("the leader's pre-vote", 2, Body::PreVote, Some(Body::PreVoted { free: true })),
        ("another node's pre-vote", 3, Body::PreVote, Some(Body::PreVoted { free: false })),
        ("a matching accept", 2, after_entry_of(EARLIER), Some(Body::Accepted { upto: Index(2) })),
        ("a conflicting accept", 2, after_entry_of(LEADER), Some(fetch(1))),
        ("the fetch of a node that is ahead", 3, fetch(9), None),
    ] {
        let sent = exchange(&mut following(), from, message(LEADER, 9, request));
        assert_eq!(sent, response.as_slice(), "{case}");
    }

    let probe = in_a_later_epoch(LEADER, Body::Probe { target: Index(9) });
    assert_eq!(exchange(&mut following(), 3, probe), [fetch(0)], "a probe from a later epoch");
}

#[test]
pub fn a_node_without_a_leader_fetches_from_one_node_at_a_time() {
    let mut lab = Lab::upgraded(&[1], &[1, 2, 3], |config| config.election_timeout = 10 * ELECTION);
    for (pause, from, committed, body, expected, why) in [
        (Duration::ZERO, 2, 0, Body::Nudge, None, "node 2 has nothing new"),
        (Duration::ZERO, 2, 9, Body::Nudge, Some(fetch(0)), "node 2 is ahead"),
        (Duration::ZERO, 2, 9, Body::Nudge, None, "the response is not overdue"),
        (Duration::ZERO, 2, 9, fetched(&[EARLIER]), Some(fetch(1)), "node 2 has more"),
        (Duration::ZERO, 3, 9, Body::Nudge, None, "node 2 is sending"),
        (ELECTION, 2, 9, fetched(&[EARLIER]), Some(fetch(1)), "the response is overdue"),
        (Duration::ZERO, 3, 9, Body::Nudge, Some(fetch(1)), "a duplicate is no progress"),
    ] {
        lab.pass(pause);
        assert_eq!(exchange(&mut lab, from, message(EARLIER, committed, body)), expected.as_slice(), "{why}");
    }
}

/// Node 2 has sent two of three chunks, an election timeout apart. Then a snapshot of one chunk arrives.
#[test]
pub fn a_transfer_is_replaced_only_if_its_sender_is_unresponsive_or_has_dropped_a_snapshot() {
    let [older, current, newer, newest] = [4, 5, 6, 7];
    let transfer = |second_chunk, pause| {
        let mut lab = started();
        receive(&mut lab, 2, LEADER, 9, chunk(current, 0, 3));
        lab.pass(ELECTION);
        receive(&mut lab, 2, LEADER, 9, second_chunk);
        lab.pass(pause);
        lab
    };
    let paused = |pause| transfer(chunk(current, 1, 3), pause);
    let restarted = transfer(chunk(newer, 0, 3), Duration::ZERO);

    for (case, mut lab, from, last, installs) in [
        ("a transfer that has taken long may pause longer", paused(2 * ELECTION), 3, newest, 0),
        ("the sender is unresponsive", paused(3 * ELECTION), 3, newest, 1),
        ("an older snapshot of the sender arrives late", paused(Duration::ZERO), 2, older, 0),
        ("the sender has a newer snapshot", paused(Duration::ZERO), 2, newest, 1),
        ("the sender has dropped a snapshot before", restarted, 3, newest, 1),
    ] {
        receive(&mut lab, from, LEADER, 9, snapshot(last));
        assert_eq!(lab.status(id(1)).counters.installs, installs, "{case}");
    }
}

#[test]
pub fn an_installed_snapshot_keeps_a_later_membership_change() {
    let mut lab = started();
    let payloads = [Payload::Data("a".into()), Payload::Voters(unnamed(voters(&[1, 2])))];
    let entries = payloads.into_iter().map(|payload| Entry { ballot: LEADER, payload }).collect();
    receive(&mut lab, 2, LEADER, 0, Body::Accept { prev: LogId::ZERO, entries, found: Index::ZERO });
    receive(&mut lab, 3, LEADER, 1, snapshot(1));
    receive(&mut lab, 2, LEADER, 2, Body::Commit);
    assert_eq!(*lab.log(id(1)).voters(), voters(&[1, 2]));
}

/// No heartbeat reminds it. The request follows the last chunk, or is for the missing one.
#[test]
pub fn a_joining_node_retransmits_its_request_before_an_election_timeout() {
    for parts in [1, 2] {
        let mut lab = Lab::upgraded(&[1], &[2, 3], |_| {});
        exchange(&mut lab, 2, message(LEADER, 9, chunk(5, 0, parts)));
        lab.pass(ELECTION / 2);
        assert!(matches!(lab.net.lost()[..], [(_, _, Message { body: Body::Fetch { .. }, .. })]), "{parts}");
    }
}

/// Otherwise it would never reject an entry, and so never ask for a snapshot.
#[test]
pub fn a_full_log_reports_a_gap_until_it_has_rejected_entries() {
    let mut lab = Lab::upgraded(&[1], &[1, 2, 3], |config| config.log_bytes_max = 1_000);
    let entries =
        Entries::from(vec![Entry { ballot: LEADER, payload: Payload::Data(vec![7; 900].into()) }; 3]);
    receive(&mut lab, 2, LEADER, 0, Body::Accept { prev: LogId::ZERO, entries, found: Index::ZERO });

    lab.allow(|_, _, _| false);
    receive(&mut lab, 2, LEADER, 3, accept_after(LogId { ballot: LEADER, index: Index(4) }, LEADER));
    let report = lab.intercept(1, 2, |body| matches!(body, Body::MissingRange { .. }));
    assert_eq!(report.body, missing_range(3, 4), "only the entry 4 is missing");
}

#[test]
pub fn an_accept_that_overlaps_with_the_snapshot_extends_the_log() {
    let mut lab = started();
    receive(&mut lab, 3, LEADER, 2, snapshot(2));
    let accept = Body::Accept { prev: LogId::ZERO, entries: entries(&[LEADER; 3]), found: Index(1) };
    receive(&mut lab, 2, LEADER, 2, accept);
    assert_eq!(lab.status(id(1)).last.index, Index(3));
}

/// The receiver sends its next request after the same chunk in both cases.
#[test]
pub fn a_response_to_a_resumed_transfer_ends_where_the_first_one_would() {
    let [first, resumed] = [0, 3].map(|chunks| {
        let mut lab = Lab::upgraded(&[1], &[1, 2, 3], |config| {
            config.log_keep_entries = 0;
            config.snapshot_part_bytes_max = 5;
        });
        receive(&mut lab, 2, LEADER, 1, fetched(&[EARLIER]));
        lab.compact(id(1), "chunk".repeat(100));
        lab.pass(ELECTION / 100);

        let held = Some((lab.status(id(1)).snapshot, chunks));
        exchange(&mut lab, 3, message(LEADER, 0, Body::Fetch { after: Index::ZERO, held }))
    });
    assert_eq!(resumed, first[3..]);
}
