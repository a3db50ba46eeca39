//! A participant that has lost its disk returns under a new id.

use core::time::Duration;

use quorate_machine::{Lab, NodeId};
use quorate_subjects::txn::commit::started_lab;
use quorate_txn::commit::{Body, Command, Commit, Config, Event, Message, Outcome, Refusal};

use crate::cluster::{begin_with, checkpoint, comply};

const BEGINS: NodeId = NodeId(1);
const STAYS: NodeId = NodeId(2);
const IS_LOST: NodeId = NodeId(3);

/// Returns the outcome, `None` if it is open or rejected.
fn transact(lab: &mut Lab<Commit>, nodes: &[NodeId]) -> Option<Outcome> {
    lab.submit(BEGINS, begin_with(nodes));
    let mut decided = None;
    while let Some((id, event)) = lab.next_event(Duration::from_secs(10)) {
        comply(lab, id, &event);
        if let Event::Decided { outcome, .. } = event {
            decided = Some(outcome);
        }
    }
    decided
}

/// The participant is lost after its vote of yes. With others it then misses the commit; alone it may have
/// decided.
#[test]
pub(crate) fn no_node_waits_for_a_participant_that_was_given_up() {
    for (nodes, outcome) in [(&[STAYS, IS_LOST][..], Some(Outcome::Commit)), (&[IS_LOST], None)] {
        let mut lab =
            started_lab([BEGINS, STAYS, IS_LOST].map(|id| Config { open_max: 1, ..Config::new(id) }));
        lab.lose(|from, to, message: &Message| {
            (from == IS_LOST || to == IS_LOST) && matches!(message.body, Body::Finish(_))
        });
        assert_eq!(transact(&mut lab, nodes), outcome);
        lab.crash(IS_LOST);
        assert_eq!(transact(&mut lab, &[STAYS]), None, "there is no place");

        lab.submit(BEGINS, Command::GiveUpOn { node: IS_LOST });
        for _ in 0..10 {
            assert_eq!(transact(&mut lab, &[STAYS]), Some(Outcome::Commit));
        }
        let image = checkpoint(&lab, STAYS);
        assert!(image.ended.len() < 5, "it remembers {}", image.ended.len());
    }
}

#[test]
fn giving_up_ends_after_the_transactions_that_it_aborts() {
    let mut lab = started_lab([Config::new(BEGINS)]);
    let begun = lab.submit(BEGINS, begin_with(&[IS_LOST]));
    lab.run(Duration::from_secs(10));
    lab.take_events();

    let given_up = lab.submit(BEGINS, Command::GiveUpOn { node: IS_LOST });
    lab.run(Duration::from_secs(10));
    let tags: Vec<_> = lab.take_events().iter().map(|(_, event)| event.tag()).collect();
    assert_eq!(tags, [Some(begun), Some(given_up)]);
}

/// It would forget a commit that it has not applied, and abort its own branch after a restart.
#[test]
pub(crate) fn a_node_does_not_give_up_on_itself() {
    let mut lab = started_lab([Config::new(BEGINS)]);
    lab.run(Duration::from_secs(1));
    lab.take_events();

    let command = Command::GiveUpOn { node: BEGINS };
    let tag = lab.submit(BEGINS, command.clone());
    let refused = Event::Refused { tag, command, refusal: Refusal::OwnId };
    assert_eq!(lab.next_event(Duration::from_secs(1)), Some((BEGINS, refused)));
}
