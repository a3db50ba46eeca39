//! Orders of messages that random schedules rarely produce. Node 1 of three runs, and the test plays the
//! others.

pub mod catch_up;
pub mod other_wals;

use core::time::Duration;
use std::sync::Arc;

use bytes::Bytes;
use quorate_machine::{Durable, Machine, Outbox, Seed, Time};
use quorate_paxos::{
    identity::Envelope,
    log::{
        Body, Chunk, Command, Config, Counters, Entries, Entry, Epoch, Event, Index, Log, LogId, Message,
        Payload, Role, Vote,
    },
    synod::Ballot,
};
use quorate_sim::harness::digest;
use quorate_subjects::paxos::log::unnamed;

use super::{
    lab::{ELECTION, Lab, id, voters},
    outcome,
};

/// The ballot that node 2 leads in most tests, and one of node 3 before it.
const LEADER: Ballot = ballot(5, 2);
const EARLIER: Ballot = ballot(1, 3);
const STRANGER: u64 = 9;

const fn ballot(round: u64, node: u64) -> Ballot {
    Ballot { round, node: id(node) }
}

fn entries(ballots: &[Ballot]) -> Entries {
    ballots.iter().map(|ballot| Entry { ballot: *ballot, payload: Payload::Data("a".into()) }).collect()
}

const fn message(ballot: Ballot, committed: u64, body: Body) -> Message {
    Message { envelope: Envelope::ZERO, epoch: Index::ZERO, ballot, committed: Index(committed), body }
}

/// A message of a node that has committed a membership change at index 9.
const fn in_a_later_epoch(ballot: Ballot, body: Body) -> Message {
    Message { envelope: Envelope::ZERO, epoch: Index(9), ballot, committed: Index(9), body }
}

fn receive(lab: &mut Lab, from: u64, ballot: Ballot, committed: u64, body: Body) {
    lab.net.send(id(from), id(1), message(ballot, committed, body));
    lab.pass(ELECTION / 100);
}

/// Delivers a message, and returns what node 1 sends to its sender.
fn exchange(lab: &mut Lab, from: u64, message: Message) -> Vec<Body> {
    lab.allow(|_, _, _| false);
    lab.net.send(id(from), id(1), message);
    lab.pass(ELECTION / 100);

    let responses = lab.net.lost().into_iter().filter(|(_, to, _)| *to == id(from));
    responses.map(|(_, _, message)| message.body).collect()
}

const fn fetch(after: u64) -> Body {
    Body::Fetch { after: Index(after), held: None }
}

const fn missing_range(after: u64, upto: u64) -> Body {
    Body::MissingRange { after: Index(after), upto: Index(upto) }
}

/// A chunk of a snapshot that ends with an entry of ballot 5.2 at the index `last`.
fn chunk(last: u64, part: u32, parts: u32) -> Body {
    let last = LogId { ballot: LEADER, index: Index(last) };
    let epoch = Epoch { since: Index::ZERO, voters: unnamed(voters(&[1, 2, 3])) };
    Body::Part(Box::new(Chunk { last, epoch, part, parts, bytes: "a".into() }))
}

/// Such a snapshot that has only one chunk.
fn snapshot(last: u64) -> Body {
    chunk(last, 0, 1)
}

fn started() -> Lab {
    let mut lab = Lab::upgraded(&[1], &[1, 2, 3], |_| {});
    lab.pass(ELECTION / 100);
    lab
}

/// Node 2 leads ballot 5.2, and sends the uncommitted entry of ballot 1.3 that it has adopted.
fn follow(lab: &mut Lab) {
    let accept = Body::Accept { prev: LogId::ZERO, entries: entries(&[EARLIER]), found: Index(1) };
    receive(lab, 2, LEADER, 0, accept);
    assert_eq!(lab.status(id(1)).last.index, Index(1));
}

fn following() -> Lab {
    let mut lab = started();
    follow(&mut lab);
    lab
}

