//! Nodes whose disks are restored from older copies, which the paper rules out.

use quorate_machine::NodeId;
use quorate_raft::{Body, Entry, Event, IgnoreReason, Index, LogId, Payload, Refusal, Rejected, Role, Term};

use crate::lab::{Lab, add, at, carries_entries, id, remove};

fn reason(lab: &Lab, node: NodeId) -> Option<IgnoreReason> {
    lab.raft(node).last_ignored().map(|ignored| ignored.reason)
}

/// The index of the conflict that has stopped the node.
fn conflict(lab: &Lab, node: NodeId) -> Option<u64> {
    if let Some(IgnoreReason::Conflict { index, .. }) = reason(lab, node) { Some(index.0) } else { None }
}

/// An append of no-ops of these terms.
pub(crate) fn append(prev: LogId, terms: &[u64], committed: u64) -> Body {
    let entries = terms.iter().map(|term| Entry { term: Term(*term), payload: Payload::Noop }).collect();
    Body::Append { prev, entries, committed: Index(committed), round: 0 }
}

/// Delivers a message to node 1.
pub(crate) fn receive(lab: &mut Lab, from: u64, term: u64, body: Body) {
    lab.inject(id(from), id(1), Term(term), body);
}

/// Node 1 has a log with the terms 1, 1, 3, 3, 3, and has committed four entries.
fn follower(is_compacted: bool) -> Lab {
    let mut lab = Lab::with(&[&[1, 1, 3, 3, 3], &[], &[]], |config| config.log_keep_entries = 0);
    lab.isolate(id(1));
    receive(&mut lab, 2, 3, append(at(3, 5), &[], 4));
    if is_compacted {
        lab.compact(id(1), &["state"]);
    }
    lab.run();
    lab
}

fn snapshot(last: LogId) -> Body {
    Body::Snapshot { last, part: 0, parts: 1, bytes: "other".into(), round: 0 }
}

/// Nodes 1 and 2 are restored to before three writes, and have elected node 1. Node 3 has those writes, and
/// has just started. If `has_later_term`, there was an election before them.
fn two_histories(has_later_term: bool) -> Lab {
    let mut lab = Lab::with_leader(3);
    let copies = [1, 2].map(|node| (id(node), lab.disk(id(node)).clone()));
    if has_later_term {
        lab.transfer_to(id(1), id(2));
        lab.run();
    }
    lab.propose_singly(id(2), "lost", 3);

    lab.crash(id(3), usize::MAX);
    for (node, copy) in copies {
        lab.restart_from(node, copy);
    }
    lab.elect(id(1));
    lab.propose_and_run(id(1), "new");

    lab.restart(id(3));
    lab.run();
    lab
}

fn is_rejected_for_conflict(event: Option<&Event>) -> bool {
    matches!(event, Some(Event::Rejected { error: Rejected { reason: Refusal::Conflict { .. }, .. }, .. }))
}

#[test]
pub(crate) fn a_node_with_another_history_stops_and_keeps_its_log() {
    let mut lab = two_histories(false);
    let entries = lab.disk(id(3)).entries.clone();
    let waiting = lab.read(id(3));
    lab.run_heartbeats(id(1), 3);
    assert!(conflict(&lab, id(3)).is_some());
    assert_eq!(lab.status(id(3)).leader, None);

    let read = lab.read(id(3));
    let write = lab.propose(id(3), "x");
    lab.run_heartbeats(id(1), 3);
    for tag in [waiting, read, write] {
        assert!(is_rejected_for_conflict(lab.outcome(tag)), "{:?}", lab.outcome(tag));
    }
    assert_eq!(lab.disk(id(3)).entries, entries);

    let write = lab.propose_and_run(id(1), "y");
    assert!(matches!(lab.outcome(write), Some(Event::Proposed { .. })));
}

#[test]
pub(crate) fn a_stopped_node_neither_votes_nor_campaigns() {
    let mut lab = follower(false);
    receive(&mut lab, 3, 4, append(at(1, 2), &[4], 0));
    lab.run();

    receive(&mut lab, 2, 9, Body::Vote { last: at(8, 100) });
    for _ in 0..3 {
        lab.sync(id(1));
        lab.wake_at_deadline(id(1));
    }
    assert!(lab.wire.is_empty(), "{:?}", lab.wire);
    assert_eq!(conflict(&lab, id(1)), Some(3));
}

#[test]
pub(crate) fn a_read_index_reveals_a_conflict_before_any_entry_arrives() {
    let mut lab = two_histories(false);
    lab.lose(|packet| packet.to == id(3) && carries_entries(packet));
    let read = lab.read(id(3));
    lab.run_heartbeats(id(1), 1);

    assert!(is_rejected_for_conflict(lab.outcome(read)), "{:?}", lab.outcome(read));
}

/// Both histories have a term 2, so only the payloads differ.
#[test]
pub(crate) fn two_leaders_of_one_term_conflict_by_their_payloads() {
    let mut lab = two_histories(true);
    assert_eq!(lab.status(id(3)).term, lab.status(id(1)).term);
    lab.run_heartbeats(id(1), 3);
    assert_eq!(conflict(&lab, id(3)), Some(3));
}

