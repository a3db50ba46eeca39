//! Node 2 has run with two write-ahead logs (WALs). Node 1 is in an epoch that names the first one.

use quorate_paxos::{
    identity::{Envelope, Peer, WalId},
    log::{Body, Chunk, Command, Entries, Entry, Epoch, Index, LogId, Members, Message, Payload, Role},
};

use super::{
    super::{
        lab::{ELECTION, Lab, id},
        outcome,
    },
    LEADER, adopting, ballot, chunk, entries, exchange, fetch, fetched, following, message, receive, started,
};

const OTHER_WAL: WalId = WalId(7);

fn from_other_wal(message: Message) -> Message {
    Message { envelope: Envelope { from: OTHER_WAL, ..Envelope::ZERO }, ..message }
}

/// A message of the epoch after index 2, in which the other WAL leads the same ballot again.
fn after_replacement(committed: u64, body: Body) -> Message {
    from_other_wal(Message { epoch: Index(2), ..message(LEADER, committed, body) })
}

fn replaced_voters() -> Members {
    let peers = [(1, WalId::ZERO), (2, OTHER_WAL)].map(|(node, wal)| Peer { node: id(node), wal });
    Members::new(peers).expect("distinct ids")
}

/// The entries 1 and 2, with which node 3 has ended the first epoch.
fn replacement() -> Body {
    let payloads = [Payload::Data("a".into()), Payload::Voters(replaced_voters().into())];
    let entries: Entries =
        payloads.into_iter().map(|payload| Entry { ballot: ballot(6, 3), payload }).collect();
    Body::Fetched { prev: LogId::ZERO, entries }
}

const fn at(index: u64) -> LogId {
    LogId { ballot: LEADER, index: Index(index) }
}

/// Node 1 has four entries of the first WAL, which were never committed.
fn with_stale_entries() -> Lab {
    let mut lab = started();
    let accept = Body::Accept { prev: LogId::ZERO, entries: entries(&[LEADER; 4]), found: Index::ZERO };
    receive(&mut lab, 2, LEADER, 0, accept);
    lab
}

#[test]
pub fn another_wal_of_a_voter_gets_no_promise_vote_or_answer() {
    let accept = Body::Accept { prev: LogId::ZERO, entries: entries(&[LEADER]), found: Index::ZERO };
    for body in [Body::PreVote, Body::Prepare, accept, Body::AskRead { incarnation: 1, sequence: 1 }] {
        let mut lab = started();
        let responses = exchange(&mut lab, 2, from_other_wal(message(LEADER, 0, body.clone())));
        assert_eq!((responses, lab.status(id(1)).ballot.round), (vec![], 0), "{body:?}");
    }
}

#[test]
pub fn a_message_for_another_wal_is_dropped() {
    let mut lab = started();
    let envelope = Envelope { to: OTHER_WAL, ..Envelope::ZERO };
    let responses = exchange(&mut lab, 2, Message { envelope, ..message(LEADER, 0, Body::Prepare) });
    assert!(matches!(responses[..], [Body::Hello(_)]), "{responses:?}");
}

#[test]
pub fn a_candidate_does_not_adopt_the_log_of_another_wal() {
    let (mut lab, own) = adopting();
    exchange(&mut lab, 2, from_other_wal(message(own, 0, fetched(&[ballot(1, 2)]))));
    assert_eq!(lab.status(id(1)).role, Role::Candidate);

    exchange(&mut lab, 2, message(own, 0, fetched(&[LEADER])));
    assert_eq!(lab.status(id(1)).role, Role::Leader);
}

#[test]
pub fn another_wal_fetches_only_committed_entries() {
    let mut lab = following();
    let responses = exchange(&mut lab, 2, from_other_wal(message(LEADER, 0, fetch(0))));
    assert_eq!(responses, [fetched(&[])]);
}

#[test]
pub fn the_chunks_of_two_wals_are_not_mixed() {
    let mut lab = started();
    exchange(&mut lab, 2, message(LEADER, 5, chunk(5, 0, 2)));
    exchange(&mut lab, 2, from_other_wal(message(LEADER, 5, chunk(5, 1, 2))));
    assert_eq!(lab.status(id(1)).counters.installs, 0);
}

#[test]
pub fn a_later_epoch_does_not_commit_stale_entries_with_the_same_ballot() {
    let mut lab = with_stale_entries();
    exchange(&mut lab, 2, after_replacement(4, Body::Fetched { prev: at(4), entries: Entries::new() }));
    assert_eq!(lab.status(id(1)).committed, Index::ZERO);
}

/// The requester would reject a response that begins after its uncommitted entries.
#[test]
pub fn a_requester_in_an_earlier_epoch_is_served_from_its_commit_index() {
    let mut lab = started();
    exchange(&mut lab, 2, after_replacement(2, replacement()));
    assert_eq!(exchange(&mut lab, 3, message(LEADER, 0, fetch(2))), [replacement()]);
}

/// Node 1 waits for its proposal at index 3. A later epoch has ended there with the same ballot, and so does the snapshot.
#[test]
pub fn a_snapshot_of_a_later_epoch_keeps_no_stale_entry_or_proposal() {
    for is_response_late in [false, true] {
        let mut lab = with_stale_entries();
        let tag = lab.propose_and_pass(id(1), "b", ELECTION / 100);
        let response = Body::Forwarded { incarnation: 2, sequence: 1, first: Some(Index(3)) };
        if !is_response_late {
            receive(&mut lab, 2, LEADER, 0, response.clone());
        }

        let epoch = Epoch { since: Index(3), voters: replaced_voters().into() };
        let snapshot = Chunk { last: at(3), epoch, part: 0, parts: 1, bytes: "a".into() };
        let part = after_replacement(3, Body::Part(Box::new(snapshot)));
        exchange(&mut lab, 2, Message { epoch: Index(3), ..part });
        receive(&mut lab, 2, LEADER, 0, response);
        assert_eq!(lab.status(id(1)).last, at(3));
        assert_eq!(outcome(&lab, id(1), tag), Some("unknown"));
    }
}

/// The first WAL has appended the proposal at index 3, where the other one then commits another entry.
#[test]
pub fn a_proposal_beyond_its_epoch_is_neither_repeated_nor_confirmed_by_the_same_ballot() {
    for is_response_late in [false, true] {
        let mut lab = following();
        let tag = lab.net.submit(id(1), Command::Propose("b".into()));
        lab.pass(ELECTION / 2);
        let response = Body::Forwarded { incarnation: 2, sequence: 1, first: Some(Index(3)) };
        if !is_response_late {
            receive(&mut lab, 2, LEADER, 0, response.clone());
        }

        exchange(&mut lab, 2, after_replacement(2, replacement()));
        let prev = lab.status(id(1)).last;
        let accept = Body::Accept { prev, entries: entries(&[LEADER]), found: Index(2) };
        let sent = exchange(&mut lab, 2, after_replacement(3, accept));
        assert!(!sent.iter().any(|body| matches!(body, Body::Forward { .. })), "{sent:?}");
        assert_eq!(lab.status(id(1)).delivered, Index(3));

        receive(&mut lab, 2, LEADER, 0, response);
        assert_eq!(outcome(&lab, id(1), tag), Some("unknown"), "late: {is_response_late}");
    }
}