/// A candidate that must adopt the log of node 2, which is one entry of ballot 5.2.
fn adopting() -> (Lab, Ballot) {
    let mut lab = started();
    lab.pass(2 * ELECTION);
    receive(&mut lab, 2, LEADER, 0, Body::PreVoted { free: true });
    let own = lab.status(id(1)).ballot;
    let vote = Vote { epoch: Index::ZERO, ballot: LEADER };
    receive(&mut lab, 2, own, 0, Body::Promised { vote, last: Index(1) });
    (lab, own)
}

fn fetched(ballots: &[Ballot]) -> Body {
    Body::Fetched { prev: LogId::ZERO, entries: entries(ballots) }
}

/// The leader was elected again, and may have adopted another log in between.
#[test]
pub fn a_commit_of_a_later_ballot_does_not_apply_to_the_present_log() {
    let mut lab = following();
    for (round, committed) in [(7, 0), (5, 1)] {
        receive(&mut lab, 2, ballot(round, 2), 1, Body::Commit);
        assert_eq!(lab.status(id(1)).committed, Index(committed));
    }
}

#[test]
pub fn a_candidate_does_not_count_a_promise_for_its_earlier_ballot() {
    let mut lab = started();
    lab.pass(2 * ELECTION);
    receive(&mut lab, 2, LEADER, 0, Body::PreVoted { free: true });

    let own = lab.status(id(1)).ballot;
    for (promised, role) in [(ballot(2, 1), Role::Candidate), (own, Role::Leader)] {
        receive(&mut lab, 2, promised, 0, Body::Promised { vote: Vote::default(), last: Index::ZERO });
        assert_eq!(lab.status(id(1)).role, role);
    }
}

#[test]
pub fn a_candidate_does_not_adopt_a_response_to_its_earlier_ballot() {
    let (mut lab, own) = adopting();
    receive(&mut lab, 2, ballot(2, 1), 0, fetched(&[EARLIER]));
    assert_eq!(lab.status(id(1)).role, Role::Candidate);
    receive(&mut lab, 2, own, 0, fetched(&[LEADER]));
    assert_eq!(lab.status(id(1)).role, Role::Leader);
}

/// Node 3 has promised the ballot too, and responds to an earlier request with a log of a lower vote.
#[test]
pub fn a_candidate_adopts_only_the_log_of_the_highest_vote() {
    let (mut lab, own) = adopting();
    receive(&mut lab, 3, own, 0, fetched(&[EARLIER]));
    assert_eq!(lab.status(id(1)).role, Role::Candidate);
    receive(&mut lab, 2, own, 0, fetched(&[LEADER]));
    assert_eq!(lab.status(id(1)).last.ballot, LEADER);
}

/// Node 1 wins a pre-vote with the help of node 2, which has promised `seen`. Returns the new ballot.
fn campaign(lab: &mut Lab, seen: Ballot) -> Ballot {
    lab.allow(|_, _, _| false);
    lab.intercept(1, 2, |body| *body == Body::PreVote);
    receive(lab, 2, seen, 0, Body::PreVoted { free: true });
    lab.status(id(1)).ballot
}

/// The example of adoption in `docs/design/log.md`.
#[test]
pub fn a_higher_vote_outranks_a_longer_log_with_later_entries() {
    let mut lab = started();
    let first = campaign(&mut lab, EARLIER);
    receive(&mut lab, 2, first, 0, Body::Promised { vote: Vote::default(), last: Index::ZERO });
    lab.net.submit(id(1), Command::ProposeAll(vec!["b".into(); 3]));
    lab.pass(ELECTION / 100);
    assert_eq!(lab.status(id(1)).last, LogId { ballot: ballot(2, 1), index: Index(3) });

    let second = campaign(&mut lab, LEADER);
    let vote = Vote { epoch: Index::ZERO, ballot: LEADER };
    receive(&mut lab, 2, second, 0, Body::Promised { vote, last: Index(1) });
    assert_eq!(lab.status(id(1)).role, Role::Candidate);

    receive(&mut lab, 2, second, 0, fetched(&[EARLIER]));
    let status = lab.status(id(1));
    assert_eq!(status.last, LogId { ballot: EARLIER, index: Index(1) });
    assert_eq!(status.vote.ballot, ballot(6, 1));
    assert_eq!(status.committed, Index::ZERO);

    receive(&mut lab, 2, second, 0, Body::Accepted { upto: Index(2) });
    assert_eq!(lab.status(id(1)).committed, Index::ZERO, "no node can have more than the leader");
    receive(&mut lab, 2, second, 0, Body::Accepted { upto: Index(1) });
    assert_eq!(lab.status(id(1)).committed, Index(1));

    let Counters { leaderships, abdications, truncations, nonsense, .. } = lab.status(id(1)).counters;
    assert_eq!((leaderships, abdications, truncations, nonsense), (2, 1, 1, 1));
}

