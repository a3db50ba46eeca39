//! Cooperative termination: an in-doubt participant learns the outcome from others, but only from those that
//! know it.

use core::time::Duration;

use quorate_machine::{Durable, Effect, Input, Lab, Machine, NodeId, OutboxOf, Seed, Time};
use quorate_subjects::txn::commit::{WAL, new_disk, started_lab};
use quorate_txn::commit::{Body, Command, Commit, Config, Event, Message, Outcome, Txn, Vote};

use crate::cluster::{begin_with, comply, forgetful};

const COORDINATOR: NodeId = NodeId(1);
/// The participant that votes yes, and receives no outcome from the coordinator.
const IN_DOUBT: NodeId = NodeId(2);
/// The participant that learns the outcome.
const INFORMED: NodeId = NodeId(3);

/// The first transaction of a node's second start. The upper half of a number counts the starts.
const FIRST_OF_SECOND_START: u64 = (2 << 32) | 1;

/// Runs a transaction in which `no_voter` votes no, and [`IN_DOUBT`] receives only the prepare request from the
/// coordinator. Returns the outcome that it learns from [`INFORMED`].
fn outcome_of_in_doubt_participant(no_voter: NodeId, restarts_informed: bool) -> Option<Outcome> {
    let mut lab = started_lab([COORDINATOR, IN_DOUBT, INFORMED].map(Config::new));
    lab.lose(|from, to, message: &Message| {
        from != INFORMED && to != INFORMED && !matches!(message.body, Body::Prepare { .. })
    });

    lab.submit(COORDINATOR, begin_with(&[COORDINATOR, IN_DOUBT, INFORMED]));
    let mut outcome = None;
    while let Some((id, event)) = lab.next_event(Duration::from_secs(60)) {
        if let Event::Prepare { txn, .. } = event {
            let vote = if id == no_voter { Vote::No } else { Vote::Yes };
            lab.submit(id, Command::Vote { txn, vote });
            continue;
        }

        comply(&mut lab, id, &event);
        if let (IN_DOUBT, &Event::Finish { outcome: learned, .. }) = (id, &event) {
            outcome.get_or_insert(learned);
        }
        if restarts_informed && matches!(event, Event::Decided { .. }) {
            lab.run(Duration::from_millis(50));
            lab.start(INFORMED, Config::new(INFORMED)).expect("the journal can be read");
        }
    }
    outcome
}

#[test]
pub(crate) fn an_in_doubt_participant_learns_an_abort_from_another_participant() {
    for no_voter in [COORDINATOR, INFORMED] {
        for restarts_informed in [false, true] {
            let outcome = outcome_of_in_doubt_participant(no_voter, restarts_informed);
            assert_eq!(outcome, Some(Outcome::Abort), "{no_voter} refuses, restarts: {restarts_informed}");
        }
    }
}

/// A process was frozen right after its start, and its successor on the same disk has begun, or voted for, a
/// transaction.
#[test]
pub(crate) fn a_frozen_process_answers_nothing_for_its_successor() {
    let mut frozen =
        Commit::recover(Config::new(COORDINATOR), new_disk(COORDINATOR), Seed::from_parts(1, 0), Time::ZERO)
            .expect("a good configuration");
    let mut out = OutboxOf::<Commit>::new();
    frozen.step(Time::ZERO, Input::Wake, &mut out);
    out.drain().for_each(drop);

    let successors_txn = |node| Txn { node, number: FIRST_OF_SECOND_START };
    for (from, txn, body) in [
        (IN_DOUBT, successors_txn(COORDINATOR), Body::Ask),
        (INFORMED, successors_txn(INFORMED), Body::Finish(Outcome::Commit)),
        (INFORMED, successors_txn(INFORMED), Body::Finish(Outcome::Commit)),
    ] {
        frozen.step(
            Time::ZERO,
            Input::Receive { from, message: Message { oldest: 0, txn, wal: WAL, body } },
            &mut out,
        );
        assert!(!out.drain().any(|effect| matches!(effect, Effect::Send { .. })));
    }
}

/// The participant that votes read-only, after the others have voted.
const READER: NodeId = NodeId(4);

/// Lets all participants vote, for this many milliseconds. Returns the outcomes of `wanted` that the nodes apply.
fn outcomes_of(lab: &mut Lab<Commit>, wanted: Txn, millis: u64) -> Vec<(NodeId, Outcome)> {
    let end = lab.now() + Duration::from_millis(millis);
    let mut outcomes = Vec::new();
    while let Some((id, event)) = lab.next_event(end.since(lab.now())) {
        if let (READER, &Event::Prepare { txn, .. }) = (id, &event) {
            lab.submit_after(Duration::from_millis(20), id, Command::Vote { txn, vote: Vote::ReadOnly });
        } else {
            comply(lab, id, &event);
        }

        if let Event::Finish { txn, outcome } = event
            && txn == wanted
        {
            outcomes.push((id, outcome));
        }
    }
    outcomes
}

/// A commit record that names its last participant twice marks a transaction without cooperative termination. With that
/// mark, one participant would forget the commit, and then report an abort to the other.
#[test]
pub(crate) fn a_duplicate_vote_does_not_turn_a_commit_into_an_abort() {
    let mut lab = started_lab([
        Config::new(COORDINATOR),
        Config::new(IN_DOUBT),
        forgetful(INFORMED),
        Config::new(READER),
    ]);
    lab.lose(|from, to, message| {
        from == COORDINATOR && to == IN_DOUBT && matches!(message.body, Body::Finish(_))
    });
    lab.run(Duration::from_millis(10));

    let txn = Txn { node: COORDINATOR, number: lab.node(COORDINATOR).expect("it runs").oldest() };
    lab.submit(COORDINATOR, begin_with(&[IN_DOUBT, INFORMED, READER]));
    assert_eq!(outcomes_of(&mut lab, txn, 10), []);

    // The network delivers the last yes twice.
    let oldest = lab.node(INFORMED).expect("it runs").oldest();
    lab.send(INFORMED, COORDINATOR, Message { oldest, txn, wal: WAL, body: Body::Voted(Vote::Yes) });
    assert_eq!(outcomes_of(&mut lab, txn, 40), [(INFORMED, Outcome::Commit)]);

    // The next transaction carries the coordinator's watermark.
    lab.submit(COORDINATOR, begin_with(&[INFORMED]));
    assert_eq!(outcomes_of(&mut lab, txn, 10_000), [(IN_DOUBT, Outcome::Commit)]);
}
