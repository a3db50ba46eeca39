//! Rare coincidences, in which a correct node and a certain mutant behave differently.

use quorate_machine::{NodeId, Tag};
use quorate_raft::{Body, Command, Entries, Entry, Event, Index, LogId, Payload, Refusal, Role, Term};

use crate::lab::{Lab, at, carries_entries, id, is_append, propose};

fn is_done(lab: &Lab, tag: Tag) -> bool {
    matches!(lab.outcome(tag), Some(Event::Proposed { .. } | Event::Readable { .. }))
}

/// Thesis §6.4: n1 is a partitioned leader. It gets reads after n2 was elected and has committed more.
#[test]
pub(crate) fn a_deposed_leader_answers_no_read() {
    let mut lab = Lab::with_leader(3);
    lab.isolate(id(1));
    lab.elect(id(2));
    lab.propose_and_run(id(2), "new");
    assert_eq!((lab.role(id(1)), lab.applied(id(2)).len()), (Role::Leader, 1));
    let first = lab.read(id(1));
    lab.run();
    let second = lab.read(id(1));
    lab.run();
    lab.run_heartbeats(id(1), 2);
    assert!(!is_done(&lab, first));
    assert!(!is_done(&lab, second));
}

/// Thesis §6.4, step 3: a read arrives while the responses to an earlier read's round are in flight. They do
/// not confirm the leader for the later read.
#[test]
pub(crate) fn an_earlier_round_confirms_no_later_read() {
    let mut lab = Lab::with_leader(3);
    let first = lab.read(id(1));
    lab.flush(id(1));
    for packet in lab.intercept(is_append) {
        lab.deliver(packet);
    }
    let answers = lab.intercept(|packet| matches!(packet.message.body, Body::Appended { .. }));
    let second = lab.read(id(1));
    lab.flush(id(1));
    for packet in answers {
        lab.deliver(packet);
    }
    assert!(is_done(&lab, first));
    assert!(!is_done(&lab, second));
}

/// A node requests a read, restarts, and requests another. The response to the first must not count for the
/// second.
#[test]
pub(crate) fn a_response_to_an_earlier_incarnation_is_ignored() {
    let mut lab = Lab::with_leader(3);
    lab.read(id(3));
    let mut old = None;
    while let Some(packet) = lab.next() {
        if matches!(packet.message.body, Body::AnsweredRead { .. }) {
            old = Some(packet);
        } else {
            lab.deliver(packet);
        }
    }
    lab.crash(id(3), usize::MAX);
    lab.restart(id(3));
    lab.run();
    lab.run_heartbeats(id(1), 1);
    lab.isolate(id(3));
    lab.propose_and_run(id(1), "new");
    let tag = lab.read(id(3));
    lab.run();
    lab.heal();
    lab.deliver(old.expect("the leader answers"));
    assert!(!is_done(&lab, tag));
}

/// A restarted node numbers its forwarded batches from the start, under the same leader.
#[test]
pub(crate) fn a_restarted_node_may_forward_again() {
    let mut lab = Lab::with_leader(3);
    lab.propose_and_run(id(3), "before the restart");
    lab.crash(id(3), usize::MAX);
    lab.restart(id(3));
    lab.run();
    lab.run_heartbeats(id(1), 1);
    let tag = lab.propose_and_run(id(3), "after the restart");
    assert!(is_done(&lab, tag));
    assert_eq!(lab.applied(id(1)), ["before the restart", "after the restart"]);
}

/// Long after the election, a follower gets a proposal, and another one a read. Both learn of this and later
/// commits without waiting for a heartbeat.
#[test]
pub(crate) fn followers_with_clients_learn_of_commits_immediately() {
    for command in [Command::Read, propose("x")] {
        let mut lab = Lab::with_leader(3);
        lab.run_heartbeats(id(1), 100);
        let tag = lab.submit(id(3), command);
        lab.run();
        lab.propose_and_run(id(1), "y");
        assert!(is_done(&lab, tag));
        assert!(lab.applied(id(3)).last().is_some_and(|last| last == "y"));
    }
}

