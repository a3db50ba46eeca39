//! How one node of two-phase commit responds to invalid, late and missing messages.

use core::time::Duration;

use quorate_machine::{Lab, NodeId};
use quorate_subjects::txn::commit::{WAL, started_lab};
use quorate_txn::commit::{Body, Command, Commit, Config, Event, Message, Outcome, Txn, Vote};

use crate::cluster::begin_with;

const COORDINATOR: NodeId = NodeId(1);
/// The only node that runs.
const NODE: NodeId = NodeId(2);
const PEER: NodeId = NodeId(3);
const STRANGER: NodeId = NodeId(4);

const CONFIG: Config = Config::new(NODE);
const MOMENT: Duration = Duration::from_millis(10);
const ABORT: Body = Body::Finish(Outcome::Abort);
const COMMIT: Body = Body::Finish(Outcome::Commit);

fn start(config: Config) -> Lab<Commit> {
    let mut lab = started_lab([config]);
    lab.lose(|_, _, _| true);
    lab.run(MOMENT);
    lab
}

fn node(lab: &Lab<Commit>) -> &Commit {
    lab.node(NODE).expect("it runs")
}

const fn txn(number: u64) -> Txn {
    Txn { node: COORDINATOR, number }
}

fn prepare() -> Body {
    Body::Prepare { share: "".into(), others: vec![PEER] }
}

/// Runs the node, and returns what it has sent since the last call.
fn sent(lab: &mut Lab<Commit>, duration: Duration) -> Vec<(NodeId, Body)> {
    lab.run(duration);
    lab.lost().into_iter().map(|(_, to, message)| (to, message.body)).collect()
}

fn deliver(lab: &mut Lab<Commit>, from: NodeId, txn: Txn, body: Body) -> Vec<(NodeId, Body)> {
    lab.send(from, NODE, Message { oldest: 0, txn, wal: WAL, body });
    sent(lab, MOMENT)
}

fn vote_yes(lab: &mut Lab<Commit>, txn: Txn) {
    deliver(lab, COORDINATOR, txn, prepare());
    lab.submit(NODE, Command::Vote { txn, vote: Vote::Yes });
    sent(lab, MOMENT);
}

#[test]
fn invalid_messages_are_counted_and_ignored() {
    let [preparing, voting, unknown] = [1, 2, 3].map(txn);
    let mut lab = start(CONFIG);
    lab.delay_disk(NODE, Duration::from_secs(60));
    deliver(&mut lab, COORDINATOR, preparing, prepare());
    vote_yes(&mut lab, voting);
    lab.take_events();

    let invalid = [
        ("a message from itself", NODE, unknown, Body::Ask),
        ("a request from a participant", PEER, unknown, prepare()),
        ("a withdrawal from a participant", PEER, preparing, Body::Withdraw),
        ("a vote for another coordinator", PEER, preparing, Body::Voted(Vote::No)),
        ("an acknowledgement for another coordinator", PEER, preparing, Body::Finished),
        ("a commit before the vote", COORDINATOR, preparing, COMMIT),
        ("a stranger's abort before the vote", STRANGER, preparing, ABORT),
        ("a commit before the vote is durable", COORDINATOR, voting, COMMIT),
        ("a stranger's abort after the vote", STRANGER, voting, ABORT),
    ];
    for (count, (case, from, txn, body)) in (1..).zip(invalid) {
        assert_eq!(deliver(&mut lab, from, txn, body), [], "{case}");
        assert_eq!(lab.take_events(), [], "{case}");
        assert_eq!(node(&lab).counters().nonsense, count, "{case}");
    }

    for txn in [preparing, voting] {
        deliver(&mut lab, COORDINATOR, txn, ABORT);
        assert_eq!(lab.take_events(), [(NODE, Event::Finish { txn, outcome: Outcome::Abort })]);
    }
}

#[test]
fn only_its_participant_decides_a_one_phase_transaction() {
    let mut lab = start(CONFIG);
    let txn = Txn { node: NODE, number: node(&lab).oldest() };
    lab.submit(NODE, begin_with(&[PEER]));
    for body in [Body::Voted(Vote::No), Body::Voted(Vote::ReadOnly), COMMIT] {
        deliver(&mut lab, STRANGER, txn, body.clone());
        assert_eq!(node(&lab).open(), 1, "a stranger has decided it with {body:?}");
    }

    deliver(&mut lab, PEER, txn, ABORT);
    lab.send(PEER, NODE, Message { oldest: 0, txn, wal: WAL, body: Body::Ask });
    lab.run(MOMENT);
    assert_eq!(lab.lost(), [(NODE, PEER, Message { oldest: txn.number + 1, txn, wal: WAL, body: ABORT })]);
}

