//! A joining node campaigns if its log keeps the voters from winning. These tests also run with mutants.

use quorate_raft::{Body, LogId, Role};

use crate::{
    changes::{is_done, led},
    lab::{Lab, add, add_learner, at, carries_entries, id, is_append},
};

/// Two leaders fail while n4 joins. Only n1 has the joint configuration, and only n4 has the no-op with which n2
/// replaces it. n2 stays down. So n1 needs the vote of n4, whose log is more recent, and n3 needs that of n1.
fn with_a_replaced_joint_configuration() -> Lab {
    let mut lab = led(4, 3);
    lab.change(id(1), [add(4, "new")]);
    let named_at = lab.status(id(1)).last.index.next();
    lab.lose(move |packet| {
        carries_entries(packet)
            && matches!(packet.message.body, Body::Append { prev, .. } if prev.index >= named_at)
    });
    lab.run_heartbeats(id(1), 3);
    lab.crash(id(1), usize::MAX);

    lab.lose(|packet| packet.to == id(3) && is_append(packet));
    lab.elect(id(2));
    lab.run_heartbeats(id(2), 2);
    lab.crash(id(2), usize::MAX);
    lab.heal();
    lab.restart(id(1));
    assert_eq!(lab.voters(id(1)), [1, 2, 3, 4]);
    assert_eq!(lab.voters(id(4)), [1, 2, 3]);
    lab
}

#[test]
pub(crate) fn a_joining_node_that_blocks_the_election_leads_and_finishes_the_change() {
    let mut lab = with_a_replaced_joint_configuration();
    for node in [1, 3, 1, 3].map(id) {
        lab.campaign(node);
        assert_eq!(lab.status(node).leader, None);
    }

    lab.elect(id(4));
    let write = lab.propose(id(3), "a");
    lab.run_heartbeats(id(4), 6);
    assert!(is_done(&lab, write));
    assert_eq!(lab.voters(id(4)), [1, 2, 3, 4]);
    assert!(lab.raft(id(4)).are_members_settled());

    lab.restart(id(2));
    lab.run_heartbeats(id(4), 6);
    lab.assert_agreed();
}

#[test]
pub(crate) fn a_joining_node_campaigns_only_after_it_has_denied_a_candidate() {
    let mut lab = with_a_replaced_joint_configuration();
    lab.campaign(id(4));
    assert_eq!(lab.role(id(4)), Role::Follower);
}

#[test]
pub(crate) fn a_joining_candidate_does_not_count_its_own_vote() {
    let mut lab = with_a_replaced_joint_configuration();
    lab.isolate(id(3));
    for node in [1, 1, 4, 4].map(id) {
        lab.campaign(node);
    }
    assert_eq!(lab.role(id(4)), Role::PreCandidate);

    // n3 grants its pre-vote, but only n1 votes.
    lab.lose(|packet| packet.to == id(3) && matches!(packet.message.body, Body::Vote { .. }));
    for node in [3, 4].map(id) {
        lab.campaign(node);
    }
    assert_eq!(lab.role(id(4)), Role::Candidate);
}

/// Whether n4 starts an election after n1 has asked for its pre-vote, with a log that ends with `last`.
fn campaigns_after_prevote(lab: &mut Lab, last: LogId) -> bool {
    lab.campaign(id(4));
    lab.deliver(lab.packet(id(1), id(4), lab.status(id(4)).term, Body::PreVote { last }));
    lab.campaign(id(4));
    lab.status(id(4)).counters.elections > 0
}

#[test]
pub(crate) fn a_joining_node_does_not_campaign_for_a_candidate_without_the_joint_configuration() {
    let mut lab = with_a_replaced_joint_configuration();
    let joint = lab.status(id(1)).last;
    assert!(!campaigns_after_prevote(&mut lab, at(1, joint.index.0 - 1)));
    assert!(campaigns_after_prevote(&mut lab, joint));
}

/// n2 leads again, and only n4 receives its no-op and a proposal.
#[test]
pub(crate) fn a_joining_node_does_not_campaign_for_a_candidate_with_the_same_last_term() {
    let mut lab = with_a_replaced_joint_configuration();
    let joint = lab.status(id(1)).last;
    lab.restart(id(2));
    lab.lose(|packet| packet.to != id(4) && is_append(packet));
    lab.elect(id(2));
    let no_op = lab.status(id(2)).last;

    lab.propose(id(2), "a");
    lab.run_heartbeats(id(2), 2);
    assert!(lab.status(id(4)).last.index > no_op.index);
    assert!(!campaigns_after_prevote(&mut lab, no_op));
    assert!(campaigns_after_prevote(&mut lab, joint));
}

/// n5 never responds, so n4 stays a joining node. It has n2's no-op, which n3 has too.
#[test]
pub(crate) fn a_joining_node_does_not_campaign_if_a_majority_is_ahead_of_the_candidate() {
    let mut lab = led(5, 3);
    lab.crash(id(5), 0);
    lab.change(id(1), [add(4, "four"), add(5, "five")]);
    lab.run_heartbeats(id(1), 3);
    lab.crash(id(1), 0);
    lab.elect(id(2));
    lab.run_heartbeats(id(2), 3);
    assert!(!campaigns_after_prevote(&mut lab, at(1, 100)));
}

#[test]
pub(crate) fn a_learner_does_not_campaign_after_it_has_denied_a_candidate() {
    let mut lab = led(4, 3);
    lab.change(id(1), [add_learner(4, "new")]);
    lab.run_heartbeats(id(1), 3);
    lab.crash(id(1), 0);
    lab.lose(|packet| packet.to == id(3) && is_append(packet));
    lab.elect(id(2));
    lab.run_heartbeats(id(2), 2);
    assert!(!campaigns_after_prevote(&mut lab, at(1, 100)));
}

#[test]
pub(crate) fn a_joining_node_stops_campaigning_when_its_log_changes() {
    let mut lab = with_a_replaced_joint_configuration();
    lab.campaign(id(1));
    lab.campaign(id(1));

    lab.restart(id(2));
    lab.lose(|packet| packet.to != id(4) && is_append(packet));
    lab.elect(id(2));
    lab.run_heartbeats(id(2), 2);
    lab.campaign(id(4));
    assert_eq!(lab.role(id(4)), Role::Follower);
}

/// The transfer to n2, which is down, begins before n4 can continue the change.
#[test]
pub(crate) fn a_joining_leader_stays_after_a_failed_transfer() {
    let mut lab = with_a_replaced_joint_configuration();
    lab.campaign(id(1));
    lab.campaign(id(1));
    lab.lose(is_append);
    lab.elect(id(4));

    lab.transfer_to(id(4), id(2));
    lab.heal();
    lab.run_heartbeats(id(4), 12);
    assert_eq!(lab.role(id(4)), Role::Leader);
    assert_eq!(lab.voters(id(4)), [1, 2, 3, 4]);
}
