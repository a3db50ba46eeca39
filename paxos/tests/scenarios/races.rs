//! Orders of messages that random schedules rarely produce. Node 1 of three runs, and the test plays the
//! others.

use quorate_paxos::{
    log::{Body, Command, Entries, Entry, Epoch, Event, Index, LogId, Message, Payload, Role, Vote},
    synod::Ballot,
};

use super::{
    lab::{ELECTION, Lab, id, others, voters},
    outcome,
};

const fn ballot(round: u64, node: u64) -> Ballot {
    Ballot { round, node: id(node) }
}

fn entries(ballots: &[Ballot]) -> Entries {
    ballots.iter().map(|ballot| Entry { ballot: *ballot, payload: Payload::Data("a".into()) }).collect()
}

fn receive(lab: &mut Lab, from: u64, ballot: Ballot, committed: u64, body: Body) {
    lab.net.send(id(from), id(1), Message { epoch: Index::ZERO, ballot, committed: Index(committed), body });
    lab.pass(ELECTION / 100);
}

fn started() -> Lab {
    let mut lab = Lab::with(&[1], &[1, 2, 3], |_| {});
    lab.pass(ELECTION / 100);
    lab
}

/// Node 2 leads ballot 5.2, and sends the uncommitted entry of ballot 1.3 that it has adopted.
fn follow(lab: &mut Lab) {
    let accept = Body::Accept { prev: LogId::ZERO, entries: entries(&[ballot(1, 3)]), found: Index(1) };
    receive(lab, 2, ballot(5, 2), 0, accept);
    assert_eq!(lab.status(id(1)).last.index, Index(1));
}

/// A candidate that must adopt the log of node 2, which is one entry of ballot 5.2.
fn adopting() -> (Lab, Ballot) {
    let mut lab = started();
    lab.pass(2 * ELECTION);
    receive(&mut lab, 2, ballot(5, 2), 0, Body::Answered { free: true });
    let own = lab.status(id(1)).ballot;
    let vote = Vote { epoch: Index::ZERO, ballot: ballot(5, 2) };
    receive(&mut lab, 2, own, 0, Body::Promised { vote, last: Index(1) });
    (lab, own)
}

fn fetched(ballots: &[Ballot]) -> Body {
    Body::Fetched { prev: LogId::ZERO, entries: entries(ballots) }
}

/// The leader was elected again, and may have adopted another log in between.
#[test]
pub fn a_commit_of_a_later_ballot_does_not_apply_to_the_present_log() {
    let mut lab = started();
    follow(&mut lab);
    for (round, committed) in [(7, 0), (5, 1)] {
        receive(&mut lab, 2, ballot(round, 2), 1, Body::Commit);
        assert_eq!(lab.status(id(1)).committed, Index(committed));
    }
}

#[test]
pub fn a_candidate_does_not_adopt_a_response_to_its_earlier_ballot() {
    let (mut lab, own) = adopting();
    receive(&mut lab, 2, ballot(2, 1), 0, fetched(&[ballot(1, 3)]));
    assert_eq!(lab.status(id(1)).role, Role::Candidate);
    receive(&mut lab, 2, own, 0, fetched(&[ballot(5, 2)]));
    assert_eq!(lab.status(id(1)).role, Role::Leader);
}

/// Node 3 has promised the ballot too, and responds to an earlier request with a log of a lower vote.
#[test]
pub fn a_candidate_adopts_only_the_log_of_the_highest_vote() {
    let (mut lab, own) = adopting();
    receive(&mut lab, 3, own, 0, fetched(&[ballot(1, 3)]));
    assert_eq!(lab.status(id(1)).role, Role::Candidate);
    receive(&mut lab, 2, own, 0, fetched(&[ballot(5, 2)]));
    assert_eq!(lab.status(id(1)).last.ballot, ballot(5, 2));
}

/// Node 1 wins a pre-vote with the help of node 2, which has promised `seen`. Returns the new ballot.
fn campaign(lab: &mut Lab, seen: Ballot) -> Ballot {
    lab.allow(|_, _, _| false);
    lab.intercept(1, 2, |body| *body == Body::Ask);
    receive(lab, 2, seen, 0, Body::Answered { free: true });
    lab.status(id(1)).ballot
}

