//! What the other participants remember while one is down.

use core::time::Duration;

use quorate_machine::{Lab, NodeId};
use quorate_subjects::txn::commit::{WAL, started_lab};
use quorate_txn::commit::{Body, Commit, Config, Event, Message, Outcome, Txn};

use crate::cluster::{begin_with, checkpoint, comply, forgetful};

const COORDINATOR: NodeId = NodeId(1);
const HEALTHY: NodeId = NodeId(2);
const DOWN: NodeId = NodeId(3);

/// Votes yes for everything, until nothing has happened for this long. Returns the outcomes that `DOWN` applies.
fn serve(lab: &mut Lab<Commit>, quiet: Duration) -> Vec<Outcome> {
    let mut applied = Vec::new();
    while let Some((id, event)) = lab.next_event(quiet) {
        comply(lab, id, &event);
        if let (DOWN, Event::Finish { outcome, .. }) = (id, event) {
            applied.push(outcome);
        }
    }
    applied
}

fn begin(lab: &mut Lab<Commit>, nodes: &[NodeId]) {
    lab.submit(COORDINATOR, begin_with(nodes));
}

fn transact(lab: &mut Lab<Commit>, nodes: &[NodeId]) {
    begin(lab, nodes);
    serve(lab, Duration::from_secs(1));
}

/// The ended transactions that this node remembers.
fn remembered(lab: &Lab<Commit>, id: NodeId) -> Vec<Txn> {
    checkpoint(lab, id).ended.into_keys().collect()
}

fn assert_remembers_few(lab: &Lab<Commit>, id: NodeId, first: &[NodeId]) {
    let count = remembered(lab, id).len();
    assert!(count < 70, "{id} remembers {count} after {first:?}");
}

fn coordinator(is_cooperative: bool) -> Config {
    Config { cooperative_termination: is_cooperative, ..Config::new(COORDINATOR) }
}

/// `DOWN` votes yes and misses the outcome. Then 200 transactions run without it, across a restart of the
/// coordinator, which uses no cooperative termination afterwards.
fn run_without_one(first: &[NodeId], is_cooperative: bool) -> Lab<Commit> {
    let mut lab = started_lab([coordinator(is_cooperative), Config::new(HEALTHY), Config::new(DOWN)]);
    lab.lose(|from, to, message: &Message| {
        (from == DOWN || to == DOWN) && matches!(message.body, Body::Finish(_))
    });
    transact(&mut lab, first);
    lab.crash(DOWN);
    for nth in 0..200 {
        if nth == 100 {
            lab.start(COORDINATOR, coordinator(false)).expect("its own WAL");
        }
        transact(&mut lab, &[COORDINATOR, HEALTHY]);
    }
    lab
}

#[test]
pub(crate) fn live_participants_forget_later_transactions() {
    for first in [&[COORDINATOR, HEALTHY, DOWN][..], &[DOWN]] {
        let lab = run_without_one(first, false);
        for id in [COORDINATOR, HEALTHY] {
            assert_remembers_few(&lab, id, first);
        }
    }
}

/// Such a transaction holds the watermarks of the other nodes only until the start record is durable.
#[test]
pub(crate) fn a_transaction_begun_at_a_start_holds_back_no_other_participant() {
    for first in [&[COORDINATOR, DOWN][..], &[DOWN]] {
        let mut lab = started_lab([Config { open_max: 100, ..Config::new(HEALTHY) }, coordinator(false)]);
        begin(&mut lab, first);

        // These end before the first one times out.
        for _ in 0..200 {
            begin(&mut lab, &[HEALTHY]);
            serve(&mut lab, Duration::from_millis(10));
        }
        assert_remembers_few(&lab, HEALTHY, first);

        // So the participant has the capacity to abort a transaction whose request is lost.
        lab.lose(|_, _, message: &Message| matches!(message.body, Body::Prepare { .. }));
        let tag = lab.submit(COORDINATOR, begin_with(&[HEALTHY]));
        lab.run(Duration::from_secs(6));
        let end = lab.take_events().into_iter().find(|(_, event)| event.tag() == Some(tag));
        assert!(matches!(end, Some((_, Event::Decided { outcome: Outcome::Abort, .. }))), "{end:?}");
    }
}

/// A participant that has forgotten a commit would report an abort to one that asks it.
#[test]
pub(crate) fn a_participant_that_was_down_commits_when_it_returns() {
    for is_cooperative in [false, true] {
        let mut lab = run_without_one(&[HEALTHY, DOWN], is_cooperative);
        lab.lose(|from, to, _| from == COORDINATOR && to == DOWN);
        lab.start(DOWN, Config::new(DOWN)).expect("the journal can be read");
        let from_participant = serve(&mut lab, Duration::from_secs(30));
        lab.lose(|_, _, _| false);
        let from_coordinator = serve(&mut lab, Duration::from_secs(30));

        assert_eq!(from_participant.len(), usize::from(is_cooperative));
        assert_eq!([from_participant, from_coordinator].concat(), [Outcome::Commit]);
        assert_eq!(lab.node(COORDINATOR).expect("it runs").open(), 0);
    }
}

