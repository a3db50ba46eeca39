//! A membership change must not stop the cluster, and leaves no proposal unknown that was never appended.

use core::{cell::Cell, time::Duration};
use std::rc::Rc;

use quorate_machine::{NodeId, Rng, Tag};
use quorate_paxos::log::{Body, Command, Event, Index, Refusal};

use super::{
    lab::{ELECTION, Lab, id, others, voters},
    outcome,
};

/// Submits a change, and returns its outcome. The cluster must commit while it waits, and afterwards.
fn change(lab: &mut Lab, node: NodeId, ids: &[u64]) -> Option<&'static str> {
    let change = lab.change_voters(node, ids);
    for _ in 0..2 {
        lab.pass(3 * ELECTION);
        let proposal = lab.propose_and_pass(node, "b", 3 * ELECTION);
        assert_eq!(outcome(lab, node, proposal), Some("proposed"), "the cluster has stopped");
    }
    outcome(lab, node, change)
}

/// Submits a change to a leader, and runs until that has found the voters ready and appended the change.
fn append_change(lab: &mut Lab, leader: NodeId, ids: &[u64]) -> Tag {
    let last = lab.status(leader).last;
    let tag = lab.change_voters(leader, ids);

    let deadline = lab.net.now() + ELECTION;
    while lab.status(leader).last == last {
        assert!(lab.net.next_step(deadline).is_some(), "the voters are not ready");
    }
    tag
}

#[test]
pub fn a_change_to_nodes_that_are_down_is_rejected() {
    for is_at_leader in [true, false] {
        let (mut lab, leader) = Lab::with_leader(3);
        let node = if is_at_leader { leader } else { others(leader)[0] };
        assert_eq!(change(&mut lab, node, &[1, 2, 3, 4, 5, 6]), Some("refused"));
        assert_eq!(change(&mut lab, node, &[1, 2, 3, 4]), Some("refused"), "the change could name no WAL");
    }
}

/// The command in the rejection waits for the new voters like the first one.
#[test]
pub fn a_rejected_change_can_be_submitted_again() {
    let mut lab = Lab::with(&[1], &[1], |_| {});
    lab.elect();
    let mut command = Command::ChangeVoters(voters(&[1, 2]));
    for _ in 0..2 {
        let change = lab.net.submit(id(1), command);
        lab.pass(11 * ELECTION);
        command = match lab.events(id(1)).iter().find(|event| event.tag() == Some(change)) {
            Some(Event::Refused { command, refusal: Refusal::NotReady, .. }) => command.clone(),
            other => panic!("node 2 has never run, but the change ends in {other:?}"),
        };

        let proposal = lab.propose_and_pass(id(1), "a", ELECTION);
        assert_eq!(outcome(&lab, id(1), proposal), Some("proposed"), "the cluster has stopped");
    }

    lab.join(id(2), &[1]);
    let change = lab.net.submit(id(1), command);
    lab.pass(5 * ELECTION);
    assert_eq!(outcome(&lab, id(1), change), Some("proposed"));
}

/// The new leader has not yet noticed that the old one is down.
#[test]
pub fn a_new_leader_does_not_count_on_a_dead_voter() {
    let (mut lab, dead) = Lab::with_leader(3);
    lab.crash(dead);
    let leader = lab.elect();
    assert_eq!(change(&mut lab, leader, &[leader.0, dead.0]), Some("refused"));
}

#[test]
pub fn a_change_does_not_count_on_a_voter_whose_disk_hangs() {
    let (mut lab, leader) = Lab::with_leader(3);
    let [hung, _] = others(leader);
    lab.pass(ELECTION);
    lab.net.delay_disk(hung, Duration::MAX);
    lab.propose_and_pass(leader, "a", ELECTION);
    assert_eq!(change(&mut lab, leader, &[leader.0, hung.0]), Some("refused"));
}