/// The example of adoption in `docs/design/log.md`.
#[test]
pub fn a_higher_vote_outranks_a_longer_log_with_later_entries() {
    let mut lab = started();
    let first = campaign(&mut lab, ballot(1, 3));
    receive(&mut lab, 2, first, 0, Body::Promised { vote: Vote::default(), last: Index::ZERO });
    lab.net.submit(id(1), Command::ProposeAll(vec!["b".into(); 3]));
    lab.pass(ELECTION / 100);
    assert_eq!(lab.status(id(1)).last, LogId { ballot: ballot(2, 1), index: Index(3) });

    let second = campaign(&mut lab, ballot(5, 2));
    let vote = Vote { epoch: Index::ZERO, ballot: ballot(5, 2) };
    receive(&mut lab, 2, second, 0, Body::Promised { vote, last: Index(1) });
    assert_eq!(lab.status(id(1)).role, Role::Candidate);

    receive(&mut lab, 2, second, 0, fetched(&[ballot(1, 3)]));
    let status = lab.status(id(1));
    assert_eq!(status.last, LogId { ballot: ballot(1, 3), index: Index(1) });
    assert_eq!(status.vote.ballot, ballot(6, 1));
    assert_eq!(status.committed, Index::ZERO);

    receive(&mut lab, 2, second, 0, Body::Accepted { upto: Index(1) });
    assert_eq!(lab.status(id(1)).committed, Index(1));
}

/// The example of a quorum read in `docs/design/log.md`.
#[test]
pub fn a_read_waits_for_the_highest_log_end_that_may_be_committed() {
    let leader = ballot(5, 2);
    for (promised, log_end, awaited) in [(leader, 0, 1), (leader, 3, 3), (ballot(1, 3), 3, 1)] {
        let mut lab = started();
        follow(&mut lab);
        receive(&mut lab, 2, leader, 1, Body::Commit);

        let tag = lab.net.submit(id(1), Command::Read);
        lab.pass(ELECTION / 100);
        let response = Body::AnsweredRead { incarnation: 1, sequence: 1, upto: Index(log_end) };
        receive(&mut lab, 3, promised, 0, response);
        assert_eq!(outcome(&lab, id(1), tag).is_some(), awaited == 1, "{promised}, up to {log_end}");

        let prev = lab.status(id(1)).last;
        let accept = Body::Accept { prev, entries: entries(&[leader, leader]), found: Index(1) };
        receive(&mut lab, 2, leader, 3, accept);
        let readable = Event::Readable { tag, index: Index(awaited) };
        assert!(lab.events(id(1)).contains(&readable), "{promised}, up to {log_end}");
    }
}

#[test]
pub fn a_candidate_keeps_committed_entries_while_it_adopts_a_shorter_log() {
    let (mut lab, own) = adopting();
    receive(&mut lab, 3, ballot(7, 3), 2, fetched(&[ballot(5, 2), ballot(7, 3)]));
    receive(&mut lab, 2, own, 0, fetched(&[ballot(5, 2)]));
    let status = lab.status(id(1));
    assert_eq!((status.role, status.last.index), (Role::Leader, Index(2)));
}

/// Node 3 may have committed the entry with node 2. The reader has it, but not on disk.
#[test]
pub fn a_read_waits_for_entries_that_an_earlier_ballot_may_have_committed() {
    let mut lab = started();
    lab.net.delay_disk(id(1), ELECTION / 10);
    follow(&mut lab);
    let read = lab.net.submit(id(1), Command::Read);
    lab.pass(ELECTION / 100);
    receive(&mut lab, 3, ballot(1, 3), 1, Body::AnsweredRead { incarnation: 1, sequence: 1, upto: Index(1) });
    lab.pass(ELECTION / 2);
    assert_eq!(outcome(&lab, id(1), read), None);
    receive(&mut lab, 2, ballot(5, 2), 1, Body::Commit);
    assert_eq!(outcome(&lab, id(1), read), Some("readable"));
}

#[test]
pub fn a_snapshot_of_entries_that_are_not_delivered_is_rejected() {
    let mut lab = started();
    follow(&mut lab);
    let tag = lab.net.submit(id(1), Command::Compact { upto: Index(1), parts: vec!["state".into()] });
    lab.pass(ELECTION / 100);
    assert_eq!(outcome(&lab, id(1), tag), Some("refused"));
}

/// A membership change takes the response as proof that the node has the log on disk.
#[test]
pub fn a_node_confirms_no_committed_entry_that_is_not_on_its_disk() {
    let mut lab = started();
    lab.net.delay_disk(id(1), ELECTION / 10);
    follow(&mut lab);
    receive(&mut lab, 2, ballot(5, 2), 1, Body::Commit);
    lab.allow(|_, _, _| false);

    for is_durable in [false, true] {
        receive(&mut lab, 3, ballot(5, 2), 1, Body::Fetch { after: Index(1), held: None });
        let sent = lab.net.lost();
        assert_eq!(
            sent.iter().any(|(_, _, message)| matches!(message.body, Body::Fetched { .. })),
            is_durable
        );
        lab.pass(ELECTION / 10);
    }
}

