//! A membership change must not stop the cluster, and leaves no proposal unknown that was never appended.

use core::time::Duration;

use quorate_machine::NodeId;
use quorate_paxos::log::{Body, Command, Index};

use super::{
    lab::{ELECTION, Lab, id, voters},
    outcome,
};

fn others(than: NodeId) -> [NodeId; 2] {
    [id(than.0 % 3 + 1), id((than.0 + 1) % 3 + 1)]
}

/// Submits a change, and returns its outcome. The cluster must commit while it waits, and afterwards.
fn change(lab: &mut Lab, node: NodeId, ids: &[u64]) -> Option<&'static str> {
    let change = lab.change_when_ready(node, ids);
    for _ in 0..2 {
        lab.pass(3 * ELECTION);
        let proposal = lab.propose(node, "b");
        lab.pass(3 * ELECTION);
        assert_eq!(outcome(lab, node, proposal), Some("proposed"), "the cluster has stopped");
    }
    outcome(lab, node, change)
}

#[test]
pub fn a_change_to_nodes_that_are_down_is_rejected() {
    for is_at_leader in [true, false] {
        let mut lab = Lab::new(3);
        let leader = lab.elect();
        let node = if is_at_leader { leader } else { others(leader)[0] };
        assert_eq!(change(&mut lab, node, &[1, 2, 3, 4, 5, 6]), Some("refused"));
        assert_eq!(change(&mut lab, node, &[1, 2, 3, 4, 5]), Some("proposed"), "a majority is up");
    }
}

/// The plain command does not wait, so a node can be added first and started afterwards.
#[test]
pub fn the_command_commits_before_the_new_voter_is_started() {
    let mut lab = Lab::with(&[1], &[1], |_| {});
    lab.elect();
    lab.net.submit(id(1), Command::ChangeVoters(voters(&[1, 2])));
    lab.pass(20 * ELECTION);
    assert!(lab.log(id(1)).voters().contains(id(2)));
    lab.join(id(2), &[1]);
    lab.pass(10 * ELECTION);
    let proposal = lab.propose(id(2), "a");
    lab.pass(ELECTION);
    assert_eq!(outcome(&lab, id(2), proposal), Some("proposed"));
}

/// The new leader has not yet noticed that the old one is down.
#[test]
pub fn a_new_leader_does_not_count_on_a_dead_voter() {
    let mut lab = Lab::new(3);
    let dead = lab.elect();
    lab.crash(dead);
    let leader = lab.elect();
    assert_eq!(change(&mut lab, leader, &[leader.0, dead.0]), Some("refused"));
}

#[test]
pub fn a_change_does_not_count_on_a_voter_whose_disk_hangs() {
    let mut lab = Lab::new(3);
    let leader = lab.elect();
    let [hung, _] = others(leader);
    lab.pass(ELECTION);
    lab.net.delay_disk(hung, Duration::MAX);
    lab.propose(leader, "a");
    lab.pass(ELECTION);
    assert_eq!(change(&mut lab, leader, &[leader.0, hung.0]), Some("refused"));
}

#[test]
pub fn a_change_waits_until_the_new_voters_have_the_log() {
    let mut lab = Lab::with(&[1], &[1], |config| config.batch_entries_max = 1);
    lab.elect();
    (0..120).for_each(|_| _ = lab.propose(id(1), "a"));
    lab.pass(ELECTION);
    lab.net.delay(|_, _, _| Duration::from_millis(10)); // fetching takes 2.4 s
    lab.join(id(2), &[1]);
    let change = lab.change_when_ready(id(1), &[1, 2]);
    lab.pass(2 * ELECTION);
    let proposal = lab.propose(id(1), "b");
    lab.pass(ELECTION);
    assert_eq!(outcome(&lab, id(1), proposal), Some("proposed"), "the cluster has stopped");
    lab.pass(8 * ELECTION);
    assert_eq!(outcome(&lab, id(1), change), Some("proposed"));
}