/// Nothing was written since the disk stopped, so the node has the whole log.
#[test]
pub fn a_change_does_not_count_on_an_idle_node_whose_disk_hangs() {
    // The leader, two followers and a joining node.
    for (asked, hung, other) in [(0, 1, 0), (0, 3, 0), (0, 0, 1), (1, 0, 1), (1, 1, 0), (1, 2, 1)] {
        let mut lab = Lab::with(&[1, 2, 3, 4], &[1, 2, 3], |_| {});
        let leader = lab.elect();
        let nodes = [leader, others(leader)[0], others(leader)[1], id(4)];
        lab.propose_and_pass(leader, "a", 3 * ELECTION);
        lab.net.delay_disk(nodes[hung], Duration::MAX);
        let change = lab.change_voters(nodes[asked], &[nodes[hung].0, nodes[other].0]);
        lab.pass(11 * ELECTION);
        assert_eq!(outcome(&lab, nodes[asked], change), Some("refused"), "{hung}, asked at {asked}");
        assert!(lab.net.unsynced(nodes[hung]).count() < 10, "probes pile up");
        let proposal = lab.propose_and_pass(nodes[2 - usize::from(hung == 2)], "b", 3 * ELECTION);
        assert_eq!(outcome(&lab, nodes[2 - usize::from(hung == 2)], proposal), Some("proposed"));
    }
}

#[test]
pub fn a_leader_is_added_again_as_soon_as_it_reports_its_removal() {
    let (mut lab, leader) = Lab::with_leader(3);
    let [one, other] = others(leader);
    let removal = lab.change_voters(leader, &[one.0, other.0]);
    for _ in 0..300 {
        if outcome(&lab, leader, removal).is_none() {
            lab.pass(ELECTION / 300);
        }
    }
    assert_eq!(outcome(&lab, leader, removal), Some("proposed"));
    assert_eq!(change(&mut lab, one, &[1, 2, 3]), Some("proposed"));
}

#[test]
pub fn a_restarted_follower_replaces_a_dead_leader() {
    let mut lab = Lab::with(&[1, 2, 3, 4], &[1, 2, 3], |_| {});
    let dead = lab.elect();
    lab.crash(dead);
    let leader = lab.elect();
    let follower = id(6 - dead.0 - leader.0);
    lab.restart(follower);
    assert_eq!(change(&mut lab, follower, &[leader.0, follower.0, 4]), Some("proposed"));
}

/// The deposed leader has an uncommitted tail, in the range that the others compact after its removal.
#[test]
pub fn a_removed_node_that_returns_only_polls() {
    let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| config.log_keep_entries = 5);
    let removed = lab.elect();
    lab.net.lose(move |from, to, _| from == removed || to == removed);
    lab.propose_many(removed, "lost", 20);
    lab.pass(4 * ELECTION);
    let stay = others(removed);
    assert_eq!(change(&mut lab, stay[0], &stay.map(|node| node.0)), Some("proposed"));
    lab.propose_many(stay[0], "a", 10);
    lab.pass(ELECTION);
    for node in stay {
        let upto = lab.status(node).delivered;
        lab.net.submit(node, Command::Compact { upto, state: "a".into() });
    }
    let sent = Rc::new(Cell::new(0));
    let counter = Rc::clone(&sent);
    lab.net.delay(|_, _, _| Duration::from_millis(1));
    lab.net.lose(move |from, to, _| {
        counter.set(counter.get() + u32::from(from == removed || to == removed));
        false
    });
    lab.pass(10 * ELECTION);
    assert_eq!(lab.status(removed).delivered, lab.status(stay[0]).delivered);
    assert!(sent.get() < 50, "{} messages", sent.get());
}