#[test]
pub(crate) fn every_visible_conflict_stops_a_node() {
    // Whether the log is compacted up to index 4, a message of term 4, and the index of its conflict.
    let cases = [
        (false, append(at(1, 2), &[4], 0), 3),
        (false, append(at(1, 1), &[1, 3, 4], 0), 4),
        (false, append(at(2, 4), &[], 0), 4),
        (false, append(at(2, 9), &[], 0), 9),
        (false, snapshot(at(4, 3)), 3),
        (false, snapshot(at(2, 9)), 9),
        (true, append(at(1, 2), &[4], 0), 3),
        (true, append(at(1, 2), &[2, 2, 4], 0), 4),
        (true, append(at(4, 3), &[], 0), 3),
        (true, snapshot(at(4, 2)), 2),
        (true, snapshot(at(4, 4)), 4),
    ];
    for (is_compacted, body, index) in cases {
        let mut lab = follower(is_compacted);
        receive(&mut lab, 3, 4, body.clone());
        assert_eq!(conflict(&lab, id(1)), Some(index), "{body:?}");
        assert_eq!(lab.status(id(1)).last, at(3, 5), "{body:?}");
    }
}

#[test]
pub(crate) fn a_leader_may_replace_uncommitted_entries_and_resend_committed_ones() {
    let bodies = [
        append(at(3, 4), &[4], 5),
        append(at(0, 0), &[1, 1, 3, 3, 3, 4], 5),
        append(at(1, 1), &[], 5),
        append(at(3, 9), &[4], 9),
        snapshot(at(1, 2)),
        snapshot(at(4, 5)),
    ];
    for body in bodies {
        for is_compacted in [false, true] {
            let mut lab = follower(is_compacted);
            receive(&mut lab, 3, 4, body.clone());
            assert_eq!(reason(&lab, id(1)), None, "{body:?}");
        }
    }
}

#[test]
fn a_leader_of_an_earlier_term_stops_no_node() {
    let mut lab = follower(false);
    receive(&mut lab, 3, 2, append(at(1, 2), &[2], 3));
    assert!(matches!(reason(&lab, id(1)), Some(IgnoreReason::StaleTerm { .. })));
}

/// Figure 8. The leader of term 4 has committed entry 2, and node 1 has applied it. A crash erases that term,
/// and the leader of term 3 returns.
#[test]
pub(crate) fn an_applied_entry_conflicts_only_with_a_committed_one_after_a_lost_term() {
    let mut lab = Lab::of_logs(&[&[1, 2], &[], &[]]);
    lab.isolate(id(1));
    receive(&mut lab, 2, 4, append(at(2, 2), &[], 3));
    assert_eq!(lab.status(id(1)).delivered, Index(2));
    lab.crash(id(1), 0);
    lab.restart_with(id(1), |config| config.applied = Index(2));
    lab.run();

    receive(&mut lab, 3, 3, append(at(1, 1), &[3], 1));
    assert_eq!(reason(&lab, id(1)), Some(IgnoreReason::FormerLeader));
    assert_eq!(lab.log(id(1)), [1, 2]);

    receive(&mut lab, 3, 3, append(at(1, 1), &[3], 2));
    assert_eq!(conflict(&lab, id(1)), Some(2));
}

/// Node 1 leads, and node 2 has acknowledged three entries, of which it has lost two.
fn with_restored_follower() -> Lab {
    let mut lab = Lab::changing(3, 3);
    lab.elect(id(1));
    lab.run_heartbeats(id(1), 2);
    let copy = lab.disk(id(2)).clone();
    for data in ["a", "b"] {
        lab.propose_and_run(id(1), data);
    }
    lab.restart_from(id(2), copy);
    lab.run();
    lab
}

fn reports_loss(lab: &Lab) -> bool {
    matches!(reason(lab, id(1)), Some(IgnoreReason::LostEntries { .. }))
}

/// How many entries node 1 reports that node 2 lacks.
fn lag(lab: &Lab) -> u64 {
    let progress = lab.raft(id(1)).progress().find(|peer| peer.id == id(2)).expect("a follower");
    lab.status(id(1)).last.index.distance_from(progress.matched)
}

#[test]
pub(crate) fn a_follower_that_has_lost_entries_is_reported_after_an_election_timeout() {
    let mut lab = with_restored_follower();
    for _ in 0..4 {
        lab.read(id(1)); // it begins a round
        lab.run();
        lab.run_heartbeats(id(1), 1);
    }
    assert_eq!((reports_loss(&lab), lag(&lab)), (false, 0));

    lab.run_heartbeats(id(1), 10);
    let ignored = lab.raft(id(1)).last_ignored().expect("a reason");
    assert!(matches!(ignored.reason, IgnoreReason::LostEntries { .. }), "{ignored:?}");
    assert_eq!((ignored.peer, lag(&lab)), (id(2), 2));
}

#[test]
pub(crate) fn a_loss_is_reported_without_reads_and_under_writes() {
    let mut lab = with_restored_follower();
    for _ in 0..10 {
        lab.propose_and_run(id(1), "c");
        lab.run_heartbeats(id(1), 1);
    }
    assert_eq!(lag(&lab), 12);
}