/// First a follower's forwarded proposal is lost, then the response to its retransmission. Both only delay
/// the outcome.
#[test]
pub(crate) fn a_lost_forward_is_retransmitted() {
    let mut lab = Lab::with_leader(3);
    let tag = lab.propose(id(3), "x");
    lab.lose(|packet| matches!(packet.message.body, Body::Forward { .. }));
    lab.run();
    lab.lose(|packet| matches!(packet.message.body, Body::Forwarded { .. }));
    lab.run_heartbeats(id(1), 3);
    lab.heal();
    lab.run_heartbeats(id(1), 5);
    assert!(is_done(&lab, tag));
    assert_eq!(lab.applied(id(1)), ["x"]);
}

/// The first of many batches is lost. The leader remembers its responses to the latest batches only, so the
/// follower must not send too many others before the first has a response.
#[test]
pub(crate) fn a_lost_forward_is_retransmitted_after_many_others() {
    let mut lab = Lab::with_leader(3);
    let first = lab.propose(id(3), "first");
    lab.lose(|packet| matches!(packet.message.body, Body::Forward { .. }));
    lab.run();
    lab.heal();
    let mut last = first;
    for _ in 0..100 {
        last = lab.propose(id(3), "later");
        lab.run();
    }
    lab.run_heartbeats(id(1), 5);
    assert!(is_done(&lab, first));
    assert!(is_done(&lab, last));
}

/// A follower's request for a read is lost.
#[test]
pub(crate) fn a_lost_read_request_is_retransmitted() {
    let mut lab = Lab::with_leader(3);
    let tag = lab.read(id(3));
    lab.lose(|packet| matches!(packet.message.body, Body::AskRead { .. }));
    lab.run();
    lab.heal();
    lab.run_heartbeats(id(1), 3);
    assert!(is_done(&lab, tag));
}

/// Raft figure 8 up to (c): the leader of term 4 has put an entry of term 2 on a majority, but its own first
/// entry is not on one.
pub(crate) fn figure_8() -> Lab {
    let mut lab = Lab::with(&[&[1], &[1], &[1], &[1], &[1]], |config| config.batch_entries_max = 1);
    // (a) S1 leads term 2, and its entry at index 2 reaches S2 alone.
    lab.lose(|packet| carries_entries(packet) && packet.to != id(2));
    lab.elect(id(1));
    assert_eq!((lab.log(id(2)), lab.log(id(3))), (vec![1, 2], vec![1]));
    // (b) S1 has crashed. S5 leads term 3, and its entry at index 2 reaches no other node.
    lab.crash(id(1), 0);
    lab.lose(carries_entries);
    lab.elect(id(5));
    assert_eq!(lab.log(id(5)), vec![1, 3]);
    // (c) S5 has crashed. S1 leads term 4. S3 rejects its first append and accepts an earlier one. All other
    // messages are lost, except for a heartbeat that S2 answers.
    lab.crash(id(5), 0);
    lab.restart(id(1));
    lab.elect(id(1));
    lab.heal();
    lab.wake_at_deadline(id(1));
    for _ in 0..2 {
        lab.exchange(id(1), id(3));
    }
    lab.wire.clear();
    let body = Body::Append { prev: at(2, 2), entries: Entries::new(), committed: Index(0), round: 0 };
    lab.wire.push_back(lab.packet(id(1), id(2), Term(4), body));
    lab.exchange(id(1), id(2));
    lab.wire.clear();
    assert_eq!((lab.status(id(1)).term.0, lab.log(id(1))), (4, vec![1, 2, 4]));
    for node in [2, 3] {
        assert_eq!(lab.log(id(node)), [1, 2], "on a majority");
    }
    lab
}

