//! Two-phase commit stays atomic when callers are slow, limits are small, and old messages are duplicated
//! after a crash.

use core::{iter, time::Duration};

use quorate_machine::{Lab, NodeId};
use quorate_subjects::txn::commit::started_lab;
use quorate_txn::commit::{Body, Command, Commit, Config, Event, Message, Outcome, Txn, Vote};

use crate::cluster::{checkpoint, forgetful};

const ASKS: NodeId = NodeId(1);
const DECIDES: NodeId = NodeId(2);
/// A participant that never starts.
const DOWN: NodeId = NodeId(3);

/// `open_max` is the participant's.
fn lab(open_max: usize) -> Lab<Commit> {
    let mut lab = started_lab([Config::new(ASKS), Config { open_max, ..Config::new(DECIDES) }]);
    events(&mut lab);
    lab
}

/// Collects the events until nothing has happened for a second.
fn events(lab: &mut Lab<Commit>) -> Vec<Event> {
    iter::from_fn(|| lab.next_event(Duration::from_secs(1))).map(|(_, event)| event).collect()
}

/// A transaction with one participant, which decides alone. Returns its request, which is still in flight.
fn request(lab: &mut Lab<Commit>) -> Message {
    lab.lose(|_, _, message| matches!(message.body, Body::Prepare { .. }));
    lab.submit(ASKS, Command::Begin { shares: vec![(DECIDES, "x".into())] });
    lab.run(Duration::from_millis(10));
    lab.lose(|_, _, _| false);
    lab.lost()
        .into_iter()
        .map(|(_, _, request)| request)
        .max_by_key(|request| request.txn)
        .expect("a request")
}

/// Delivers a request.
fn ask(lab: &mut Lab<Commit>, request: &Message) -> Vec<Event> {
    lab.send(ASKS, DECIDES, request.clone());
    events(lab)
}

/// Begins a transaction whose participant has yet to vote.
fn delivered_request(lab: &mut Lab<Commit>) -> Message {
    let request = request(lab);
    ask(lab, &request);
    request
}

fn vote(lab: &mut Lab<Commit>, txn: Txn, vote: Vote) -> Vec<Event> {
    lab.submit(DECIDES, Command::Vote { txn, vote });
    events(lab)
}

fn commit(lab: &mut Lab<Commit>) {
    let request = delivered_request(lab);
    let finish = Event::Finish { txn: request.txn, outcome: Outcome::Commit };
    assert!(vote(lab, request.txn, Vote::Yes).contains(&finish));
    lab.submit(DECIDES, Command::Done { txn: request.txn });
    events(lab);
}

/// Commits a transaction on the participant. Its messages are lost from now on, so the coordinator keeps waiting.
fn commit_unnoticed(lab: &mut Lab<Commit>) {
    let request = delivered_request(lab);

    lab.lose(|from, _, _| from == DECIDES);
    let finish = Event::Finish { txn: request.txn, outcome: Outcome::Commit };
    assert!(vote(lab, request.txn, Vote::Yes).contains(&finish));
    lab.submit(DECIDES, Command::Done { txn: request.txn });
    events(lab);
}

fn is_decided(events: &[Event], expected: Outcome) -> bool {
    events.iter().any(|event| matches!(event, Event::Decided { outcome, .. } if *outcome == expected))
}

fn restart(lab: &mut Lab<Commit>, id: NodeId) -> Vec<Event> {
    lab.start(id, Config::new(id)).expect("the journal can be read");
    events(lab)
}

fn restart_coordinator_without_cooperation(lab: &mut Lab<Commit>, sync_takes: Duration) {
    lab.crash(ASKS);
    lab.delay_disk(ASKS, sync_takes);
    let config = Config { cooperative_termination: false, ..Config::new(ASKS) };
    lab.start(ASKS, config).expect("the journal can be read");
}

/// Replaces the participant's journal by a checkpoint, and starts it from that.
fn restart_from_checkpoint(lab: &mut Lab<Commit>) -> Vec<Event> {
    let image = checkpoint(lab, DECIDES);
    lab.replace_disk(DECIDES, image);
    restart(lab, DECIDES)
}

