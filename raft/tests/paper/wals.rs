//! A member is a node with one particular WAL, so the same node with another WAL is another peer. The paper does not
//! cover this.

use quorate_machine::{Input, NodeId};
use quorate_raft::{
    Batches, Body, ClusterId, Event, Hello, IgnoreReason, Index, LogId, Role, Stage, Standing, Term, WalId,
};

use crate::{
    changes::{is_done, led},
    lab::{Lab, add, add_learner, at, carries_entries, id, remove},
    restored::append,
};

const OTHER_WAL: WalId = WalId(5);

/// Delivers a message that `from` has sent with a WAL that no membership names.
fn inject_from_other_wal(lab: &mut Lab, from: NodeId, to: NodeId, term: Term, body: Body) {
    let mut packet = lab.packet(from, to, term, body);
    packet.message.envelope.from = OTHER_WAL;
    lab.feed(to, Input::Receive { from, message: packet.message });
}

/// The WALs that have been granted a vote since the last call.
fn take_grants(lab: &mut Lab) -> Vec<WalId> {
    let grants = lab.wire.drain(..).filter(|packet| packet.message.body == Body::Voted { granted: true });
    grants.map(|packet| packet.message.envelope.to).collect()
}

/// The response of a node with an empty WAL to a leader that adds it.
const fn response(wal: WalId) -> Hello {
    Hello {
        wal,
        stage: Stage::Empty,
        cluster: ClusterId::ZERO,
        list: 0,
        is_request: false,
        standing: Standing::Unknown,
        is_upgraded: false,
    }
}

#[test]
pub(crate) fn a_member_drops_messages_for_another_wal_or_cluster() {
    for reason in [IgnoreReason::ForOtherWal, IgnoreReason::OtherCluster] {
        let mut lab = Lab::new(3);
        let mut packet = lab.packet(id(2), id(1), Term(1), append(LogId::ZERO, &[1], 1));
        if reason == IgnoreReason::ForOtherWal {
            packet.message.envelope.to = OTHER_WAL;
        } else {
            packet.message.envelope.cluster.0 += 1;
        }
        lab.deliver(packet);

        let status = lab.status(id(1));
        assert_eq!((status.term, status.last, status.counters.strangers), (Term(0), LogId::ZERO, 1));
        assert_eq!(lab.raft(id(1)).last_ignored().map(|ignored| ignored.reason), Some(reason));
    }
}

/// Otherwise both WALs could win the term.
#[test]
pub(crate) fn a_vote_is_not_repeated_for_another_wal_of_the_candidate() {
    for restarts in [false, true] {
        let mut lab = Lab::new(3);
        for _ in 0..2 {
            lab.inject(id(2), id(1), Term(1), Body::Vote { last: LogId::ZERO });
            lab.sync(id(1));
            assert_eq!(take_grants(&mut lab), [lab.wal(id(2))]);
        }

        if restarts {
            lab.restart_with(id(1), |_| {});
        }
        inject_from_other_wal(&mut lab, id(2), id(1), Term(1), Body::Vote { last: LogId::ZERO });
        lab.sync(id(1));
        assert_eq!(take_grants(&mut lab), [], "restarts: {restarts}");
    }
}

#[test]
pub(crate) fn votes_of_another_wal_do_not_count() {
    let mut lab = Lab::new(3);
    lab.isolate(id(1));
    lab.campaign(id(1));

    let prevote = Body::PreVoted { campaign: Term(1), granted: true };
    inject_from_other_wal(&mut lab, id(2), id(1), Term(0), prevote.clone());
    assert_eq!(lab.role(id(1)), Role::PreCandidate);
    lab.inject(id(2), id(1), Term(0), prevote);
    lab.run();

    inject_from_other_wal(&mut lab, id(2), id(1), Term(1), Body::Voted { granted: true });
    assert_eq!(lab.role(id(1)), Role::Candidate);
    lab.inject(id(2), id(1), Term(1), Body::Voted { granted: true });
    assert_eq!(lab.role(id(1)), Role::Leader);
}

#[test]
pub(crate) fn an_acknowledgement_of_another_wal_commits_nothing() {
    let mut lab = Lab::with_leader(3);
    lab.isolate(id(1));
    let write = lab.propose_and_run(id(1), "a");

    let acknowledgement = Body::Appended { matched: Index(2), round: 0 };
    inject_from_other_wal(&mut lab, id(2), id(1), Term(1), acknowledgement.clone());
    assert!(!is_done(&lab, write));
    lab.inject(id(2), id(1), Term(1), acknowledgement);
    assert!(is_done(&lab, write));
}

/// From the leader's own WAL, each of these messages frees the follower's vote or its pre-vote.
#[test]
pub(crate) fn the_leaders_node_with_another_wal_ends_no_lease() {
    let last = at(1, 1);
    for (term, body) in [
        (2, Body::Vote { last }),
        (1, Body::PreVote { last }),
        (1, Body::SteppedDown),
        (1, Body::NotAppended { incarnation: 1, batches: Batches::One(1) }),
    ] {
        let mut lab = Lab::with(&[&[], &[], &[]], |config| config.lease_reads = true);
        lab.elect(id(1));
        lab.run_heartbeats(id(1), 1);
        inject_from_other_wal(&mut lab, id(1), id(2), Term(term), body.clone());
        assert_eq!(lab.status(id(2)).leader, Some(id(1)), "{body:?}");

        lab.inject(id(3), id(2), Term(2), Body::Vote { last });
        lab.sync(id(2));
        for packet in &lab.wire {
            let sent = &packet.message.body;
            let grants = matches!(sent, Body::Voted { granted: true } | Body::PreVoted { granted: true, .. });
            assert!(!grants, "{body:?} leads to {sent:?}");
        }
    }
}