/// The example of a quorum read in `docs/design/log.md`. Node 1 has committed index 1.
#[test]
pub fn a_read_waits_for_the_highest_log_end_that_may_be_committed() {
    for (case, promised, log_end, awaited) in [
        ("node 3 has a shorter log", LEADER, 0, 1),
        ("node 3 has a longer log of the leader", LEADER, 3, 3),
        ("node 3 has a longer log of an earlier ballot", EARLIER, 3, 1),
    ] {
        let mut lab = following();
        receive(&mut lab, 2, LEADER, 1, Body::Commit);

        let tag = lab.net.submit(id(1), Command::Read);
        lab.pass(ELECTION / 100);
        let response = Body::AnsweredRead { incarnation: 2, sequence: 1, upto: Index(log_end) };
        receive(&mut lab, 3, promised, 0, response);
        assert_eq!(outcome(&lab, id(1), tag).is_some(), awaited == 1, "{case}");

        let prev = lab.status(id(1)).last;
        let accept = Body::Accept { prev, entries: entries(&[LEADER, LEADER]), found: Index(1) };
        receive(&mut lab, 2, LEADER, 3, accept);
        assert!(lab.events(id(1)).contains(&Event::Readable { tag, index: Index(awaited) }), "{case}");
    }
}

#[test]
pub fn a_candidate_keeps_committed_entries_while_it_adopts_a_shorter_log() {
    let (mut lab, own) = adopting();
    receive(&mut lab, 3, ballot(7, 3), 2, fetched(&[LEADER, ballot(7, 3)]));
    receive(&mut lab, 2, own, 0, fetched(&[LEADER]));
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
    receive(&mut lab, 3, EARLIER, 1, Body::AnsweredRead { incarnation: 2, sequence: 1, upto: Index(1) });
    lab.pass(ELECTION / 2);
    assert_eq!(outcome(&lab, id(1), read), None);
    receive(&mut lab, 2, LEADER, 1, Body::Commit);
    assert_eq!(outcome(&lab, id(1), read), Some("readable"));
}

/// A membership change takes the response as proof that the node has the log on disk.
#[test]
pub fn a_node_confirms_no_committed_entry_that_is_not_on_its_disk() {
    let mut lab = started();
    lab.net.delay_disk(id(1), ELECTION / 10);
    follow(&mut lab);
    receive(&mut lab, 2, LEADER, 1, Body::Commit);
    lab.allow(|_, _, _| false);

    for is_durable in [false, true] {
        receive(&mut lab, 3, LEADER, 1, fetch(1));
        let sent = lab.net.lost();
        assert_eq!(
            sent.iter().any(|(_, _, message)| matches!(message.body, Body::Fetched { .. })),
            is_durable
        );
        lab.pass(ELECTION / 10);
    }
}

fn in_the_second_epoch() -> Lab {
    let mut lab = started();
    let change = Entry { ballot: LEADER, payload: Payload::Voters(unnamed(voters(&[1, 2]))) };
    let entries = [change].into_iter().collect();
    receive(&mut lab, 2, LEADER, 1, Body::Accept { prev: LogId::ZERO, entries, found: Index::ZERO });
    assert_eq!(lab.status(id(1)).epoch, Index(1));
    lab
}