/// Recovery would reject it.
#[test]
pub fn a_snapshot_that_ends_before_its_epoch_is_ignored() {
    let mut lab = started();
    let last = LogId { ballot: ballot(5, 2), index: Index(1) };
    let epoch = Epoch { since: Index(2), voters: voters(&[1, 2, 3]).into() };
    receive(&mut lab, 2, last.ballot, 1, Body::Part { last, epoch, part: 0, parts: 1, bytes: "a".into() });
    let counters = lab.status(id(1)).counters;

    lab.crash(id(1));
    lab.start(id(1));
    assert_eq!(counters.nonsense, 1);
}

/// After a restart, the node would be in the earlier epoch again.
#[test]
pub fn a_snapshot_of_an_earlier_epoch_is_ignored() {
    let mut lab = started();
    let leader = ballot(5, 2);
    let change = Entry { ballot: leader, payload: Payload::Voters(voters(&[1, 2]).into()) };
    let entries = [change].into_iter().collect();
    receive(&mut lab, 2, leader, 1, Body::Accept { prev: LogId::ZERO, entries, found: Index::ZERO });
    assert_eq!(lab.status(id(1)).epoch, Index(1));

    let last = LogId { ballot: leader, index: Index(5) };
    let epoch = Epoch { since: Index::ZERO, voters: voters(&[1, 2, 3]).into() };
    let body = Body::Part { last, epoch, part: 0, parts: 1, bytes: "a".into() };
    lab.net.send(id(2), id(1), Message { epoch: Index(1), ballot: leader, committed: last.index, body });
    lab.pass(ELECTION / 10);

    lab.crash(id(1));
    lab.start(id(1));
    assert_eq!(lab.status(id(1)).epoch, Index(1));
}

#[test]
pub fn a_transfer_that_has_waited_for_its_snapshot_needs_no_second_request() {
    let mut lab = Lab::with(&[1], &[1, 2, 3], |config| config.log_keep_entries = 0);
    lab.pass(ELECTION / 100);
    let leader = ballot(5, 2);
    let accept = Body::Accept { prev: LogId::ZERO, entries: entries(&[leader]), found: Index::ZERO };
    receive(&mut lab, 2, leader, 1, accept);

    lab.allow(|_, _, _| false);
    lab.net.delay_disk(id(1), ELECTION / 10);
    lab.compact(id(1), vec!["a".into()]);
    receive(&mut lab, 3, leader, 0, Body::Fetch { after: Index::ZERO, held: None });
    lab.pass(ELECTION / 2);
    assert!(lab.net.lost().iter().any(|(_, _, message)| matches!(message.body, Body::Part { .. })));
}

/// The receiver of a chunk relies on its sender to stay in its epoch.
#[test]
pub fn a_transfer_that_has_waited_for_its_snapshot_also_waits_for_the_epoch() {
    let mut lab = Lab::with(&[1], &[1, 2, 3], |config| config.log_keep_entries = 0);
    lab.pass(ELECTION / 100);
    let leader = ballot(5, 2);
    let payloads = [Payload::Data("a".into()), Payload::Voters(voters(&[1, 2]).into())];
    let entries = payloads.into_iter().map(|payload| Entry { ballot: leader, payload }).collect();
    receive(&mut lab, 2, leader, 1, Body::Accept { prev: LogId::ZERO, entries, found: Index::ZERO });

    lab.allow(|_, _, _| false);
    lab.net.delay_disk(id(1), ELECTION / 10);
    lab.compact(id(1), vec!["a".into()]);
    receive(&mut lab, 3, leader, 0, Body::Fetch { after: Index::ZERO, held: None });
    lab.pass(ELECTION / 20);
    receive(&mut lab, 2, leader, 2, Body::Commit);
    lab.pass(ELECTION / 20);

    let disk = lab.net.disk(id(1)).expect("its own records");
    assert_eq!((disk.base.index, disk.committed), (Index(1), Index(1)), "only the snapshot is on disk");
    assert!(!lab.net.lost().iter().any(|(_, _, message)| matches!(message.body, Body::Part { .. })));
}