/// Some commands wait behind the change, and others arrive after it.
#[test]
pub fn a_removed_node_rejects_commands_immediately() {
    let (mut lab, removed) = Lab::with_leader(3);
    lab.pass(ELECTION);
    lab.net.lose(|_, _, message| matches!(message.body, Body::AskRead { .. }));
    append_change(&mut lab, removed, &others(removed).map(|node| node.0));
    for is_restarted in [false, false, true] {
        if is_restarted {
            lab.restart(removed);
        }
        let tags = [lab.propose(removed, "a"), lab.net.submit(removed, Command::Read)];
        lab.pass(ELECTION / 10);
        let is_rejected = |of| {
            let is_rejection = |event: &Event| matches!(event, Event::Refused { tag, refusal: Refusal::NotAMember, .. } if *tag == of);
            lab.events(removed).iter().any(is_rejection)
        };
        assert_eq!(tags.map(is_rejected), [true; 2]);
    }
}

/// The others may already have made it a voter.
#[test]
pub fn a_joining_node_keeps_commands_until_it_is_a_voter() {
    let mut lab = Lab::with(&[1, 2], &[1], |_| {});
    lab.elect();
    let tag = lab.propose(id(2), "a");
    assert_eq!(change(&mut lab, id(1), &[1, 2]), Some("proposed"));
    assert_eq!(outcome(&lab, id(2), tag), Some("proposed"));
}

#[test]
pub fn a_change_waits_until_the_new_voters_have_the_log() {
    let mut lab = Lab::with(&[1], &[1], |config| config.batch_entries_max = 1);
    lab.elect();
    lab.propose_many(id(1), "a", 120);
    lab.pass(ELECTION);
    lab.net.delay(|_, _, _| Duration::from_millis(10)); // fetching takes 2.4 s
    lab.join(id(2), &[1]);
    let change = lab.change_voters(id(1), &[1, 2]);
    lab.pass(2 * ELECTION);
    let proposal = lab.propose_and_pass(id(1), "b", ELECTION);
    assert_eq!(outcome(&lab, id(1), proposal), Some("proposed"), "the cluster has stopped");
    lab.pass(8 * ELECTION);
    assert_eq!(outcome(&lab, id(1), change), Some("proposed"));
}

/// The others would be a quorum without it, but only as long as none of them fails.
#[test]
pub fn a_joining_node_gets_no_vote_while_it_is_far_behind() {
    let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| config.batch_entries_max = 1);
    let leader = lab.elect();
    lab.propose_many(leader, "a", 250);
    lab.pass(ELECTION);
    // Fetching takes 5 s, and the voters respond to a probe before the joining node does.
    lab.net.delay(|from, to, _| Duration::from_millis(if from == id(4) || to == id(4) { 10 } else { 1 }));
    lab.join(id(4), &[others(leader)[0].0]);
    lab.pass(2 * ELECTION);
    assert_eq!(change(&mut lab, leader, &[1, 2, 3, 4]), Some("refused"));
    assert_eq!(change(&mut lab, leader, &[1, 2, 3, 4]), Some("proposed"));
}

#[test]
pub fn a_waiting_read_asks_the_new_voters() {
    let (mut lab, leader) = Lab::with_leader(3);
    lab.net.lose(|_, _, message| matches!(message.body, Body::AskRead { .. }));
    let read = lab.net.submit(leader, Command::Read);
    lab.pass(ELECTION);
    assert_eq!(change(&mut lab, leader, &[leader.0]), Some("proposed"));
    assert_eq!(outcome(&lab, leader, read), Some("readable"));
}

#[test]
pub fn the_only_voter_reads_committed_entries_that_are_not_on_its_disk() {
    let (mut lab, leader) = Lab::with_leader(3);
    let [only, _] = others(leader);
    lab.pass(ELECTION);
    append_change(&mut lab, leader, &[only.0]);
    lab.net.delay_disk(only, 2 * ELECTION);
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
        let (mut lab, leader) = Lab::with_leader(3);
        let [follower, third] = others(leader);
        lab.pass(ELECTION);
        lab.net.delay(|_, _, _| Duration::from_millis(5));
        let ids = [follower.0, if stays { leader.0 } else { third.0 }];
        lab.change_voters(leader, &ids);
        lab.pass(Duration::from_millis(after));
        let tag = lab.propose_and_pass(follower, "a", 6 * ELECTION);
        let expected = if lab.applied(follower).is_empty() { "refused" } else { "proposed" };
        assert_eq!(outcome(&lab, follower, tag), Some(expected), "after {after} ms");
    }
}