fn accept_after(prev: LogId, of: Ballot) -> Body {
    Body::Accept { prev, entries: entries(&[of]), found: Index(1) }
}

#[test]
pub fn forwarding_works_with_an_endless_election_timeout() {
    let mut lab = Lab::upgraded(&[1], &[1, 2, 3], |config| config.election_timeout = Duration::MAX);
    lab.pass(ELECTION / 100);
    follow(&mut lab);

    for _ in 0..2 {
        let tag = lab.net.submit(id(1), Command::Propose(vec![7; 100_000].into()));
        lab.pass(20 * ELECTION);
        assert_eq!(outcome(&lab, id(1), tag), Some("unknown"));
    }
}

type Counter = fn(&mut Counters) -> &mut u64;

/// Delivers a message to a follower that has committed its only entry. Only this counter may change.
#[track_caller]
fn assert_only_counted(case: &str, from: u64, message: Message, counter: Counter) {
    let mut lab = following();
    receive(&mut lab, 2, LEADER, 1, Body::Commit);
    let mut expected = lab.status(id(1));
    expected.counters = Counters::default();
    *counter(&mut expected.counters) = 1;

    exchange(&mut lab, from, message);
    assert_eq!(lab.status(id(1)), expected, "{case}");
}

#[test]
pub fn an_invalid_message_changes_only_its_counter() {
    let too_large = Bytes::from(vec![0; 2 << 20]);
    let large = Entries::from(vec![Entry { ballot: LEADER, payload: Payload::Data(too_large.clone()) }]);
    let mut large_chunk = snapshot(5);
    if let Body::Part(chunk) = &mut large_chunk {
        chunk.bytes = too_large;
    }
    let prev = LogId::ZERO;
    let end = LogId { ballot: LEADER, index: Index::END.previous() };

    let nonsense: Counter = |counters| &mut counters.nonsense;
    for (case, from, committed, body) in [
        ("an oversized entry", 2, 1, Body::Accept { prev, entries: large.clone(), found: Index(1) }),
        ("an entry at the last index", 2, 1, accept_after(end, LEADER)),
        ("an oversized fetched entry", 3, 1, Body::Fetched { prev, entries: large }),
        ("an oversized chunk", 3, 5, large_chunk),
        ("a chunk after the last one", 3, 5, chunk(5, 1, 1)),
    ] {
        assert_only_counted(case, from, message(LEADER, committed, body), nonsense);
    }
}

const FORWARDED: Body = Body::Forwarded { incarnation: 2, sequence: 1, first: None };

#[test]
pub fn a_stale_message_changes_only_its_counter() {
    let forward = Body::Forward { incarnation: 2, sequence: 1, entries: entries(&[LEADER]) };
    let stale: Counter = |counters| &mut counters.stale;
    for (case, promised, body) in [
        ("a prepare for a lower ballot", ballot(4, 3), Body::Prepare),
        ("a prepare for the ballot of another node", ballot(6, 2), Body::Prepare),
        ("a batch for a ballot that node 1 has not led", ballot(4, 1), forward),
        ("a response that no batch awaits", LEADER, FORWARDED),
        ("fetched entries that are not committed", LEADER, fetched(&[EARLIER, LEADER])),
        ("a fetched entry that differs from a committed one", LEADER, fetched(&[ballot(1, 2)])),
    ] {
        assert_only_counted(case, 3, message(promised, 1, body), stale);
    }
}

#[test]
pub fn a_message_of_a_stranger_another_epoch_or_a_rival_changes_only_its_counter() {
    let strangers: Counter = |counters| &mut counters.strangers;
    assert_only_counted("a stranger's response", STRANGER, message(LEADER, 1, FORWARDED), strangers);
    assert_only_counted("a stranger's nudge", STRANGER, message(LEADER, 1, Body::Nudge), strangers);

    let other_epochs: Counter = |counters| &mut counters.other_epochs;
    assert_only_counted("a response of a later epoch", 3, in_a_later_epoch(LEADER, FORWARDED), other_epochs);
    assert_only_counted("a commit of a later epoch", 3, in_a_later_epoch(LEADER, Body::Commit), other_epochs);

    let prepare = message(ballot(6, 3), 1, Body::Prepare);
    assert_only_counted("a prepare while the leader is alive", 3, prepare, |counters| &mut counters.sticky);
}