/// The watermark of a participant must not pass a commit that it has yet to confirm.
#[test]
pub(crate) fn a_participant_that_was_down_is_not_asked_to_forget_the_commit() {
    let mut lab = run_without_one(&[HEALTHY, DOWN], false);
    lab.lose(|_, to, _| to == DOWN);
    lab.start(DOWN, Config::new(DOWN)).expect("the journal can be read");
    serve(&mut lab, Duration::from_secs(10));
    let sent: Vec<_> = lab.lost().into_iter().filter(|(_, to, _)| *to == DOWN).collect();
    assert!(!sent.is_empty() && sent.iter().all(|(_, _, message)| message.oldest <= message.txn.number));
}

/// `HEALTHY` remembers more transactions than its limit of twice `open_max`, and then misses some during a restart.
#[test]
pub(crate) fn one_phase_transactions_end_while_an_unrelated_participant_is_down() {
    let config = |id| Config { open_max: 20, ..Config::new(id) };
    let mut lab = started_lab([COORDINATOR, HEALTHY, DOWN].map(config));

    lab.lose(|_, to, message: &Message| to == DOWN && matches!(message.body, Body::Finish(_)));
    begin(&mut lab, &[HEALTHY, DOWN]);
    serve(&mut lab, Duration::from_millis(50));
    lab.crash(DOWN);
    for _ in 0..50 {
        transact(&mut lab, &[HEALTHY]);
    }

    lab.crash(HEALTHY);
    for _ in 0..10 {
        begin(&mut lab, &[HEALTHY]);
    }
    lab.run(Duration::from_secs(10));
    assert_eq!(lab.node(COORDINATOR).expect("it runs").open(), 11);

    lab.start(HEALTHY, config(HEALTHY)).expect("the journal can be read");
    serve(&mut lab, Duration::from_secs(60));
    let open = lab.node(COORDINATOR).expect("it runs").open();
    assert_eq!(open, 1, "only one commit waits for the node that is down");
}

/// The worked example of `docs/design/two-phase-commit.md`, with one paragraph for each of its rows.
#[test]
fn the_watermark_waits_for_the_last_acknowledgement() {
    // The upper half of a number counts the starts.
    let txn = |nth: u64| Txn { node: COORDINATOR, number: (1 << 32) | nth };
    let watermark = |lab: &Lab<Commit>| lab.node(COORDINATOR).expect("it runs").oldest();
    let mut lab = started_lab([Config::new(COORDINATOR), forgetful(HEALTHY), Config::new(DOWN)]);

    transact(&mut lab, &[HEALTHY, DOWN]);
    assert_eq!(watermark(&lab), txn(2).number);
    assert_eq!(remembered(&lab, HEALTHY), [txn(1)]);

    lab.lose(|_, to, message| to == DOWN && matches!(message.body, Body::Finish(_)));
    transact(&mut lab, &[HEALTHY, DOWN]);
    lab.crash(DOWN);
    assert_eq!(watermark(&lab), txn(2).number);
    assert_eq!(remembered(&lab, HEALTHY), [txn(2)]);

    transact(&mut lab, &[HEALTHY]);
    assert_eq!(watermark(&lab), txn(2).number);
    assert_eq!(remembered(&lab, HEALTHY), [txn(2), txn(3)]);

    lab.lose(|from, to, _| from == COORDINATOR && to == DOWN);
    lab.start(DOWN, Config::new(DOWN)).expect("the journal can be read");
    assert_eq!(serve(&mut lab, Duration::from_secs(30)), [Outcome::Commit]);
    assert_eq!(watermark(&lab), txn(4).number);
    assert_eq!(remembered(&lab, HEALTHY), [txn(2), txn(3)]);

    transact(&mut lab, &[HEALTHY]);
    assert_eq!(watermark(&lab), txn(5).number);
    assert_eq!(remembered(&lab, HEALTHY), [txn(4)]);

    let body = Body::Prepare { share: "".into(), others: Vec::new() };
    lab.send(COORDINATOR, HEALTHY, Message { oldest: txn(2).number, txn: txn(3), wal: WAL, body });
    assert_eq!(lab.next_event(Duration::from_secs(1)), None);
    assert_eq!(remembered(&lab, HEALTHY), [txn(4)]);
}
