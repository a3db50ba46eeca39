//! The exhaustive search merges states with equal digests, so a digest must show what decides later steps.

use std::hash::{DefaultHasher, Hasher};

use quorate_machine::Machine;
use quorate_raft::{Batches, Body, Index};

use crate::{
    changes::led,
    lab::{Lab, id},
    restored::receive,
};

/// A leader has stepped down without appending a batch.
const NOT_APPENDED: Body = Body::NotAppended { incarnation: 1, batches: Batches::One(9) };

/// The digest of n1 after an input. Either n1 leads term 1 or n2 leads term 2, and n1 has a proposal in flight.
fn digest_after<R>(leader: u64, input: impl FnOnce(&mut Lab) -> R) -> u64 {
    let mut lab = led(3, 3);
    lab.transfer_to(id(1), id(leader));
    lab.run();
    lab.propose_and_flush(id(1), "in flight");

    input(&mut lab);
    lab.flush(id(1));

    let mut hasher = DefaultHasher::new();
    lab.raft(id(1)).digest(&mut hasher);
    hasher.finish()
}

#[test]
fn the_digest_of_a_leader_covers_reads_acknowledgements_and_the_successor() {
    let receiving = |body| digest_after(1, |lab| receive(lab, 2, 1, body));
    let read = |sequence| receiving(Body::AskRead { incarnation: 1, sequence });
    assert_ne!(read(1), read(2), "a follower's read");

    let acknowledgement = |index| receiving(Body::Appended { matched: Index(index), round: 0 });
    assert_ne!(acknowledgement(2), acknowledgement(3), "a follower's match index");

    let transfer = |successor| {
        digest_after(1, |lab| {
            lab.run();
            lab.transfer_to(id(1), id(successor));
        })
    };
    assert_ne!(transfer(2), transfer(3), "the successor");
}

#[test]
fn the_digest_of_a_follower_covers_its_proposals_and_reads() {
    let receiving = |body| digest_after(2, |lab| receive(lab, 2, 2, body));
    assert_ne!(receiving(NOT_APPENDED), receiving(Body::SteppedDown), "the leader's last notice");

    let proposal = |data| digest_after(2, |lab| lab.propose(id(1), data));
    assert_ne!(proposal("a"), proposal("b"), "a forwarded proposal");

    let read_at = |node| digest_after(2, |lab| lab.read(id(node)));
    assert_ne!(read_at(1), read_at(3), "a read of its own");
}