#[test]
pub(crate) fn a_follower_that_has_lost_entries_is_no_successor() {
    let mut lab = with_restored_follower();
    lab.run_heartbeats(id(1), 10);
    lab.transfer(id(1));
    lab.run();
    assert_eq!(lab.role(id(3)), Role::Leader);
}

#[test]
pub(crate) fn a_loss_is_forgotten_when_the_follower_has_the_entries_again() {
    let mut lab = with_restored_follower();
    lab.run_heartbeats(id(1), 10);
    let last = lab.status(id(1)).last;
    receive(&mut lab, 2, last.term.0, Body::Appended { matched: last.index, round: 0 });
    assert_eq!(lag(&lab), 0);
}

#[test]
pub(crate) fn a_follower_that_is_replaced_is_not_reported() {
    let mut lab = with_restored_follower();
    lab.run_heartbeats(id(1), 3);
    lab.crash(id(2), 0);
    lab.run_heartbeats(id(1), 10);

    lab.wipe(id(2));
    lab.change(id(1), [remove(2)]);
    lab.run_heartbeats(id(1), 3);
    lab.change(id(1), [add(2, "")]);
    lab.lose(|packet| packet.to == id(2) && carries_entries(packet));
    lab.run_heartbeats(id(1), 20);
    assert!(!reports_loss(&lab));

    lab.assert_agreed_after_healing(id(1), 20);
}

/// The follower is cut off, so no acknowledgement ends the suspicion.
#[test]
pub(crate) fn old_rejections_prove_no_loss() {
    let mut lab = Lab::changing(3, 3);
    lab.elect(id(1));
    let hint = lab.status(id(1)).last;
    lab.propose(id(1), "a");
    lab.run_heartbeats(id(1), 2);

    lab.isolate(id(2));
    for _ in 0..20 {
        receive(&mut lab, 2, hint.term.0, Body::Rejected { prev: hint.index.next(), hint, round: 0 });
        lab.run_heartbeats(id(1), 1);
    }
    assert_eq!((reports_loss(&lab), lag(&lab)), (false, 0));
}

/// Node 2 has forwarded a write, and is restored to before its last start. So it numbers its batches as it did
/// then.
fn with_reused_batch_number(mut lab: Lab) -> Lab {
    let copy = lab.disk(id(2)).clone();
    lab.restart_from(id(2), copy.clone());
    lab.run_heartbeats(id(1), 2);
    lab.propose_and_run(id(2), "old");

    lab.restart_from(id(2), copy);
    lab.run_heartbeats(id(1), 2);
    lab
}

/// The leader cannot tell the two batches apart, since their payloads are equal.
#[test]
pub(crate) fn a_restored_follower_takes_no_committed_entry_for_its_new_write() {
    let mut lab = Lab::changing(3, 3);
    lab.elect(id(1));
    let mut lab = with_reused_batch_number(lab);

    let write = lab.propose_and_run(id(2), "old");
    lab.transfer_to(id(1), id(3));
    lab.run();
    lab.run_heartbeats(id(3), 2);
    assert!(matches!(lab.outcome(write), Some(Event::Unknown { .. })), "{:?}", lab.outcome(write));
}

#[test]
pub(crate) fn a_leader_takes_no_other_batch_with_the_same_number_for_a_duplicate() {
    let mut lab = Lab::changing(3, 3);
    lab.elect(id(1));
    lab.lose(carries_entries); // the old write stays uncommitted
    let mut lab = with_reused_batch_number(lab);

    let write = lab.propose_and_run(id(2), "new");
    lab.heal();
    lab.run_heartbeats(id(1), 10);
    assert_eq!(lab.status(id(2)).committed, lab.status(id(1)).last.index);

    lab.transfer_to(id(1), id(3));
    lab.run();
    assert!(matches!(lab.outcome(write), Some(Event::Unknown { .. })), "{:?}", lab.outcome(write));
}

#[test]
fn a_follower_takes_the_new_entries_of_an_append_that_begins_before_its_snapshot() {
    let mut lab = follower(true);
    receive(&mut lab, 2, 3, append(at(1, 1), &[1, 3, 3, 3, 3], 4));
    assert_eq!(lab.status(id(1)).last, at(3, 6));
}

#[test]
fn a_read_index_for_another_incarnation_stops_no_node() {
    let mut lab = follower(false);
    receive(&mut lab, 2, 3, Body::AnsweredRead { incarnation: 9, sequence: 1, index: Index(2) });
    assert_eq!(reason(&lab, id(1)), None);
}

#[test]
fn another_payload_in_the_same_term_stops_a_node_that_has_committed_nothing() {
    let mut lab = Lab::of_logs(&[&[1, 1], &[], &[]]);
    let entries = [Entry { term: Term(1), payload: Payload::Data("other".into()) }].into_iter().collect();
    receive(&mut lab, 2, 1, Body::Append { prev: at(1, 1), entries, committed: Index::ZERO, round: 0 });
    assert_eq!(conflict(&lab, id(1)), Some(2));
}
