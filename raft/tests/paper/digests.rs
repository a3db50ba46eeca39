//! The exhaustive search merges states with equal digests, so a digest must show what decides later steps.

use std::hash::{DefaultHasher, Hasher};

use quorate_machine::Machine;
use quorate_raft::{Body, Index};

use crate::{
    changes::led,
    lab::{Lab, id},
    restored::receive,
    transfer::STEPPED_DOWN,
};

/// Applies each input to n1 in a new cluster, which n1 leads in term 1, or n2 in term 2.
#[track_caller]
fn assert_differ<T, R>(leader: u64, inputs: [T; 2], apply: impl Fn(&mut Lab, T) -> R) {
    let [first, second] = inputs.map(|input| {
        let mut lab = led(3, 3);
        lab.hand_over_to(id(1), id(leader));
        lab.run();
        lab.propose(id(1), "in flight");
        lab.flush(id(1));
        apply(&mut lab, input);
        lab.flush(id(1));

        let mut hasher = DefaultHasher::new();
        lab.raft(id(1)).digest(&mut hasher);
        hasher.finish()
    });
    assert_ne!(first, second);
}

#[test]
fn states_that_differ_in_one_input_have_different_digests() {
    let reads = [1, 2].map(|sequence| Body::AskRead { incarnation: 1, sequence });
    let acks = [2, 3].map(|index| Body::Appended { matched: Index(index), round: 0 });
    let not_appended = Body::Forwarded { incarnation: u64::MAX, sequence: 9, first: Some(Index(1)) };
    for (leader, bodies) in [(1, reads), (1, acks), (2, [not_appended, STEPPED_DOWN])] {
        assert_differ(leader, bodies, |lab, body| receive(lab, 2, leader, body));
    }

    assert_differ(2, ["a", "b"], |lab, data| lab.propose(id(1), data));
    assert_differ(2, [id(1), id(3)], Lab::read);
    assert_differ(1, [id(2), id(3)], |lab, successor| {
        lab.run();
        lab.hand_over_to(id(1), successor);
    });
}