#[test]
fn a_promise_survives_a_checkpoint_although_all_others_have_forgotten_it() {
    let mut lab = lab(65_536);
    let slow = delivered_request(&mut lab);
    vote(&mut lab, slow.txn, Vote::Yes); // and its effects take longer than 70 other transactions
    for _ in 0..70 {
        commit(&mut lab);
    }
    let finish = Event::Finish { txn: slow.txn, outcome: Outcome::Commit };
    assert!(restart_from_checkpoint(&mut lab).contains(&finish));
    assert!(restart_from_checkpoint(&mut lab).contains(&finish));
}

#[test]
pub(crate) fn a_vote_for_a_forgotten_transaction_is_rejected() {
    let mut lab = lab(65_536);
    let slow = delivered_request(&mut lab);
    restart(&mut lab, ASKS);
    for _ in 0..70 {
        commit(&mut lab);
    }
    assert!(matches!(vote(&mut lab, slow.txn, Vote::Yes)[..], [Event::Refused { .. }]));
    restart(&mut lab, DECIDES);
    restart_from_checkpoint(&mut lab);
}

#[test]
pub(crate) fn a_no_vote_of_the_only_participant_is_final() {
    let mut lab = lab(65_536);
    let request = delivered_request(&mut lab);
    assert!(is_decided(&vote(&mut lab, request.txn, Vote::No), Outcome::Abort));
    restart(&mut lab, DECIDES);
    assert_eq!(ask(&mut lab, &request), []);
}

#[test]
pub(crate) fn no_node_learns_of_an_abort_that_a_crash_could_undo() {
    for votes in [true, false] {
        let mut lab = lab(65_536);
        let request = delivered_request(&mut lab);
        lab.delay_disk(DECIDES, Duration::MAX);
        let mut received = if votes { vote(&mut lab, request.txn, Vote::No) } else { Vec::new() };
        lab.run(Duration::from_secs(10)); // the coordinator withdraws it
        received.extend(ask(&mut lab, &request));
        assert!(!received.iter().any(|event| matches!(event, Event::Finish { .. } | Event::Decided { .. })));
    }
}

#[test]
fn a_participant_that_only_reads_is_asked_once() {
    let mut lab = lab(65_536);
    let request = delivered_request(&mut lab);
    lab.lose(|from, _, _| from == DECIDES);
    vote(&mut lab, request.txn, Vote::ReadOnly);
    lab.lose(|_, _, _| false);
    assert!(is_decided(&ask(&mut lab, &request), Outcome::Commit));
    assert_eq!(ask(&mut lab, &request), []);
}

#[test]
fn a_coordinator_that_participates_decides_in_time() {
    let mut lab = lab(65_536);
    lab.crash(DECIDES);
    lab.submit(ASKS, Command::Begin { shares: vec![(DECIDES, "x".into()), (ASKS, "".into())] });
    let Some(Event::Prepare { txn, .. }) = events(&mut lab).pop() else { panic!("it takes part") };
    lab.submit(ASKS, Command::Vote { txn, vote: Vote::ReadOnly });
    lab.run(Config::new(ASKS).vote_timeout);
    assert!(is_decided(&events(&mut lab), Outcome::Abort));
}

#[test]
fn the_rejection_of_a_busy_participant_is_final() {
    let mut lab = lab(1);
    let first = delivered_request(&mut lab);
    let second = request(&mut lab);
    assert!(is_decided(&ask(&mut lab, &second), Outcome::Abort));
    vote(&mut lab, first.txn, Vote::No);
    assert_eq!(ask(&mut lab, &second), []);
    restart(&mut lab, DECIDES);
    assert_eq!(ask(&mut lab, &second), []);
}

#[test]
fn a_transaction_whose_request_was_lost_is_decided_at_any_limit() {
    for open_max in [1, 2, 16] {
        let mut lab = lab(open_max);
        for _ in 0..100 {
            commit(&mut lab);
        }
        request(&mut lab);
        lab.lose(|_, _, message| matches!(message.body, Body::Prepare { .. }));
        let is_aborted = (0..20).any(|_| is_decided(&events(&mut lab), Outcome::Abort));
        assert!(is_aborted, "undecided with a limit of {open_max}");
    }
}

