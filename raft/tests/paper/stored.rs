//! WALs that 0.1.13 has begun, also in the middle of a rejoin. `src/stored.rs` describes them.

use quorate_raft::{
    Body, Command, IgnoreReason, Image, Index, LogId, Refusal, Role, Stage, Term, Waiting, WalId,
};

use crate::lab::{Lab, add, at, id, is_append, remove};

const REQUESTS_BARRIER: u64 = 0b01 << 62;
const HAS_BARRIER: u64 = 0b10 << 62;

/// n1 leads term 1, and all nodes have the entries "a" and "b" at the indices 2 and 3.
fn cluster() -> Lab {
    let mut lab = Lab::new(3).with_id_zero();
    lab.elect(id(1));
    lab.propose(id(1), "a");
    lab.propose(id(1), "b");
    lab.run_heartbeats(id(1), 1);
    lab
}

/// n3 has a barrier of term 1 at this index, and none of the log.
fn with_barrier(index: u64) -> Lab {
    let mut lab = cluster();
    let low_index = index & ((1 << 38) - 1);
    let incarnation = HAS_BARRIER | (low_index << 24) | 1;
    lab.restart_from(
        id(3),
        Image { incarnation, term: Term(1), committed: Index(index), ..Image::default() },
    );
    lab.run();
    lab
}

/// Whether n3 votes for n2 in this term, if the log of n2 ends with `last`.
fn grants_vote(lab: &mut Lab, term: u64, last: LogId) -> bool {
    lab.wire.clear();
    lab.inject(id(2), id(3), Term(term), Body::Vote { last });
    lab.sync(id(3));
    lab.wire.drain(..).any(|packet| packet.message.body == Body::Voted { granted: true })
}

#[test]
pub(crate) fn a_node_with_a_barrier_votes_only_for_logs_with_it() {
    let mut lab = with_barrier(3);
    assert!(!grants_vote(&mut lab, 2, at(1, 2)));
    let reason = lab.raft(id(3)).last_ignored().expect("a reason").reason;
    assert!(matches!(reason, IgnoreReason::CandidateIsBehind { own, .. } if own == at(1, 3)), "{reason:?}");

    assert!(grants_vote(&mut lab, 3, at(1, 3)));
}

#[test]
pub(crate) fn a_node_with_a_barrier_campaigns_only_after_it_has_caught_up() {
    let mut lab = with_barrier(3);
    lab.crash(id(1), usize::MAX);
    let campaign = lab.submit(id(3), Command::Campaign);
    assert_eq!(lab.refusal(campaign), Some(Refusal::NotAVoter { node: id(3) }));
    lab.campaign(id(3));
    assert_eq!(lab.role(id(3)), Role::Follower);

    lab.elect(id(2));
    lab.run_heartbeats(id(2), 3);
    assert_eq!(lab.applied(id(3)), ["a", "b"]);
    lab.crash(id(2), usize::MAX);
    lab.restart(id(1));
    lab.elect(id(3));
}

#[test]
pub(crate) fn a_barrier_holds_until_its_entry_is_on_disk() {
    let mut lab = with_barrier(3);
    lab.crash(id(1), usize::MAX);
    lab.lose(|packet| packet.to == id(3) && is_append(packet));
    lab.elect(id(2));

    lab.heal();
    lab.hold_disk(id(3), true);
    lab.run_heartbeats(id(2), 3);
    assert_eq!(lab.log(id(3)), [1, 1, 1, 2]);
    let campaign = lab.submit(id(3), Command::Campaign);
    assert_eq!(lab.refusal(campaign), Some(Refusal::NotAVoter { node: id(3) }));

    lab.sync(id(3));
    let campaign = lab.submit(id(3), Command::Campaign);
    assert_eq!(lab.refusal(campaign), Some(Refusal::LeaderMayBeAlive));
}

#[test]
pub(crate) fn a_restart_in_a_later_term_keeps_the_exact_barrier() {
    for term in [1, 2, 200, 256] {
        let mut lab = with_barrier(3);
        assert!(!grants_vote(&mut lab, term, at(1, 2)));
        lab.restart_from_checkpoint(id(3));
        lab.run();
        lab.restart_with(id(3), |_| {});
        lab.run();

        assert!(!grants_vote(&mut lab, term + 1, at(1, 2)), "term {term}");
        assert!(grants_vote(&mut lab, term + 2, at(1, 3)), "term {term}");
    }
}

#[test]
fn a_restart_after_256_terms_makes_the_vote_stricter() {
    let mut lab = with_barrier(3);
    assert!(!grants_vote(&mut lab, 257, at(1, 2)));
    lab.restart_with(id(3), |_| {});

    assert!(!grants_vote(&mut lab, 258, at(1, 3)));
    assert!(grants_vote(&mut lab, 259, at(258, 4)));
}

#[test]
pub(crate) fn tables_without_a_commit_index_keep_the_barrier() {
    let mut lab = with_barrier(3);
    let image = Image { committed: Index::ZERO, ..lab.disk(id(3)).clone() };
    lab.restart_from(id(3), image);
    assert!(!grants_vote(&mut lab, 2, at(1, 2)));
}

#[test]
pub(crate) fn a_barrier_with_a_high_index_survives_restarts_and_checkpoints() {
    let high = (1 << 40) + 3;
    let mut lab = with_barrier(high);
    lab.restart_with(id(3), |_| {});
    assert!(!grants_vote(&mut lab, 2, at(1, high - 1)));

    lab.restart_from_checkpoint(id(3));
    assert!(!grants_vote(&mut lab, 3, at(1, high - 1)));
    assert!(grants_vote(&mut lab, 4, at(1, high)));
}

#[test]
pub(crate) fn a_node_that_has_only_requested_its_barrier_waits_like_an_empty_wal() {
    let mut lab = Lab::changing(3, 3).with_id_zero();
    lab.elect(id(1));
    lab.propose_and_run(id(1), "a");
    lab.restart_from(id(3), Image { incarnation: REQUESTS_BARRIER | 7, ..Image::default() });
    lab.run_heartbeats(id(1), 3);
    assert_eq!(lab.raft(id(3)).waiting(), Some(Waiting::Replacement));
    assert_ne!(lab.wal(id(3)), WalId::ZERO);

    for change in [remove(3), add(3, "")] {
        lab.change(id(1), [change]);
        lab.run_heartbeats(id(1), 6);
    }
    assert_eq!(lab.voters(id(1)), [1, 2, 3]);
    assert_eq!(lab.applied(id(3)), ["a"]);
}

/// An older release did not know the mark of a rejoin, and has stored entries despite it.
#[test]
pub(crate) fn a_node_with_a_log_stays_a_member_despite_a_request_for_a_barrier() {
    let mut lab = cluster();
    let image = Image { identity: None, incarnation: REQUESTS_BARRIER | 7, ..lab.disk(id(3)).clone() };
    lab.restart_from(id(3), image);

    let identity = lab.raft(id(3)).identity();
    assert_eq!((identity.own.wal, identity.stage), (WalId::ZERO, Stage::Admitted));
}