/// (c) An entry of an older term is on a majority, but not committed.
#[test]
pub(crate) fn figure_8_c_commits_nothing() {
    assert!(figure_8().status(id(1)).committed < Index(2));
}

/// (d) S1 crashes. S5 is elected by nodes whose logs are not more up to date, and its entry replaces the
/// other.
pub(crate) fn s5_overwrites(lab: &mut Lab) -> NodeId {
    lab.crash(id(1), usize::MAX);
    lab.restart(id(5));
    lab.heal();
    lab.run();
    lab.campaign(id(5));
    if lab.role(id(5)) != Role::Leader {
        lab.campaign(id(5)); // the first time it learned of a later term
    }
    id(5)
}

/// Two acknowledgements of n2 arrive at n1 in reverse order, while n1's own disk is slow. As soon as that
/// disk has the entries, both are committed, without another response from n2.
#[test]
pub(crate) fn a_late_response_lowers_nothing() {
    let mut lab = Lab::with_leader(3);
    lab.isolate(id(3));
    lab.hold_disk(id(1), true);
    let mut answers = Vec::new();
    for data in ["a", "b"] {
        lab.propose_and_flush(id(1), data);
        for packet in lab.intercept(is_append) {
            lab.deliver(packet);
        }
        lab.sync(id(2));
        answers.extend(lab.intercept(|packet| packet.from == id(2)));
    }
    assert_eq!(answers.len(), 2);
    for packet in answers.into_iter().rev() {
        lab.deliver(packet);
    }
    lab.sync(id(1));
    assert_eq!(lab.status(id(1)).committed, Index(3));
}

/// A follower whose log matches is sent new entries immediately.
#[test]
pub(crate) fn a_proposal_does_not_wait_for_a_heartbeat() {
    let mut lab = Lab::with_leader(3);
    let tags = ["a", "b", "c"].map(|data| lab.propose_and_run(id(1), data));
    assert!(tags.iter().all(|tag| is_done(&lab, *tag)));
}

/// Raft §7: a snapshot cannot include entries that were not delivered to the application.
#[test]
pub(crate) fn a_snapshot_of_undelivered_entries_is_rejected() {
    let mut lab = Lab::with_leader(3);
    lab.isolate(id(1));
    lab.propose_and_run(id(1), "x");
    let upto = lab.status(id(1)).last.index;
    let tag = lab.submit(id(1), Command::CompactChunks { upto, chunks: vec!["state".into()] });
    assert!(matches!(lab.refusal(tag), Some(Refusal::OutOfRange { .. })));
}

/// A WAL without snapshots can hold far more than the log's limit. Its nodes accept writes immediately after
/// each restart.
#[test]
pub(crate) fn a_long_recovered_log_has_capacity() {
    let mut lab = Lab::with(&[&[], &[], &[]], |config| {
        config.log_bytes_max = 1_000;
        config.log_keep_entries = 0;
    });
    for _ in 0..3 {
        for node in lab.ids() {
            lab.expect_checkpoints(node);
        }
        lab.elect(id(1));
        for _ in 0..20 {
            let write = lab.propose(id(1), "an entry that takes some of the room in the log");
            lab.run_heartbeats(id(1), 2);
            assert!(is_done(&lab, write));
            for node in lab.ids() {
                if lab.wants_snapshot(node) {
                    lab.compact(node, &["the state"]);
                }
            }
        }
        lab.assert_agreed();
        for node in lab.ids() {
            lab.restart_with(node, |_| {});
        }
    }
    assert!(lab.disk(id(1)).entries.len() > 60); // all of them
}

/// No entry could follow one at the highest index, so a message that takes the log there or nearly there is invalid.
#[test]
pub(crate) fn the_last_index_is_never_used() {
    let mut lab = Lab::new(3);
    let last = at(1, u64::MAX - 1);
    let snapshot = Body::Snapshot { last, part: 0, parts: 1, bytes: "state".into(), round: 0 };
    let entries = [Entry { term: Term(1), payload: Payload::Noop }].into_iter().collect();
    let append = Body::Append { prev: last, entries, committed: last.index, round: 0 };
    for body in [snapshot, append] {
        lab.inject(id(2), id(1), Term(1), body);
        lab.run();
    }
    assert_eq!(lab.status(id(1)).counters.nonsense, 2);
}