/// The leader has appended the batch, its response is lost, and it steps down before the batch arrives again.
#[test]
pub fn a_former_leader_does_not_reject_proposals_that_it_has_appended() {
    let (mut lab, leader) = Lab::with_leader(3);
    let [follower, _] = others(leader);
    lab.pass(ELECTION);
    lab.net.lose(|_, _, message| matches!(message.body, Body::Forward { .. }));
    let tag = lab.propose_and_pass(follower, "a", Duration::ZERO);
    let (from, to, forward) = lab.net.lost().pop().expect("the batch");
    lab.net.lose(|_, _, message| matches!(message.body, Body::Forwarded { .. }));
    lab.net.send(from, to, forward.clone());
    lab.change_voters(leader, &[leader.0, follower.0]);
    lab.pass(ELECTION / 10);
    assert_ne!(lab.status(leader).ballot, forward.ballot);
    lab.net.lose(|_, _, _| false);
    lab.net.send(from, to, forward);
    lab.pass(ELECTION);
    assert_eq!((outcome(&lab, follower, tag), lab.applied(follower).len()), (Some("proposed"), 1));
}

/// The follower pauses right after its promise, so the new ballot's first heartbeat arrives before the overdue
/// wake that would end the batch.
#[test]
pub fn an_overdue_batch_is_not_retransmitted_in_the_next_ballot() {
    let (mut lab, leader) = Lab::with_leader(3);
    let [follower, _] = others(leader);
    lab.pass(ELECTION);
    lab.net.lose(|_, _, message| matches!(message.body, Body::Forwarded { .. }));
    lab.propose_and_pass(follower, "a", Duration::from_millis(5));

    let promised = |lab: &Lab| lab.net.disk(follower).expect("a known node").promised;
    let old_ballot = promised(&lab);
    lab.change_voters(leader, &[1, 2, 3]);
    let deadline = lab.net.now() + ELECTION;
    while promised(&lab) == old_ballot {
        assert!(lab.net.now() < deadline, "the change begins a ballot");
        lab.net.next_step(deadline);
    }

    lab.net.pause(follower);
    lab.pass(ELECTION / 2);
    lab.net.resume(follower);
    lab.pass(3 * ELECTION);
    assert_eq!(lab.applied(leader), ["a"]);
}

/// A follower proposes once per millisecond, while the leader or that follower is removed or replaced.
#[test]
pub fn a_removal_on_a_healthy_network_leaves_no_proposal_unknown() {
    // The leader, the proposing follower, the other follower and a joining node.
    for remaining in [&[1, 2][..], &[1, 2, 3], &[0, 2], &[2, 3]] {
        for sync in [5, 40].map(Duration::from_millis) {
            let mut lab = Lab::with(&[1, 2, 3, 4], &[1, 2, 3], |_| {});
            let leader = lab.elect();
            let [follower, third] = others(leader);
            let nodes = [leader, follower, third, id(4)];
            let ids: Vec<u64> = remaining.iter().map(|nth| nodes[*nth].0).collect();
            lab.pass(ELECTION);
            lab.net.delay(|_, _, _| Duration::from_millis(2));
            lab.net.delay_disk(leader, Duration::from_millis(5));
            lab.net.delay_disk(follower, sync);

            lab.change_voters(leader, &ids);
            let mut tags = Vec::new();
            for _ in 0..100 {
                tags.push(lab.propose(follower, "a"));
                lab.pass(Duration::from_millis(1));
            }
            assert_eq!(*lab.log(third).voters(), voters(&ids));
            lab.pass(5 * ELECTION);

            let count = |kind| tags.iter().filter(|tag| outcome(&lab, follower, **tag) == Some(kind)).count();
            let committed = lab.applied(third).len();
            assert!(committed > 0);
            assert_eq!(count("proposed"), committed, "{remaining:?}, {sync:?}");
            assert_eq!(count("refused"), tags.len() - committed, "{remaining:?}, {sync:?}");
        }
    }
}