/// Otherwise the node with the longest of the random timeouts would delay each failover.
#[test]
pub fn a_follower_grants_a_pre_vote_once_its_leader_is_unresponsive_for_the_election_timeout() {
    let mut lab = following();
    lab.pass(ELECTION / 100 * 98);
    for free in [false, true] {
        let responses = exchange(&mut lab, 3, message(LEADER, 0, Body::PreVote));
        assert!(responses.contains(&Body::PreVoted { free }), "{responses:?}");
    }
}

#[test]
pub fn a_leader_sends_no_more_than_its_window() {
    let mut lab = Lab::upgraded(&[1], &[1, 2, 3], |config| {
        config.batch_entries_max = 1;
        config.inflight_bytes_max = entries(&[Ballot::ZERO; 2]).bytes_bound();
    });
    let own = campaign(&mut lab, EARLIER);
    receive(&mut lab, 2, own, 0, Body::Promised { vote: Vote::default(), last: Index::ZERO });
    lab.propose_many(id(1), "a", 3);
    lab.pass(ELECTION / 100);

    assert_eq!(exchange(&mut lab, 2, message(own, 0, fetch(3))), [], "the window is full");
    assert_eq!(exchange(&mut lab, 2, message(ballot(1, 1), 0, missing_range(0, 2))), [], "a stale report");

    let sent = exchange(&mut lab, 2, message(own, 0, Body::Accepted { upto: Index(1) }));
    let prev = LogId { ballot: own, index: Index(2) };
    assert_eq!(sent, [Body::Accept { prev, entries: entries(&[own]), found: Index::ZERO }]);
    assert_eq!(exchange(&mut lab, 2, message(own, 1, fetch(3))), [], "that accept had the commit index");
}

fn heartbeat() -> Message {
    message(LEADER, 0, Body::Accept { prev: LogId::ZERO, entries: Entries::new(), found: Index(1) })
}

#[test]
pub fn a_read_asks_again_only_if_its_entries_are_overdue() {
    for (case, upto, pause, asks) in [
        ("a missing entry is overdue", 2, ELECTION / 2, true),
        ("a missing entry may be in transit", 2, Duration::ZERO, false),
        ("no entry is missing", 1, ELECTION / 2, false),
    ] {
        let mut lab = following();
        lab.net.submit(id(1), Command::Read);
        lab.pass(ELECTION / 100);
        let response = Body::AnsweredRead { incarnation: 2, sequence: 1, upto: Index(upto) };
        receive(&mut lab, 3, LEADER, 0, response);
        lab.pass(pause);

        let sent = exchange(&mut lab, 2, heartbeat());
        let query = Body::AskRead { incarnation: 2, sequence: 2 };
        assert_eq!(sent.contains(&query), asks, "{case}");
    }
}

#[test]
pub fn a_large_batch_is_forwarded_again_unless_it_is_known_to_be_in_transit() {
    let forward = |lab: &mut Lab, wait| {
        lab.net.submit(id(1), Command::Propose(vec![7; 100_000].into()));
        lab.pass(wait);
    };
    let resends = |lab: &mut Lab| {
        let sent = exchange(lab, 2, heartbeat());
        sent.iter().any(|body| matches!(body, Body::Forward { .. }))
    };

    let mut lab = following();
    forward(&mut lab, ELECTION / 3);
    assert!(resends(&mut lab), "the batch may be lost");

    let mut lab = following();
    forward(&mut lab, ELECTION / 3);
    receive(&mut lab, 2, LEADER, 0, Body::Nudge);
    assert!(!resends(&mut lab), "the leader's keepalive shows that the batch is arriving");

    let mut lab = following();
    forward(&mut lab, ELECTION / 2);
    receive(&mut lab, 2, LEADER, 0, FORWARDED);
    forward(&mut lab, ELECTION / 3);
    assert!(!resends(&mut lab), "the previous batch has taken longer");
}