/// The node with the longest log has the lowest term, and only this node asks for votes. The nodes that
/// reject it send it their term, and it is then elected.
#[test]
pub(crate) fn a_longer_log_in_a_lower_term_is_elected() {
    let mut lab = Lab::with(&[&[1, 1, 1], &[1], &[1]], |_| {});
    for node in [2, 3] {
        lab.inject(id(1), id(node), Term(8), Body::Nudge);
    }
    lab.run();
    lab.campaign(id(1));
    lab.campaign(id(1));
    assert_eq!(lab.role(id(1)), Role::Leader);
}

/// Thesis §9.6: two candidates wait for votes that were lost. One of them starts again, and the other grants
/// its PreVote.
#[test]
pub(crate) fn a_candidate_answers_a_prevote() {
    let mut lab = Lab::with(&[&[], &[]], |_| {});
    lab.pass_election_timeout();
    lab.wake_at_deadline(id(1));
    lab.wake_at_deadline(id(2));
    lab.lose(|packet| matches!(packet.message.body, Body::Voted { .. }));
    lab.run();
    assert_eq!((lab.role(id(1)), lab.role(id(2))), (Role::Candidate, Role::Candidate));
    lab.heal();
    lab.campaign(id(2));
    assert_eq!(lab.role(id(2)), Role::Leader);
}

/// Thesis §9.6: a leader restarts and asks for votes before the others have missed its heartbeats.
#[test]
pub(crate) fn a_restarted_leader_is_elected_again() {
    let mut lab = Lab::with_leader(3);
    lab.run_heartbeats(id(1), 1);
    lab.crash(id(1), usize::MAX);
    lab.restart(id(1));
    lab.run();
    lab.wake_at_deadline(id(1));
    lab.run();
    assert_eq!(lab.role(id(1)), Role::Leader);
}

/// Raft §7: n3 has crashed while it wrote its own snapshot. Another chunk arrives late, from a leader that
/// has split its snapshot up to the same entry differently.
#[test]
pub(crate) fn own_chunks_are_never_completed_by_a_leader() {
    let mut lab = Lab::with_leader(3);
    lab.propose_and_run(id(1), "x");
    lab.run_heartbeats(id(1), 1);
    lab.hold_disk(id(3), true);
    lab.compact(id(3), &["own", "own", "own"]);
    lab.crash(id(3), 1);
    lab.restart(id(3));
    let last = lab.status(id(3)).last;
    let term = lab.status(id(3)).term;
    let body = Body::Snapshot { last, part: 1, parts: 2, bytes: "leader's".into(), round: 0 };
    lab.inject(id(1), id(3), term, body);
    assert_eq!(lab.status(id(3)).counters.installs, 0);
}

/// The first entry of a list is committed, and the next leader's no-op replaces the second. A snapshot covers
/// both, so n1 cannot tell whether any was committed.
#[test]
pub(crate) fn a_list_that_a_snapshot_covers_in_part_is_not_returned() {
    let mut lab = Lab::with(&[&[], &[], &[]], |config| {
        config.batch_entries_max = 1;
        config.log_keep_entries = 0;
    });
    lab.elect(id(1));
    lab.lose(|packet| matches!(packet.message.body, Body::Append { prev, .. } if prev.index > Index(1)));
    let tag = lab.submit(id(1), Command::ProposeAll(vec!["a".into(), "b".into(), "c".into()]));
    lab.run();
    lab.isolate(id(1));
    lab.elect(id(2));
    lab.compact(id(2), &["a"]);
    lab.run();
    lab.heal();
    lab.run_heartbeats(id(2), 4);
    assert_eq!(lab.applied(id(2)), ["a"]);
    assert_eq!(lab.outcome(tag), Some(&Event::Unknown { tag }));
}