fn accept_after(prev: LogId, of: Ballot) -> Body {
    Body::Accept { prev, entries: entries(&[of]), found: Index(1) }
}

#[test]
pub fn an_early_accept_is_written_once_the_missing_one_arrives() {
    let mut lab = started();
    follow(&mut lab);
    let leader = ballot(5, 2);
    receive(&mut lab, 2, leader, 3, accept_after(LogId { ballot: leader, index: Index(2) }, leader));
    assert_eq!(lab.status(id(1)).last.index, Index(1));
    assert_eq!(lab.status(id(1)).committed, Index(1), "or a full log could never be compacted");

    receive(&mut lab, 2, leader, 3, accept_after(LogId { ballot: ballot(1, 3), index: Index(1) }, leader));
    assert_eq!(lab.status(id(1)).committed, Index(3));
}

/// A follower that reports ranges marks its fetch. Those of earlier releases do neither.
#[test]
pub fn a_leader_resends_for_a_range_or_for_a_fetch_without_the_mark() {
    let after = Index(1);
    let requests = [
        (Body::AnsweredRead { incarnation: after.0, sequence: u64::MAX - 1, upto: Index(9) }, true),
        (Body::AnsweredRead { incarnation: after.0, sequence: u64::MAX - 2, upto: Index(9) }, false),
        (Body::Fetch { after, held: Some((LogId::ZERO, 1)) }, false),
        (Body::Fetch { after, held: None }, true),
    ];
    for (body, is_resent) in requests {
        let mut lab = Lab::new(3);
        let leader = lab.elect();
        while lab.status(leader).committed < after {
            lab.propose(leader, "arrives");
            lab.pass(ELECTION);
        }

        lab.net.lose(|_, _, _| true);
        lab.propose(leader, "is lost");
        lab.pass(ELECTION / 100);
        lab.net.lost();

        let ballot = lab.status(leader).ballot;
        let request = Message { epoch: Index::ZERO, ballot, committed: after, body };
        lab.net.send(others(leader)[0], leader, request.clone());
        lab.pass(ELECTION / 100);

        let has_entries = |body: &Body| matches!(body, Body::Accept { entries, .. } if !entries.is_empty());
        let sent = lab.net.lost();
        assert_eq!(sent.iter().any(|(_, _, message)| has_entries(&message.body)), is_resent, "{request:?}");
    }
}

/// The next leader has adopted the entry 2, but not the entry 3.
#[test]
pub fn the_early_accepts_of_a_past_leader_are_dropped() {
    let mut lab = started();
    follow(&mut lab);
    let past = ballot(5, 2);
    receive(&mut lab, 2, past, 0, accept_after(LogId { ballot: past, index: Index(2) }, past));

    receive(
        &mut lab,
        3,
        ballot(6, 3),
        3,
        accept_after(LogId { ballot: ballot(1, 3), index: Index(1) }, past),
    );
    assert_eq!(lab.status(id(1)).last.index, Index(2));
    assert_eq!(lab.status(id(1)).committed, Index(2));
}

/// The leader would resend in vain, and back off.
#[test]
pub fn a_full_log_fetches_nothing() {
    let mut lab = Lab::with(&[1], &[1, 2, 3], |config| config.log_bytes_max = 2 << 20);
    lab.pass(ELECTION / 100);
    lab.net.lose(|_, _, _| true);

    let leader = ballot(5, 2);
    let entry = Entry { ballot: leader, payload: Payload::Data(vec![7; 1_000_000].into()) };
    for index in 0..10 {
        let prev = if index == 0 { LogId::ZERO } else { LogId { ballot: leader, index: Index(index) } };
        let entries = Entries::from(vec![entry.clone()]);
        receive(&mut lab, 2, leader, 0, Body::Accept { prev, entries, found: Index::ZERO });
    }
    lab.pass(ELECTION / 10);

    assert_eq!(lab.status(id(1)).last.index, Index(5));
    assert!(!lab.net.lost().iter().any(|(_, _, message)| matches!(message.body, Body::Fetch { .. })));
}

#[test]
pub fn forwarding_works_with_an_endless_election_timeout() {
    let mut lab = Lab::with(&[1], &[1, 2, 3], |config| config.election_timeout = core::time::Duration::MAX);
    lab.pass(ELECTION / 100);
    follow(&mut lab);

    for _ in 0..2 {
        let tag = lab.net.submit(id(1), Command::Propose(vec![7; 100_000].into()));
        lab.pass(20 * ELECTION);
        assert_eq!(outcome(&lab, id(1), tag), Some("unknown"));
    }
}
