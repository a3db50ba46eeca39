//! Cooperative termination: an in-doubt participant learns the outcome from others, but only from those that
//! know it.

use core::time::Duration;

use quorate_machine::{Durable, Effect, Input, Lab, Machine, NodeId, OutboxOf, Time};
use quorate_txn::commit::{Body, Command, Commit, Config, Event, Image, Message, Outcome, Txn, Vote};

const BEGINS: NodeId = NodeId(1);
const DOUBTS: NodeId = NodeId(2);
const KNOWS: NodeId = NodeId(3);

/// One participant gets the request, and then nothing from the coordinator. Another node votes no. Returns
/// the outcome that the first one learns.
fn heard(refuses: NodeId, restarts: bool) -> Option<Outcome> {
    let mut lab: Lab<Commit> = Lab::new();
    for id in [BEGINS, DOUBTS, KNOWS] {
        lab.start(id, Config::new(id)).expect("an empty disk");
    }
    lab.lose(|from, to, message: &Message| {
        from != KNOWS && to != KNOWS && !matches!(message.body, Body::Prepare { .. })
    });
    lab.submit(BEGINS, Command::Begin { shares: [BEGINS, DOUBTS, KNOWS].map(|id| (id, "".into())).to_vec() });
    let mut outcome = None;
    while let Some((id, event)) = lab.next_event(Duration::from_secs(60)) {
        match event {
            Event::Prepare { txn, .. } => {
                let vote = if id == refuses { Vote::No } else { Vote::Yes };
                lab.submit(id, Command::Vote { txn, vote });
            }
            Event::Finish { txn, outcome: told } => {
                if id == DOUBTS {
                    outcome.get_or_insert(told);
                }
                lab.submit(id, Command::Done { txn });
            }
            Event::Decided { .. } if restarts => {
                lab.run(Duration::from_millis(50));
                lab.start(KNOWS, Config::new(KNOWS)).expect("the journal can be read");
            }
            Event::Recovered { .. } | Event::Decided { .. } | Event::Noted { .. } | Event::Refused { .. } => {
            }
        }
    }
    outcome
}

#[test]
pub(crate) fn a_participant_passes_an_abort_on() {
    for refuses in [BEGINS, KNOWS] {
        for restarts in [false, true] {
            assert_eq!(
                heard(refuses, restarts),
                Some(Outcome::Abort),
                "{refuses} refuses, restarts: {restarts}"
            );
        }
    }
}

/// A process was frozen right after its start, and its successor on the same disk has begun, or voted for, a
/// transaction.
#[test]
pub(crate) fn a_frozen_process_answers_nothing_for_its_successor() {
    let mut frozen =
        Commit::recover(Config::new(BEGINS), Image::default(), 1, Time::ZERO).expect("a good configuration");
    let mut out = OutboxOf::<Commit>::new();
    frozen.step(Time::ZERO, Input::Wake, &mut out);
    out.drain().for_each(drop);
    let later = |node| Txn { node, number: (2 << 32) | 1 };
    for (from, txn, body) in [
        (DOUBTS, later(BEGINS), Body::Ask),
        (KNOWS, later(KNOWS), Body::Finish(Outcome::Commit)),
        (KNOWS, later(KNOWS), Body::Finish(Outcome::Commit)),
    ] {
        frozen.step(Time::ZERO, Input::Receive { from, message: Message { oldest: 0, txn, body } }, &mut out);
        assert!(!out.drain().any(|effect| matches!(effect, Effect::Send { .. })));
    }
}
