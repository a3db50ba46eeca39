//! A participant that has lost its disk returns under a new id.

use core::time::Duration;

use quorate_machine::{Lab, NodeId};
use quorate_txn::commit::{Body, Commit, Config, Event, Message, Outcome};

use super::cluster::{begin_with, checkpoint, comply, lab_of};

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
        let mut lab = lab_of([BEGINS, STAYS, IS_LOST].map(|id| Config { open_max: 1, ..Config::new(id) }));
        lab.lose(|from, to, message: &Message| {
            (from == IS_LOST || to == IS_LOST) && matches!(message.body, Body::Finish(_))
        });
        assert_eq!(transact(&mut lab, nodes), outcome);
        lab.crash(IS_LOST);
        assert_eq!(transact(&mut lab, &[STAYS]), None, "there is no place");

        lab.node_mut(BEGINS).expect("it runs").give_up_on(IS_LOST);
        for _ in 0..10 {
            assert_eq!(transact(&mut lab, &[STAYS]), Some(Outcome::Commit));
        }
        let image = checkpoint(&lab, STAYS);
        assert!(image.ended.len() < 5, "it remembers {}", image.ended.len());
    }
}