/// The next leader may never fill that index.
#[test]
pub fn a_proposal_that_a_former_leader_has_not_replicated_ends_as_unknown_immediately() {
    let mut lab = following();
    let tag = lab.propose_and_pass(id(1), "b", ELECTION / 100);
    exchange(&mut lab, 3, Message { ballot: ballot(6, 3), ..heartbeat() });

    let response = Body::Forwarded { incarnation: 2, sequence: 1, first: Some(Index(2)) };
    receive(&mut lab, 2, LEADER, 0, response);
    assert_eq!(outcome(&lab, id(1), tag), Some("unknown"));
}

#[test]
pub fn a_compaction_waits_for_committed_entries_but_not_for_uncommitted_ones() {
    // With eight committed entries, no request comes while half of the log is about to be delivered.
    for (committed, requested) in [(3, 3), (8, 7)] {
        let mut lab = Lab::upgraded(&[1], &[1, 2, 3], |config| {
            config.log_bytes_max = entries(&[Ballot::ZERO; 4]).bytes_bound();
            config.batch_entries_max = 1;
        });
        let accept = Body::Accept { prev: LogId::ZERO, entries: entries(&[LEADER; 8]), found: Index::ZERO };
        receive(&mut lab, 2, LEADER, 1, accept);
        receive(&mut lab, 2, LEADER, committed, Body::Commit);

        let request = lab.events(id(1)).iter().find(|event| matches!(event, Event::SnapshotNeeded { .. }));
        assert_eq!(request, Some(&Event::SnapshotNeeded { upto: Index(requested) }));
    }
}

#[test]
pub fn a_candidate_retransmits_its_requests_and_compares_only_with_the_log_that_it_adopts() {
    let mut lab = started();
    let own = campaign(&mut lab, LEADER);
    lab.net.lost();
    lab.pass(ELECTION / 5);
    assert!(lab.net.lost().iter().any(|(_, _, message)| message.body == Body::Prepare));

    let vote = Vote { epoch: Index::ZERO, ballot: LEADER };
    receive(&mut lab, 2, own, 0, Body::Promised { vote, last: Index(2) });
    assert_eq!(exchange(&mut lab, 2, message(own, 0, fetched(&[vote.ballot]))), [fetch(1)]);
    lab.pass(ELECTION / 2);
    assert!(lab.net.lost().iter().any(|(_, _, message)| message.body == fetch(1)));

    assert_eq!(exchange(&mut lab, 3, in_a_later_epoch(own, fetch(9))), [fetch(0)]);
}

/// The sender of a request is behind, and waits in vain.
#[test]
pub fn only_a_request_of_an_earlier_epoch_gets_a_response() {
    let mut lab = in_the_second_epoch();
    assert_eq!(exchange(&mut lab, 3, message(LEADER, 0, Body::PreVote)), [Body::Nudge]);
    assert_eq!(exchange(&mut lab, 3, message(LEADER, 0, Body::Nudge)), []);
}

#[test]
pub fn a_restarted_node_delivers_nothing_before_its_first_wake() {
    let lab = following();
    let image = lab.net.disk(id(1)).expect("its own records").clone();
    let mut log =
        Log::recover(Config::new(id(1), voters(&[1, 2, 3])), image, Seed::from_parts(0, 0), Time::ZERO)
            .expect("valid");

    let message = message(LEADER, 2, fetched(&[EARLIER, LEADER]));
    log.receive(Time::ZERO, id(2), message, &mut Outbox::new());
    assert_eq!((log.status().committed, log.status().delivered), (Index(2), Index::ZERO));
}