/// The others would be a quorum without it, but only as long as none of them fails.
#[test]
pub fn a_joining_node_gets_no_vote_while_it_is_far_behind() {
    let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| config.batch_entries_max = 1);
    let leader = lab.elect();
    (0..250).for_each(|_| _ = lab.propose(leader, "a"));
    lab.pass(ELECTION);
    lab.net.delay(|_, _, _| Duration::from_millis(10)); // fetching takes 5 s
    lab.join(id(4), &[others(leader)[0].0]);
    lab.pass(2 * ELECTION);
    assert_eq!(change(&mut lab, leader, &[1, 2, 3, 4]), Some("refused"));
    assert_eq!(change(&mut lab, leader, &[1, 2, 3, 4]), Some("proposed"));
}

#[test]
pub fn a_waiting_read_asks_the_new_voters() {
    let mut lab = Lab::new(3);
    let leader = lab.elect();
    lab.net.lose(|_, _, message| matches!(message.body, Body::AskRead { .. }));
    let read = lab.net.submit(leader, Command::Read);
    lab.pass(ELECTION);
    assert_eq!(change(&mut lab, leader, &[leader.0]), Some("proposed"));
    assert_eq!(outcome(&lab, leader, read), Some("readable"));
}

#[test]
pub fn the_only_voter_reads_what_is_committed_but_not_on_its_disk() {
    let mut lab = Lab::new(3);
    let leader = lab.elect();
    let [only, _] = others(leader);
    lab.pass(ELECTION);
    lab.net.delay_disk(only, 2 * ELECTION);
    lab.net.submit(leader, Command::ChangeVoters(voters(&[only.0])));
    lab.pass(ELECTION / 10);
    let read = lab.net.submit(only, Command::Read);
    lab.pass(ELECTION);
    assert_eq!((lab.status(only).epoch, outcome(&lab, only, read)), (Index(1), None));
    lab.pass(8 * ELECTION);
    assert_eq!(outcome(&lab, only, read), Some("readable"));
}

/// A leader steps down with each membership change. Proposals arrive before, during and after that.
#[test]
pub fn a_forwarded_proposal_is_committed_or_rejected_during_a_change() {
    for (after, stays) in (0..40).flat_map(|after| [(after, true), (after, false)]) {
        let mut lab = Lab::new(3);
        let leader = lab.elect();
        let [follower, third] = others(leader);
        lab.pass(ELECTION);
        lab.net.delay(|_, _, _| Duration::from_millis(5));
        let ids = [follower.0, if stays { leader.0 } else { third.0 }];
        lab.net.submit(leader, Command::ChangeVoters(voters(&ids)));
        lab.pass(Duration::from_millis(after));
        let tag = lab.propose(follower, "a");
        lab.pass(6 * ELECTION);
        let expected = if lab.applied(follower).is_empty() { "refused" } else { "proposed" };
        assert_eq!(outcome(&lab, follower, tag), Some(expected), "after {after} ms");
    }
}

/// The leader has appended the batch, its response is lost, and it steps down before the batch arrives again.
#[test]
pub fn a_former_leader_does_not_reject_what_it_has_appended() {
    let mut lab = Lab::new(3);
    let leader = lab.elect();
    let [follower, _] = others(leader);
    lab.pass(ELECTION);
    lab.net.lose(|_, _, message| matches!(message.body, Body::Forward { .. }));
    let tag = lab.propose(follower, "a");
    lab.pass(Duration::ZERO);
    let (from, to, forward) = lab.net.lost().pop().expect("the batch");
    lab.net.lose(|_, _, message| matches!(message.body, Body::Forwarded { .. }));
    lab.net.send(from, to, forward.clone());
    lab.net.submit(leader, Command::ChangeVoters(voters(&[leader.0, follower.0])));
    lab.pass(ELECTION / 10);
    assert_ne!(lab.status(leader).ballot, forward.ballot);
    lab.net.lose(|_, _, _| false);
    lab.net.send(from, to, forward);
    lab.pass(ELECTION);
    assert_eq!((outcome(&lab, follower, tag), lab.applied(follower).len()), (Some("proposed"), 1));
}