#[test]
fn aborts_that_overtake_their_requests_are_remembered_up_to_twice_open_max() {
    let mut lab = start(Config { open_max: 2, ..CONFIG });
    for number in [1, 2, 3, 4, 5, 5] {
        deliver(&mut lab, COORDINATOR, txn(number), ABORT);
    }

    // The fence holds the first four.
    assert_eq!(deliver(&mut lab, COORDINATOR, txn(4), prepare()), [(COORDINATOR, Body::Voted(Vote::No))]);
    assert_eq!(deliver(&mut lab, COORDINATOR, txn(5), prepare()), []);
    assert_eq!(node(&lab).counters().late, 1);

    // Other participants can learn the last four.
    assert_eq!(deliver(&mut lab, PEER, txn(1), Body::Ask), [(COORDINATOR, Body::Ask)]);
    assert_eq!(deliver(&mut lab, PEER, txn(2), Body::Ask), [(PEER, ABORT)]);

    // A request below the watermark is late too.
    lab.send(COORDINATOR, NODE, Message { oldest: 5, txn: txn(4), wal: WAL, body: prepare() });
    assert_eq!(sent(&mut lab, MOMENT), []);
    assert_eq!(node(&lab).counters().late, 2);
}

#[test]
fn a_participant_asks_the_coordinator_first_and_passes_on_the_outcome() {
    for outcome in [COMMIT, ABORT] {
        let mut lab = start(CONFIG);
        vote_yes(&mut lab, txn(1));
        assert_eq!(sent(&mut lab, CONFIG.resend_after), [(COORDINATOR, Body::Ask)]);
        assert_eq!(node(&lab).counters().repeats, 1);

        deliver(&mut lab, COORDINATOR, txn(1), outcome.clone());
        lab.submit(NODE, Command::Done { txn: txn(1) });
        sent(&mut lab, MOMENT);
        assert_eq!(deliver(&mut lab, PEER, txn(1), Body::Ask), [(PEER, outcome)]);
    }
}

const LOST: usize = 10;
/// A payload of which [`LOST`] copies are too many to retransmit in any case.
const LARGE: usize = 10_000;

/// Begins [`LOST`] transactions, whose requests are lost. Also returns the second one.
fn begin_and_lose(bytes: usize) -> (Lab<Commit>, Txn) {
    let mut lab = start(CONFIG);
    let second = Txn { node: NODE, number: node(&lab).oldest() + 1 };
    for _ in 0..LOST {
        let shares = [PEER, STRANGER].map(|id| (id, vec![7; bytes].into())).to_vec();
        lab.submit(NODE, Command::Begin { shares });
    }
    sent(&mut lab, MOMENT);
    (lab, second)
}

fn requests_to_peer(sent: &[(NodeId, Body)]) -> usize {
    sent.iter().filter(|message| matches!(message, (PEER, Body::Prepare { .. }))).count()
}

#[test]
fn requests_are_all_retransmitted_if_they_are_small_or_a_later_one_has_its_vote() {
    for (case, bytes, voter) in [("small requests", 100, STRANGER), ("a later vote", LARGE, PEER)] {
        let (mut lab, second) = begin_and_lose(bytes);
        let later = Txn { number: second.number - 1 + LOST as u64, ..second };
        lab.submit(NODE, begin_with(&[voter]));
        deliver(&mut lab, voter, later, Body::Voted(Vote::No));

        assert_eq!(requests_to_peer(&sent(&mut lab, CONFIG.resend_after)), LOST, "{case}");
        assert_eq!(node(&lab).counters().repeats, LOST as u64, "{case}");
    }
}

#[test]
fn inquiries_cause_at_most_one_copy_of_a_request_per_timeout() {
    let (mut lab, second) = begin_and_lose(LARGE);
    sent(&mut lab, CONFIG.resend_after);
    let repeats = node(&lab).counters().repeats;
    assert_eq!(requests_to_peer(&deliver(&mut lab, PEER, second, Body::Ask)), 1);

    sent(&mut lab, CONFIG.resend_after / 2);
    assert_eq!(deliver(&mut lab, PEER, second, Body::Ask), []);
    assert_eq!(node(&lab).counters().repeats, repeats + 1);
}