/// The leader of term 2 sends n1 a snapshot of one chunk.
/// Node 5 forwards this list to node 1, which appends it at the indices 2 and 3 of term 1.
fn forward_list(lab: &mut Lab) -> (Tag, Command) {
    lab.elect(id(1));
    lab.lose(is_append);
    let command = Command::ProposeAll(vec!["a".into(), "b".into()]);
    let tag = lab.submit(id(5), command.clone());
    lab.run();
    lab.isolate(id(5));
    (tag, command)
}

/// Node 5 receives an entry from the leader of `term`. Nodes 1 and 2 lead in turn, as in figure 8.
fn receive_entry(lab: &mut Lab, term: u64, prev: LogId, entry: Entry, committed: u64) {
    let from = id(2 - term % 2);
    let entries = [entry].into_iter().collect();
    let body = Body::Append { prev, entries, committed: Index(committed), round: 0 };
    lab.inject(from, id(5), Term(term), body);
    lab.run();
}

fn listed(data: &'static str) -> Entry {
    Entry { term: Term(1), payload: Payload::Data(data.into()) }
}

fn noop(term: u64) -> Entry {
    Entry { term: Term(term), payload: Payload::Noop }
}

/// The first entry of the list is truncated twice. The node can return the list only if it has had all of it.
#[test]
pub(crate) fn a_list_that_is_truncated_twice_is_returned_unchanged_or_not_at_all() {
    for has_whole_list in [false, true] {
        let mut lab = Lab::new(5);
        let (tag, command) = forward_list(&mut lab);
        receive_entry(&mut lab, 1, at(1, 1), listed("a"), 1);
        if has_whole_list {
            receive_entry(&mut lab, 1, at(1, 2), listed("b"), 1);
        }

        receive_entry(&mut lab, 2, at(1, 1), noop(2), 1);
        receive_entry(&mut lab, 3, at(1, 1), listed("a"), 1);
        receive_entry(&mut lab, 4, at(1, 1), noop(2), 1);
        receive_entry(&mut lab, 4, at(2, 2), noop(4), 3);

        let returned = Event::Rejected { tag, error: (command, Refusal::Superseded).into() };
        let expected = if has_whole_list { returned } else { Event::Unknown { tag } };
        assert_eq!(lab.outcome(tag), Some(&expected));
    }
}

/// By the time of the second truncation, another leader's entries are in the place of the list.
#[test]
pub(crate) fn a_list_is_not_returned_with_the_payloads_that_replaced_it() {
    let mut lab = Lab::new(5);
    let (tag, _) = forward_list(&mut lab);
    let other = Entry { term: Term(2), payload: Payload::Data("other".into()) };
    receive_entry(&mut lab, 2, at(1, 1), other.clone(), 1);
    receive_entry(&mut lab, 2, at(2, 2), other, 1);
    receive_entry(&mut lab, 3, at(1, 1), noop(3), 2);
    assert_eq!(lab.outcome(tag), Some(&Event::Unknown { tag }));
}

/// The limit is for the leader's snapshot, but a restarted node finds chunks of its own on its disk.
#[test]
pub(crate) fn a_node_does_not_reject_its_own_incomplete_snapshot() {
    let mut lab = Lab::with(&[&[], &[], &[]], |config| {
        config.snapshot_parts_max = 2;
        config.snapshot_part_bytes_max = 5;
    });
    lab.elect(id(1));
    lab.compact(id(3), &["chunk"; 9]);
    lab.crash(id(3), 8);
    lab.restart(id(3));
    lab.run_heartbeats(id(1), 1);

    assert!(lab.disk(id(3)).partial.is_some());
    assert_eq!(lab.status(id(3)).leader, Some(id(1)));
    assert_eq!(lab.raft(id(3)).refuses_snapshot(), None);
}