/// It does not know the leader, so it must learn of its removal from a follower.
#[test]
pub fn a_node_that_was_replaced_while_down_learns_of_it_while_its_replacement_leads() {
    for is_compacted in [false, true] {
        let mut lab = Lab::with(&[1, 2, 3, 4], &[1, 2, 3], |config| config.log_keep_entries = 0);
        let replaced = lab.elect();
        let stay = others(replaced);
        lab.crash(replaced);
        let leader = lab.elect();
        lab.net
            .lose(|from, _, message| from != id(4) && matches!(message.body, Body::PreVote | Body::Prepare));
        lab.change_voters(leader, &[stay[0].0, stay[1].0, 4]);
        lab.pass(10 * ELECTION);
        if is_compacted {
            for node in stay {
                let upto = lab.status(node).delivered;
                lab.net.submit(node, Command::Compact { upto, state: "a".into() });
            }
        }

        lab.net.lose(|_, _, _| false);
        lab.start(replaced);
        let tag = lab.propose_and_pass(replaced, "a", 3 * ELECTION);

        assert_eq!(lab.leader(), Some(id(4)));
        let end = lab.events(replaced).iter().find(|event| event.tag() == Some(tag));
        assert!(matches!(end, Some(Event::Refused { refusal: Refusal::NotAMember, .. })), "{end:?}");
    }
}

/// A node can enter two epochs within one sync of its disk. The caller stops the old voters once the change is confirmed.
#[test]
pub fn a_change_is_confirmed_only_once_its_own_epoch_is_durable() {
    let (mut lab, leader) = Lab::with_leader(3);
    let [slow, fast] = others(leader);
    lab.pass(ELECTION);

    // One follower learns of a first change, and half a sync later of a second one, which only it can confirm.
    lab.net.delay_disk(slow, Duration::from_secs(1));
    lab.change_voters(leader, &[1, 2, 3]);
    lab.pass(Duration::from_millis(500));
    let change = append_change(&mut lab, leader, &[1, 2, 3]);
    lab.allow(move |from, _, body| from != fast.0 || !matches!(body, Body::Fetched { .. }));
    pass_until(&mut lab, |lab| outcome(lab, leader, change) == Some("proposed"));

    assert_eq!(lab.net.disk(slow).expect("a valid WAL").committed, Index(2));
}

#[track_caller]
fn pass_until(lab: &mut Lab, is_reached: impl Fn(&Lab) -> bool) {
    for _ in 0..1_000 {
        if is_reached(lab) {
            return;
        }
        lab.pass(Duration::from_millis(10));
    }
    panic!("the condition does not hold within ten seconds");
}

/// `Busy` would invite a retry, which would revert the first change. Node 8 has a slow disk, so that one waits for an election timeout.
#[test]
pub fn a_change_that_waits_behind_another_on_a_follower_ends_as_outdated() {
    for seed in 0..20 {
        let mut lab = Lab::new(3);
        let mut rng = Rng::new(seed);
        lab.net.delay(move |_, _, _| Duration::from_micros(200 + rng.below(3_000)));
        let [follower, _] = others(lab.elect());
        for node in [1, 2, 3].map(id) {
            lab.net.delay_disk(node, Duration::from_millis(seed % 3));
        }
        lab.join(id(8), &[1]);
        lab.pass(4 * ELECTION);
        lab.net.delay_disk(id(8), ELECTION);

        lab.change_voters(follower, &[1, 2, 3, 8]);
        lab.pass(ELECTION / 100);
        let second = lab.change_voters(follower, &[1, 2, 3]);
        lab.pass(6 * ELECTION);

        let end = lab.events(follower).iter().find(|event| event.tag() == Some(second));
        assert!(
            matches!(end, Some(Event::Refused { refusal: Refusal::Outdated, .. })),
            "seed {seed}: {end:?}"
        );
    }
}