#[test]
pub fn a_compaction_frees_the_voters_of_earlier_epochs() {
    let mut lab = Lab::upgraded(&[1], &[1, 2, 3], |config| config.log_keep_entries = 0);
    let earlier = unnamed(voters(&[1, 2]));
    let changes = [earlier.clone(), unnamed(voters(&[1, 2, 4]))];
    let entries =
        changes.into_iter().map(|voters| Entry { ballot: LEADER, payload: Payload::Voters(voters) });
    receive(&mut lab, 2, LEADER, 2, Body::Fetched { prev: LogId::ZERO, entries: entries.collect() });
    lab.compact(id(1), "state");
    lab.pass(ELECTION / 100);

    // The lab has other references, in its events and its disk.
    let log = lab.log(id(1)).clone();
    drop(lab);
    assert_eq!(log.status().first, Index(3));
    assert_eq!(Arc::strong_count(&earlier), 1);
}

/// Node 1 leads five voters, and has one entry that no other node has acknowledged.
fn leading() -> (Lab, Ballot) {
    let mut lab = Lab::upgraded(&[1, 2, 3], &[1, 2, 3, 4, 5], |_| {});
    lab.allow(|from, _, body| from == 1 || *body != Body::PreVote);
    lab.elect();
    lab.pass(ELECTION);

    lab.allow(|_, _, _| false);
    lab.propose_and_pass(id(1), "a", ELECTION / 100);
    let own = lab.status(id(1)).ballot;
    (lab, own)
}

#[test]
pub fn a_leader_counts_the_copies_of_the_latest_and_of_earlier_forwarded_batches() {
    let (mut lab, own) = leading();
    for (sequence, repeated) in [(1, 0), (2, 0), (1, 1), (2, 2)] {
        let forward = Body::Forward { incarnation: 2, sequence, entries: entries(&[Ballot::ZERO]) };
        receive(&mut lab, 2, own, 0, forward);
        assert_eq!(lab.status(id(1)).counters.repeated_forwards, repeated, "after batch {sequence}");
    }
}

/// Applies the input to a leader, once for node 2 and once for node 3. The exhaustive search skips a state whose digest
/// it has seen, so the two must differ.
#[track_caller]
fn assert_digest_covers(case: &str, input: fn(&mut Lab, Ballot, u64)) {
    let [first, second] = [2, 3].map(|node| {
        let (mut lab, own) = leading();
        input(&mut lab, own, node);
        lab.pass(ELECTION / 100);
        digest(lab.log(id(1)))
    });
    assert_ne!(first, second, "{case}");
}

#[test]
pub fn the_digest_covers_commands_acknowledgements_and_transfers() {
    assert_digest_covers("which node has acknowledged", |lab, own, node| {
        receive(lab, node, own, 0, Body::Accepted { upto: lab.status(id(1)).last.index });
    });

    assert_digest_covers("the voters of a waiting change", |lab, _, node| {
        lab.change_voters(id(1), &[1, node]);
    });

    assert_digest_covers("the number of reads", |lab, _, node| {
        for _ in 1..node {
            lab.net.submit(id(1), Command::Read);
        }
    });

    assert_digest_covers("the payload of a forwarded proposal", |lab, _, node| {
        receive(lab, 2, LEADER, 0, heartbeat().body);
        lab.net.submit(id(1), Command::Propose(node.to_string().into()));
    });

    assert_digest_covers("which node has fetched the snapshot", |lab, _, node| {
        receive(lab, 2, LEADER, 0, heartbeat().body);
        receive(lab, 2, LEADER, 9, snapshot(9));
        receive(lab, node, LEADER, 0, fetch(0));
    });

    assert_digest_covers("which voter has reached the new epoch", |lab, own, node| {
        lab.change_voters(id(1), &[1, 2, 3, 4]);
        lab.pass(ELECTION / 100);
        for ready in [2, 3] {
            receive(lab, ready, own, 0, fetched(&[]));
        }
        let last = lab.status(id(1)).last;
        receive(lab, 2, own, 0, Body::Accepted { upto: last.index });
        receive(lab, 3, own, 0, Body::Accepted { upto: last.index });

        let body = Body::Fetched { prev: last, entries: Entries::new() };
        exchange(lab, node, Message { epoch: last.index, ..message(own, last.index.0, body) });
    });
}