#[test]
pub(crate) fn a_watermark_from_a_start_that_was_not_durable_changes_no_outcome() {
    let mut lab = started_lab([Config::new(ASKS), forgetful(DECIDES)]);
    events(&mut lab);
    lab.submit(ASKS, Command::Begin { shares: vec![(DECIDES, "x".into()), (DOWN, "x".into())] });
    let Some(Event::Prepare { txn, .. }) = events(&mut lab).pop() else { panic!("it takes part") };
    vote(&mut lab, txn, Vote::Yes);

    // Before its start record is durable, the coordinator begins a transaction and answers an inquiry.
    restart_coordinator_without_cooperation(&mut lab, Duration::MAX);
    lab.submit(ASKS, Command::Begin { shares: vec![(DOWN, "x".into())] });
    lab.lose(|from, _, _| from == ASKS);
    lab.run(Duration::from_secs(5));
    let (_, _, answer) = lab.lost().pop().expect("the participant has inquired");

    // The next start uses the same numbers. The answer arrives while the first of them is open.
    restart_coordinator_without_cooperation(&mut lab, Duration::from_millis(1));
    commit_unnoticed(&mut lab);
    lab.send(ASKS, DECIDES, answer);
    lab.lose(|_, _, _| false);
    lab.run(Duration::from_secs(10));
    assert!(is_decided(&events(&mut lab), Outcome::Commit), "the participant has committed");
}

/// A replaced leader of `on_leader` runs on until it learns of its successor.
#[test]
pub(crate) fn a_replaced_coordinator_reports_no_commit_as_aborted() {
    let mut lab = started_lab([Config::new(ASKS), forgetful(DECIDES)]);
    events(&mut lab);
    commit_unnoticed(&mut lab);
    let replaced = lab.node(ASKS).expect("it runs").clone();

    // The successor's watermark lets the participant forget the commit.
    restart(&mut lab, ASKS);
    commit(&mut lab);

    *lab.node_mut(ASKS).expect("it runs") = replaced;
    lab.run(Duration::from_secs(10));
    assert!(!is_decided(&events(&mut lab), Outcome::Abort), "the participant has committed");
}

#[test]
pub(crate) fn a_withdrawn_read_only_vote_is_not_reported_as_an_abort() {
    let mut lab = lab(65_536);
    let request = delivered_request(&mut lab);

    // The vote and the retransmitted requests are lost, so the coordinator withdraws the transaction.
    lab.lose(|from, _, _| from == DECIDES);
    vote(&mut lab, request.txn, Vote::ReadOnly);
    lab.lose(|_, _, message| matches!(message.body, Body::Prepare { .. }));
    lab.run(Duration::from_secs(10));
    assert!(is_decided(&events(&mut lab), Outcome::Commit));
}

/// An update that matches no row votes read-only. If it ran again, it could match, and write what the transaction did not.
#[test]
pub(crate) fn a_participant_that_has_voted_read_only_is_not_asked_again() {
    for is_one_phase in [false, true] {
        let mut lab = lab(65_536);
        let mut shares = vec![(DECIDES, "x".into())];
        if !is_one_phase {
            shares.push((ASKS, "y".into()));
        }

        lab.lose(|_, _, message| matches!(message.body, Body::Prepare { .. }));
        lab.submit(ASKS, Command::Begin { shares });
        lab.run(Duration::from_millis(10));
        lab.lose(|_, _, _| false);
        let (_, _, request) = lab.lost().remove(0);
        if !is_one_phase {
            lab.submit(ASKS, Command::Vote { txn: request.txn, vote: Vote::Yes });
        }

        ask(&mut lab, &request);
        assert!(is_decided(&vote(&mut lab, request.txn, Vote::ReadOnly), Outcome::Commit));

        restart(&mut lab, DECIDES);
        assert_eq!(ask(&mut lab, &request), []);
    }
}

#[test]
pub(crate) fn no_node_learns_of_a_read_only_vote_that_a_crash_could_undo() {
    let mut lab = lab(65_536);
    let request = delivered_request(&mut lab);
    lab.delay_disk(DECIDES, Duration::MAX);

    let mut received = vote(&mut lab, request.txn, Vote::ReadOnly);
    lab.run(Duration::from_secs(10)); // the coordinator withdraws it
    received.extend(ask(&mut lab, &request));
    assert!(!received.iter().any(|event| matches!(event, Event::Decided { .. })));
}