#[test]
pub(crate) fn only_a_response_from_outside_other_clusters_gets_a_wal_named() {
    let mut lab = led(4, 3);
    lab.crash(id(4), 0);
    lab.change(id(1), [add_learner(4, "new")]);
    lab.run();

    let empty = response(OTHER_WAL);
    for (hello, named) in [
        (Hello { is_request: true, ..empty }, None),
        (Hello { stage: Stage::Pledged, cluster: ClusterId(77), ..empty }, None),
        (Hello { stage: Stage::Admitted, cluster: ClusterId(77), ..empty }, None),
        (empty, Some(OTHER_WAL)),
    ] {
        lab.inject(id(4), id(1), Term(0), Body::Hello(hello));
        lab.run();
        assert_eq!(lab.raft(id(1)).members().wal(id(4)), named, "{hello:?}");
    }
}

/// That entry is a membership change like any other.
#[test]
pub(crate) fn a_wal_is_named_only_after_the_addition_is_committed() {
    let mut lab = led(4, 3);
    lab.isolate(id(1));
    lab.change(id(1), [add_learner(4, "new")]);
    lab.run();

    lab.inject(id(4), id(1), Term(0), Body::Hello(response(OTHER_WAL)));
    assert_eq!(lab.raft(id(1)).members().wal(id(4)), None);
}

#[test]
pub(crate) fn a_member_gets_no_other_wal_without_its_removal() {
    let mut lab = led(3, 3);
    let named = lab.wal(id(3));
    lab.wipe(id(3));

    lab.inject(id(3), id(1), Term(0), Body::Hello(response(lab.wal(id(3)))));
    for node in [1, 2] {
        let change = lab.change(id(node), [add(3, "moved")]);
        lab.run_heartbeats(id(1), 4);
        assert!(is_done(&lab, change));
    }
    assert_eq!(lab.raft(id(1)).members().wal(id(3)), Some(named));
    assert!(lab.log(id(3)).is_empty());
}

/// The new WAL has only the start of the log, whose membership has its node as a voter with the lost WAL.
#[test]
pub(crate) fn a_new_wal_does_not_take_the_place_of_the_lost_one_in_an_old_membership() {
    let mut lab = Lab::changing_with(3, 3, |config| config.batch_entries_max = 1);
    lab.elect(id(1));
    lab.run_heartbeats(id(1), 2);
    let end = lab.status(id(1)).last.index;

    lab.wipe(id(3));
    lab.lose(move |packet| {
        let is_later = matches!(packet.message.body, Body::Append { prev, .. } if prev.index >= end);
        packet.to == id(3) && carries_entries(packet) && is_later
    });
    for change in [remove(3), add(3, "")] {
        lab.change(id(1), [change]);
        lab.run_heartbeats(id(1), 6);
    }
    assert_eq!((lab.status(id(3)).last.index, lab.voters(id(3))), (end, vec![1, 2, 3]));

    lab.campaign(id(3));
    assert_eq!(lab.role(id(3)), Role::Follower);
    assert!(!lab.events(id(3)).contains(&Event::Removed));
}

/// A leader keeps its responses to each removed WAL that has forwarded a proposal.
#[test]
pub(crate) fn a_leader_steps_down_before_it_remembers_too_many_removed_members() {
    const REMOVED_MAX: u64 = 1_024;

    let mut lab = Lab::changing_with(1, 1, |config| config.log_keep_entries = 0);
    lab.lose(|_| true);
    let add_and_remove = |lab: &mut Lab, learner: u64| {
        lab.change(id(1), [add_learner(learner, "")]);
        lab.run();
        lab.inject(id(learner), id(1), Term(0), Body::Hello(response(lab.wal(id(learner)))));
        lab.run();

        let forward = Body::Forward { incarnation: 1, sequence: 1, payloads: ["x".into()].into() };
        lab.inject(id(learner), id(1), Term(1), forward);
        lab.change(id(1), [remove(learner)]);
        lab.run();
        lab.compact(id(1), &["state"]);
        lab.run_heartbeats(id(1), 1);
    };

    for learner in 2..2 + REMOVED_MAX {
        add_and_remove(&mut lab, learner);
    }
    assert_eq!(lab.applied(id(1)).len() as u64, REMOVED_MAX);
    assert_eq!(lab.status(id(1)).counters.abdications, 0);

    add_and_remove(&mut lab, 10_000);
    add_and_remove(&mut lab, 10_001);
    assert_eq!(lab.status(id(1)).counters.abdications, 1);

    lab.elect(id(1));
    lab.run_heartbeats(id(1), 2);
    assert_eq!((lab.role(id(1)), lab.status(id(1)).term), (Role::Leader, Term(2)));
}