fn receive_snapshot(lab: &mut Lab, last: LogId) {
    let body = Body::Snapshot { last, part: 0, parts: 1, bytes: "state".into(), round: 0 };
    lab.inject(id(2), id(1), Term(2), body);
}

fn highest_acknowledged(lab: &Lab) -> Index {
    let matched = lab.wire.iter().filter_map(|packet| match packet.message.body {
        Body::Appended { matched, .. } => Some(matched),
        _ => None,
    });
    matched.max().unwrap_or_default()
}

/// The entries after the snapshot's last one may differ from the leader's.
#[test]
pub(crate) fn a_snapshot_verifies_no_later_entries() {
    let mut lab = Lab::of_logs(&[&[1, 1, 1], &[1], &[1]]);
    receive_snapshot(&mut lab, at(1, 1));
    lab.sync(id(1));
    assert_eq!(highest_acknowledged(&lab), Index(1));
}

/// Entries of term 1 are still being written when a snapshot replaces them.
#[test]
pub(crate) fn replaced_entries_do_not_make_a_snapshot_durable() {
    let mut lab = Lab::of_logs(&[&[1], &[1], &[1]]);
    let entries = [Entry { term: Term(1), payload: Payload::Noop }].into_iter().cycle().take(2).collect();
    let body = Body::Append { prev: at(1, 1), entries, committed: Index::ZERO, round: 0 };
    lab.inject(id(3), id(1), Term(1), body);
    receive_snapshot(&mut lab, at(2, 3));
    lab.sync_first(id(1), lab.unsynced(id(1)).len() - 1);
    let early = highest_acknowledged(&lab);
    lab.sync(id(1));
    assert!(early < Index(3));
    assert_eq!(highest_acknowledged(&lab), Index(3));
}

/// The commit index jumps over two long batches and into a third. Joining them would copy their entries.
#[test]
pub(crate) fn long_batches_are_delivered_one_by_one_up_to_the_commit_index() {
    let mut lab = Lab::new(3);
    let commands: Vec<_> = (0..120).map(|number: u8| vec![number]).collect();
    let appends = [(at(0, 0), Index::ZERO), (at(1, 40), Index::ZERO), (at(1, 80), Index(115))];
    for (batch, (prev, committed)) in commands.chunks(40).zip(appends) {
        let entry = |data: &Vec<u8>| Entry { term: Term(1), payload: Payload::Data(data.clone().into()) };
        let body = Body::Append { prev, entries: batch.iter().map(entry).collect(), committed, round: 0 };
        lab.inject(id(3), id(1), Term(1), body);
    }
    lab.isolate(id(1));
    lab.run();

    let mut delivered = Vec::new();
    for event in lab.events(id(1)) {
        if let Event::Committed { first, entries } = event {
            delivered.push((first.0, entries.len()));
        }
    }
    assert_eq!(delivered, [(1, 40), (41, 40), (81, 35)]);
    assert_eq!(lab.applied(id(1)), commands[..115]);
}

/// Figure 2: `nextIndex` stays above `matchIndex`, even if an acknowledgement has overtaken a rejection.
#[test]
pub(crate) fn a_late_rejection_resends_nothing_that_is_acknowledged() {
    let mut lab = Lab::of_logs(&[&[1, 1, 1], &[], &[1, 1, 1]]);
    lab.isolate(id(2));
    lab.elect(id(1));

    let term = lab.status(id(1)).term;
    let acknowledgement = Body::Appended { matched: Index(2), round: 0 };
    let rejection = Body::Rejected { prev: Index(3), hint: at(0, 0), round: 0 };
    for body in [acknowledgement, rejection] {
        lab.inject(id(2), id(1), term, body);
    }
    lab.flush(id(1));

    let append = lab.intercept(carries_entries).pop().map(|packet| packet.message.body);
    assert!(matches!(append, Some(Body::Append { prev, .. }) if prev == at(1, 2)), "{append:?}");
}
